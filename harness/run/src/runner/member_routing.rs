//! Keeps clients away from the nodes that are not members, as service discovery would. Pure.

use crate::verdict::run_checks::may_rely_on_sessions;
use checkers_core::history::notes::Note;
use harness_case::TestCase;
use std::collections::BTreeSet;
use targets_bundled::catalogue::Interface;
use targets_core::environment::NodeStatus;
use targets_core::links::NodeId;
use workloads::generator::ThreadId;

#[derive(Debug, Default)]
pub(super) struct MemberRouting {
    client_nodes: u8,
    outsiders: Vec<NodeId>,
    /// The number of threads, if the claimed model assumes that a session stays with its node.
    sessions: ThreadId,
    /// The threads that may have got another node since their last operation.
    moved: BTreeSet<ThreadId>,
}

impl MemberRouting {
    pub(super) fn of(case: &TestCase) -> Self {
        let has_sessions = may_rely_on_sessions(case.claim)
            && !matches!(case.workload.interface, Interface::Lock | Interface::Topic);
        Self {
            client_nodes: case.client_nodes(),
            outsiders: case.spare_members(),
            sessions: if has_sessions { case.spec.clients } else { 0 },
            moved: BTreeSet::new(),
        }
    }

    pub(super) fn observe(&mut self, note: &Note) {
        if let Note::Status { node, status } = note
            && matches!(status, NodeStatus::LeftCluster | NodeStatus::JoinedCluster)
            && let Some(node) =
                (0..self.client_nodes).map(NodeId).find(|it| it.to_string() == *node)
        {
            self.outsiders.retain(|it| *it != node);
            self.outsiders.extend((*status == NodeStatus::LeftCluster).then_some(node));
            self.moved.extend(0..self.sessions);
        }
    }

    /// The nodes that clients may ask.
    pub(super) fn members(&self) -> impl Iterator<Item = NodeId> + Clone {
        (0..self.client_nodes).map(NodeId).filter(|it| !self.outsiders.contains(it))
    }

    /// This node, or the member that stands in for it.
    pub(super) fn route(&self, thread: ThreadId, node: NodeId) -> NodeId {
        let stand_in =
            || self.members().nth((thread as usize).checked_rem(self.members().count())?);
        self.outsiders.contains(&node).then(stand_in).flatten().unwrap_or(node)
    }

    /// Whether the thread has to go on as a new process.
    pub(super) fn begins_session(&mut self, thread: ThreadId) -> bool {
        self.moved.remove(&thread)
    }
}
