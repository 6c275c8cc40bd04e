//! A judgement as JSON, in format 1.

use super::{AnomalyEvidence, Evidence, Exemption, Judgement, STRONGEST_HELD, Verdict, reported};
use crate::history::format_1;
use crate::reason::{Reason, Reasons};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;

/// Format 1 keeps these facts among the figures, under these names.
const SKIPPED: &str = "skipped";
const NOT_ENFORCED: &str = "(not enforced)";
const VIOLATED: &str = "violated";
/// The exact reasons. The field `reasons` has one code for each remedy, which is too coarse for a
/// hunt that reads the run again.
const REASON: &str = "reason";

#[derive(Serialize, Deserialize)]
struct StoredJudgement<'a> {
    checker: Cow<'a, str>,
    claim: Cow<'a, str>,
    #[serde(flatten)]
    verdict: StoredVerdict<'a>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    reasons: Vec<Reason>,
    figures: Vec<(String, String)>,
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "verdict", rename_all = "lowercase")]
enum StoredVerdict<'a> {
    Valid,
    Unknown { why: Cow<'a, str> },
    Invalid { evidence: Cow<'a, Evidence> },
}

impl Serialize for Judgement {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let exemption = self.exemption.iter().map(|exemption| match exemption {
            Exemption::Skipped { why } => (SKIPPED, why.as_str()),
            Exemption::NotEnforced { finding } => (NOT_ENFORCED, finding.as_str()),
        });
        let figures = exemption
            .chain(self.figures.iter().map(|(name, value)| (name.as_str(), value.as_str())))
            .chain(self.violated.iter().map(|rule| (VIOLATED, rule.as_str())))
            .chain(self.strongest_held.iter().map(|claim| (STRONGEST_HELD, claim.as_str())))
            .chain(self.verdict.reasons().iter().map(|reason| (REASON, reason.code())));
        let stored = StoredJudgement {
            checker: self.checker.as_str().into(),
            claim: self.claim.as_str().into(),
            verdict: match &self.verdict {
                Verdict::Valid => StoredVerdict::Valid,
                Verdict::Unknown { why, .. } => StoredVerdict::Unknown { why: why.into() },
                Verdict::Invalid { evidence } => {
                    StoredVerdict::Invalid { evidence: Cow::Borrowed(evidence) }
                }
            },
            reasons: reported(self.verdict.reasons()),
            figures: figures.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        };
        stored.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Judgement {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let StoredJudgement { checker, claim, verdict, mut figures, .. } =
            StoredJudgement::deserialize(deserializer)?;
        let mut take = |wanted: &str| {
            Vec::from_iter(figures.extract_if(.., |(name, _)| name == wanted).map(|it| it.1))
        };
        // The check of exactly-once delivery also counts violations that are called "skipped".
        let (verdict, exemption) = match verdict {
            StoredVerdict::Valid => {
                let skipped = take(SKIPPED).pop().map(|why| Exemption::Skipped { why });
                let finding = take(NOT_ENFORCED).pop();
                (
                    Verdict::Valid,
                    finding.map(|finding| Exemption::NotEnforced { finding }).or(skipped),
                )
            }
            StoredVerdict::Unknown { why } => {
                let reasons = parse_reasons(&take(REASON));
                (Verdict::Unknown { reasons, why: why.into_owned() }, None)
            }
            StoredVerdict::Invalid { evidence } => {
                let mut evidence = Box::new(evidence.into_owned());
                if let Evidence::Anomalies(anomalies) = &mut *evidence {
                    count_omitted_mops(anomalies);
                }
                (Verdict::Invalid { evidence }, None)
            }
        };
        let violated = take(VIOLATED);
        let strongest_held = take(STRONGEST_HELD).pop();
        Ok(Self {
            exemption,
            violated,
            strongest_held,
            ..Self::new(checker, claim, verdict, figures)
        })
    }
}

/// Up to release 0.4.0, only the text of a transaction said that it has further micro-operations.
fn count_omitted_mops(evidence: &mut AnomalyEvidence) {
    let counts = evidence.ops.iter().map(|it| format_1::omitted_mops(&it.text).unwrap_or(0));
    let counts = Vec::from_iter(counts);
    if evidence.omitted_mops.is_empty() && counts.iter().any(|count| *count > 0) {
        evidence.omitted_mops = counts;
    }
}

/// Up to release 0.4.0, a check that could not decide stored no reason.
fn parse_reasons(codes: &[String]) -> Reasons {
    let mut stored = codes.iter().map(|code| Reason::from_code(code));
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
        let verdict = Verdict::unless(doubts.map(|reason| (reason, reason.code().to_owned())));
        let figures = vec![("keys".to_owned(), "3".to_owned())];
        let judgement = Judgement::new("convergence", "the nodes converge", verdict, figures);
        let stored = json!(judgement);
        assert_eq!(stored["reasons"], json!(["not-recovered"]));
        assert_eq!(serde_json::from_value::<Judgement>(stored).unwrap(), judgement);
    }

    #[test]
    fn facts_are_stored_as_figures_and_read_as_fields() {
        let valid = Judgement::new("c", "", Verdict::Valid, vec![("keys".into(), "3".into())]);
        let exempt = |exemption| Judgement { exemption: Some(exemption), ..valid.clone() };
        let evidence =
            Evidence::Order(super::super::OrderEvidence::of(None, Vec::new(), "".into()));
        let invalid = Judgement {
            verdict: Verdict::Invalid { evidence: evidence.into() },
            violated: vec!["skipped".into()],
            strongest_held: Some("causal".into()),
            figures: vec![("skipped".into(), "1".into())],
            ..valid.clone()
        };
        for (judgement, figures) in [
            (
                exempt(Exemption::Skipped { why: "w".into() }),
                json!([["skipped", "w"], ["keys", "3"]]),
            ),
            (
                exempt(Exemption::NotEnforced { finding: "f".into() }),
                json!([["(not enforced)", "f"], ["keys", "3"]]),
            ),
            (
                invalid,
                json!([["skipped", "1"], ["violated", "skipped"], [STRONGEST_HELD, "causal"]]),
            ),
        ] {
            let stored = json!(judgement);
            assert_eq!(stored["figures"], figures);
            assert_eq!(serde_json::from_value::<Judgement>(stored).unwrap(), judgement);
        }
    }

    #[test]
    fn an_unknown_verdict_without_a_stored_reason_is_undecided() {
        let stored =
            json!({"checker": "c", "claim": "", "verdict": "unknown", "why": "w", "figures": []});
        let judgement: Judgement = serde_json::from_value(stored).unwrap();
        assert_eq!(judgement.verdict, Verdict::unknown(Reason::Undecided, "w"));
    }
}
