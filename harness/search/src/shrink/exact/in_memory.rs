//! Shrinks a case that runs in memory: the loop over the passes, and the oracle that they ask.

use super::passes::{FAULTS_GOAL, OPERATIONS_GOAL, Size};
use super::{Candidate, ExactShrinker, Oracle};
use crate::analysis::observation::Observation;
use crate::execution::runner::{AttemptError, Runner};
use crate::shrink::found::Found;
use crate::shrink::timeline::windows;
use crate::shrink::trials::{Mode, Trial, Trials};
use crate::shrink::{ShrinkBudget, Shrunk, Standing};
use harness_case::TestCase;
use harness_config::exit::Failure;
use nemesis::scenario::Scenario;

/// What is kept of the budget for the last pass, which makes the result easy to read.
const RESERVE_PERCENT: u32 = 5;

/// How hard candidates are tried in the end, compared to the beginning.
const EFFORT_MAX: u64 = 64;

/// A pass offers simpler cases to the oracle, which adopts the first one that fails.
type Pass<'p, 'a> = &'p dyn Fn(&mut ExactShrinker<'a>);

/// Shrinks a simulated case for as long as it fails this check, or the first one that it fails.
/// [`Failure::Nothing`] means that it does not fail.
pub fn shrink_in_memory(
    case: TestCase,
    check: Option<&str>,
    budget: ShrinkBudget,
    cancelled: &(dyn Fn() -> bool + Sync),
    progress: &mut dyn FnMut(&Standing),
) -> Result<Shrunk, Failure> {
    let threads = Some(rayon::current_num_threads());
    let runner = Runner::new(case.spec.store.clone(), &case.environment, threads, cancelled);
    let original = Observation::simulate(case, cancelled)?;
    let failed = original.and_then(|it| Some((Found::of(&it, check)?, it)));
    let (best, original) = failed.ok_or_else(|| {
        Failure::Nothing("nothing to shrink: a replay does not have the violation".to_owned())
    })?;
    let mut trials = Trials::new(&runner, budget);
    (trials.runs, trials.reserve_percent) = (1, RESERVE_PERCENT);
    let mut oracle = InMemory { runner: &runner, trials, best, progress };
    let before = oracle.report_progress();
    let changes = ExactShrinker::new(&mut oracle, original.case.seed).run_stages(&original);
    let after = oracle.report_progress();
    Ok(Shrunk { best: oracle.best, before, after, changes })
}

struct InMemory<'a> {
    runner: &'a Runner<'a>,
    trials: Trials<'a>,
    best: Found,
    progress: &'a mut dyn FnMut(&Standing),
}

impl InMemory<'_> {
    fn report_progress(&mut self) -> Standing {
        let case = &self.best.case;
        let in_scenarios = case.scenarios().iter().flat_map(Scenario::fault_names).count();
        let standing = self.best.standing(self.trials.runs, case.plan.len() + in_scenarios);
        (self.progress)(&standing);
        standing
    }
}

impl Oracle for InMemory<'_> {
    fn best(&self) -> &Found {
        &self.best
    }

    fn is_over(&self) -> bool {
        self.trials.is_over()
    }

    fn adopt_first_failing(&mut self, count: u64, candidate: &Candidate<'_>) -> Option<u64> {
        let (runner, best) = (self.runner, &self.best);
        let (_, mut failures) = self.trials.run_all(count, Mode::UntilFailure, |number, stop| {
            let Some(case) = candidate(best, number) else { return Trial::Passed };
            match runner.repeat(&case, &|| stop.any_holds()) {
                Err(AttemptError::Interrupted) if stop.any_holds() => Trial::Abandoned,
                Ok(_) if (stop.is_obsolete)() => Trial::Abandoned,
                observed => observed.ok().and_then(|it| best.repeated_in(&it)).into(),
            }
        });
        self.report_progress();
        let (number, found) = failures.pop()?;
        self.best = found;
        Some(number)
    }

    fn release_reserve(&mut self) {
        self.trials.reserve_percent = 0;
    }
}

impl<'a> ExactShrinker<'a> {
    /// Returns what was removed, in words. Each stage is repeated until it changes nothing, but at
    /// most as often as its number says.
    fn run_stages(mut self, original: &Observation) -> Vec<String> {
        let generated_rounds = if original.case.operations.is_none() { 2 } else { 0 };
        let stages: [(usize, &[Pass<'_, 'a>]); 5] = [
            (1, &[&|it| it.fix_fault_times(original)]),
            (
                generated_rounds,
                &[&Self::shorten, &Self::faults, &Self::options, &Self::nodes, &Self::load],
            ),
            (1, &[&Self::script]),
            (
                16,
                &[
                    &Self::operations,
                    &Self::faults,
                    &Self::nodes,
                    &Self::count_less_if_large,
                    &Self::simpler_faults,
                    &Self::windows,
                    &Self::gaps,
                    &Self::calm,
                    &Self::clients,
                ],
            ),
            (1, &[&Self::plain]),
        ];
        let mut changes = Vec::new();
        for (rounds_max, passes) in stages {
            for round in 1..=rounds_max {
                let earlier_changes = changes.len();
                for pass in passes {
                    let before = Size::of(self.best());
                    pass(&mut self);
                    changes.extend(before.compared_with(&Size::of(self.best())));
                }
                if round == rounds_max
                    || self.oracle.is_over()
                    || changes.len() == earlier_changes && !self.try_harder()
                {
                    break;
                }
            }
        }
        changes
    }

    /// Gives each candidate more tries while a script is too long to read, and says whether it has.
    fn try_harder(&mut self) -> bool {
        let is_readable = self.best().done.len() <= OPERATIONS_GOAL
            && windows(&self.best().case).len() <= FAULTS_GOAL;
        let is_useful = self.best().case.operations.is_some()
            && self.effort < if is_readable { 2 } else { EFFORT_MAX };
        self.effort *= if is_useful { 2 } else { 1 };
        is_useful
    }
}
