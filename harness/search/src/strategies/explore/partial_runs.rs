//! A test that fails early never makes its later writes, so fewer effects need not be a loss. A
//! *partial run* counts the effects that are due: it has no fault, and ends after the same line.
//! Pure.

use super::{Exploration, State, TRIES_MAX, summary};
use crate::analysis::observation::Observation;
use checkers_core::service::exploration::TestEnd;
use serde::{Deserialize, Serialize};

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
        let has_passed = observed.attempt.as_ref().is_some_and(|it| it.test.end == TestEnd::Passed);
        let count = observed.new_effects().filter(|it| has_passed && it.doubt.is_none());
        let count = count.map(|it| it.count);
        self.partial_runs.insert(line, PartialRun::Ended(count));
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
