//! Membership changes whose commands fail, against a cluster in memory.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::{Cluster, Process};
use nemesis::engine::{CommandRunner, Engine, EngineOptions, Happened, Step};
use nemesis::ledger::Ledger;
use nemesis::scenario::{Roster, Scenario};
use std::ops::Range;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use targets_core::environment::Death;
use targets_core::environment::NodeEvent;
use targets_core::links::NodeId;
use targets_core::node_names::NodeLabel;
use targets_core::seed::Seed;

pub(crate) struct MemberCommands {
    cluster: Cluster,
    failing_s: Range<u64>,
}

impl MemberCommands {
    /// Commands that fail during these seconds.
    pub(crate) fn new(cluster: &Cluster, failing_s: Range<u64>) -> Self {
        Self { cluster: cluster.clone(), failing_s }
    }
}

impl CommandRunner for MemberCommands {
    fn start(&self, _: &str, _: NodeId, is_undo: bool) -> Receiver<Result<String, String>> {
        let (sender, receiver) = channel();
        let result = self.cluster.with(|state| {
            if self.failing_s.contains(&(state.now_ns / 1_000_000_000)) {
                return Err("no quorum".to_owned());
            }
            state.calls.push(if is_undo { "join" } else { "leave" }.to_owned());
            Ok(String::new())
        });
        sender.send(result).unwrap();
        receiver
    }

    fn has_undo(&self, _: &str) -> bool {
        true
    }

    fn lasting_undo(&self, _: &str, _: NodeId) -> Option<(String, Vec<String>)> {
        None
    }
}

/// The calls of a run, and its reports of removals and crashes. n1 may exit after a second.
fn run(steps: &str, failing_s: Range<u64>, exit: Option<&Death>) -> (String, String) {
    let (cluster, stream) = (Cluster::new(3), Seed(1).stream("engine"));
    let mut roster = Roster::new((0..3).map(NodeLabel::numbered).collect());
    roster.members = roster.victims();
    let (ledger, options) = (Ledger::in_memory(), EngineOptions::default());
    let mut engine = Engine::new(cluster.clone(), Vec::new(), ledger, stream, options).unwrap();
    let commands = Box::new(MemberCommands::new(&cluster, failing_s));
    engine.follow(vec![Scenario::parse(steps, &roster).unwrap()], roster, Some(commands));
    let mut reports = Vec::new();
    for now_ms in (0..100_000).step_by(10) {
        cluster.with(|state| state.now_ns = now_ms * 1_000_000);
        if let (1000, Some(death)) = (now_ms, exit) {
            cluster.with(|state| state.processes[0] = Process::Dead);
            cluster.say(NodeId(0), NodeEvent::Died(death.clone()));
        } else if now_ms == 60_000 {
            engine.begin_heal();
        }
        for happened in engine.poll(Duration::from_millis(now_ms)) {
            match happened {
                Happened::Fault { name, step, .. }
                    if name == "remove-member" && step != Step::Asked =>
                {
                    reports.push(format!("{step:?}"));
                }
                Happened::Status { status, .. } => reports.push(format!("({status:?})")),
                Happened::Died { death, .. } => {
                    reports.extend(
                        death.is_outside_cluster.then(|| "(outside the cluster)".to_owned()),
                    );
                    reports.push("Died".to_owned());
                }
                _ => {}
            }
        }
    }
    assert!(engine.is_healed());
    let mut calls = cluster.with(|state| state.calls.clone());
    calls.retain(|call| !call.starts_with("links"));
    (calls.join(", "), reports.join(" "))
}

const CHANGE: &str = "leave, kill n1, wipe n1, join, rejoined n1, start n1";

#[test]
fn commands_are_repeated_for_as_long_as_other_faults_last() {
    let (calls, reports) = run("kill n2; remove-member n1 for 1s", 0..70, None);
    assert_eq!(calls, format!("kill n2, start n2, {CHANGE}"));
    assert_eq!(reports, "Installed Healed");
}

#[test]
fn a_join_cannot_be_overtaken_by_a_leave_that_another_fault_delays() {
    let (calls, _) = run("pause n2 for 9s; remove-member n1 for 1s", 0..1, None);
    assert!(calls.contains("wipe n1, resume n2, join"), "{calls}");
}

#[test]
fn data_is_kept_unless_leave_succeeds() {
    let (calls, reports) = run("remove-member n1 for 1s", 0..100, None);
    assert_eq!((&*calls, &*reports), ("", "Indeterminate HealFailed"));
}

#[test]
fn only_one_node_is_out_even_if_it_cannot_join() {
    let steps = "remove-member n1 for 2s; remove-member n2";
    assert_eq!(run(steps, 0..0, None).0, format!("{CHANGE}, {}", CHANGE.replace("n1", "n2")));
    let (calls, reports) = run(steps, 1..40, None);
    assert_eq!((&*calls, &*reports), ("leave, kill n1, wipe n1", "Installed HealFailed Skipped"));
}

#[test]
fn every_exit_of_a_leaving_node_is_reported() {
    for death in [Death::with_code(1), Death::by_signal(11)] {
        assert_eq!(
            run("remove-member n1", 0..2, Some(&death)).1,
            "(outside the cluster) Died Installed (ReadyAgain) Healed"
        );
    }
}

#[test]
fn no_replica_is_removed_if_another_loses_its_data() {
    assert_eq!(run("remove-member n1 for 1s; wait 5s; wipe n2", 0..0, None).1, "Skipped");
}
