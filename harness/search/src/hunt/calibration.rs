//! Runs the cases with which a strategy measures a system. Their runs stay until all have ended, so
//! that a resumed hunt does not repeat them.

use super::Search;
use crate::analysis::observation::Observation;
use crate::execution::capacity::Purpose;
use crate::execution::runner::{AttemptError, Phase};
use crate::space::profile::Profile;
use crate::strategies::Calibration;
use checkers_core::reason::Reason;
use harness_case::TestCase;
use harness_config::exit::{Ending, Failure};
use harness_run::executor::outcome::CaseOutcome;
use harness_store::RunDir;
use std::sync::OnceLock;
use std::thread::Scope;
use std::time::{Duration, Instant};

/// A tentative run may take so many times as long as the first run did, or this long.
const TENTATIVE_FACTOR: u32 = 3;
const TENTATIVE_MIN: Duration = Duration::from_secs(5);

impl Search<'_> {
    /// The cases that have begun meanwhile go on in `scope`.
    pub(super) fn calibrate<'scope>(
        &'scope self,
        scope: &'scope Scope<'scope, '_>,
    ) -> Result<(), Failure> {
        if self.journal().knowledge.profile.as_ref().is_some_and(|it| !it.is_estimate) {
            return Ok(());
        }
        let begin_opening = |estimate: &Profile| {
            // Shared nodes get only faults whose length was measured.
            if self.policy.follows_up_failures() && !estimate.is_exclusive {
                self.journal().knowledge.profile = Some(estimate.clone());
                estimate.opening.iter().try_for_each(|_| self.begin_case(estimate, scope));
            }
        };
        let first_run = OnceLock::new();
        let measure = |case: &TestCase, calibration| {
            let stop = || self.runner.is_stopped();
            let Some(_slot) = self.runner.capacity.acquire(Purpose::Case, &stop) else {
                return Ok(None);
            };
            let case = &mut self.continuing(case.clone());
            case.shorten_wait_for_duplicates();
            if calibration == Calibration::Counted {
                return self.measure_once(case);
            } else if calibration == Calibration::Uncounted {
                return Ok(self.run_calibration(case, &|| false).ok());
            }
            // A system that rejects a setting would use up every timeout of the run.
            let limit =
                *first_run.get_or_init(|| self.runner.capacity.mean_run_time()) * TENTATIVE_FACTOR;
            let deadline = Instant::now() + limit.max(TENTATIVE_MIN);
            Ok(self.run_calibration(case, &|| Instant::now() > deadline).ok())
        };
        let count_run = |observed| {
            // A violation is reported even if the hunt has ended, and no slot is given out.
            let _slot = self.runner.capacity.acquire(Purpose::Case, &|| self.runner.is_stopped());
            self.count_calibration(observed);
        };
        let profile = self.hunt.strategy.calibrate(&measure, &count_run, &begin_opening)?;
        let mut journal = self.journal();
        for text in profile.iter().flat_map(|profile| &profile.warnings) {
            journal.add_warning(Reason::Unsupported, text);
        }
        if let Some(profile) = profile.filter(|_| !self.runner.is_stopped()) {
            if let Some(bytes) = profile.refused_value_bytes {
                let text = format!(
                    "values of {bytes} bytes, since a run with them did not pass; to see why, use \
                     `tribunal run --value-size {bytes}`"
                );
                journal.add_limit(Reason::Other, &text);
            }
            journal.knowledge.profile = Some(profile);
            let runs = Vec::from_iter(std::mem::take(&mut journal.calibration_runs).into_values());
            self.save(&journal);
            journal.release_runs(&self.runner.directory, &runs);
        }
        Ok(())
    }

    /// Starts the next case of the opening, if there is one. The other runs of the calibration can
    /// take all the time of a short hunt.
    fn begin_case<'scope>(
        &'scope self,
        estimate: &Profile,
        scope: &'scope Scope<'scope, '_>,
    ) -> Option<()> {
        let position = {
            let journal = self.journal();
            journal.knowledge.work_list.has_waiting_opening(estimate).then_some(journal.position)?
        };
        let is_over = || self.runner.is_stopped() || position >= self.hunt.cases_max;
        let slot = self.runner.capacity.acquire(Purpose::Case, &is_over)?;
        let proposal = self.propose(position).map_err(|it| self.fail(it)).ok()?;
        scope.spawn(move || {
            match self.run_proposal(position, proposal, &|| false) {
                Ok(Some(observed)) => self.follow_up_and_record(Some(position), observed),
                Ok(None) => {}
                Err(failure) => self.fail(failure),
            }
            drop(slot);
        });
        Some(())
    }

    fn run_calibration(
        &self,
        case: &TestCase,
        stop: &dyn Fn() -> bool,
    ) -> Result<Observation, AttemptError> {
        self.runner.run(case, Phase::Calibration, &case.seed.0.to_string(), stop)
    }

    /// Runs and counts a case, unless the hunt did so before it was resumed.
    fn measure_once(&self, case: &TestCase) -> Result<Option<Observation>, Failure> {
        let (directory, scenario) =
            (&self.runner.directory, case.spec.scenario.clone().unwrap_or_default());
        let earlier = self.journal().calibration_runs.get(&scenario).map(|run| directory.join(run));
        if let Some(Ok(observed)) = earlier.map(|run| Observation::read(RunDir::at(run))) {
            return Ok(Some(observed));
        }
        let mut observed = match self.run_calibration(case, &|| false) {
            Ok(observed) => self.count_calibration(observed),
            Err(AttemptError::Interrupted) => {
                self.runner.halt(Ending::Interrupted, String::new());
                return Ok(None);
            }
            Err(error) => return Err(Failure::SetUp(error.to_string())),
        };
        let mut journal = self.journal();
        // Shared nodes have to show in a run without faults that they are still healthy.
        if !self.runner.has_shared_nodes() {
            journal
                .calibration_runs
                .extend(observed.keep_without_report(directory).map(|run| (scenario, run)));
        }
        self.save(&journal);
        Ok(Some(observed))
    }

    /// Records a run as a case of the calibration. It may be repeated, so the caller has a slot.
    fn count_calibration(&self, observed: Observation) -> Observation {
        let mut observed = self.follow_up(observed);
        self.record(None, self.examine(&mut observed), &mut observed);
        let is_conclusive =
            observed.tried.outcome == CaseOutcome::Valid || observed.has_otherwise_passed();
        let mut journal = self.journal();
        journal.calibration_cases += 1;
        journal.calibration_inconclusive += u64::from(!is_conclusive);
        observed
    }
}
