//! The strategy for processes, real or simulated: calibrated faults, mostly at events.

use super::draw::{CaseTemplate, Focus};
use super::{Calibration, Knowledge, Measure, Strategy};
use crate::case::{CaseDraft, TestCase};
use crate::config::PartialSpec;
use crate::config::values::StopOn;
use crate::exit::Failure;
use crate::search::admission::Admission;
use crate::search::observation::Observation;
use crate::search::profile::{DEFAULT_FAULTS, FAILOVER_MS_MAX, Profile, validate_faults};
use crate::search::symptom::Cause;
use crate::verdict::run_checks;
use std::time::Duration;
use targets::seed::Seed;

const SHORT_SETTLE: Duration = Duration::from_millis(500);

pub(super) struct Events {
    pub(super) template: CaseTemplate,
    /// The values of `--faults`.
    faults: Vec<String>,
}

pub(super) fn create(
    base: &CaseDraft,
    case: &TestCase,
    given: &PartialSpec,
) -> Result<Option<Box<dyn Strategy>>, Failure> {
    Ok(Some(Box::new(Events::new(base, case, given)?)))
}

impl Events {
    pub(super) fn new(
        base: &CaseDraft,
        case: &TestCase,
        given: &PartialSpec,
    ) -> Result<Self, Failure> {
        let faults = given.faults.clone().unwrap_or_else(|| vec![DEFAULT_FAULTS.to_owned()]);
        validate_faults(case, &faults)?;
        let mut options = base.clone();
        options.spec.crash_states = None;
        (options.spec.events, options.spec.stop_on) = (true, Some(StopOn::Violation));
        let admission = Admission::new(base, case, given)?;
        // Final reads that are repeated until the nodes agree need no fixed wait before them.
        let awaits_nodes = run_checks::requirements(case, &[], &case.checks())
            .is_some_and(|it| it.awaits_convergence && it.awaits_durability);
        let settle_after_steps = if awaits_nodes { SHORT_SETTLE } else { base.spec.settle };
        let template =
            CaseTemplate { options, admission, run_time: given.time, settle_after_steps };
        Ok(Self { template, faults })
    }
}

impl Strategy for Events {
    /// Runs the system without faults, then measures start-up and failover.
    fn calibrate(&self, measure: &Measure<'_>) -> Result<Option<Profile>, Failure> {
        let run = |steps: &str| measure(&self.template.with_steps(steps)?, Calibration::Counted);
        let Some(mut calm) = run("wait 2s; end")? else { return Ok(None) };
        // Some systems create their streams or tables at the first request.
        if calm.first_write_ms.is_none() && calm.violation.is_none() {
            let Some(longer) = run("wait 15s; end")? else { return Ok(None) };
            calm = longer;
        }
        let (has_leader, first_write_ms) =
            (!calm.elections_ms.is_empty() && calm.case.finds_leader(), calm.first_write_ms);
        let mut profile = Profile::new(&calm.case, &self.faults, &calm.events, has_leader)?;
        profile.warm_up_ms += first_write_ms.unwrap_or(0);
        profile.slowest_operation_ms = calm.slowest_operation_ms;
        // The system has started once, so a run that fails now only leaves an estimate in place.
        let measure = |steps: Option<String>| run(&steps?).ok()?;
        let (restart, failover) = std::thread::scope(|scope| {
            let failover = scope.spawn(|| measure(profile.failover_steps()));
            (measure(profile.startup_steps()), failover.join().unwrap_or(None))
        });
        if let Some(observed) = restart {
            let kill = observed.steps.first();
            profile.startup_ms = kill.map_or(profile.startup_ms, |it| it.healed_ms - it.start_ms);
            profile.set_failover_ms(observed.outage_ms.saturating_sub(profile.startup_ms));
        }
        if let Some(observed) = failover {
            let took_over = observed.steps.first().and_then(|fault| {
                let elected_ms = observed.elections_ms.iter().find(|ms| **ms > fault.start_ms)?;
                // A leader that only returns has no successor.
                (*elected_ms <= fault.healed_ms
                    && fault.healed_ms < fault.start_ms + FAILOVER_MS_MAX)
                    .then(|| elected_ms - fault.start_ms)
            });
            took_over.into_iter().for_each(|ms| profile.set_failover_ms(ms));
        }
        Ok(Some(profile))
    }

    fn propose(
        &self,
        seed: Seed,
        knowledge: &mut Knowledge,
        known: &[Cause],
    ) -> Result<TestCase, Failure> {
        let profile = knowledge.profile.as_ref().expect("calibration comes first");
        self.template.draw(seed, profile, &mut knowledge.coverage, known, Focus::AllFaults)
    }

    fn observe(&self, seen: &Observation, knowledge: &mut Knowledge) {
        if seen.tried.events > 0 {
            knowledge.coverage.add(&seen.events.events, &seen.steps, seen.main_ms);
        }
    }

    fn admission(&self) -> Admission {
        self.template.admission.clone()
    }

    fn overridden_settings(&self) -> &'static [&'static str] {
        &["fault_interval", "fault_length", "crash_states"]
    }
}
