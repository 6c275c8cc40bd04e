//! The inputs that have shown something new, and how common each feature is. Pure.

use super::link::{CHAINS_MAX, Chain, LINKS_MAX, Link, PERCENT_MAX};
use crate::search::features::Feature;
use crate::search::strategies::swarm::weighted;
use checkers::sorting::SharedSort;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use targets::seed::Stream;

pub(super) const ENTRIES_MAX: usize = 128;

/// An entry keeps so many of its rarest features of each source, and of its rarest events.
const FEATURES_PER_SOURCE: usize = 4;
pub(super) const EVENTS_MAX: usize = 24;

/// A seed for each group of settings, so that a mutation changes one group. Stored seeds, unlike
/// stored values, cannot override what the user has set or the system file allows.
pub(super) type Load = [u32; 6];

/// What a guided case is made from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Input {
    pub(super) load: Load,
    pub(super) chains: Vec<Chain>,
    /// Whether its first victim falls behind under steady writes, and crashes as it catches up.
    #[serde(default)]
    pub(super) is_catch_up: bool,
    /// Whether that node is spared those crashes, and whatever else would end its subscriptions.
    #[serde(default)]
    pub(super) keeps_subscriptions: bool,
}

impl Input {
    pub(super) fn new(load: Load, chains: Vec<Chain>) -> Self {
        Self { load, chains, is_catch_up: false, keeps_subscriptions: false }
    }

    pub(super) fn swaps_quorum(&self) -> bool {
        self.chains.iter().flatten().any(Link::waits_during_outage)
    }

    pub(super) fn prepend(&mut self, chain: Chain) {
        self.chains.insert(0, chain);
        self.chains.truncate(CHAINS_MAX);
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) input: Input,
    /// The rare events of its run, at which a mutation can add a fault.
    pub(super) events: Vec<String>,
    features: Vec<Feature>,
    mutations: u32,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Corpus {
    pub(super) entries: Vec<Entry>,
    /// In how many cases each feature was seen.
    #[serde(with = "pairs")]
    cases: BTreeMap<Feature, u32>,
}

impl Corpus {
    /// Its entries, and the features that were seen.
    pub(crate) fn size(&self) -> (usize, usize) {
        (self.entries.len(), self.cases.len())
    }

    /// Counts the features of a case, and says whether one of them is new.
    pub(super) fn count(&mut self, features: &BTreeSet<Feature>) -> bool {
        let known = self.cases.len();
        for feature in features {
            self.cases.entry(*feature).and_modify(|it| *it = it.saturating_add(1)).or_insert(1);
        }
        self.cases.len() > known
    }

    pub(super) fn add(&mut self, input: Input, features: &BTreeSet<Feature>, events: Vec<String>) {
        let mut all = Vec::from_iter(features.iter().copied());
        all.shared_sort_by_key(|it| (it.source(), self.cases.get(it)));
        let sources = all.chunk_by(|one, next| one.source() == next.source());
        let features =
            sources.flat_map(|it| it.iter().take(FEATURES_PER_SOURCE)).copied().collect();
        self.entries.push(Entry { input, events, features, mutations: 0 });
        self.prune();
    }

    /// Rare features raise it. Mutations lower it, in case those features were only noise.
    fn energy(&self, entry: &Entry) -> u64 {
        let rarity = |it| 1_000_000 / u64::from(self.cases.get(it).map_or(1, |it| *it).max(1));
        1 + entry.features.iter().map(rarity).sum::<u64>() / (2 + u64::from(entry.mutations))
    }

    /// Chooses one of these entries to be mutated.
    pub(super) fn choose(
        &mut self,
        stream: &mut Stream,
        is_wanted: impl Fn(&Entry) -> bool,
    ) -> Option<Entry> {
        let wanted = self.entries.iter().enumerate().filter(|it| is_wanted(it.1));
        let choices = Vec::from_iter(wanted.map(|(at, entry)| (self.energy(entry), at)));
        let entry = &mut self.entries[(!choices.is_empty()).then(|| weighted(stream, &choices))?];
        entry.mutations = entry.mutations.saturating_add(1);
        Some(entry.clone())
    }

    fn prune(&mut self) {
        let mut entries = std::mem::take(&mut self.entries);
        entries.sort_by_cached_key(|entry| std::cmp::Reverse(self.energy(entry)));
        entries.truncate(ENTRIES_MAX);
        self.entries = entries;
    }

    /// Whether a stored corpus keeps the limits of a generated one.
    pub(crate) fn is_within_limits(&self) -> bool {
        let fits = |chain: &Chain| {
            chain.len() <= LINKS_MAX
                && chain.iter().all(|it| it.delay.max(it.length) <= PERCENT_MAX)
        };
        self.entries.len() <= ENTRIES_MAX
            && self.entries.iter().all(|Entry { input, events, .. }| {
                events.len() <= EVENTS_MAX
                    && input.chains.len() <= CHAINS_MAX
                    && input.chains.iter().all(fits)
            })
    }

    /// Merging the same corpus again changes nothing, so shards can exchange theirs repeatedly.
    pub(crate) fn merge(&mut self, other: Self) {
        for (feature, cases) in other.cases {
            self.cases.entry(feature).and_modify(|it| *it = cases.max(*it)).or_insert(cases);
        }
        for entry in other.entries {
            match self.entries.iter_mut().find(|it| it.input == entry.input) {
                Some(known) => known.mutations = known.mutations.max(entry.mutations),
                None => self.entries.push(entry),
            }
        }
        self.prune();
    }
}

/// Serde cannot read numeric keys inside a flattened field, which the journal has.
mod pairs {
    use super::{BTreeMap, Deserialize, Feature};
    use serde::{Deserializer, Serializer};

    type Counts = BTreeMap<Feature, u32>;

    pub(super) fn serialize<S: Serializer>(counts: &Counts, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(counts)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Counts, D::Error> {
        Vec::<(Feature, u32)>::deserialize(from).map(Counts::from_iter)
    }
}
