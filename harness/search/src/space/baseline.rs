//! The runs of an explored test that have no fault. Pure.

use harness_case::{CaseDraft, TestCase};
use harness_config::values::AttemptMode;

/// A finding needs a scenario, even if it has no fault.
pub(crate) const BASELINE_STEP: &str = "wait 0s";

/// One whole run of an attempt's test, without its fault.
pub(crate) fn case_without_fault(mut attempt: CaseDraft) -> Option<TestCase> {
    let spec = &mut attempt.spec;
    (spec.scenario, spec.attempt) = (Some(BASELINE_STEP.to_owned()), Some(AttemptMode::Once));
    spec.baseline.iter_mut().for_each(|it| it.last_line = 0);
    attempt.resolve().ok()
}
