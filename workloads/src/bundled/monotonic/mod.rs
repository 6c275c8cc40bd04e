//! The `monotonic` workload: registers that only grow, by compare-and-set, and reads that must
//! never see less than was seen before.
//!
//! ```text
//!   write 1 (once)   cas 1 -> 2   cas 2 -> 3   cas 2 -> 3 fails   cas 3 -> 4 ...
//! ```
//!
//! The first value of a key is written by one operation. Nobody knows when a write takes effect
//! whose answer was lost, so it is never written again: a second one could take the register back.

use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::keyed::Keyed;
use crate::keys::KeyUse;
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers::invariants::{Invariant, Options};
use checkers_core::history::{Datum, Op};
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "increases and reads a rotating set of registers; then a final read of each",
    functions: &["read", "write", "cas"],
    looks: &["read"],
    checkers: &["monotonic"],
    options: &[WorkloadOption::KEYS, WorkloadOption::OPS_PER_KEY, WorkloadOption::DISTRIBUTION],
    questions: |_| vec![Question::Invariant(Invariant::Monotonic, Options::default())],
    ..Workload::new("monotonic", Interface::Kv, build)
};

/// What is known of a register.
#[derive(Clone, Debug, Default)]
struct Known {
    begun: bool,
    /// The greatest value that was seen.
    value: Option<i64>,
}

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let operations = Keyed::new((), KeyUse::of(settings), seed.stream("workload monotonic"), op)
        .with_distribution(settings)?
        .with_write_once_keys(settings);
    let final_reads = FinalReads::new(FinalReadsOptions::default());
    Ok(settings.phases(operations.learning(learn), final_reads, seed))
}

fn op(_: &(), key: i64, known: &mut Known, stream: &mut Stream) -> Op {
    let key = Some(key);
    if !known.begun {
        known.begun = true;
        return Op { f: "write", key, value: Datum::Int(1) };
    }
    match known.value {
        Some(value) if stream.below(2) == 0 => {
            Op { f: "cas", key, value: Datum::Pair(value, value + 1) }
        }
        _ => Op { f: "read", key, value: Datum::Nil },
    }
}

fn learn(known: &mut Known, op: &Op, result: &Datum) {
    let value = match (&op.value, result) {
        (Datum::Pair(_, value) | Datum::Int(value), _) | (_, Datum::Int(value)) => *value,
        _ => return,
    };
    known.value = known.value.max(Some(value));
}
