//! Decides whether what a check has found counts against the system.

use super::result::{CheckResult, Conclusion};
use super::{Run, WithBudget, data};
use crate::verdict::records::Doubt;
use crate::verdict::recovery::interrupted_procedure;
use checkers_core::history::History;
use checkers_core::history::model::Moment;
use checkers_core::reason::Reason;
use checkers_core::service::Record;
use checkers_core::verdict::Evidence;
use targets_system_file::SystemConfig;

const LINEARIZABLE: &str = "linearizable";

const UNFIT_MARKERS: &str = "the check failed, but no marked value was ever read back, so the \
    system may not store integers of 16 digits: run it without --mark-values";

/// The facts of a run that can cause a violation for which the system is not to blame.
pub(super) struct Circumstances<'a> {
    run: &'a Run<'a>,
    /// When a procedure stopped halfway.
    interruption: Option<Moment>,
    /// What Tribunal itself has run out of.
    shortage: Option<Doubt>,
    has_unfit_markers: bool,
}

impl<'a> Circumstances<'a> {
    pub(super) fn of(run: &'a Run<'a>, results: &[(String, CheckResult)]) -> Self {
        let procedure = run.case.and_then(|case| interrupted_procedure(case, run.history));
        let mut doubts = Doubt::all_in(run.history).map(|(_, doubt)| doubt);
        let enforced = results.iter().filter(|(check, _)| run.settings.enforces(check));
        let violations_ns = enforced.filter_map(|(_, result)| match &result.conclusion {
            Conclusion::Violation(evidence) => Some(evidence.span_ns().map_or(u64::MAX, |it| it.1)),
            _ => None,
        });
        let system = run.case.and_then(|case| case.system.configuration);
        Self {
            run,
            interruption: procedure.and_then(|fault| fault.applied),
            shortage: doubts.find(|doubt| doubt.reason == Reason::ResourceShortage),
            has_unfit_markers: system.is_some_and(SystemConfig::marks_values)
                && violations_ns.min().is_some_and(|failed_ns| {
                    checkers::value_path::may_not_store_markers(run.history, failed_ns)
                }),
        }
    }

    /// The result that counts.
    pub(super) fn weigh(
        &self,
        check: &str,
        result: CheckResult,
        with_budget: WithBudget<'_>,
    ) -> CheckResult {
        let conclusion = match (&result.conclusion, result.objection(), &self.shortage) {
            (_, objection, _) if !self.run.settings.enforces(check) => {
                Conclusion::NotEnforced(objection.unwrap_or("nothing found").to_owned())
            }
            (_, Some(objection), Some(shortage)) if objection != shortage.why => {
                let why = format!("{}, which may have caused this: {objection}", shortage.why);
                Conclusion::Doubt(shortage.reason.into(), why)
            }
            (Conclusion::Violation(evidence), ..) if self.follows_interruption(check, evidence) => {
                self.violation_before_interruption(check, with_budget)
                    .unwrap_or_else(|| Conclusion::Skipped("a procedure did not finish".to_owned()))
            }
            (Conclusion::Violation(_), ..) if self.has_unfit_markers => {
                Conclusion::Doubt(Reason::Undecided.into(), UNFIT_MARKERS.to_owned())
            }
            _ => return result,
        };
        result.overruled_by(conclusion)
    }

    fn follows_interruption(&self, check: &str, evidence: &Evidence) -> bool {
        // Each crash is a violation by itself, and the first may have stopped the procedure.
        let time_ns = evidence.span_ns().map(|it| if check == "crashes" { it.0 } else { it.1 });
        self.interruption.is_some_and(|at| time_ns.is_none_or(|ns| ns > at.time_ns))
    }

    /// A counterexample need not be the earliest, and each prefix of a linearizable history is
    /// linearizable.
    fn violation_before_interruption(
        &self,
        check: &str,
        with_budget: WithBudget<'_>,
    ) -> Option<Conclusion> {
        let (run, at) = (self.run, self.interruption.filter(|_| check == LINEARIZABLE)?);
        let mut prefix = History::new();
        prefix.symbols = run.history.symbols.clone();
        run.history.events()[..at.index].iter().for_each(|event| _ = prefix.push(*event));
        let earlier = Run::new(&prefix, run.claims, run.case, run.settings.clone());
        let results = data::judge_workload(&earlier, with_budget).into_iter();
        let mut conclusions = results.filter(|it| it.0 == check).map(|it| it.1.conclusion);
        conclusions.find(|it| matches!(it, Conclusion::Violation(_)))
    }
}
