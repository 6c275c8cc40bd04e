//! The `set` workload: elements are added to many sets, each used for a while, and read.
//!
//! Every element is added once. So a read that misses one which was acknowledged before is wrong,
//! whatever else happened.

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

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "adds elements to sets and reads them, rotating keys; then a final read of each",
    functions: &["add", "read"],
    looks: &["read"],
    checkers: &["linearizable", "set-full"],
    options: &[WorkloadOption::KEYS, WorkloadOption::OPS_PER_KEY, WorkloadOption::DISTRIBUTION],
    questions: |_| {
        let options = Options { linearizable: true, ..Options::default() };
        vec![Question::Linearizable(Object::Set), Question::Invariant(Invariant::SetFull, options)]
    },
    ..Workload::new("set", Interface::Set, build)
};

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let operations = Keyed::new((), KeyUse::of(settings), seed.stream("workload set"), op)
        .with_distribution(settings)?;
    Ok(settings.phases(operations, FinalReads::new(FinalReadsOptions::default()), seed))
}

fn op(_: &(), key: i64, last: &mut i64, stream: &mut Stream) -> Op {
    if stream.below(2) == 0 {
        return Op { f: "read", key: Some(key), value: Datum::Nil };
    }
    *last += 1;
    Op { f: "add", key: Some(key), value: Datum::Int(*last) }
}
