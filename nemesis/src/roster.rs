//! The nodes of a run, and what faults may do to them.

use std::collections::BTreeMap;
use targets_core::links::NodeId;
use targets_core::node_names::NodeLabel;
use targets_core::node_settings::PerNodeSetting;

/// What the names in a scenario can refer to.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Roster {
    /// Every node.
    pub labels: Vec<NodeLabel>,
    /// The host of each node, if steps may name it. Parsed steps have the node's name instead.
    pub hosts: Vec<String>,
    /// The nodes that can lead or follow.
    pub candidates: Vec<NodeId>,
    /// The nodes that only a step that names them may touch.
    pub spared: Vec<NodeId>,
    /// The spared nodes whose replies can be lost or late. They are never stopped.
    pub mocks: Vec<NodeId>,
    /// The nodes that are restarted whenever they exit, after a pause that grows.
    pub supervised: Vec<NodeId>,
    /// The nodes whose version or settings can change.
    pub upgradable: Vec<NodeId>,
    /// Those of `[vary]`. If there are none, each upgradable node has a second version.
    pub settings: Vec<PerNodeSetting>,
    /// The nodes that the commands of `[membership]` can remove and add.
    pub members: Vec<NodeId>,
    /// Whether a removed member keeps its data.
    pub members_keep_data: bool,
    /// The members that begin outside the cluster. Nothing if the cluster has a fixed size.
    pub spare_members: Option<Vec<NodeId>>,
    /// Whether commands have to succeed once a new member runs.
    pub confirms_joins: bool,
    /// Whether the system is a user's. A fault of the leader then waits for an election, and the
    /// packets of clients are not corrupted.
    pub is_users_system: bool,
    /// Whether the nodes are a service that was running before. One that goes down by itself is
    /// then not started, and is a [breach](crate::engine::Engine::breach).
    pub is_existing_service: bool,
    /// Whether the calls between roles are counted for the report.
    pub counts_calls: bool,
    /// Whether a node that crashes is restarted at once. One that keeps crashing stays down, and
    /// ends the main phase.
    pub restarts_crashed: bool,
    /// Whether a node exits on purpose under clock skew, so that it is not given up for that.
    pub stops_on_skew: bool,
    /// Whether faults cannot reach the links between clients and nodes, and leave them alone.
    pub spares_clients: bool,
    /// The outsiders that are declared not to be relays.
    pub monitors: Vec<String>,
    /// How many of the first nodes the clients connect to, if not all.
    pub client_nodes: Option<u8>,
    /// Whether nodes have no way to talk but the links, as with Maelstrom. A partition then counts
    /// even if they never do.
    pub has_single_channel: bool,
    /// The most nodes that may be stopped or paused at once, by faults or by themselves.
    pub max_down: Option<u8>,
    /// The faults that are commands, each with its default target if it has one.
    pub commands: BTreeMap<String, Option<String>>,
    /// The steps of those among them that are procedures.
    pub procedures: BTreeMap<String, String>,
    /// Those that run on a stopped node.
    pub offline_commands: Vec<String>,
    /// Those that are repeated if they fail.
    pub retried_commands: Vec<String>,
    /// The invariants that `assert` can name; the empty name stands for `verify`.
    pub invariants: Vec<String>,
}

impl Roster {
    /// Nodes that are all alike.
    pub fn new(labels: Vec<NodeLabel>) -> Self {
        let candidates = (0..labels.len() as u8).map(NodeId).collect();
        Self { labels, candidates, ..Self::default() }
    }

    /// The nodes that faults may choose.
    pub fn victims(&self) -> Vec<NodeId> {
        (0..self.labels.len() as u8).map(NodeId).filter(|it| !self.spared.contains(it)).collect()
    }

    /// The same, except that faults do not choose these nodes, and quorums do not count them.
    pub(crate) fn without(&self, outsiders: &[NodeId]) -> Self {
        let mut roster = self.clone();
        roster.spared.extend(outsiders);
        roster.candidates.retain(|it| !outsiders.contains(it));
        roster
    }

    /// The cluster as it starts.
    pub fn without_spare_members(&self) -> Self {
        self.without(self.spare_members.as_deref().unwrap_or_default())
    }

    /// The nodes whose calls faults may choose.
    pub(crate) fn callees(&self) -> Vec<NodeId> {
        let all = (0..self.labels.len() as u8).map(NodeId);
        all.filter(|it| !self.spared.contains(it) || self.mocks.contains(it)).collect()
    }
}
