//! What a check returns. It becomes a released [`Judgement`] only when it is stored.

use checkers_core::check_table;
use checkers_core::reason::{Reason, Reasons};
use checkers_core::verdict::{Evidence, Judgement, Verdict};

/// The figure that holds the finding of a check that is turned off.
pub(crate) const NOT_ENFORCED: &str = "(not enforced)";

pub(super) enum Conclusion {
    Passed,
    /// It had no evidence, for this reason.
    Skipped(String),
    /// It is turned off, and has found this.
    NotEnforced(String),
    Doubt(Reasons, String),
    Violation(Box<Evidence>),
}

pub(super) struct CheckResult {
    pub(super) conclusion: Conclusion,
    /// Nothing if the description in its row is the claim.
    claim: Option<String>,
    figures: Vec<(String, String)>,
}

impl CheckResult {
    fn new(conclusion: Conclusion) -> Self {
        Self { conclusion, claim: None, figures: Vec::new() }
    }

    pub(super) fn doubt(reason: Reason, why: String) -> Self {
        Self::new(Conclusion::Doubt(reason.into(), why))
    }

    pub(super) fn skipped(why: String) -> Self {
        Self::new(Conclusion::Skipped(why))
    }

    /// What it objects to, if anything.
    pub(super) fn objection(&self) -> Option<&str> {
        match &self.conclusion {
            Conclusion::Doubt(_, why) => Some(why),
            Conclusion::Violation(evidence) => Some(evidence.sentence()),
            _ => None,
        }
    }

    /// Another conclusion about the same claim, to which its figures do not apply.
    pub(super) fn overruled_by(self, conclusion: Conclusion) -> Self {
        Self { claim: self.claim, ..Self::new(conclusion) }
    }

    pub(super) fn into_judgement(self, check: &str) -> Judgement {
        let about = || check_table::find(check).map_or("", |row| row.about).to_owned();
        let (claim, figures) = (self.claim.unwrap_or_else(about), self.figures);
        let valid =
            Judgement { checker: check.to_owned(), claim, verdict: Verdict::Valid, figures };
        match self.conclusion {
            Conclusion::Passed => valid,
            Conclusion::Skipped(why) => valid.skipped_if(true, &why),
            Conclusion::NotEnforced(finding) => {
                Judgement { figures: vec![(NOT_ENFORCED.to_owned(), finding)], ..valid }
            }
            Conclusion::Doubt(reasons, why) => {
                Judgement { verdict: Verdict::Unknown { reasons, why }, ..valid }
            }
            Conclusion::Violation(evidence) => {
                Judgement { verdict: Verdict::Invalid { evidence }, ..valid }
            }
        }
    }
}

impl From<Judgement> for CheckResult {
    fn from(judgement: Judgement) -> Self {
        let skipped = judgement.why_skipped().map(str::to_owned);
        let conclusion = match judgement.verdict {
            Verdict::Valid => skipped.map_or(Conclusion::Passed, Conclusion::Skipped),
            Verdict::Unknown { reasons, why } => Conclusion::Doubt(reasons, why),
            Verdict::Invalid { evidence } => Conclusion::Violation(evidence),
        };
        Self { conclusion, claim: Some(judgement.claim), figures: judgement.figures }
    }
}
