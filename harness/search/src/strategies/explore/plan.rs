//! Derives the attempts of an exploration, and what they can check, from its baselines. Pure.

use super::steps::{self, Caller, Step};
use super::{Attempt, Exploration, Explorer, State, summary, varying_names};
use crate::analysis::observation::Observation;
use crate::space::baseline::common_baseline;
use crate::space::calls;
use checkers_core::reason::Reason;
use checkers_core::service::calls::{Calls, NEVER_CONTACTED};
use checkers_core::service::exploration::{
    AttemptResult, HOLD, Recovery, SameFixtures, TestEnd, TestOutcome,
};
use checkers_core::sorting::SharedSort;
use checkers_core::verdict::Verdict;
use harness_case::TestCase;
use harness_config::checks::FIXTURE_RECOVERY;
use harness_config::values::{AttemptMode, Baseline};
use std::collections::BTreeSet;
use std::time::Duration;
use targets_core::connections::{ConnectionEffect, UNNAMED, VARIANTS_MAX};

#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("a check fails without any fault")]
    Violation,
    #[error("the test is flaky: without any fault, it passed in one run and {0} in another")]
    Flaky(String),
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
    #[error("--calls selects none of the calls that can get a fault")]
    NoneSelected,
}

impl Exploration {
    pub(super) fn plan(
        &mut self,
        baseline: &Observation,
        explorer: &Explorer,
    ) -> Result<(), Refusal> {
        let first = self.first_baseline.take();
        let doubt = baseline.judgements.iter().find_map(|it| match &it.verdict {
            // Each attempt has to get past such a limit itself, and has several tries.
            _ if it.has_reason(Reason::EnvironmentLimit) => None,
            Verdict::Unknown { why, .. } => Some(why.clone()),
            _ => None,
        });
        let test = baseline.attempt.as_ref().map_or_default(|it| it.test.clone());
        if baseline.has_failed() {
            return Err(Refusal::Violation);
        } else if self.repeats_failed_baseline(&test, first.is_some())? {
            return Ok(());
        } else if let Some(why) = doubt {
            return Err(Refusal::Inconclusive(why));
        }
        let recorded = baseline.attempt.as_ref().zip(baseline.calls.as_ref());
        let (result, calls) = recorded.ok_or(Refusal::CallsNotRecorded)?;
        if result.body.is_one_of_several {
            (self.ignores_bodies, self.needs_baseline) = (true, true);
            return Ok(());
        }
        self.needs_new_fixtures |= result.body.same_fixtures == Some(SameFixtures::Undecided);
        let Some((first_result, first_calls)) = first else {
            self.limits.extend(
                result
                    .other_servers
                    .iter()
                    .map(|it| format!("the test contacted {it}, {}", summary::NO_ROLE)),
            );
            self.first_baseline = calls.has_client_calls().then(|| (result.clone(), calls.clone()));
            self.needs_baseline = self.first_baseline.is_some();
            return self.needs_baseline.then_some(()).ok_or(Refusal::NeverContacted);
        };
        self.patterns = varying_names::patterns(&first_calls, calls);
        let general = [&first_calls, calls].map(|it| varying_names::generalize(it, &self.patterns));
        let (fixed_tokens, truncated) = varying_names::fixed_tokens(&general[0], &general[1]);
        self.fixed_tokens = fixed_tokens;
        self.untested.extend(truncated.iter().map(|call| {
            format!(
                "some requests of {call}, because only {} that differ in a token, such as the hash \
                 of a script, get their own faults",
                varying_names::TOKENS_OF_CALL_MAX
            )
        }));
        let named = general.map(|it| varying_names::split_by_tokens(it, &self.fixed_tokens));
        for calls in &named {
            self.plan_attempts(calls, &baseline.case, explorer);
        }
        self.plan_delayed_run(&named, &baseline.case.roster());
        let has_verify = baseline
            .judgements
            .iter()
            .any(|it| it.checker == checkers_core::service::verify::CHECKER);
        self.plan_checks([&first_result, result], has_verify);
        let runs_in_test =
            first_calls.calls.iter().all(|it| Caller::of(it, &first_calls) != Caller::Service);
        if runs_in_test && !self.baseline.repeats_body && self.mode != Some(AttemptMode::Once) {
            self.limits.push(summary::NEW_PROCESS.to_owned());
        }
        if !baseline.case.checks().enforces(checkers::recovery::CHECKER) {
            self.mode = Some(AttemptMode::Once);
        } else if self.baseline.repeats_body && !self.baseline.keeps_all_fixtures {
            let is_declared = !baseline.case.checks().enforces(FIXTURE_RECOVERY);
            let why =
                if is_declared { summary::FIXTURES_DECLARED } else { summary::FIXTURES_USED_UP };
            self.untested.push(format!("{}, because {why}", summary::SAME_FIXTURES));
        }
        let refusal =
            if explorer.calls.is_empty() { Refusal::NoSteps } else { Refusal::NoneSelected };
        if self.attempts.is_empty() { Err(refusal) } else { Ok(()) }
    }

    /// A second run tells a broken test from a flaky one. Returns whether that run is due.
    fn repeats_failed_baseline(
        &mut self,
        test: &TestOutcome,
        has_passed_before: bool,
    ) -> Result<bool, Refusal> {
        match (self.baseline_failure.take(), test.end.is_failure()) {
            (None, true) if has_passed_before => Err(Refusal::Flaky(test.describe())),
            (Some(failure), false) if test.end == TestEnd::Passed => Err(Refusal::Flaky(failure)),
            (None, true) => {
                (self.baseline_failure, self.needs_baseline) = (Some(test.describe()), true);
                Ok(true)
            }
            _ => Ok(false),
        }
    }

    /// The calls of a run, with the names that the baselines have taught.
    pub(super) fn name_calls(&self, calls: &Calls) -> Calls {
        let general = varying_names::generalize(calls, &self.patterns);
        varying_names::split_by_tokens(general, &self.fixed_tokens)
    }

    /// Adds the steps that are not planned yet.
    pub(super) fn plan_attempts(&mut self, calls: &Calls, case: &TestCase, explorer: &Explorer) {
        let (roster, is_from_baseline) = (case.roster(), self.attempts.is_empty());
        let planned = BTreeSet::from_iter(self.attempts.iter().map(Attempt::step_as_planned));
        let mut new = Vec::new();
        for call in calls.calls.iter().filter(|it| it.distinct_requests + it.distinct_replies > 0) {
            let (name, caller) = (calls::describe(call), Caller::of(call, calls));
            let steps = steps::of_call(call, &roster, &explorer.faults);
            self.has_workers |= caller == Caller::Worker;
            let is_recent = |ms| 2 * Duration::from_millis(ms) < case.spec.settle;
            // A Redis command is named as its client has spelled it.
            let selects = |text: &String| name.to_lowercase().contains(&text.to_lowercase());
            if !explorer.calls.is_empty() && !explorer.calls.iter().any(selects) {
                self.unselected.insert(name);
                continue;
            } else if steps.is_empty() {
                self.add_limit(format!(
                    "{name} gets no fault; see --faults, and `faults` of these roles"
                ));
            } else if call.unreadable_age_ms.is_some_and(is_recent) {
                self.gap = Some(format!("{name} {}", summary::UNREADABLE_POLL));
            } else if call.distinct_requests.max(call.distinct_replies) >= VARIANTS_MAX {
                self.gap = Some(format!(
                    "only the first {VARIANTS_MAX} variants of {name} got faults; explore a \
                     shorter test"
                ));
            } else if call.name == UNNAMED {
                self.add_limit(format!("{name} {}", summary::UNREADABLE));
            }
            if caller != Caller::Worker
                && call.count > call.distinct_requests.max(call.distinct_replies) as u64
            {
                self.repeated.insert(name.clone());
            }
            let is_of_mock =
                roster.mocks.iter().any(|it| roster.labels[usize::from(it.0)].role == call.server);
            // If time runs out, the calls that make an effect permanent matter most.
            let is_commit = is_of_mock || call.name.starts_with("COMMIT");
            let rank =
                (call.is_read, !is_commit, call.distinct_replies == 0, caller == Caller::Test);
            let steps = steps.into_iter().filter(|it| !planned.contains(&it.text));
            let attempt = |step: Step| Attempt {
                step: step.text,
                timeout_scope: (step.effect == ConnectionEffect::HoldReply)
                    .then(|| steps::timeout_scope(call)),
                may_hit_pipeline: step.effect == ConnectionEffect::DropReply
                    && !calls::is_http(call),
                outcome: TestOutcome::default(),
                had_new_fixtures: false,
                effects_until_line: None,
                renews_fixtures: false,
                has_lasting_doubt: false,
                call: name.clone(),
                caller,
                baseline_requests: is_from_baseline.then_some(call.distinct_requests),
                was_aborted: false,
                state: State::Waiting,
                tries: 0,
                is_confirmation: false,
            };
            new.extend(steps.map(|step| ((rank, step.variant), attempt(step))));
        }
        new.shared_sort_by_key(|(order, _)| *order);
        let checks = case.checks();
        for (_, mut attempt) in new {
            let scope = attempt.timeout_scope.as_ref();
            let hold = scope.map(|_| case.spec.fault_length.unwrap_or(HOLD));
            let late = checks
                .duplicates_within
                .or((attempt.caller == Caller::Worker).then_some(checks.converge_within));
            self.waits_ms += hold.iter().chain(&late).sum::<Duration>().as_millis() as u64;
            // The first held reply shows whether its caller has a timeout.
            let has_probe = || self.attempts.iter().any(|it| it.timeout_scope.as_ref() == scope);
            if scope.is_some() && case.spec.fault_length.is_none() && has_probe() {
                attempt.state = State::Deferred;
            }
            self.attempts.push(attempt);
        }
        self.delay_resets_of_pipelines();
    }

    fn add_limit(&mut self, text: String) {
        self.limits.extend(Some(text).filter(|it| !self.limits.contains(it)));
    }

    /// An attempt is held only to what the test satisfies without a fault.
    fn plan_checks(&mut self, baselines: [&AttemptResult; 2], has_verify: bool) {
        // A baseline that failed with the same fixtures has tried no other repetition.
        let is_whole = |it: &&AttemptResult| it.body.same_fixtures != Some(SameFixtures::Undecided);
        let repeated = Vec::from_iter(baselines.into_iter().filter(is_whole));
        let both = |holds: fn(&AttemptResult) -> bool| repeated.iter().all(|it| holds(it));
        let ways =
            |it: &AttemptResult| (it.recovery, it.body.has_repeated, it.body.needed_new_fixtures);
        let [first, second] = baselines;
        if first.body.same_fixtures == Some(SameFixtures::Passed) && !is_whole(&second)
            || repeated.iter().any(|it| ways(it) != ways(repeated[0]))
        {
            self.runs_failed_without_fault += 1;
        }
        self.keeps_fixtures = both(|it| !it.body.needed_new_fixtures);
        let keeps_all_fixtures = self.keeps_fixtures
            && baselines.iter().all(|it| it.body.same_fixtures == Some(SameFixtures::Passed));
        let has_reused_ids = repeated.iter().any(|it| it.body.same_fixtures.is_some());
        let (mode, of_reruns) =
            match (both(|it| it.recovery == Some(Recovery::Passed)), both(|it| it.is_repeatable)) {
                (true, true) => (AttemptMode::Recheck, None),
                (true, false) if has_reused_ids => (AttemptMode::Rerun, None),
                (true, false) => (AttemptMode::Rerun, Some(summary::NOT_IDEMPOTENT)),
                _ => (AttemptMode::Once, Some(summary::NOT_REPEATABLE)),
            };
        (self.mode, self.command_ms) = (Some(mode), first.command_ms.max(second.command_ms));
        let [one, other] =
            baselines.map(|it| it.effects.iter().flatten().next().map(|it| it.count));
        self.baseline = Baseline {
            has_body: first.body.has_begun,
            repeats_body: both(|it| it.body.has_repeated),
            fixture_messages: repeated.first().map_or(0, |it| it.body.fixture_messages),
            keeps_all_fixtures,
            ..common_baseline(baselines)
        };
        let orders =
            baselines.map(|it| it.effects.iter().flatten().flat_map(|it| it.order.clone()));
        let [order, second_order] = orders.map(Vec::from_iter);
        self.effect_order = order;
        if !super::has_same_order(&second_order, &self.effect_order) {
            self.gap = Some(summary::VARYING_ORDER.to_owned());
        }
        // Its second run is no retry, and a clean-up that the fault has broken would leave what
        // looks like a duplicate.
        if mode == AttemptMode::Recheck && !both(|it| !it.body.is_tidy) && one > Some(0) {
            self.mode = Some(AttemptMode::Rerun);
        }
        let of_invariants = match one {
            None => (!has_verify).then_some(summary::NO_INVARIANT),
            Some(0) => Some(summary::NO_EFFECT),
            Some(_) if one != other => Some(summary::VARYING_EFFECTS),
            Some(_) => first.effects.iter().flatten().find_map(|it| it.doubt.as_deref()),
        };
        // Effects that outlast the command show that it has no teardown that removes them.
        let may_tidy = self.baseline.effects == 0 || first.body.has_begun;
        let of_body = (!first.body.has_ended && may_tidy).then_some(summary::NO_BODY);
        self.limits.splice(
            0..0,
            [of_invariants, of_body, of_reruns].into_iter().flatten().map(String::from),
        );
    }
}
