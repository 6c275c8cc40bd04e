//! Frontiers, driven by a stream: they want an operation's result when the operation begins, so
//! events wait until all that began before them has ended.
//!
//! ```text
//!   queue   invoke a   invoke b   complete b   invoke c      a is open: nothing moves
//!           complete a: everything up to the invocation of c goes to the frontier of its part
//! ```
//!
//! The queue holds as many events as come while the longest operation is open.

use super::super::engine::Limits;
use super::super::frontier::{Exhausted, Frontier};
use super::shelf::Shelf;
use std::collections::VecDeque;

/// Configurations that a frontier may look at in any case, and for each operation that has ended:
/// a stream that is judged more slowly than it comes is of no use to a run that is going on.
const CONFIGURATIONS_MIN: u64 = 1_000_000;
const CONFIGURATIONS_PER_OP: u64 = 1_000;

/// An operation in the queue.
#[derive(Clone, Copy, Debug)]
enum Waiting {
    /// It has not ended.
    Open,
    /// It has, and this is what is known of it.
    Ended(End),
    /// The frontier of its part has it, in this slot.
    Placed { ret: u32, part: u32, slot: u32 },
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Invoke(u32),
    Complete(u32),
}

/// What is known of an operation when it has ended; what it did is on the shelf.
#[derive(Clone, Copy, Debug)]
pub(super) enum End {
    /// It happened in this part, and returned at this event.
    Happened {
        /// The event.
        ret: u32,
        /// The part's number; they count from zero.
        part: u32,
    },
    /// It may have happened in this part.
    Maybe {
        /// The part's number.
        part: u32,
    },
    /// It says nothing.
    Void,
}

/// Why no more events are taken.
#[derive(Debug)]
pub(super) enum Stuck {
    /// No order explains the events of a part up to the return of this operation.
    Dead {
        /// What the operation is called.
        tag: u32,
        /// The event of its return.
        ret: u32,
        /// The part.
        part: u32,
    },
    /// The limits did not suffice.
    Exhausted,
}

/// Frontiers behind a queue.
#[derive(Debug, Default)]
pub(super) struct Lag {
    queue: VecDeque<Step>,
    ops: Vec<Waiting>,
    free: Vec<u32>,
    /// By part.
    frontiers: Vec<Frontier>,
    frontier_bytes: u64,
    ended: u64,
}

impl Lag {
    /// An operation begins; gives what it is called here and on the shelf until it ends.
    pub(super) fn invoke(&mut self) -> u32 {
        let tag = self.free.pop().unwrap_or(self.ops.len() as u32);
        if tag as usize == self.ops.len() {
            self.ops.push(Waiting::Open);
        }
        self.ops[tag as usize] = Waiting::Open;
        self.queue.push_back(Step::Invoke(tag));
        tag
    }

    /// An operation ends. Nothing is judged before [`Lag::advance`].
    pub(super) fn end(&mut self, tag: u32, end: End) {
        if let End::Happened { .. } = end {
            self.queue.push_back(Step::Complete(tag));
        }
        self.ops[tag as usize] = Waiting::Ended(end);
        self.ended += 1;
    }

    /// Judges what can be judged, and holds at most so many bytes.
    ///
    /// # Errors
    /// When that is the end.
    pub(super) fn advance(&mut self, shelf: &mut dyn Shelf, bytes_max: u64) -> Result<(), Stuck> {
        while let Some(&(Step::Invoke(tag) | Step::Complete(tag))) = self.queue.front() {
            match std::mem::replace(&mut self.ops[tag as usize], Waiting::Open) {
                Waiting::Open => return Ok(()),
                Waiting::Ended(End::Happened { ret, part }) => {
                    let slot = self.frontier(shelf, part).invoke(shelf, tag, ret);
                    self.ops[tag as usize] = Waiting::Placed { ret, part, slot };
                }
                Waiting::Ended(End::Maybe { part }) => {
                    self.frontier(shelf, part).optional(shelf, tag);
                    self.free.push(tag);
                }
                Waiting::Ended(End::Void) => self.free.push(tag),
                Waiting::Placed { ret, part, slot } => {
                    self.free.push(tag);
                    if !self.complete(shelf, part, slot, bytes_max)? {
                        return Err(Stuck::Dead { tag, ret, part });
                    }
                }
            }
            self.queue.pop_front();
        }
        Ok(())
    }

    /// Whether any order is left.
    fn complete(
        &mut self,
        shelf: &mut dyn Shelf,
        part: u32,
        slot: u32,
        bytes_max: u64,
    ) -> Result<bool, Stuck> {
        let configurations_max = CONFIGURATIONS_MIN + CONFIGURATIONS_PER_OP * self.ended;
        let frontier_bytes = self.frontier_bytes;
        let frontier = self.frontier(shelf, part);
        let others = frontier_bytes.saturating_sub(frontier.bytes());
        let bytes_max = bytes_max.saturating_sub(others);
        let limits = Limits { configurations_max, bytes_max, stop: None, order: false };
        frontier.complete(shelf, slot, &limits).map_err(|Exhausted| Stuck::Exhausted)?;
        let (alive, bytes) = (!frontier.is_dead(), frontier.bytes());
        self.frontier_bytes = others + bytes;
        Ok(alive)
    }

    /// The frontier of a part, whose numbers the shelf now speaks of.
    fn frontier(&mut self, shelf: &mut dyn Shelf, part: u32) -> &mut Frontier {
        while part as usize >= self.frontiers.len() {
            shelf.select(self.frontiers.len());
            self.frontiers.push(Frontier::new(&shelf.begin(), false));
        }
        shelf.select(part as usize);
        &mut self.frontiers[part as usize]
    }

    /// The bytes that are held, without those of the shelf.
    pub(super) fn bytes(&self) -> u64 {
        let queue = self.queue.capacity() * size_of::<Step>();
        let ops = self.ops.capacity() * (size_of::<Waiting>() + size_of::<u32>());
        self.frontier_bytes + (queue + ops) as u64
    }
}
