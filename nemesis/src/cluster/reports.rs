//! What the history says of faults and nodes.

use super::{Cluster, Effect, Origin};
use serde::Serialize;
use serde_json::{Value, json};
use targets_core::environment::Death;
use targets_core::environment::FaultFacts;
use targets_core::environment::NodeStatus;
use targets_core::environment::{ClockJump, FaultAction, FaultKind};
use targets_core::inspection::{AuditStep, Evaluation};
use targets_core::links::NodeId;

/// How far a fault is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// It was asked for.
    Asked,
    /// It took effect, and was seen to.
    Installed,
    /// It was not tried, for the reason in the text.
    Skipped,
    /// It was tried, and nobody saw whether it took effect.
    Indeterminate,
    /// It is undone, and was seen to be.
    Healed,
    /// It could not be undone.
    HealFailed,
}

/// Something that stands in the history.
#[derive(Clone, Debug, PartialEq)]
pub enum Happened {
    /// A fault moves on.
    Fault {
        /// Its number in the plan.
        id: u32,
        /// Its name.
        name: String,
        /// How far it is.
        step: Step,
        /// What was asked or seen, in words.
        text: String,
        /// The evidence.
        seen: Value,
    },
    /// A node says that it leads.
    Leader {
        /// Which node.
        node: NodeId,
        /// The term or ballot.
        term: u64,
    },
    /// A node died although nobody killed it.
    Died {
        /// Which node.
        node: NodeId,
        /// How it ended.
        death: Death,
    },
    /// A node has changed its status.
    Status {
        /// Which node.
        node: NodeId,
        /// The new one.
        status: NodeStatus,
    },
    /// A node reached a place that a good test reaches at least once.
    Reached {
        /// Which node.
        node: NodeId,
        /// The place's name.
        place: String,
    },
}

/// What polls leave for the driver.
#[derive(Default)]
pub(crate) struct Outbox {
    pub(crate) happened: Vec<Happened>,
    /// The results of `assert` steps, with times of the main phase.
    pub(crate) evaluations: Vec<Evaluation>,
    pub(crate) audits: Vec<AuditStep>,
    /// They go with the next report of a fault that has evidence.
    pub(super) clock_jumps: Vec<ClockJump>,
    /// Whether the main phase should end.
    pub(crate) is_ended: bool,
    /// Whether the last poll did something to which the next one may have to react.
    pub(crate) is_stirred: bool,
    /// When a fault last began or ended, or a leader was elected.
    pub(crate) last_change_ms: u64,
}

impl Cluster<'_> {
    pub(super) fn report(&mut self, what: Happened) {
        self.outbox.happened.push(what);
    }

    /// Reports a step under an id that need not be in the list.
    pub(crate) fn report_note(
        &mut self,
        id: u32,
        name: &str,
        step: Step,
        text: String,
        mut seen: Value,
    ) {
        self.outbox.is_stirred = true;
        if step != Step::Asked && seen.is_object() && !self.outbox.clock_jumps.is_empty() {
            seen[ClockJump::KEY] = json!(std::mem::take(&mut self.outbox.clock_jumps));
        }
        self.note_workers_before_faults();
        self.report(Happened::Fault { id, name: name.to_owned(), step, text, seen });
    }

    pub(crate) fn report_step(&mut self, id: u32, step: Step, text: String, seen: Value) {
        // Nobody knows at which moment a command acts.
        if !self[id].has(&Effect::Command) && !self[id].has(&Effect::Removal) {
            self.outbox.last_change_ms = self.now_ms;
        }
        if let Origin::Procedure(whole) = self[id].origin
            && matches!(step, Step::Skipped | Step::Indeterminate | Step::HealFailed)
            && let Some(procedure) = self.find_mut(whole)
        {
            procedure.failed_part.get_or_insert_with(|| text.clone());
        }
        self.report_note(id, &self[id].name.clone(), step, text, seen);
    }

    /// Reports a fault as asked for.
    pub(crate) fn announce(&mut self, id: u32, text: &str, action: &FaultAction, mut seen: Value) {
        record_action(action, &mut seen);
        self.report_step(id, Step::Asked, text.to_owned(), seen);
    }

    /// The same, if `text` is the step that repeats it. A burst of load follows only its effect.
    pub(crate) fn announce_step(
        &mut self,
        id: u32,
        text: &str,
        action: &FaultAction,
        mut seen: Value,
    ) {
        seen["step"] = text.into();
        record_action(action, &mut seen);
        self.report_note(id, &self[id].name.clone(), Step::Asked, text.to_owned(), seen);
    }

    /// Reports a fault as installed or indeterminate.
    pub(crate) fn report_effect(&mut self, id: u32, confirmed: bool, text: String, seen: Value) {
        let active = &mut self[id];
        // A script that also cuts links is in effect only when the cut is seen.
        if confirmed && active.links.unseen.is_some() {
            return;
        }
        let (step, mut seen) = match (confirmed, active.has(&Effect::MissedLeader)) {
            (true, false) => (Step::Installed, seen),
            (true, true) => {
                let mut seen = json!({ "effect": seen });
                FaultFacts { missed_leader: true, ..FaultFacts::default() }.add_to(&mut seen);
                (Step::Indeterminate, seen)
            }
            (false, _) => (Step::Indeterminate, seen),
        };
        active.aimed.iter().for_each(|action| record_action(action, &mut seen));
        (active.outcome, active.links.unseen) = (Some(step), None);
        self.report_step(id, step, text, seen);
    }

    /// The same without evidence beside the text.
    pub(crate) fn report_result(&mut self, id: u32, result: Result<String, String>) {
        self.report_effect(id, result.is_ok(), result.unwrap_or_else(|why| why), Value::Null);
    }
}

pub(crate) fn action_on(kind: FaultKind, nodes: &[NodeId]) -> FaultAction {
    let mut action = FaultAction::default();
    (action.kind, action.nodes) = (kind, nodes.iter().map(ToString::to_string).collect());
    action
}

/// Adds an action to the evidence of a report.
pub(crate) fn record_action(action: &FaultAction, seen: &mut Value) {
    if seen.is_object() || seen.is_null() {
        seen[FaultAction::KEY] = json!(action);
    }
}

/// What the history says of a step that its text describes in full, with its trigger if it has one.
pub(crate) fn step_evidence(text: &str, seen: Value) -> Value {
    let mut evidence = if seen["trigger"].is_null() { json!({}) } else { seen };
    evidence["step"] = text.into();
    evidence
}
