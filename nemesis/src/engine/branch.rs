//! Changes the course of a simulated run in its middle.

use super::Engine;
use super::scenarios::Progress;
use crate::scenario::Scenario;
use targets_core::environment::Environment;
use targets_core::seed::Stream;

impl<E: Environment> Engine<E> {
    /// Draws all further random choices from this stream.
    pub fn reseed(&mut self, stream: Stream) {
        self.cluster.stream = stream;
    }

    /// Drops the faults that have not begun. The others end as they would have.
    pub fn drop_later_faults(&mut self) {
        self.timetable.waiting.clear();
        self.scenarios.iter_mut().for_each(|progress| progress.drop_faults(&mut self.cluster));
    }

    /// Takes these steps in place of all that are left. Their `heal` also undoes earlier faults.
    pub fn continue_with(&mut self, steps: Scenario, now_ms: u64) {
        self.drop_later_faults();
        let mut next = Progress::new(steps, now_ms);
        next.injected.extend(self.scenarios.drain(..).flat_map(|it| it.injected));
        self.scenarios.push(next);
    }
}
