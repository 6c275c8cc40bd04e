//! Chooses the events at which a guided case injects faults. Pure.

use super::corpus::{Corpus, Input};
use super::generate::{Generator, stops_node};
use super::link::{Chain, Link, Start, Target};
use crate::search::coverage::Coverage;
use crate::search::strategies::swarm::weighted;
use std::collections::BTreeSet;

/// The share of aimed cases that take a file event by its rarity, not by how often it was tried.
const RAREST_PERCENT: u64 = 70;

/// The share of cases that aim at the events of a finding that rarely reproduces.
const PURSUING_PERCENT: u64 = 40;

/// A case crashes recovering nodes at no more events than this.
const RECOVERY_CRASHES_MAX: usize = 64;

/// Whether many cases would wait for this event in vain. File events are few, and worth more.
pub(super) fn is_rare(coverage: &Coverage, event: &str) -> bool {
    coverage.events.get(event).is_some_and(|stats| {
        3 * stats.cases <= coverage.cases * if stats.event.is_of_file() { 2 } else { 1 }
    })
}

impl Generator<'_> {
    /// Repeats an input that has caused rare events, with faults at them.
    pub(super) fn aim_at_rare_events(&mut self, corpus: &mut Corpus) -> Option<Input> {
        let events = corpus.entries.iter().flat_map(|it| &it.events);
        let mut events =
            BTreeSet::from_iter(events.filter(|it| is_rare(self.coverage, it)).cloned());
        // Faults at the input's other events could keep it from reaching this one.
        if self.chance(RAREST_PERCENT)
            && let Some(rarest) = self.draw_rare_file_event(&events)
        {
            events = [rarest].into();
        }
        let first = self.link_at_event(|name, _| events.contains(name))?;
        let mut entry = corpus.choose(&mut self.stream, |it| {
            it.events.iter().any(|name| first.event() == Some(name))
        })?;
        self.drop_tried_events(&mut entry.input.chains);
        events.retain(|name| entry.events.contains(name));
        entry.input.prepend(self.background_links(vec![first], |name| events.contains(name)));
        Some(entry.input)
    }

    /// An event loses weight with each case that has it, and with each that waits for it.
    fn draw_rare_file_event(&mut self, names: &BTreeSet<String>) -> Option<String> {
        let events = self.coverage.events.iter();
        let events =
            events.filter(|(name, stats)| stats.event.is_of_file() && names.contains(*name));
        let choices = Vec::from_iter(events.map(|(name, stats)| {
            let cases = 2 + stats.cases + stats.armed.values().sum::<u64>();
            (1 + 1_000_000 / cases / cases, name)
        }));
        (!choices.is_empty()).then(|| weighted(&mut self.stream, &choices).clone())
    }

    /// Repeats an input that has caused one of these events, with a fault at that event alone.
    pub(super) fn pursue(
        &mut self,
        corpus: &mut Corpus,
        events: &BTreeSet<String>,
    ) -> Option<Input> {
        if events.is_empty() || !self.chance(PURSUING_PERCENT) {
            return None;
        }
        let mut entry = corpus
            .choose(&mut self.stream, |it| it.events.iter().any(|name| events.contains(name)))?;
        let link = self.link_at_event(|name, _| {
            events.contains(name) && entry.events.iter().any(|it| it == name)
        })?;
        entry.input.chains.iter_mut().for_each(|chain| chain.retain(|it| it.event().is_none()));
        entry.input.prepend(vec![link]);
        Some(entry.input)
    }

    /// A crash at each rare file event of a start. An unusual recovery is hard to bring about, but
    /// it begins again after each crash and gets one event further, so one case covers all of it.
    ///
    /// A catch-up may go on after the node is ready, and have events that most cases have.
    pub(super) fn recovery_crashes(&mut self, is_catch_up: bool) -> Chain {
        let Some(verb) = self.verbs().into_iter().find(|it| stops_node(it)) else {
            return Chain::new();
        };
        let mut events = Vec::from_iter(self.coverage.events.iter().filter(|(name, stats)| {
            stats.event.is_of_file()
                && self.coverage.short_interval_ms(stats).is_none()
                && (is_catch_up || stats.while_starting)
                && (is_rare(self.coverage, name) || is_catch_up && self.stream.below(8) == 0)
        }));
        self.stream.shuffle(&mut events);
        let crash = |(name, _): (&String, _)| Link {
            start: Start::Event { name: name.clone(), skipped: 0 },
            delay: 0,
            fault: verb.clone(),
            target: if is_catch_up { Target::Same } else { Target::Any },
            length: 0,
        };
        events.into_iter().take(RECOVERY_CRASHES_MAX).map(crash).collect()
    }

    /// A fault for a chain. The few file events of ordinary requests get half of these: whether a
    /// crash there shows depends on the requests around it, so one try is not enough.
    pub(super) fn link_at_any_event(&mut self) -> Option<Link> {
        let frequent = self.coverage.events.iter().filter(|(_, stats)| {
            stats.event.is_of_file() && self.coverage.short_interval_ms(stats).is_some()
        });
        let frequent = BTreeSet::from_iter(frequent.map(|(name, _)| name.clone()));
        let takes_any = frequent.is_empty() || self.chance(50);
        self.link_at_event(|name, _| takes_any || frequent.contains(name))
    }
}
