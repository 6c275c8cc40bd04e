//! The `counter` workload: numbers are added to many counters, each used for a while, and read.
//!
//! What is added to one counter is always the same number, which some counters go down by. So a sum
//! says how many additions took effect, and that is judged exactly and at once. With different
//! numbers a sum would have many explanations as soon as some answers are lost, and looking through
//! them takes for ever.

use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::keyed::Keyed;
use crate::keys::KeyUse;
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers::invariants::{Invariant, Options};
use checkers_core::history::{Datum, Op};
use checkers_linearizable::Object;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// The greatest number that is added.
const STEP_MAX: u64 = 100;

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "adds to and reads a rotating set of counters; then a final read of each",
    functions: &["add", "read"],
    looks: &["read"],
    checkers: &["linearizable", "counter"],
    options: &[
        WorkloadOption::KEYS,
        WorkloadOption::OPS_PER_KEY,
        WorkloadOption::DISTRIBUTION,
        WorkloadOption {
            name: "deltas",
            takes: "any, positive",
            default: "any",
            about: "The values to add; use positive for a grow-only counter.",
        },
    ],
    questions: |_| {
        vec![
            Question::Linearizable(Object::Counter),
            Question::Invariant(Invariant::Counter, Options::default()),
        ]
    },
    ..Workload::new("counter", Interface::Counter, build)
};

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let may_fall = match settings.option("deltas") {
        None | Some("any") => true,
        Some("positive") => false,
        Some(_) => {
            return Err(SettingsError::Option { name: "deltas", expected: "any or positive" });
        }
    };
    let stream = seed.stream("workload counter");
    let operations =
        Keyed::new(may_fall, KeyUse::of(settings), stream, op).with_distribution(settings)?;
    Ok(settings.phases(operations, FinalReads::new(FinalReadsOptions::default()), seed))
}

/// The next operation on a counter that goes by this number; nothing if it was not drawn yet.
fn op(may_fall: &bool, key: i64, step: &mut Option<i64>, stream: &mut Stream) -> Op {
    let step = *step.get_or_insert_with(|| {
        let number = stream.between(1, STEP_MAX) as i64;
        if stream.below(4) == 0 && *may_fall { -number } else { number }
    });
    if stream.below(2) == 0 {
        return Op { f: "read", key: Some(key), value: Datum::Nil };
    }
    Op { f: "add", key: Some(key), value: Datum::Int(step) }
}
