//! Which nodes are members: at first, and after the commands of `[membership]`. Pure.

use super::SystemFile;
use super::membership::Membership;
use std::collections::BTreeSet;
use targets_clients::roles::Topology;
use targets_core::links::NodeId;
use targets_core::node_settings::{NodeSettings, OUTSIDERS, decode_nodes};

/// The members as the commands have left them.
#[derive(Debug, Default)]
pub(super) struct MemberState {
    pub(super) outside: BTreeSet<NodeId>,
    /// The nodes whose change has begun, and has not been confirmed.
    pub(super) uncertain: BTreeSet<NodeId>,
}

impl SystemFile {
    /// The nodes that do not start with the cluster: the last of its possible members.
    pub fn spare_members(&self, topology: &Topology) -> Vec<NodeId> {
        let spares =
            |it: &Membership| Some(it.members(topology).get(it.initial?.get().into()..)?.to_vec());
        self.membership.as_ref().and_then(spares).unwrap_or_default()
    }

    /// These nodes, and those of the roles that are never members.
    pub(super) fn non_members(&self, topology: &Topology, outsiders: &[NodeId]) -> Vec<NodeId> {
        let eligible = topology.select(self.membership.as_ref().and_then(|it| it.on.as_deref()));
        let all = (0..topology.nodes().len() as u8).map(NodeId);
        all.filter(|it| outsiders.contains(it) || !eligible.contains(it)).collect()
    }

    /// The same as a starting node has been told them.
    pub(super) fn non_members_at_start(
        &self,
        topology: &Topology,
        settings: &NodeSettings,
    ) -> Vec<NodeId> {
        let told = settings.get(OUTSIDERS).map(|it| decode_nodes(it));
        self.non_members(topology, &told.unwrap_or_else(|| self.spare_members(topology)))
    }
}
