//! Cases with one fault that hits each kind of request, or each system call, in turn. Pure.
//!
//! Random faults seldom fall into the millisecond between a commit and its acknowledgement.

use super::Knowledge;
use super::draw::{CaseTemplate, Focus};
use crate::case::TestCase;
use crate::search::symptom::Cause;
use targets::seed::Seed;

const FAULTS: [&str; 3] = ["lost-replies", "late-replies", "stall-threads"];
/// Each fault gets one of the first cases, and then one in so many.
const EVERY: u64 = 6;
/// Enough for a turn of some twenty kinds of requests.
const LENGTH_MS: u64 = 4000;
const SPARE_MS: u64 = 30_000;

/// Nothing if no such case is due.
pub(super) fn propose(
    template: &CaseTemplate,
    seed: Seed,
    knowledge: &mut Knowledge,
    known: &[Cause],
) -> Option<TestCase> {
    let (profile, coverage) = (knowledge.profile.as_ref()?, &mut knowledge.coverage);
    let is_due = |fault: &&str| {
        profile.allows(fault)
            && !Cause::new(fault, false).includes_any(known)
            && coverage.drawn_faults.get(*fault).is_none_or(|times| times * EVERY < coverage.cases)
    };
    let fault = FAULTS.into_iter().find(is_due)?;
    *coverage.drawn_faults.entry(fault.to_owned()).or_default() += 1;
    let mut draft = template.draw_load(seed, Focus::AllFaults);
    // A late reply matters once its caller has given up and retried.
    let usual_ms = LENGTH_MS + draft.spec.op_timeout.as_millis() as u64;
    let length_ms = template.run_time.map_or(usual_ms, |time| time.as_millis() as u64);
    let steps = format!(
        "wait {}ms; {fault} for {length_ms}ms; wait {length_ms}ms; heal; wait 1s; end",
        profile.warm_up_ms
    );
    template.set_steps(&mut draft, &steps, profile.warm_up_ms + length_ms + SPARE_MS);
    template.admission.admit(draft).ok()
}
