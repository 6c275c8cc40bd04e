//! From a history to a verdict.

pub use harness_run::verdict::judge::{
    CHECKERS, Charge, CheckerInfo, HistoryVerdict, ObjectQuestion, Promise, Question, RunClaims,
    Sentence, Spend, TxnQuestion, judge, judge_invariant, judge_object, judge_run,
    judge_transactions, linearize,
};

use super::case::Case;
use checkers_core::history::History;
use harness_case::compat::request::Request;
use harness_run::verdict::judge::judge_in_memory;
use harness_run::verdict::watch::Watch;

/// Checks a simulated run that was not stored, within a budget that is the same on every machine.
pub fn judge_case(case: &Case, history: &History) -> HistoryVerdict {
    judge_in_memory(&case.to_case(), history)
}

/// The same as [`Watch::of`].
pub fn watch(request: &Request) -> Option<Watch> {
    Watch::of(request)
}
