//! The checks of the run itself: whether a pass would mean anything.

use super::{Check, Run};
use crate::verdict::claims::{RunClaims, served_functions};
use crate::verdict::fault_coverage::FaultCoverage;
use crate::verdict::records::Doubt;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::service::Record;
use checkers_core::vacuity::{self, Expected};
use checkers_core::verdict::{Judgement, Verdict};
use workloads::user_operations::UserOperations;

pub(super) struct Vacuity;

impl Check for Vacuity {
    const NAME: &str = "vacuity";
    const ABOUT: &str = "the run was not vacuous: operations were acknowledged, faults took effect and \
        final reads completed; otherwise the verdict is unknown";
    const NEEDS: &[&str] = &["phase", "fault"];

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        let result = judge_vacuity(run.history, run.claims, run.faults.clone());
        Some(if run.claims.workload.functions.is_empty() { result } else { run.of_answers(result) })
    }
}

/// Without `faults`, nothing says how they were requested, so each one has to take effect.
pub(crate) fn judge_vacuity(
    history: &History,
    claims: &RunClaims<'_>,
    faults: Option<FaultCoverage>,
) -> Judgement {
    let expected = Expected {
        functions: &served_functions(claims),
        final_reads: claims.final_reads
            && workloads::catalogue::has_final_reads(claims.workload, claims.settings, history),
        faults_planned: claims.faults_planned,
    };
    // Where no final operation reads a key, none is expected.
    let reads_keys = UserOperations::of(claims.settings).map_or(true, |it| it.reads_keys_finally());
    let looks = if reads_keys { claims.workload.looks } else { claims.workload.functions };
    match faults {
        Some(it) if claims.workload.functions.is_empty() => {
            vacuity::check_only_faults(history, (it.requested, it.observed), it.reasons)
        }
        Some(FaultCoverage { requested, observed, reasons, .. }) => {
            vacuity::check_with_faults(history, &expected, looks, (requested, observed), reasons)
        }
        None => vacuity::check_looks(history, &expected, looks),
    }
}

/// It has a result only if it has a doubt.
pub(super) struct Evidence;

impl Check for Evidence {
    const NAME: &str = "evidence";
    const ABOUT: &str = "the history is complete and readable, and the environment did all that \
        the run relies on";

    fn judge(run: &Run<'_>) -> Option<Judgement> {
        let defect = run.defects.values().next().cloned();
        defect
            .map(|why| Self::doubt(Reason::DamagedHistory, why))
            .or_else(|| judge_doubts(run.history))
            .or_else(|| Some(Self::doubt(Reason::TestPanicked, panic_of_fault(run.history)?)))
    }
}

/// A sentence about the first of a user's faults that has panicked.
pub(super) fn panic_of_fault(history: &History) -> Option<String> {
    let fault = history.model().faults.iter().find(|it| it.reason == Some(Reason::TestPanicked))?;
    Some(format!("the fault {}: {}", fault.name, fault.result))
}

/// After Tribunal has run out of a resource, any failure may be a consequence of that.
pub(super) fn withdraw_after_shortage(history: &History, results: &mut [Judgement]) {
    let mut doubts = Doubt::all_in(history).map(|(_, doubt)| doubt);
    let Some(shortage) = doubts.find(|it| it.reason == Reason::ResourceShortage) else { return };
    for result in results.iter_mut().filter(|it| it.checker != Evidence::NAME) {
        let consequence = match &result.verdict {
            Verdict::Valid => continue,
            Verdict::Unknown { why } => why,
            Verdict::Invalid { evidence } => evidence.sentence(),
        };
        let why = format!("{}, which may have caused this: {consequence}", shortage.why);
        let (verdict, figures) = (Verdict::Unknown { why }, Vec::new());
        *result = Judgement { verdict, figures, ..result.clone() }.with_reason(shortage.reason);
    }
}

pub(crate) fn judge_doubts(history: &History) -> Option<Judgement> {
    Doubt::all_in(history).next().map(|(_, it)| Evidence::doubt(it.reason, it.why))
}
