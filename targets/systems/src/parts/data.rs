//! One copy of the data: a history, the state that a part of it comes to, and what the disk has to
//! hold of both.
//!
//! ```text
//!   history    1 2 3 4 5 6 7 8        stored here
//!   state      1 2 3 4 5              done: clients may see it, and it is never taken back
//! ```

use super::history::{Beginning, Entry, History, Position};
use crate::machine::{StateMachine, Store};
use serde::{Deserialize, Serialize};
use targets_core::interfaces::{Reply, Request};

/// A snapshot costs every entry since the last one the copying of so many keys at most: a large
/// state is written less often.
const SNAPSHOT_KEYS_PER_ENTRY: u64 = 16;

/// What the disk holds of the data.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Saved {
    /// An entry has this index, and nothing stands behind it.
    Entry(u64, Entry),
    /// The state up to a place.
    Snapshot(Snapshot),
}

/// The state up to a place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The history up to there.
    pub beginning: Beginning,
    /// The state.
    pub store: Box<Store>,
}

/// What became of entries that another node has sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Taken {
    /// Up to this index both have the same.
    Stored {
        /// The last entry that was sent.
        index: u64,
        /// Whether something had to go that only this copy had.
        cut: bool,
    },
    /// Entries are missing in between. These places are known here.
    Gap(Vec<Position>),
    /// What was done here, the other node has not: only its whole state can help.
    Diverged,
}

/// A copy of the data.
#[derive(Clone, Debug)]
pub struct Data {
    history: History,
    done: u64,
    store: Store,
    /// How many entries are done between snapshots.
    snapshot_every: u64,
    /// When so much is done, the log on disk is to be replaced by a snapshot.
    compact_at: u64,
}

impl Data {
    /// Nothing yet.
    pub fn new(snapshot_every: u64) -> Self {
        let (history, store) = (History::default(), Store::default());
        Self { history, done: 0, store, snapshot_every, compact_at: snapshot_every }
    }

    /// Takes in what the disk holds, oldest first.
    pub fn replay(&mut self, saved: Saved) {
        match saved {
            Saved::Entry(index, entry) => {
                self.history.cut(index - 1);
                self.history.append(entry);
            }
            Saved::Snapshot(snapshot) => self.replace(snapshot),
        }
    }

    /// What is stored.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Up to here it is done.
    pub fn done(&self) -> Position {
        self.history.at(self.done)
    }

    /// The entry at the end of the history gets its place; it has to be saved.
    pub fn append(&mut self, entry: Entry) -> Saved {
        let place = self.history.append(entry.clone());
        Saved::Entry(place.index, entry)
    }

    /// Takes away what is stored behind an index, except what is done.
    pub fn cut(&mut self, index: u64) {
        self.history.cut(index.max(self.done));
    }

    /// Does the next entry, and says what its client is answered.
    pub fn do_next(&mut self) -> Reply {
        self.done += 1;
        match self.history.get(self.done) {
            Some(Some(request)) => self.store.apply(request),
            Some(None) | None => Reply::Done,
        }
    }

    /// Does everything up to an index that is stored.
    pub fn do_up_to(&mut self, index: u64) {
        while self.done < index.min(self.history.last().index) {
            self.do_next();
        }
    }

    /// What all of it comes to.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// The answer to a request that changes nothing.
    pub fn look(&self, request: &Request) -> Reply {
        self.store.look(request)
    }

    /// Stores what another node has behind a place. What is new has to be saved.
    pub fn take(
        &mut self,
        after: Position,
        entries: Vec<Entry>,
        mut save: impl FnMut(Saved),
    ) -> Taken {
        if !self.history.holds(after) {
            return Taken::Gap(vec![self.history.last(), self.done()]);
        }
        let (mut index, mut cut) = (after.index, false);
        for entry in entries {
            index += 1;
            if self.history.holds(Position { epoch: entry.epoch, index }) {
                continue;
            }
            if index <= self.done {
                return Taken::Diverged;
            }
            cut |= index <= self.history.last().index;
            self.history.cut(index - 1);
            save(self.append(entry));
        }
        Taken::Stored { index, cut }
    }

    /// The state for another node.
    pub fn snapshot(&self) -> Snapshot {
        let beginning = self.history.beginning(self.done);
        Snapshot { beginning, store: Box::new(self.store.clone()) }
    }

    /// Takes over the state of another node, and says whether everything has to be saved anew. What
    /// is stored behind its place stays if it belongs there: others may count on it.
    pub fn install(&mut self, snapshot: Snapshot) -> bool {
        let place = snapshot.beginning.last();
        if self.history.holds(place) {
            self.do_up_to(place.index);
            return false;
        }
        self.replace(snapshot);
        true
    }

    pub(crate) fn replace(&mut self, Snapshot { beginning, store }: Snapshot) {
        self.done = beginning.index;
        self.history = History::behind(beginning);
        self.store = *store;
        self.plan_compaction();
    }

    fn plan_compaction(&mut self) {
        let for_its_size = self.store.size() as u64 / SNAPSHOT_KEYS_PER_ENTRY;
        self.compact_at = self.done + self.snapshot_every.max(for_its_size);
    }

    /// Whether the log on disk should be replaced by [`Data::saved`].
    pub fn is_compaction_due(&self) -> bool {
        self.done >= self.compact_at
    }

    /// Everything that the disk has to hold. As many entries as come between two snapshots stay in
    /// memory, for nodes that are a little behind.
    pub fn saved(&mut self) -> Vec<Saved> {
        self.plan_compaction();
        let behind = self.history.after(self.done, usize::MAX).unwrap_or_default();
        let behind = (self.done + 1..).zip(behind);
        let mut saved = vec![Saved::Snapshot(self.snapshot())];
        saved.extend(behind.map(|(index, entry)| Saved::Entry(index, entry)));
        self.history.forget(self.done.saturating_sub(self.snapshot_every));
        saved
    }
}

#[cfg(test)]
mod tests {
    use super::{Data, Saved, Taken};
    use crate::parts::history::{Entry, Position};
    use targets_core::interfaces::Request;
    use targets_core::interfaces::kv::KvRequest;

    fn entry(epoch: u64, value: i64) -> Entry {
        let request = Request::Kv(KvRequest::Write { key: 1, value });
        Entry { epoch, request: Some(request) }
    }

    fn place(epoch: u64, index: u64) -> Position {
        Position { epoch, index }
    }

    /// Three entries of the first epoch, of which two are done, and what was saved.
    fn data() -> (Data, Vec<Saved>) {
        let mut data = Data::new(100);
        let saved = (1..=3).map(|value| data.append(entry(1, value))).collect();
        data.do_up_to(2);
        (data, saved)
    }

    #[test]
    fn another_nodes_entries_take_the_place_of_what_is_not_done() {
        let (mut data, mut saved) = data();
        let news = vec![entry(1, 2), entry(2, 30), entry(2, 40)];
        let taken = data.take(place(1, 1), news, |one| saved.push(one));
        assert_eq!(taken, Taken::Stored { index: 4, cut: true });
        data.do_up_to(9);
        assert_eq!(data.done(), place(2, 4));
        let mut again = Data::new(100);
        saved.into_iter().for_each(|one| again.replay(one));
        assert_eq!(again.history(), data.history(), "the disk says the same");
        let gap = again.take(place(2, 5), vec![], |_| {});
        assert_eq!(gap, Taken::Gap(vec![place(2, 4), place(0, 0)]));
    }

    #[test]
    fn what_is_done_is_only_replaced_as_a_whole() {
        let (mut data, _) = data();
        assert_eq!(data.take(place(1, 1), vec![entry(2, 20)], |_| {}), Taken::Diverged);
        let mut other = Data::new(100);
        other.append(entry(1, 1));
        other.append(entry(2, 20));
        other.do_up_to(2);
        assert!(data.install(other.snapshot()));
        assert_eq!((data.done(), data.history().last()), (place(2, 2), place(2, 2)));
        let mut ahead = other.clone();
        ahead.append(entry(2, 30));
        assert!(!ahead.install(other.snapshot()));
        assert_eq!(ahead.history().last(), place(2, 3), "it may have been confirmed");
    }
}
