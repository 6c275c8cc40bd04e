//! The runs of an explored test that have no fault. Pure.

use checkers_core::service::exploration::AttemptResult;
use harness_case::{CaseDraft, TestCase};
use harness_config::values::{AttemptMode, Baseline};

/// A finding needs a scenario, even if it has no fault.
pub(crate) const BASELINE_STEP: &str = "wait 0s";

/// One whole run of an attempt's test, without its fault.
pub(crate) fn case_without_fault(mut attempt: CaseDraft) -> Option<TestCase> {
    let spec = &mut attempt.spec;
    (spec.scenario, spec.attempt) = (Some(BASELINE_STEP.to_owned()), Some(AttemptMode::Once));
    spec.baseline.iter_mut().for_each(|it| it.last_line = 0);
    attempt.resolve().ok()
}

/// The effects, accepted writes and call sites that two runs have in common. A count in which they
/// differ is zero, so that it is not checked.
pub(crate) fn common_baseline([first, second]: [&AttemptResult; 2]) -> Baseline {
    let common_count = |count_of: fn(&AttemptResult) -> u64| {
        if count_of(first) == count_of(second) { count_of(first) } else { 0 }
    };
    Baseline {
        effects: common_count(|it| it.effects.iter().flatten().map(|it| it.count).sum()),
        accepted_writes: common_count(|it| it.accepted_writes),
        // A call of another thread may fall into any site by chance.
        calling_sites: &first.calling_sites & &second.calling_sites,
        ..Baseline::default()
    }
}
