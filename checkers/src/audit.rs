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

/// The key of `--check` that turns this evidence off.
pub const CHECKER: &str = "audit";

/// A doubt if the baseline or an audit step has failed.
pub fn judge_evidence(history: &History, recovery: Option<&Expectation>) -> Option<Judgement> {
    let baseline = RollCall::baseline(history)?;
    let doubt = |why: String, reason| {
        let (checker, claim) = ("evidence".to_owned(), "the run collects its evidence".to_owned());
        Judgement::new(checker, claim, Verdict::unknown(reason, why), Vec::new())
    };
    if baseline.serving.is_empty() {
        let failure = baseline.describe_failure(baseline.errors.keys().next()?, "of the start");
        let why = format!("the baseline found no serving node: {failure}");
        return Some(doubt(why, Reason::TooFewOperations));
    }
    let (step, why) =
        AuditStep::all_in(history).find_map(|(_, it)| Some((it.step, it.failure?)))?;
    let why = quoted(&format!("`{step}` could not finish: {why}"), 4 * TEXT_CHARS_MAX);
    Some(doubt(why, recovery.map_or(Reason::TooFewOperations, Expectation::reason)))
}

/// The result for a node of the baseline that has missed the final roll call: of `recovery` if the
/// system has to recover, and otherwise of `convergence`, as for a node without final reads.
pub fn judge_missing_node(
    target: &str,
    history: &History,
    excused: &[String],
    recovery: Option<&Expectation>,
) -> Option<Judgement> {
    let baseline = RollCall::baseline(history)?;
    let (index, last) = RollCall::all_in(history).find(|(_, it)| it.is_final)?;
    let node = last.missing_node(&baseline, excused)?;
    let sentence = last.describe_failure(node, "of the final heal, although it did at the start");
    let (checker, verdict) = match recovery {
        Some(expected) => {
            let end_ns = history.events()[index].time_ns;
            let span = (end_ns.saturating_sub(last.waited_ns), end_ns);
            let mut evidence = record_evidence::<RollCall>(index, span, "did not serve".to_owned());
            evidence.node = Some(quoted(node, TEXT_CHARS_MAX));
            let verdict = expected.verdict(sentence, vec![evidence], None);
            (crate::recovery::CHECKER, verdict)
        }
        None => ("convergence", Verdict::unknown(Reason::NodeUnresponsive, sentence)),
    };
    let claim = format!("as many nodes of {target} serve at the end as at the start");
    let figures = vec![("nodes in the baseline".to_owned(), baseline.serving.len().to_string())];
    Some(Judgement::new(checker, claim, verdict, figures))
}
