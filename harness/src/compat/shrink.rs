//! Minimizes a failing simulated run.

pub use harness_search::shrink::{ShrinkBudget, Standing};

use super::case::Case;
use checkers_core::verdict::Judgement;
use harness_config::exit::Failure;
use harness_search::shrink::shrink_in_memory;

/// The smallest case that was found.
#[derive(Debug)]
pub struct Shrunk {
    /// The case.
    pub case: Case,
    /// How it breaks the claim.
    pub judgement: Judgement,
    /// Its operations, final reads included.
    pub operations: usize,
    /// Its faults.
    pub faults: usize,
    /// Runs that were played.
    pub runs: u64,
    /// How long it takes, in nanoseconds of virtual time.
    pub simulated_ns: u64,
    /// The case that it was shrunk from.
    pub before: Standing,
    /// What was taken away, in words, in order.
    pub steps: Vec<String>,
}

/// Shrinks a case that breaks the claim which the checker of this name judges.
///
/// # Errors
/// [`Failure::Nothing`] if the case does not break it.
pub fn shrink(
    case: &Case,
    judgement: &str,
    budget: &ShrinkBudget,
    cancelled: &(dyn Fn() -> bool + Sync),
) -> Result<Shrunk, Failure> {
    shrink_observed(case, judgement, budget, cancelled, &mut |_| {})
}

/// As [`shrink`]; `observe` is told now and then how far it is.
pub fn shrink_observed(
    case: &Case,
    judgement: &str,
    budget: &ShrinkBudget,
    cancelled: &(dyn Fn() -> bool + Sync),
    observe: &mut dyn FnMut(&Standing),
) -> Result<Shrunk, Failure> {
    let mut case = case.to_case();
    case.move_to(harness_case::backends::Selection::simulator())?;
    let shrunk = shrink_in_memory(case, Some(judgement), *budget, cancelled, observe)?;
    let Standing { operations, faults, runs, simulated_ns, .. } = shrunk.after;
    let (case, judgement) = (Case::from_case(shrunk.best.case), shrunk.best.judgement);
    let (before, steps) = (shrunk.before, shrunk.changes);
    Ok(Shrunk { case, judgement, operations, faults, runs, simulated_ns, before, steps })
}
