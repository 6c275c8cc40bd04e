//! Transactions: which isolation anomalies a history has, and which consistency models that breaks.
//!
//! ```text
//!   events --> collect --> Table --> append | register | predicate --> findings + Edges
//!                            \--> order (process, real time) ----------------/
//!                                                  Graph --> cycles --> lattice --> verdict
//!                                                      \--> prove (replay)
//! ```
//!
//! The method is Elle's (Kingsbury and Alvaro, VLDB 2020): dependencies are inferred from values
//! that say who wrote them, and anomalies are cycles whose edges say what they are (Adya 1999).
//! Beyond it: reads of values that nobody wrote are an anomaly of their own, undecided writes
//! count, and a promise that is kept is proved where it can be, by replaying an order.

#![allow(missing_docs, reason = "for items that are not public API")]

// What is hidden from the documentation is public for tests and benchmarks alone.
pub mod append;
pub mod assessment;
pub mod atom;
pub mod collect;
mod consequences;
pub mod cycles;
mod dependencies;
pub mod explain;
mod facts;
pub mod finding;
pub mod graph;
mod kinds;
pub mod lattice;
mod may_hold;
pub mod options;
pub mod order;
mod own_writes;
pub mod predicate;
mod promises;
pub mod prove;
pub mod read;
pub mod register;
pub mod report;
mod retyped;
mod serial;
mod sets;
pub mod table;
mod tally;
#[cfg(test)]
mod tests;
pub mod timestamps;
pub mod weak;

pub use collect::{Kind, Misfit};
pub use options::{Options, Sources};
pub use read::{ReadError, Reading, read};
pub use table::{Doubt, LeftOut, Table};

use assessment::{Assessment, Status};
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::verdict::{AnomalyEvidence, Judgement, Verdict};
use dependencies::Dependencies;
use finding::{Inferred, Reasons};
use order::Orders;
use promises::Subject;
use report::Analysis;

/// The checker's name.
pub const CHECKER: &str = "transactions";

/// Judges a history in memory.
pub fn check(
    claim: &str,
    history: &History,
    kind: Kind,
    options: &Options,
    budget: &Budget<'_>,
) -> Judgement {
    match collect::table(history, kind) {
        Ok(table) => check_table(claim, &table, kind, options, budget),
        Err(misfit) => {
            let verdict = Verdict::unknown(Reason::Undecided, misfit.to_string());
            Judgement::new(CHECKER, claim, verdict, Vec::new())
        }
    }
}

/// Judges transactions that were collected already.
pub fn check_table(
    claim: &str,
    table: &Table,
    kind: Kind,
    options: &Options,
    budget: &Budget<'_>,
) -> Judgement {
    let mut subject = Subject::new(table, kind, options.sources);
    let mut assessment = assess(&mut subject, options, budget);
    if let Status::Broken(evidence) = &mut assessment.status {
        evidence.may_hold = may_hold::strongest(evidence, &mut subject, options, budget);
        if evidence.types.iter().any(|name| name == lattice::Anomaly::GarbageRead.name())
            && let Some(hint) = retyped::hint(table)
        {
            evidence.sentence += &format!("; {hint}");
        }
    } else if let Some(doubt) = doubt_about_history(table, &assessment.status) {
        assessment.status = doubt;
    }
    let left_out = Vec::from_iter(table.left_out().iter().map(LeftOut::to_string));
    let note = (!left_out.is_empty())
        .then(|| ("left out, for they are no transactions".to_owned(), left_out.join(", ")));
    assessment.into_judgement(claim, note)
}

/// Whether a promise is kept, by the clock of the system under test or by what was read.
fn assess(subject: &mut Subject<'_>, options: &Options, budget: &Budget<'_>) -> Assessment {
    let Some(isolation) = timestamps::asked(subject.table, subject.kind, options) else {
        return consequences::check(subject, options, budget);
    };
    let mut by_time = timestamps::check(subject.table, isolation, budget);
    match &mut by_time.status {
        Status::Proved(_) | Status::NothingFound(_) => return by_time,
        Status::Broken(evidence) => list_what_timestamps_refute(evidence, subject.table, budget),
        Status::Unknown(..) => {}
    }
    let by_values = consequences::check(subject, options, budget);
    match by_values.status {
        Status::Broken(_) => by_values,
        Status::Unknown(..) if !by_time.status.is_broken() => by_values,
        _ => Assessment { status: by_time.status, figures: by_values.figures },
    }
}

/// Lists as broken only the models that the timestamps refute too. The others are judged by values
/// when they are requested, and another order may explain those.
fn list_what_timestamps_refute(evidence: &mut AnomalyEvidence, table: &Table, budget: &Budget<'_>) {
    let is_refuted = |model: &lattice::Model| {
        timestamps::Isolation::of(*model)
            .is_some_and(|isolation| timestamps::check(table, isolation, budget).status.is_broken())
    };
    let broken: lattice::Models = promises::broken_by(evidence).iter().filter(is_refuted).collect();
    if broken.is_empty() {
        return;
    }
    let weakest = lattice::boundary_with(lattice::Anomalies::default(), broken).not;
    let names = |models: lattice::Models| models.iter().map(|one| one.name().to_owned()).collect();
    (evidence.not, evidence.also_not) = (names(weakest), names(broken.without(weakest)));
}

/// Why the history cannot show that a promise is kept. Where nothing was acknowledged nothing was
/// tested, and an answer to another question says nothing of what took effect.
fn doubt_about_history(table: &Table, status: &Status) -> Option<Status> {
    let untested = |why: &str| Some(Status::Unknown(Reason::TooFewOperations, why.to_owned()));
    match table.doubt() {
        None if !table.txns().any(|(id, txn)| txn.is_ok() && !table.mops(id).is_empty()) => {
            untested("no transaction was acknowledged, so nothing was tested")
        }
        None if !has_effective_write(table) => untested(checkers_core::history::activity::NO_WRITE),
        Some(Doubt { txn, misfit, count }) if !matches!(status, Status::Unknown(..)) => {
            let more = match count - 1 {
                0 => String::new(),
                more => format!("; likewise for {more} more transactions"),
            };
            let txn = explain::name(table, *txn);
            let why = format!("{txn} was {misfit}: its effects are indeterminate{more}");
            Some(Status::Unknown(Reason::Undecided, why))
        }
        _ => None,
    }
}

/// Whether a write was acknowledged, or a read returned something that only a write can explain.
fn has_effective_write(table: &Table) -> bool {
    let shows_a_write = |mop: &table::Mop| match *mop {
        table::Mop::Write(..) | table::Mop::Append(..) => true,
        table::Mop::Read(_, value) => value != atom::Atom::NIL,
        table::Mop::List(key, list) => !table.elements(key, list).is_empty(),
        table::Mop::Unknown(_) => false,
    };
    !table.closed.init.is_empty()
        || table.txns().any(|(id, txn)| txn.is_ok() && table.mops(id).iter().any(shows_a_write))
}

/// Whether an acknowledged transaction read anything. Writes alone fit every model.
pub fn has_acknowledged_read(table: &Table) -> bool {
    let is_read = |mop: &table::Mop| matches!(mop, table::Mop::Read(..) | table::Mop::List(..));
    table.txns().any(|(id, txn)| txn.is_ok() && table.mops(id).iter().any(is_read))
}

/// Whether a history of this kind can break the model. Every history would pass any other.
pub fn can_refute(kind: Kind, model: lattice::Model) -> bool {
    let is_causal = consequences::contains(model, lattice::Model::Causal);
    lattice::is_judged(consequences::checked_as(model))
        || is_causal && kind != Kind::ClosedPredicate
}

/// Looks for everything that the promise prohibits.
pub fn analyse(
    table: &Table,
    inferred: Inferred,
    reasons: &dyn Reasons,
    options: &Options,
    budget: &Budget<'_>,
) -> Analysis {
    Dependencies::new(table, inferred, Orders::of(options)).analyse(reasons, options, budget)
}
