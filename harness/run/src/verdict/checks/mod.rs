//! The checks of a run, in one list. Exit codes, headlines and reports follow from their results.

mod availability;
mod data;
mod evidence;
mod nodes;
mod procedures;

pub(super) use data::judge_model;
pub(super) use evidence::{judge_doubts, judge_vacuity};

use super::claims::{CheckerInfo, MODEL_CHECKERS, RunClaims};
use super::fault_coverage::FaultCoverage;
use super::run_checks;
use checkers::final_state::FinalState;
use checkers_core::budget::Budget;
use checkers_core::history::{EventType, History};
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use harness_case::TestCase;
use harness_config::checks::Checks;
use std::collections::BTreeMap;

/// The checks that follow those of the workload, in the order of their results.
const CHECKS: &[Entry] = &[
    entry::<data::Model>(),
    entry::<availability::Liveness>(),
    entry::<nodes::Elections>(),
    entry::<nodes::Assertions>(),
    entry::<evidence::Vacuity>(),
    entry::<data::Durability>(),
    entry::<data::Convergence>(),
    entry::<data::Verify>(),
    entry::<data::Exploration>(),
    entry::<nodes::Crashes>(),
    entry::<data::Integrity>(),
    entry::<availability::Progress>(),
    entry::<availability::Recovery>(),
    entry::<availability::Majority>(),
    entry::<availability::Audit>(),
    entry::<evidence::Evidence>(),
];

/// Every checker that there is.
pub const CHECKERS: &[CheckerInfo] = &{
    let (mut all, mut at) = ([MODEL_CHECKERS[0]; MODEL_CHECKERS.len() + CHECKS.len()], 0);
    while at < all.len() {
        all[at] = match at.checked_sub(MODEL_CHECKERS.len()) {
            Some(position) => CHECKS[position].info,
            None => MODEL_CHECKERS[at],
        };
        at += 1;
    }
    all
};

/// The figure that holds the finding of a check that is turned off.
pub(crate) const NOT_ENFORCED: &str = "(not enforced)";

trait Check {
    const NAME: &str;
    /// Completes "decides whether" in the manual.
    const ABOUT: &str;
    /// The records without which it cannot decide.
    const NEEDS: &[&str] = &[];

    /// Nothing if it does not apply to this kind of run.
    fn judge(run: &Run<'_>) -> Option<Judgement>;

    /// As [`Self::judge`], unless a record that it needs has a defect.
    fn judge_if_intact(run: &Run<'_>) -> Option<Judgement> {
        let Some(why) = Self::NEEDS.iter().find_map(|name| run.defects.get(name)) else {
            return Self::judge(run);
        };
        Self::judge(run).map(|_| Self::doubt(Reason::DamagedHistory, why.clone()))
    }

    fn doubt(reason: Reason, why: String) -> Judgement {
        Self::result(Verdict::Unknown { why }).with_reason(reason)
    }

    /// A result without figures.
    fn result(verdict: Verdict) -> Judgement {
        Judgement {
            checker: Self::NAME.to_owned(),
            claim: Self::ABOUT.to_owned(),
            verdict,
            figures: Vec::new(),
        }
    }
}

struct Entry {
    info: CheckerInfo,
    judge: fn(&Run<'_>) -> Option<Judgement>,
}

const fn entry<C: Check>() -> Entry {
    Entry { info: CheckerInfo { name: C::NAME, about: C::ABOUT }, judge: C::judge_if_intact }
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
    /// Whether a backlog withdraws the violation of an eventual model, as it does in stored runs.
    pub(super) tolerates_backlog: bool,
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
            tolerates_backlog: false,
            defects: BTreeMap::new(),
        }
    }

    /// The result of every check that applies.
    pub(super) fn judge(&self, with_budget: WithBudget<'_>) -> Vec<Judgement> {
        let mut results = data::judge_workload(self, with_budget);
        for Entry { info, judge } in CHECKS {
            let is_enforced = self.settings.enforces(info.name);
            results.extend(judge(self).map(|it| if is_enforced { it } else { not_enforced(it) }));
        }
        procedures::doubt_after_interruption(self, &mut results, with_budget);
        results.extend(procedures::doubt_about_unused_upgrades(self));
        evidence::withdraw_after_shortage(self.history, &mut results);
        results
    }

    /// The result of this check in an attempt of `exec --explore`.
    fn of_exploration(&self, check: &str) -> Option<Judgement> {
        let results = checkers_core::service::exploration::check(self.claims.target, self.history);
        results.into_iter().find(|result| result.checker == check)
    }

    /// The result of a check that needs answers. If it lacks some, rejected credentials may be why.
    fn of_answers(&self, result: Judgement) -> Judgement {
        let lacking =
            [Reason::TooFewOperations, Reason::FinalReadsMissing, Reason::NodeUnresponsive];
        if lacking.into_iter().any(|reason| result.has_reason(reason)) {
            return checkers::logins::attribute_outage(result, self.history);
        }
        let has_answers = self.history.events().iter().any(|it| it.kind == EventType::Ok);
        result.skipped_if(self.case.is_some() && !has_answers, "no operation succeeded")
    }

    /// The result of a check whose evidence is an outage, which rejected credentials can cause.
    /// So can a fault that has panicked, since nobody knows what it has left in force.
    fn of_outages(&self, result: Judgement) -> Judgement {
        if let Verdict::Invalid { .. } = result.verdict
            && let Some(why) = evidence::panic_of_fault(self.history)
        {
            let (verdict, figures) = (Verdict::Unknown { why }, Vec::new());
            return Judgement { verdict, figures, ..result }.with_reason(Reason::TestPanicked);
        }
        self.of_answers(checkers::logins::attribute_outage(result, self.history))
    }
}

/// The released form of a check that is turned off: it passes, with its finding as a figure.
fn not_enforced(result: Judgement) -> Judgement {
    let finding = match result.verdict {
        Verdict::Valid => "nothing found".to_owned(),
        Verdict::Unknown { why } => why,
        Verdict::Invalid { evidence } => evidence.sentence().to_owned(),
    };
    Judgement {
        verdict: Verdict::Valid,
        figures: vec![(NOT_ENFORCED.to_owned(), finding)],
        ..result
    }
}
