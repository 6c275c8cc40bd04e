//! Transactions on a few keys at a time: the main phase of workloads that look for anomalies.
//!
//! Half of the steps read, the others write a number that is written to that key once: a counter.
//! So whoever sees a value knows which transaction it is of.

use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::generator::{Context, Generator, Next, Rotation, Update};
use crate::keys::{KeyUse, Keys};
use crate::workload::{Phases, Settings, SettingsError};
use checkers_core::history::Op;
use targets_core::interfaces::Interface;
use targets_core::interfaces::txn::{self, Micro};
use targets_core::seed::{Seed, Stream};

/// The most steps of a transaction. Anomalies need two; more only make evidence longer.
const STEPS_MAX: u64 = 4;

/// The phases of a workload whose transactions write in this way: a key and a value.
pub fn phases(
    settings: &Settings,
    seed: Seed,
    write: fn(i64, i64) -> Micro,
) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let mut stream = seed.stream("workload txns");
    let keys = Keys::new(KeyUse::of(settings), &mut stream).with_distribution(settings)?;
    // A list keeps every element by itself.
    let overwrites = matches!(write(0, 0), Micro::Write(..));
    let keys = if overwrites { keys.with_write_once_keys(settings) } else { keys };
    let txns = Txns { stream, keys, turn: Rotation::default(), write };
    let reads = final_reads(|key| txn::op([Micro::Read(key)]));
    Ok(settings.phases(txns, reads, seed))
}

/// Final reads of all keys that stand in transactions.
pub fn final_reads(look: fn(i64) -> Op) -> FinalReads {
    let used = |op: &Op| {
        let keys = Interface::Txn.keys(op.key, &op.value.to_json());
        keys.into_iter().max().map_or(0, |key| key + 1)
    };
    FinalReads::new(FinalReadsOptions::default()).of(used).looking(look)
}

/// Never done: limit it.
#[derive(Clone, Debug)]
struct Txns {
    stream: Stream,
    /// The last value that was written to each key.
    keys: Keys<i64>,
    turn: Rotation,
    write: fn(i64, i64) -> Micro,
}

impl Generator for Txns {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(thread) = self.turn.take(context.free) else {
            return Next::Pending;
        };
        if let Some(key) = self.keys.next_write_once_key() {
            return Next::Op { thread, op: txn::op([(self.write)(key, 1)]) };
        }
        let (write, steps) = (self.write, self.stream.between(1, STEPS_MAX));
        let step = |key, last: &mut i64, stream: &mut Stream| {
            if stream.below(2) == 0 {
                return Micro::Read(key);
            }
            *last += 1;
            write(key, *last)
        };
        let steps = (0..steps).map(|_| self.keys.with_any(&mut self.stream, step));
        Next::Op { thread, op: txn::op(steps) }
    }

    fn update(&mut self, _context: &Context<'_>, _update: &Update<'_>) {}
}
