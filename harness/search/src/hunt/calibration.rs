//! Runs the cases with which a strategy measures a system. Their runs stay until all have ended, so
//! that a resumed hunt does not repeat them.

use super::Search;
use crate::analysis::observation::Observation;
use crate::execution::capacity::Purpose;
use crate::execution::runner::{AttemptError, Phase};
use crate::strategies::Calibration;
use checkers_core::reason::Reason;
use harness_case::TestCase;
use harness_config::exit::{Ending, Failure};
use harness_store::RunDir;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// A tentative run may take as long as the rest of the calibration, or this long.
const TENTATIVE_MIN: Duration = Duration::from_secs(5);

impl Search<'_> {
    pub(super) fn calibrate(&self) -> Result<(), Failure> {
        if self.journal().knowledge.profile.is_some() {
            return Ok(());
        }
        let counted_ms = OnceLock::new();
        let profile = self.hunt.strategy.calibrate(&|case, calibration| {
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
            let limit = Duration::from_millis(*counted_ms.get_or_init(|| self.journal().wall_ms));
            let deadline = Instant::now() + limit.max(TENTATIVE_MIN);
            Ok(self.run_calibration(case, &|| Instant::now() > deadline).ok())
        })?;
        let mut journal = self.journal();
        for text in profile.iter().flat_map(|profile| &profile.warnings) {
            journal.add_warning(Reason::Unsupported, text);
        }
        journal.knowledge.profile = profile.filter(|_| !self.runner.is_stopped());
        if journal.knowledge.profile.is_some() {
            let runs = Vec::from_iter(std::mem::take(&mut journal.calibration_runs).into_values());
            self.save(&journal);
            journal.release_runs(&self.runner.directory, &runs);
        }
        Ok(())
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
            Ok(observed) => self.follow_up(observed),
            Err(AttemptError::Interrupted) => {
                self.runner.halt(Ending::Interrupted, String::new());
                return Ok(None);
            }
            Err(error) => return Err(Failure::SetUp(error.to_string())),
        };
        self.record(None, self.examine(&mut observed), &mut observed);
        let mut journal = self.journal();
        journal.calibration_cases = journal.tally.cases;
        journal.calibration_inconclusive = journal.tally.cases - journal.conclusive_cases();
        // Shared nodes have to show in a run without faults that they are still healthy.
        if !self.runner.has_shared_nodes() {
            journal
                .calibration_runs
                .extend(observed.keep_without_report(directory).map(|run| (scenario, run)));
        }
        self.save(&journal);
        Ok(Some(observed))
    }
}
