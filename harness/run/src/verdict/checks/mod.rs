//! The checks of a run. Each is a function here and a row in [`checkers_core::check_table`]. Exit
//! codes, headlines and reports follow from their results.

mod availability;
mod circumstances;
mod data;
mod evidence;
mod model;
mod nodes;
mod procedures;
mod weaker_claims;

pub(crate) use data::SYNCING;
pub(super) use evidence::judge_vacuity;
pub(super) use model::judge_model;

use super::claims::{CheckerInfo, RunClaims};
use super::fault_coverage::FaultCoverage;
use super::run_checks;
use checkers::final_state::FinalState;
use checkers_core::budget::Budget;
use checkers_core::check_table::{self, CheckRow, OF_RUNS, OF_WORKLOADS};
use checkers_core::history::History;
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use circumstances::Circumstances;
use harness_case::TestCase;
use harness_config::checks::Checks;

use std::collections::BTreeMap;

/// What a finding rests on, which decides what else could explain it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Basis {
    /// What nodes, commands or the harness have recorded.
    Records,
    /// What the system has answered to clients.
    Answers,
    /// That it has not answered.
    Outage,
}

/// What a check has found, with the kind of evidence that it rests on.
type Finding = (Judgement, Basis);

/// It returns nothing if it does not apply to this kind of run.
type Check = fn(&Run<'_>) -> Option<Finding>;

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
pub(crate) fn judge_doubts(history: &History) -> Option<Judgement> {
    evidence::recorded_doubt(history).map(|(result, _)| result)
}

/// The result of a check that has no claim but the description in its row.
fn result_of(check: &str, verdict: Verdict) -> Judgement {
    let claim = check_table::find(check).map_or("", |row| row.about);
    Judgement::new(check, claim, verdict, Vec::new())
}

fn doubt(check: &str, reason: Reason, why: String) -> Finding {
    (result_of(check, Verdict::unknown(reason, why)), Basis::Records)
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
        results.into_iter().map(|finding| circumstances.weigh(finding, with_budget)).collect()
    }

    /// A check cannot decide if a record that it needs has a defect.
    fn apply(&self, row: &CheckRow, check: Check) -> Option<Finding> {
        let (result, basis) = check(self)?;
        Some(match row.needs.iter().find_map(|name| self.defects.get(name)) {
            Some(why) => doubt(row.name, Reason::DamagedHistory, why.clone()),
            None => (Judgement { checker: row.name.to_owned(), ..result }, basis),
        })
    }

    /// The result of this check in an attempt of `exec --explore`.
    fn of_exploration(&self, check: &str) -> Option<Finding> {
        let results = checkers_core::service::exploration::check(self.claims.target, self.history);
        results.into_iter().find(|result| result.checker == check).map(|it| (it, Basis::Records))
    }

    /// The requests of a test command are not recorded.
    fn basis_of_workload(&self) -> Basis {
        if self.claims.workload.functions.is_empty() { Basis::Records } else { Basis::Answers }
    }
}
