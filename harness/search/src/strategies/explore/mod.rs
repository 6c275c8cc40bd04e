//! The strategy of `tribunal exec --explore`. Pure.
//!
//! The first round is a baseline, which records the calls of the test. The second has an attempt
//! for each call and fault, on a fresh cluster. Later rounds repeat the attempts without a result,
//! try the calls that only those have shown, and confirm that data which makes the test fail was
//! left by the service.

mod steps;
mod summary;

use super::{Knowledge, Proposal, Strategy};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
use crate::space::calls;
use checkers_core::reason::Reason;
use checkers_core::service::calls::{Calls, NEVER_CONTACTED};
use checkers_core::service::exploration::{AttemptResult, Recovery};
use checkers_core::sorting::SharedSort;
use checkers_core::verdict::Verdict;
use harness_case::{CaseDraft, TestCase};
use harness_config::checks::CheckSetting;
use harness_config::exit::Failure;
use harness_config::values::AttemptMode;
use harness_run::executor::outcome::CaseOutcome;
use nemesis::registry::FaultSelection;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;
use steps::Caller;
use targets_core::connections::VARIANTS_MAX;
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
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Exploration {
    /// The most that the baseline has passed; nothing until it has.
    mode: Option<AttemptMode>,
    /// Why the baseline cannot be explored.
    refusal: Option<String>,
    command_ms: u64,
    has_workers: bool,
    attempts: Vec<Attempt>,
    /// What the baseline shows that no attempt can check.
    limits: Vec<String>,
    /// Why some calls may get no fault although they should, which rules out a pass.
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
        if let Some(attempt) = exploration.attempts.iter_mut().find(|it| it.state == State::Waiting)
        {
            (attempt.state, attempt.tries) = (State::Running, attempt.tries + 1);
            (spec.scenario, spec.attempt) = (Some(attempt.step.clone()), exploration.mode);
            // The machine may have become busier since the baseline, so each try waits longer.
            let slowdown = SLOWDOWN_MAX * attempt.tries.min(TRIES_MAX).pow(2);
            spec.op_timeout =
                slowdown * Duration::from_millis(exploration.command_ms) + SLOWDOWN_MARGIN;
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
            exploration.refusal =
                exploration.plan(observed, &self.faults).err().map(|it| it.to_string());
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
        let (State::Missed, Some(baseline_requests)) = (&attempt.state, attempt.baseline_requests)
        else {
            return;
        };
        let mut calls = observed.calls.iter().flat_map(|it| &it.calls);
        let call = calls.find(|it| calls::describe(it) == attempt.call);
        if call.is_none_or(|it| it.distinct_requests < baseline_requests) {
            attempt.state = State::Vanished;
        }
        // This run had no fault, so it shows the variants that occurred instead.
        if let Some(calls) = call.and(observed.calls.as_ref()) {
            exploration.plan_attempts(calls, &observed.case, &self.faults);
        }
    }
}

impl State {
    fn of(observed: &Observation) -> Self {
        let AttemptResult { was_hit, recovery, .. } = observed.attempt.clone().unwrap_or_default();
        match (&observed.tried.outcome, recovery) {
            (CaseOutcome::Violation(_) | CaseOutcome::Panicked(_), _) => Self::Failed,
            // A test that fails although nothing was hit says nothing about the service.
            (_, Some(Recovery::Stuck | Recovery::KeptFailing)) if was_hit == Some(false) => {
                Self::Inconclusive("the command failed before the fault".to_owned())
            }
            (_, Some(Recovery::Stuck | Recovery::KeptFailing)) => Self::LeftoverData,
            (CaseOutcome::Unknown(why), _) => Self::Inconclusive(why.clone()),
            _ if was_hit == Some(false) => Self::Missed,
            (CaseOutcome::Vacuous(why), _) => Self::Inconclusive(why.clone()),
            (CaseOutcome::Valid, _) => Self::Passed,
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("a check fails without any fault")]
    Violation,
    #[error("{0}")]
    Inconclusive(String),
    #[error(
        "calls can be recorded only for a system file, on a cluster that Tribunal starts with \
         network namespaces or Docker (see `tribunal doctor`)"
    )]
    CallsNotRecorded,
    #[error("{NEVER_CONTACTED}")]
    NeverContacted,
    #[error(
        "none of the command's calls can get a fault; an exploration uses reset-connections, \
         lost-replies, late-replies, error-responses and kill"
    )]
    NoSteps,
}

impl Exploration {
    fn plan(&mut self, baseline: &Observation, faults: &FaultSelection) -> Result<(), Refusal> {
        let doubt = baseline.judgements.iter().find_map(|it| match &it.verdict {
            Verdict::Unknown { why } => Some(why.clone()),
            _ => None,
        });
        if baseline.has_failed() {
            return Err(Refusal::Violation);
        } else if let Some(why) = doubt {
            return Err(Refusal::Inconclusive(why));
        }
        let recorded = baseline.attempt.as_ref().zip(baseline.calls.as_ref());
        let (result, calls) = recorded.ok_or(Refusal::CallsNotRecorded)?;
        if !calls.has_client_calls() {
            return Err(Refusal::NeverContacted);
        }
        self.plan_attempts(calls, &baseline.case, faults);
        let has_verify = baseline
            .judgements
            .iter()
            .any(|it| it.checker == checkers_core::service::verify::CHECKER);
        self.plan_checks(result, has_verify);
        if !baseline.case.checks().enforces(checkers::recovery::CHECKER) {
            self.mode = Some(AttemptMode::Once);
        }
        if self.attempts.is_empty() { Err(Refusal::NoSteps) } else { Ok(()) }
    }

    /// Adds the steps that are not planned yet.
    fn plan_attempts(&mut self, calls: &Calls, case: &TestCase, faults: &FaultSelection) {
        let (roster, is_from_baseline) = (case.roster(), self.attempts.is_empty());
        let planned = BTreeSet::from_iter(self.attempts.iter().map(|it| it.step.clone()));
        let mut new = Vec::new();
        for call in calls.calls.iter().filter(|it| it.distinct_requests + it.distinct_replies > 0) {
            let (name, caller) = (calls::describe(call), Caller::of(call, calls));
            let steps = steps::of_call(call, &roster, faults);
            self.has_workers |= caller == Caller::Worker;
            let is_recent = |ms| 2 * Duration::from_millis(ms) < case.spec.settle;
            if steps.is_empty() {
                self.limits.extend(is_from_baseline.then(|| {
                    format!("{name} gets no fault; see --faults, and `faults` of these roles")
                }));
            } else if call.unreadable_age_ms.is_some_and(is_recent) {
                self.gap = Some(format!("{name} {}", summary::UNREADABLE_POLL));
            } else if call.distinct_requests.max(call.distinct_replies) >= VARIANTS_MAX {
                self.gap = Some(format!(
                    "only the first {VARIANTS_MAX} variants of {name} got faults; explore a \
                     shorter test"
                ));
            }
            let steps = steps.into_iter().filter(|(_, step)| !planned.contains(step));
            let attempt = |step| Attempt {
                step,
                call: name.clone(),
                caller,
                baseline_requests: is_from_baseline.then_some(call.distinct_requests),
                was_aborted: false,
                state: State::Waiting,
                tries: 0,
                is_confirmation: false,
            };
            new.extend(steps.map(|(variant, step)| (variant, attempt(step))));
        }
        // If time runs out, the calls inside the service matter most.
        new.shared_sort_by_key(|(variant, it)| (it.caller == Caller::Test, *variant));
        self.attempts.extend(new.into_iter().map(|(_, attempt)| attempt));
    }

    /// An attempt is held only to what the test satisfies without a fault.
    fn plan_checks(&mut self, baseline: &AttemptResult, has_verify: bool) {
        let (mode, of_reruns) = match (baseline.recovery, baseline.is_repeatable) {
            (Some(Recovery::Passed), true) => (AttemptMode::Recheck, None),
            (Some(Recovery::Passed), false) => (AttemptMode::Rerun, Some(summary::NOT_IDEMPOTENT)),
            _ => (AttemptMode::Once, Some(summary::NOT_REPEATABLE)),
        };
        (self.mode, self.command_ms) = (Some(mode), baseline.command_ms);
        let of_invariants = match &baseline.effects {
            None => (!has_verify).then_some(summary::NO_INVARIANT),
            Some(effects) => effects.iter().any(|it| it.count == 0).then_some(summary::NO_EFFECT),
        };
        self.limits.splice(0..0, of_invariants.into_iter().chain(of_reruns).map(String::from));
    }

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
