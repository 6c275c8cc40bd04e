//! Derives the attempts of an exploration, and what they can check, from its baselines. Pure.

use super::steps::{self, Caller};
use super::{Attempt, Exploration, Explorer, State, summary, varying_names};
use crate::analysis::observation::Observation;
use crate::space::calls;
use checkers_core::reason::Reason;
use checkers_core::service::calls::{Calls, NEVER_CONTACTED};
use checkers_core::service::exploration::{AttemptResult, HOLD, Recovery};
use checkers_core::sorting::SharedSort;
use checkers_core::verdict::Verdict;
use harness_case::TestCase;
use harness_config::values::{AttemptMode, Baseline};
use std::collections::BTreeSet;
use std::time::Duration;
use targets_core::connections::{UNNAMED, VARIANTS_MAX};

#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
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
        if result.body.is_one_of_several {
            (self.ignores_bodies, self.needs_baseline) = (true, true);
            return Ok(());
        }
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
        for calls in [&first_calls, calls] {
            self.plan_attempts(
                &varying_names::generalize(calls, &self.patterns),
                &baseline.case,
                explorer,
            );
        }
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
        }
        let refusal =
            if explorer.calls.is_empty() { Refusal::NoSteps } else { Refusal::NoneSelected };
        if self.attempts.is_empty() { Err(refusal) } else { Ok(()) }
    }

    /// Adds the steps that are not planned yet.
    pub(super) fn plan_attempts(&mut self, calls: &Calls, case: &TestCase, explorer: &Explorer) {
        let (roster, is_from_baseline) = (case.roster(), self.attempts.is_empty());
        let planned = BTreeSet::from_iter(self.attempts.iter().map(|it| it.step.clone()));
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
            let rank = (!is_of_mock && !call.name.starts_with("COMMIT"), caller == Caller::Test);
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
            new.extend(steps.map(|(variant, step)| ((rank, variant), attempt(step))));
        }
        new.shared_sort_by_key(|(order, _)| *order);
        let checks = case.checks();
        for (_, Attempt { step, caller, .. }) in &new {
            let hold = step.starts_with("hold").then(|| case.spec.fault_length.unwrap_or(HOLD));
            let late = checks
                .duplicates_within
                .or((*caller == Caller::Worker).then_some(checks.converge_within));
            self.waits_ms += hold.iter().chain(&late).sum::<Duration>().as_millis() as u64;
        }
        self.attempts.extend(new.into_iter().map(|(_, attempt)| attempt));
    }

    fn add_limit(&mut self, text: String) {
        self.limits.extend(Some(text).filter(|it| !self.limits.contains(it)));
    }

    /// An attempt is held only to what the test satisfies without a fault.
    fn plan_checks(&mut self, baselines: [&AttemptResult; 2], has_verify: bool) {
        let both = |holds: fn(&AttemptResult) -> bool| baselines.into_iter().all(holds);
        let (mode, of_reruns) =
            match (both(|it| it.recovery == Some(Recovery::Passed)), both(|it| it.is_repeatable)) {
                (true, true) => (AttemptMode::Recheck, None),
                (true, false) => (AttemptMode::Rerun, Some(summary::NOT_IDEMPOTENT)),
                _ => (AttemptMode::Once, Some(summary::NOT_REPEATABLE)),
            };
        let [first, second] = baselines;
        (self.mode, self.command_ms) = (Some(mode), first.command_ms.max(second.command_ms));
        let [one, other] =
            baselines.map(|it| it.effects.iter().flatten().next().map(|it| it.count));
        let has_same_writes = first.accepted_writes == second.accepted_writes;
        self.baseline = Baseline {
            has_body: first.body.has_begun,
            repeats_body: both(|it| it.body.has_repeated),
            effects: one.filter(|_| one == other).unwrap_or(0),
            accepted_writes: if has_same_writes { first.accepted_writes } else { 0 },
            fixture_messages: first.body.fixture_messages,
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
        if mode == AttemptMode::Recheck && first.body.is_tidy && one > Some(0) {
            self.mode = Some(AttemptMode::Rerun);
        }
        self.keeps_fixtures = both(|it| !it.body.needed_new_fixtures);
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
