//! Registers with deletes, scans and batches.
//!
//! A delete writes nil, a scan reads each key of its range, and a batch writes each of its keys. So
//! the checkers of registers decide each key, and that of transactions decides atomicity.

pub(crate) mod accesses;
mod atomicity;
mod keys;
mod scans;
#[cfg(test)]
mod tests;

pub use keys::check_keys;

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
pub struct Claims<'a> {
    /// The claim in words.
    pub sentence: &'a str,
    /// The consistency model of each key.
    pub model: &'a str,
    pub has_atomic_scans: bool,
}

impl Claims<'_> {
    /// Whether single reads are constrained. Otherwise, only the final state is.
    pub fn constrains_reads(&self) -> bool {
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

/// Checks what concerns several keys. Atomicity can be decided only if each key is consistent.
pub fn check_across_keys(
    claims: &Claims<'_>,
    history: &History,
    are_keys_valid: bool,
    budget: &Budget<'_>,
) -> Judgement {
    let keys = match accesses::by_key(history) {
        Ok(keys) => keys,
        Err(error) => return claims.judgement(Verdict::Unknown { why: error.to_string() }),
    };
    let is_strict = claims.model == LINEARIZABLE;
    let of_weak_models = || {
        scans::unwritten_value(history, &keys).or_else(|| scans::wrong_final_scan(history, &keys))
    };
    match scans::misplaced_key(history)
        .or_else(|| (are_keys_valid && !is_strict).then(of_weak_models)?)
    {
        Some(violation) => violation.into_judgement(claims, history),
        None if !are_keys_valid => {
            claims.judgement(Verdict::Valid).skipped_if(true, "some keys are not consistent")
        }
        None => atomicity::check(claims, history, &keys, budget),
    }
}
