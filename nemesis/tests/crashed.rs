//! Nodes that exit by themselves, against a cluster in memory.

use crate::support::{Cluster, Process};
use nemesis::engine::{Engine, EngineOptions, Happened};
use nemesis::ledger::Ledger;
use nemesis::plan::{PlanOptions, PlannedFault, plan};
use nemesis::scenario::Roster;
use std::time::Duration;
use targets_core::environment::Death;
use targets_core::environment::Exit;
use targets_core::environment::NodeEvent;
use targets_core::links::NodeId;
use targets_core::node_names::NodeLabel;
use targets_core::seed::Seed;

#[test]
fn a_node_is_reported_as_lost_once_and_only_if_it_stays_down() {
    const HEAL_MS: u64 = 5000;
    for (exits_ms, expected) in [
        (&[1000, 1500, 2000][..], 1),
        (&[6000, 6500, 7000], 1),
        (&[6000, 6500], 0),
        (&[6000, 9000, 12_000], 0),
    ] {
        let (cluster, stream) = (Cluster::new(3), Seed(1).stream("engine"));
        let mut roster = Roster::new((0..3).map(NodeLabel::numbered).collect());
        roster.restarts_crashed = true;
        let (ledger, options) = (Ledger::in_memory(), EngineOptions::default());
        let mut engine = Engine::new(cluster.clone(), Vec::new(), ledger, stream, options).unwrap();
        engine.follow(Vec::new(), roster, None);
        let mut reports = Vec::new();
        for now_ms in (0..15_000).step_by(10) {
            cluster.with(|state| state.now_ns = now_ms * 1_000_000);
            if exits_ms.contains(&now_ms) {
                cluster.with(|state| state.processes[0] = Process::Dead);
                cluster.say(NodeId(0), NodeEvent::Died(Death::with_code(1)));
            } else if now_ms == HEAL_MS {
                engine.begin_heal();
            }
            reports.extend(engine.poll(Duration::from_millis(now_ms)));
        }
        reports.retain(
            |it| matches!(it, Happened::Died { death, .. } if death.exit == Exit::NotRestarted),
        );
        assert_eq!(reports.len(), expected, "{exits_ms:?}");
    }
}

#[test]
fn a_node_that_stops_on_skew_is_restarted_for_as_long_as_the_skew_lasts() {
    for stops_on_skew in [false, true] {
        let (cluster, mut stream) = (Cluster::new(3), Seed(1).stream("engine"));
        let mut roster = Roster::new((0..3).map(NodeLabel::numbered).collect());
        (roster.restarts_crashed, roster.stops_on_skew) = (true, stops_on_skew);
        let names = ["clock-offset".to_owned()];
        let drawn = plan(&names, 3, 10_000, PlanOptions::default(), &mut stream).unwrap().remove(0);
        let plan = vec![PlannedFault { start_ms: 100, stop_ms: 5000, ..drawn }];
        let (ledger, options) = (Ledger::in_memory(), EngineOptions::default());
        let mut engine = Engine::new(cluster.clone(), plan, ledger, stream, options).unwrap();
        engine.follow(Vec::new(), roster, None);
        for now_ms in (0..8000).step_by(10) {
            cluster.with(|state| state.now_ns = now_ms * 1_000_000);
            if [1000, 1600, 2200].contains(&now_ms) {
                cluster.with(|state| state.processes[0] = Process::Dead);
                cluster.say(NodeId(0), NodeEvent::Died(Death::with_code(1)));
            }
            engine.poll(Duration::from_millis(now_ms));
        }
        assert_eq!(cluster.with(|state| state.processes[0]) == Process::Running, stops_on_skew);
    }
}
