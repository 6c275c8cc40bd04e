//! What a copy of the data has done: requests one after the other, each in the epoch of whoever
//! gave it its place.
//!
//! ```text
//!   index    1  2  3  4  5  6  7          forgotten up to 3, in the snapshot
//!   epoch    1  1  1  1  3  3  4          eras: 1 from 1, 3 from 5, 4 from 7
//! ```
//!
//! Nobody gives two requests the same place in the same epoch. So two histories that agree on the
//! epoch of an index agree on everything up to there, and a [`Position`] names a whole history. A
//! client that keeps the newest one that it has seen can tell any node what it must know.

use crate::interfaces::Request;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// A place in a history; the one of index zero is before everything and in every history.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Position {
    /// Whose epoch it was.
    pub epoch: u64,
    /// Counts from one.
    pub index: u64,
}

/// What stands at a place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The epoch in which it was given its place.
    pub epoch: u64,
    /// What is to be done; nothing where an epoch begins.
    pub request: Option<Request>,
}

/// A history whose beginning may be forgotten.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The first place of each epoch that has any.
    eras: Vec<Position>,
    /// Up to here the entries are forgotten.
    base: u64,
    entries: VecDeque<Option<Request>>,
}

/// What is left of the forgotten part of a history: enough to know which places it has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beginning {
    eras: Vec<Position>,
    /// Up to here.
    pub index: u64,
}

impl Beginning {
    /// The newest place.
    pub fn last(&self) -> Position {
        let epoch = self.eras.last().map_or(0, |era| era.epoch);
        Position { epoch, index: self.index }
    }
}

impl History {
    /// A history of which only the beginning is known.
    pub fn behind(Beginning { eras, index }: Beginning) -> Self {
        Self { eras, base: index, entries: VecDeque::new() }
    }

    /// The beginning up to this index.
    pub fn beginning(&self, index: u64) -> Beginning {
        let eras = self.eras.iter().copied().filter(|era| era.index <= index).collect();
        Beginning { eras, index }
    }

    /// The newest place.
    pub fn last(&self) -> Position {
        self.at(self.base + self.entries.len() as u64)
    }

    /// The place of this index, which is at most the last one's.
    pub fn at(&self, index: u64) -> Position {
        let eras = self.eras.partition_point(|era| era.index <= index);
        Position { epoch: eras.checked_sub(1).map_or(0, |at| self.eras[at].epoch), index }
    }

    /// Whether this place is in it.
    pub fn holds(&self, place: Position) -> bool {
        place.index == 0 || (place.index <= self.last().index && self.at(place.index) == place)
    }

    /// What stands at an index; nothing if it is forgotten or yet to come.
    pub fn get(&self, index: u64) -> Option<&Option<Request>> {
        self.entries.get(usize::try_from(index.checked_sub(self.base + 1)?).ok()?)
    }

    /// Up to so many entries behind an index; nothing if some of them are forgotten.
    pub fn after(&self, index: u64, most: usize) -> Option<Vec<Entry>> {
        let skipped = usize::try_from(index.checked_sub(self.base)?).ok()?;
        let entries = (index + 1..).zip(self.entries.iter().skip(skipped).take(most));
        let entry = |(index, request): (u64, &Option<Request>)| Entry {
            epoch: self.at(index).epoch,
            request: request.clone(),
        };
        Some(entries.map(entry).collect())
    }

    /// Gives the next place to an entry, whose epoch is no earlier than the last one's.
    pub fn append(&mut self, Entry { epoch, request }: Entry) -> Position {
        let last = self.last();
        let place = Position { epoch, index: last.index + 1 };
        if self.eras.is_empty() || epoch != last.epoch {
            self.eras.push(place);
        }
        self.entries.push_back(request);
        place
    }

    /// Takes away everything behind an index that is not forgotten.
    pub fn cut(&mut self, index: u64) {
        let kept = index.saturating_sub(self.base);
        self.entries.truncate(usize::try_from(kept).unwrap_or(usize::MAX));
        self.eras.retain(|era| era.index <= index);
    }

    /// Forgets the entries up to an index that it has.
    pub fn forget(&mut self, index: u64) {
        let gone = index.saturating_sub(self.base).min(self.entries.len() as u64);
        self.entries.drain(..gone as usize);
        self.base += gone;
    }
}

#[cfg(test)]
mod tests {
    use super::{Entry, History, Position};

    fn history(epochs: &[u64]) -> History {
        let mut history = History::default();
        for epoch in epochs {
            history.append(Entry { epoch: *epoch, request: None });
        }
        history
    }

    fn place(epoch: u64, index: u64) -> Position {
        Position { epoch, index }
    }

    #[test]
    fn a_place_is_in_a_history_if_its_index_has_its_epoch_also_when_it_is_forgotten() {
        let mut history = history(&[1, 1, 3, 3, 4]);
        for forgotten in [0, 3, 5] {
            history.forget(forgotten);
            for (epoch, index) in [(0, 0), (7, 0), (1, 1), (1, 2), (3, 3), (3, 4), (4, 5)] {
                assert!(history.holds(place(epoch, index)), "{epoch} {index}, {forgotten}");
            }
            for (epoch, index) in [(1, 3), (3, 2), (4, 6), (2, 3), (3, 5)] {
                assert!(!history.holds(place(epoch, index)), "{epoch} {index}, {forgotten}");
            }
        }
        let rest = History::behind(history.beginning(4));
        assert_eq!((rest.last(), rest.holds(place(4, 5))), (place(3, 4), false));
        assert_eq!((rest.after(3, 9), rest.after(4, 9)), (None, Some(vec![])));
    }

    #[test]
    fn what_was_cut_can_be_written_anew_in_a_later_epoch() {
        let mut history = history(&[1, 2, 2, 2]);
        history.cut(1);
        assert_eq!(history.last(), place(1, 1));
        assert_eq!(history.append(Entry { epoch: 5, request: None }), place(5, 2));
        let epochs = history.after(0, 9).expect("nothing is forgotten");
        assert_eq!(epochs.iter().map(|entry| entry.epoch).collect::<Vec<_>>(), [1, 5]);
        assert!(!history.holds(place(2, 2)));
    }
}
