//! Clusters that grow and shrink, and procedures, against a cluster in memory.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::{Cluster, Process};
use nemesis::engine::{CommandRunner, Engine, EngineOptions, Happened, Step};
use nemesis::ledger::Ledger;
use nemesis::plan::{PlanOptions, plan};
use nemesis::scenario::{Roster, Scenario, schedule};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use targets_core::environment::{Capabilities, NodeEvent};
use targets_core::events::{Event, EventHub};
use targets_core::links::NodeId;
use targets_core::node_names::NodeLabel;
use targets_core::protocol::Note;
use targets_core::seed::Seed;

const MAIN_PHASE_MS: u64 = 30_000;

/// They fail until this second.
struct Commands(Cluster, u64);

impl CommandRunner for Commands {
    fn start(&self, name: &str, node: NodeId, is_undo: bool) -> Receiver<Result<String, String>> {
        let call = match name.rsplit_once(' ').map(|it| (it.0, NodeId(it.1.parse().unwrap()))) {
            Some(("member", node)) => format!("{} {node}", if is_undo { "join" } else { "leave" }),
            Some((_, node)) => format!("confirm {node}"),
            None => format!("{name} {node}"),
        };
        let (sender, receiver) = channel();
        let works = self.0.with(|state| state.now_ns >= self.1 * 1_000_000_000);
        self.0.with(|state| state.calls.extend(works.then_some(call)));
        sender.send(works.then(String::new).ok_or("no quorum".to_owned())).unwrap();
        receiver
    }

    fn has_undo(&self, _: &str) -> bool {
        false
    }

    fn lasting_undo(&self, _: &str, _: NodeId) -> Option<(String, Vec<String>)> {
        None
    }
}

/// Five nodes, of which the last two are spares.
fn roster() -> Roster {
    let mut roster = Roster::new((0..5).map(NodeLabel::numbered).collect());
    (roster.members, roster.upgradable) = (roster.victims(), roster.victims());
    (roster.spare_members, roster.confirms_joins) = (Some(vec![NodeId(3), NodeId(4)]), true);
    roster.commands = ["save", "load", "restore", "reload"].map(|it| (it.to_owned(), None)).into();
    (roster.retried_commands, roster.offline_commands) = (vec!["save".into()], vec!["load".into()]);
    roster.procedures.insert("restore".into(), "save n1; stop {name}; load {name}".into());
    roster.procedures.insert("reload".into(), "kill all; load all; heal; save n1".into());
    roster
}

/// The calls of a run, and the names of the faults that had no confirmed effect or end.
fn run(faults: &str, steps: &str, failing_s: u64, seed: Seed) -> (String, String) {
    let (roster, options) = (roster(), PlanOptions::default());
    let values = Vec::from_iter(faults.split(',').map(String::from));
    let entries = roster.select_faults(&values).unwrap().planned(3, &Capabilities::ALL).unwrap();
    let names = Vec::from_iter(entries.iter().map(|entry| entry.name.to_owned()));
    let plan = plan(&names, 3, MAIN_PHASE_MS, options, &mut seed.stream("plan")).unwrap();
    let mut scenarios = schedule(&values, &roster, MAIN_PHASE_MS, options, seed).unwrap();
    scenarios.push(Scenario::parse(steps, &roster).unwrap());

    let (cluster, hub) = (Cluster::new(5), Arc::new(EventHub::default()));
    hub.node_is_ready(NodeId(2));
    cluster.with(|state| state.events = Some(hub.clone()));
    cluster.with(|state| (3..5).for_each(|spare| state.processes[spare] = Process::Dead));
    let (ledger, stream) = (Ledger::in_memory(), seed.stream("engine"));
    let mut engine =
        Engine::new(cluster.clone(), plan, ledger, stream, EngineOptions::default()).unwrap();
    engine.follow(scenarios, roster, Some(Box::new(Commands(cluster.clone(), failing_s))));
    let mut failed = Vec::new();
    for now_ms in (0..3 * MAIN_PHASE_MS).step_by(10) {
        cluster.with(|state| state.now_ns = now_ms * 1_000_000);
        if now_ms % 2000 == 0 {
            cluster.say(NodeId(0), NodeEvent::Note(Note::Leading { term: now_ms + 1 }));
            hub.observe(NodeId(2), &Event::Transfer);
        }
        if now_ms == MAIN_PHASE_MS {
            engine.begin_heal();
        }
        for happened in engine.poll(Duration::from_millis(now_ms)) {
            if let Happened::Fault { name, step, .. } = happened
                && !matches!(step, Step::Asked | Step::Installed | Step::Healed)
            {
                failed.push(name);
            }
        }
    }
    assert!(engine.is_healed(), "{steps}");
    let mut calls = cluster.with(|state| state.calls.clone());
    calls.retain(|call| !call.starts_with("links") && !call.starts_with("rejoined"));
    (calls.join(", "), failed.join(" "))
}

#[test]
fn the_members_last_beyond_a_heal_and_faults_follow_them() {
    let grown = "join n4, start n4, confirm n4";
    let shrunk = format!("{grown}, leave n3, kill n3, wipe n3");
    let restarted = format!("{shrunk}, kill n1, kill n2, kill n4, start n1, start n2, start n4");
    for (steps, calls, failed) in [
        ("add-member; heal", grown, ""),
        ("after transfer: add-member; heal; after transfer: decommission", &shrunk, ""),
        ("add-member n4; decommission n3; heal; kill all", &restarted, ""),
        ("add-member n4; decommission n3; kill n3", &shrunk, "scenario"),
        ("decommission n2 n3", "leave n2, kill n2, wipe n2", "decommission"),
    ] {
        assert_eq!(run("none", steps, 0, Seed(1)), (calls.into(), failed.into()), "{steps}");
    }
    for (steps, minority) in [("wait 1s", 1), ("add-member n4 n5", 2)] {
        let (calls, _) = run("none", &format!("{steps}; pause a minority"), 0, Seed(1));
        assert_eq!(calls.matches("pause").count(), minority, "{calls}");
    }
    let (calls, failed) =
        run("none", "add-member n4 n5; remove-member n2; remove-member n3", 0, Seed(1));
    assert!(
        calls.contains("wipe n3, join n2") && calls.ends_with("confirm n3") && failed.is_empty(),
        "{calls}"
    );
}

#[test]
fn under_random_faults_only_members_start() {
    for seed in (0..20).map(Seed) {
        let faults = "kill,pause,partition,add-member,decommission,remove-member,upgrade,restore";
        let (calls, _) = run(faults, "wait 1s", 0, seed);
        let mut members = BTreeSet::from(["n1", "n2", "n3"]);
        for (call, node) in calls.split(", ").filter_map(|it| it.split_once(' ')) {
            let is_allowed = match call {
                "join" => members.insert(node),
                "leave" => members.len() > 2 && members.remove(node),
                "start" => members.contains(node),
                _ => true,
            };
            assert!(is_allowed, "{seed:?}: {call} {node} in {calls}");
        }
        assert!(calls.contains("confirm n5"), "{seed:?}: {calls}");
    }
}

#[test]
fn a_procedure_takes_all_its_steps_or_says_that_it_did_not() {
    let whole = "save n1, kill n2, load n2, start n2";
    let with_pause = "save n1, kill n2, pause n3, resume n3, load n2, start n2";
    let outage = "kill n1, kill n2, kill n3, start n1, start n2, start n3";
    for (steps, failing_s, calls, failed) in [
        ("restore n2", 0, whole, ""),
        ("restore n2", 15, whole, ""),
        ("restore n2 for 8s; wait 3s; heal", 0, whole, ""),
        ("wait 27s; restore n2 for 8s", 0, whole, ""),
        ("restore n2 for 8s; wait 3s; pause n3 for 500ms", 0, with_pause, ""),
        ("restore n2", 99, "", "save restore"),
        ("reload", 5, outage, "load reload"),
        ("load n2", 0, "", "load"),
    ] {
        assert_eq!(
            run("none", steps, failing_s, Seed(1)),
            (calls.into(), failed.into()),
            "{steps}"
        );
    }
}
