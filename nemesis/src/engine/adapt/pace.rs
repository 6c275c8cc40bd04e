//! When a queued fault may begin, given how fast the environment and the system have been.

use super::{Queued, Schedule};
use crate::catalogue::{self, Class};
use crate::engine::{Active, Engine, Stage};
use std::collections::BTreeSet;
use std::time::Duration;
use targets::environment::Environment;

/// A shorter gap between two polls is only the polling interval.
const BLOCKED_MS_MIN: u64 = 20;

/// The most time for the probes of one fault at a time, unless a single round takes longer.
const PROBING_MS_MAX: u64 = 1000;

/// A longer gap is an exception, and counts only as this.
const BLOCKED_MS_MAX: u64 = 2000;

/// An environment that allows longer for a restart has a back-off, as the kubelet does.
const SLOW_RESTART_MS: u64 = 60_000;

/// Probes begin with a timeout that is doubled at most so often.
const DOUBLINGS_MAX: u32 = 3;

/// How fast the environment is.
#[derive(Debug, Default)]
pub(in crate::engine) struct Speed {
    /// The moving average of how long it blocks a poll.
    step_ms: u64,
    /// Whether this poll has asked something of it.
    has_acted: bool,
    /// How often the timeout of probes had to be doubled lately.
    pub(in crate::engine) doublings: u32,
}

impl Speed {
    pub(in crate::engine) fn begin_poll(&mut self, gap_ms: u64) {
        if gap_ms >= BLOCKED_MS_MIN {
            self.step_ms = (3 * self.step_ms + gap_ms.min(BLOCKED_MS_MAX)) / 4;
        }
        self.has_acted = false;
    }

    /// `looks` is how often the same links were probed in vain before.
    pub(in crate::engine) fn note_probes(&mut self, looks: u32, is_confirmed: bool) {
        self.has_acted = true;
        self.doublings = match (is_confirmed, looks) {
            (false, _) => self.doublings,
            (true, 0) => self.doublings.saturating_sub(1),
            (true, _) => (self.doublings + looks).min(DOUBLINGS_MAX),
        };
    }
}

fn stops_nodes(class: Class) -> bool {
    matches!(class, Class::Kill | Class::Pause | Class::Power | Class::Wipe)
}

impl<E: Environment> Engine<E> {
    /// Remembers that the environment is asked to do something, which may block.
    pub(in crate::engine) fn note_activity(&mut self) {
        if let Some(schedule) = &mut self.schedule {
            schedule.speed.has_acted = true;
        }
    }

    /// How long probes may take without delaying the end of a fault.
    pub(in crate::engine) fn probing_budget(&self) -> Option<Duration> {
        self.schedule.as_ref()?;
        let free_ms = self.until_next_stop_ms().min(PROBING_MS_MAX);
        Some(Duration::from_millis(free_ms))
    }

    /// Whether repeated probes should wait for the next poll. Its reports get their time when a
    /// poll returns, so it should not block twice.
    pub(in crate::engine) fn defers_probes(&self) -> bool {
        self.schedule.as_ref().is_some_and(|it| it.speed.has_acted)
    }

    fn until_next_stop_ms(&self) -> u64 {
        let holding = self.active.iter().filter(|it| matches!(it.stage, Stage::Holding));
        holding.map(|it| it.due_ms().saturating_sub(self.now_ms)).min().unwrap_or(u64::MAX)
    }

    /// The positions of the queued faults that may begin now, outstanding kinds first. Repetitions
    /// that no longer fit into the main phase are dropped.
    pub(super) fn due_faults(&self, schedule: &mut Schedule) -> Vec<usize> {
        if schedule.speed.has_acted || self.until_next_stop_ms() < schedule.speed.step_ms {
            return Vec::new();
        }
        let mut queue = std::mem::take(&mut schedule.queue);
        queue.retain(|it| {
            self.now_ms + it.length_ms() / 2 <= schedule.settings.main_phase_ms
                || schedule.is_outstanding(it.entry)
        });
        schedule.queue = queue;
        let (queue, mut classes) = (&schedule.queue, BTreeSet::new());
        let mut due: Vec<usize> = (0..queue.len())
            .filter(|at| classes.insert(queue[*at].entry.class))
            .filter(|at| self.may_begin(schedule, &queue[*at]))
            .collect();
        due.sort_by_key(|at| {
            let entry = queue[*at].entry;
            (!schedule.is_outstanding(entry), schedule.misses.get(schedule.kind(entry)))
        });
        due
    }

    fn may_begin(&self, schedule: &Schedule, fault: &Queued) -> bool {
        let class = fault.entry.class;
        let occupies_class = |active: &Active| {
            schedule.is_random(active.planned.id)
                && catalogue::fault(&active.planned.fault).is_some_and(|it| it.class == class)
        };
        if self.now_ms < self.earliest_ms(schedule, fault)
            || self.awaits_victim_of(class)
            || self.active.iter().any(occupies_class)
        {
            return false;
        }
        let is_outstanding = schedule.is_outstanding(fault.entry);
        if !is_outstanding && schedule.is_in_outage && !schedule.settings.has_fixed_rhythm {
            return false;
        }
        // A killed node may use up `max-down` for the rest of the run, and a paused one returns at
        // once. So the first pause precedes all kills, and a repetition makes way for a first one.
        let goes_first = |other: &Queued| {
            let is_near = self.earliest_ms(schedule, other) < self.now_ms + 2 * fault.length_ms();
            other.entry.class != class
                && stops_nodes(other.entry.class)
                && (other.entry.class == Class::Pause || !is_outstanding && is_near)
                && other.obstacle.is_none_or(|_| !is_outstanding)
                && schedule.is_outstanding(other.entry)
        };
        self.roster.max_down.is_none()
            || !stops_nodes(class)
            || !schedule.queue.iter().any(goes_first)
    }

    fn earliest_ms(&self, schedule: &Schedule, fault: &Queued) -> u64 {
        let (class, settings) = (fault.entry.class, &schedule.settings);
        // The longer a class took to heal, the more of its planned pause is kept after that.
        let rested_ms = schedule.healed.get(&class).map_or(0, |(healed_ms, healing_ms)| {
            healed_ms + (*healing_ms).clamp(fault.pause_ms / 2, fault.pause_ms)
        });
        // Where one restart can outlast the run, the system first has to serve for most of it.
        let restart_ms = self.options.serving_deadline.as_millis() as u64;
        let is_deferred = class == Class::Kill
            && !settings.has_fixed_rhythm
            && restart_ms > SLOW_RESTART_MS.max(settings.main_phase_ms);
        let deferred_ms = if is_deferred { settings.main_phase_ms * 2 / 3 } else { 0 };
        fault.planned.start_ms.max(rested_ms).max(deferred_ms)
    }
}
