//! Who is the primary, as Redis Sentinel decides it: whoever a majority votes for when the last one
//! has been silent. Nobody asks what the new one holds, and the old one is not asked to wait.

use super::{Mode, Place, SetnxLock, SetnxMessage, Step};
use crate::parts::quorum::majority;
use std::collections::BTreeSet;
use targets_core::links::NodeId;
use targets_core::protocol::Note;

/// What a node knows of the primary.
#[derive(Clone, Debug)]
pub(super) struct Failover {
    /// The latest time that it knows. It never votes twice in one.
    pub(super) epoch: u64,
    pub(super) primary: Option<NodeId>,
    /// When the primary was last heard, or when somebody was last voted for.
    heard_ns: u64,
    /// Who voted for this node, while it is a candidate.
    votes: BTreeSet<NodeId>,
    /// How much longer than the others this node waits before it asks for votes.
    patience_ns: u64,
}

impl Failover {
    pub(super) fn new(epoch: u64, primary: Option<NodeId>) -> Self {
        Self { epoch, primary, heard_ns: 0, votes: BTreeSet::new(), patience_ns: 0 }
    }
}

impl SetnxLock {
    pub(super) fn begin_failover(&mut self, step: &mut Step<'_>) {
        self.failover.heard_ns = step.now_ns;
        self.failover.patience_ns = step.between(0, self.config.failover_ns());
        if self.is_primary() {
            step.note(Note::Leading { term: self.failover.epoch });
        }
    }

    pub(super) fn is_primary(&self) -> bool {
        self.config.mode == Mode::Replicated && self.failover.primary == Some(self.me)
    }

    /// Time has gone by: a primary sends what it holds, a replica looks whether it still hears one.
    pub(super) fn watch_primary(&mut self, step: &mut Step<'_>) {
        if self.is_primary() {
            self.copy_to_replicas(step);
            return;
        }
        let limit_ns = self.config.failover_ns() + self.failover.patience_ns;
        if step.now_ns.saturating_sub(self.failover.heard_ns) < limit_ns {
            return;
        }
        self.enter(step, self.failover.epoch + 1);
        let epoch = self.failover.epoch;
        self.failover.votes = BTreeSet::from([self.me]);
        for node in self.others() {
            step.send(node, SetnxMessage::Candidate { epoch });
        }
        self.count_votes(step);
    }

    /// Sends everything to everybody. Nobody waits for an answer: that is what is wrong with it.
    pub(super) fn copy_to_replicas(&self, step: &mut Step<'_>) {
        let (locks, values) = self.server.dump(step.now_ns);
        let epoch = self.failover.epoch;
        for node in self.others() {
            let (locks, values) = (locks.clone(), values.clone());
            step.send(node, SetnxMessage::Copy { epoch, locks, values });
        }
    }

    /// A later time begins, in which nobody is known to be the primary yet.
    fn enter(&mut self, step: &mut Step<'_>, epoch: u64) {
        if self.is_primary() {
            step.note(Note::Following { term: epoch });
        }
        self.failover.epoch = epoch;
        self.failover.primary = None;
        self.failover.votes.clear();
        self.failover.heard_ns = step.now_ns;
        self.failover.patience_ns = step.between(0, self.config.failover_ns());
        self.save_epoch(step);
    }

    pub(super) fn on_candidate(&mut self, step: &mut Step<'_>, from: NodeId, epoch: u64) {
        if epoch > self.failover.epoch {
            self.enter(step, epoch);
            step.send(from, SetnxMessage::Vote { epoch });
        }
    }

    pub(super) fn on_vote(&mut self, step: &mut Step<'_>, from: NodeId, epoch: u64) {
        if epoch == self.failover.epoch && !self.failover.votes.is_empty() {
            self.failover.votes.insert(from);
            self.count_votes(step);
        }
    }

    fn count_votes(&mut self, step: &mut Step<'_>) {
        if self.failover.votes.len() >= majority(self.config.nodes.len()) {
            self.failover.votes.clear();
            self.failover.primary = Some(self.me);
            step.reached(Place::ReplicaPromoted);
            step.note(Note::Leading { term: self.failover.epoch });
            self.copy_to_replicas(step);
        }
    }

    pub(super) fn on_copy(&mut self, step: &mut Step<'_>, from: NodeId, message: SetnxMessage) {
        let SetnxMessage::Copy { epoch, locks, values } = message else { return };
        if epoch < self.failover.epoch {
            return;
        }
        if epoch > self.failover.epoch {
            if self.is_primary() {
                step.reached(Place::PrimaryReplaced);
            }
            self.enter(step, epoch);
        }
        self.failover.primary = Some(from);
        self.failover.heard_ns = step.now_ns;
        self.server.restore(step.now_ns, locks, values);
    }
}
