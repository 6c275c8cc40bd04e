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

/// A fault that ends later than this says what delayed it.
const LATE_MS: u64 = 2000;

/// An environment that allows longer for a restart has a back-off, as the kubelet does.
const SLOW_RESTART_MS: u64 = 60_000;

/// Probes begin with a timeout that is doubled at most so often.
const DOUBLINGS_MAX: u32 = 3;

/// How fast the environment is.
#[derive(Debug, Default)]
pub(in crate::engine) struct Speed {
    /// The moving average of how long it blocks a poll.
    step_ms: u64,
    /// What this poll has asked of it.
    activity: Option<String>,
    /// What the previous poll asked of it.
    previous_activity: Option<String>,
    /// How often the timeout of probes had to be doubled lately.
    pub(in crate::engine) doublings: u32,
}

impl Speed {
    pub(in crate::engine) fn begin_poll(&mut self, gap_ms: u64) {
        if gap_ms >= BLOCKED_MS_MIN {
            self.step_ms = (3 * self.step_ms + gap_ms.min(LATE_MS)) / 4;
        }
        self.previous_activity = self.activity.take();
    }

    /// `looks` is how often the same links were probed in vain before.
    pub(in crate::engine) fn note_probes(&mut self, looks: u32, is_confirmed: bool) {
        self.activity.get_or_insert_with(|| "probes of the links".to_owned());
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
    /// Remembers what the environment is asked to do, in case it blocks.
    pub(in crate::engine) fn note_activity(&mut self, what: &str, index: usize) {
        if let Some(schedule) = &mut self.schedule {
            schedule.speed.activity = Some(format!("{what} {}", self.active[index].planned.fault));
        }
    }

    /// How late a fault ends and what the engine was waiting for, if it is very late.
    pub(in crate::engine) fn overrun(&self, active: &Active) -> Option<(u64, String)> {
        let activity = self.schedule.as_ref()?.speed.previous_activity.as_deref();
        // A graceful stop is due as soon as its node is gone.
        let due_ms = active.due_ms().max(active.activated_ms);
        let late_ms = self.now_ms.saturating_sub(due_ms);
        (matches!(active.stage, Stage::Holding) && late_ms > LATE_MS)
            .then(|| (late_ms, activity.unwrap_or("the state of the nodes").to_owned()))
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
        self.schedule.as_ref().is_some_and(|it| it.speed.activity.is_some())
    }

    fn until_next_stop_ms(&self) -> u64 {
        let holding = self.active.iter().filter(|it| matches!(it.stage, Stage::Holding));
        holding.map(|it| it.due_ms().saturating_sub(self.now_ms)).min().unwrap_or(u64::MAX)
    }

    /// The positions of the queued faults that may begin now, outstanding kinds first. Repetitions
    /// that no longer fit into the main phase are dropped.
    pub(super) fn due_faults(&self, schedule: &mut Schedule) -> Vec<usize> {
        if schedule.speed.activity.is_some() || self.until_next_stop_ms() < schedule.speed.step_ms {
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
            let id = active.planned.id;
            let keeps_nodes = matches!(active.stage, Stage::Undoing { .. } | Stage::Failed)
                && !self.owned_by(id).is_empty();
            (schedule.is_random(id) || keeps_nodes)
                && catalogue::fault(&active.planned.fault).is_some_and(|it| it.class == class)
        };
        if self.now_ms < self.earliest_ms(schedule, fault) || self.active.iter().any(occupies_class)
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
