//! Registers with deletes, scans and batches.
//!
//! A delete writes nil, a scan reads each key of its range, and a batch writes each of its keys. So
//! the checkers of registers decide each key, and a search over all keys decides atomicity.

mod absences;
pub(crate) mod accesses;
mod atomicity;
mod keys;
mod scans;
#[cfg(test)]
mod tests;

use accesses::AccessesByKey;
use checkers_core::budget::Budget;
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::History;
use checkers_core::ranges::CHECKER;
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, VIOLATED_FIGURE, Verdict};

const LINEARIZABLE: &str = "linearizable";
/// The violation of a scan that contradicts the other operations on a key.
pub(crate) const WRONG_SCAN: &str = "wrong-scan";

/// What a store promises.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Claims<'a> {
    /// The claim in words.
    pub sentence: &'a str,
    /// The consistency model of each key.
    pub model: &'a str,
    pub has_atomic_scans: bool,
}

impl Claims<'_> {
    /// Whether single reads are constrained. Otherwise, only the final state is.
    fn constrains_reads(&self) -> bool {
        !["eventual", "convergence"].contains(&self.model)
    }

    fn judgement(&self, verdict: Verdict) -> Judgement {
        let (checker, claim) = (CHECKER.to_owned(), self.sentence.to_owned());
        Judgement { checker, claim, verdict, figures: Vec::new() }
    }
}

struct Violation {
    name: &'static str,
    invocations: Vec<usize>,
    sentence: String,
}

impl Violation {
    fn into_judgement(self, claims: &Claims<'_>, history: &History) -> Judgement {
        let evidence =
            OrderEvidence::of(None, evidence_at(history, self.invocations), self.sentence);
        let verdict = Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) };
        let figures = vec![(VIOLATED_FIGURE.to_owned(), self.name.to_owned())];
        Judgement { figures, ..claims.judgement(verdict) }
    }
}

/// Runs a check with a budget of its own.
#[doc(hidden)]
pub type WithBudget<'a> = &'a dyn Fn(&dyn Fn(&Budget<'_>) -> Judgement) -> Judgement;

/// Checks each key, if the model constrains reads, and then what concerns several keys.
#[doc(hidden)]
pub fn check(
    claims: &Claims<'_>,
    history: &History,
    with_budget: WithBudget<'_>,
) -> Vec<Judgement> {
    let keys = &match accesses::by_key(history) {
        Ok(keys) => keys,
        Err(error) => return vec![claims.judgement(Verdict::Unknown { why: error.to_string() })],
    };
    let of_keys = claims
        .constrains_reads()
        .then(|| with_budget(&|budget| keys::check(claims, history, keys, budget)));
    let are_valid = of_keys.iter().all(|it| it.verdict == Verdict::Valid);
    let across = with_budget(&|budget| check_across_keys(claims, history, keys, are_valid, budget));
    of_keys.into_iter().chain([across]).collect()
}

/// Atomicity can be decided only if each key is consistent.
fn check_across_keys(
    claims: &Claims<'_>,
    history: &History,
    keys: &AccessesByKey,
    are_keys_valid: bool,
    budget: &Budget<'_>,
) -> Judgement {
    let is_strict = claims.model == LINEARIZABLE;
    let of_weak_models =
        || scans::unwritten_value(history, keys).or_else(|| scans::wrong_final_scan(history, keys));
    match scans::misplaced_key(history)
        .or_else(|| (are_keys_valid && !is_strict).then(of_weak_models)?)
    {
        Some(violation) => violation.into_judgement(claims, history),
        None if !are_keys_valid => {
            claims.judgement(Verdict::Valid).skipped_if(true, "some keys are not consistent")
        }
        None => atomicity::check(claims, history, keys, budget),
    }
}
