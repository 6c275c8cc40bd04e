//! What a power failure does to a node beside its disk: it falls silent, and forgets its
//! connections. Its peers learn of that only from the resets that they get after its restart.

use super::RealCluster;
use std::collections::BTreeSet;
use targets_core::environment::{EnvironmentError, ProcessSeen};
use targets_core::links::{Endpoint, Link, NodeId};
use targets_core::persistence::Survivors;

impl RealCluster {
    /// Gives the network the links that faults ask for, without those of nodes that have no power.
    pub(super) fn apply_links(&mut self) -> Result<(), EnvironmentError> {
        let mut matrix = self.links.clone();
        for node in self.unplugged.iter().copied().map(Endpoint::Node) {
            for other in matrix.endpoints().filter(|other| *other != node) {
                *matrix.link_mut(node, other) = Link::CUT;
                *matrix.link_mut(other, node) = Link::CUT;
            }
        }
        self.network.set(&matrix)
    }

    /// Cuts the links of those nodes that can lose power here, before their processes end and the
    /// kernel closes their connections.
    pub(super) fn unplug(&mut self, nodes: &[NodeId]) -> Result<(), EnvironmentError> {
        let mut unplugged = self.unplugged.clone();
        for node in nodes {
            if !self.node(*node)?.node_disks().is_empty() {
                unplugged.insert(*node);
            }
        }
        self.set_unplugged(unplugged)
    }

    pub(super) fn plug_in(&mut self, nodes: &[NodeId]) -> Result<(), EnvironmentError> {
        self.set_unplugged(&self.unplugged - &nodes.iter().copied().collect())
    }

    fn set_unplugged(&mut self, nodes: BTreeSet<NodeId>) -> Result<(), EnvironmentError> {
        if nodes == self.unplugged {
            return Ok(());
        }
        let before = std::mem::replace(&mut self.unplugged, nodes);
        self.apply_links().inspect_err(|_| self.unplugged = before)
    }

    pub(super) fn cut_power(
        &mut self,
        node: NodeId,
        survivors: &Survivors,
    ) -> Result<ProcessSeen, EnvironmentError> {
        self.forget_children(node);
        self.node(node)?.node_disks().into_iter().for_each(|disk| disk.set_power(false));
        let seen = self.unplug(&[node]).and_then(|()| {
            self.abandon_held_operation(node);
            self.node(node)?.power_off(survivors)
        });
        self.node(node)?.node_disks().into_iter().for_each(|disk| disk.set_power(true));
        let seen = seen.and_then(|seen| self.forget_connections(node).map(|()| seen));
        if seen.is_err() {
            // Nobody would start the node, and so end its silence.
            self.plug_in(&[node])?;
        }
        seen
    }

    fn forget_connections(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        self.network.lose(node);
        self.network.reset_stack(node).map_err(|error| EnvironmentError::Failed {
            what: format!("resetting the connections of {node}"),
            reason: error.to_string(),
        })
    }
}
