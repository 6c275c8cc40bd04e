//! Simulated cases that have reached a state that no other has, and their continuations. Pure.
//!
//! They are not stored with the corpus, because only the same build reaches a state again.

use super::corpus::{Corpus, Load};
use super::generate::Generator;
use super::link::Start;
use super::load;
use super::steps::Writer;
use crate::case::TestCase;
use crate::config::branch::{Branch, LaterFaults};
use crate::search::observation::Observation;
use nemesis::registry;
use std::collections::VecDeque;
use std::time::Duration;
use targets::seed::Seed;

const STATES_MAX: usize = 32;
const CONTINUATIONS: u8 = 3;

/// The length of a continuation's faults, in percent of a failover.
const BUDGET_PERCENT: u64 = 300;

struct RareState {
    case: TestCase,
    load: Load,
    at_ms: u64,
    continuations: u8,
}

/// The latest come first, since new states get rarer as a hunt goes on.
#[derive(Default)]
pub(super) struct RareStates(VecDeque<RareState>);

impl RareStates {
    /// To be called before the corpus counts the case.
    pub(super) fn observe(&mut self, seen: &Observation, load: Load, corpus: &Corpus) {
        let Some(first) = seen.steps.first().filter(|_| seen.case.is_simulated()) else { return };
        let new = seen.features_ms.iter().filter(|it| !corpus.has_seen(*it.0));
        let times =
            new.map(|(_, ms)| ms + 1).filter(|ms| (first.start_ms..seen.main_ms).contains(ms));
        if let Some(at_ms) = times.max() {
            self.0.push_front(RareState { case: seen.case.clone(), load, at_ms, continuations: 0 });
            self.0.truncate(STATES_MAX);
        }
    }

    /// A case that reaches a rare state again, and has new faults from then on.
    pub(super) fn continuation(
        &mut self,
        seed: Seed,
        generator: &mut Generator<'_>,
    ) -> Option<TestCase> {
        let (profile, avoided) = (generator.profile, generator.avoided);
        // Earlier faults may be active, so only those are added that may overlap with any other.
        let may_overlap = |fault: &str| {
            registry::verb(fault).is_some() && profile.allows_on_majority(fault) != Some(false)
        };
        self.0.retain(|it| it.continuations < CONTINUATIONS);
        let (state, mut chains) = (self.0.front_mut()?, Vec::new());
        state.continuations += 1;
        generator.fit(&mut chains, BUDGET_PERCENT);
        for chain in &mut chains {
            chain.retain(|it| may_overlap(&it.fault) && !matches!(it.start, Start::Event { .. }));
        }
        let (stream, failover_ms) = (seed.stream("steps"), load::failover_ms(state.load, profile));
        let (roster, has_files) = (&state.case.roster(), !state.case.runs_in_memory());
        let steps = Writer {
            stream,
            profile,
            coverage: generator.coverage,
            avoided,
            roster,
            has_files,
            failover_ms,
        }
        .write(&[], &chains);
        // The first step waits for the cluster to warm up.
        let faults = LaterFaults::Steps(steps.lines[1..].join("; "));
        let mut draft =
            state.case.branched(Branch { at_ms: state.at_ms, seed: Some(seed.0), faults }).draft();
        draft.spec.time += Duration::from_millis(2 * steps.expected_ms);
        draft.resolve().ok().filter(|_| steps.certain_faults > 0)
    }
}
