//! An adaptive plan against a cluster in memory.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::{Cluster, Lie, Process};
use nemesis::catalogue;
use nemesis::engine::{Adaptation, Engine, EngineOptions, Happened, ServiceReport, Step};
use nemesis::fault::{Fault, Scope, Victims};
use nemesis::ledger::Ledger;
use nemesis::plan::{PlanOptions, PlannedFault, plan};
use nemesis::scenario::Roster;
use nemesis::shape::Shape;
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;
use targets_core::environment::NodeEvent;
use targets_core::links::{Link, NodeId};
use targets_core::node_names::NodeLabel;
use targets_core::protocol::Note;
use targets_core::seed::Seed;

const MAIN_PHASE_MS: u64 = 10_000;

struct Run {
    cluster: Cluster,
    engine: Engine<Cluster>,
    now_ms: u64,
    reports: Vec<(u64, String, Step, Value)>,
}

impl Run {
    fn new(requested: &str, plan: Vec<PlannedFault>, max_down: Option<u8>) -> Self {
        Self::adapted(requested, plan, max_down, Adaptation::default())
    }

    fn adapted(
        requested: &str,
        mut plan: Vec<PlannedFault>,
        max_down: Option<u8>,
        mut adaptation: Adaptation,
    ) -> Self {
        plan.iter_mut().zip(1..).for_each(|(planned, id)| planned.id = id);
        let (cluster, stream) = (Cluster::new(3), Seed(1).stream("engine"));
        let (ledger, options) = (Ledger::in_memory(), EngineOptions::default());
        let mut engine = Engine::new(cluster.clone(), plan, ledger, stream, options).unwrap();
        let mut roster = Roster::new((0..3).map(NodeLabel::numbered).collect());
        (roster.is_users_system, roster.max_down) = (true, max_down);
        engine.follow(Vec::new(), roster, None);
        adaptation.offered = catalogue::members("mixed");
        (adaptation.requested, adaptation.main_phase_ms) = (vec![requested.into()], MAIN_PHASE_MS);
        engine.adapt(adaptation);
        Self { cluster, engine, now_ms: 0, reports: Vec::new() }
    }

    fn poll_after(&mut self, ms: u64) {
        self.now_ms += ms;
        for happened in self.engine.poll(Duration::from_millis(self.now_ms)) {
            if let Happened::Fault { name, step, seen, .. } = happened {
                self.reports.push((self.now_ms, name, step, seen));
            }
        }
    }

    fn until(&mut self, ms: u64) {
        while self.now_ms < ms {
            self.poll_after(10);
        }
    }

    fn steps(&self, wanted: Step) -> Vec<(u64, &str)> {
        let reports = self.reports.iter().filter(|report| report.2 == wanted);
        reports.map(|(ms, name, ..)| (*ms, name.as_str())).collect()
    }
}

/// A fault of n1, or of the leader.
fn fault(name: &str, ms: Range<u64>) -> PlannedFault {
    let (on, link) =
        (Victims::Nodes(vec![NodeId(0)]), Link { delay_us: 20_000, ..Link::default() });
    let does = match name {
        "kill-one" => Fault::Kill { on },
        "pause-one" => Fault::Pause { on },
        "pause-leader" => Fault::Pause { on: Victims::Leader },
        "partition-leader" => Fault::Partition(Shape::Leader),
        _ => Fault::Links { on: Scope::Node(NodeId(0)), link },
    };
    PlannedFault { id: 0, start_ms: ms.start, stop_ms: ms.end, fault: name.to_owned(), does }
}

#[test]
fn a_late_fault_keeps_its_length() {
    let plan = vec![fault("pause-one", 100..600), fault("slow-node", 1000..2000)];
    let mut run = Run::new("mixed", plan, None);
    run.until(100);
    run.poll_after(4900);
    run.until(MAIN_PHASE_MS);
    assert_eq!(run.steps(Step::Installed), [(100, "pause-one"), (5010, "slow-node")]);
    assert_eq!(run.steps(Step::Healed), [(5000, "pause-one"), (6010, "slow-node")]);
}

#[test]
fn a_delay_of_a_dead_node_takes_another_node() {
    let plan = vec![fault("kill-one", 100..5000), fault("slow-node", 200..1200)];
    let mut run = Run::new("mixed", plan, None);
    run.until(1000);
    assert_eq!(run.steps(Step::Installed), [(100, "kill-one"), (700, "slow-node")]);
    assert_eq!(run.reports[2].3["replaces"], 2);
    assert!(run.cluster.links().iter().any(|link| link.starts_with("n2-n3")));
}

#[test]
fn without_a_leader_a_default_fault_is_replaced_and_a_named_one_is_not() {
    let mut default = Run::new("mixed", vec![fault("pause-leader", 100..600)], None);
    default.until(MAIN_PHASE_MS);
    assert_eq!(default.steps(Step::Installed), [(600, "pause-one")]);
    let mut named = Run::new("pause-leader", vec![fault("pause-leader", 100..600)], None);
    named.until(MAIN_PHASE_MS);
    assert_eq!(named.steps(Step::Installed), []);
    assert_eq!(named.steps(Step::Skipped), [(5100, "pause-leader")]);
    assert_eq!(named.reports[1].3["reason"], "no-leader");
    assert!(!named.engine.needs_more_time());
}

#[test]
fn a_fault_without_effect_is_tried_three_times() {
    let mut run = Run::new("mixed", vec![fault("slow-node", 100..600)], None);
    run.cluster.with(|state| state.lies.insert(Lie::NoDelay));
    run.until(MAIN_PHASE_MS);
    assert_eq!((run.steps(Step::Indeterminate).len(), run.steps(Step::Installed).len()), (3, 0));
    assert!(!run.engine.needs_more_time());
}

#[test]
fn under_max_down_a_slow_restart_does_not_keep_out_the_pause() {
    let plan = vec![fault("kill-one", 100..600), fault("pause-one", 2000..3000)];
    let mut run = Run::new("mixed", plan, Some(1));
    run.cluster.with(|state| state.lies.insert(Lie::StartSilent));
    run.until(MAIN_PHASE_MS);
    assert_eq!(run.steps(Step::Installed), [(2000, "pause-one"), (3010, "kill-one")]);
}

/// When the faults begin if one operation succeeds in each poll outside of this outage.
fn paced_starts_ms(plan: Vec<PlannedFault>, outage_ms: Range<u64>, opening_ms: u64) -> Vec<u64> {
    let mut adaptation = Adaptation::default();
    (adaptation.work_between_faults, adaptation.opening_ms) = (Some(20), opening_ms);
    let mut run = Run::adapted("mixed", plan, None, adaptation);
    let mut report = ServiceReport::default();
    while run.now_ms < MAIN_PHASE_MS || run.engine.needs_more_time() {
        if !outage_ms.contains(&run.now_ms) {
            (report.served_ms, report.answers) = (run.now_ms, report.answers + 1);
        }
        run.engine.report_service(report);
        run.poll_after(10);
    }
    // The polls add a few steps of 10 ms.
    run.steps(Step::Installed).into_iter().map(|(ms, _)| ms / 100 * 100).collect()
}

#[test]
fn the_next_fault_waits_for_work_and_the_plan_keeps_its_gaps() {
    let plan = || {
        vec![
            fault("pause-one", 1000..1500),
            fault("kill-one", 2000..2500),
            fault("pause-one", 4000..4500),
        ]
    };
    assert_eq!(paced_starts_ms(plan(), 0..0, 0), [1000, 2000, 4000]);
    assert_eq!(paced_starts_ms(plan(), 1000..5000, 0), [1000, 5200, 7200]);
    assert_eq!(paced_starts_ms(plan(), 0..2000, 0), [2600, 3600, 5600], "a late baseline");
    assert_eq!(paced_starts_ms(plan(), 1000..u64::MAX, 0), [1000, 11_500], "the wait is bounded");
}

#[test]
fn the_faults_of_an_opening_run_one_at_a_time() {
    let plan = vec![fault("kill-one", 1000..3000), fault("pause-one", 2000..2500)];
    assert_eq!(paced_starts_ms(plan, 0..0, 2500), [1000, 3200]);
}

#[test]
fn a_slow_system_gets_every_fault_of_its_opening() {
    let plan = vec![fault("pause-one", 1000..1500), fault("pause-one", 2000..2500)];
    let starts_ms = paced_starts_ms(plan, 1000..MAIN_PHASE_MS + 1000, 2500);
    assert!(matches!(starts_ms[..], [1000, second] if second > MAIN_PHASE_MS), "{starts_ms:?}");
}

#[test]
fn an_opening_isolates_the_leader_until_another_has_led_for_a_second() {
    for (elected_ms, healed_ms) in [(1200, 3000), (3500, 4500), (9000, 6000)] {
        let mut adaptation = Adaptation::default();
        adaptation.opening_ms = 3000;
        let plan = vec![fault("partition-leader", 1000..3000)];
        let mut run = Run::adapted("mixed", plan, None, adaptation);
        run.cluster.say(NodeId(0), NodeEvent::Note(Note::Leading { term: 1 }));
        run.until(elected_ms);
        run.cluster.say(NodeId(1), NodeEvent::Note(Note::Leading { term: 2 }));
        run.until(MAIN_PHASE_MS);
        assert_eq!(run.steps(Step::Healed)[0].0 / 100 * 100, healed_ms, "{elected_ms}");
    }
}

#[test]
fn an_opening_gives_followers_as_long_to_reconnect_as_their_restart_took() {
    let mut adaptation = Adaptation::default();
    adaptation.opening_ms = 3000;
    let plan = vec![fault("power-all", 1000..1200), fault("partition-node", 2000..3000)];
    let mut run = Run::adapted("mixed", plan, None, adaptation);
    run.until(1100);
    run.poll_after(3000);
    run.until(MAIN_PHASE_MS);
    let (healed, installed) = (run.steps(Step::Healed), run.steps(Step::Installed));
    assert!(installed[1].0 >= healed[0].0 + 2900, "{healed:?} {installed:?}");
}

#[test]
fn every_class_takes_effect_within_the_limit_however_slow_the_environment() {
    for seed in 0..60 {
        let mut stream = Seed(seed).stream("plan");
        let plan = plan(&["mixed".into()], 3, MAIN_PHASE_MS, PlanOptions::default(), &mut stream);
        let mut run = Run::new("mixed", plan.unwrap(), Some(1));
        let mut known = 0;
        while run.now_ms < MAIN_PHASE_MS || run.engine.needs_more_time() {
            let has_acted = std::mem::replace(&mut known, run.reports.len()) < run.reports.len();
            run.poll_after(if has_acted { stream.between(10, 2000) } else { 10 });
            let processes = run.cluster.with(|state| state.processes.clone());
            assert!(processes.iter().filter(|it| **it != Process::Running).count() <= 1);
            assert!(run.now_ms < MAIN_PHASE_MS + 30_000, "seed {seed}: {:?}", run.reports);
        }
        run.engine.begin_heal();
        run.until(run.now_ms + 100);
        let class_of = |(_, name)| catalogue::fault(name).unwrap().class;
        let classes: BTreeSet<_> = run.steps(Step::Installed).into_iter().map(class_of).collect();
        assert!(classes.len() == 5 && run.cluster.is_whole(), "seed {seed}: {:?}", run.reports);
    }
}
