//! Two-phase commit, stepped by hand: scenarios, and what must hold whatever happens. Each planted
//! bug breaks one of these promises.

mod cluster;
mod scenarios;

use cluster::Cluster;
use std::collections::BTreeMap;
use targets_bundled::bundled::two_phase_commit::{Bug, Config, Phases};
use targets_core::interfaces::bank::BankRequest;
use targets_core::interfaces::commit::CommitRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;
use targets_core::seed::{Seed, Stream};

const NODES: u8 = 3;
const ACCOUNTS: u64 = 5;
const BALANCE: u64 = 20;
const STEPS: u32 = 1_500;
const SEEDS: u64 = 60;

fn config(bug: Option<Bug>) -> Config {
    Config {
        accounts: ACCOUNTS,
        balance: BALANCE,
        checkpoint_every_records: 40,
        bug,
        ..Config::of(NODES)
    }
}

/// What clients want: half of them move money, the others decide transactions.
fn request(stream: &mut Stream) -> Request {
    let name = stream.below(20) as i64;
    match stream.below(6) {
        0 | 1 => {
            let from = stream.below(ACCOUNTS);
            let to = (from + stream.between(1, ACCOUNTS - 1)) % ACCOUNTS;
            let amount = stream.between(1, BALANCE) as i64;
            let [from, to] = [from, to].map(|account| account as i64);
            Request::Bank(BankRequest::Transfer { from, to, amount })
        }
        2 => Request::Bank(BankRequest::Read),
        3 => Request::Commit(CommitRequest::Vote { txn: name, yes: stream.below(4) > 0 }),
        _ => Request::Commit(CommitRequest::Decide { txn: name }),
    }
}

/// What is wrong after a random run, if anything is.
fn complaint(config: Config, seed: u64) -> Option<String> {
    let mut stream = Seed(seed).stream("two-phase commit");
    let total = (config.accounts * config.balance) as i64;
    let mut cluster = Cluster::new(config);
    let mut asked: BTreeMap<RequestId, Request> = BTreeMap::new();
    for _ in 0..STEPS {
        if stream.below(12) == 0 {
            let node = NodeId(stream.below(NODES.into()) as u8);
            let request = request(&mut stream);
            asked.insert(cluster.ask(node, request.clone()), request);
        }
        cluster.happen(&mut stream);
    }
    cluster.settle();
    if cluster.in_doubt() > 0 {
        return Some(format!("{} transactions are held for ever", cluster.in_doubt()));
    }
    if cluster.total() != total {
        return Some(format!("there are {} and not {total}", cluster.total()));
    }
    let split = (0..20).find(|name| cluster.decisions(*name).len() > 1);
    if let Some(name) = split {
        return Some(format!("transaction {name} was committed by some and aborted by others"));
    }
    cluster.replies.iter().find_map(|(id, reply)| match (asked.get(id)?, reply) {
        (Request::Bank(BankRequest::Read), Reply::Value(Value::Map(balances))) => {
            let seen: i64 = balances.iter().map(|(_, balance)| number(balance)).sum();
            (seen != total).then(|| format!("a read saw {seen} and not {total}"))
        }
        (Request::Commit(CommitRequest::Vote { txn, yes: false }), Reply::Done) => cluster
            .decisions(*txn)
            .contains(&true)
            .then(|| format!("transaction {txn} was committed over a no")),
        _ => None,
    })
}

fn number(value: &Value) -> i64 {
    match value {
        Value::Int(number) => *number,
        other => panic!("{other:?} is no balance"),
    }
}

#[test]
fn all_or_nothing_happens_whatever_goes_wrong() {
    for seed in 0..SEEDS {
        assert_eq!(complaint(config(None), seed), None, "seed {seed}");
    }
}

#[test]
fn every_planted_bug_breaks_a_promise() {
    for bug in Bug::ALL.iter().filter(|bug| **bug != Bug::AloneAfterAllDied) {
        let found = (0..10 * SEEDS).find_map(|seed| complaint(config(Some(*bug)), seed));
        assert!(found.is_some(), "{} was not found", bug.name());
        println!("{}: {}", bug.name(), found.unwrap_or_default());
    }
}

#[test]
fn three_phases_decide_alike_only_if_messages_come_in_time() {
    let config = Config { phases: Phases::Three, ..config(None) };
    let found = (0..SEEDS).find_map(|seed| complaint(config.clone(), seed));
    assert!(found.is_some(), "messages come late all the time");
}
