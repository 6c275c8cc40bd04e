//! When the engine wants to be polled although no node has news.

use super::Engine;
use super::scenarios::Progress;
use crate::cluster::Turn;
use std::time::Duration;
use targets_core::environment::Environment;

/// How often scenarios are looked at.
const STEPS_EVERY_MS: u64 = 5;

impl<E: Environment> Engine<E> {
    /// The next moment, since the main phase began, at which [`Engine::poll`] has something to do
    /// without news; nothing if it only waits for news, or for nothing at all.
    ///
    /// It lies in the future, except after [`Engine::begin_heal`]: then it is now.
    pub fn wake_ms(&self) -> Option<u64> {
        let cluster = self.cluster();
        if cluster.is_heal_due() {
            return Some(cluster.now_ms);
        }
        let soon_ms = cluster.now_ms + 1;
        if cluster.outbox.is_stirred {
            return Some(soon_ms);
        }
        let start_ms = self.timetable.waiting.front().map(|planned| planned.start_ms);
        let follows_steps = !self.scenarios.is_empty() || cluster.needs_polling();
        let is_adapting =
            self.schedule.as_ref().is_some_and(super::adapt::Schedule::has_queued_faults);
        let step_ms = (follows_steps || is_adapting || cluster.is_replacing_workers())
            .then_some(cluster.now_ms + STEPS_EVERY_MS);
        [cluster.faults_wake_ms(), start_ms, cluster.heal_wake_ms(), step_ms]
            .into_iter()
            .flatten()
            .chain(cluster.all_nodes().filter_map(|node| cluster.restart_ms(node)))
            .min()
            .map(|wake_ms| wake_ms.max(soon_ms))
    }

    /// The time of the main phase before which a real cluster needs a poll only for news or a
    /// timeout. It is zero while a plan, a script or a command has to be watched.
    pub fn idle_until(&self) -> Duration {
        let cluster = self.cluster();
        let is_urgent = |turn| matches!(turn, Turn::Script | Turn::Shutdown | Turn::Command);
        let is_watching = cluster.outbox.is_stirred
            || self.requests.is_waiting()
            || self.timetable.end_ms > 0 && cluster.is_in_main_phase()
            || cluster.active.iter().any(|it| it.turn.is_some_and(is_urgent));
        let faults = cluster.faults_wake_ms().into_iter();
        let next_ms = faults.chain(self.scenarios.iter().map(Progress::idle_until_ms)).min();
        Duration::from_millis(if is_watching { 0 } else { next_ms.unwrap_or(u64::MAX) })
    }
}
