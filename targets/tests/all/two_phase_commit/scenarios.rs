//! What happens if a coordinator is gone, step by step.

use super::cluster::Cluster;
use std::collections::BTreeSet;
use targets_bundled::bundled::two_phase_commit::{Bug, Config, Message, Phases};
use targets_core::interfaces::bank::BankRequest;
use targets_core::interfaces::commit::{self, CommitRequest};
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;

const N1: NodeId = NodeId(0);
const N2: NodeId = NodeId(1);
const N3: NodeId = NodeId(2);
const DECIDE: Request = Request::Commit(CommitRequest::Decide { txn: 7 });
const TRANSFER: Request = Request::Bank(BankRequest::Transfer { from: 1, to: 2, amount: 30 });

/// Lets time pass and everything that is sent arrive.
fn wait(cluster: &mut Cluster, ms: u64) {
    for _ in 0..ms / 100 {
        cluster.pass(100);
        cluster.deliver_all_but_to(&[]);
    }
}

fn cluster(phases: Phases) -> Cluster {
    Cluster::new(Config { phases, ..Config::of(3) })
}

#[test]
fn whoever_has_not_voted_ends_the_wait_of_the_others() {
    let mut cluster = cluster(Phases::Two);
    cluster.ask(N1, DECIDE);
    // n2 is asked for its vote, n3 is not, and then the coordinator is gone for good.
    cluster.deliver(0, usize::MAX);
    cluster.under_way.clear();
    cluster.kill(N1);
    assert_eq!(cluster.in_doubt(), 1);
    wait(&mut cluster, 500);
    assert_eq!(cluster.in_doubt(), 0);
    assert_eq!(cluster.decisions(7), [false].into());
}

#[test]
fn if_all_have_voted_they_wait_for_the_coordinator_and_no_longer() {
    let mut cluster = cluster(Phases::Two);
    cluster.ask(N1, DECIDE);
    cluster.deliver_all_but_to(&[N1]);
    cluster.kill(N1);
    wait(&mut cluster, 5_000);
    assert_eq!(cluster.in_doubt(), 2, "two phases block");
    cluster.settle();
    assert_eq!(cluster.in_doubt(), 0);
    assert_eq!(cluster.decisions(7), [false].into());
}

#[test]
fn a_commit_survives_its_coordinator() {
    let mut cluster = cluster(Phases::Two);
    let asked = cluster.ask(N1, TRANSFER);
    while cluster.reply(asked).is_none() {
        cluster.deliver(0, usize::MAX);
    }
    assert_eq!(cluster.reply(asked), Some(&Reply::Done));
    // Nobody has heard of the decision.
    cluster.under_way.clear();
    cluster.kill(N1);
    cluster.settle();
    assert_eq!(cluster.node(N2).and_then(|node| node.state().accounts.balance(1)), Some(70));
    assert_eq!(cluster.node(N3).and_then(|node| node.state().accounts.balance(2)), Some(130));
}

#[test]
fn three_phases_do_not_wait_for_a_coordinator_that_is_dead() {
    let mut cluster = cluster(Phases::Three);
    cluster.ask(N1, DECIDE);
    cluster.deliver_all_but_to(&[N1]);
    cluster.kill(N1);
    wait(&mut cluster, 1_000);
    assert_eq!(cluster.in_doubt(), 0);
    cluster.settle();
    assert_eq!(cluster.decisions(7), [false].into());
}

#[test]
fn three_phases_decide_twice_across_a_partition() {
    let mut cluster = cluster(Phases::Three);
    let asked = cluster.ask(N1, DECIDE);
    // All vote yes, and the partition comes before n3 is told so.
    let announces = |(_, _, message): &(_, _, _)| matches!(message, Message::PreCommit { .. });
    while !cluster.under_way.iter().any(announces) {
        cluster.deliver(0, usize::MAX);
    }
    for _ in 0..20 {
        cluster.under_way.retain(|(from, to, _)| (*from == N3) == (*to == N3));
        if cluster.under_way.is_empty() {
            cluster.pass(100);
        } else {
            cluster.deliver(0, usize::MAX);
        }
    }
    assert_eq!(cluster.reply(asked), Some(&Reply::Value(commit::decided(7, true))));
    assert_eq!(cluster.decisions(7), [false, true].into());
}

/// All nodes die after the others committed without n3, which returns before them.
fn decisions_after_all_died(bug: Option<Bug>) -> BTreeSet<bool> {
    let mut cluster = Cluster::new(Config { phases: Phases::Three, bug, ..Config::of(3) });
    let asked = cluster.ask(N1, DECIDE);
    let announces = |(_, _, message): &(_, _, _)| matches!(message, Message::PreCommit { .. });
    while !cluster.under_way.iter().any(announces) {
        cluster.deliver(0, usize::MAX);
    }
    cluster.under_way.retain(|(_, to, _)| *to != N3);
    cluster.kill(N3);
    wait(&mut cluster, 1_000);
    assert_eq!(cluster.reply(asked), Some(&Reply::Value(commit::decided(7, true))));
    cluster.kill(N1);
    cluster.kill(N2);
    cluster.start(N3);
    wait(&mut cluster, 1_000);
    cluster.settle();
    assert_eq!(cluster.in_doubt(), 0);
    cluster.decisions(7)
}

#[test]
fn whoever_returns_first_waits_for_those_who_may_have_decided() {
    assert_eq!(decisions_after_all_died(None), [true].into());
    assert_eq!(decisions_after_all_died(Some(Bug::AloneAfterAllDied)), [false, true].into());
}
