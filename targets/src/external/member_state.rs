//! Which nodes are members: at first, and after the commands of `[membership]`. Pure.

use super::SystemFile;
use super::membership::Membership;
use std::cell::OnceCell;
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
    /// Of the list before the first change; nothing inside if that has failed.
    pub(super) first_shape: OnceCell<Option<ListShape>>,
}

/// What is known of a list without knowing its format.
#[derive(Clone, Debug)]
pub(super) struct ListShape {
    /// How often it names each node that it names at all.
    pub(super) mentions: Vec<usize>,
    pub(super) lines_without_node: usize,
}

impl ListShape {
    /// Each count is compared only if the first list shows that it does not grow with the cluster.
    pub(super) fn surplus_over(&self, first: &Self) -> Option<&'static str> {
        let (least, most) = (first.mentions.iter().min(), first.mentions.iter().max());
        let has_line_for_each = first.lines_without_node < first.mentions.len();
        if first.mentions.len() > 1
            && least == most
            && self.mentions.iter().max() > most
            && self.mentions.iter().min() == least
        {
            Some("`list` shows a member twice")
        } else {
            (has_line_for_each && self.lines_without_node > first.lines_without_node)
                .then_some("`list` has gained a line that names no node")
        }
    }
}

impl SystemFile {
    /// The nodes that do not start with the cluster: the last of its possible members.
    #[doc(hidden)]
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
