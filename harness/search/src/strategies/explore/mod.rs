//! The strategy of `tribunal exec --explore`. Pure.
//!
//! The first two rounds are baselines, which record the calls and effects of the test. The third
//! has an attempt for each call and fault, on a fresh cluster. Later rounds repeat the attempts
//! without a result, try the calls that only those have shown, and confirm that data which makes
//! the test fail was left by the service.

mod plan;
mod steps;
mod summary;
mod varying_names;

use super::{Knowledge, Proposal, Strategy};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
use crate::space::calls;
use checkers_core::reason::Reason;
use checkers_core::service::calls::{Call, Calls};
use checkers_core::service::exploration::{AttemptResult, NewEffects, Recovery};
use checkers_core::service::listing::Guarantee;
use harness_case::CaseDraft;
use harness_config::checks::{CheckSetting, FIXTURE_RECOVERY};
use harness_config::exit::Failure;
use harness_config::values::{AttemptMode, Baseline};
use harness_run::executor::outcome::CaseOutcome;
use nemesis::registry::FaultSelection;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;
use steps::Caller;
use targets_core::seed::Seed;

/// A finding needs a scenario, even if it has no fault.
const BASELINE_STEP: &str = "wait 0s";
const TRIES_MAX: u32 = 3;
/// A request that depends on timing should not make the exploration unknown.
const VANISHED_TRIES_MAX: u32 = 10;
/// A command hangs if it takes so many times as long as in the baseline, plus the margin.
const SLOWDOWN_MAX: u32 = 5;
const SLOWDOWN_MARGIN: Duration = Duration::from_secs(15);

pub struct Explorer {
    /// The baseline without its scenario.
    pub base: CaseDraft,
    pub faults: FaultSelection,
    /// The values of `--calls`.
    pub calls: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Exploration {
    /// Until the second one has ended.
    #[serde(skip)]
    first_baseline: Option<(AttemptResult, Calls)>,
    needs_baseline: bool,
    /// Whether the command has several tests, so that it is explored as a whole.
    ignores_bodies: bool,
    baseline: Baseline,
    /// The calls whose names have varying parts.
    patterns: Vec<Call>,
    /// The calls that `--calls` leaves out.
    unselected: BTreeSet<String>,
    /// Whether the body passes again with the same fixtures if there is no fault.
    keeps_fixtures: bool,
    /// The steps after which the test did not announce the end of its body.
    steps_without_end: BTreeSet<String>,
    /// The hashes of the baseline's effects, if their order is claimed.
    effect_order: Vec<u64>,
    /// The calls whose repetitions get no faults.
    repeated: BTreeSet<String>,
    /// How long the attempts wait for held replies and late duplicates at most.
    waits_ms: u64,
    /// The most that the baseline has passed; nothing until it has.
    mode: Option<AttemptMode>,
    /// Why the baseline cannot be explored.
    refusal: Option<String>,
    command_ms: u64,
    has_workers: bool,
    attempts: Vec<Attempt>,
    /// What the baseline shows that no attempt can check.
    limits: Vec<String>,
    /// What rules out a pass, even if each step passes in one of its tries.
    gap: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Attempt {
    step: String,
    call: String,
    caller: Caller,
    /// How many distinct requests of its call the baseline had, unless a later run added the step.
    baseline_requests: Option<usize>,
    was_aborted: bool,
    state: State,
    tries: u32,
    is_confirmation: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum State {
    Waiting,
    Running,
    Passed,
    Failed,
    /// Its variant of the call depends on timing, and did not occur again.
    Missed,
    /// A request of the baseline was not sent again, as if a cache had answered it.
    Vanished,
    Inconclusive(String),
    /// The test keeps failing on stored data, which either it or the service may have left.
    LeftoverData,
}

impl Strategy for Explorer {
    fn plan_round(&self, knowledge: &mut Knowledge) -> Option<u64> {
        let round = knowledge.exploration.as_mut().map(Exploration::plan_round);
        knowledge.exploration.get_or_insert_default();
        round.or(Some(1))
    }

    fn propose(
        &self,
        seed: Seed,
        knowledge: &mut Knowledge,
        _: &[Cause],
    ) -> Result<Proposal, Failure> {
        let (exploration, mut draft) =
            (knowledge.exploration.get_or_insert_default(), self.base.clone());
        let (checks, spec) = (draft.clone().resolve()?.checks(), &mut draft.spec);
        (spec.seed, spec.scenario) = (Some(seed.0), Some(BASELINE_STEP.to_owned()));
        spec.baseline =
            Some(Baseline { has_body: !exploration.ignores_bodies, ..Baseline::default() });
        if let Some(attempt) = exploration.attempts.iter_mut().find(|it| it.state == State::Waiting)
        {
            (attempt.state, attempt.tries) = (State::Running, attempt.tries + 1);
            (spec.scenario, spec.attempt) = (Some(attempt.step.clone()), exploration.mode);
            spec.baseline = Some(exploration.baseline);
            // The machine may have become busier since the baseline, so each try waits longer.
            let slowdown = SLOWDOWN_MAX * attempt.tries.min(TRIES_MAX).pow(2);
            spec.op_timeout =
                slowdown * Duration::from_millis(exploration.command_ms) + SLOWDOWN_MARGIN;
            // Old fixtures are not awaited if they never work twice, or if a pass is ruled out.
            if exploration.baseline.repeats_body
                && (!exploration.keeps_fixtures || exploration.gap.is_some())
            {
                spec.checks.push(CheckSetting::Disable(FIXTURE_RECOVERY.to_owned()));
            }
            if attempt.is_confirmation {
                spec.attempt = Some(AttemptMode::Confirm);
            }
            if exploration.has_workers && checks.duplicates_within.is_none() {
                // A job that the fault has hit may be retried long after the test has ended.
                let wait = if attempt.caller == Caller::Worker {
                    checks.converge_within
                } else {
                    spec.settle
                };
                spec.checks.push(CheckSetting::DuplicatesWithin(wait));
            }
        }
        Ok(Proposal { case: draft.resolve()?, row: None })
    }

    fn observe(&self, observed: &Observation, knowledge: &mut Knowledge) {
        let (exploration, step) =
            (knowledge.exploration.get_or_insert_default(), &observed.case.spec.scenario);
        let mut attempts = exploration.attempts.iter_mut();
        let Some(attempt) = attempts.find(|it| Some(&it.step) == step.as_ref()) else {
            exploration.refusal = exploration.plan(observed, self).err().map(|it| it.to_string());
            return;
        };
        attempt.state = match State::of(observed) {
            State::Failed => State::Failed,
            // A second try that passes does not explain why the first one kept failing.
            _ if attempt.is_confirmation => State::LeftoverData,
            // Leftover data of the test does not excuse an invariant that could not be checked.
            State::LeftoverData if observed.has_reason(Reason::CommandFailed) => {
                attempt.is_confirmation = true;
                State::Waiting
            }
            state => state,
        };
        attempt.was_aborted = observed.attempt.as_ref().is_some_and(|it| it.was_aborted);
        let AttemptResult { body, effects, .. } = observed.attempt.clone().unwrap_or_default();
        let NewEffects { count, order, .. } = effects.and_then(Result::ok).unwrap_or_default();
        let expected = observed.case.checked_effects().map_or(&[][..], |it| &it.expect);
        let has_more_effects = attempt.state == State::Passed
            && (1..count).contains(&exploration.baseline.effects)
            && !Guarantee::AtLeastOnce.is_sole_count(expected);
        if has_more_effects {
            attempt.state = State::Inconclusive(summary::MORE_EFFECTS.to_owned());
        }
        // These may be symptoms of an intermittent bug, so a later try that passes is no excuse.
        if let State::Inconclusive(why) = &attempt.state
            && (has_more_effects || body.has_suspect_fixtures || body.is_broken_by_abort)
        {
            exploration.gap.get_or_insert_with(|| summary::without_result(&attempt.step, why));
        }
        if attempt.state == State::Passed {
            let are_fixtures_stuck = body.has_repeated
                && body.needed_new_fixtures
                && observed.case.checks().enforces(FIXTURE_RECOVERY);
            let is_reordered = !has_same_order(&order, &exploration.effect_order);
            let doubt = is_reordered
                .then_some(summary::OTHER_ORDER)
                .or(are_fixtures_stuck.then_some(summary::NEW_FIXTURES));
            if let Some(doubt) = doubt {
                exploration.gap.get_or_insert_with(|| format!("after `{}`, {doubt}", attempt.step));
            }
            if body.has_begun && !body.has_ended {
                exploration.steps_without_end.insert(attempt.step.clone());
            }
        }
        let (State::Missed, Some(baseline_requests)) = (&attempt.state, attempt.baseline_requests)
        else {
            return;
        };
        let seen = observed.calls.clone().unwrap_or_default();
        let seen = varying_names::generalize(&seen, &exploration.patterns);
        let call = seen.calls.iter().find(|it| calls::describe(it) == attempt.call);
        if call.is_none_or(|it| it.distinct_requests < baseline_requests) {
            attempt.state = State::Vanished;
        }
        // This run had no fault, so it shows the variants that occurred instead.
        if call.is_some() {
            exploration.plan_attempts(&seen, &observed.case, self);
        }
    }
}

/// Whether the effects occur as in the baseline, of which some may be missing.
fn has_same_order(effects: &[u64], baseline: &[u64]) -> bool {
    let mut baseline = baseline.iter();
    effects.iter().all(|it| *it == effects[0])
        || effects.iter().all(|effect| baseline.any(|it| it == effect))
}

impl State {
    fn of(observed: &Observation) -> Self {
        let AttemptResult { was_hit, recovery, body, .. } =
            observed.attempt.clone().unwrap_or_default();
        match (&observed.tried.outcome, recovery) {
            (CaseOutcome::Violation(_) | CaseOutcome::Panicked(_), _) => Self::Failed,
            // A test that fails although nothing was hit says nothing about the service.
            (_, Some(Recovery::Stuck | Recovery::KeptFailing)) if was_hit == Some(false) => {
                Self::Inconclusive("the command failed before the fault".to_owned())
            }
            _ if body.is_broken_by_abort => Self::Inconclusive(summary::BROKEN_BY_ABORT.to_owned()),
            (_, Some(Recovery::Stuck | Recovery::KeptFailing)) => Self::LeftoverData,
            (CaseOutcome::Unknown(why), _) => Self::Inconclusive(why.clone()),
            _ if was_hit == Some(false) => Self::Missed,
            (CaseOutcome::Vacuous(why), _) => Self::Inconclusive(why.clone()),
            (CaseOutcome::Valid, _) => Self::Passed,
        }
    }
}

impl Exploration {
    /// The test's own calls reach the service whole or not at all, so their faults are a control:
    /// the test is known to leave no harmful data if it passes again after an abort at each call.
    fn survives_aborts(&self) -> bool {
        let own = || self.attempts.iter().filter(|it| it.caller == Caller::Test);
        let survived = own().filter(|it| it.was_aborted && it.state == State::Passed);
        let survived = BTreeSet::from_iter(survived.map(|it| &it.call));
        !survived.is_empty()
            && own().all(|it| survived.contains(&it.call) && it.state != State::LeftoverData)
    }

    /// Returns how many attempts are due.
    fn plan_round(&mut self) -> u64 {
        if std::mem::take(&mut self.needs_baseline) {
            return 1;
        }
        let survives_aborts = self.survives_aborts();
        // Timing may change a few calls, but not most.
        let may_be_timing = !self.lacks_most_calls();
        for attempt in &mut self.attempts {
            match attempt.state {
                State::Vanished if may_be_timing && attempt.tries < VANISHED_TRIES_MAX => {
                    attempt.state = State::Waiting;
                }
                State::LeftoverData if survives_aborts && !attempt.is_confirmation => {
                    (attempt.state, attempt.is_confirmation) = (State::Waiting, true);
                }
                State::Missed | State::Vanished | State::Inconclusive(_) | State::Running
                    if attempt.tries < TRIES_MAX =>
                {
                    attempt.state = State::Waiting;
                }
                _ => {}
            }
        }
        self.steps_in(|state| *state == State::Waiting).len() as u64
    }

    fn steps_without_call(&self) -> Vec<&str> {
        self.steps_in(|it| matches!(it, State::Missed | State::Vanished))
    }

    fn lacks_most_calls(&self) -> bool {
        2 * self.steps_without_call().len() > self.attempts.len()
    }

    fn steps_in(&self, is_meant: impl Fn(&State) -> bool) -> Vec<&str> {
        self.attempts.iter().filter(|it| is_meant(&it.state)).map(|it| it.step.as_str()).collect()
    }
}
