//! Resolves the targets that depend on the leader or on the earlier faults of a scenario.

use super::Engine;
use super::nodes::NodeState;
use crate::scenario::Relative;
use targets::environment::Environment;
use targets::links::NodeId;

/// The nodes of a scenario's faults, with the id of each fault. The last is the previous fault.
pub(super) type EarlierVictims = Vec<(u32, Vec<NodeId>)>;

impl<E: Environment> Engine<E> {
    /// A fault of the whole cluster singles out no node, so later steps do not refer to it.
    pub(super) fn remember_victims(&self, earlier: &mut EarlierVictims, id: u32, nodes: &[NodeId]) {
        if !nodes.is_empty() && nodes.len() < self.roster.victims().len() {
            earlier.retain(|(id, _)| self.is_in_force(*id));
            earlier.push((id, nodes.to_vec()));
        }
    }

    /// Nothing while the target has no node.
    pub(super) fn resolve(
        &mut self,
        target: Relative,
        earlier: &EarlierVictims,
    ) -> Option<Vec<NodeId>> {
        let leader = self.running_leader().map(|(leader, _)| leader);
        let previous = earlier.last().map_or_else(|| vec![self.by_lot()], |it| it.1.clone());
        let is_affected = |node: &NodeId| {
            previous.contains(node)
                || earlier.iter().any(|(id, nodes)| nodes.contains(node) && self.is_in_force(*id))
        };
        let mut others = self.roster.victims();
        others.retain(|node| !is_affected(node));
        let mut followers = self.roster.candidates.clone();
        let minority = (followers.len().saturating_sub(1) / 2).max(1);
        followers.retain(|node| Some(*node) != leader && !self.roster.spared.contains(node));
        let mut nodes = match target {
            Relative::Same => previous,
            Relative::Others => others,
            Relative::Another => self.some_running(others, 1)?,
            Relative::OldLeader => {
                let mut recent = self.recent_leaders.into_iter().flatten();
                vec![recent.find(|node| Some(*node) != leader).or(leader)?]
            }
            Relative::Followers => leader.map(|_| followers)?,
            Relative::Minority => self.some_running(followers, minority)?,
            Relative::LeadersMinority => {
                [vec![leader?], self.some_running(followers, minority - 1)?].concat()
            }
        };
        nodes.sort_unstable();
        (!nodes.is_empty()).then_some(nodes)
    }

    fn some_running(&mut self, mut pool: Vec<NodeId>, count: usize) -> Option<Vec<NodeId>> {
        pool.retain(|node| self.state(*node) == NodeState::Up);
        self.stream.shuffle(&mut pool);
        pool.get(..count).map(<[NodeId]>::to_vec)
    }
}
