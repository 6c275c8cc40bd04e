//! Released methods of the engine that nothing uses any more.

use crate::engine::{Engine, Happened};
use std::time::Duration;
use targets_core::sim::Simulation;

// Inline, so that this copy of the engine is compiled only for a program that calls it.
impl Engine<Box<dyn Simulation>> {
    /// The same as [`Engine::poll`].
    #[inline]
    pub fn poll_simulated(&mut self, since_main_start: Duration) -> Vec<Happened> {
        self.poll(since_main_start)
    }

    /// The same as [`Engine::wake_ms`].
    #[inline]
    pub fn wake_simulated_ms(&self) -> Option<u64> {
        self.wake_ms()
    }
}
