//! From a history to a verdict.

pub use crate::verdict::judge::*;

use super::case::Case;
use super::request::Request;
use crate::verdict::watch::Watch;
use checkers::history::History;

/// Checks a simulated run that was not stored, within a budget that is the same on every machine.
pub fn judge_case(case: &Case, history: &History) -> HistoryVerdict {
    judge_in_memory(&case.to_case(), history)
}

/// The same as [`Watch::of`].
pub fn watch(request: &Request) -> Option<Watch> {
    Watch::of(request)
}
