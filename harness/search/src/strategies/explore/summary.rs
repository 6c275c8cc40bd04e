//! What an exploration has tried, what it has left untried, and whether it can pass. Pure.

use super::{Attempt, Exploration, State};
use crate::analysis::observation::PRESUMED_ERROR;
use crate::plural::count;
use checkers_core::service::exploration::HOLD;
use checkers_core::sorting::SharedSort;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(super) const NO_INVARIANT: &str = "there was no invariant to check, so lost and duplicated \
    effects cannot be found; add [effects], or `verify` in [cluster]";
pub(super) const NO_EFFECT: &str = "[effects] lists nothing new after the test, so a loss or a \
    duplicate may go unnoticed; list what the test creates, or increase --settle";
pub(super) const VARYING_EFFECTS: &str = "lost effects were not checked, because two runs without \
    faults had different numbers of them; list only what the test creates, or increase --settle";
pub(super) const NO_BODY: &str = "the checks came after the whole command, so its teardown may \
    have removed the evidence; select one test of pytest, or use `tribunal do --body`";
pub(super) const NEW_PROCESS: &str = "the recovery of an application inside the test's process was \
    not checked, because the test ran again in a new one; make the application a role, or select \
    one test of pytest that can pass twice";
pub(super) const NEW_FIXTURES: &str = "the test passed again only with new fixtures; if one of them \
    holds the application, that did not recover; if they hold only the test's own connections, \
    pass --check fixture-recovery=false";
pub(super) const SAME_FIXTURES: &str =
    "the recovery of what a function's fixtures or `setUp` create";
pub(super) const FIXTURES_USED_UP: &str = "the body cannot pass twice with the same fixtures";
pub(super) const FIXTURES_DECLARED: &str = "fixture-recovery is false";
pub(super) const BROKEN_BY_ABORT: &str = "the test passed again only in a new process, but that \
    also happens when it fails at the same line without a fault; move its clean-up into a fixture";
pub(super) const VARYING_ORDER: &str = "`in-order` cannot be checked, because two runs without \
    faults listed different values or orders; use fixed values, or check the order in an invariant";
pub(super) const OTHER_ORDER: &str = "the effects had another order than without the fault, which \
    violates `in-order` unless the test submits them concurrently; an invariant can decide that";
const NO_END: &str = "the test hung or did not announce the end of its body, so a \
    teardown may have removed the evidence";
pub(super) const MORE_EFFECTS: &str = "there were more effects than without the fault, which may \
    be a retry with a new id; list a value that the test chooses, or increase --settle";
pub(super) const NO_ROLE: &str = "which is no role, so those calls got no faults; make that server a role, and give the test its \
    address or `publish` its port";
pub(super) const UNREADABLE: &str = "is encrypted or has an unknown protocol, so each turn of its \
    connection counts as a call; turn off TLS, as with sslmode=disable";
pub(super) const NOT_REPEATABLE: &str = "recovery was not checked, because the test cannot pass \
    twice on one cluster; let it use new ids, or delete old data when it begins";
pub(super) const NOT_IDEMPOTENT: &str = "without any fault, a second run of the test duplicates an \
    effect or breaks an invariant, so these were checked only after its first run";
const CALL_VANISHED: &str = "its call did not occur again; turn off any cache that outlives the \
    cluster";
pub(super) const UNREADABLE_POLL: &str = "is encrypted or binary, and went on after the test, so \
    its polls cannot be told apart from other calls; turn off TLS (as with sslmode=disable), \
    increase --settle, or give that server `faults = false`";
const LEFTOVER_DATA: &str = "the test kept failing on stored data, which either the service or \
    the aborted test has left; let the test use new ids or delete old data when it begins, or \
    pass --check recovery=false";

/// The JSON document has all of them.
const LINES_MAX: usize = 20;

pub(super) fn without_result(step: &str, why: &str) -> String {
    format!("`{step}` had an unknown verdict: {why}")
}

impl Exploration {
    fn unfinished(&self) -> Vec<&str> {
        self.steps_in(|it| {
            matches!(
                it,
                State::Waiting | State::Deferred | State::Running | State::EndedEarly { .. }
            )
        })
    }

    pub(crate) fn is_refused(&self) -> bool {
        self.refusal.is_some()
    }

    /// Why it does not pass even without a finding.
    pub(crate) fn why_unknown(&self) -> Option<String> {
        let (unfinished, all) = (self.unfinished().len(), self.step_count());
        if let Some(why) = &self.refusal {
            return Some(format!("nothing was explored: {why}"));
        } else if all == 0 {
            return Some("it was stopped before the command had run without faults".to_owned());
        } else if unfinished > 0 && self.gap.is_none() {
            let advice = "increase --time, or explore fewer tests at once";
            return Some(format!("it was stopped with {unfinished} of {all} steps left; {advice}"));
        } else if self.lacks_most_calls() {
            return Some(
                "most calls did not occur again; a cache may have skipped the test".to_owned(),
            );
        }
        let of_step = self.attempts.iter().find_map(|it| match &it.state {
            State::Inconclusive(why) => Some(without_result(&it.step, why)),
            State::Vanished => Some(without_result(&it.step, CALL_VANISHED)),
            State::LeftoverData => Some(format!("after `{}`, {LEFTOVER_DATA}", it.step)),
            _ => None,
        });
        let mut of_baseline = self.attempts.iter().filter(|it| it.baseline_requests.is_some());
        let untested = of_baseline.find(|attempt| {
            self.attempts.iter().all(|it| {
                it.call != attempt.call || matches!(it.state, State::Missed | State::Skipped)
            })
        });
        let of_call = untested.map(|it| format!("no fault hit the call {}", it.call));
        self.gap.clone().or(of_step).or(of_call)
    }

    /// The checks that were left out.
    pub(crate) fn untested_checks(&self) -> Vec<String> {
        let of_fixtures = self.steps_with_new_fixtures.first().map(|first| {
            format!(
                "{SAME_FIXTURES}, after {}, such as `{first}`: the body failed with the same \
                 fixtures, perhaps on the data of its first run",
                count(self.steps_with_new_fixtures.len() as u64, "step")
            )
        });
        let of_losses = self.steps_with_presumed_error.first().map(|first| {
            format!(
                "lost writes after {}, such as `{first}`: {PRESUMED_ERROR}",
                count(self.steps_with_presumed_error.len() as u64, "step")
            )
        });
        let of_pipelines = self.untested_pipelines();
        let skipped = self.attempts.iter().filter(|it| it.state == State::Skipped);
        let scopes = BTreeSet::from_iter(skipped.flat_map(|it| &it.timeout_scope));
        let of_holds = scopes.into_iter().map(|scope| {
            format!(
                "further late replies to {scope}, because the caller waited {} s for the first one \
                 without a timeout; with --fault-length, each is held",
                HOLD.as_secs()
            )
        });
        let of_steps = [of_fixtures, of_losses].into_iter().flatten();
        let of_steps = of_steps.chain(of_pipelines).chain(of_holds);
        self.untested.iter().cloned().chain(of_steps).collect()
    }

    /// The steps that could not be tried, which the user cannot change.
    pub(crate) fn missed_variants(&self) -> Option<String> {
        let missed = self.steps_in(|it| *it == State::Missed);
        missed.first().map(|first| {
            format!(
                "for {}, such as `{first}`, that variant of the call did not occur again, so the \
                 calls that occurred instead were explored",
                count(missed.len() as u64, "step")
            )
        })
    }

    pub(crate) fn warnings(&self) -> Vec<String> {
        let doubts = self.steps_without_end.first().map(|first| {
            let number = count(self.steps_without_end.len() as u64, "step");
            format!("after {number}, such as `{first}`, {NO_END}")
        });
        let of_flakiness = (self.runs_failed_without_fault > 0).then(|| {
            let runs = count(self.runs_failed_without_fault, "run");
            format!("the test is flaky: it failed in {runs} that no fault had hit")
        });
        of_flakiness.into_iter().chain(doubts).chain(self.limits.clone()).collect()
    }

    /// The lines for the user between the baselines and the first attempt.
    pub(crate) fn forecast(&self, baseline_length: Duration) -> Vec<String> {
        let has_begun = self.pipelines.has_begun || self.attempts.iter().any(|it| it.tries > 0);
        if self.attempts.is_empty() || has_begun {
            return Vec::new();
        }
        let steps = self.attempts.len() as u64;
        let minutes = (steps * baseline_length.as_millis() as u64 + self.waits_ms).div_ceil(60_000);
        let estimate = format!(
            "exploring {}: about {} on one thread; --calls and --faults select fewer",
            count(steps, "step"),
            count(minutes, "minute")
        );
        let gap = self.gap.iter().map(|it| format!("it cannot pass: {it}"));
        let limits = self.limits.iter().map(|it| format!("limitation: {it}"));
        [estimate].into_iter().chain(gap).chain(limits).collect()
    }

    /// `12 of 30 steps`.
    pub(crate) fn progress(&self) -> String {
        let all = self.step_count();
        let untried = self.unfinished().len() + self.steps_without_call().len();
        format!("{} of {}", all - untried, count(all as u64, "step"))
    }

    /// Each step, how its test has ended, and its result. Those that did not pass come first.
    pub(crate) fn step_rows(&self) -> Vec<[String; 3]> {
        let mut attempts =
            Vec::from_iter(self.attempts.iter().filter(|it| it.state != State::Skipped));
        attempts.shared_sort_by_key(|it| {
            (it.state == State::Passed && !it.has_lasting_doubt, it.state != State::Failed)
        });
        let row = |attempt: &Attempt| {
            let Attempt { step, outcome, state, had_new_fixtures, .. } = attempt;
            let result = match state {
                State::Passed if attempt.has_lasting_doubt => "unknown",
                State::Passed if *had_new_fixtures => "valid with new fixtures",
                State::Passed => "valid",
                State::Failed => "finding",
                State::Inconclusive(_) | State::EndedEarly { .. } => "unknown",
                State::LeftoverData => "unknown: kept failing",
                State::Missed | State::Vanished => "call did not occur",
                State::Waiting | State::Deferred | State::Skipped | State::Running => "unfinished",
            };
            [step.clone(), outcome.describe(), result.to_owned()]
        };
        attempts.into_iter().map(row).collect()
    }

    /// A heading, and the stack of the first test that hung.
    pub(crate) fn stack_of_hang(&self) -> Option<(String, Vec<String>)> {
        let (step, stack) = self.hang.clone().filter(|(_, stack)| !stack.is_empty())?;
        Some((format!("Where the test hung after `{step}`"), stack))
    }

    /// Headings, each with at least one line.
    pub(crate) fn sections(&self) -> Vec<(String, Vec<String>)> {
        let mut steps = BTreeMap::<&str, u64>::new();
        let tried = self.attempts.iter().filter(|it| it.state != State::Skipped);
        tried.for_each(|it| *steps.entry(&it.call).or_default() += 1);
        let calls =
            Vec::from_iter(steps.iter().map(|(call, n)| format!("{call}: {}", count(*n, "step"))));
        // Without a finding, the verdict gives the reason.
        let has_finding = self.attempts.iter().any(|it| it.state == State::Failed);
        let doubts =
            self.attempts.iter().filter(|_| has_finding).filter_map(|it| match &it.state {
                State::Inconclusive(why) => Some(format!("{}: {why}", it.step)),
                _ => None,
            });
        let doubts = Vec::from_iter(doubts);
        let sections = [
            ("Steps that are unknown", doubts.iter().map(String::as_str).collect()),
            ("Calls", Vec::from_iter(calls.iter().map(String::as_str))),
            ("Calls that --calls left out", self.unselected.iter().map(String::as_str).collect()),
            (
                "Calls whose repetitions got no faults; give each a test of its own",
                self.repeated.iter().map(String::as_str).collect(),
            ),
        ];
        let shorten = |(heading, lines): (&str, Vec<&str>)| {
            let more =
                (lines.len() > LINES_MAX).then(|| format!("and {} more", lines.len() - LINES_MAX));
            (
                heading.to_owned(),
                lines.into_iter().take(LINES_MAX).map(String::from).chain(more).collect(),
            )
        };
        sections.into_iter().filter(|(_, lines)| !lines.is_empty()).map(shorten).collect()
    }
}
