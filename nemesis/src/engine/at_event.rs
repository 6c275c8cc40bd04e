//! Steps that wait for an event of a node, hold it, and then inject their fault.

use super::nodes::NodeState;
use super::{Engine, Stage, Step};
use crate::fault::{Crash, Fault};
use crate::plan::PlannedFault;
use crate::registry;
use crate::scenario::{Action, EventStep, Target};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use targets::environment::{Disk, Environment};
use targets::events::{ArmedTrigger, Event, Trigger};
use targets::links::NodeId;

/// What the history says under `trigger` of a fault that waited for an event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct FiredTrigger {
    /// The pattern of the event.
    pub event: Event,
    /// Whether the node was starting.
    pub while_starting: bool,
    /// The event with its target, as the step names it.
    pub when: String,
    /// How long the step waited for it.
    pub waited_ms: u64,
    /// How long it was held.
    pub hold_ms: u64,
    /// What followed, as a step names it: `kill`, `power-off all`, `hold`.
    pub action: String,
    /// The target for the same action without an event: `the leader`, `any`. Empty if the action
    /// chooses its own.
    pub victim: String,
}

impl FiredTrigger {
    /// That of `EVENT: hold ... then ACTION` on any node that is ready.
    pub fn new(event: Event, hold_ms: u64, action: String) -> Self {
        let (when, victim) = (event.to_string(), "any".to_owned());
        Self { event, while_starting: false, when, waited_ms: 0, hold_ms, action, victim }
    }
}

/// A step that waits for its event, or holds it.
#[derive(Debug)]
pub(super) struct Waiting {
    step: EventStep,
    trigger: ArmedTrigger,
    since_ms: u64,
    /// When the event was noticed.
    fired_ms: Option<u64>,
    /// The fault of a step that stalls its node.
    holding: Option<u32>,
}

impl Waiting {
    /// When it next needs a poll. The event itself wakes the engine's thread.
    pub(super) fn due_ms(&self) -> u64 {
        let timeout_ms = self.since_ms.saturating_add(self.step.within_ms);
        self.fired_ms.map_or(timeout_ms, |ms| ms + self.step.hold_ms)
    }

    /// The node that its fault has singled out, if any.
    pub(super) fn victim(&self) -> Option<NodeId> {
        self.trigger
            .fired_on()
            .filter(|_| !self.step.hits_all && !self.step.action.is_cluster_wide())
    }
}

/// How far such a step is.
pub(super) enum Outcome {
    Pending,
    Missed,
    /// With the id of its fault.
    Injected(u32),
}

/// What the history says of a step that its text describes in full, with its trigger if it has one.
pub(super) fn step_evidence(text: &str, seen: Value) -> Value {
    let mut evidence = if seen["trigger"].is_null() { json!({}) } else { seen };
    evidence["step"] = text.into();
    evidence
}

impl<E: Environment> Engine<E> {
    pub(super) fn arm(&mut self, step: &EventStep) -> Result<Waiting, String> {
        let hub = self.environment.events().ok_or("events are not watched in this environment")?;
        let mut trigger = Trigger::new(step.event.clone(), self.watched_nodes(&step.target));
        (trigger.while_starting, trigger.skipped) = (step.while_starting, step.skipped);
        trigger.context = step.context;
        let (step, trigger) = (step.clone(), hub.arm(trigger));
        if let Event::Call { .. } = step.event {
            let nodes = self.watched_nodes(&step.target);
            self.environment.watch_calls(&nodes).map_err(|error| error.to_string())?;
        }
        Ok(Waiting { step, trigger, since_ms: self.now_ms, fired_ms: None, holding: None })
    }

    fn watched_nodes(&self, target: &Target) -> Vec<NodeId> {
        let leader = self.running_leader().map(|(leader, _)| leader);
        match target {
            Target::Nodes(nodes) | Target::OneOf(nodes) => nodes.clone(),
            Target::Leader => leader.into_iter().collect(),
            Target::Relative(_) => unreachable!("it is resolved before its step is armed"),
            Target::Follower => {
                let follows = |node: &NodeId| leader.is_some_and(|leader| leader != *node);
                self.roster.candidates.iter().copied().filter(follows).collect()
            }
        }
    }

    /// Unless the step is still pending, dropping `waiting` then releases a held operation.
    pub(super) fn progress_event(&mut self, waiting: &mut Waiting) -> Outcome {
        let fired_on = waiting.trigger.fired_on();
        let runs = |node| matches!(self.state(node), NodeState::Up | NodeState::Starting { .. });
        let Some(node) = fired_on.filter(|node| runs(*node) && !self.removals.is_joining(*node))
        else {
            if let Some(id) = self.end_hold(waiting).filter(|_| waiting.step.action == Action::Hold)
            {
                return Outcome::Injected(id);
            }
            // Another fault has taken the node meanwhile.
            if fired_on.is_some() {
                waiting.trigger.rearm();
                waiting.fired_ms = None;
            }
            waiting.trigger.set_nodes(self.watched_nodes(&waiting.step.target));
            let is_over = self.now_ms - waiting.since_ms > waiting.step.within_ms;
            return if is_over { Outcome::Missed } else { Outcome::Pending };
        };
        let fired_ms = *waiting.fired_ms.get_or_insert(self.now_ms);
        if waiting.step.stalls() && waiting.holding.is_none() {
            let (id, text) = (self.next_id(), format!("hold {node} {}", waiting.step.when.0));
            // If an action follows, the step is recorded with that.
            let is_whole_step = waiting.step.action == Action::Hold;
            let mut seen = if is_whole_step { self.evidence(waiting, node) } else { json!({}) };
            super::action::record(&super::action::of_hold(node), &mut seen);
            self.report_command(id, "hold", Step::Asked, text, seen);
            let text = format!("the operation of {node} is held");
            self.report_command(id, "hold", Step::Installed, text, Value::Null);
            waiting.holding = Some(id);
        }
        if self.now_ms < fired_ms + waiting.step.hold_ms {
            return Outcome::Pending;
        }
        let hold = self.end_hold(waiting).filter(|_| waiting.step.action == Action::Hold);
        Outcome::Injected(hold.unwrap_or_else(|| self.react(waiting, node)))
    }

    /// Reports the end of a stall, and gives the id of its fault.
    pub(super) fn end_hold(&mut self, waiting: &mut Waiting) -> Option<u32> {
        let id = waiting.holding.take()?;
        let text = "the operation is released".to_owned();
        self.report_command(id, "hold", Step::Healed, text, Value::Null);
        Some(id)
    }

    fn evidence(&self, waiting: &Waiting, node: NodeId) -> Value {
        let step = &waiting.step;
        let victim = match self.running_leader() {
            _ if step.hits_all => "all".to_owned(),
            _ if step.action.is_cluster_wide() => String::new(),
            Some((leader, _)) if leader == node => "the leader".to_owned(),
            Some(_) if self.roster.candidates.contains(&node) => "a follower".to_owned(),
            _ => node.to_string(),
        };
        let trigger = FiredTrigger {
            event: step.event.clone(),
            while_starting: step.while_starting,
            when: step.when.0.clone(),
            waited_ms: self.now_ms - waiting.since_ms,
            hold_ms: step.hold_ms,
            action: match &step.action {
                Action::Named(fault, path) if !path.is_empty() => {
                    format!("{} in {path}", fault.name)
                }
                action => format!(
                    "{}{}{}",
                    action.leading_words(),
                    if step.hits_all { " all" } else { "" },
                    action.keeping()
                ),
            },
            victim,
        };
        json!({ "trigger": trigger, "length_ms": step.length_ms })
    }

    fn react(&mut self, waiting: &Waiting, node: NodeId) -> u32 {
        let (id, step, mut seen) = (self.next_id(), &waiting.step, self.evidence(waiting, node));
        let stop_ms = self.stop_after(step.length_ms);
        if matches!(step.action, Action::FailOperation) {
            let does = Fault::Disks { on: vec![node], disk: Disk::default(), crash: Crash::Never };
            seen["does"] = json!(does);
            let fault = step.action.name().to_owned();
            let planned = PlannedFault { id, start_ms: self.now_ms, stop_ms, fault, does };
            let text = format!("I/O error on {node} {}", step.when.0);
            self.report_step(&planned, Step::Asked, text, seen);
            self.activate(planned, Stage::Holding);
            if let Some(index) = self.index_of(id) {
                self.active[index].failed_disk = Some(node);
            }
            let has_failed = waiting.trigger.fail_operation();
            let text = if has_failed { "the operation has failed" } else { "nothing was held" };
            self.report_effect(id, has_failed, text.to_owned(), Value::Null);
            return id;
        }
        let mut nodes = vec![node];
        nodes.extend(self.roster.victims().into_iter().filter(|it| step.hits_all && *it != node));
        if step.action.is_cluster_wide() {
            nodes = self.roster.victims();
        }
        // Other faults leave a starting node alone, whereas a crash during recovery is meant here.
        let crashes =
            registry::implies(registry::class_of(step.action.name()), Action::Kill.name());
        if crashes && !step.action.is_cluster_wide() && self.roster.max_down.is_none() {
            for node in nodes.iter().copied() {
                if matches!(self.state(node), NodeState::Starting { .. }) {
                    self.set_state(node, NodeState::Up);
                }
            }
        }
        self.begin_action(id, &step.action, nodes, stop_ms, seen);
        // Now, before the operation is released.
        self.aim_due();
        id
    }
}
