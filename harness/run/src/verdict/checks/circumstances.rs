//! Decides whether what a check has found counts against the system. Whatever can excuse a failure
//! is gathered here, and every result of a run is made from a finding by [`Circumstances::weigh`].

use super::{Basis, Finding, Run, WithBudget, data, evidence};
use crate::verdict::records::Doubt;
use crate::verdict::recovery::interrupted_procedure;
use checkers::logins::rejection_during;
use checkers_core::history::model::Moment;
use checkers_core::history::{EventType, History};
use checkers_core::reason::Reason;
use checkers_core::service::Record;
use checkers_core::verdict::{Evidence, Exemption, Judgement, Verdict};
use targets_system_file::SystemConfig;

const LINEARIZABLE: &str = "linearizable";

const UNFIT_MARKERS: &str = "the check failed, but no marked value was ever read back, so the \
    system may not store integers of 16 digits: run it without --mark-values";

/// The reasons of a check that has lacked answers.
const LACK_OF_ANSWERS: [Reason; 3] =
    [Reason::TooFewOperations, Reason::FinalReadsMissing, Reason::NodeUnresponsive];

/// The facts of a run that can cause a failure for which the system is not to blame.
pub(super) struct Circumstances<'a> {
    run: &'a Run<'a>,
    /// When a procedure stopped halfway.
    interruption: Option<Moment>,
    /// What Tribunal itself has run out of.
    shortage: Option<Doubt>,
    /// Nobody knows what a fault that has panicked has left in force.
    panic_of_fault: Option<String>,
    has_unfit_markers: bool,
    lacks_any_answer: bool,
}

impl<'a> Circumstances<'a> {
    pub(super) fn of(run: &'a Run<'a>, findings: &[Finding]) -> Self {
        let procedure = run.case.and_then(|case| interrupted_procedure(case, run.history));
        let mut doubts = Doubt::all_in(run.history).map(|(_, doubt)| doubt);
        let enforced = findings.iter().filter(|(found, _)| run.settings.enforces(&found.checker));
        let violations_ns = enforced.filter_map(|(found, _)| match &found.verdict {
            Verdict::Invalid { evidence } => Some(evidence.span_ns().map_or(u64::MAX, |it| it.1)),
            _ => None,
        });
        let system = run.case.and_then(|case| case.system.configuration);
        Self {
            run,
            interruption: procedure.and_then(|fault| fault.applied),
            shortage: doubts.find(|doubt| doubt.reason == Reason::ResourceShortage),
            panic_of_fault: evidence::panic_of_fault(run.history),
            has_unfit_markers: system.is_some_and(SystemConfig::marks_values)
                && violations_ns.min().is_some_and(|failed_ns| {
                    checkers::value_path::may_not_store_markers(run.history, failed_ns)
                }),
            lacks_any_answer: run.case.is_some()
                && run.history.events().iter().all(|it| it.kind != EventType::Ok),
        }
    }

    /// The result that counts. A finding that is overruled keeps only its claim.
    pub(super) fn weigh(&self, (found, basis): Finding, with_budget: WithBudget<'_>) -> Judgement {
        let overruled = |verdict| Judgement::new(&found.checker, &found.claim, verdict, Vec::new());
        let exempt = |why| Judgement { exemption: Some(why), ..overruled(Verdict::Valid) };
        let lockout = self.explain_missing_answers(&found.verdict, basis);
        let objection = match lockout.as_ref().unwrap_or(&found.verdict) {
            Verdict::Valid => None,
            Verdict::Unknown { why, .. } => Some(why.as_str()),
            Verdict::Invalid { evidence } => Some(evidence.sentence()),
        };
        if !self.run.settings.enforces(&found.checker) {
            let finding = objection.unwrap_or("nothing found").to_owned();
            return exempt(Exemption::NotEnforced { finding });
        }
        if let (Some(objection), Some(shortage)) = (objection, &self.shortage)
            && !found.has_reason(shortage.reason)
        {
            let why = format!("{}, which may have caused this: {objection}", shortage.why);
            return overruled(Verdict::unknown(shortage.reason, why));
        }
        if let Some(verdict) = lockout {
            return overruled(verdict);
        }
        match &found.verdict {
            Verdict::Invalid { evidence }
                if self.follows_interruption(&found.checker, evidence) =>
            {
                match self.violation_before_interruption(&found.checker, with_budget) {
                    Some(violation) => overruled(violation),
                    None => exempt(Exemption::Skipped { why: "a procedure did not finish".into() }),
                }
            }
            Verdict::Invalid { .. } if self.has_unfit_markers => {
                overruled(Verdict::unknown(Reason::Undecided, UNFIT_MARKERS))
            }
            _ => {
                let is_untested = basis != Basis::Records && self.lacks_any_answer;
                found.skipped_if(is_untested, "no operation succeeded")
            }
        }
    }

    /// The verdict of a check that has missed answers, if the test itself may have prevented them.
    fn explain_missing_answers(&self, found: &Verdict, basis: Basis) -> Option<Verdict> {
        let span = match (found, basis) {
            (Verdict::Invalid { evidence }, Basis::Outage) => {
                if let Some(why) = &self.panic_of_fault {
                    return Some(Verdict::unknown(Reason::TestPanicked, why));
                }
                evidence.span_ns()
            }
            (Verdict::Unknown { .. }, Basis::Outage) => None,
            (_, Basis::Answers)
                if found.reasons().iter().any(|it| LACK_OF_ANSWERS.contains(it)) =>
            {
                None
            }
            _ => return None,
        };
        let why = rejection_during(span, self.run.history)?;
        Some(Verdict::unknown(Reason::CredentialsRejected, why))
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
    ) -> Option<Verdict> {
        let (run, at) = (self.run, self.interruption.filter(|_| check == LINEARIZABLE)?);
        let mut prefix = History::new();
        prefix.symbols = run.history.symbols.clone();
        run.history.events()[..at.index].iter().for_each(|event| _ = prefix.push(*event));
        let earlier = Run::new(&prefix, run.claims, run.case, run.settings.clone());
        let results = data::judge_workload(&earlier, with_budget).into_iter().map(|it| it.0);
        let mut verdicts = results.filter(|it| it.checker == check).map(|it| it.verdict);
        verdicts.find(|it| matches!(it, Verdict::Invalid { .. }))
    }
}
