//! Begins the faults of a plan at their times, or when the previous victim of their class is back.
//!
//! A plan assumes that a node is back as soon as its fault ends. A real server may take many
//! seconds, and the next kill of "one node" would then take a majority down.

use crate::catalogue::{self, Class, Entry};
use crate::cluster::{Cluster, Injection, Origin, Skip, Stage};
use crate::mechanisms::catalogued::Catalogued;
use crate::plan::PlannedFault;
use serde_json::{Value, json};
use std::collections::VecDeque;
use targets_core::environment::Reason;

/// By how much the faults of a class are moved each time that one of them cannot begin.
const POSTPONE_MS: u64 = 500;

pub(super) struct Timetable {
    pub(super) waiting: VecDeque<PlannedFault>,
    /// When the last window of the plan ends.
    pub(super) end_ms: u64,
}

impl Timetable {
    pub(super) fn new(mut plan: Vec<PlannedFault>) -> Self {
        plan.sort_by_key(|planned| (planned.start_ms, planned.id));
        Self { end_ms: plan.iter().map(|it| it.stop_ms).max().unwrap_or(0), waiting: plan.into() }
    }

    pub(super) fn start_due(&mut self, cluster: &mut Cluster) {
        self.postpone_for_victims(cluster);
        while let Some(planned) = self.waiting.pop_front_if(|it| it.start_ms <= cluster.now_ms) {
            begin_planned(cluster, planned, Value::Null, None);
        }
    }

    /// Moves the waiting faults of a class whose next one is due while a victim is still away.
    /// Those that would then end after the plan does are dropped.
    fn postpone_for_victims(&mut self, cluster: &Cluster) {
        let is_due = |planned: &&PlannedFault| planned.start_ms <= cluster.now_ms;
        // Simulated nodes restart at once, and stored runs of them must replay.
        if self.waiting.front().filter(is_due).is_none()
            || !(cluster.environment.is_in_real_time() || cluster.awaits_calm())
        {
            return;
        }
        let due = self.waiting.iter().take_while(is_due).filter_map(class_of);
        let blocked: Vec<Class> = due
            .filter(|class| cluster.awaits_calm() || awaits_victim_of(cluster, *class))
            .collect();
        if blocked.is_empty() {
            return;
        }
        let end_ms = self.end_ms;
        self.waiting.retain_mut(|planned| {
            if class_of(planned).is_some_and(|class| blocked.contains(&class)) {
                planned.start_ms += POSTPONE_MS;
                planned.stop_ms += POSTPONE_MS;
            }
            planned.stop_ms <= end_ms
        });
        self.waiting.make_contiguous().sort_by_key(|planned| (planned.start_ms, planned.id));
    }
}

/// With a refusal, the fault is only reported.
pub(super) fn begin_planned(
    cluster: &mut Cluster,
    planned: PlannedFault,
    mut seen: Value,
    mut refusal: Option<Skip>,
) {
    let PlannedFault { id, start_ms, stop_ms, fault: name, mut does } = planned;
    // The plan was drawn for the first members.
    if cluster.roster.spare_members.as_ref().is_some_and(|it| it != cluster.settings.outsiders()) {
        let victims = cluster.roster.victims();
        let fits = |it: &&Entry| is_replaceable(it) && victims.len() >= it.min_nodes.into();
        if let Some(entry) = catalogue::fault(&name).filter(fits) {
            does = entry.draw(&victims, &mut cluster.stream);
            seen["does"] = json!(does);
        } else if does.named_nodes().iter().any(|it| cluster.is_outside(*it)) {
            refusal = Some(Skip::left_out(Reason::NoTarget, "its nodes have left the cluster"));
        }
    }
    let mut fault = Catalogued::new(does);
    (fault.refusal, seen["window_ms"]) = (refusal, json!([start_ms, stop_ms]));
    cluster.inject(Injection::new(id, &name, Origin::Plan, start_ms, stop_ms), fault, seen);
}

/// A node may stop under a disk fault, which the checks of a run learn from the plan.
pub(super) fn is_replaceable(entry: &Entry) -> bool {
    !matches!(entry.class, Class::Disk | Class::Wipe)
}

fn class_of(planned: &PlannedFault) -> Option<Class> {
    catalogue::fault(&planned.fault).map(|entry| entry.class)
}

/// Whether a fault of this class has ended, and one of its nodes is not back yet.
pub(super) fn awaits_victim_of(cluster: &Cluster, class: Class) -> bool {
    cluster.active.iter().any(|active| {
        matches!(active.stage, Stage::Undoing | Stage::Failed)
            && catalogue::fault(&active.name).is_some_and(|it| it.class == class)
            && !cluster.owned_by(active.id).is_empty()
    })
}
