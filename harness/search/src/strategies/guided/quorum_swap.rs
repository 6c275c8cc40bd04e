//! Cases in which one node's recovery decides what the cluster keeps. Pure.
//!
//! Peers repair a node that loses data in a crash, which hides the bug. Here they cannot:
//!
//! ```text
//!   a minority     ---XXXXXXXXXXXX-----------
//!   another node   ---------X----------------   crashes at a file event
//!   the others     ---------XXXXXXXXXXXXXX---
//! ```
//!
//! In some cases the node that crashes has been down before, and the event is part of its catch-up.

use super::aim::is_rare;
use super::corpus::{Corpus, Input, Load};
use super::generate::{Generator, stops_node};
use super::link::{Link, PERCENT_MAX, Start, Target};
use super::load::failover_ms;
use crate::search::strategies::at_event::cause;

/// Count these cases among the actions that were armed at an event.
const ACTION: &str = "quorum swap";
const CATCH_UP_ACTION: &str = "quorum swap in a catch-up";

/// The share of swaps that interrupt a catch-up.
const CATCH_UP_PERCENT: u64 = 33;

/// How long the node misses writes before that, in percent of a failover.
const LAG: u64 = 250;

/// The event has to come by itself within about this time.
const WINDOW_MS: u64 = 2500;

/// An event that fewer than one in so many cases have probably needs other faults.
const RARITY_MAX: u64 = 6;

impl Generator<'_> {
    /// Nothing unless a majority may crash. `load` is used if the event needs no particular one.
    pub(super) fn quorum_swap(&mut self, corpus: &mut Corpus, mut load: Load) -> Option<Input> {
        let profile = self.profile;
        let may_hit_most = |verb: &str| profile.allows_on_majority(verb) == Some(true);
        let verb = self.verbs().into_iter().find(|it| stops_node(it) && may_hit_most(it))?;
        let catch_up_event = self.chance(CATCH_UP_PERCENT).then(|| self.catch_up_event(&verb));
        let (name, action) = match catch_up_event.flatten() {
            Some(name) => (name, CATCH_UP_ACTION),
            None => (self.least_swapped_event(&verb)?, ACTION),
        };
        *self.coverage.events.get_mut(&name)?.armed.entry(action.to_owned()).or_default() += 1;
        if is_rare(self.coverage, &name) {
            load = corpus.choose(&mut self.stream, |it| it.events.contains(&name))?.input.load;
        }
        let percent = |ms: u64| 100 * ms / failover_ms(load, profile);
        let link = |start, delay, target, length: u64| Link {
            start,
            delay,
            fault: verb.clone(),
            target,
            length: length.min(PERCENT_MAX),
        };
        let (event, startup) = (Start::Event { name, skipped: 0 }, percent(profile.startup_ms));
        let mut window = 100 + percent(WINDOW_MS);
        let mut chain = if action == CATCH_UP_ACTION {
            window += 100 + startup;
            vec![
                // The cluster has no quorum before it returns, so the minority misses an election.
                link(Start::Overlap, 0, Target::LastCandidate, LAG + 100),
                link(Start::Overlap, LAG, Target::Minority, window),
                link(event, 0, Target::LastCandidate, 0),
            ]
        } else {
            // Writes are acknowledged while the file operation is held.
            vec![
                link(Start::Overlap, 0, Target::Minority, window),
                link(event, 100, Target::Another, 0),
            ]
        };
        chain.push(link(Start::Overlap, 0, Target::Others, window + startup + 200));
        Some(Input::new(load, vec![chain]))
    }

    /// A completed rename gets most turns: it publishes a state that the log may not back yet.
    fn catch_up_event(&mut self, verb: &str) -> Option<String> {
        let coverage = &*self.coverage;
        let events = coverage.events.iter().filter(|(_, stats)| {
            stats.event.is_of_file()
                && coverage.short_interval_ms(stats).is_none()
                && !cause(verb, Some(stats)).includes_any(self.avoided)
        });
        let event = events.min_by_key(|(name, stats)| {
            let cost = if name.starts_with("after rename") { 1 } else { 3 };
            let turns = stats.armed.get(CATCH_UP_ACTION).map_or(1, |turns| turns + 1);
            (cost * turns, self.stream.draw())
        });
        event.map(|(name, _)| name.clone())
    }

    /// Events of maintenance, such as snapshots, get more turns than those of every request.
    fn least_swapped_event(&mut self, verb: &str) -> Option<String> {
        let coverage = &*self.coverage;
        let events = coverage.events.iter().filter(|(_, stats)| {
            stats.event.is_of_file()
                && !stats.while_starting
                && RARITY_MAX * stats.cases >= coverage.cases
                && !cause(verb, Some(stats)).includes_any(self.avoided)
        });
        let event = events.min_by_key(|(name, stats)| {
            let cost = if is_rare(coverage, name) { 1 } else { 3 };
            (cost * stats.armed.get(ACTION).map_or(1, |turns| turns + 1), self.stream.draw())
        });
        event.map(|(name, _)| name.clone())
    }
}
