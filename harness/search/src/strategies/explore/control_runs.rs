//! Fewer effects than in the baseline need not be a loss. A test that fails early never makes its
//! later writes, and one that draws its data at random may have had equal baselines by chance. A
//! *control run* has no fault, and counts the effects that are due. The attempt is then repeated
//! with that number. Pure.

use super::{Exploration, State, TRIES_MAX, summary};
use crate::analysis::observation::Observation;
use crate::space::baseline::BASELINE_STEP;
use checkers_core::service::exploration::TestEnd;
use harness_config::CaseSpec;
use harness_config::values::{AttemptMode, Baseline};
use serde::{Deserialize, Serialize};

/// Enough to notice, nine times in ten, a test that has fewer effects in one run of nine.
pub(crate) const WHOLE_CONTROL_RUNS: usize = 20;

/// Makes a control run of a case. It ends after `last_line`, or else with the test.
pub(crate) fn make_control_run(spec: &mut CaseSpec, has_body: bool, last_line: Option<u32>) {
    spec.scenario = Some(BASELINE_STEP.to_owned());
    spec.attempt = Some(AttemptMode::Once);
    let last_line = last_line.unwrap_or(0);
    spec.baseline = Some(Baseline { has_body, last_line, ..Baseline::default() });
}

/// The number of effects that a control run shows to be due; nothing if it has failed.
pub(crate) fn due_effects(control: &Observation) -> Option<u64> {
    let has_passed = control.attempt.as_ref().is_some_and(|it| it.test.end == TestEnd::Passed);
    control.new_effects().filter(|it| has_passed && it.doubt.is_none()).map(|it| it.count)
}

/// A control run that ends after some line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum PartialRun {
    Waiting,
    Running,
    /// With its number of effects, unless it has failed.
    Ended(Option<u64>),
}

impl Exploration {
    /// Returns the last line of the next partial run.
    pub(super) fn begin_partial_run(&mut self) -> Option<u32> {
        let (line, run) = self.partial_runs.iter_mut().find(|it| *it.1 == PartialRun::Waiting)?;
        *run = PartialRun::Running;
        Some(*line)
    }

    pub(super) fn end_partial_run(&mut self, line: u32, observed: &Observation) {
        self.partial_runs.insert(line, PartialRun::Ended(due_effects(observed)));
    }

    /// Repeats the steps that had all the effects of their partial runs, and gives up on the
    /// others. Returns how many partial runs are due.
    pub(super) fn plan_partial_runs(&mut self) -> usize {
        for attempt in &mut self.attempts {
            let State::EndedEarly { line, effects, why } = &attempt.state else { continue };
            match *self.partial_runs.entry(*line).or_insert(PartialRun::Waiting) {
                PartialRun::Waiting => {}
                PartialRun::Ended(Some(due)) if *effects >= due && attempt.tries < TRIES_MAX => {
                    (attempt.effects_until_line, attempt.state) =
                        (Some((*line, due)), State::Waiting);
                }
                PartialRun::Running | PartialRun::Ended(_) => {
                    self.gap.get_or_insert_with(|| summary::without_result(&attempt.step, why));
                    (attempt.state, attempt.tries) = (State::Inconclusive(why.clone()), TRIES_MAX);
                }
            }
        }
        self.partial_runs.values().filter(|it| **it == PartialRun::Waiting).count()
    }
}
