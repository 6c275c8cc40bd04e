//! The log of one partition: batches of commands, one after the other.

use super::command::Command;
use crate::parts::history::Position;
use serde::{Deserialize, Serialize};
use targets_core::vec_map::VecMap;

/// Names a batch: whoever sends it again sends the same stamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// Who sends it; a node is another producer in each of its lives.
    pub producer: u64,
    /// Counts the producer's batches from one.
    pub sequence: u64,
}

/// What stands at one place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The leader's, who gave it its place.
    pub epoch: u64,
    /// Who sent it.
    pub stamp: Stamp,
    /// What is to be done.
    pub commands: Vec<Command>,
}

/// The batches that a node has stored. Two logs that have a batch of the same epoch at the same
/// index agree on everything up to there.
#[derive(Clone, Debug, Default)]
pub(super) struct Log {
    batches: Vec<Batch>,
    /// The newest batch of each producer.
    newest: VecMap<u64, u64>,
}

impl Log {
    /// The newest place.
    pub(super) fn last(&self) -> Position {
        self.at(self.batches.len() as u64)
    }

    fn at(&self, index: u64) -> Position {
        let batch = index.checked_sub(1).and_then(|at| self.batches.get(at as usize));
        Position { epoch: batch.map_or(0, |batch| batch.epoch), index }
    }

    /// Whether this place is in it.
    pub(super) fn holds(&self, place: Position) -> bool {
        place.index <= self.batches.len() as u64 && self.at(place.index) == place
    }

    /// The newest place that is no later than another one, neither by epoch nor by index.
    pub(super) fn up_to(&self, place: Position) -> Position {
        let epochs = self.batches.partition_point(|batch| batch.epoch <= place.epoch) as u64;
        self.at(epochs.min(place.index))
    }

    /// The number of a producer's newest batch.
    pub(super) fn newest_of(&self, producer: u64) -> Option<u64> {
        self.newest.get(&producer).copied()
    }

    /// The batch at an index, from one.
    pub(super) fn get(&self, index: u64) -> Option<&Batch> {
        self.batches.get(index.checked_sub(1)? as usize)
    }

    /// At most so many batches behind an index.
    pub(super) fn after(&self, index: u64, most: usize) -> Vec<Batch> {
        self.batches.iter().skip(index as usize).take(most).cloned().collect()
    }

    /// Puts a batch at the end, and says where that is.
    pub(super) fn append(&mut self, batch: Batch) -> u64 {
        self.newest.insert(batch.stamp.producer, batch.stamp.sequence);
        self.batches.push(batch);
        self.batches.len() as u64
    }

    /// Takes away everything behind an index.
    pub(super) fn cut(&mut self, index: u64) {
        if index < self.batches.len() as u64 {
            self.batches.truncate(index as usize);
            let stamps = self.batches.iter().map(|batch| batch.stamp);
            self.newest = stamps.map(|stamp| (stamp.producer, stamp.sequence)).collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Batch, Log, Stamp};
    use crate::parts::history::Position;

    fn log(epochs: &[u64]) -> Log {
        let mut log = Log::default();
        for (epoch, sequence) in epochs.iter().zip(1..) {
            let stamp = Stamp { producer: *epoch, sequence };
            log.append(Batch { epoch: *epoch, stamp, commands: Vec::new() });
        }
        log
    }

    #[test]
    fn two_logs_find_where_they_part_by_the_ends_of_epochs() {
        let (leader, mut follower) = (log(&[1, 1, 1, 3]), log(&[1, 1, 2, 2, 2]));
        let mut rounds = 0;
        while !leader.holds(follower.last()) {
            let to = leader.up_to(follower.last());
            follower.cut(follower.up_to(to).index);
            rounds += 1;
        }
        assert_eq!((follower.last(), rounds), (Position { epoch: 1, index: 2 }, 1));
        assert_eq!(log(&[2]).up_to(Position { epoch: 1, index: 9 }), Position::default());
    }

    #[test]
    fn a_producer_whose_batches_were_cut_off_is_not_remembered() {
        let mut log = log(&[1, 1, 2]);
        log.cut(1);
        assert_eq!((log.newest_of(1), log.newest_of(2)), (Some(1), None));
    }
}
