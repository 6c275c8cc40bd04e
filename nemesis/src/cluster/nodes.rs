//! Nodes as the engine knows them: who runs, and which fault a dead or paused one belongs to.

use super::{Cluster, Happened, Skip};
use crate::ledger::{LedgerError, Undo};
use serde_json::{Map, Value, json};
use targets_core::environment::NodeStatus;
use targets_core::environment::{Environment, EnvironmentError, ProcessSeen, Reason};
use targets_core::links::NodeId;

/// What a node is doing, as far as the engine knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum NodeState {
    #[default]
    Up,
    Paused {
        by: u32,
    },
    /// Killed by a fault, or dead by itself.
    Dead {
        by: Option<u32>,
    },
    /// Started for a fault, or for the heal; has not said yet that it serves.
    Starting {
        by: Option<u32>,
    },
    /// Not a member. Only its joining starts it.
    Outside,
}

impl NodeState {
    pub(crate) fn is_dead(self) -> bool {
        matches!(self, Self::Dead { .. } | Self::Outside)
    }

    pub(crate) fn is_alive(self) -> bool {
        matches!(self, Self::Up | Self::Paused { .. })
    }

    /// The fault that it belongs to.
    pub(crate) fn owner(self) -> Option<u32> {
        match self {
            Self::Up | Self::Outside => None,
            Self::Paused { by } => Some(by),
            Self::Dead { by } | Self::Starting { by } => by,
        }
    }
}

/// What became of a node that a fault wanted.
#[derive(Debug)]
pub(crate) enum Taken {
    /// The kernel confirms it.
    Confirmed(ProcessSeen),
    /// It was tried, and is not confirmed.
    Unconfirmed(String, Option<ProcessSeen>),
    /// It was not tried.
    Skipped(String),
}

impl Cluster<'_> {
    pub(crate) fn state(&self, node: NodeId) -> NodeState {
        self[node].state
    }

    pub(crate) fn set_state(&mut self, node: NodeId, state: NodeState) {
        self.outbox.is_stirred = true;
        let before = std::mem::replace(&mut self[node].state, state);
        self.nodes[usize::from(node.0)].exits.leave_state(before, self.now_ms);

        if state == NodeState::Up && std::mem::take(&mut self[node].has_exited) {
            self.report(Happened::Status { node, status: NodeStatus::ReadyAgain });
        }
    }

    pub(crate) fn owned_by(&self, id: u32) -> Vec<NodeId> {
        self.all_nodes().filter(|node| self.state(*node).owner() == Some(id)).collect()
    }

    pub(crate) fn all_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes.len() as u8).map(NodeId)
    }

    pub(crate) fn is_any_up(&self) -> bool {
        self.nodes.iter().any(|it| it.state == NodeState::Up)
    }

    pub(crate) fn has_dead(&self, id: u32) -> bool {
        self.owned_by(id).into_iter().any(|node| self.state(node).is_dead())
    }

    pub(crate) fn by_lot(&mut self) -> NodeId {
        let all: Vec<NodeId> =
            self.all_nodes().filter(|it| !self.roster.spared.contains(it)).collect();
        let running: Vec<NodeId> =
            all.iter().copied().filter(|node| self.state(*node) == NodeState::Up).collect();
        let chosen = self.stream.pick(if running.is_empty() { &all } else { &running });
        *chosen.expect("a cluster has nodes")
    }

    pub(crate) fn is_any_booting(&self) -> bool {
        self.all_nodes().any(|node| self.environment.is_booting(node))
    }

    pub(super) fn died(&mut self, node: NodeId, before: NodeState) {
        let by = self.deadly_disk(node).or(match before {
            // A node that its fault brings back is tried again by that fault.
            NodeState::Dead { by } | NodeState::Starting { by } => by,
            NodeState::Up | NodeState::Paused { .. } => None,
            NodeState::Outside => return,
        });
        self.repair_after_exit(node);
        self.gone(node, by.filter(|_| !self.is_beyond_repair(node)));
        self.count_exit(node);
    }

    pub(crate) fn gone(&mut self, node: NodeId, by: Option<u32>) {
        self.set_state(node, NodeState::Dead { by });
        if self.leaders.current.is_some_and(|(leader, _)| leader == node) {
            self.leaders.current = None;
        }
        if let Some(entry) = self[node].orphan.take() {
            // Not written, the ledger names a process that is gone, and a replay finds nobody.
            let _ = self.ledger.undone(entry);
        }
    }

    pub(crate) fn take_by_kill(&mut self, id: u32, node: NodeId) -> Taken {
        self.take_dead(id, node, |environment, node| environment.kill(node))
    }

    pub(crate) fn take_dead(
        &mut self,
        id: u32,
        node: NodeId,
        kill: impl FnOnce(&mut dyn Environment, NodeId) -> Result<ProcessSeen, EnvironmentError>,
    ) -> Taken {
        match self.state(node) {
            NodeState::Dead { .. } => Taken::Skipped(format!("{node} is dead already")),
            NodeState::Outside => Taken::Skipped(format!("{node} is not a member")),
            NodeState::Starting { .. } => Taken::Skipped(format!("{node} is still starting")),
            NodeState::Up if !self.has_room_to_stop(node) => {
                Taken::Skipped(format!("max-down spares {node}"))
            }
            NodeState::Up | NodeState::Paused { .. } => match kill(&mut self.environment, node) {
                Ok(seen @ ProcessSeen::Gone(_)) => {
                    // Its next exit follows this kill, and is no part of a crash loop.
                    self[node].exits = Default::default();
                    self.gone(node, Some(id));
                    Taken::Confirmed(seen)
                }
                Ok(seen) => Taken::Unconfirmed(format!("{node} was killed and lives"), Some(seen)),
                Err(error) => Taken::Unconfirmed(error.to_string(), None),
            },
        }
    }

    /// Kills a node and empties its disk.
    pub(crate) fn take_by_wipe(&mut self, id: u32, node: NodeId) -> Taken {
        match self.take_by_kill(id, node) {
            Taken::Confirmed(seen) => match self.environment.wipe(node) {
                Ok(()) => Taken::Confirmed(seen),
                Err(error) => Taken::Unconfirmed(error.to_string(), Some(seen)),
            },
            other => other,
        }
    }

    pub(crate) fn take_by_pause(&mut self, id: u32, node: NodeId) -> Taken {
        match self.state(node) {
            NodeState::Dead { .. } => Taken::Skipped(format!("{node} is dead")),
            NodeState::Outside => Taken::Skipped(format!("{node} is not a member")),
            NodeState::Starting { .. } => Taken::Skipped(format!("{node} is still starting")),
            NodeState::Paused { .. } => Taken::Skipped(format!("{node} is paused already")),
            NodeState::Up if !self.has_room_to_stop(node) => {
                Taken::Skipped(format!("max-down spares {node}"))
            }
            NodeState::Up => {
                // Whatever comes back: half a pause must be undone too, and to resume does no harm.
                self.set_state(node, NodeState::Paused { by: id });
                match self.environment.pause(node) {
                    Ok(seen @ ProcessSeen::Stopped { .. }) => Taken::Confirmed(seen),
                    Ok(seen) => {
                        Taken::Unconfirmed(format!("{node} was paused and runs"), Some(seen))
                    }
                    Err(error) => Taken::Unconfirmed(error.to_string(), None),
                }
            }
        }
    }

    /// Lets the environment begin to kill several nodes at once.
    pub(crate) fn announce_kills(
        &mut self,
        nodes: &[NodeId],
        announce: fn(&mut dyn Environment, &[NodeId]),
    ) {
        let mut alive = nodes.to_vec();
        alive.retain(|node| self.state(*node).is_alive());
        if alive.len() > 1 {
            announce(&mut self.environment, &alive);
        }
    }

    pub(crate) fn report_taken(
        &mut self,
        id: u32,
        taken: Vec<(NodeId, Taken)>,
        words: &str,
    ) -> Result<(), Skip> {
        let (mut told, mut seen) = (Vec::new(), Map::new());
        let (mut confirmed, mut tried) = (true, false);
        for (node, taken) in taken {
            let evidence = match taken {
                Taken::Confirmed(evidence) => {
                    tried = true;
                    let container = self.environment.container_name(node);
                    let container = container.map(|it| format!(" (container {it})"));
                    let container = container.unwrap_or_default();
                    told.push(format!("{node}{container} {}", describe(&evidence)));
                    json!(evidence)
                }
                Taken::Unconfirmed(reason, evidence) => {
                    (tried, confirmed) = (true, false);
                    told.push(reason);
                    json!(evidence)
                }
                Taken::Skipped(reason) => {
                    told.push(reason.clone());
                    json!({ "skipped": reason })
                }
            };
            seen.insert(node.to_string(), evidence);
        }
        let text = format!("{words}{}", told.join(", "));
        if !tried {
            return Err(Skip::new(Reason::NoTarget, text));
        }
        self.report_effect(id, confirmed, text, Value::Object(seen));
        Ok(())
    }

    /// Lets a paused node go on, and says what went wrong.
    pub(crate) fn resume(&mut self, node: NodeId) -> Result<(), String> {
        match self.environment.resume(node) {
            Ok(ProcessSeen::Serving { .. } | ProcessSeen::Started { .. }) => {
                self.set_state(node, NodeState::Up);
                Ok(())
            }
            Ok(ProcessSeen::Gone(death)) => {
                let by = self.state(node).owner();
                self.gone(node, by);
                Err(format!("{node} is gone: {death}"))
            }
            Ok(ProcessSeen::Stopped { .. }) => Err(format!("{node} is still paused")),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Starts dead nodes, and says what went wrong. They serve when their news say so.
    pub(crate) fn start(&mut self, nodes: &[NodeId]) -> Vec<String> {
        self.outbox.is_stirred = true;
        let nodes = Vec::from_iter(nodes.iter().copied().filter(|node| self.may_start(*node)));
        // In virtual time nobody has to wait for the one before.
        let together = if self.environment.is_in_real_time() { nodes.len().max(1) } else { 1 };
        let mut failures = Vec::new();
        for group in nodes.chunks(together) {
            // News of the processes before must not be taken for news of these.
            self.collect_news();
            // An exit among them delays its node, whose new output would be mixed with its last.
            let is_real = self.environment.is_in_real_time();
            let group =
                Vec::from_iter(group.iter().copied().filter(|it| !is_real || self.may_start(*it)));
            if group.is_empty() {
                continue;
            }
            if let Err(error) = group.iter().try_for_each(|node| self.pass_on_members(*node)) {
                failures.push(error.to_string());
                continue;
            }
            let started = self.environment.start_together(&group);
            let noted = group.iter().zip(started).map(|(node, seen)| self.started(*node, seen));
            failures.extend(noted.filter_map(Result::err));
        }
        failures
    }

    fn started(
        &mut self,
        node: NodeId,
        seen: Result<ProcessSeen, EnvironmentError>,
    ) -> Result<(), String> {
        let by = self.state(node).owner();
        self[node].has_restart_command_failed =
            matches!(seen, Err(EnvironmentError::RestartCommand { .. }));
        let state = match seen {
            Ok(ProcessSeen::Serving { .. }) => NodeState::Up,
            Ok(ProcessSeen::Started { .. }) => NodeState::Starting { by },
            Ok(ProcessSeen::Stopped { .. }) => return Err(format!("{node} was started and stops")),
            Ok(ProcessSeen::Gone(death)) => return Err(format!("{node} died at once: {death}")),
            Err(error) => return Err(error.to_string()),
        };
        self.set_state(node, state);
        self.remember_orphan(node).map_err(|error| error.to_string())
    }

    /// Writes down a process that would outlive the run, if it would.
    pub(super) fn remember_orphan(&mut self, node: NodeId) -> Result<(), LedgerError> {
        if let Some(pid) = self.environment.orphan_pid(node) {
            let entry = self.ledger.before(0, &format!("start {node}"), Undo::kill(pid))?;
            self[node].orphan = Some(entry);
        }
        Ok(())
    }
}

/// What the kernel said, in words.
fn describe(seen: &ProcessSeen) -> String {
    match seen {
        ProcessSeen::Serving { pid } => format!("serves as process {pid}"),
        ProcessSeen::Started { pid } => format!("runs as process {pid}"),
        ProcessSeen::Stopped { pid } => format!("is stopped (process {pid})"),
        ProcessSeen::Gone(death) => format!("is gone: {death}"),
    }
}
