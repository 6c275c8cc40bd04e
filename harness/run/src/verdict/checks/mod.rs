//! The checks of a run. Each is a function here and a row in [`checkers_core::check_table`]. Exit
//! codes, headlines and reports follow from their results.

mod availability;
mod circumstances;
mod data;
mod evidence;
mod nodes;
mod procedures;
mod result;
mod weaker_claims;

pub(crate) use data::SYNCING;
pub(super) use data::judge_model;
pub(super) use evidence::judge_vacuity;
pub(crate) use result::NOT_ENFORCED;

use super::claims::{CheckerInfo, RunClaims};
use super::fault_coverage::FaultCoverage;
use super::run_checks;
use checkers::final_state::FinalState;
use checkers_core::budget::Budget;
use checkers_core::check_table::{CheckRow, OF_RUNS, OF_WORKLOADS};
use checkers_core::history::{EventType, History};
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use circumstances::Circumstances;
use harness_case::TestCase;
use harness_config::checks::Checks;
use result::{CheckResult, Conclusion};
use std::collections::BTreeMap;

/// It returns nothing if it does not apply to this kind of run.
type Check = fn(&Run<'_>) -> Option<CheckResult>;

macro_rules! functions {
    ($($function:path => $row:expr,)*) => { &[$($function),*] };
}

/// The function of each row of [`OF_RUNS`].
const CHECKS: &[Check] = checkers_core::with_run_checks!(functions);

/// Every checker that there is.
pub const CHECKERS: &[CheckerInfo] = &{
    let mut all = [CheckerInfo { name: "", about: "" }; OF_WORKLOADS.len() + OF_RUNS.len()];
    let mut at = 0;
    while at < all.len() {
        let row = match at.checked_sub(OF_WORKLOADS.len()) {
            Some(position) => OF_RUNS[position],
            None => OF_WORKLOADS[at],
        };
        all[at] = CheckerInfo { name: row.name, about: row.about };
        at += 1;
    }
    all
};

/// The result of `evidence` for a doubt that only the environment knows of.
pub(super) fn judge_doubts(history: &History) -> Option<Judgement> {
    evidence::recorded_doubt(history).map(|result| result.into_judgement("evidence"))
}

/// Runs a search within the budget of its run.
pub(super) type WithBudget<'a> = &'a dyn Fn(&dyn Fn(&Budget<'_>) -> Judgement) -> Judgement;

/// Everything that a check may know.
pub(super) struct Run<'a> {
    history: &'a History,
    claims: &'a RunClaims<'a>,
    /// The earliest records and the library's `judge` have no case, and get fewer checks.
    case: Option<&'a TestCase>,
    settings: Checks,
    final_state: Option<FinalState>,
    pub(super) faults: Option<FaultCoverage>,
    /// In a stored run, a backlog withdraws the violation of an eventual model, and a violation
    /// names the strongest claim that held.
    pub(super) is_stored: bool,
    /// See [`super::records::defects`].
    pub(super) defects: BTreeMap<&'a str, String>,
}

impl<'a> Run<'a> {
    pub(super) fn new(
        history: &'a History,
        claims: &'a RunClaims<'a>,
        case: Option<&'a TestCase>,
        settings: Checks,
    ) -> Self {
        let plan =
            [case.map_or(&[][..], |it| &it.plan), &super::injected::unplanned(history)].concat();
        let required =
            case.and_then(|it| run_checks::requirements_after(it, &plan, &settings, history));
        let final_state = required.map(|it| FinalState::of(history, it));
        Self {
            history,
            claims,
            case,
            settings,
            final_state,
            faults: None,
            is_stored: false,
            defects: BTreeMap::new(),
        }
    }

    /// The result of every check that applies.
    pub(super) fn judge(&self, with_budget: WithBudget<'_>) -> Vec<Judgement> {
        let apply = |(row, check)| self.apply(row, check);
        let mut checks = OF_RUNS.iter().zip(CHECKS.iter().copied());
        // The first row explains why the results of the workload may not count.
        let mut results = Vec::from_iter(checks.next().and_then(apply));
        results.extend(data::judge_workload(self, with_budget));
        results.extend(checks.filter_map(apply));
        let circumstances = Circumstances::of(self, &results);
        let conclude = |(check, result): (String, CheckResult)| {
            circumstances.weigh(&check, result, with_budget).into_judgement(&check)
        };
        results.into_iter().map(conclude).collect()
    }

    /// A check cannot decide if a record that it needs has a defect.
    fn apply(&self, row: &CheckRow, check: Check) -> Option<(String, CheckResult)> {
        let result = check(self)?;
        let defect = row.needs.iter().find_map(|name| self.defects.get(name));
        let doubt = |why: &String| CheckResult::doubt(Reason::DamagedHistory, why.clone());
        Some((row.name.to_owned(), defect.map_or(result, doubt)))
    }

    /// The result of this check in an attempt of `exec --explore`.
    fn of_exploration(&self, check: &str) -> Option<CheckResult> {
        let results = checkers_core::service::exploration::check(self.claims.target, self.history);
        results.into_iter().find(|result| result.checker == check).map(Into::into)
    }

    /// The result of a check that needs answers. If it lacks some, rejected credentials may be why.
    fn of_answers(&self, result: Judgement) -> CheckResult {
        let lacking =
            [Reason::TooFewOperations, Reason::FinalReadsMissing, Reason::NodeUnresponsive];
        if lacking.into_iter().any(|reason| result.has_reason(reason)) {
            return checkers::logins::attribute_outage(result, self.history).into();
        }
        let has_answers = self.history.events().iter().any(|it| it.kind == EventType::Ok);
        result.skipped_if(self.case.is_some() && !has_answers, "no operation succeeded").into()
    }

    /// The result of a check whose evidence is an outage, which rejected credentials can cause.
    /// So can a fault that has panicked, since nobody knows what it has left in force.
    fn of_outages(&self, result: Judgement) -> CheckResult {
        if let Verdict::Invalid { .. } = result.verdict
            && let Some(why) = evidence::panic_of_fault(self.history)
        {
            let doubt = Conclusion::Doubt(Reason::TestPanicked.into(), why);
            return CheckResult::from(result).overruled_by(doubt);
        }
        self.of_answers(checkers::logins::attribute_outage(result, self.history))
    }
}
