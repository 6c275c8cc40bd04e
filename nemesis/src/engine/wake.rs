//! When the engine wants to be polled although no node has news.

use super::install::POSTPONE_MS_MAX;
use super::scenarios::Progress;
use super::{Active, Engine, Healing, Stage};
use crate::script::Script;
use std::time::Duration;
use targets::environment::Environment;

/// How often scenarios are looked at.
const STEPS_EVERY_MS: u64 = 5;

impl<E: Environment> Engine<E> {
    /// The next moment, since the main phase began, at which [`Engine::poll`] has something to do
    /// without news; nothing if it only waits for news, or for nothing at all.
    ///
    /// It lies in the future, except after [`Engine::begin_heal`]: then it is now.
    pub fn wake_ms(&self) -> Option<u64> {
        if let Some(Healing::Asked) = self.healing {
            return Some(self.now_ms);
        }
        let soon_ms = self.now_ms + 1;
        if self.stirred {
            return Some(soon_ms);
        }
        let start_ms = self.waiting.front().map(|planned| planned.start_ms);
        let active = self.active.iter().filter_map(|active| self.wake_of(active));
        let heal_ms = match self.healing {
            Some(Healing::Going { retry_ms, deadline_ms }) => Some(retry_ms.min(deadline_ms + 1)),
            _ => None,
        };
        let is_adapting =
            self.schedule.as_ref().is_some_and(super::adapt::Schedule::has_queued_faults);
        let step_ms = (self.follows_steps() || is_adapting || self.is_replacing_workers())
            .then_some(self.now_ms + STEPS_EVERY_MS);
        active
            .chain(start_ms)
            .chain(heal_ms)
            .chain(step_ms)
            .chain(self.all_nodes().filter_map(|node| self.restart_ms(node)))
            .min()
            .map(|wake_ms| wake_ms.max(soon_ms))
    }

    /// The time of the main phase before which a real cluster needs a poll only for news or a
    /// timeout. It is zero while a plan, a script or a command has to be watched.
    pub fn idle_until(&self) -> Duration {
        let is_watching = self.stirred
            || self.requests.is_waiting()
            || self.planned_ids > 0 && self.healing.is_none()
            || !(self.commands.is_empty() && self.stopping.is_empty())
            || self.active.iter().any(|active| active.script.is_some());
        let faults = self.active.iter().filter_map(|active| self.wake_of(active));
        let next_ms = faults.chain(self.scenarios.iter().map(Progress::idle_until_ms)).min();
        Duration::from_millis(if is_watching { 0 } else { next_ms.unwrap_or(u64::MAX) })
    }

    /// The same of one fault.
    fn wake_of(&self, active: &Active) -> Option<u64> {
        let stop_ms = active.planned.stop_ms;
        match &active.stage {
            Stage::Aiming(aim) if aim.crowded => {
                let next = [aim.leader_until_ms, aim.latest_ms].into_iter();
                let next_ms = next.filter(|time_ms| *time_ms > self.now_ms).min();
                Some(next_ms.unwrap_or(aim.latest_ms + POSTPONE_MS_MAX))
            }
            Stage::Aiming(aim) => Some(aim.leader_until_ms.min(stop_ms)),
            Stage::Holding => {
                // A time that has passed means that the script waits for something to change.
                let script_ms = active.script.as_ref().map(Script::wake_ms);
                let retry_ms = (active.script.is_some() && self.has_dead(active.planned.id))
                    .then_some(active.retry_ms.max(self.now_ms + 1));
                let script_ms = script_ms.filter(|wake_ms| *wake_ms > self.now_ms);
                let watch_ms = active.wishes.watch.as_ref().map(|watch| watch.next_ms);
                let revival_ms = active.wishes.revival.map(|revival| revival.at_ms);
                // Between two layers of a script there is nothing to look at.
                let unseen = active.unseen.as_ref().filter(|_| active.layer.is_some());
                let look_ms = unseen.map(|unseen| unseen.next_ms);
                let own =
                    [script_ms, retry_ms, watch_ms, revival_ms, look_ms, Some(active.due_ms())];
                own.into_iter().flatten().min()
            }
            Stage::Undoing { deadline_ms, .. } => {
                let watch_ms = active.wishes.watch.as_ref().map(|watch| watch.next_ms);
                let own = [watch_ms, active.changes.wake_ms(), Some(active.retry_ms)];
                own.into_iter().flatten().chain([*deadline_ms]).min()
            }
            Stage::Failed => None,
        }
    }

    pub(super) fn has_dead(&self, id: u32) -> bool {
        self.owned_by(id).into_iter().any(|node| self.state(node).is_dead())
    }
}
