//! The checks of the run itself: whether a pass would mean anything.

use super::{Basis, Finding, Run, doubt};
use crate::verdict::claims::{RunClaims, served_functions};
use crate::verdict::fault_coverage::FaultCoverage;
use crate::verdict::records::Doubt;
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::service::Record;
use checkers_core::vacuity::{self, Expected};
use checkers_core::verdict::Judgement;
use workloads::user_operations::UserOperations;

const EVIDENCE: &str = "evidence";

pub(super) fn vacuity(run: &Run<'_>) -> Option<Finding> {
    // Random arguments make many calls fail, so the views decide whether enough was tested. A list
    // of calls has no main phase.
    if run.case.is_some_and(|it| it.compares_views() || it.has_listed_calls()) {
        let FaultCoverage { requested, observed, reasons, .. } =
            run.faults.clone().unwrap_or_default();
        let result = vacuity::check_only_faults(run.history, (requested, observed), reasons);
        return Some((result, Basis::Records));
    }
    Some((judge_vacuity(run.history, run.claims, run.faults.clone()), run.basis_of_workload()))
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
pub(super) fn evidence(run: &Run<'_>) -> Option<Finding> {
    let defect = run.defects.values().next().cloned();
    defect
        .map(|why| doubt(EVIDENCE, Reason::DamagedHistory, why))
        .or_else(|| recorded_doubt(run.history))
        .or_else(|| Some(doubt(EVIDENCE, Reason::TestPanicked, panic_of_fault(run.history)?)))
        .or_else(|| {
            let expected = crate::verdict::recovery::expectation(run.case?, run.history);
            checkers::audit::judge_evidence(run.history, expected.as_ref())
                .map(|result| (result, Basis::Outage))
        })
}

/// A sentence about the first of a user's faults that has panicked.
pub(super) fn panic_of_fault(history: &History) -> Option<String> {
    let fault = history.model().faults.iter().find(|it| it.reason == Some(Reason::TestPanicked))?;
    Some(format!("the fault {}: {}", fault.name, fault.result))
}

pub(super) fn recorded_doubt(history: &History) -> Option<Finding> {
    Doubt::all_in(history).next().map(|(_, it)| doubt(EVIDENCE, it.reason, it.why))
}
