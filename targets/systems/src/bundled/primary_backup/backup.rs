//! How a node follows the primary.

use super::message::Message;
use super::{Place, PrimaryBackup, Record, Role, Surroundings};
use crate::parts::data::{Snapshot, Taken};
use crate::parts::history::{Entry, Position};
use crate::parts::observed::Observed;
use targets_core::links::NodeId;

/// Who sent a message, and its name.
type Sent = (NodeId, u64);

impl PrimaryBackup {
    /// Whether the sender is the primary of the latest epoch, as far as this node knows.
    pub(super) fn follows(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        epoch: u64,
    ) -> bool {
        if epoch < self.epoch {
            step.send(from, Message::Outdated { epoch: self.epoch });
            return false;
        }
        self.raise(step, epoch);
        self.step_down(step);
        self.role = Role::Backup(from);
        true
    }

    pub(super) fn on_entries(
        &mut self,
        step: &mut Surroundings<'_>,
        sent: Sent,
        after: Position,
        (entries, committed): (Vec<Entry>, u64),
    ) {
        let taken = self.data.take(after, entries, |saved| step.save(Record::Data(saved)));
        match taken {
            Taken::Stored { index, cut } => {
                if cut {
                    step.reached(Place::TailCut);
                }
                self.data.do_up_to(committed.min(index));
                self.confirm(step, sent, index);
            }
            Taken::Gap(known) => self.miss(step, sent, known),
            Taken::Diverged => {
                step.reached(Place::HistoryReplaced);
                self.diverged_in = Some(self.epoch);
                self.miss(step, sent, Vec::new());
            }
        }
    }

    pub(super) fn on_copy(&mut self, step: &mut Surroundings<'_>, sent: Sent, snapshot: Snapshot) {
        let index = snapshot.beginning.index;
        // The copy may end before the histories part. Keeping what follows it would leave this node
        // diverged, and a primary that waits for it could never commit anything newer to copy.
        let is_replaced = if self.diverged_in.take() == Some(self.epoch) {
            self.data.replace(snapshot);
            true
        } else {
            self.data.install(snapshot)
        };
        if is_replaced {
            step.reached(Place::CopyInstalled);
            self.write_checkpoint(step);
        }
        self.confirm(step, sent, index);
    }

    fn confirm(&self, step: &mut Surroundings<'_>, (to, round): Sent, index: u64) {
        step.send(to, Message::Stored { epoch: self.epoch, round, index });
    }

    fn miss(&self, step: &mut Surroundings<'_>, (to, round): Sent, known: Vec<Position>) {
        step.send(to, Message::Missing { epoch: self.epoch, round, known });
    }
}
