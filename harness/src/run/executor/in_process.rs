//! Simulated runs on the calling thread. Everything stays in memory, and budgets are counted, not
//! timed, so the outcome depends on the case alone.

use super::outcome::{CaseOutcome, TriedCase, outcome, tried};
use super::{Execution, ExecutionError, Executor, Output};
use crate::case::TestCase;
use crate::exit::{Ending, Failure};
use crate::run::panics;
use crate::run::trial::simulated::try_out;

pub(super) struct InProcess;

impl Executor for InProcess {
    fn supports(&self, spec: &TestCase, output: Output<'_>) -> bool {
        spec.environment.is_simulated() && matches!(output, Output::Outcome)
    }

    fn execute(
        &self,
        spec: &TestCase,
        _: Output<'_>,
        stop: &dyn Fn() -> bool,
    ) -> Result<Execution, ExecutionError> {
        let tried = simulate(spec, stop)?;
        let ending = match tried.as_ref().map(|tried| &tried.outcome) {
            None => Ending::Interrupted,
            Some(CaseOutcome::Valid) => Ending::Valid,
            Some(CaseOutcome::Vacuous(_) | CaseOutcome::Unknown(_)) => Ending::Unknown,
            Some(CaseOutcome::Violation(_) | CaseOutcome::Panicked(_)) => Ending::Invalid,
        };
        Ok(Execution { ending, tried, run: None, last_lines: Vec::new() })
    }
}

/// Simulates and checks a case. Returns nothing if `stop` ended it early.
pub(crate) fn simulate(
    case: &TestCase,
    stop: &dyn Fn() -> bool,
) -> Result<Option<TriedCase>, Failure> {
    match panics::caught(|| try_out(case, stop)) {
        Ok(played) => {
            Ok(played?.map(|(simulated, checked)| tried(outcome(&checked.judgements), &simulated)))
        }
        Err(panicked) => {
            Ok(Some(TriedCase { outcome: CaseOutcome::Panicked(panicked), ..TriedCase::default() }))
        }
    }
}
