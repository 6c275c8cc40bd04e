//! Whether a history says enough for what is asked of it: without invocations nobody knows when
//! operations began.

use checkers::invariants::Invariant;
use checkers_core::history::import::Remark;
use checkers_core::history::jsonl::Reading;
use checkers_transactions::lattice::Model;
use harness_config::exit::Failure;
use harness_run::verdict::judge::{ObjectQuestion, Promise, TxnQuestion};
use std::path::Path;

/// What hangs on when operations began, and a promise that does not.
#[derive(Clone, Copy)]
pub(super) struct RealTime {
    promise: &'static str,
    instead: &'static str,
}

/// Refuses a history without invocations for a question of real time.
pub(super) fn invocations(
    real_time: Option<RealTime>,
    file: &Path,
    reading: &Reading,
) -> Result<(), Failure> {
    invocations_by_remarks(real_time, &reading.remarks, file, reading.line(0))
}

/// The same for a stream.
pub(super) fn invocations_by_remarks(
    real_time: Option<RealTime>,
    remarks: &[Remark],
    file: &Path,
    line: usize,
) -> Result<(), Failure> {
    let Some(RealTime { promise, instead }) = real_time else { return Ok(()) };
    if !remarks.contains(&Remark::NoInvocation) {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "{}:{line}: the history has no invocations, but {promise} depends on when operations \
         began\nrecord invocations too, or check a weaker model: {instead}",
        file.display()
    )))
}

pub(super) const LINEARIZABILITY: RealTime =
    RealTime { promise: "linearizability", instead: "--consistency sequential, for registers" };

pub(super) fn of_object(question: &ObjectQuestion) -> Option<RealTime> {
    (question.promise == Promise::Linearizable).then_some(LINEARIZABILITY)
}

pub(super) fn of_transactions(question: &TxnQuestion) -> Option<RealTime> {
    let strict = |name: &&str| {
        *name == "linearizable"
            || name.starts_with("strong-") && !name.starts_with("strong-session")
    };
    let promise = question.options.models.iter().map(Model::name).find(strict)?;
    Some(RealTime { promise, instead: "--consistency serializable" })
}

pub(super) fn of_invariant(invariant: Invariant) -> Option<RealTime> {
    let instead =
        "bank, long-fork, set, unique-ids, total-queue and atomic-commit do not need them";
    match invariant {
        Invariant::Bank
        | Invariant::LongFork
        | Invariant::Set
        | Invariant::UniqueIds
        | Invariant::TotalQueue
        | Invariant::AtomicCommit => None,
        _ => Some(RealTime { promise: "this invariant", instead }),
    }
}
