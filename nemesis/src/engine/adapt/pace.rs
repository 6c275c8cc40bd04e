//! When a queued fault may begin, given how fast the environment and the system have been.

use super::{Queued, Schedule};
use crate::catalogue::{self, Class};
use crate::cluster::{Cluster, Injection};
use crate::engine::timetable::awaits_victim_of;
use std::collections::BTreeSet;

/// An environment that allows longer for a restart has a back-off, as the kubelet does.
const SLOW_RESTART_MS: u64 = 60_000;

fn stops_nodes(class: Class) -> bool {
    matches!(class, Class::Kill | Class::Pause | Class::Power | Class::Wipe)
}

impl Schedule {
    /// The positions of the queued faults that may begin now, outstanding kinds first. Repetitions
    /// that no longer fit into the main phase are dropped.
    pub(super) fn due_faults(&mut self, cluster: &Cluster) -> Vec<usize> {
        if cluster.defers_faults() {
            return Vec::new();
        }
        let mut queue = std::mem::take(&mut self.queue);
        queue.retain(|it| {
            cluster.now_ms + it.length_ms() / 2 <= self.settings.main_phase_ms || self.is_owed(it)
        });
        self.queue = queue;
        if self.is_holding_back() {
            return Vec::new();
        }
        if let Some(position) = self.queue.iter().position(|it| it.is_opening) {
            let is_due = cluster.now_ms >= self.earliest_ms(cluster, &self.queue[position]);
            return Vec::from_iter(is_due.then_some(position));
        }
        let (queue, mut classes) = (&self.queue, BTreeSet::new());
        let mut due: Vec<usize> = (0..queue.len())
            .filter(|at| classes.insert(queue[*at].entry.class))
            .filter(|at| self.may_begin(cluster, &queue[*at]))
            .collect();
        due.sort_by_key(|at| {
            let entry = queue[*at].entry;
            (!self.is_outstanding(entry), self.misses.get(self.kind(entry)))
        });
        due
    }

    /// Whether no fault may begin, whatever its class.
    pub(super) fn is_holding_back(&self) -> bool {
        self.rest.is_waiting() || self.attempts.values().any(|it| it.fault.is_opening)
    }

    fn may_begin(&self, cluster: &Cluster, fault: &Queued) -> bool {
        let class = fault.entry.class;
        let occupies_class = |active: &Injection| {
            self.attempts.contains_key(&active.id)
                && catalogue::fault(&active.name).is_some_and(|it| it.class == class)
        };
        if cluster.now_ms < self.earliest_ms(cluster, fault)
            || awaits_victim_of(cluster, class)
            || cluster.active.iter().any(occupies_class)
        {
            return false;
        }
        let is_outstanding = self.is_outstanding(fault.entry);
        // A killed node may use up `max-down` for the rest of the run, and a paused one returns at
        // once. So the first pause precedes all kills, and a repetition makes way for a first one.
        let goes_first = |other: &Queued| {
            let is_near = self.earliest_ms(cluster, other) < cluster.now_ms + 2 * fault.length_ms();
            other.entry.class != class
                && stops_nodes(other.entry.class)
                && (other.entry.class == Class::Pause || !is_outstanding && is_near)
                && other.obstacle.is_none_or(|_| !is_outstanding)
                && self.is_outstanding(other.entry)
        };
        cluster.roster.max_down.is_none()
            || !stops_nodes(class)
            || !self.queue.iter().any(goes_first)
    }

    fn earliest_ms(&self, cluster: &Cluster, fault: &Queued) -> u64 {
        let (class, settings) = (fault.entry.class, &self.settings);
        // The longer a class took to heal, the more of its planned pause is kept after that.
        let rested_ms = self.healed.get(&class).map_or(0, |(healed_ms, healing_ms)| {
            healed_ms + (*healing_ms).clamp(fault.pause_ms / 2, fault.pause_ms)
        });
        // Where one restart can outlast the run, the system first has to serve for most of it.
        let restart_ms = cluster.options.serving_deadline.as_millis() as u64;
        let is_deferred = class == Class::Kill
            && !settings.has_fixed_rhythm
            && restart_ms > SLOW_RESTART_MS.max(settings.main_phase_ms);
        let deferred_ms = if is_deferred { settings.main_phase_ms * 2 / 3 } else { 0 };
        // A kind that has not had its turn begins after the main phase at the latest.
        let planned_ms = fault.planned.start_ms;
        let moved_ms = (planned_ms + self.delay_ms).min(planned_ms.max(settings.main_phase_ms));
        // Followers reconnect some time after they are ready, and one that lags cannot take over.
        let awaits_followers = fault.is_opening && class == Class::Partition;
        let power = self.healed.get(&Class::Power).filter(|_| awaits_followers);
        let rejoined_ms = power.map_or(0, |(healed_ms, healing_ms)| healed_ms + healing_ms);
        moved_ms.max(rested_ms).max(deferred_ms).max(rejoined_ms)
    }
}
