//! The strategy of `tribunal exec --explore`. Pure.
//!
//! The first two rounds are baselines, which record the calls and effects of the test. A delayed
//! run may follow, which finds its pipelines. The next round has an attempt for each call and
//! fault, on a fresh cluster. Later rounds repeat the attempts without a result, try the calls that
//! only those have shown, and confirm that data which makes the test fail was left by the service.

mod control_runs;
mod doubts;
mod pipelines;
mod plan;
mod steps;
mod summary;
mod varying_names;

pub(crate) use control_runs::{WHOLE_CONTROL_RUNS, due_effects, make_control_run};

use super::{Knowledge, Proposal, Strategy};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
use crate::space::baseline::BASELINE_STEP;
use crate::space::calls;
use checkers_core::reason::Reason;
use checkers_core::service::calls::{Call, Calls};
use checkers_core::service::exploration::{AttemptResult, Recovery, TestOutcome};
use control_runs::PartialRun;
use harness_case::CaseDraft;
use harness_config::checks::{CheckSetting, FIXTURE_RECOVERY};
use harness_config::exit::Failure;
use harness_config::values::{AttemptMode, Baseline};
use harness_run::executor::outcome::CaseOutcome;
use nemesis::registry::FaultSelection;
use pipelines::Pipelines;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use steps::Caller;
use targets_core::seed::Seed;
use varying_names::FixedToken;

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
    /// How the test has failed in its first baseline, until the second one has ended.
    baseline_failure: Option<String>,
    /// Whether a baseline has failed when its body was repeated with the same fixtures.
    needs_new_fixtures: bool,
    /// Each shows that the test is flaky.
    runs_failed_without_fault: u64,
    /// Whether the command has several tests, so that it is explored as a whole.
    ignores_bodies: bool,
    baseline: Baseline,
    /// The calls whose names have varying parts.
    patterns: Vec<Call>,
    fixed_tokens: Vec<FixedToken>,
    /// By their last line.
    partial_runs: BTreeMap<u32, PartialRun>,
    /// The scopes whose caller has waited for a held reply until it was released.
    without_timeout: BTreeSet<String>,
    /// The steps after which the body failed with the same fixtures, perhaps on its own data.
    steps_with_new_fixtures: BTreeSet<String>,
    /// The steps that lack effects, and passed because the failure of the test was taken for the
    /// report of an error.
    steps_with_presumed_error: BTreeSet<String>,
    pipelines: Pipelines,
    /// The first step after which the test hung, with its stack.
    hang: Option<(String, Vec<String>)>,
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
    /// What no attempt checks, and no change of the test is expected for.
    untested: Vec<String>,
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
    /// If it holds a reply: the calls that share the timeout of its call.
    #[serde(default)]
    timeout_scope: Option<String>,
    /// Whether it loses a reply that may belong to a pipeline. HTTP has none in practice.
    #[serde(default)]
    may_hit_pipeline: bool,
    /// How the test has ended in its last try.
    #[serde(default)]
    outcome: TestOutcome,
    /// Whether its last try has not shown that the body passes again with the same fixtures,
    /// although the baselines did.
    #[serde(default)]
    had_new_fixtures: bool,
    /// The last line of a partial run, and its number of effects.
    #[serde(default)]
    effects_until_line: Option<(u32, u64)>,
    /// Whether it leaves out the repetition with the same fixtures.
    #[serde(default)]
    renews_fixtures: bool,
    /// Whether one of its tries has shown what a later pass does not excuse.
    #[serde(default)]
    has_lasting_doubt: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum State {
    Waiting,
    /// It holds a reply, and another step shows first whether its caller has a timeout.
    Deferred,
    /// Its caller has no timeout.
    Skipped,
    Running,
    Passed,
    Failed,
    /// Its variant of the call depends on timing, and did not occur again.
    Missed,
    /// A request of the baseline was not sent again, as if a cache had answered it.
    Vanished,
    Inconclusive(String),
    /// Effects are missing after the test has failed, and a partial run shows whether they are due.
    EndedEarly {
        line: u32,
        effects: u64,
        why: String,
    },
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
        spec.baseline = Some(Baseline {
            has_body: !exploration.ignores_bodies,
            keeps_all_fixtures: !exploration.needs_new_fixtures,
            ..Baseline::default()
        });
        if let Some(last_line) = exploration.begin_partial_run() {
            make_control_run(spec, true, Some(last_line));
        } else if let Some(scenario) = exploration.pipelines.begin_run() {
            (spec.scenario, spec.attempt) = (Some(scenario), Some(AttemptMode::Once));
            let has_body = exploration.baseline.has_body;
            spec.baseline = Some(Baseline { has_body, ..Baseline::default() });
            spec.op_timeout = command_timeout(exploration.command_ms, TRIES_MAX);
        } else if let Some(attempt) =
            exploration.attempts.iter_mut().find(|it| it.state == State::Waiting)
        {
            (attempt.state, attempt.tries) = (State::Running, attempt.tries + 1);
            (spec.scenario, spec.attempt) = (Some(attempt.step.clone()), exploration.mode);
            let mut baseline = exploration.baseline.clone();
            baseline.keeps_all_fixtures &= !attempt.renews_fixtures;
            (baseline.last_line, baseline.effects_until_line) =
                attempt.effects_until_line.unwrap_or_default();
            spec.baseline = Some(baseline);
            spec.op_timeout = command_timeout(exploration.command_ms, attempt.tries);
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
        if exploration.pipelines.is_run(observed) {
            return exploration.end_delayed_run(observed);
        }
        let mut attempts = exploration.attempts.iter();
        let Some(position) = attempts.position(|it| Some(&it.step) == step.as_ref()) else {
            match observed.case.spec.baseline.as_ref().map_or(0, |it| it.last_line) {
                0 => {
                    exploration.refusal =
                        exploration.plan(observed, self).err().map(|it| it.to_string());
                }
                line => exploration.end_partial_run(line, observed),
            }
            return;
        };
        let attempt = &mut exploration.attempts[position];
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
        exploration.note_doubts(position, observed);
        let attempt = &exploration.attempts[position];
        let (State::Missed, Some(baseline_requests)) = (&attempt.state, attempt.baseline_requests)
        else {
            return;
        };
        let seen = exploration.name_calls(&observed.calls.clone().unwrap_or_default());
        let call = seen.calls.iter().find(|it| calls::describe(it) == attempt.call);
        if call.is_none_or(|it| it.distinct_requests < baseline_requests) {
            exploration.attempts[position].state = State::Vanished;
        }
        // This run had no fault, so it shows the variants that occurred instead.
        if call.is_some() {
            exploration.plan_attempts(&seen, &observed.case, self);
        }
    }
}

/// The machine may have become busier since the baseline, so each try waits longer.
fn command_timeout(baseline_ms: u64, tries: u32) -> Duration {
    let slowdown = SLOWDOWN_MAX * tries.min(TRIES_MAX).pow(2);
    slowdown * Duration::from_millis(baseline_ms) + SLOWDOWN_MARGIN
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
        if std::mem::take(&mut self.needs_baseline) || self.pipelines.due_run().is_some() {
            return 1;
        }
        let partial_runs = self.plan_partial_runs();
        let survives_aborts = self.survives_aborts();
        // Timing may change a few calls, but not most.
        let may_be_timing = !self.lacks_most_calls();
        let tried = self.attempts.iter().filter(|it| it.tries > 0);
        let probed = BTreeSet::from_iter(tried.filter_map(|it| it.timeout_scope.clone()));
        for attempt in &mut self.attempts {
            let scope = attempt.timeout_scope.as_ref();
            match attempt.state {
                State::Deferred if scope.is_some_and(|it| probed.contains(it)) => {
                    let lacks_timeout = scope.is_some_and(|it| self.without_timeout.contains(it));
                    attempt.state = if lacks_timeout { State::Skipped } else { State::Waiting };
                }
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
        (partial_runs + self.steps_in(|state| *state == State::Waiting).len()) as u64
    }

    fn steps_without_call(&self) -> Vec<&str> {
        self.steps_in(|it| matches!(it, State::Missed | State::Vanished))
    }

    fn lacks_most_calls(&self) -> bool {
        2 * self.steps_without_call().len() > self.step_count()
    }

    fn step_count(&self) -> usize {
        self.steps_in(|it| *it != State::Skipped).len()
    }

    fn steps_in(&self, is_meant: impl Fn(&State) -> bool) -> Vec<&str> {
        self.attempts.iter().filter(|it| is_meant(&it.state)).map(|it| it.step.as_str()).collect()
    }
}
