//! The events that a hunt has seen, and how often each action was tried at them. Pure.

use crate::space::event_relations::neighbors;
use harness_run::verdict::injected::TimedStep;
use nemesis::scenario::step::{Action, EventStep};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use targets_core::events::{Event, EventCount};

/// So many events are kept. Log lines get only half of them, since they vary most.
const EVENTS_MAX: usize = 2000;

const NEIGHBORS_MAX: usize = 12;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Coverage {
    /// By the event as a step names it.
    pub(crate) events: BTreeMap<String, EventStats>,
    /// How often each fault was drawn by its name.
    pub(crate) drawn_faults: BTreeMap<String, u64>,
    pub cases: u64,
    /// The main phases of those cases together.
    pub(crate) watched_ms: u64,
    /// The values of `--faults` that have had a plan of their own.
    #[serde(default)]
    pub(crate) planned_values: BTreeSet<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct EventStats {
    pub(crate) event: Event,
    pub(crate) while_starting: bool,
    pub(crate) times: u64,
    bursts: u64,
    /// The cases in which it was seen, and how many came before the first.
    pub(crate) cases: u64,
    pub(crate) first_case: u64,
    /// By action, how often a case has waited for it, and how often the fault was injected.
    pub(crate) armed: BTreeMap<String, u64>,
    pub(crate) fired: BTreeMap<String, u64>,
    /// The events that come just before or after it. One bug often shows at all of them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    neighbors: BTreeSet<String>,
}

impl EventStats {
    /// What the least-tried pair is chosen by. Waiting in vain counts a little, so that an event
    /// that never comes again does not keep its turn. So do the other actions at the event, since
    /// they often expose the same bug.
    pub(crate) fn effort(&self, action: &str) -> u64 {
        let count = |counts: &BTreeMap<String, u64>| counts.get(action).copied().unwrap_or(0);
        3 * count(&self.fired) + count(&self.armed) + self.fired.values().sum::<u64>()
    }
}

impl Coverage {
    /// Counts what a case has seen and injected.
    pub(crate) fn add(&mut self, seen: &[EventCount], steps: &[TimedStep], main_ms: u64) {
        for EventCount { event, while_starting, times, bursts, .. } in seen {
            let name = event.in_step(*while_starting);
            let events_max = if event.is_of_file() { EVENTS_MAX } else { EVENTS_MAX / 2 };
            if self.events.len() >= events_max && !self.events.contains_key(&name) {
                continue;
            }
            let stats = self.events.entry(name).or_insert_with(|| EventStats {
                event: event.clone(),
                while_starting: *while_starting,
                times: 0,
                bursts: 0,
                cases: 0,
                first_case: self.cases,
                armed: BTreeMap::new(),
                fired: BTreeMap::new(),
                neighbors: BTreeSet::new(),
            });
            (stats.times, stats.cases) = (stats.times + times, stats.cases + 1);
            stats.bursts += bursts;
        }
        for [first, second] in neighbors(seen) {
            for (one, other) in [(&first, &second), (&second, &first)] {
                let stats =
                    self.events.get_mut(one).filter(|it| it.neighbors.len() < NEIGHBORS_MAX);
                stats.into_iter().for_each(|it| _ = it.neighbors.insert(other.clone()));
            }
        }
        for step in steps.iter().filter_map(|step| step.kind.event_step()) {
            if let Some(stats) = self.events.get_mut(&step.event.in_step(step.while_starting)) {
                *stats.fired.entry(action_label(&step.action, step.hits_all)).or_default() += 1;
            }
        }
        (self.cases, self.watched_ms) = (self.cases + 1, self.watched_ms + main_ms);
    }

    /// These events, and those that come just before or after them.
    pub(crate) fn with_neighbors(
        &self,
        names: impl IntoIterator<Item = String>,
    ) -> BTreeSet<String> {
        let mut all = BTreeSet::new();
        for name in names {
            all.extend(self.events.get(&name).into_iter().flat_map(|it| it.neighbors.clone()));
            all.insert(name);
        }
        all
    }

    /// The mean time between two such events, if a case can afford to wait for one. Bursts are
    /// counted, since forming a cluster repeats events that never come again.
    pub(crate) fn short_interval_ms(&self, stats: &EventStats) -> Option<u64> {
        let comes_by_itself = !stats.while_starting && 10 * stats.cases >= 9 * self.cases;
        Some(self.watched_ms / stats.bursts.max(1)).filter(|ms| comes_by_itself && *ms <= 1000)
    }

    pub(crate) fn is_in_most_cases(&self, event: &Event, while_starting: bool) -> bool {
        let stats = self.events.get(&event.in_step(while_starting));
        stats.is_some_and(|it| 10 * it.cases >= 9 * self.cases)
    }

    pub(crate) fn count_armed(&mut self, step: &EventStep) {
        if let Some(stats) = self.events.get_mut(&step.event.in_step(step.while_starting)) {
            *stats.armed.entry(action_label(&step.action, step.hits_all)).or_default() += 1;
        }
    }

    /// Adds the coverage of another shard, which ran at the same time.
    pub(crate) fn merge(&mut self, other: Self) {
        for (name, theirs) in other.events {
            let Some(ours) = self.events.get_mut(&name) else {
                self.events.insert(name, theirs);
                continue;
            };
            (ours.times, ours.cases) = (ours.times + theirs.times, ours.cases + theirs.cases);
            ours.bursts += theirs.bursts;
            ours.first_case = ours.first_case.min(theirs.first_case);
            ours.neighbors.extend(theirs.neighbors);
            add_counts(&mut ours.armed, theirs.armed);
            add_counts(&mut ours.fired, theirs.fired);
        }
        (self.cases, self.watched_ms) =
            (self.cases + other.cases, self.watched_ms + other.watched_ms);
    }
}

/// How the counts of an event name an action.
pub(crate) fn action_label(action: &Action, hits_all: bool) -> String {
    format!("{}{}", action.verb(), if hits_all { " all" } else { "" })
}

pub(crate) fn add_counts<K: Ord, V: Default + std::ops::AddAssign>(
    sum: &mut BTreeMap<K, V>,
    more: BTreeMap<K, V>,
) {
    more.into_iter().for_each(|(name, count)| *sum.entry(name).or_default() += count);
}
