//! Generates and mutates chains of faults. Pure.

use super::corpus::Input;
use super::ideas::{Idea, Ideas};
use super::link::{CHAINS_MAX, Chain, LINKS_MAX, Link, PERCENT_MAX, Start, Target, span};
use super::patterns::{
    AT_ONCE, BRIEF, Effect, FAILING_LEADER, FAILOVER, PARTIAL, PATTERNS, Pattern, Range,
};
use super::steps::CUT;
use crate::search::coverage::{Coverage, EventStats};
use crate::search::profile::Profile;
use crate::search::strategies::at_event::{cause, least_tried_pair};
use crate::search::strategies::swarm::weighted;
use crate::search::symptom::Cause;
use nemesis::registry::{self, Verb};
use std::collections::{BTreeMap, BTreeSet};
use targets::seed::Stream;

/// What a chain takes beside its faults: the heal, an election, and some load.
const REST: u64 = 80;

/// For the faults that have steps of their own.
const SCRIPT: Range = (400, 1200);

/// The share of chains that follow a pattern.
const PATTERN_PERCENT: u64 = 35;

/// So many faults wait for infrequent events at once.
const BACKGROUND_LINKS: usize = 6;

const TARGETS: [(u64, Target); 11] = [
    (8, Target::Leader),
    (2, Target::Any),
    (2, Target::Follower),
    (1, Target::OldLeader),
    (2, Target::Another),
    (2, Target::Same),
    (1, Target::Minority),
    (1, Target::LeadersMinority),
    (1, Target::Followers),
    (2, Target::Others),
    (1, Target::All),
];

pub(super) struct Generator<'a> {
    pub(super) stream: Stream,
    pub(super) profile: &'a Profile,
    pub(super) coverage: &'a mut Coverage,
    pub(super) avoided: &'a [Cause],
    pub(super) ideas: Ideas,
}

/// The few faults of one case. Faults hide each other, so no case has all (swarm testing).
struct Palette {
    outages: Vec<String>,
    crashes: Vec<String>,
    others: Vec<String>,
}

fn is_script(fault: &str) -> bool {
    registry::find(fault).is_some_and(|it| it.is_script)
}

pub(super) fn stops_node(fault: &str) -> bool {
    registry::implies(registry::class_of(fault), Verb::KILL.name)
        || registry::find(fault).is_some_and(|it| it.is_shutdown() || it.damages_files())
}

/// Whether a fault leaves every node running and reachable.
fn is_ambient(fault: &str) -> bool {
    !is_script(fault)
        && !stops_node(fault)
        && fault != CUT
        && registry::verb(registry::class_of(fault)).is_none()
}

impl Generator<'_> {
    pub(super) fn chance(&mut self, percent: u64) -> bool {
        self.stream.below(100) < percent
    }

    fn within(&mut self, (low, high): Range) -> u64 {
        if low == 0 { 0 } else { self.stream.spread(low, high) }
    }

    /// The verbs that this case may use, in a random order.
    pub(super) fn verbs(&mut self) -> Vec<String> {
        let verbs = self.profile.verbs().filter(|it| self.profile.allows_step(it.on_one));
        let mut verbs = Vec::from_iter(verbs.map(|it| it.word.to_owned()));
        verbs.retain(|verb| !cause(verb, None).includes_any(self.avoided));
        // There are two ways to crash, and only one to partition.
        verbs.extend(verbs.iter().find(|it| *it == Verb::ISOLATE.word).cloned());
        self.stream.shuffle(&mut verbs);
        verbs
    }

    fn palette(&mut self) -> Palette {
        let mut verbs = self.verbs();
        let count = self.stream.between(verbs.is_empty().into(), 4);
        let others = Vec::from_iter((0..count).filter_map(|_| self.named_fault()));
        let crash = verbs.iter().find(|it| stops_node(it));
        let crashes = others.iter().filter(|it| stops_node(it)).chain(crash).cloned().collect();
        verbs.truncate(self.stream.between(1, 3) as usize);
        Palette { outages: verbs, crashes, others }
    }

    /// The least-drawn fault of the class that is furthest behind its share.
    fn named_fault(&mut self) -> Option<String> {
        let mut names = Vec::from_iter(self.profile.faults.iter().filter(|it| !it.contains('@')));
        names.retain(|name| !cause(name, None).includes_any(self.avoided));
        self.stream.shuffle(&mut names);
        let drawn = &mut self.coverage.drawn_faults;
        let times = |name: &str| drawn.get(name).copied().unwrap_or(0);
        let mut classes = BTreeMap::<&str, Vec<&String>>::new();
        names
            .into_iter()
            .for_each(|it| classes.entry(registry::class_of(it)).or_default().push(it));
        let names = classes.values().min_by_key(|names| {
            let share = match registry::find(names[0]) {
                // A user who has named a fault or written a command expects to see it.
                _ if self.profile.requested.values().any(|it| it.contains(names[0])) => 6,
                None => 6,
                // Most chains have these classes anyway.
                Some(it) if registry::verb(it.class).is_some_and(|it| *it != Verb::ISOLATE) => 1,
                Some(it) if it.hunted == registry::Hunted::Never => 6,
                Some(it) => (it.weight + names.len() as u64 / 2).min(5),
            };
            let uses: u64 = names.iter().map(|it| times(it)).sum();
            (100 * uses + self.stream.below(200)) / share.max(1)
        })?;
        let name = (*names.iter().min_by_key(|it| times(it))?).clone();
        *drawn.entry(name.clone()).or_default() += 1;
        Some(name)
    }

    fn fault(&mut self, palette: &Palette, effect: Option<Effect>) -> Option<String> {
        let wanted = match effect {
            Some(Effect::Outage) => &palette.outages,
            Some(Effect::Crash) => &palette.crashes,
            None => &palette.others,
        };
        let faults =
            [wanted, &palette.outages, &palette.others].into_iter().find(|it| !it.is_empty())?;
        self.stream.pick(faults).cloned()
    }

    fn start(&mut self) -> (Start, u64) {
        let (start, delay) = match self.stream.below(8) {
            0 => (Start::Overlap, AT_ONCE),
            1 => (Start::Overlap, BRIEF),
            2 | 3 => (Start::Overlap, PARTIAL),
            4 => (Start::Recovery, AT_ONCE),
            5 | 6 => (Start::Recovery, BRIEF),
            _ => (Start::NewLeader, BRIEF),
        };
        (start, self.within(delay))
    }

    fn length(&mut self, fault: &str) -> u64 {
        let brief = if stops_node(fault) { 3 } else { 0 };
        let range = weighted(&mut self.stream, &[(brief, BRIEF), (1, PARTIAL), (3, FAILOVER)]);
        self.within(if is_script(fault) { SCRIPT } else { range })
    }

    fn link(&mut self, palette: &Palette) -> Option<Link> {
        let effects = [(4, Some(Effect::Outage)), (1, Some(Effect::Crash)), (4, None)];
        let effect = weighted(&mut self.stream, &effects);
        let mut fault = self.fault(palette, effect)?;
        if fault == Verb::ISOLATE.word && self.chance(20) {
            CUT.clone_into(&mut fault);
        }
        let ((start, delay), length) = (self.start(), self.length(&fault));
        Some(Link { start, delay, fault, target: weighted(&mut self.stream, &TARGETS), length })
    }

    /// A fault at the least-tried pair of an action and one of these events.
    pub(super) fn link_at_event(
        &mut self,
        is_wanted: impl Fn(&str, &EventStats) -> bool,
    ) -> Option<Link> {
        let (name, action) = least_tried_pair(
            &mut self.stream,
            (self.profile, self.coverage),
            is_wanted,
            |action, stats| !cause(action, Some(stats)).includes_any(self.avoided),
        )?;
        *self.coverage.events.get_mut(&name)?.armed.entry(action.clone()).or_default() += 1;
        let targets =
            [(2, Target::Leader), (1, Target::Follower), (1, Target::Any), (2, Target::Same)];
        let (fault, target) = match action.strip_suffix(" all") {
            Some(verb) => (verb, Target::All),
            None => (action.as_str(), weighted(&mut self.stream, &targets)),
        };
        let skipped = weighted(&mut self.stream, &[(4, 0), (1, 1), (1, 2)]);
        let (delay, length) = (self.within(BRIEF), self.length(fault));
        Some(Link {
            start: Start::Event { name, skipped },
            delay,
            fault: fault.to_owned(),
            target,
            length,
        })
    }

    /// Adds faults at distinct file events that are too infrequent to wait for. Most never fire,
    /// and then cost nothing.
    pub(super) fn background_links(
        &mut self,
        mut links: Chain,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Chain {
        let coverage = &self.coverage;
        let events = coverage.events.iter().filter(|(name, stats)| {
            stats.event.is_of_file()
                && coverage.short_interval_ms(stats).is_none()
                && is_wanted(name)
        });
        let mut names = BTreeSet::from_iter(events.map(|(name, _)| name.clone()));
        while links.len() < BACKGROUND_LINKS {
            names.retain(|name| links.iter().all(|it| it.event() != Some(name)));
            let Some(mut link) = self.link_at_event(|name, _| names.contains(name)) else { break };
            if stops_node(&link.fault) || link.fault == Verb::FAIL.word {
                link.length = self.within(BRIEF);
            }
            links.push(link);
        }
        links
    }

    /// Removes most faults at events from inherited chains, which would repeat the same pairs.
    pub(super) fn drop_tried_events(&mut self, chains: &mut Vec<Chain>) {
        for chain in chains.iter_mut() {
            chain.retain(|link| link.event().is_none() || self.chance(35));
        }
        chains.retain(|chain| !chain.is_empty());
    }

    fn follow_one_of(&mut self, patterns: &[Pattern], palette: &Palette) -> Chain {
        let mut chain = Chain::new();
        for (start, delay, effect, target, length) in patterns[self.index(patterns)] {
            let (delay, length) = (self.within(*delay), self.within(*length));
            let link = |fault| Link { start: start.clone(), delay, fault, target: *target, length };
            chain.extend(self.fault(palette, Some(*effect)).map(link));
        }
        chain
    }

    /// A node catches up, and may then be needed for a quorum. Nothing if no node may crash.
    pub(super) fn catch_up_chains(&mut self, patterns: &[Pattern]) -> Option<Vec<Chain>> {
        let mut outages = self.verbs();
        let crashes = vec![outages.iter().find(|it| stops_node(it))?.clone()];
        if outages.iter().any(|it| !stops_node(it)) {
            outages.retain(|it| !stops_node(it));
        }
        let palette = &Palette { outages, crashes, others: Vec::new() };
        Some(vec![
            self.follow_one_of(patterns, palette),
            self.follow_one_of(&[FAILING_LEADER, &[]], palette),
        ])
    }

    fn chain(&mut self, palette: &Palette) -> Chain {
        let mut chain = Chain::new();
        if self.ideas.has(Idea::Chains)
            && self.ideas.has(Idea::Patterns)
            && self.chance(PATTERN_PERCENT)
        {
            chain = self.follow_one_of(PATTERNS, palette);
        } else {
            let count = self.stream.between(1, 4);
            chain.extend((0..count).filter_map(|_| self.link(palette)));
            // Such faults alone seldom change the state of a cluster.
            if chain.iter().all(|it| is_ambient(&it.fault)) && self.chance(70) {
                let (start, delay, length) =
                    (Start::Overlap, self.within(BRIEF), self.within(FAILOVER));
                let outage = |fault| Link { start, delay, fault, target: Target::Leader, length };
                chain.extend(self.fault(palette, Some(Effect::Outage)).map(outage));
            }
        }
        // A single node has no protocol to upset, so the moment of a fault is all that matters.
        if self.ideas.has(Idea::Events) && (self.profile.victims == 1 || self.chance(40)) {
            let link = self.link_at_any_event();
            self.insert(&mut chain, link);
        }
        if !self.ideas.has(Idea::Chains) {
            self.stream.shuffle(&mut chain);
            chain.truncate(1);
            return chain;
        }
        // Slow links, slow disks and skewed clocks widen the windows that the other faults aim at.
        let length = span(&chain).clamp(1, PERCENT_MAX);
        for fault in &palette.others {
            if is_ambient(fault) && self.chance(50) {
                if let Some(first) =
                    chain.first_mut().filter(|it| !matches!(it.start, Start::Event { .. }))
                {
                    (first.start, first.delay) = (Start::Overlap, self.within(BRIEF));
                }
                let target = weighted(&mut self.stream, &[(1, Target::Leader), (1, Target::Any)]);
                chain.insert(
                    0,
                    Link { start: Start::Overlap, delay: 0, fault: fault.clone(), target, length },
                );
            }
        }
        chain.truncate(LINKS_MAX);
        chain
    }

    fn index<T>(&mut self, items: &[T]) -> usize {
        self.stream.below(items.len().max(1) as u64) as usize
    }

    fn insert(&mut self, chain: &mut Chain, link: Option<Link>) {
        let at = self.stream.between(0, chain.len() as u64) as usize;
        chain.splice(at..at, link);
        chain.truncate(if self.ideas.has(Idea::Chains) { LINKS_MAX } else { 1 });
    }

    /// Appends or removes chains until they take about `budget`.
    pub(super) fn fit(&mut self, chains: &mut Vec<Chain>, budget: u64) {
        let total = |chains: &[Chain]| chains.iter().map(|it| span(it) + REST).sum::<u64>();
        let mut palette = None;
        while total(chains) < budget && chains.len() < CHAINS_MAX {
            let palette = palette.get_or_insert_with(|| self.palette());
            chains.push(self.chain(palette));
        }
        while chains.len() > CHAINS_MAX || chains.len() > 1 && 2 * total(chains) > 3 * budget {
            chains.remove(self.index(chains));
        }
    }

    /// Makes one change. `other` is another input of the corpus.
    pub(super) fn mutate(&mut self, input: &mut Input, other: &Input) {
        let (chains, kind) = (&mut input.chains, self.stream.below(12));
        let position = self.index(chains);
        let Some(chain) = chains.get_mut(position) else { return };
        let at = self.index(chain);
        match (kind, chain.get_mut(at)) {
            (0..=2, _) => input.load[self.index(&input.load)] = self.stream.draw() as u32,
            (3, Some(link)) => (link.start, link.delay) = self.start(),
            (4, Some(link)) => link.length = self.length(&link.fault),
            (5, Some(link)) => link.target = weighted(&mut self.stream, &TARGETS),
            (6, Some(_)) => drop(chain.remove(at)),
            (7, _) => chains.extend(self.stream.pick(&other.chains).cloned()),
            (8, _) => {
                let palette = self.palette();
                *chain = self.chain(&palette);
            }
            _ => {
                let palette = self.palette();
                let link = self.link(&palette);
                self.insert(chain, link);
            }
        }
    }
}
