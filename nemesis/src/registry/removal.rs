//! Membership changes of a user's system, one at a time.
//!
//! ```text
//!   queued --> leaving --kill, wipe--> removed --> joining --start--> starting --> healed
//! ```
//!
//! A command that fails may still have taken effect, so a change only moves forward: each command
//! is repeated, through one member after another, until it succeeds. Data is deleted only after
//! `leave` has succeeded. A change is given up only after a long time without other faults.

use super::{DefaultTarget, FaultType, Feature, Mechanism, Request};
use crate::cluster::{
    ActiveFault, Cluster, Effect, MembershipGuard, NodeState, Skip, Step, Turn, action_on,
};
use crate::fault::Need;
use crate::mechanisms::command::{CommandResult, poll};
use serde_json::{Value, json};
use targets::external::Membership;
use targets_core::environment::{FaultKind, ProcessSeen, Reason};
use targets_core::links::NodeId;

pub(super) const REMOVE_MEMBER: FaultType = FaultType {
    needs: &[Need::Process],
    feature: Some(Feature::Membership),
    // The others must be a majority even if the node exits before its removal is complete.
    min_nodes: 3,
    includes: &["kill-one"],
    is_script: true,
    observed_by: "the success of `leave`, and the exit of the process",
    undone_by: "`join` succeeds, and the node starts and reports that it is ready",
    default_target: |roster| DefaultTarget::OneOf(roster.members.clone()),
    ..FaultType::with_mechanism(
        "remove-member",
        "Removes a node from the cluster, empties its data and adds it again.",
        Mechanism::BuiltIn(|request| Removal::new(request)),
    )
};

/// The pause after a failed command or start.
const RETRY_MS: u64 = 500;

/// How long each phase may take while no other fault is active.
const PATIENCE_MS: u64 = 30_000;

/// How long the next step waits for `leave`. It may be the step that restores the quorum.
const STEP_WAITS_MS: u64 = 10_000;

#[derive(Debug)]
struct Removal {
    id: u32,
    node: NodeId,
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

impl ActiveFault for Removal {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip> {
        (self.id, self.since_ms) = (id, cluster.now_ms);
        let mut action = action_on(FaultKind::Other, &[self.node]);
        (action.stops_nodes, action.is_gradual) = (true, true);
        cluster[id].pace_itself(Turn::Removal, Effect::Removal);
        cluster.announce_step(id, &format!("{} {}", cluster[id].name, self.node), &action, seen);
        Ok(())
    }

    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        match self.next_phase(cluster) {
            Err(why) => {
                let text = format!("{} may be outside the cluster: {why}", self.node);
                cluster.finish(id, Step::HealFailed, text, Value::Null);
            }
            Ok(Phase::Over) => {}
            Ok(phase) => {
                if phase != self.phase {
                    (self.phase, self.since_ms) = (phase, cluster.now_ms);
                    (self.attempts, self.retry_ms) = (0, 0);
                }
                cluster[id].awaited_until_ms = self.since_ms + STEP_WAITS_MS;
            }
        }
        Ok(())
    }
}

impl Removal {
    /// Removes one of the nodes.
    fn new(Request { nodes, roster, stream, .. }: Request<'_>) -> Box<Self> {
        let members = Vec::from_iter(nodes.iter().filter(|it| roster.members.contains(it)));
        let node = stream.pick(&members).map_or(nodes[0], |node| **node);
        Box::new(Self {
            id: 0,
            node,
            phase: Phase::Queued,
            since_ms: 0,
            attempt_ms: 0,
            retry_ms: 0,
            attempts: 0,
            command: None,
        })
    }

    /// An error says why the change cannot be undone.
    fn next_phase(&mut self, cluster: &mut Cluster) -> Result<Phase, String> {
        let is_due = cluster.now_ms >= cluster[self.id].stop_ms || !cluster.is_in_main_phase();
        let is_settled = cluster.membership.unsettled_since_ms.is_none();
        let phase = self.phase;
        Ok(match phase {
            Phase::Queued => self.admit_removal(cluster, is_due),
            Phase::Leaving => match self.repeat_command(cluster) {
                None => Phase::Leaving,
                Some(Ok(())) => Phase::Left,
                Some(Err(why)) => {
                    cluster.report_result(self.id, Err(why));
                    Phase::Reverting
                }
            },
            Phase::Left if !cluster.has_effect(&Effect::ShuttingDown(self.node)) => {
                self.stop_removed_node(cluster)?
            }
            Phase::Removed if is_due && is_settled => Phase::Joining,
            Phase::Joining if self.repeat_command(cluster).transpose()?.is_some() => {
                cluster.environment.mark_rejoined(self.node).map_err(|it| it.to_string())?;
                cluster[self.id].effects.push(Effect::Joining(self.node));
                Phase::Starting
            }
            Phase::Starting => self.start_joined_node(cluster),
            Phase::Reverting if self.repeat_command(cluster).transpose()?.is_some() => {
                if cluster.state(self.node).owner() == Some(self.id) {
                    return Err("it has exited although `leave` failed".to_owned());
                }
                let text = format!("`join` succeeded, and {} has kept its data", self.node);
                cluster.finish(self.id, Step::Healed, text, Value::Null);
                Phase::Over
            }
            waiting => waiting,
        })
    }

    fn admit_removal(&self, cluster: &mut Cluster, is_due: bool) -> Phase {
        let MembershipGuard { outside, unsettled_since_ms, needs_all_replicas, .. } =
            cluster.membership;
        let (why, may_pass) = if !cluster.roster.members.contains(&self.node) {
            ("its node is not a member", false)
        } else if needs_all_replicas {
            ("another fault of the run destroys data, so every replica is needed", false)
        } else if outside.is_some() || unsettled_since_ms.is_some() {
            ("an earlier membership change was not complete", true)
        } else if cluster.state(self.node) != NodeState::Up {
            ("its node was down", true)
        } else if !cluster.has_room_to_stop(self.node) {
            ("more nodes would be down than max-down allows", true)
        } else {
            cluster.membership.outside = Some((self.node, self.id));
            return Phase::Leaving;
        };
        if may_pass && !is_due {
            return Phase::Queued;
        }
        let seen = json!({ "left_out": true, "reason": Reason::NoTarget });
        cluster.finish(self.id, Step::Skipped, why.to_owned(), seen);
        Phase::Over
    }

    /// Runs the command of the phase; nothing until it has succeeded or is given up.
    fn repeat_command(&mut self, cluster: &mut Cluster) -> Option<Result<(), String>> {
        let is_join = self.phase != Phase::Leaving;
        let result = match &self.command {
            Some(command) => poll(command)?,
            None if cluster.now_ms < self.retry_ms => return None,
            None => {
                let name = Membership::command_name(self.node);
                let route = cluster.runner.as_ref().zip(self.next_via(cluster));
                self.command = route.map(|(runner, via)| runner.start(&name, via, is_join).into());
                (self.attempts, self.attempt_ms) = (self.attempts + 1, cluster.now_ms);
                if self.command.is_some() {
                    return None;
                }
                Err("no other member can run it".to_owned())
            }
        };
        (self.command, self.retry_ms) = (None, cluster.now_ms + RETRY_MS);
        let Err(why) = result else { return Some(Ok(())) };
        cluster.membership.unsettled_since_ms = Some(cluster.now_ms);
        let is_last = self.phase == Phase::Reverting || self.attempt_ms >= self.give_up_ms(cluster);
        let command = if is_join { "join" } else { "leave" };
        is_last.then(|| Err(format!("`{command}` keeps failing: {why}")))
    }

    /// The other members take turns, the leader first. One that is not ready may be waiting for
    /// this very change.
    fn next_via(&self, cluster: &Cluster) -> Option<NodeId> {
        let runs = |node| matches!(cluster.state(node), NodeState::Up | NodeState::Starting { .. });
        let mut others = cluster.roster.members.clone();
        others.retain(|node| *node != self.node && runs(*node));
        others.sort_by_key(|node| cluster.running_leader().is_none_or(|it| it.0 != *node));
        others.get(self.attempts.checked_rem(others.len())?).copied()
    }

    fn give_up_ms(&self, cluster: &Cluster) -> u64 {
        let patience_ms = PATIENCE_MS.max(cluster.options.serving_deadline.as_millis() as u64);
        self.since_ms.max(cluster.membership.disturbed_ms) + patience_ms
    }

    /// Takes the node over from any other fault, which must not start it again.
    fn stop_removed_node(&self, cluster: &mut Cluster) -> Result<Phase, String> {
        let node = self.node;
        if !cluster.state(node).is_dead() {
            let seen = cluster.environment.kill(node).map_err(|error| error.to_string())?;
            if !matches!(seen, ProcessSeen::Gone { .. }) {
                return Err("it survived a kill".to_owned());
            }
        }
        cluster.gone(node, Some(self.id));
        cluster.collect_news();
        let mut text = format!("{node} has left the cluster");
        if !cluster.roster.members_keep_data {
            cluster.environment.wipe(node).map_err(|error| error.to_string())?;
            text += ", and its data is deleted";
        }
        cluster.report_result(self.id, Ok(text));
        Ok(Phase::Removed)
    }

    fn start_joined_node(&mut self, cluster: &mut Cluster) -> Phase {
        let node = self.node;
        // Another fault can only have taken a node that was ready.
        if cluster.state(node).owner() != Some(self.id) {
            cluster.membership.outside = None;
            let text = format!("{node} has joined and is ready");
            cluster.finish(self.id, Step::Healed, text, Value::Null);
            return Phase::Over;
        }
        if cluster.now_ms >= self.give_up_ms(cluster) {
            let text = format!("{node} does not serve after `join`");
            let seen = json!({ "not_serving": [node.to_string()] });
            cluster.finish(self.id, Step::HealFailed, text, seen);
            return Phase::Over;
        }
        if !cluster.state(node).is_dead() {
            self.retry_ms = cluster.now_ms + RETRY_MS;
        } else if cluster.now_ms >= self.retry_ms && cluster.deadly_disk(node).is_none() {
            self.retry_ms = cluster.now_ms + RETRY_MS;
            // A start that fails is repeated, and reported when time is up.
            let _ = cluster.start(&[node]);
        }
        Phase::Starting
    }
}
