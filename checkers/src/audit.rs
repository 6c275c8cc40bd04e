//! The evidence that a run collects on purpose: which nodes serve before its first fault, and which
//! serve after its last.

pub use crate::roll_call::RollCall;

use crate::recovery::Expectation;
use crate::roll_call::TEXT_CHARS_MAX;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::service::{AuditStep, Record, record_evidence};
use checkers_core::verdict::{Judgement, Verdict};
use checkers_core::words::quoted;

/// The name of this check.
pub const CHECKER: &str = "audit";

/// Compares the final roll call with the baseline. There is no judgement if the final reads have
/// taken its place, unless the baseline or an audit step has failed.
pub fn check(
    target: &str,
    history: &History,
    excused: &[String],
    recovery: Option<&Expectation>,
) -> Option<Judgement> {
    let baseline = RollCall::baseline(history)?;
    let judge = |verdict| Judgement {
        checker: CHECKER.to_owned(),
        claim: format!("as many nodes of {target} serve at the end as at the start"),
        verdict,
        figures: vec![("nodes in the baseline".to_owned(), baseline.serving.len().to_string())],
    };
    if baseline.serving.is_empty() {
        let failure = baseline.describe_failure(baseline.errors.keys().next()?, "of the start");
        let why = format!("the baseline found no serving node: {failure}");
        return Some(judge(Verdict::Unknown { why }).with_reason(Reason::TooFewOperations));
    }
    let failed = AuditStep::all_in(history).find_map(|(_, it)| Some((it.step, it.failure?)));
    if let Some((step, why)) = failed {
        let why = quoted(&format!("`{step}` could not finish: {why}"), 4 * TEXT_CHARS_MAX);
        let reason = recovery.map_or(Reason::TooFewOperations, Expectation::reason);
        return Some(judge(Verdict::Unknown { why }).with_reason(reason));
    }
    let (index, last) = RollCall::all_in(history).find(|(_, it)| it.is_final)?;
    let Some(node) = last.missing_node(&baseline, excused) else {
        return Some(judge(Verdict::Valid));
    };
    let sentence = last.describe_failure(node, "of the final heal, although it did at the start");
    let (verdict, reason) = match recovery {
        Some(expected) => {
            let end_ns = history.events()[index].time_ns;
            let span = (end_ns.saturating_sub(last.waited_ns), end_ns);
            let mut evidence = record_evidence::<RollCall>(index, span, "did not serve".to_owned());
            evidence.node = Some(quoted(node, TEXT_CHARS_MAX));
            (expected.verdict(sentence, vec![evidence], None), expected.reason())
        }
        None => (Verdict::Unknown { why: sentence }, Reason::NodeUnresponsive),
    };
    Some(judge(verdict).with_reason(reason))
}
