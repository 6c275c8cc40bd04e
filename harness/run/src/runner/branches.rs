//! Takes the branches of a simulated case when their time comes.

use checkers_core::sorting::SharedSort;
use harness_case::TestCase;
use harness_config::branch::{Branch, LaterFaults};
use harness_config::exit::Failure;
use nemesis::engine::Engine;
use nemesis::scenario::Scenario;
use std::collections::VecDeque;
use targets_core::seed::Seed;
use targets_core::sim::Simulation;

/// Those that are still to come, with their steps.
pub(super) struct Branches(VecDeque<(Branch, Option<Scenario>)>);

impl Branches {
    pub(super) fn of(case: &TestCase) -> Result<Self, Failure> {
        let parsed = case.spec.branch.iter().map(|it| Ok((it.clone(), case.steps_of(it)?)));
        let mut all = parsed.collect::<Result<Vec<_>, Failure>>()?;
        all.shared_sort_by_key(|it| it.0.at_ms);
        Ok(Self(all.into()))
    }

    /// When the engine has to be polled, for its own sake or for a branch.
    pub(super) fn wake_ms(&self, engine: &Engine<Box<dyn Simulation>>) -> Option<u64> {
        engine.wake_ms().into_iter().chain(self.0.front().map(|it| it.0.at_ms)).min()
    }

    /// The main phase is over. The engine reports the steps that are left as not taken.
    pub(super) fn end_steps(&mut self, engine: &mut Engine<Box<dyn Simulation>>) {
        for (branch, steps) in &mut self.0 {
            steps.take().into_iter().for_each(|steps| engine.continue_with(steps, branch.at_ms));
        }
    }

    pub(super) fn take_due(&mut self, now_ms: u64, engine: &mut Engine<Box<dyn Simulation>>) {
        while let Some((branch, steps)) = self.0.pop_front_if(|it| it.0.at_ms <= now_ms) {
            if let Some(seed) = branch.seed.map(Seed) {
                engine.reseed(seed.stream("nemesis engine"));
                engine.environment_mut().reseed(seed);
            }
            match steps {
                Some(steps) => engine.continue_with(steps, now_ms),
                None if branch.faults == LaterFaults::Dropped => engine.drop_later_faults(),
                None => {}
            }
        }
    }
}
