//! Steps that wait for an event of a node, hold it, and then inject their fault.

use super::action::begin_action;
use crate::cluster::{Cluster, Effect, NodeState, Origin, Step, Turn, action_on, record_action};
use crate::mechanisms::disks::FailedOperation;
use crate::registry;
use crate::scenario::{Action, EventStep, Target};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use targets_core::environment::FaultKind;
use targets_core::events::{ArmedTrigger, Event, Trigger};
use targets_core::links::NodeId;

/// How long an I/O error during a start outlasts a heal, if its step has no length.
const STARTUP_ERROR_MS: u64 = 1000;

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

pub(super) fn arm(cluster: &mut Cluster, step: &EventStep) -> Result<Waiting, String> {
    let hub = cluster.environment.events().ok_or("events are not watched in this environment")?;
    let mut trigger = Trigger::new(step.event.clone(), watched_nodes(cluster, &step.target));
    (trigger.while_starting, trigger.skipped) = (step.while_starting, step.skipped);
    (trigger.context, trigger.anchor) = (step.context, step.anchor.clone());
    let (step, trigger) = (step.clone(), hub.arm(trigger));
    if let Event::Call { .. } = step.event {
        let nodes = watched_nodes(cluster, &step.target);
        cluster.environment.watch_calls(&nodes).map_err(|error| error.to_string())?;
    }
    Ok(Waiting { step, trigger, since_ms: cluster.now_ms, fired_ms: None, holding: None })
}

fn watched_nodes(cluster: &Cluster, target: &Target) -> Vec<NodeId> {
    let leader = cluster.running_leader().map(|(leader, _)| leader);
    match target {
        Target::Nodes(nodes) | Target::OneOf(nodes) => nodes.clone(),
        Target::Leader => leader.into_iter().collect(),
        Target::Relative(_) => unreachable!("it is resolved before its step is armed"),
        Target::Follower => {
            let follows = |node: &NodeId| leader.is_some_and(|leader| leader != *node);
            cluster.roster.candidates.iter().copied().filter(follows).collect()
        }
    }
}

impl Waiting {
    /// Unless the step is still pending, dropping it then releases a held operation.
    pub(super) fn progress_event(&mut self, cluster: &mut Cluster) -> Outcome {
        let fired_on = self.trigger.fired_on();
        let runs = |node| matches!(cluster.state(node), NodeState::Up | NodeState::Starting { .. });
        let Some(node) =
            fired_on.filter(|node| runs(*node) && !cluster.has_effect(&Effect::Joining(*node)))
        else {
            if let Some(id) = self.end_hold(cluster).filter(|_| self.step.action == Action::Hold) {
                return Outcome::Injected(id);
            }
            // Another fault has taken the node meanwhile.
            if fired_on.is_some() {
                self.trigger.rearm();
                self.fired_ms = None;
            }
            self.trigger.set_nodes(watched_nodes(cluster, &self.step.target));
            let is_over = cluster.now_ms - self.since_ms > self.step.within_ms;
            return if is_over { Outcome::Missed } else { Outcome::Pending };
        };
        let fired_ms = *self.fired_ms.get_or_insert(cluster.now_ms);
        if self.step.stalls() && self.holding.is_none() {
            let (id, text) = (cluster.next_id(), format!("hold {node} {}", self.step.when.0));
            // If an action follows, the step is recorded with that.
            let is_whole_step = self.step.action == Action::Hold;
            let mut seen = if is_whole_step { self.evidence(cluster, node) } else { json!({}) };
            record_action(&action_on(FaultKind::Disk, &[node]), &mut seen);
            cluster.report_note(id, "hold", Step::Asked, text, seen);
            let text = format!("the operation of {node} is held");
            cluster.report_note(id, "hold", Step::Installed, text, Value::Null);
            self.holding = Some(id);
        }
        if cluster.now_ms < fired_ms + self.step.hold_ms {
            return Outcome::Pending;
        }
        let hold = self.end_hold(cluster).filter(|_| self.step.action == Action::Hold);
        Outcome::Injected(hold.unwrap_or_else(|| self.react(cluster, node)))
    }

    /// Reports the end of a stall, and gives the id of its fault.
    pub(super) fn end_hold(&mut self, cluster: &mut Cluster) -> Option<u32> {
        let id = self.holding.take()?;
        let text = "the operation is released".to_owned();
        cluster.report_note(id, "hold", Step::Healed, text, Value::Null);
        Some(id)
    }

    fn evidence(&self, cluster: &Cluster, node: NodeId) -> Value {
        let step = &self.step;
        let victim = match cluster.running_leader() {
            _ if step.hits_all => "all".to_owned(),
            _ if step.action.is_cluster_wide() => String::new(),
            Some((leader, _)) if leader == node => "the leader".to_owned(),
            Some(_) if cluster.roster.candidates.contains(&node) => "a follower".to_owned(),
            _ => node.to_string(),
        };
        let trigger = FiredTrigger {
            event: step.event.clone(),
            while_starting: step.while_starting,
            when: step.when.0.clone(),
            waited_ms: cluster.now_ms - self.since_ms,
            hold_ms: step.hold_ms,
            action: format!(
                "{}{}{}",
                step.action.leading_words(),
                if step.hits_all { " all" } else { "" },
                step.action.keeping()
            ),
            victim,
        };
        json!({ "trigger": trigger, "length_ms": step.length_ms })
    }

    fn react(&self, cluster: &mut Cluster, node: NodeId) -> u32 {
        let (step, seen) = (&self.step, self.evidence(cluster, node));
        let mut injection = cluster.new_injection(step.action.name(), Origin::Step, step.length_ms);
        if matches!(step.action, Action::FailOperation) {
            if step.while_starting {
                // The restart that heals it would hide what the node makes of the error.
                let length_ms = step.length_ms.unwrap_or(STARTUP_ERROR_MS);
                injection.earliest_heal_ms = cluster.now_ms.saturating_add(length_ms);
            }
            let fault = FailedOperation { node, when: step.when.0.clone() };
            let id = cluster.inject(injection, Box::new(fault), seen);
            let has_failed = self.trigger.fail_operation();
            let text = if has_failed { "the operation has failed" } else { "nothing was held" };
            cluster.report_effect(id, has_failed, text.to_owned(), Value::Null);
            return id;
        }
        let mut nodes = vec![node];
        nodes
            .extend(cluster.roster.victims().into_iter().filter(|it| step.hits_all && *it != node));
        if step.action.joins() == Some(true) {
            nodes = vec![cluster.settings.outsiders().first().copied().unwrap_or(node)];
        } else if step.action.is_cluster_wide() {
            nodes = cluster.roster.victims();
        }
        // Other faults leave a starting node alone, whereas a crash during recovery is meant here.
        let crashes =
            registry::implies(registry::class_of(step.action.name()), Action::Kill.name());
        if crashes && !step.action.is_cluster_wide() && cluster.roster.max_down.is_none() {
            for node in nodes.iter().copied() {
                if matches!(cluster.state(node), NodeState::Starting { .. }) {
                    cluster.set_state(node, NodeState::Up);
                }
            }
        }
        let id = begin_action(cluster, injection, &step.action, nodes, seen);
        // Now, before the operation is released.
        cluster.take_turn(Turn::Aim);
        id
    }
}
