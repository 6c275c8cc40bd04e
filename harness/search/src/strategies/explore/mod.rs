//! The strategy of `tribunal exec --explore`. Pure.
//!
//! The first round is a baseline, which records the calls of the test. The second has an attempt
//! for each call and fault, on a fresh cluster. Later rounds repeat the attempts without a result,
//! and confirm with a longer wait that the service does not recover.

mod steps;
mod summary;

use super::{Knowledge, Proposal, Strategy};
use crate::case::CaseDraft;
use crate::config::checks::CheckSetting;
use crate::config::values::AttemptMode;
use crate::exit::Failure;
use crate::run::executor::outcome::CaseOutcome;
use crate::search::observation::Observation;
use crate::search::symptom::Cause;
use crate::verdict::recovery::CONFIRMED_AFTER;
use checkers::reason::Reason;
use checkers::service::calls::{Calls, NEVER_CONTACTED};
use checkers::service::exploration::{AttemptResult, Recovery};
use checkers::sorting::SharedSort;
use checkers::verdict::Verdict;
use nemesis::registry::FaultSelection;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use steps::Caller;
use targets::connections::{UNNAMED, VARIANTS_MAX};
use targets::seed::Seed;

/// A finding needs a scenario, even if it has no fault.
const BASELINE_STEP: &str = "wait 0s";
const TRIES_MAX: u32 = 3;
/// A command hangs if it takes so many times as long as in the baseline, plus the margin.
const SLOWDOWN_MAX: u32 = 5;
const SLOWDOWN_MARGIN: Duration = Duration::from_secs(15);

#[doc(hidden)]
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
    /// A description of each call that has steps.
    calls: Vec<String>,
    attempts: Vec<Attempt>,
    /// What the baseline shows that no attempt can check.
    limits: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Attempt {
    step: String,
    caller: Caller,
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
    /// Its call did not occur again.
    Missed,
    Inconclusive(String),
    Suspected(Recovery),
    /// The test fails on the data of its own aborted run, so recovery cannot be checked.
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
        spec.checks.retain(|it| !matches!(it, CheckSetting::RecoverWithin(_)));
        if let Some(attempt) = exploration.attempts.iter_mut().find(|it| it.state == State::Waiting)
        {
            (attempt.state, attempt.tries) = (State::Running, attempt.tries + 1);
            (spec.scenario, spec.attempt) = (Some(attempt.step.clone()), exploration.mode);
            spec.op_timeout =
                SLOWDOWN_MAX * Duration::from_millis(exploration.command_ms) + SLOWDOWN_MARGIN;
            if attempt.is_confirmation {
                let deadline = checks.recover_within.unwrap_or(CONFIRMED_AFTER);
                spec.checks.push(CheckSetting::RecoverWithin(deadline));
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
        match exploration.attempts.iter_mut().find(|it| Some(&it.step) == step.as_ref()) {
            Some(attempt) => attempt.state = State::of(observed),
            None => {
                exploration.refusal =
                    exploration.plan(observed, &self.faults).err().map(|it| it.to_string());
            }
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
            // Leftover data of the test does not excuse an invariant that could not be checked.
            (_, Some(Recovery::KeptFailing)) if observed.has_reason(Reason::CommandFailed) => {
                Self::Suspected(Recovery::Stuck)
            }
            (_, Some(recovery)) if recovery != Recovery::Passed => Self::Suspected(recovery),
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
        self.plan_attempts(calls, &baseline.case.roster(), faults);
        let has_verify =
            baseline.judgements.iter().any(|it| it.checker == checkers::service::verify::CHECKER);
        self.plan_checks(result, has_verify);
        if !baseline.case.checks().enforces(checkers::recovery::CHECKER) {
            self.mode = Some(AttemptMode::Once);
        }
        if self.attempts.is_empty() { Err(Refusal::NoSteps) } else { Ok(()) }
    }

    fn plan_attempts(
        &mut self,
        calls: &Calls,
        roster: &nemesis::scenario::Roster,
        faults: &FaultSelection,
    ) {
        let mut all = Vec::new();
        for call in calls.calls.iter().filter(|it| it.distinct_requests + it.distinct_replies > 0) {
            let server = if call.server.is_empty() { "the nodes" } else { &call.server };
            let name = format!("{} from {} to {server}", call.name, call.caller);
            let (steps, caller) = (steps::of_call(call, roster, faults), Caller::of(call, calls));
            self.has_workers |= caller == Caller::Worker;
            if call.distinct_requests.max(call.distinct_replies) >= VARIANTS_MAX {
                self.limits
                    .push(format!("only the first {VARIANTS_MAX} variants of {name} get faults"));
            }
            if call.name == UNNAMED && !steps.is_empty() {
                self.limits.push(format!(
                    "some calls from {} to {server} are encrypted or not recognized, so different \
                     ones of the same size may have counted as one",
                    call.caller
                ));
            }
            match steps.len() {
                0 => self.limits.push(format!(
                    "{name} gets no fault; see --faults, and `faults` of these roles"
                )),
                number => self.calls.push(format!("{name}: {}", steps::format_count(number))),
            }
            all.extend(steps.into_iter().map(|(variant, step)| (variant, caller, step)));
        }
        // If time runs out, the calls inside the service matter most.
        all.shared_sort_by_key(|(variant, caller, _)| (*caller == Caller::Test, *variant));
        self.attempts.extend(all.into_iter().map(|(_, caller, step)| Attempt {
            step,
            caller,
            state: State::Waiting,
            tries: 0,
            is_confirmation: false,
        }));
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

    /// Returns how many attempts are due.
    fn plan_round(&mut self) -> u64 {
        // The test's own calls reach the service whole or not at all. If their faults leave data on
        // which the test fails, then aborting it is enough, and the service is not to blame.
        let leaves_data = self.attempts.iter().any(|it| {
            it.caller == Caller::Test
                && matches!(it.state, State::Suspected(Recovery::KeptFailing) | State::LeftoverData)
        });
        for attempt in &mut self.attempts {
            match attempt.state {
                State::Suspected(Recovery::KeptFailing) if leaves_data => {
                    attempt.state = State::LeftoverData;
                }
                State::Suspected(_) if !attempt.is_confirmation => {
                    (attempt.state, attempt.is_confirmation) = (State::Waiting, true);
                }
                State::Missed | State::Inconclusive(_) | State::Running
                    if attempt.tries < TRIES_MAX =>
                {
                    attempt.state = State::Waiting;
                }
                _ => {}
            }
        }
        self.steps_in(|state| *state == State::Waiting).len() as u64
    }

    fn steps_in(&self, is_meant: impl Fn(&State) -> bool) -> Vec<&str> {
        self.attempts.iter().filter(|it| is_meant(&it.state)).map(|it| it.step.as_str()).collect()
    }
}
