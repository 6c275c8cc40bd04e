//! The scenarios that were the first to cause some event, for later hunts to build on. Pure.

use crate::analysis::observation::Observation;
use nemesis::registry;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const ENTRIES_MAX: usize = 128;
const EVENTS_MAX: usize = 24;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Corpus {
    pub(crate) entries: Vec<Entry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredEntry")]
pub(crate) struct Entry {
    /// It decides the settings. Unlike stored values, it cannot override those of the user.
    pub(crate) seed: u64,
    /// In their printed form, since their meaning depends on the cluster.
    pub(crate) steps: Vec<String>,
    pub(crate) events: Vec<String>,
}

impl Corpus {
    /// Keeps a case with faults if it has caused an event that no entry has.
    pub(crate) fn add(&mut self, seen: &Observation) {
        let known = BTreeSet::from_iter(self.entries.iter().flat_map(|it| &it.events));
        let events = seen.events.events.iter().map(|it| it.event.in_step(it.while_starting));
        let events = Vec::from_iter(events.filter(|it| !known.contains(it)).take(EVENTS_MAX));
        if !events.is_empty()
            && !seen.steps.is_empty()
            && seen.row.is_some()
            && seen.case.spec.scenario.is_some()
        {
            let steps =
                seen.case.scenarios().iter().flat_map(|it| it.lines()).map(String::from).collect();
            self.merge(Self { entries: vec![Entry { seed: seen.case.seed.0, steps, events }] });
        }
    }

    /// Whether a stored corpus keeps the limits of a generated one.
    pub(crate) fn is_within_limits(&self) -> bool {
        self.entries.len() <= ENTRIES_MAX
            && self.entries.iter().all(|it| it.events.len() <= EVENTS_MAX)
    }

    /// Merging the same corpus again changes nothing, so shards can exchange theirs repeatedly.
    pub(crate) fn merge(&mut self, other: Self) {
        for entry in other.entries {
            if !self.entries.contains(&entry) {
                self.entries.push(entry);
            }
        }
        // Seeds are random, so every shard keeps the same fair sample.
        self.entries.sort_by_cached_key(|it| crc32fast::hash(&it.seed.to_le_bytes()));
        self.entries.truncate(ENTRIES_MAX);
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum StoredEntry {
    Scenario { seed: u64, steps: Vec<String>, events: Vec<String> },
    Format1 { input: Input, events: Vec<String> },
}

/// A case of corpus format 1: groups of faults, with times in percent of a failover.
#[derive(Deserialize)]
struct Input {
    load: [u32; 6],
    chains: Vec<Vec<Link>>,
}

#[derive(Deserialize)]
struct Link {
    start: serde_json::Value,
    delay: u16,
    fault: String,
    target: String,
    length: u16,
}

impl From<StoredEntry> for Entry {
    fn from(stored: StoredEntry) -> Self {
        match stored {
            StoredEntry::Scenario { seed, steps, events } => Self { seed, steps, events },
            StoredEntry::Format1 { input, events } => {
                let steps = input.chains.iter().flat_map(|it| migrate_chain(it)).collect();
                Self { seed: input.load[0].into(), steps, events }
            }
        }
    }
}

/// Format 1 does not store the failover time, so half a second is assumed.
fn migrate_chain(chain: &[Link]) -> Vec<String> {
    let (mut steps, mut previous_ms) = (Vec::new(), 0);
    for Link { start, delay, fault, target, length } in chain {
        let [delay_ms, length_ms] = [delay, length].map(|percent| 5 * u32::from(*percent).max(1));
        let named = registry::find(fault);
        let length = if named.is_some_and(registry::FaultType::is_rolling) {
            String::new()
        } else {
            format!(" for {length_ms}ms")
        };
        if let Some(event) = start["event"]["name"].as_str() {
            let action =
                if fault == "hold" { String::new() } else { format!(" then {fault}{length}") };
            steps.push(format!("meanwhile {event}: hold {delay_ms}ms{action}"));
            continue;
        }
        let nodes = match target.as_str() {
            _ if named.is_some_and(|it| !it.fits_one_node()) => "all",
            "leader" => "the leader",
            "follower" => "a follower",
            "old-leader" => "the old leader",
            "another" => "another node",
            "same" => "the same nodes",
            "minority" => "a minority",
            "leaders-minority" => "the leader's minority",
            "followers" => "the followers",
            "others" => "the others",
            "all" => "all",
            _ => "any",
        };
        let wait_ms = delay_ms + if start == "overlap" { 0 } else { previous_ms };
        let from = if fault == "cut" { " from any" } else { "" };
        steps.extend([format!("wait {wait_ms}ms"), format!("{fault} {nodes}{from}{length}")]);
        previous_ms = length_ms;
    }
    steps.push("heal".to_owned());
    steps
}
