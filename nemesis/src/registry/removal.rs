//! Membership changes of a user's system, one at a time.
//!
//! ```text
//!   queued --> leaving --kill, wipe--> removed --> joining --start--> starting --> confirming
//!   '---------- decommission ---------------'      '-------------- add-member --------------'
//! ```
//!
//! A command that fails may still have taken effect, so a change only moves forward: each command
//! is repeated, through one member after another, until it succeeds. Data is deleted only after
//! `leave` has succeeded. A change is given up only after a long time without other faults.

use super::{DefaultTarget, FaultType, Feature, Mechanism, Request};
use crate::cluster::{
    ActiveFault, Cluster, Effect, MembershipGuard, NodeState, Skip, Step, Turn, action_on,
    record_action,
};
use crate::fault::Need;
use crate::mechanisms::command::{CommandResult, STEP_WAITS_MS, poll};
use crate::settings::{ChangeError, MEMBERS_MIN};
use serde_json::Value;
use targets_core::environment::FaultFacts;
use targets_core::environment::{EnvironmentError, FaultKind, ProcessSeen, Reason};
use targets_core::links::NodeId;
use targets_core::member_commands::{command_name, confirmation_name};

pub(super) const REMOVE_MEMBER: FaultType = FaultType {
    needs: &[Need::Process],
    feature: Some(Feature::Membership),
    min_nodes: MEMBERS_MIN,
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

pub(crate) const ADD_MEMBER: FaultType = FaultType {
    name: "add-member",
    class: "add-member",
    about: "Adds a spare or decommissioned node to the cluster.",
    observed_by: "the node is ready, and `joined` and `list` confirm it",
    min_nodes: 1,
    includes: &[],
    ..DECOMMISSION
};

pub(crate) const DECOMMISSION: FaultType = FaultType {
    name: "decommission",
    class: "decommission",
    about: "Removes a node from the cluster, until a step adds it.",
    undone_by: "nothing: the change lasts",
    ..REMOVE_MEMBER
};

/// The pause after a failed command or start.
const RETRY_MS: u64 = 500;

const INCOMPLETE: &str = "an earlier membership change was not complete";
const LASTS: &str = "the change is not undone";

#[derive(Debug)]
struct Removal {
    fault: &'static FaultType,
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
    /// The node runs, and `joined` and `list` have yet to succeed.
    Confirming,
    /// `leave` was given up, and `join` runs once in case it took effect.
    Reverting,
    Over,
}

impl ActiveFault for Removal {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip> {
        (self.id, self.since_ms) = (id, cluster.now_ms);
        let mut action = action_on(FaultKind::Other, &[self.node]);
        (action.stops_nodes, action.is_gradual) = (*self.fault == REMOVE_MEMBER, true);
        cluster[id].involved = vec![self.node];
        cluster[id].pace_itself(Turn::Removal, Effect::Removal);
        cluster.announce_step(id, &format!("{} {}", cluster[id].name, self.node), &action, seen);
        Ok(())
    }

    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        match self.next_phase(cluster) {
            Err(why) => {
                let text = format!("{} may be outside the cluster: {why}", self.node);
                self.give_up(cluster, text, Value::Null);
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
    /// Takes one of the nodes.
    fn new(Request { fault, nodes, roster, stream, .. }: Request<'_>) -> Box<Self> {
        let members = Vec::from_iter(nodes.iter().filter(|it| roster.members.contains(it)));
        let node = stream.pick(&members).map_or(nodes[0], |node| **node);
        Box::new(Self {
            fault,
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
            Phase::Queued => self.admit(cluster, is_due),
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
            Phase::Removed if is_due && is_settled => {
                let changing = *cluster.membership.changing.get_or_insert(self.id);
                match changing {
                    id if id == self.id => Phase::Joining,
                    id if cluster.find(id).is_some() => Phase::Removed,
                    _ => return Err(INCOMPLETE.to_owned()),
                }
            }
            Phase::Joining if self.repeat_command(cluster).transpose()?.is_some() => {
                self.prepare_first_start(cluster).map_err(|it| it.to_string())?;
                Phase::Starting
            }
            Phase::Starting => self.start_joined_node(cluster),
            Phase::Confirming if self.repeat_command(cluster).transpose()?.is_some() => {
                self.complete_join(cluster)
            }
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

    fn admit(&self, cluster: &mut Cluster, is_due: bool) -> Phase {
        let MembershipGuard { changing, unsettled_since_ms, needs_all_replicas, .. } =
            cluster.membership;
        let (node, joins) = (self.node, *self.fault == ADD_MEMBER);
        let mut earlier =
            cluster.active.iter().filter(|it| it.id < self.id && it.has(&Effect::Removal));
        let refusal;
        let (why, may_pass) = if !cluster.roster.members.contains(&node) {
            ("its node is not a member", false)
        } else if needs_all_replicas {
            ("another fault of the run destroys data, so every replica is needed", false)
        } else if changing.is_some()
            || unsettled_since_ms.is_some()
            || joins && earlier.clone().any(|it| it.involved == [node])
        {
            let is_given_up = changing.is_some_and(|id| cluster.find(id).is_none());
            (INCOMPLETE, !(is_given_up && cluster.is_resizable()))
        } else if let Err(error) = cluster.settings.after_moving(&[node], joins) {
            let may_grow = matches!(error, ChangeError::TooFewMembers) && earlier.next().is_some();
            refusal = error.to_string();
            (&*refusal, may_grow)
        } else if cluster.has_effect(&Effect::OfflineCommand(node))
            || !joins && cluster.state(node) != NodeState::Up
        {
            ("its node was down", true)
        } else if !joins && !cluster.has_room_to_stop(node) {
            ("more nodes would be down than max-down allows", true)
        } else {
            cluster.membership.changing = Some(self.id);
            cluster.membership.outside = (!joins).then_some((node, self.id));
            return if joins { Phase::Joining } else { Phase::Leaving };
        };
        if may_pass && !is_due {
            return Phase::Queued;
        }
        let seen = FaultFacts::omission(Reason::NoTarget).to_evidence();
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
                let name = match self.phase {
                    Phase::Confirming => confirmation_name(self.node),
                    _ => command_name(self.node),
                };
                let route = cluster.runner.as_ref().zip(self.next_via(cluster));
                self.command = route.map(|(runner, via)| runner.start(&name, via, is_join));
                (self.attempts, self.attempt_ms) = (self.attempts + 1, cluster.now_ms);
                if self.command.is_some() {
                    return None;
                }
                Err("no other member can run it".to_owned())
            }
        };
        (self.command, self.retry_ms) = (None, cluster.now_ms + RETRY_MS);
        cluster[self.id].effects.retain(|it| !matches!(it, Effect::Retrying { .. }));
        let Err(why) = result else { return Some(Ok(())) };
        cluster[self.id].effects.push(Effect::Retrying { since_ms: self.since_ms });
        cluster.membership.unsettled_since_ms = Some(cluster.now_ms);
        let is_last =
            self.phase == Phase::Reverting || self.attempt_ms >= cluster.give_up_ms(self.since_ms);
        let command = match self.phase {
            Phase::Leaving => "`leave`",
            Phase::Confirming => "`joined` or `list`",
            _ => "`join`",
        };
        is_last.then(|| Err(format!("{command} keeps failing: {why}")))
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

    fn give_up(&self, cluster: &mut Cluster, text: String, seen: Value) {
        if *self.fault == ADD_MEMBER {
            cluster.report_result(self.id, Err(text.clone()));
        }
        cluster.finish(self.id, Step::HealFailed, text, seen);
    }

    /// Takes the node over from any other fault, which must not start it again.
    fn stop_removed_node(&self, cluster: &mut Cluster) -> Result<Phase, String> {
        let node = self.node;
        if !cluster.state(node).is_dead() {
            let seen = cluster.environment.kill(node).map_err(|error| error.to_string())?;
            if !matches!(seen, ProcessSeen::Gone(_)) {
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
        if cluster.is_resizable() {
            cluster.set_state(node, NodeState::Outside);
            cluster.set_member(node, false);
            (cluster.membership.outside, cluster.membership.changing) = (None, None);
        }
        if *self.fault == REMOVE_MEMBER {
            return Ok(Phase::Removed);
        }
        cluster.finish(self.id, Step::Healed, LASTS.to_owned(), Value::Null);
        Ok(Phase::Over)
    }

    fn prepare_first_start(&self, cluster: &mut Cluster) -> Result<(), EnvironmentError> {
        let Self { id, node, .. } = *self;
        cluster.environment.mark_rejoined(node)?;
        if !cluster.keeps_data_to_migrate(node) {
            for change in cluster.settings.changes_to_join(node) {
                let mut action = action_on(FaultKind::Other, &[node]);
                action.setting = Some(cluster.settings.describe(change));
                (action.stops_nodes, action.is_gradual) = (*self.fault == REMOVE_MEMBER, true);
                cluster[id].aimed = Some(action);
                cluster.change_setting(change)?;
            }
        }
        if cluster.is_resizable() {
            cluster.set_state(node, NodeState::Dead { by: Some(id) });
            cluster.set_member(node, true);
        }
        cluster.membership.outside = Some((node, id));
        cluster[id].effects.push(Effect::Joining(node));
        Ok(())
    }

    fn complete_join(&self, cluster: &mut Cluster) -> Phase {
        cluster.membership.changing = None;
        let (mut text, mut seen) = (format!("{} has joined and is ready", self.node), Value::Null);
        if *self.fault == ADD_MEMBER {
            cluster.report_result(self.id, Ok(std::mem::replace(&mut text, LASTS.to_owned())));
        }
        cluster[self.id].aimed.iter().for_each(|action| record_action(action, &mut seen));
        cluster.finish(self.id, Step::Healed, text, seen);
        Phase::Over
    }

    fn start_joined_node(&mut self, cluster: &mut Cluster) -> Phase {
        let node = self.node;
        // Another fault can only have taken a node that was ready.
        if cluster.state(node).owner() != Some(self.id) {
            cluster.membership.outside = None;
            cluster[self.id].effects.retain(|it| *it != Effect::Joining(node));
            let is_complete = !cluster.roster.confirms_joins;
            return if is_complete { self.complete_join(cluster) } else { Phase::Confirming };
        }
        if cluster.now_ms >= cluster.give_up_ms(self.since_ms) {
            let text = format!("{node} does not serve after `join`");
            let seen =
                FaultFacts { not_serving: Some(vec![node.to_string()]), ..FaultFacts::default() }
                    .to_evidence();
            self.give_up(cluster, text, seen);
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
