//! Who belongs to the cluster and who comes first, decided in one place: an observer that every
//! node reports to, as the controller of Kafka and the master of chain replication do.
//!
//! ```text
//!   nodes ---- I am here, and have this ----> observer       silent for too long: the next view
//!      ^------ view: epoch 4, members n2 n3 n5 ---'          is without them
//! ```
//!
//! A view is on the observer's disk before anybody is told, and of each epoch there is one. So two
//! nodes never come first in the same epoch. While the observer is away everybody goes on with the
//! last view; nobody is replaced. Whoever uses it sees to it that a node of an earlier view can do
//! no harm: the observer asks nobody to stop.

use super::history::Position;
use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// The node that decides: the last one.
pub fn seat(nodes: &[NodeId]) -> NodeId {
    *nodes.last().expect("there is a node")
}

/// The nodes that have the data: all but the observer, if there are enough.
pub fn copies(nodes: &[NodeId]) -> &[NodeId] {
    match nodes.len() {
        0..=2 => nodes,
        count => &nodes[..count - 1],
    }
}

/// For how long after a report that was answered no other node can have taken the sender's place,
/// if the observer waits so long for silent ones.
pub use super::lease::lease_ns;

/// What every node tells the observer again and again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The epoch that it obeys.
    pub epoch: u64,
    /// What it has.
    pub last: Position,
    /// Whether it will not act in that epoch any more, and so needs another one.
    pub idle: bool,
    /// Returned by the answer, on the sender's own clock.
    pub sent_ns: u64,
}

/// What the observer tells everybody, when it changes and as the answer to a report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct News {
    /// The view that counts.
    pub view: View,
    /// Who was heard lately, member or not.
    pub alive: Vec<NodeId>,
    /// The report that it answers, if any.
    pub sent_ns: Option<u64>,
}

/// Who belongs to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct View {
    /// Counts the views.
    pub epoch: u64,
    /// At least one node, in an order that means something: a primary and its backups, a chain.
    pub members: Vec<NodeId>,
}

impl View {
    /// The one that a cluster of these nodes begins with: everybody who has the data.
    pub fn first(nodes: &[NodeId]) -> Self {
        Self { epoch: 1, members: copies(nodes).to_vec() }
    }

    /// Who comes first.
    pub fn primary(&self) -> NodeId {
        self.members[0]
    }

    /// The next view, with these members.
    pub fn next(&self, members: Vec<NodeId>) -> Self {
        Self { epoch: self.epoch + 1, members }
    }
}

/// What the observer knows of a node.
#[derive(Clone, Copy, Debug, Default)]
struct Heard {
    at_ns: u64,
    last: Position,
}

/// Watches the nodes. It says what the next view should be, and changes nothing by itself.
#[derive(Clone, Debug)]
pub struct Observer {
    view: View,
    /// When that began.
    since_ns: u64,
    heard: VecMap<NodeId, Heard>,
    /// How long a node may be silent.
    patience_ns: u64,
}

impl Observer {
    /// An observer of these nodes.
    pub fn new(view: View, nodes: &[NodeId], patience_ns: u64) -> Self {
        let heard = copies(nodes).iter().map(|node| (*node, Heard::default())).collect();
        Self { view, since_ns: 0, heard, patience_ns }
    }

    /// The view that counts.
    pub fn view(&self) -> &View {
        &self.view
    }

    /// Another view counts from now on. It has to be on disk before anybody is told.
    pub fn change(&mut self, now_ns: u64, view: View) {
        (self.view, self.since_ns) = (view, now_ns);
    }

    /// For how long it has counted.
    pub fn unchanged_ns(&self, now_ns: u64) -> u64 {
        now_ns.saturating_sub(self.since_ns)
    }

    /// It begins to listen: whoever was silent before is given time.
    pub fn begin(&mut self, now_ns: u64) {
        self.heard.values_mut().for_each(|heard| heard.at_ns = now_ns);
    }

    /// A node has reported. If it cannot act in the epoch of the view, there has to be another one.
    pub fn hear(&mut self, now_ns: u64, node: NodeId, report: &Report) -> Option<View> {
        if let Some(heard) = self.heard.get_mut(&node) {
            *heard = Heard { at_ns: now_ns, last: report.last };
        }
        let View { epoch, members } = &self.view;
        let needs_another = report.idle && report.epoch == *epoch && members.contains(&node);
        needs_another.then(|| self.view.next(members.clone()))
    }

    /// What is told to whoever sent this report, or to everybody.
    pub fn news(&self, now_ns: u64, sent_ns: Option<u64>) -> News {
        News { view: self.view.clone(), alive: self.alive(now_ns), sent_ns }
    }

    /// Somebody waits for a node as if it were a member, until it hears of another view. So there
    /// has to be one, with the node if it is there.
    pub fn join(&self, now_ns: u64, epoch: u64, node: NodeId) -> Option<View> {
        if self.view.epoch != epoch || self.view.members.contains(&node) {
            return None;
        }
        let mut members = self.view.members.clone();
        members.extend(self.alive(now_ns).into_iter().filter(|alive| *alive == node));
        Some(self.view.next(members))
    }

    fn is_silent(&self, now_ns: u64, node: NodeId) -> bool {
        let heard = self.heard.get(&node).copied().unwrap_or_default();
        now_ns.saturating_sub(heard.at_ns) >= self.patience_ns
    }

    /// Who was heard lately.
    pub fn alive(&self, now_ns: u64) -> Vec<NodeId> {
        let nodes = self.heard.keys().copied();
        nodes.filter(|node| !self.is_silent(now_ns, *node)).collect()
    }

    /// The view without the members that are silent; nothing if all of them are there, or none is.
    pub fn without_the_silent(&self, now_ns: u64) -> Option<View> {
        let members = self.view.members.iter().copied();
        let left: Vec<NodeId> = members.filter(|node| !self.is_silent(now_ns, *node)).collect();
        let is_another = !left.is_empty() && left != self.view.members;
        is_another.then(|| self.view.next(left))
    }

    /// If the first member is silent: the view in which, of all nodes that are there, the one comes
    /// first that has done most. What it has not done is lost.
    pub fn the_longest_first(&self, now_ns: u64) -> Option<View> {
        if !self.is_silent(now_ns, self.view.primary()) {
            return None;
        }
        let mut members = self.alive(now_ns);
        let last = |node: &NodeId| self.heard.get(node).copied().unwrap_or_default().last;
        members.sort_by_key(|node| std::cmp::Reverse(last(node)));
        (!members.is_empty()).then(|| self.view.next(members))
    }
}

#[cfg(test)]
mod tests {
    use super::{Observer, Report, View};
    use crate::parts::history::Position;
    use targets_core::links::NodeId;

    fn nodes(numbers: &[u8]) -> Vec<NodeId> {
        numbers.iter().copied().map(NodeId).collect()
    }

    /// Of nodes 0 to 3, of whom 3 is no member, these are heard at 100 ns with so much done.
    fn observer(heard: &[(u8, u64)]) -> Observer {
        let view = View { epoch: 1, members: nodes(&[0, 1, 2]) };
        let mut observer = Observer::new(view, &nodes(&[0, 1, 2, 3, 4]), 50);
        observer.begin(60);
        for (node, index) in heard {
            let last = Position { epoch: 1, index: *index };
            let report = Report { epoch: 1, last, idle: false, sent_ns: 0 };
            assert_eq!(observer.hear(100, NodeId(*node), &report), None);
        }
        observer
    }

    #[test]
    fn silent_members_leave_unless_nobody_is_left() {
        let view = |heard: &[(u8, u64)]| observer(heard).without_the_silent(115);
        assert_eq!(observer(&[]).without_the_silent(109), None, "it has just begun to listen");
        assert_eq!(view(&[(0, 1), (1, 1), (2, 1)]), None);
        assert_eq!(view(&[(1, 1), (2, 1)]), Some(View { epoch: 2, members: nodes(&[1, 2]) }));
        assert_eq!(view(&[(3, 9)]), None, "only a member can take over");
    }

    #[test]
    fn a_member_that_may_not_act_any_more_gets_another_epoch() {
        let (mut observer, last) = (observer(&[]), Position::default());
        let mut view = |node, epoch, idle| {
            let report = Report { epoch, last, idle, sent_ns: 0 };
            observer.hear(100, NodeId(node), &report).map(|view| view.epoch)
        };
        assert_eq!((view(0, 1, true), view(0, 1, false)), (Some(2), None));
        assert_eq!((view(0, 0, true), view(3, 1, true)), (None, None));
    }

    #[test]
    fn whoever_waits_for_a_newcomer_hears_of_another_view_also_when_it_is_gone() {
        let view = |heard: &[(u8, u64)], epoch, node| {
            observer(heard).join(115, epoch, NodeId(node)).map(|view| view.members)
        };
        assert_eq!(view(&[(3, 1)], 1, 3), Some(nodes(&[0, 1, 2, 3])));
        assert_eq!(view(&[], 1, 3), Some(nodes(&[0, 1, 2])));
        assert_eq!((view(&[(3, 1)], 0, 3), view(&[], 1, 2)), (None, None));
    }

    #[test]
    fn whoever_has_done_most_takes_the_place_of_a_silent_primary() {
        let view = |heard: &[(u8, u64)]| observer(heard).the_longest_first(115);
        assert_eq!(view(&[(0, 1), (1, 9)]), None);
        let expected = View { epoch: 2, members: nodes(&[3, 1, 2]) };
        assert_eq!(view(&[(1, 5), (2, 5), (3, 7)]), Some(expected));
    }
}
