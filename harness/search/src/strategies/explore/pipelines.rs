//! Finds the calls that are sent in pipelines, and adapts their steps. Pure.
//!
//! A quick server answers each request of a pipeline before the next one arrives, so the packets
//! look as if the caller had waited. In the *delayed run*, requests take longer to arrive, and only
//! those of a pipeline overlap.

use super::{Exploration, State};
use crate::analysis::observation::Observation;
use crate::space::calls::{delay_of_requests, describe, is_http};
use checkers_core::service::calls::Calls;
use checkers_core::service::exploration::TestEnd;
use nemesis::scenario::Roster;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Longer than the pause between two requests of a pipeline on a busy machine.
const DELAY_MS: u32 = 50;
/// With more requests, the delays would add up to more than a minute.
const REQUESTS_MAX: u64 = 1200;
const LOSS_OF_ALL_REPLIES: &str = "the loss of all replies to a pipeline";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Pipelines {
    /// The scenario of the delayed run, if one is needed.
    scenario: Option<String>,
    pub(super) has_begun: bool,
    /// Otherwise it may have ended before some of its pipelines.
    has_test_passed: bool,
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

impl Exploration {
    /// Delays the links on which a step loses the reply to a write.
    pub(super) fn plan_delayed_run(&mut self, baselines: &[Calls; 2], roster: &Roster) {
        let losses = self.attempts.iter().filter(|it| it.pipeline_step.is_some());
        let losses = BTreeSet::from_iter(losses.map(|it| &it.call));
        let calls = baselines.iter().flat_map(|it| &it.calls);
        let writes = calls.filter(|it| !it.is_read && losses.contains(&describe(it)));
        let steps = writes.filter_map(|call| delay_of_requests(call, DELAY_MS, roster));
        let steps = BTreeSet::from_iter(steps.map(|it| it.print(roster)));
        let requests: u64 = baselines[0].calls.iter().map(|it| it.count).sum();
        if requests <= REQUESTS_MAX {
            self.pipelines.scenario = steps.into_iter().reduce(|all, it| format!("{all}; {it}"));
        } else if !steps.is_empty() {
            self.untested.push(format!(
                "{LOSS_OF_ALL_REPLIES}, because pipelines are only looked for in a test with at \
                 most {REQUESTS_MAX} requests"
            ));
        }
    }

    pub(super) fn end_delayed_run(&mut self, observed: &Observation) {
        let calls = self.name_calls(&observed.calls.clone().unwrap_or_default()).calls;
        let pipelined = calls.iter().filter(|it| it.is_pipelined && !it.is_read && !is_http(it));
        let links = BTreeSet::from_iter(pipelined.map(|it| (&it.caller, &it.server)));
        let on_links = calls.iter().filter(|it| links.contains(&(&it.caller, &it.server)));
        self.pipelines.calls_on_links = on_links.map(describe).collect();
        self.delay_resets_of_pipelines();
        self.pipelines.has_test_passed =
            observed.attempt.as_ref().is_some_and(|it| it.test.end == TestEnd::Passed);
    }

    /// An immediate reset would race with the rest of a pipeline, so the result of a step would
    /// differ from run to run.
    pub(super) fn delay_resets_of_pipelines(&mut self) {
        let calls = &self.pipelines.calls_on_links;
        for attempt in self.attempts.iter_mut().filter(|it| calls.contains(&it.call)) {
            if let Some(step) = &attempt.pipeline_step {
                attempt.step.clone_from(step);
            }
        }
    }

    /// The steps of lost replies do not cover every case if there may be pipelines.
    pub(super) fn untested_pipelines(&self) -> Vec<String> {
        let losses = self.attempts.iter().filter(|it| it.pipeline_step.is_some());
        let passed = losses.filter(|it| it.state == State::Passed);
        let passed = BTreeSet::from_iter(passed.map(|it| it.call.clone()));
        let Pipelines { has_begun, has_test_passed, .. } = self.pipelines;
        let of_run = (has_begun && !has_test_passed && !passed.is_empty()).then(|| {
            format!(
                "{LOSS_OF_ALL_REPLIES}, because the test has to pass with a delay of {DELAY_MS} ms \
                 for each request to show its pipelines; give it longer timeouts"
            )
        });
        let of_links = passed.intersection(&self.pipelines.calls_on_links).next().map(|call| {
            format!(
                "{LOSS_OF_ALL_REPLIES}, and an immediate reset, on the link of calls such as \
                 {call}: a step may lose only the later replies, and its reset takes about 200 ms"
            )
        });
        of_links.into_iter().chain(of_run).collect()
    }
}
