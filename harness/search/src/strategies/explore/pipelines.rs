//! Finds the calls that are sent in pipelines, and adapts their steps. Pure.
//!
//! A quick server answers each request of a pipeline before the next one arrives, so the packets
//! look as if the caller had waited. In the *delayed run*, requests take longer to arrive than the
//! caller pauses between them, and only those of a pipeline overlap.

use super::{Attempt, Exploration, State};
use crate::analysis::observation::Observation;
use crate::space::calls::{delay_of_requests, describe, is_http};
use checkers_core::service::calls::{Call, Calls};
use checkers_core::service::exploration::TestEnd;
use nemesis::scenario::{AFTER_PIPELINE, Roster};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How much longer than in the baselines a caller may pause on a busy machine.
const MARGIN_MS: u32 = 50;
/// A step delivers the rest of a pipeline only for this time plus the margin.
const PAUSE_MAX_MS: u64 = 100;
/// The sum of the delays, if no requests overlap.
const TOTAL_DELAY_MAX_MS: u64 = 60_000;
const LOSS_OF_ALL_REPLIES: &str = "the loss of all replies to a pipeline";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Pipelines {
    /// The scenario of the delayed run, if one is needed.
    scenario: Option<String>,
    delay_ms: u32,
    pub(super) has_begun: bool,
    /// The writes of both baselines, each with the number of its distinct requests.
    expected_writes: BTreeMap<String, usize>,
    /// Whether the test has passed and sent these writes. Otherwise a pipeline may be missing.
    is_complete: bool,
    /// The calls on the links on which a write was sent before the reply to an earlier request.
    calls_on_links: BTreeSet<String>,
}

impl Pipelines {
    pub(super) fn due_run(&self) -> Option<&String> {
        self.scenario.as_ref().filter(|_| !self.has_begun)
    }

    /// Returns the scenario of the delayed run, once.
    pub(super) fn begin_run(&mut self) -> Option<String> {
        let scenario = self.due_run()?.clone();
        self.has_begun = true;
        Some(scenario)
    }

    pub(super) fn is_run(&self, observed: &Observation) -> bool {
        self.has_begun && self.scenario == observed.case.spec.scenario
    }
}

impl Attempt {
    /// The text of its step before any pipeline was known.
    pub(super) fn step_as_planned(&self) -> String {
        self.step.trim_end_matches(AFTER_PIPELINE).to_owned()
    }
}

impl Exploration {
    /// Delays the links that carry writes, if a step loses one of their replies.
    pub(super) fn plan_delayed_run(&mut self, baselines: &[Calls; 2], roster: &Roster) {
        let losses = self.attempts.iter().filter(|it| it.may_hit_pipeline);
        let losses = BTreeSet::from_iter(losses.map(|it| &it.call));
        let calls = baselines.iter().flat_map(|it| &it.calls);
        let hit_calls = calls.clone().filter(|it| losses.contains(&describe(it)));
        let links = BTreeSet::from_iter(hit_calls.map(link_of));
        let writes = calls.filter(|it| is_pipelinable_write(it) && links.contains(&link_of(it)));

        let pause_ms = |call: &Call| call.longest_pause_ms.unwrap_or(0);
        if let Some(late) = writes.clone().find(|it| pause_ms(it) > PAUSE_MAX_MS) {
            self.untested.push(format!(
                "{LOSS_OF_ALL_REPLIES} with a pause of more than {PAUSE_MAX_MS} ms, which {} may \
                 be part of",
                describe(late)
            ));
        }
        let covered_pauses = writes.clone().map(pause_ms).filter(|it| *it <= PAUSE_MAX_MS);
        let delay_ms = MARGIN_MS + covered_pauses.max().unwrap_or(0) as u32;

        let steps = writes.filter_map(|call| delay_of_requests(call, delay_ms, roster));
        let steps = BTreeSet::from_iter(steps.map(|it| it.print(roster)));
        let requests: u64 = baselines[0].calls.iter().map(|it| it.count).sum();
        if requests * u64::from(delay_ms) <= TOTAL_DELAY_MAX_MS {
            self.pipelines.scenario = steps.into_iter().reduce(|all, it| format!("{all}; {it}"));
            self.pipelines.delay_ms = delay_ms;
            let [first, second] = baselines.each_ref().map(writes_of);
            let in_both = first.into_iter().filter_map(|(call, requests)| {
                let fewest_requests = requests.min(*second.get(&call)?);
                Some((call, fewest_requests))
            });
            self.pipelines.expected_writes = in_both.collect();
        } else if !steps.is_empty() {
            self.untested.push(format!(
                "{LOSS_OF_ALL_REPLIES}, because looking for pipelines among {requests} requests \
                 would take more than a minute"
            ));
        }
    }

    pub(super) fn end_delayed_run(&mut self, observed: &Observation) {
        let named = self.name_calls(&observed.calls.clone().unwrap_or_default());
        let (calls, writes) = (&named.calls, writes_of(&named));
        let pipelined = calls.iter().filter(|it| it.is_pipelined && is_pipelinable_write(it));
        let links = BTreeSet::from_iter(pipelined.map(link_of));
        let on_links = calls.iter().filter(|it| links.contains(&link_of(it)));
        self.pipelines.calls_on_links = on_links.map(describe).collect();
        self.delay_resets_of_pipelines();
        // An application may swallow a timeout, so a pass alone does not show that all was sent.
        let was_sent = |(call, requests)| writes.get(call) >= Some(requests);
        self.pipelines.is_complete = self.pipelines.expected_writes.iter().all(was_sent)
            && observed.attempt.as_ref().is_some_and(|it| it.test.end == TestEnd::Passed);
    }

    /// An immediate reset would race with the rest of a pipeline, so the result of a step would
    /// differ from run to run.
    pub(super) fn delay_resets_of_pipelines(&mut self) {
        for attempt in &mut self.attempts {
            if attempt.may_hit_pipeline && self.pipelines.calls_on_links.contains(&attempt.call) {
                attempt.step = attempt.step_as_planned() + AFTER_PIPELINE;
            }
        }
    }

    /// The steps of lost replies do not cover every case if there may be pipelines.
    pub(super) fn untested_pipelines(&self) -> Vec<String> {
        let losses = self.attempts.iter().filter(|it| it.may_hit_pipeline);
        let passed = losses.filter(|it| it.state == State::Passed);
        let passed = BTreeSet::from_iter(passed.map(|it| it.call.clone()));
        let Pipelines { has_begun, is_complete, delay_ms, .. } = self.pipelines;
        let mut untested = Vec::new();
        if let Some(call) = passed.intersection(&self.pipelines.calls_on_links).next() {
            untested.push(format!(
                "an immediate reset after a lost reply to calls such as {call}, because their link \
                 has pipelines"
            ));
            untested.push(format!(
                "{LOSS_OF_ALL_REPLIES} whose first request has no step, or that takes more than \
                 {PAUSE_MAX_MS} ms to send"
            ));
        }
        if has_begun && !is_complete && !passed.is_empty() {
            untested.push(format!(
                "{LOSS_OF_ALL_REPLIES}, because the test failed or left out a write when each \
                 request was delayed by {delay_ms} ms to look for pipelines; give it longer timeouts"
            ));
        }
        untested
    }
}

fn link_of(call: &Call) -> (&str, &str) {
    (&call.caller, &call.server)
}

/// The writes that a run has sent, each with the number of its distinct requests.
fn writes_of(run: &Calls) -> BTreeMap<String, usize> {
    let writes = run.calls.iter().filter(|it| it.count > 0 && is_pipelinable_write(it));
    writes.map(|it| (describe(it), it.distinct_requests)).collect()
}

fn is_pipelinable_write(call: &Call) -> bool {
    !call.is_read && !is_http(call)
}
