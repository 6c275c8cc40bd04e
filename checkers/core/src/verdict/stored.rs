//! A judgement as JSON, in format 1.

use super::{Evidence, Judgement, Verdict, reported};
use crate::reason::{Reason, Reasons};
use serde::{Deserialize, Serialize};

/// The name of the figures with the exact reasons. The field `reasons` has one code for each
/// remedy, which is too coarse for a hunt that reads the run again.
const REASON_FIGURE: &str = "reason";

#[derive(Serialize, Deserialize)]
pub(super) struct StoredJudgement {
    checker: String,
    claim: String,
    #[serde(flatten)]
    verdict: StoredVerdict,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    reasons: Vec<Reason>,
    figures: Vec<(String, String)>,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "verdict", rename_all = "lowercase")]
enum StoredVerdict {
    Valid,
    Unknown { why: String },
    Invalid { evidence: Box<Evidence> },
}

impl From<Judgement> for StoredJudgement {
    fn from(judgement: Judgement) -> Self {
        let reasons = judgement.reasons();
        let Judgement { checker, claim, verdict, mut figures } = judgement;
        figures.extend(reasons.iter().map(|it| (REASON_FIGURE.to_owned(), it.code().to_owned())));
        let verdict = match verdict {
            Verdict::Valid => StoredVerdict::Valid,
            Verdict::Unknown { why, .. } => StoredVerdict::Unknown { why },
            Verdict::Invalid { evidence } => StoredVerdict::Invalid { evidence },
        };
        Self { checker, claim, verdict, reasons: reported(reasons), figures }
    }
}

impl From<StoredJudgement> for Judgement {
    fn from(stored: StoredJudgement) -> Self {
        let StoredJudgement { checker, claim, verdict, mut figures, .. } = stored;
        let verdict = match verdict {
            StoredVerdict::Valid => Verdict::Valid,
            StoredVerdict::Unknown { why } => {
                Verdict::Unknown { reasons: take_reasons(&mut figures), why }
            }
            StoredVerdict::Invalid { evidence } => Verdict::Invalid { evidence },
        };
        Self { checker, claim, verdict, figures }
    }
}

/// Up to release 0.4.0, a check that could not decide stored no reason.
fn take_reasons(figures: &mut Vec<(String, String)>) -> Reasons {
    let stored = figures.extract_if(.., |(name, _)| name == REASON_FIGURE);
    let mut stored = stored.map(|(_, code)| Reason::from_code(&code));
    let mut reasons = Reasons::from(stored.next().unwrap_or(Reason::Undecided));
    stored.for_each(|reason| reasons.add(reason));
    reasons
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn exact_reasons_survive_storage() {
        let doubts = [Reason::NodeUnresponsive, Reason::FinalReadsMissing];
        let judgement = Judgement {
            checker: "convergence".to_owned(),
            claim: "the nodes converge".to_owned(),
            verdict: Verdict::unless(doubts.map(|reason| (reason, reason.code().to_owned()))),
            figures: vec![("keys".to_owned(), "3".to_owned())],
        };
        let stored = json!(judgement);
        assert_eq!(stored["reasons"], json!(["not-recovered"]));
        assert_eq!(serde_json::from_value::<Judgement>(stored).unwrap(), judgement);
    }

    #[test]
    fn an_unknown_verdict_without_a_stored_reason_is_undecided() {
        let stored =
            json!({"checker": "c", "claim": "", "verdict": "unknown", "why": "w", "figures": []});
        let judgement: Judgement = serde_json::from_value(stored).unwrap();
        assert_eq!(judgement.verdict, Verdict::unknown(Reason::Undecided, "w"));
    }
}
