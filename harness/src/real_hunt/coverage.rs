//! The events that a hunt has seen, and how often each action was tried at them. Pure.

use crate::injected::TimedStep;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets::events::{Event, EventCount};

/// So many events are kept. Log lines get only half of them, since they vary most.
const EVENTS_MAX: usize = 2000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Coverage {
    /// By the event as a step names it.
    pub(crate) events: BTreeMap<String, EventStats>,
    /// How often each fault without an event was drawn, by its step.
    pub(crate) drawn_faults: BTreeMap<String, u64>,
    pub(crate) cases: u64,
    /// The main phases of those cases together.
    pub(crate) watched_ms: u64,
    /// Their faults, of which most restart a node.
    faults: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct EventStats {
    pub(crate) event: Event,
    pub(crate) while_starting: bool,
    pub(crate) times: u64,
    /// The cases in which it was seen, and how many came before the first.
    pub(crate) cases: u64,
    pub(crate) first_case: u64,
    /// By action, how often a case has waited for it, and how often the fault was injected.
    pub(crate) armed: BTreeMap<String, u64>,
    pub(crate) fired: BTreeMap<String, u64>,
}

fn name(event: &Event, while_starting: bool) -> String {
    format!("{event}{}", if while_starting { " while starting" } else { "" })
}

impl EventStats {
    /// What the least-tried pair is chosen by. Waiting in vain counts a little, so that an event
    /// that never comes again does not keep its turn.
    pub(crate) fn effort(&self, action: &str) -> u64 {
        let count = |counts: &BTreeMap<String, u64>| counts.get(action).copied().unwrap_or(0);
        3 * count(&self.fired) + count(&self.armed)
    }
}

impl Coverage {
    /// Counts what a case has seen and injected.
    pub(crate) fn add(&mut self, seen: &[EventCount], steps: &[TimedStep], main_ms: u64) {
        for EventCount { event, while_starting, times, .. } in seen {
            let name = name(event, *while_starting);
            let events_max = if event.is_of_file() { EVENTS_MAX } else { EVENTS_MAX / 2 };
            if self.events.len() >= events_max && !self.events.contains_key(&name) {
                continue;
            }
            let stats = self.events.entry(name).or_insert_with(|| EventStats {
                event: event.clone(),
                while_starting: *while_starting,
                times: 0,
                cases: 0,
                first_case: self.cases,
                armed: BTreeMap::new(),
                fired: BTreeMap::new(),
            });
            (stats.times, stats.cases) = (stats.times + times, stats.cases + 1);
        }
        for trigger in steps.iter().filter_map(|step| step.trigger.as_ref()) {
            if let Some(stats) = self.events.get_mut(&name(&trigger.event, trigger.while_starting))
            {
                *stats.fired.entry(trigger.action.clone()).or_default() += 1;
            }
        }
        self.faults += steps.len() as u64;
        (self.cases, self.watched_ms) = (self.cases + 1, self.watched_ms + main_ms);
    }

    /// The mean time between two such events, if a case can afford to wait for one.
    pub(crate) fn short_interval_ms(&self, stats: &EventStats) -> Option<u64> {
        let comes_by_itself = !stats.while_starting && 10 * stats.cases >= 9 * self.cases;
        Some(self.watched_ms / stats.times.max(1)).filter(|ms| comes_by_itself && *ms <= 1000)
    }

    /// Whether one start of a node seems to have this event several times.
    pub(crate) fn repeats_in_startup(&self, stats: &EventStats) -> bool {
        2 * stats.times > 3 * self.faults
    }

    /// Adds the coverage of another shard, which ran at the same time.
    pub(crate) fn merge(&mut self, other: Self) {
        for (name, theirs) in other.events {
            let Some(ours) = self.events.get_mut(&name) else {
                self.events.insert(name, theirs);
                continue;
            };
            (ours.times, ours.cases) = (ours.times + theirs.times, ours.cases + theirs.cases);
            ours.first_case = ours.first_case.min(theirs.first_case);
            add_counts(&mut ours.armed, theirs.armed);
            add_counts(&mut ours.fired, theirs.fired);
        }
        (self.cases, self.watched_ms) =
            (self.cases + other.cases, self.watched_ms + other.watched_ms);
    }
}

pub(super) fn add_counts(sum: &mut BTreeMap<String, u64>, more: BTreeMap<String, u64>) {
    more.into_iter().for_each(|(name, count)| *sum.entry(name).or_default() += count);
}
