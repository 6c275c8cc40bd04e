//! What an acceptor has accepted, slot by slot. There may be gaps: slots are independent of one
//! another, and messages are lost or overtaken.
//!
//! ```text
//!    forgotten          held                         last
//!   |..............base| 11  12  --  14  15  --  17 |
//! ```

use super::message::{Accepted, Slot};
use std::collections::VecDeque;

/// The slots behind a base.
#[derive(Clone, Debug, Default)]
pub(super) struct Log {
    base: Slot,
    slots: VecDeque<Option<Accepted>>,
}

impl Log {
    /// Everything up to here is forgotten.
    pub(super) fn base(&self) -> Slot {
        self.base
    }

    /// The last slot that holds something, or the base.
    pub(super) fn last(&self) -> Slot {
        self.base + self.slots.len() as u64
    }

    /// What was accepted for a slot; nothing if it is forgotten or a gap.
    pub(super) fn get(&self, slot: Slot) -> Option<&Accepted> {
        self.slots.get(self.place(slot)?)?.as_ref()
    }

    /// The slots behind this one that hold something.
    pub(super) fn behind(&self, slot: Slot) -> impl Iterator<Item = (Slot, &Accepted)> {
        let first = slot.max(self.base) + 1;
        let skipped = (first - self.base - 1).min(self.slots.len() as u64) as usize;
        let slots = (first..).zip(self.slots.range(skipped..));
        slots.filter_map(|(slot, accepted)| Some((slot, accepted.as_ref()?)))
    }

    /// Replaces what a slot holds. One that is forgotten stays so.
    pub(super) fn put(&mut self, slot: Slot, accepted: Accepted) {
        let Some(place) = self.place(slot) else { return };
        if place >= self.slots.len() {
            self.slots.resize(place + 1, None);
        }
        self.slots[place] = Some(accepted);
    }

    /// Forgets everything up to a slot.
    pub(super) fn forget(&mut self, up_to: Slot) {
        let gone = up_to.saturating_sub(self.base).min(self.slots.len() as u64);
        self.slots.drain(..gone as usize);
        self.base = self.base.max(up_to);
    }

    fn place(&self, slot: Slot) -> Option<usize> {
        usize::try_from(slot.checked_sub(self.base + 1)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::Log;
    use crate::bundled::multipaxos::message::{Accepted, Ballot, Command};

    #[test]
    fn a_log_has_gaps_and_forgets_its_beginning() {
        let accepted = Accepted { ballot: Ballot::default(), command: Command::Noop };
        let mut log = Log::default();
        for slot in [2, 5, 6] {
            log.put(slot, accepted.clone());
        }
        let held = |log: &Log, behind| log.behind(behind).map(|(slot, _)| slot).collect::<Vec<_>>();
        assert_eq!((held(&log, 0), log.last()), (vec![2, 5, 6], 6));
        log.forget(4);
        assert_eq!((held(&log, 0), held(&log, 5), log.last()), (vec![5, 6], vec![6], 6));
        log.put(3, accepted);
        assert_eq!((log.get(3), log.get(4), log.base()), (None, None, 4));
        log.forget(9);
        assert_eq!((held(&log, 0), log.last()), (vec![], 9), "a snapshot may reach behind the end");
    }
}
