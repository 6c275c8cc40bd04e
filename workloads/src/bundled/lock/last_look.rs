//! The end of a run: every lock is acquired once more, and then what they guard is read.

use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::generator::{Context, Generator, Next, Update};
use checkers_core::history::{Datum, Op};

/// The generator of the last phase. A lock that somebody had is asked for until its time is over.
#[derive(Clone, Debug)]
pub(super) struct LastLook {
    acquires: FinalReads,
    reads: FinalReads,
}

impl LastLook {
    pub(super) fn new() -> Self {
        let options = FinalReadsOptions::default();
        Self {
            acquires: FinalReads::new(options).looking(acquire),
            reads: FinalReads::new(options),
        }
    }
}

/// Each lock is asked for under a number of its own, which no client of the main phase has.
fn acquire(lock: i64) -> Op {
    Op { f: "acquire", key: Some(lock), value: Datum::Int(-1 - lock) }
}

impl Generator for LastLook {
    fn next(&mut self, context: &Context<'_>) -> Next {
        match self.acquires.next(context) {
            Next::Done => self.reads.next(context),
            next => next,
        }
    }

    fn update(&mut self, context: &Context<'_>, update: &Update<'_>) {
        self.acquires.update(context, update);
        self.reads.update(context, update);
    }
}
