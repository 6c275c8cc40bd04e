//! What came of one run, and what is counted of it.

use crate::panics::Panicked;
use checkers_core::verdict::{Judgement, Verdict};
use std::collections::BTreeMap;

/// What came of a case.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum CaseOutcome {
    /// Nothing to say against it.
    #[default]
    Valid,
    /// It tested less than it set out to, and why.
    Vacuous(String),
    /// A checker could not decide, and why.
    Unknown(String),
    /// A claim is broken.
    Violation(Violation),
    /// The protocol or the harness panicked.
    Panicked(Panicked),
}

/// A broken claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Who says so.
    pub checker: String,
    /// What was claimed.
    pub claim: String,
    /// One sentence of the evidence.
    pub sentence: String,
    /// How many operations the evidence has.
    pub evidence_ops: usize,
}

/// A case that was tried, with what is counted of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TriedCase {
    /// What came of it.
    pub outcome: CaseOutcome,
    /// Virtual time that went by, in nanoseconds.
    pub simulated_ns: u64,
    /// Operations that were acknowledged.
    pub acknowledged: u64,
    /// Events that were recorded.
    pub events: u64,
    /// Leaders that took over from another.
    pub leader_changes: u64,
    /// Nodes that died although no fault killed them.
    pub deaths: u64,
    /// Places that were reached, and how often.
    pub places: Vec<(String, u64)>,
    /// Faults that were seen to take effect, and how often.
    pub faults: BTreeMap<String, u64>,
}

/// The checkers whose `unknown` means that a case tested too little.
const UNTESTED: [&str; 4] = ["vacuity", "progress", "durability", "convergence"];

/// The greatest judgement decides, as everywhere.
pub fn outcome<'a>(judgements: impl IntoIterator<Item = &'a Judgement>) -> CaseOutcome {
    let mut outcome = CaseOutcome::Valid;
    for judgement in judgements {
        match &judgement.verdict {
            Verdict::Invalid { evidence } => {
                return CaseOutcome::Violation(Violation {
                    checker: judgement.checker.clone(),
                    claim: judgement.claim.clone(),
                    sentence: evidence.sentence().to_owned(),
                    evidence_ops: evidence.len(),
                });
            }
            // What could not be decided weighs more than what was not tested.
            Verdict::Unknown { why, .. } if !UNTESTED.contains(&judgement.checker.as_str()) => {
                outcome = CaseOutcome::Unknown(why.clone());
            }
            Verdict::Unknown { why, .. } if outcome == CaseOutcome::Valid => {
                outcome = CaseOutcome::Vacuous(why.clone());
            }
            _ => {}
        }
    }
    outcome
}

#[cfg(test)]
mod tests {
    use super::{CaseOutcome, outcome};
    use checkers_core::reason::Reason;
    use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};

    fn judgement(checker: &str, verdict: Verdict) -> Judgement {
        let (checker, claim) = (checker.to_owned(), "it keeps its promise".to_owned());
        Judgement::new(checker, claim, verdict, Vec::new())
    }

    #[test]
    fn a_violation_in_a_vacuous_run_is_a_violation() {
        let evidence = Evidence::Order(OrderEvidence {
            key: None,
            ops: Vec::new(),
            states_before: Vec::new(),
            steps: Vec::new(),
            other_orders: Vec::new(),
            more_orders: 0,
            sentence: "no order works".to_owned(),
        });
        let unknown = |why: &str| Verdict::unknown(Reason::Undecided, why.to_owned());
        let invalid = Verdict::Invalid { evidence: Box::new(evidence) };
        let vacuous = judgement("vacuity", unknown("vacuous: fault 1 was skipped"));
        let found = outcome(&[vacuous.clone(), judgement("linearizable", invalid)]);
        assert!(matches!(found, CaseOutcome::Violation(v) if v.sentence == "no order works"));
        let spent = judgement("linearizable", unknown("the budget was spent"));
        let both = outcome(&[spent, vacuous.clone()]);
        assert_eq!(both, CaseOutcome::Unknown("the budget was spent".to_owned()));
        let valid = judgement("linearizable", Verdict::Valid);
        assert!(matches!(outcome(&[valid.clone(), vacuous]), CaseOutcome::Vacuous(_)));
        assert_eq!(outcome(&[valid]), CaseOutcome::Valid);
    }
}
