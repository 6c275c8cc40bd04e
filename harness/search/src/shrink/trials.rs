//! Runs the candidates of a shrink side by side, within its budget.

use super::ShrinkBudget;
use crate::execution::capacity::Purpose;
use crate::execution::pool::Pool;
use crate::execution::runner::Runner;
use std::time::Instant;

/// What runs of candidates are for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// A run that fails ends those after it.
    UntilFailure,
    Screen,
    Measure,
}

pub(super) enum Trial<F> {
    Failed(F),
    /// It did not fail like the original, or there is no such case.
    Passed,
    /// It was stopped, and does not count.
    Abandoned,
}

impl<F> From<Option<F>> for Trial<F> {
    fn from(failure: Option<F>) -> Self {
        failure.map_or(Self::Passed, Self::Failed)
    }
}

/// The reasons to end the run of a candidate early.
pub(super) struct StopReasons<'a> {
    /// An earlier candidate has failed.
    pub(super) is_obsolete: &'a dyn Fn() -> bool,
    pub(super) is_late: &'a dyn Fn() -> bool,
}

impl StopReasons<'_> {
    pub(super) fn any_holds(&self) -> bool {
        (self.is_obsolete)() || (self.is_late)()
    }
}

pub(super) struct Trials<'a> {
    runner: &'a Runner<'a>,
    budget: ShrinkBudget,
    began: Instant,
    pub(super) runs: u64,
    /// The part of the budget that is kept for the last pass.
    pub(super) reserve_percent: u32,
    /// The runs for which time is kept, so that a result has a rate.
    pub(super) reserved_runs: u32,
    /// Whether time ran out during some candidates.
    pub(super) was_cut_short: bool,
}

impl<'a> Trials<'a> {
    pub(super) fn new(runner: &'a Runner<'a>, budget: ShrinkBudget) -> Self {
        Self {
            runner,
            budget,
            began: Instant::now(),
            runs: 0,
            reserve_percent: 0,
            reserved_runs: 0,
            was_cut_short: false,
        }
    }

    fn runs_left(&self) -> u64 {
        let reserve = self.budget.runs_max / 100 * u64::from(self.reserve_percent);
        (self.budget.runs_max - reserve).saturating_sub(self.runs)
    }

    pub(super) fn out_of_time(&self) -> impl Fn() -> bool + Sync + use<'a> {
        let time = self.budget.time.map(|time| time / 100 * (100 - self.reserve_percent));
        let (runner, began) = (self.runner, self.began);
        let until_deadline = runner.deadline.map(|it| it.saturating_duration_since(began));
        let reserve = began.elapsed().div_f64(self.runs.max(1) as f64) * self.reserved_runs;
        let time = time.into_iter().chain(until_deadline).min().map(|it| it - reserve.min(it / 3));
        move || runner.is_stopped() || time.is_some_and(|time| began.elapsed() >= time)
    }

    pub(super) fn is_over(&self) -> bool {
        self.runs_left() == 0 || self.out_of_time()()
    }

    /// Runs the numbered candidates. Returns how many have ended, and those that failed.
    pub(super) fn run_all<F: Send>(
        &mut self,
        count: u64,
        mode: Mode,
        run: impl Fn(u64, &StopReasons<'_>) -> Trial<F> + Sync,
    ) -> (usize, Vec<(u64, F)>) {
        let is_late = self.out_of_time();
        let work = |number, is_obsolete: &dyn Fn() -> bool| match run(
            number,
            &StopReasons { is_obsolete, is_late: &is_late },
        ) {
            Trial::Failed(failure) => Some(Some(failure)),
            Trial::Passed => Some(None),
            Trial::Abandoned => None,
        };
        let pool = Pool {
            capacity: &self.runner.capacity,
            purpose: Purpose::Repetition,
            jobs: 0..count.min(self.runs_left()),
            is_ordered: mode == Mode::UntilFailure,
            is_last: &|failed: &Option<F>| mode == Mode::UntilFailure && failed.is_some(),
            is_stopped: &is_late,
        };
        let (mut ended, mut failures) = (0, Vec::new());
        let mut record = |number, failed: Option<F>| {
            ended += 1;
            failures.extend(failed.map(|failed| (number, failed)));
        };
        let late = pool.run(work, &mut record);
        late.into_iter().for_each(|(number, failed)| record(number, failed));
        self.runs += ended as u64;
        self.was_cut_short |= (ended as u64) < count && is_late();
        (ended, failures)
    }
}
