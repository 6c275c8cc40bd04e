//! Minimizes a failing simulated run.

pub use crate::search::shrink::{ShrinkBudget, Standing};

use super::case::Case;
use crate::exit::Failure;
use checkers::verdict::Judgement;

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
    let crate::search::shrink::Shrunk {
        case,
        judgement,
        operations,
        faults,
        runs,
        simulated_ns,
        before,
        steps,
    } = crate::search::shrink::shrink_observed(
        &case.to_case(),
        judgement,
        budget,
        cancelled,
        observe,
    )?;
    Ok(Shrunk {
        case: Case::from_case(case),
        judgement,
        operations,
        faults,
        runs,
        simulated_ns,
        before,
        steps,
    })
}
