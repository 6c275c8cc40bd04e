//! Every fault of the registry in each of its uses, against a cluster in memory.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::removal::MemberCommands;
use crate::support::{Cluster, Lie};
use nemesis::engine::{Engine, EngineOptions, Happened, Step};
use nemesis::fault::{Fault, NodeClock, Victims};
use nemesis::ledger::Ledger;
use nemesis::plan::{PlanOptions, PlannedFault, plan};
use nemesis::registry;
use nemesis::scenario::{Roster, Scenario, schedule};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use targets_core::environment::{Capabilities, Clock, NodeEvent};
use targets_core::events::{Event, EventHub};
use targets_core::links::NodeId;
use targets_core::node_names::NodeLabel;
use targets_core::protocol::Note;
use targets_core::seed::Seed;

const MAIN_PHASE_MS: u64 = 30_000;

fn roster(nodes: usize) -> Roster {
    let mut roster = Roster::new((0..nodes).map(NodeLabel::numbered).collect());
    roster.upgradable = roster.victims();
    roster.members = roster.victims();
    roster
}

fn values(faults: &str) -> Vec<String> {
    faults.split(',').map(String::from).collect()
}

/// The reports of a run in which n1 leads and n3 has events, and the primitives that it called.
fn run(faults: &str, steps: &str, seed: Seed) -> (Vec<(String, Step, Value)>, Vec<String>) {
    let (roster, values, options) = (roster(5), values(faults), PlanOptions::default());
    let entries = roster.select_faults(&values).unwrap().planned(5, &Capabilities::ALL).unwrap();
    let names = Vec::from_iter(entries.iter().map(|entry| entry.name.to_owned()));
    let plan = plan(&names, 5, MAIN_PHASE_MS, options, &mut seed.stream("plan")).unwrap();
    let mut scenarios = schedule(&values, &roster, MAIN_PHASE_MS, options, seed).unwrap();
    scenarios.push(Scenario::parse(&format!("wait 1s; {steps}"), &roster).unwrap());

    let (cluster, hub) = (Cluster::new(5), Arc::new(EventHub::default()));
    hub.node_is_ready(NodeId(2));
    cluster.with(|state| (state.events, state.counts_packets) = (Some(hub.clone()), true));
    let mut engine = Engine::new(
        cluster.clone(),
        plan,
        Ledger::in_memory(),
        seed.stream("engine"),
        EngineOptions::default(),
    )
    .unwrap();
    engine.follow(scenarios, roster, Some(Box::new(MemberCommands::new(&cluster, 0..0))));
    let mut reports = Vec::new();
    for now_ms in (0..2 * MAIN_PHASE_MS).step_by(5) {
        cluster.with(|state| state.now_ns = now_ms * 1_000_000);
        if now_ms % 2000 == 0 {
            cluster.say(NodeId(0), NodeEvent::Note(Note::Leading { term: now_ms + 1 }));
            hub.observe(NodeId(2), &Event::Transfer);
        }
        if now_ms == MAIN_PHASE_MS {
            engine.begin_heal();
        }
        for happened in engine.poll(Duration::from_millis(now_ms)) {
            if let Happened::Fault { name, step, seen, .. } = happened {
                reports.push((name, step, seen));
            }
        }
    }
    assert!(engine.is_healed() && cluster.is_whole(), "{faults} {steps}: {reports:?}");
    (reports, cluster.with(|state| state.calls.clone()))
}

#[test]
fn every_fault_takes_effect_at_random_as_a_step_and_at_an_event() {
    // The others need spare nodes; see `maintenance.rs`.
    for fault in registry::all().iter().filter(|it| !it.resizes_cluster()) {
        let name = registry::display_name(fault.name);
        let at_event = format!("after transfer: {name}");
        for (faults, steps) in [(name, ""), ("none", name), ("none", &at_event)] {
            let (reports, _) = run(faults, steps, Seed(1));
            for step in [Step::Installed, Step::Healed] {
                let is_reported = reports.iter().any(|it| it.0 == fault.name && it.1 == step);
                assert!(is_reported, "{faults} {steps}: {reports:?}");
            }
            assert_eq!(reports[0].2["trigger"].is_object(), steps == at_event, "{name}");
        }
    }
}

#[test]
fn an_action_hits_the_node_of_its_event_unless_it_chooses_its_own() {
    for (action, killed) in [
        ("kill-one", "n3"),
        ("restart", "n3"),
        ("flip-bit in wal", "n3"),
        ("kill-leader", "n1"),
        ("kill-all", "n1n2n3n4n5"),
    ] {
        let (_, calls) = run("none", &format!("after transfer: {action}"), Seed(1));
        assert_eq!(
            String::from_iter(calls.iter().filter_map(|it| it.strip_prefix("kill "))),
            killed
        );
    }
}

#[test]
fn a_step_can_refer_to_earlier_victims_and_to_the_leader() {
    for (steps, killed) in [
        ("isolate n2 n4; kill the same nodes", "n2n4"),
        ("isolate n2; pause n4; kill the others", "n1n3n5"),
        ("isolate n2; heal; pause n4; kill the others", "n1n2n3n5"),
        ("isolate n1 n2; pause n3 n4; kill another node", "n5"),
        ("after transfer: isolate; kill the same nodes", "n3"),
        ("pause the leader; wait for a new leader within 1s or skip; kill the old leader", "n1"),
        ("kill the followers", "n2n3n4n5"),
        ("pause n2 n3; kill a minority", "n4n5"),
        ("pause n2 n3 n4; kill the leader's minority", "n1n5"),
    ] {
        let (_, calls) = run("none", steps, Seed(1));
        let nodes = String::from_iter(calls.iter().filter_map(|it| it.strip_prefix("kill ")));
        assert_eq!(nodes, killed, "{steps}");
    }
}

#[test]
fn a_clock_fault_that_takes_another_node_records_it() {
    let (cluster, node) = (Cluster::new(2), NodeId(0));
    cluster.with(|state| state.lies.insert(Lie::StartSilent));
    let clocks = vec![NodeClock { node, clock: Clock { offset_ms: 500, ..Clock::default() } }];
    let planned = |id, start_ms, does| PlannedFault {
        id,
        start_ms,
        stop_ms: start_ms + 500,
        fault: String::new(),
        does,
    };
    let kill = Fault::Kill { on: Victims::Nodes(vec![node]) };
    let plan = vec![planned(1, 0, kill), planned(2, 1000, Fault::Clocks { clocks })];
    let (ledger, options) = (Ledger::in_memory(), EngineOptions::default());
    let mut engine = Engine::new(cluster, plan, ledger, Seed(1).stream("engine"), options).unwrap();
    let mut reports = (0..2000).flat_map(|ms| engine.poll(Duration::from_millis(ms)));
    let seen = reports.find_map(|it| match it {
        Happened::Fault { id: 2, step: Step::Installed, seen, .. } => Some(seen),
        _ => None,
    });
    assert_eq!(seen.unwrap()["fault_action"]["nodes"][0], "n2");
}

#[test]
fn an_exclusion_also_removes_the_faults_that_include_it() {
    let kills = |faults| run(faults, "", Seed(1)).1.iter().any(|call| call.starts_with("kill "));
    assert!(kills("all") && !kills("all,-kill") && !kills("all@n2,-kill"));
    for fault in registry::all() {
        assert!(fault.includes.iter().all(|name| registry::find(name).is_some()), "{}", fault.name);
        let is_excluded = roster(5).select_faults(&values("-kill")).unwrap().excludes(fault.name);
        assert!(
            is_excluded || fault.is_shutdown() || fault.name == "add-member" || !kills(fault.name),
            "{}",
            fault.name
        );
    }
}

#[test]
fn random_damage_stays_on_one_node_and_within_the_wiped_minority() {
    for seed in (0..20).map(Seed) {
        let (_, calls) = run("flip-bit,truncate,wipe", "", seed);
        let nodes = |verb| BTreeSet::from_iter(calls.iter().filter_map(|it| it.strip_prefix(verb)));
        assert_eq!(nodes("damage ").len(), 1);
        assert!(nodes("damage ").union(&nodes("wipe ")).count() <= 2);
    }
    for (faults, nodes) in [("flip-bit", 2), ("flip-bit@leader", 3), ("flip-bit@n1,truncate@n2", 3)]
    {
        let scheduled = schedule(
            &values(faults),
            &roster(nodes),
            MAIN_PHASE_MS,
            PlanOptions::default(),
            Seed(1),
        );
        assert!(scheduled.is_err(), "{faults}");
    }
}

#[test]
fn a_kind_of_damage_that_gets_no_turn_is_reported() {
    let (cluster, roster, seed) = (Cluster::new(3), roster(3), Seed(1));
    cluster.with(|state| state.lies.insert(Lie::StartSilent));
    let scenarios =
        schedule(&values("flip-bit,truncate"), &roster, 5000, PlanOptions::default(), seed);
    let (ledger, options) = (Ledger::in_memory(), EngineOptions::default());
    let mut engine =
        Engine::new(cluster, Vec::new(), ledger, seed.stream("engine"), options).unwrap();
    engine.follow(scenarios.unwrap(), roster, None);
    let has = |reports: &[Happened], wanted| {
        reports.iter().any(|it| matches!(it, Happened::Fault { step, .. } if *step == wanted))
    };
    let reports = Vec::from_iter((0..5000).flat_map(|ms| engine.poll(Duration::from_millis(ms))));
    assert!(has(&reports, Step::Installed));
    engine.begin_heal();
    assert!(has(&engine.poll(Duration::from_secs(5)), Step::Skipped));
}
