//! The guard rails of a cluster that others use: how many nodes may be down, and what a
//! supervisor does.

use super::nodes::NodeState;
use super::{Cluster, Effect};
use targets_core::links::NodeId;

const PATIENCE_WHEN_LOST: std::time::Duration = std::time::Duration::from_secs(20);

impl Cluster<'_> {
    pub(crate) fn breach(&self) -> Option<String> {
        // A fault that had a node when its host was lost can no longer bring it back.
        let is_stray = |node: &NodeId| {
            self.state(*node) == NodeState::Dead { by: None }
                || self.lost.as_ref().is_some_and(|it| it.0 == *node)
        };
        let strays: Vec<String> =
            self.all_nodes().filter(is_stray).map(|it| it.to_string()).collect();
        let strays = Some(strays.join(", ")).filter(|it| !it.is_empty())?;
        let is_off = |node| {
            let owner = self.state(node).owner().and_then(|id| self.find(id));
            owner.is_some_and(|it| it.has(&Effect::PowerOff))
        };
        match self.roster.max_down {
            // Its agent has lifted the faults that the run believes to be in force, or its host
            // has not returned.
            _ if self
                .lost
                .as_ref()
                .is_some_and(|it| self.roster.spares_clients || is_off(it.0)) =>
            {
                self.lost.as_ref().map(|(_, why)| format!("contact was lost with {strays}: {why}"))
            }
            Some(limit) => (self.nodes_down() > limit.into()).then(|| {
                format!(
                    "{} nodes are down, {strays} without a fault, and max-down is {limit}",
                    self.nodes_down()
                )
            }),
            None => self
                .roster
                .is_existing_service
                .then(|| format!("{strays} went down or was lost without a fault")),
        }
    }

    /// Nothing more will be heard of a node, so the heal does not wait minutes for it.
    pub(super) fn lose_contact(&mut self, node: NodeId, why: &str) {
        self.lost = Some((node, why.lines().next().unwrap_or_default().to_owned()));
        self.options.serving_deadline = self.options.serving_deadline.min(PATIENCE_WHEN_LOST);
        let latest_ms = self.now_ms + PATIENCE_WHEN_LOST.as_millis() as u64;
        for active in &mut self.active {
            active.undoing.deadline_ms = latest_ms.min(active.undoing.deadline_ms);
        }
    }

    fn nodes_down(&self) -> usize {
        self.nodes
            .iter()
            .filter(|it| !matches!(it.state, NodeState::Up | NodeState::Outside))
            .count()
    }

    /// What `max-down` limits: stopped nodes, and replicas that are unready for any reason.
    fn unavailable(&self) -> usize {
        let is_unavailable = |node: &NodeId| {
            self.state(*node) != NodeState::Up
                || self.environment.is_unready(*node)
                || self.membership.outside.is_some_and(|it| it.0 == *node)
        };
        let inside = self.all_nodes().filter(|it| self.state(*it) != NodeState::Outside);
        inside.filter(is_unavailable).count() + self.environment.other_replicas_down()
    }

    /// An unready node is counted already, so it may be stopped as long as the limit holds.
    fn cost_of_stopping(&self, node: NodeId) -> usize {
        let is_counted = self.state(node) == NodeState::Up
            && self.environment.is_unready(node)
            && self.roster.max_down.is_some_and(|limit| self.unavailable() <= usize::from(limit));
        usize::from(!is_counted)
    }

    pub(crate) fn has_room_to_stop(&self, node: NodeId) -> bool {
        self.has_room_for(self.cost_of_stopping(node))
    }

    /// Whether so many more nodes may go down.
    pub(crate) fn has_room_for(&self, nodes: usize) -> bool {
        nodes == 0
            || self.roster.max_down.is_none_or(|limit| self.unavailable() + nodes <= limit.into())
    }

    /// How many running nodes a fault would stop. If its own are down, it takes another.
    pub(crate) fn would_stop(&self, nodes: &[NodeId]) -> usize {
        let running = nodes.iter().filter(|it| self.state(**it) == NodeState::Up);
        running.map(|it| self.cost_of_stopping(*it)).reduce(|a, b| a + b).unwrap_or(1)
    }

    /// Something else has started a node. The fault that held it down is over, unless it has
    /// others.
    pub(super) fn restarted_by_supervisor(&mut self, node: NodeId) {
        let NodeState::Dead { by } = self.state(node) else { return };
        self.set_state(node, NodeState::Starting { by });
        if let Some(id) = by.filter(|id| !self.has_dead(*id)) {
            self.end_fault(id);
        }
    }
}
