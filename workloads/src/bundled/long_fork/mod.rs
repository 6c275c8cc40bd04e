//! The `long-fork` workload: registers in groups, each written once, and reads of whole groups.
//! Two reads that see two writes in different orders are a fork.
//!
//! Only reads that come while a group is being written can show one. So a group is used for a few
//! operations, and then the next one takes its place.

use crate::keyed::Keyed;
use crate::keys::KeyUse;
use crate::question::Question;
use crate::txns;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers::invariants::{Invariant, Options};
use checkers_core::history::Op;
use targets_bundled::catalogue::Interface;
use targets_core::interfaces::txn::{self, Micro};
use targets_core::seed::{Seed, Stream};

/// How many registers a group has.
const GROUP: i64 = 3;

/// The fewest and the most operations on a group.
const OPS_PER_GROUP: (u32, u32) = (10, 20);

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "writes registers once and reads them in groups; then a final read of every group",
    functions: &["txn"],
    looks: &["txn"],
    checkers: &["long-fork"],
    options: &[WorkloadOption::KEYS],
    questions: |_| {
        let options = Options { group_size: Some(GROUP as u32), ..Options::default() };
        vec![Question::Invariant(Invariant::LongFork, options)]
    },
    ..Workload::new("long-fork", Interface::Txn, build)
};

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let (ops_min, ops_max) = OPS_PER_GROUP;
    let usage = KeyUse { ops_min, ops_max, ..KeyUse::of(settings) };
    let operations = Keyed::new((), usage, seed.stream("workload long-fork"), op);
    let final_reads = txns::final_reads(|key| read(key / GROUP));
    Ok(settings.phases(operations, final_reads, seed))
}

/// The next operation on a group of which so many registers were written.
fn op(_: &(), group: i64, written: &mut i64, stream: &mut Stream) -> Op {
    if *written == GROUP || stream.below(3) > 0 {
        return read(group);
    }
    *written += 1;
    txn::op([Micro::Write(group * GROUP + *written - 1, 1)])
}

fn read(group: i64) -> Op {
    txn::op((0..GROUP).map(|place| Micro::Read(group * GROUP + place)))
}
