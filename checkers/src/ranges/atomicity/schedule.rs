//! An order of operations in which each takes effect as late as its interval and some constraints
//! allow. So an indeterminate operation is out of the way until a read needs it.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

/// Leaves room for every operation between two events.
const INSTANT_BITS: u32 = 30;

/// An operation, and one that it has to precede.
pub(super) type Pair = (usize, usize);
/// An instant, and the operation itself to break ties.
pub(super) type Position = (u64, usize);

struct Constraint {
    pair: Pair,
    /// The length of the undo log before it was added.
    log_length: usize,
}

#[derive(Clone, Copy)]
struct Deadline {
    instant: u64,
    /// The constraint that has set it, unless it is the end of the operation.
    cause: Option<usize>,
}

pub(super) struct Schedule {
    starts: Vec<u64>,
    deadlines: Vec<Deadline>,
    constraints: Vec<Constraint>,
    /// For each operation, the constraints that put another one before it.
    predecessors: Vec<Vec<usize>>,
    undo_log: Vec<(usize, Deadline)>,
    moved: Vec<usize>,
}

impl Schedule {
    /// Each operation takes effect between two events.
    pub(super) fn new(intervals: impl Iterator<Item = Range<usize>>) -> Self {
        let instant = |event: usize| (event as u64) << INSTANT_BITS;
        let (starts, deadlines): (Vec<_>, _) = intervals
            .map(|it| (instant(it.start), Deadline { instant: instant(it.end), cause: None }))
            .unzip();
        let (constraints, undo_log, moved) = Default::default();
        let predecessors = vec![Vec::new(); starts.len()];
        Self { starts, deadlines, constraints, predecessors, undo_log, moved }
    }

    pub(super) fn position(&self, op: usize) -> Position {
        (self.deadlines[op].instant, op)
    }

    pub(super) fn has(&self, (first, second): Pair) -> bool {
        self.position(first) < self.position(second)
    }

    /// Constraints are numbered in the order in which they were added.
    pub(super) fn constraint(&self, number: usize) -> Pair {
        self.constraints[number].pair
    }

    /// An operation that may have moved since it was last returned.
    pub(super) fn next_moved(&mut self) -> Option<usize> {
        self.moved.pop()
    }

    /// Whether the pair could be added. If not, `conflict` gets the constraints that prevent it.
    pub(super) fn allows(&mut self, pair: Pair, conflict: &mut BTreeSet<usize>) -> bool {
        let (next, moves) = (self.constraints.len(), self.moved.len());
        let failed = self.propagate(pair);
        if let Some(failed) = failed {
            conflict.extend(self.path_from(failed).filter(|it| *it != next));
        }
        self.truncate(next);
        self.moved.truncate(moves);
        failed.is_none()
    }

    pub(super) fn add(&mut self, pair: Pair) {
        assert!(self.propagate(pair).is_none(), "the caller has checked that it is allowed");
    }

    /// Adds a pair and moves operations to earlier instants, until a constraint cannot hold.
    fn propagate(&mut self, pair: Pair) -> Option<usize> {
        let mut due = VecDeque::from([self.constraints.len()]);
        self.predecessors[pair.1].push(self.constraints.len());
        self.constraints.push(Constraint { pair, log_length: self.undo_log.len() });
        while let Some(cause) = due.pop_front() {
            let (first, second) = self.constraints[cause].pair;
            let instant = self.deadlines[second].instant - 1;
            if self.deadlines[first].instant <= instant {
                continue;
            } else if first == pair.1 || instant <= self.starts[first] {
                return Some(cause);
            }
            self.undo_log.push((first, self.deadlines[first]));
            self.deadlines[first] = Deadline { instant, cause: Some(cause) };
            self.moved.push(first);
            due.extend(&self.predecessors[first]);
        }
        None
    }

    /// Follows the constraints around their cycle, or up to the operation that ends too early.
    fn path_from(&self, failed: usize) -> impl Iterator<Item = usize> {
        let mut visited = BTreeSet::from([self.constraint(failed).0]);
        std::iter::successors(Some(failed), move |number| {
            let later = self.constraint(*number).1;
            self.deadlines[later].cause.filter(|_| visited.insert(later))
        })
    }

    pub(super) fn truncate(&mut self, length: usize) {
        for constraint in self.constraints.drain(length..).rev() {
            self.predecessors[constraint.pair.1].pop();
            for (op, deadline) in self.undo_log.drain(constraint.log_length..).rev() {
                self.deadlines[op] = deadline;
                self.moved.push(op);
            }
        }
    }
}
