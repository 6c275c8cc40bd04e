//! The `exactly-once` workload: transactions consume records as one group and send new ones to
//! several keys, as a stream processor does. Now and then a key is read whole, and in the end each.
//!
//! Every value is sent to its key once, so whoever sees it knows which transaction it is of.

use crate::final_rounds::FinalRounds;
use crate::generator::{Context, Generator, Next, Rotation};
use crate::keys::{KeyUse, Keys};
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers::invariants::check_exactly_once;
use targets_bundled::catalogue::Interface;
use targets_core::interfaces::topic::TopicRequest;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "transactions that consume records as one group and produce others; then a final read \
            of every key",
    functions: &["txn", "poll"],
    looks: &["poll"],
    checkers: &["exactly-once"],
    options: &[WorkloadOption::KEYS, WorkloadOption::OPS_PER_KEY, WorkloadOption::DISTRIBUTION],
    questions: |_| vec![Question::Own(|claim, history, _| check_exactly_once(claim, history))],
    ..Workload::new("exactly-once", Interface::Topic, build)
};

/// The most sends of a transaction. It takes two to tear one; more only make evidence longer.
const SENDS_MAX: u64 = 3;

/// One operation of so many reads a whole key.
const READ_ONCE_IN: u64 = 12;

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let mut stream = seed.stream("workload exactly-once");
    let keys = Keys::new(KeyUse::of(settings), &mut stream).with_distribution(settings)?;
    let processors = Processors { stream, keys, turn: Rotation::default() };
    let read = |key| TopicRequest::Read { key }.op();
    Ok(match settings.keeps_evidence() {
        true => {
            settings.phases(processors, FinalRounds::new(settings, read).of_transactions(), seed)
        }
        false => settings.phases(processors, crate::txns::final_reads(read), seed),
    })
}

/// The generator of the main phase. Never done: limit it.
#[derive(Clone, Debug)]
struct Processors {
    stream: Stream,
    /// The last value that was sent to each key.
    keys: Keys<i64>,
    turn: Rotation,
}

impl Processors {
    fn request(&mut self) -> TopicRequest {
        let Self { stream, keys, .. } = self;
        if stream.below(READ_ONCE_IN) == 0 {
            return TopicRequest::Read { key: keys.with_any(stream, |key, _, _| key) };
        }
        let polls = stream.below(2) == 0;
        let send = |key, last: &mut i64, _: &mut Stream| {
            *last += 1;
            (key, *last)
        };
        let count = stream.between(u64::from(!polls), SENDS_MAX);
        let sends = (0..count).map(|_| keys.with_any(stream, send)).collect();
        TopicRequest::Txn { polls, sends }
    }
}

impl Generator for Processors {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(thread) = self.turn.take(context.free) else {
            return Next::Pending;
        };
        Next::Op { thread, op: self.request().op() }
    }
}
