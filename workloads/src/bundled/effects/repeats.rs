//! Further submissions of the same value, which an idempotent service has to ignore.
//!
//! A retry follows its predecessor, so retries alone never test a race between equal requests.

use crate::generator::{BoxGenerator, Context, Generator, Next, ThreadId, Update};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::service::effects::SUBMIT;
use std::collections::{BTreeSet, VecDeque};
use targets_core::seed::Stream;

/// Sends some operations twice at once, and some again after their acknowledgement.
#[derive(Debug)]
pub(super) struct Repeating {
    operations: BoxGenerator,
    percent: u64,
    stream: Stream,
    due: VecDeque<Op>,
    /// The threads that run a repeat, which is not repeated in its turn.
    repeating: BTreeSet<ThreadId>,
}

impl Repeating {
    pub(super) fn new(operations: BoxGenerator, percent: u64, stream: Stream) -> Self {
        Self { operations, percent, stream, due: VecDeque::new(), repeating: BTreeSet::new() }
    }

    fn repeat_by_chance(&mut self, op: &Op) {
        if self.stream.below(100) < self.percent {
            self.due.push_back(op.clone());
        }
    }
}

impl Generator for Repeating {
    fn next(&mut self, context: &Context<'_>) -> Next {
        // A thread keeps to one node, so a random one reaches the same node or another.
        if !self.due.is_empty()
            && let Some(&thread) = self.stream.pick(context.free)
            && let Some(op) = self.due.pop_front()
        {
            self.repeating.insert(thread);
            return Next::Op { thread, op };
        }
        let next = self.operations.next(context);
        if let Next::Op { op, .. } = &next {
            self.repeat_by_chance(op);
        }
        next
    }

    fn update(&mut self, context: &Context<'_>, update: &Update<'_>) {
        if let Update::Completed { thread, op, outcome } = update
            && !self.repeating.remove(thread)
            && matches!(outcome, Outcome::Ok(_))
        {
            self.repeat_by_chance(op);
        }
        self.operations.update(context, update);
    }
}

/// Submits each value that is still indeterminate once more, after the faults are healed.
#[derive(Debug, Default)]
pub(super) struct Unanswered {
    indeterminate: BTreeSet<i64>,
    /// Those that were acknowledged, or have had this last attempt.
    settled: BTreeSet<i64>,
}

impl Generator for Unanswered {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(&value) = self.indeterminate.first() else { return Next::Done };
        let Some(&thread) = context.free.first() else { return Next::Pending };
        self.indeterminate.remove(&value);
        self.settled.insert(value);
        Next::Op { thread, op: Op { f: SUBMIT, key: None, value: Datum::Int(value) } }
    }

    fn update(&mut self, _: &Context<'_>, update: &Update<'_>) {
        let Update::Completed { op: Op { value: Datum::Int(value), .. }, outcome, .. } = update
        else {
            return;
        };
        match outcome {
            Outcome::Ok(_) => {
                self.indeterminate.remove(value);
                self.settled.insert(*value);
            }
            Outcome::Info(_) if !self.settled.contains(value) => {
                self.indeterminate.insert(*value);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::generator::{GeneratorExt, ops};
    use targets_core::seed::Seed;

    const IDLE: Context<'_> = Context { now_ns: 0, free: &[0, 1], threads: &[0, 1] };

    fn submit(value: i64) -> Op {
        Op { f: SUBMIT, key: None, value: Datum::Int(value) }
    }

    fn complete(generator: &mut impl Generator, thread: ThreadId, value: i64, outcome: &Outcome) {
        generator.update(&IDLE, &Update::Completed { thread, op: &submit(value), outcome });
    }

    #[test]
    fn a_request_is_repeated_beside_itself_and_after_its_acknowledgement() {
        let mut repeating = Repeating::new(ops([submit(7)]).boxed(), 100, Seed(1).stream("test"));
        let ok = Outcome::Ok(Datum::Nil);
        for thread in [0, 1] {
            let next = repeating.next(&Context { free: &[thread], ..IDLE });
            assert_eq!(next, Next::Op { thread, op: submit(7) });
        }
        complete(&mut repeating, 1, 7, &ok);
        assert_eq!(repeating.next(&IDLE), Next::Done);
        complete(&mut repeating, 0, 7, &ok);
        assert!(matches!(repeating.next(&IDLE), Next::Op { op, .. } if op == submit(7)));
    }

    #[test]
    fn only_an_indeterminate_value_is_submitted_after_healing_and_only_once() {
        let (ok, info) = (Outcome::Ok(Datum::Nil), Outcome::Info("timeout".into()));
        let (mut unanswered, fail) = (Unanswered::default(), Outcome::Fail("refused".into()));
        for (value, outcome) in [(1, &ok), (1, &info), (2, &info), (2, &ok), (3, &fail), (4, &info)]
        {
            complete(&mut unanswered, 0, value, outcome);
        }
        assert_eq!(unanswered.next(&IDLE), Next::Op { thread: 0, op: submit(4) });
        complete(&mut unanswered, 0, 4, &info);
        assert_eq!(unanswered.next(&IDLE), Next::Done);
    }
}
