//! The place of `[cluster] setup` in the order in which nodes start.

use super::SystemFile;
use targets_clients::roles::Topology;
use targets_core::links::NodeId;

/// In `after`, it stands for `[cluster] setup`, unless a role has that name.
pub(super) const SETUP: &str = "setup";

impl SystemFile {
    /// The nodes that start after the setup: those that ask for it, those that wait for such a
    /// node, and the workers on which no step of the setup runs.
    pub fn nodes_after_setup(&self, topology: &Topology) -> Vec<NodeId> {
        let (mut late, needed) = (Vec::new(), self.nodes_named_by_setup(topology));
        let mut awaited = Vec::from_iter((!self.roles.contains_key(SETUP)).then_some(SETUP));
        let is_ordered = !self.cluster.setup.is_empty() && !self.runs_already();
        for id in topology.start_order().concat().into_iter().filter(|_| is_ordered) {
            let node = &topology.nodes()[usize::from(id.0)];
            let is_worker = node.role.supervised.is_none() && topology.supervised().contains(&id);
            if is_worker && !needed.contains(&id)
                || node.role.after.iter().any(|it| awaited.contains(&it.as_str()))
            {
                late.push(id);
                awaited.push(&node.label.role);
            }
        }
        late
    }

    fn nodes_named_by_setup(&self, topology: &Topology) -> Vec<NodeId> {
        let names = self.cluster.setup.iter().filter_map(|step| step.on.as_deref());
        names.flat_map(|name| topology.select(Some(name))).collect()
    }

    pub(super) fn setup_lacks_its_nodes(&self, topology: &Topology) -> bool {
        let late = self.nodes_after_setup(topology);
        late.len() == topology.nodes().len()
            || self.nodes_named_by_setup(topology).iter().any(|it| late.contains(it))
    }

    pub(crate) fn has_role_after_setup(&self) -> bool {
        !self.roles.contains_key(SETUP)
            && self.roles.values().flat_map(|it| &it.after).any(|it| it == SETUP)
    }
}
