//! The smallest contradiction of a part of any [`Model`].
//!
//! ```text
//!   a part --> what the model's procedure names, if a search confirms it
//!     '------> sweep: the shortest illegal prefix --> [ groups, observers ]* --> small enough?
//!                       |                                                         | no
//!                       +--> windows at its end, from the states possible there --'
//!   reduce: what may be done to a case     orders, words: what a person reads of it
//!   subject: the part and its model, behind numbers
//! ```

mod case;
pub(super) mod orders;
mod reduce;
mod search;
mod subject;
mod sweep;
#[cfg(test)]
pub(super) mod tests;
pub(super) mod words;

use case::Case;
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::verdict::OrderEvidence;
use reduce::Reducer;
pub(super) use subject::{Named, Subject};

/// What all the searches together may explore. When time is up before, the evidence stays as it is.
const CONFIGURATIONS_MAX: u64 = 4_000_000;

/// Evidence is looked for in at most so many parts.
const PARTS_TRIED_MAX: usize = 8;

/// The evidence against one of these parts, whose histories are illegal: the first one, unless its
/// contradiction is too large for a person and that of a later one is smaller.
pub(super) fn find<'a>(
    history: &History,
    parts: &mut dyn Iterator<Item = Box<dyn Subject + 'a>>,
    budget: &Budget<'_>,
) -> OrderEvidence {
    let mut configurations_left = CONFIGURATIONS_MAX.min(budget.configurations_max);
    let mut best: Option<(Box<dyn Subject + 'a>, Case)> = None;
    for mut subject in parts.take(PARTS_TRIED_MAX) {
        let bytes_max = budget.bytes_max;
        let mut reducer =
            Reducer { subject: &mut *subject, configurations_left, bytes_max, stop: budget.stop };
        let case = reducer.smallest();
        configurations_left = reducer.configurations_left;
        let ops = case.pieces.len();
        if best.as_ref().is_none_or(|(_, best)| ops < best.pieces.len()) {
            best = Some((subject, case));
        }
        if ops <= reduce::OPS_WANTED || configurations_left == 0 {
            break;
        }
    }
    let (mut subject, case) = best.expect("there is an illegal part");
    words::explain(history, &mut *subject, &case)
}
