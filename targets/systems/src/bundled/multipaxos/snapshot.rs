//! Snapshots: what is on disk, what may be forgotten, and how a node catches up that needs it.
//!
//! Every so many slots a node replaces its log on disk by the state and what follows it. In memory
//! it keeps as many slots again, for nodes that are only a little behind; one that lacks more is
//! sent the leader's state as it is now, in one message. So a state of more than
//! [`SNAPSHOT_KEYS_MAX`] keys is never written: the log grows, and everybody can catch up from it.
//!
//! What was chosen need not be written down to be safe, but a restarted node would know nothing of
//! it behind its snapshot, and a candidate that knows little has to be told much. So a mark goes to
//! disk now and then, beside what is written anyway.

use super::message::{Body, Record, Slot, Snapshot, Stamp};
use super::places::Place;
use super::step::Step;
use super::{MS, MultiPaxos, Role, SNAPSHOT_KEYS_PER_SLOT, SNAPSHOT_RESEND_TIMEOUTS};
use crate::bundled::raft::SNAPSHOT_KEYS_MAX;
use crate::machine::StateMachine;
use targets_core::links::NodeId;

impl MultiPaxos {
    /// Takes in a record of the disk, oldest first.
    pub(super) fn replay(&mut self, record: Record) {
        match record {
            Record::Promised(ballot) => {
                self.promised = ballot;
                self.round = ballot.round;
            }
            Record::Accepted(slot, accepted) => self.log.put(slot, accepted),
            Record::Chosen(slot) => {
                self.marked = slot;
                while self.chosen < slot && self.log.get(self.chosen + 1).is_some() {
                    self.apply_next();
                }
            }
            Record::Snapshot(snapshot) => self.restore(*snapshot),
            Record::Lives(lives) => self.lives = lives,
            Record::Owes(slot) => self.owes = slot,
        }
        self.held = self.chosen;
    }

    fn restore(&mut self, Snapshot { up_to, store }: Snapshot) {
        self.log.forget(up_to);
        self.store = store;
        (self.chosen, self.marked) = (up_to, up_to);
    }

    /// The next snapshot is due after as many slots as were asked for, or more if the state is
    /// large: then copying it all would cost more than applying them.
    pub(super) fn plan_compaction(&mut self) {
        let for_its_size = self.store.size() as u64 / SNAPSHOT_KEYS_PER_SLOT;
        self.compact_at = self.chosen + self.config.snapshot_every_slots.max(1).max(for_its_size);
    }

    /// Replaces the log on disk by a snapshot when enough slots were applied since the last.
    pub(super) fn compact_if_due(&mut self, step: &mut Step<'_>) {
        if self.chosen < self.compact_at {
            return;
        }
        if self.store.size() > SNAPSHOT_KEYS_MAX {
            self.plan_compaction();
            return;
        }
        step.reached(Place::SnapshotTaken);
        self.write_checkpoint(step);
        self.log.forget(self.chosen.saturating_sub(self.config.snapshot_every_slots));
    }

    fn write_checkpoint(&mut self, step: &mut Step<'_>) {
        let snapshot = Box::new(Snapshot { up_to: self.chosen, store: self.store.clone() });
        self.marked = self.chosen;
        self.plan_compaction();
        let behind = self.log.behind(self.chosen);
        let behind = behind.map(|(slot, accepted)| Record::Accepted(slot, accepted.clone()));
        let records = [
            Record::Promised(self.promised),
            Record::Lives(self.lives.clone()),
            Record::Owes(self.owes),
            Record::Snapshot(snapshot),
        ];
        step.checkpoint(records.into_iter().chain(behind).collect());
    }

    pub(super) fn send_snapshot(&mut self, step: &mut Step<'_>, at: usize) {
        let Role::Leading(leadership) = &mut self.role else { return };
        let stamp = leadership.stamp(step.now_ns);
        let peer = &mut leadership.peers[at];
        let up_to = self.chosen;
        peer.installing = Some((up_to, step.now_ns));
        peer.next = up_to + 1;
        step.reached(Place::SnapshotSent);
        let snapshot = Box::new(Snapshot { up_to, store: self.store.clone() });
        step.send_early(peer.node, self.promised, Body::Install { stamp, snapshot });
    }

    /// The snapshot or its answer may be lost.
    pub(super) fn resend_snapshot_if_due(&mut self, step: &mut Step<'_>, at: usize) {
        let patience_ns = SNAPSHOT_RESEND_TIMEOUTS * self.config.election_timeout_ms * MS;
        let Role::Leading(leadership) = &self.role else { return };
        let sent_ns = leadership.peers[at].installing.map(|(_, sent_ns)| sent_ns);
        if sent_ns.is_some_and(|sent_ns| step.now_ns >= sent_ns + patience_ns) {
            step.reached(Place::SnapshotSentAgain);
            self.send_snapshot(step, at);
        }
    }

    pub(super) fn on_install(
        &mut self,
        step: &mut Step<'_>,
        from: NodeId,
        stamp: Stamp,
        snapshot: Snapshot,
    ) {
        let up_to: Slot = snapshot.up_to;
        if up_to > self.chosen {
            step.reached(Place::SnapshotInstalled);
            self.restore(snapshot);
            self.write_checkpoint(step);
        } else {
            step.reached(Place::SnapshotOld);
        }
        self.advance_held();
        let (first, held) = (up_to + 1, self.held);
        step.send(from, self.promised, Body::Accepted { stamp, first, last: up_to, held });
    }
}
