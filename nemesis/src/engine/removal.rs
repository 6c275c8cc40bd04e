//! Membership changes of a user's system, one at a time.
//!
//! ```text
//!   queued --> leaving --kill, wipe--> removed --> joining --start--> starting --> healed
//! ```
//!
//! A command that fails may still have taken effect, so a change only moves forward: each command
//! is repeated, through one member after another, until it succeeds. Data is deleted only after
//! `leave` has succeeded. A change is given up only after a long time without other faults.

use super::commands::{CommandResult, poll};
use super::nodes::NodeState;
use super::{Engine, Happened, Stage, Step, action};
use crate::plan::PlannedFault;
use crate::registry::{self, FaultType, Hunted};
use crate::scenario::Scenario;
use serde_json::{Value, json};
use std::collections::VecDeque;
use targets::environment::{Environment, ProcessSeen, Reason, adapter};
use targets::external::Membership;
use targets::links::NodeId;

/// The pause after a failed command or start.
const RETRY_MS: u64 = 500;

/// How long each phase may take while no other fault is active.
const PATIENCE_MS: u64 = 30_000;

/// How long the request of a failed command may still arrive after the last fault.
const SETTLE_MS: u64 = 1000;

/// How long the next step waits for `leave`. It may be the step that restores the quorum.
const STEP_WAITS_MS: u64 = 10_000;

#[derive(Debug, Default)]
pub(super) struct Removals {
    queue: VecDeque<Removal>,
    /// The node that may not be a member, with its fault. It stays set if that is given up.
    outside: Option<(NodeId, u32)>,
    /// The last time at which another fault was active.
    disturbed_ms: u64,
    /// When a command last failed, as long as its request could overtake the opposite command.
    unsettled_since_ms: Option<u64>,
    /// Whether another fault of the run destroys data, and so relies on all other replicas.
    needs_all_replicas: bool,
}

#[derive(Debug)]
struct Removal {
    id: u32,
    name: &'static str,
    node: NodeId,
    stop_ms: u64,
    phase: Phase,
    /// When the phase began, and its latest attempt.
    since_ms: u64,
    attempt_ms: u64,
    retry_ms: u64,
    attempts: usize,
    command: Option<CommandResult>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Queued,
    Leaving,
    /// `leave` has succeeded, and the node is still to be killed.
    Left,
    Removed,
    Joining,
    Starting,
    /// `leave` was given up, and `join` runs once in case it took effect.
    Reverting,
    Over,
}

impl Removals {
    pub(super) fn note_other_faults(&mut self, plan: &VecDeque<PlannedFault>, steps: &[Scenario]) {
        let planned = plan.iter().filter_map(|planned| registry::find(&planned.fault));
        let scripted = steps.iter().flat_map(Scenario::faults).map(|(_, fault)| fault);
        let destroys_data = |it: &FaultType| it.may_need_repair && it.hunted == Hunted::Never;
        self.needs_all_replicas = planned.chain(scripted).any(destroys_data);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn end(&mut self, id: u32) {
        self.queue.iter_mut().filter(|it| it.id == id).for_each(|it| it.stop_ms = 0);
    }

    /// Whether the step of this fault should still wait for its effect.
    pub(super) fn is_leaving(&self, id: u32, now_ms: u64) -> bool {
        self.queue.iter().any(|it| {
            it.id == id
                && matches!(it.phase, Phase::Queued | Phase::Leaving | Phase::Left)
                && now_ms < it.since_ms + STEP_WAITS_MS
        })
    }

    /// Whether this is the node's first start as a new member, which need not survive a crash.
    pub(super) fn is_joining(&self, node: NodeId) -> bool {
        self.queue.iter().any(|it| it.node == node && it.phase == Phase::Starting)
    }
}

impl<E: Environment> Engine<E> {
    /// Removes one of `nodes`.
    pub(super) fn begin_removal(
        &mut self,
        (id, stop_ms): (u32, u64),
        name: &'static str,
        nodes: &[NodeId],
        mut seen: Value,
    ) {
        let members = Vec::from_iter(nodes.iter().filter(|it| self.roster.members.contains(it)));
        let node = self.stream.pick(&members).map_or(nodes[0], |node| **node);
        let (text, mut effect) = (format!("{name} {node}"), action::of_command(node));
        effect.stops_nodes = true;
        seen["step"] = text.as_str().into();
        action::record(&effect, &mut seen);
        self.report_command(id, name, Step::Asked, text, seen);
        self.removals.queue.push_back(Removal {
            id,
            name,
            node,
            stop_ms,
            phase: Phase::Queued,
            since_ms: self.now_ms,
            attempt_ms: 0,
            retry_ms: 0,
            attempts: 0,
            command: None,
        });
    }

    /// Whether `heal` has to wait for this fault. A crashed node, which the change may need, only
    /// returns at the end of the run.
    pub(super) fn awaits_rejoin(&self, id: u32) -> bool {
        self.removals.queue.iter().any(|it| it.id == id) && self.strays().is_empty()
    }

    /// Leaves a node that has exited outside the cluster to its removal, which starts it again.
    pub(super) fn leave_to_removal(&mut self, node: NodeId) -> bool {
        let Some((_, id)) = self.removals.outside.filter(|it| it.0 == node) else { return false };
        let is_of_removal =
            self.deadly_disk(node).is_none() || self.state(node).owner() == Some(id);
        if is_of_removal {
            self.gone(node, Some(id));
            self.report(Happened::Reached { node, place: adapter::OUTSIDE_CLUSTER.to_owned() });
        }
        is_of_removal
    }

    pub(super) fn progress_removals(&mut self) {
        if self.roster.members.is_empty() {
            return;
        }
        if self.active.iter().any(|it| matches!(it.stage, Stage::Holding))
            || self.commands.iter().any(|it| it.stop_ms > self.now_ms)
            || self.healing.is_none() && !self.strays().is_empty()
        {
            self.removals.disturbed_ms = self.now_ms;
        }
        let Removals { unsettled_since_ms, disturbed_ms, .. } = &mut self.removals;
        unsettled_since_ms.take_if(|ms| self.now_ms >= (*ms).max(*disturbed_ms) + SETTLE_MS);
        for mut removal in std::mem::take(&mut self.removals.queue) {
            let phase = self.next_phase(&mut removal).unwrap_or_else(|why| {
                let text = format!("{} may be outside the cluster: {why}", removal.node);
                self.report_removal(&removal, Step::HealFailed, text, Value::Null);
                Phase::Over
            });
            if phase != removal.phase {
                (removal.phase, removal.since_ms) = (phase, self.now_ms);
                (removal.attempts, removal.retry_ms) = (0, 0);
            }
            self.removals.queue.extend((phase != Phase::Over).then_some(removal));
        }
    }

    /// An error says why the change cannot be undone.
    fn next_phase(&mut self, removal: &mut Removal) -> Result<Phase, String> {
        let is_due = self.now_ms >= removal.stop_ms || self.healing.is_some();
        let is_settled = self.removals.unsettled_since_ms.is_none();
        let phase = removal.phase;
        Ok(match phase {
            Phase::Queued => self.admit_removal(removal, is_due),
            Phase::Leaving => match self.repeat_command(removal) {
                None => Phase::Leaving,
                Some(Ok(())) => Phase::Left,
                Some(Err(why)) => {
                    self.report_removal(removal, Step::Indeterminate, why, Value::Null);
                    Phase::Reverting
                }
            },
            Phase::Left if !self.is_stopping(removal.node) => self.stop_removed_node(removal)?,
            Phase::Removed if is_due && is_settled => Phase::Joining,
            Phase::Joining if self.repeat_command(removal).transpose()?.is_some() => {
                self.environment.mark_rejoined(removal.node).map_err(|it| it.to_string())?;
                Phase::Starting
            }
            Phase::Starting => self.start_joined_node(removal),
            Phase::Reverting if self.repeat_command(removal).transpose()?.is_some() => {
                if self.state(removal.node).owner() == Some(removal.id) {
                    return Err("it has exited although `leave` failed".to_owned());
                }
                let text = format!("`join` succeeded, and {} has kept its data", removal.node);
                self.report_removal(removal, Step::Healed, text, Value::Null);
                Phase::Over
            }
            waiting => waiting,
        })
    }

    fn admit_removal(&mut self, removal: &Removal, is_due: bool) -> Phase {
        let Removals { outside, unsettled_since_ms, needs_all_replicas, .. } = self.removals;
        let (why, may_pass) = if !self.roster.members.contains(&removal.node) {
            ("its node is not a member", false)
        } else if needs_all_replicas {
            ("another fault of the run destroys data, so every replica is needed", false)
        } else if outside.is_some() || unsettled_since_ms.is_some() {
            ("an earlier membership change was not complete", true)
        } else if self.state(removal.node) != NodeState::Up {
            ("its node was down", true)
        } else if !self.has_room_to_stop(removal.node) {
            ("more nodes would be down than max-down allows", true)
        } else {
            self.removals.outside = Some((removal.node, removal.id));
            return Phase::Leaving;
        };
        if may_pass && !is_due {
            return Phase::Queued;
        }
        let seen = json!({ "left_out": true, "reason": Reason::NoTarget });
        self.report_removal(removal, Step::Skipped, why.to_owned(), seen);
        Phase::Over
    }

    /// Whether `max-down` has to count this node although it may still run.
    pub(super) fn is_outside(&self, node: NodeId) -> bool {
        self.removals.outside.is_some_and(|it| it.0 == node)
    }

    /// Runs the command of the phase; nothing until it has succeeded or is given up.
    fn repeat_command(&mut self, removal: &mut Removal) -> Option<Result<(), String>> {
        let is_join = removal.phase != Phase::Leaving;
        let result = match &removal.command {
            Some(command) => poll(command)?,
            None if self.now_ms < removal.retry_ms => return None,
            None => {
                let name = Membership::command_name(removal.node);
                let route = self.runner.as_ref().zip(self.next_via(removal));
                removal.command =
                    route.map(|(runner, via)| runner.start(&name, via, is_join).into());
                (removal.attempts, removal.attempt_ms) = (removal.attempts + 1, self.now_ms);
                if removal.command.is_some() {
                    return None;
                }
                Err("no other member can run it".to_owned())
            }
        };
        (removal.command, removal.retry_ms) = (None, self.now_ms + RETRY_MS);
        let Err(why) = result else { return Some(Ok(())) };
        self.removals.unsettled_since_ms = Some(self.now_ms);
        let is_last =
            removal.phase == Phase::Reverting || removal.attempt_ms >= self.give_up_ms(removal);
        let command = if is_join { "join" } else { "leave" };
        is_last.then(|| Err(format!("`{command}` keeps failing: {why}")))
    }

    /// The other members take turns, the leader first. One that is not ready may be waiting for
    /// this very change.
    fn next_via(&self, removal: &Removal) -> Option<NodeId> {
        let runs = |node| matches!(self.state(node), NodeState::Up | NodeState::Starting { .. });
        let mut others = self.roster.members.clone();
        others.retain(|node| *node != removal.node && runs(*node));
        others.sort_by_key(|node| self.running_leader().is_none_or(|it| it.0 != *node));
        others.get(removal.attempts.checked_rem(others.len())?).copied()
    }

    fn give_up_ms(&self, removal: &Removal) -> u64 {
        let patience_ms = PATIENCE_MS.max(self.options.serving_deadline.as_millis() as u64);
        removal.since_ms.max(self.removals.disturbed_ms) + patience_ms
    }

    /// Takes the node over from any other fault, which must not start it again.
    fn stop_removed_node(&mut self, removal: &Removal) -> Result<Phase, String> {
        let node = removal.node;
        if !self.state(node).is_dead() {
            let seen = self.environment.kill(node).map_err(|error| error.to_string())?;
            if !matches!(seen, ProcessSeen::Gone { .. }) {
                return Err("it survived a kill".to_owned());
            }
        }
        self.gone(node, Some(removal.id));
        self.collect_news();
        let mut text = format!("{node} has left the cluster");
        if !self.roster.members_keep_data {
            self.environment.wipe(node).map_err(|error| error.to_string())?;
            text += ", and its data is deleted";
        }
        self.report_removal(removal, Step::Installed, text, Value::Null);
        Ok(Phase::Removed)
    }

    fn start_joined_node(&mut self, removal: &mut Removal) -> Phase {
        let node = removal.node;
        // Another fault can only have taken a node that was ready.
        if self.state(node).owner() != Some(removal.id) {
            self.removals.outside = None;
            let text = format!("{node} has joined and is ready");
            self.report_removal(removal, Step::Healed, text, Value::Null);
            return Phase::Over;
        }
        if self.now_ms >= self.give_up_ms(removal) {
            let text = format!("{node} does not serve after `join`");
            let seen = json!({ "not_serving": [node.to_string()] });
            self.report_removal(removal, Step::HealFailed, text, seen);
            return Phase::Over;
        }
        if !self.state(node).is_dead() {
            removal.retry_ms = self.now_ms + RETRY_MS;
        } else if self.now_ms >= removal.retry_ms && self.deadly_disk(node).is_none() {
            removal.retry_ms = self.now_ms + RETRY_MS;
            // A start that fails is repeated, and reported when time is up.
            let _ = self.start(&[node]);
        }
        Phase::Starting
    }

    fn report_removal(&mut self, removal: &Removal, step: Step, text: String, seen: Value) {
        self.report_command(removal.id, removal.name, step, text, seen);
    }
}
