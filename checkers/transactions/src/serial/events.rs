//! The events that have to be put in order, and what is known of that order.
//!
//! ```text
//!   serializable        one event a transaction
//!   snapshot isolation  two: S, when it took its snapshot, and C, when it committed; S before C
//!
//!   known    C(w) before S(r)    r read what w wrote
//!            C(a) before S(b)    a process did a before b (strong session)
//!            C(a) .. t .. S(b)   a was over before b began (strong, strict): by way of instants t
//! ```
//!
//! Where real time is not promised, it is mostly kept: it then serves as hints, edges that are
//! dropped when they are in the way.

use super::lists::Lists;
use super::problem::{NONE, Problem, count};
use super::{Beside, Isolation};
use checkers_core::nearly_sorted::NearlySorted;

/// Events, and which are known to come before which.
#[derive(Debug)]
pub(super) struct Events<'a> {
    pub(super) problem: &'a Problem,
    pub(super) isolation: Isolation,
    /// How many there are, instants included.
    pub(super) count: u32,
    pub(super) after: Lists,
    pub(super) before: Lists,
    /// For each transaction an instant before it and one after it, where there are some.
    pub(super) hints: Vec<[u32; 2]>,
}

impl<'a> Events<'a> {
    pub(super) fn new(problem: &'a Problem, isolation: Isolation) -> Self {
        let txns = count(problem.len());
        let mut events = Self {
            problem,
            isolation,
            count: txns * if isolation.snapshots { 2 } else { 1 },
            after: Lists::default(),
            before: Lists::default(),
            hints: match isolation.beside {
                Beside::Realtime => Vec::new(),
                _ => vec![[NONE; 2]; problem.len()],
            },
        };
        let mut known = Vec::new();
        for txn in 0..txns {
            if isolation.snapshots {
                known.push((events.begin(txn), events.commit(txn)));
            }
            let sources =
                problem.reads.of(txn).iter().map(|v| problem.versions[*v as usize].writer);
            let session = problem.before[txn as usize];
            let session = (isolation.beside == Beside::Sessions).then_some(session);
            for earlier in sources.chain(session).filter(|earlier| *earlier != NONE) {
                known.push((events.commit(earlier), events.begin(txn)));
            }
        }
        let came = problem.known.iter();
        known.extend(came.map(|(one, other)| (events.commit(*one), events.begin(*other))));
        if isolation.beside == Beside::Realtime || problem.is_timed {
            events.add_instants(&mut known);
        }
        events.after = Lists::grouped(events.count as usize, &known);
        events.before = Lists::reversed(events.count as usize, &known);
        events
    }

    /// Puts invocations and completions on a line of instants. Completions between which nothing
    /// was invoked share one.
    fn add_instants(&mut self, known: &mut Vec<(u32, u32)>) {
        let spans = &self.problem.spans;
        let mut places: Vec<(u32, bool, u32)> = Vec::with_capacity(2 * spans.len());
        for (txn, span) in (0..).zip(spans) {
            places.push((span.begin, false, txn));
            if span.end != NONE {
                places.push((span.end, true, txn));
            }
        }
        // What began at an unknown time began before everything else was over.
        places.sort_nearly_sorted();
        let is_fixed = self.isolation.beside == Beside::Realtime;
        let mut instant = self.count;
        self.count += 1;
        let mut is_used = false;
        for (_, ends, txn) in places {
            let (side, edge) = if !ends {
                is_used = true;
                (0, (instant, self.begin(txn)))
            } else {
                if is_used {
                    known.push((instant, self.count));
                    instant = self.count;
                    self.count += 1;
                    is_used = false;
                }
                (1, (self.commit(txn), instant))
            };
            if is_fixed {
                known.push(edge);
            } else {
                self.hints[txn as usize][side] = instant;
            }
        }
    }

    /// An order that agrees with what is known; it ends early if that goes round in a circle.
    pub(super) fn topological(&self) -> Vec<u32> {
        let leaders = |event| count(self.before.of(event).len());
        let mut open: Vec<u32> = (0..self.count).map(leaders).collect();
        let mut order: Vec<u32> =
            (0..self.count).filter(|event| open[*event as usize] == 0).collect();
        let mut next = 0;
        while let Some(event) = order.get(next).copied() {
            next += 1;
            for after in self.after.of(event) {
                open[*after as usize] -= 1;
                if open[*after as usize] == 0 {
                    order.push(*after);
                }
            }
        }
        order
    }

    /// When a transaction saw what it read.
    pub(super) fn begin(&self, txn: u32) -> u32 {
        if self.isolation.snapshots { 2 * txn } else { txn }
    }

    /// When others could see what it wrote.
    pub(super) fn commit(&self, txn: u32) -> u32 {
        if self.isolation.snapshots { 2 * txn + 1 } else { txn }
    }

    /// The transaction of an event; nothing for an instant.
    pub(super) fn txn(&self, event: u32) -> Option<u32> {
        let txn = if self.isolation.snapshots { event / 2 } else { event };
        (txn < count(self.problem.len())).then_some(txn)
    }

    pub(super) fn begins(&self, event: u32) -> bool {
        !self.isolation.snapshots || event.is_multiple_of(2)
    }

    pub(super) fn commits(&self, event: u32) -> bool {
        !self.isolation.snapshots || event % 2 == 1
    }
}

/// Something that can be true in at most two ways.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Choice {
    /// The first read a version of a key that the other one wrote, too: it did so after that read,
    /// or before the writer of that version.
    Read {
        /// Who read it.
        reader: u32,
        /// What was read.
        version: u32,
        /// What the other one wrote.
        other: u32,
    },
    /// Two wrote the same key: under snapshot isolation one committed before the other began.
    Overlap {
        /// What one of them wrote.
        version: u32,
        /// What the other one wrote.
        other: u32,
    },
}

impl Choice {
    /// The ways, each as what comes before what.
    pub(super) fn ways(self, events: &Events<'_>) -> Vec<(u32, u32)> {
        let writer = |version: u32| events.problem.versions[version as usize].writer;
        match self {
            Self::Read { reader, version, other } => {
                let other = events.commit(writer(other));
                let first = (events.begin(reader), other);
                match writer(version) {
                    NONE => vec![first],
                    writer => vec![first, (other, events.begin(writer))],
                }
            }
            Self::Overlap { version, other } => {
                let (one, other) = (writer(version), writer(other));
                vec![
                    (events.commit(one), events.begin(other)),
                    (events.commit(other), events.begin(one)),
                ]
            }
        }
    }
}
