//! The `broadcast` workload: each message is given to one node, and in the end every node is asked
//! which messages it has.
//!
//! A read lists all messages so far. So reads become rarer as the run goes on, and the history
//! grows in proportion to the messages.

use crate::generator::{Context, Generator, GeneratorExt, Next, Rotation, repeat};
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload};
use checkers::invariants::{Invariant, Options};
use checkers_core::history::{Datum, Op};
use std::time::Duration;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "broadcasts each message through one node; then reads the messages of every node",
    functions: &["broadcast", "read"],
    looks: &["read"],
    checkers: &["broadcast"],
    questions: |_| vec![Question::Invariant(Invariant::Broadcast, Options::default())],
    ..Workload::new("broadcast", Interface::Broadcast, build)
};

/// The rate is lowered so that a run has about so many messages at most: one answer holds them all.
const MESSAGES_MAX: u64 = 50_000;

/// About so many messages are read in the main phase for each one that is broadcast.
const READ_PER_MESSAGE: u64 = 32;

/// Final reads for each node. Clients that choose at random miss a node once in some hundred runs.
const FINAL_READS_PER_NODE: u64 = 8;

/// The final reads are spread, so that every client has its turn.
const FINAL_READ_EVERY: Duration = Duration::from_millis(15);

const READ: Op = Op { f: "read", key: None, value: Datum::Nil };

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let rate_max = (MESSAGES_MAX * 1000 / settings.main_phase_ms).max(1) as u32;
    let rate_per_s = Some(settings.rate_per_s.unwrap_or(rate_max).min(rate_max));
    let stream = seed.stream("workload broadcast");
    let messages = Messages { stream, last: 0, turn: Rotation::default() };
    let reads = FINAL_READS_PER_NODE * u64::from(settings.nodes);
    let final_reads = repeat(READ).delay(FINAL_READ_EVERY).limit(reads);
    Ok(Settings { rate_per_s, ..settings.clone() }.phases(messages, final_reads, seed))
}

/// The generator of the main phase. Never done: limit it.
#[derive(Clone, Debug)]
struct Messages {
    stream: Stream,
    last: u64,
    turn: Rotation,
}

impl Generator for Messages {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(thread) = self.turn.take(context.free) else {
            return Next::Pending;
        };
        if self.stream.below(2 + self.last / READ_PER_MESSAGE) == 0 {
            return Next::Op { thread, op: READ };
        }
        self.last += 1;
        let value = Datum::Int(self.last as i64);
        Next::Op { thread, op: Op { f: "broadcast", key: None, value } }
    }
}
