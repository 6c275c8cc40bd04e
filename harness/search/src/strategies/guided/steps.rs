//! Writes chains as the steps of a scenario. Pure.
//!
//! A chain may come from another hunt's corpus, so this is where faults are held to what the hunt
//! allows. No text of a chain reaches a step unless the profile or the coverage has it too.

use super::link::{Chain, Link, Start, Target};
use crate::search::coverage::{Coverage, EventStats};
use crate::search::profile::Profile;
use crate::search::strategies::at_event::{EventStep, cause};
use crate::search::symptom::Cause;
use nemesis::fault::Need;
use nemesis::registry::{self, Feature, Verb};
use nemesis::scenario::Roster;
use std::collections::BTreeSet;
use targets::seed::Stream;

/// A partition between its target and one other node.
pub(super) const CUT: &str = "cut";

const HOLD_MS_MAX: u64 = 150;
/// Enough for a few commits with a bare quorum.
const OUTAGE_HOLD_MS_MAX: u64 = 400;
const LENGTH_MS_MIN: u64 = 20;

/// Events count only after the first of so many parts of an outage, in which its nodes miss writes.
const OUTAGE_PARTS: u64 = 4;

pub(super) struct Writer<'a> {
    pub(super) stream: Stream,
    pub(super) profile: &'a Profile,
    pub(super) coverage: &'a Coverage,
    pub(super) avoided: &'a [Cause],
    pub(super) roster: &'a Roster,
    pub(super) has_files: bool,
    pub(super) failover_ms: u64,
}

#[derive(Default)]
pub(super) struct Steps {
    pub(super) lines: Vec<String>,
    /// Its waits, and the time that its nodes take to start.
    pub(super) expected_ms: u64,
    /// How many of its faults wait for no event.
    pub(super) certain_faults: usize,
    after_first_fault: Vec<String>,
    /// Classes that must not come again before the next heal.
    active_classes: BTreeSet<String>,
    has_upgraded: bool,
    /// The only node that may lose data.
    pub(super) damaged: Option<String>,
    /// How long the previous fault, and the longest one, still last.
    previous_ms: u64,
    remaining_ms: u64,
}

impl Steps {
    fn wait(&mut self, ms: u64) {
        self.lines.extend((ms > 0).then(|| format!("wait {ms}ms")));
        self.elapse(ms);
    }

    fn elapse(&mut self, ms: u64) {
        self.expected_ms += ms;
        self.previous_ms = self.previous_ms.saturating_sub(ms);
        self.remaining_ms = self.remaining_ms.saturating_sub(ms);
    }

    fn heal(&mut self) {
        self.wait(self.remaining_ms);
        self.lines.push("heal".to_owned());
        self.active_classes.clear();
    }
}

impl Writer<'_> {
    /// `crashes` wait for events throughout the chains. Those of [`Target::Same`] wait only on the
    /// first victim, since the other nodes have the same events for other reasons.
    pub(super) fn write(&mut self, crashes: &[Link], chains: &[Chain]) -> Steps {
        let mut steps = Steps::default();
        for link in crashes {
            let (lines, nodes) = match link.target {
                Target::Same => (&mut steps.after_first_fault, link.target.words(self.roster)),
                _ => (&mut steps.lines, ""),
            };
            lines.extend(self.step_at_event(link, nodes, LENGTH_MS_MIN, 0));
            steps.expected_ms += self.profile.startup_ms;
        }
        let mut rest_ms = self.profile.first_write_ms() + self.stream.spread(150, 600);
        for chain in chains {
            // These are armed before the rest, since some events come only with the first requests.
            let (background, links): (Vec<_>, Vec<_>) =
                chain.iter().partition(|it| self.is_in_background(it));
            background.into_iter().for_each(|link| _ = self.write_link(link, &mut steps));
            steps.wait(std::mem::take(&mut rest_ms));
            if links.into_iter().filter_map(|link| self.write_link(link, &mut steps)).count() > 0 {
                steps.heal();
                rest_ms = self.await_service(&mut steps);
            }
        }
        steps.wait(rest_ms + 200);
        steps.lines.push("end".to_owned());
        steps
    }

    /// Clients need a cluster that serves, or the next chain tests nothing. Returns how long.
    fn await_service(&mut self, steps: &mut Steps) -> u64 {
        let rest_ms = self.stream.spread(80, 80 + self.failover_ms);
        steps.expected_ms += self.profile.startup_ms;
        if self.profile.has_leader {
            steps
                .lines
                .push(format!("wait for a leader within {}ms or skip", 10 * self.failover_ms));
        }
        rest_ms + if self.profile.has_leader || self.nodes() == 1 { 0 } else { self.failover_ms }
    }

    fn nodes(&self) -> usize {
        self.roster.victims().len()
    }

    fn ms(&self, percent: u64) -> u64 {
        percent * self.failover_ms / 100
    }

    fn is_in_background(&self, link: &Link) -> bool {
        let Start::Event { name, .. } = &link.start else { return false };
        self.coverage.events.get(name).is_some_and(|it| self.patience_ms(link, it, 0).is_none())
    }

    /// How long the scenario waits for an event; nothing if it goes on meanwhile.
    fn patience_ms(&self, link: &Link, stats: &EventStats, outage_ms: u64) -> Option<u64> {
        if link.target == Target::LastCandidate {
            return Some(outage_ms.max(self.failover_ms));
        }
        if link.waits_during_outage() && !stats.while_starting {
            return Some((outage_ms - outage_ms / OUTAGE_PARTS).max(self.failover_ms / 2));
        }
        self.coverage.short_interval_ms(stats).map(|ms| self.failover_ms / 2 + 2 * ms)
    }

    pub(super) fn may_hit_most(&self, fault: &str) -> bool {
        self.profile.allows_on_majority(fault).is_none_or(|is_allowed| {
            is_allowed && !Cause::new(fault, true).includes_any(self.avoided)
        })
    }

    /// The nearest target that this cluster has and the hunt allows.
    pub(super) fn target(&self, link: &Link, is_single: bool) -> Target {
        let verb =
            if link.fault == CUT { Some(&Verb::ISOLATE) } else { registry::verb(&link.fault) };
        let class = registry::class_of(verb.map_or(&link.fault, |it| it.word));
        let spares_leader = registry::members(class)
            .any(|it| it.needs_leader() && self.profile.selection.excludes(it.name));
        let target = match link.target {
            _ if self.nodes() == 1 => Target::Any,
            _ if spares_leader => Target::Follower,
            target if is_single || !self.may_hit_most(&link.fault) => target.single(),
            Target::All if verb.is_none_or(|it| it.on_all.is_none()) => Target::Followers,
            target => target,
        };
        if self.profile.has_leader && self.roster.candidates.len() > 1 {
            target
        } else {
            target.without_leader()
        }
    }

    fn survivors(&mut self, fault: &str) -> String {
        let is_torn = fault == Verb::POWER_OFF.word && self.has_files && self.stream.below(2) == 0;
        if is_torn {
            format!(" keeping random {}", self.stream.below(1_000_000))
        } else {
            String::new()
        }
    }

    /// Nothing if the link is left out.
    fn write_link(&mut self, link: &Link, steps: &mut Steps) -> Option<()> {
        let length_ms = self.ms(link.length).max(LENGTH_MS_MIN);
        let step = match &link.start {
            Start::Event { .. } => self.step_at_event(link, "", length_ms, steps.previous_ms)?,
            _ => self.plain_step(link, length_ms, steps)?,
        };
        if self.is_in_background(link) {
            steps.lines.push(step);
            return Some(());
        }
        // Two skewed clocks, for example, would add up to more than a system has to tolerate.
        let class = registry::class_of(&link.fault);
        let adds_up = registry::find(&link.fault)
            .map_or(self.roster.commands.contains_key(class), |it| {
                it.is_script || it.needs != [Need::Links] && registry::verb(class).is_none()
            });
        let class =
            if self.may_hit_most(&link.fault) { adds_up.then_some(class) } else { Some("") };
        if class.is_some_and(|it| steps.active_classes.contains(it)) {
            steps.heal();
            let rest_ms = self.await_service(steps);
            steps.wait(rest_ms + self.failover_ms);
        }
        steps.active_classes.extend(class.map(String::from));
        match link.start {
            Start::Event { .. } if link.target == Target::Same => steps.wait(steps.previous_ms),
            Start::Event { .. } if link.target == Target::Another => {
                steps.wait(steps.previous_ms / OUTAGE_PARTS);
            }
            Start::Event { .. } => {}
            _ if steps.remaining_ms == 0 => {}
            Start::NewLeader if self.profile.has_leader => {
                let within_ms = steps.previous_ms.max(self.failover_ms);
                steps.lines.push(format!("wait for a new leader within {within_ms}ms or skip"));
                steps.elapse(self.failover_ms);
                steps.wait(self.ms(link.delay.saturating_sub(2)));
            }
            Start::NewLeader => steps.wait(self.ms(100 + link.delay)),
            Start::Recovery => steps.wait(steps.previous_ms + self.ms(link.delay)),
            Start::Overlap => steps.wait(self.ms(link.delay)),
        }
        steps.lines.push(step);
        steps.lines.append(&mut steps.after_first_fault);
        steps.certain_faults += usize::from(!matches!(link.start, Start::Event { .. }));
        (steps.previous_ms, steps.remaining_ms) = (length_ms, steps.remaining_ms.max(length_ms));
        Some(())
    }

    fn plain_step(&mut self, link: &Link, length_ms: u64, steps: &mut Steps) -> Option<String> {
        let (name, length) = (link.fault.as_str(), format!("for {length_ms}ms"));
        let word = if name == CUT { Verb::ISOLATE.word } else { name };
        if cause(word, None).includes_any(self.avoided) {
            return None;
        }
        if let Some(verb) = self.profile.verbs().find(|it| it.word == word) {
            let target = self.target(link, name == CUT);
            let step = match (name == CUT, target) {
                (true, Target::Leader) => format!("cut the leader from a follower {length}"),
                (true, _) => format!("cut {} from any {length}", target.words(self.roster)),
                _ => {
                    format!("{word} {}{} {length}", target.words(self.roster), self.survivors(word))
                }
            };
            let is_avoided = Cause::new(word, target.is_majority()).includes_any(self.avoided);
            return (self.profile.allows_step(verb.on_one) && !is_avoided).then_some(step);
        }
        if !self.profile.allows(name) {
            return None;
        }
        if self.roster.commands.contains_key(name) {
            return Some(format!("{name} {length}"));
        }
        let fault = registry::find(name).filter(|it| usize::from(it.min_nodes) <= self.nodes())?;
        let length = if fault.is_rolling() { "" } else { &length };
        if fault.feature == Some(Feature::Upgrade) {
            return (!std::mem::replace(&mut steps.has_upgraded, true)).then(|| name.to_owned());
        }
        Some(if fault.damages_files() || name == "wipe" {
            let mut nodes = self.roster.victims();
            nodes.retain(|node| self.roster.candidates.contains(node));
            let node = &self.roster.labels[usize::from(self.stream.pick(&nodes)?.0)].name;
            format!("{name} {} {length}", steps.damaged.get_or_insert_with(|| node.clone()))
        } else if fault.fits_one_node()
            && (fault.feature != Some(Feature::Membership)
                || self.roster.members == self.roster.victims())
        {
            format!("{name} on {} {length}", self.target(link, true).words(self.roster))
        } else {
            format!("{name} {length}")
        })
    }

    /// In the background it waits on `watched`, or if that is empty, on any node.
    fn step_at_event(
        &mut self,
        link: &Link,
        watched: &str,
        length_ms: u64,
        outage_ms: u64,
    ) -> Option<String> {
        let Start::Event { ref name, skipped } = link.start else { return None };
        let stats = self.coverage.events.get(name)?;
        let action =
            format!("{}{}", link.fault, if link.target == Target::All { " all" } else { "" });
        let is_allowed =
            self.profile.actions_at(&stats.event, stats.while_starting).contains(&action);
        if !is_allowed || cause(&action, Some(stats)).includes_any(self.avoided) {
            return None;
        }
        // The second occurrence of a rare event may never come.
        let skipped = if stats.times > 3 * stats.cases { skipped } else { 0 };
        let within_ms = self.patience_ms(link, stats, outage_ms);
        let nodes =
            if within_ms.is_some() { self.target(link, false).words(self.roster) } else { watched };
        // It could fire while another node is down, or on several that start together.
        let starts_alone = stats.while_starting && !self.may_hit_most(Verb::KILL.word);
        if within_ms.is_none()
            && !starts_alone
            && !self.may_hit_most(&link.fault)
            && self.nodes() > 1
        {
            return None;
        }
        let longest_ms = if link.waits_during_outage() { OUTAGE_HOLD_MS_MAX } else { HOLD_MS_MAX };
        let (survivors, hold_ms) =
            (&self.survivors(&link.fault), self.ms(link.delay).clamp(5, longest_ms));
        Some(
            EventStep {
                stats,
                skipped,
                nodes,
                within_ms,
                action: &action,
                survivors,
                hold_ms,
                length_ms,
            }
            .text(),
        )
    }
}
