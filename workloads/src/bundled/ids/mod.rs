//! The `ids` workload: everybody asks for numbers that nobody else is given.

use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::generator::repeat;
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload};
use checkers::invariants::{Invariant, Options};
use checkers_core::history::{Datum, Op};
use targets_bundled::catalogue::Interface;
use targets_core::seed::Seed;

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "generates unique ids; then some more after the faults are healed",
    functions: &["generate"],
    looks: &["generate"],
    checkers: &["unique-ids"],
    questions: |_| vec![Question::Invariant(Invariant::UniqueIds, Options::default())],
    ..Workload::new("ids", Interface::Ids, build)
};

/// So many ids are asked for in the end: whoever forgot during the last fault what it had given
/// away gives it again. Several nodes are asked.
const FINAL_IDS: i64 = 50;

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let final_reads =
        FinalReads::new(FinalReadsOptions::default()).of(|_| FINAL_IDS).looking(|_| generate());
    Ok(settings.phases(repeat(generate()), final_reads, seed))
}

fn generate() -> Op {
    Op { f: "generate", key: None, value: Datum::Nil }
}
