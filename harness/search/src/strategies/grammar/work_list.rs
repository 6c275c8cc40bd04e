//! The fault points of a system, and which of them have been tried. Pure.

use super::points::{self, Place, Point, Stage};
use super::points::{is_brief_error, is_storage_error, name_at_call, name_of};
use super::witness::{Configuration, Witness};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
use crate::space::calls;
use crate::space::profile::Profile;
use checkers_core::service::calls::Call;
use harness_config::shard::Shard;
use harness_run::executor::outcome::CaseOutcome;
use serde::{Deserialize, Serialize};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use targets_core::connections::{ConnectionEffect, Replies};
use targets_core::seed::Stream;

/// These bound the list, whatever a system logs and however it names its files.
const EVENTS_MAX: usize = 1000;
const CALLS_MAX: usize = 200;
const SCENARIOS_MAX: usize = 32;
const POINTS_MAX: usize = 30_000;

/// A point is given up once so many cases have waited for it in vain.
const MISSES_MAX: u32 = 3;

/// One case of the list in so many tries the files of a service's dependencies.
const DEPENDENCIES_ONE_IN: u64 = 8;

/// No stored interval or length may exceed an hour.
const INTERVAL_MS_MAX: u64 = 3_600_000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct WorkList {
    /// By the event as a step names it.
    pub(super) witnesses: BTreeMap<String, Witness>,
    /// The steps that witnesses refer to.
    pub(super) scenarios: BTreeMap<String, Vec<String>>,
    /// Each kind of call, with the configuration that first produced it.
    #[serde(default)]
    calls: BTreeMap<String, (Call, Option<Configuration>)>,
    tries: BTreeMap<String, Tries>,
    /// The runs of discovery that were begun, and the latest ones that found no new event.
    pub(super) discoveries: usize,
    pub(super) fruitless_discoveries: usize,
    /// The recordings for crash states that were begun.
    #[serde(default)]
    pub(super) recordings: usize,
    /// Whether events were left out because of the limits.
    is_truncated: bool,
    /// By the seeds of the cases that are under way.
    #[serde(skip)]
    pub(super) assignments: BTreeMap<u64, Assignment>,
    #[serde(skip)]
    pub(crate) shard: Option<Shard>,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct Tries {
    fired: u32,
    missed: u32,
    /// With those of the earlier hunts and the other shards of a corpus.
    fired_ever: u32,
}

impl Tries {
    fn is_given_up(self) -> bool {
        self.missed >= MISSES_MAX
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Assignment {
    pub(super) configuration: Option<Configuration>,
    pub(super) is_discovery: bool,
    pub(super) points: Vec<Point>,
}

/// How far a hunt has got.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Progress {
    pub(crate) total: usize,
    pub(crate) tried: usize,
    pub(crate) remaining: Vec<String>,
    pub(crate) unreachable: Vec<String>,
    /// The untried steps that a hunt has to try before it can pass, even if it has given them up.
    pub(crate) remaining_opening: Vec<String>,
    pub(crate) is_truncated: bool,
}

impl WorkList {
    fn points(&self, profile: &Profile) -> Vec<(Point, Tries)> {
        let mut points = points::without_events(profile);
        for (call, configuration) in self.calls.values() {
            points.extend(points::at_call(call, *configuration, profile));
        }
        for witness in self.witnesses.values() {
            points.extend(points::at_event(witness, profile));
        }
        points.into_iter().map(|it| self.with_tries(it)).collect()
    }

    fn with_tries(&self, (name, place): (String, Place)) -> (Point, Tries) {
        let tries = self.tries.get(&name).copied().unwrap_or_default();
        (Point { name, place, is_repeated: tries.fired > 0 }, tries)
    }

    /// Keeps the points that are not given up, not being tried by a case, and not avoided.
    fn retain_open(&self, points: &mut Vec<(Point, Tries)>, avoided: &[Cause]) {
        let assigned = self.assignments.values().flat_map(|it| &it.points);
        let assigned = BTreeSet::from_iter(assigned.map(|it| &it.name));
        points.retain(|(point, tries)| {
            !tries.is_given_up() && !assigned.contains(&point.name) && !point.has_any_cause(avoided)
        });
    }

    fn points_without_events(&self, profile: &Profile) -> Vec<(Point, Tries)> {
        points::without_events(profile).into_iter().map(|it| self.with_tries(it)).collect()
    }

    /// The steps of the opening that have not fired in a case with a verdict, each with whether it
    /// is given up.
    pub(crate) fn untried_opening(&self, profile: &Profile) -> Vec<(String, bool)> {
        let untried = |(point, tries): (Point, Tries)| match point.place {
            Place::Opening(step) if tries.fired == 0 => Some((step, tries.is_given_up())),
            _ => None,
        };
        self.points_without_events(profile).into_iter().filter_map(untried).collect()
    }

    /// The first stage before the events that has a point which no case has begun to try.
    pub(super) fn waiting_stage(&self, profile: &Profile, avoided: &[Cause]) -> Option<Stage> {
        let mut points = self.points_without_events(profile);
        self.retain_open(&mut points, avoided);
        let is_untried = |(point, tries): &&(Point, Tries)| match point.stage() {
            Stage::Opening => tries.fired == 0,
            _ => tries.fired_ever == 0,
        };
        points.iter().find(is_untried).map(|(point, _)| point.stage())
    }

    /// Whether the opening has a step that no case has begun to try.
    pub(crate) fn has_waiting_opening(&self, profile: &Profile) -> bool {
        self.waiting_stage(profile, &[]) == Some(Stage::Opening)
    }

    /// The point that is most due, followed by those that its case can try too.
    pub(super) fn next_points(
        &self,
        profile: &Profile,
        avoided: &[Cause],
        stream: &mut Stream,
    ) -> Vec<Point> {
        let Shard { part, of } = self.shard.unwrap_or(Shard::ALL);
        let mut points = self.points(profile);
        self.retain_open(&mut points, avoided);
        let is_turn_of_dependencies = stream.below(DEPENDENCIES_ONE_IN) == 0;
        points.sort_by_cached_key(|(point, tries)| {
            // Another shard may never see this event, so its points only come later.
            let is_foreign = u64::from(crc32fast::hash(point.name.as_bytes())) % of != part;
            let cost = match &point.place {
                Place::Event(witness, step) => {
                    // Crash states cover the crashes of a single node, so its errors come first,
                    // as soon as they have data that shows a loss.
                    let turn = match is_storage_error(step) && profile.victims == 1 {
                        true if !witness.keeps_writes && self.is_discovering() => 3,
                        true => u8::from(!is_brief_error(step) && !step.while_starting),
                        false => 2,
                    };
                    let occurrence = if step.anchor.is_some() { 1 } else { step.skipped };
                    (witness.case().is_some(), occurrence, !step.event.is_of_file(), turn)
                }
                Place::Call(..) => (false, 0, false, 1),
                _ => (false, 0, false, 2),
            };
            // Every hunt and every shard has the opening, whatever others have tried.
            let is_opening = point.stage() == Stage::Opening && tries.fired == 0;
            let is_of_dependency = point.witness().is_some_and(|it| it.is_of_dependency);
            let is_put_off = is_of_dependency && !is_turn_of_dependencies;
            // Once the broad points have been tried, they have no precedence.
            let stage = if tries.fired_ever == 0 { point.stage() } else { Stage::Events };
            let place_in_opening = match &point.place {
                Place::Opening(step) if is_opening => {
                    profile.opening.iter().position(|it| it == step)
                }
                _ => None,
            };
            let turn = (
                place_in_opening.unwrap_or(usize::MAX),
                is_put_off,
                tries.fired,
                tries.fired_ever,
                is_foreign,
                stage,
            );
            (turn, is_turn_of_dependencies && !is_of_dependency, cost, tries.missed, stream.draw())
        });
        let Some((first, _)) = points.first().cloned() else { return Vec::new() };
        points.into_iter().map(|it| it.0).filter(|it| first.shares_case_with(it)).collect()
    }

    pub(super) fn count_miss(&mut self, point: &str) {
        self.tries.entry(point.to_owned()).or_default().missed += 1;
    }

    /// Learns from a case. Without `uses_events`, the list has only the faults by themselves.
    pub(super) fn observe(&mut self, seen: &Observation, uses_events: bool) {
        let assignment = self.assignments.remove(&seen.case.seed.0);
        let is_repeatable = assignment.is_some() || seen.row.is_none();
        let Assignment { configuration, points, is_discovery } = assignment.unwrap_or_default();
        // A fault has tested nothing unless its case has a verdict.
        let has_passed = seen.tried.outcome == CaseOutcome::Valid;
        let broad = points.iter().filter(|it| it.is_broad_point_of(seen)).map(|it| it.name.clone());
        let at_events = seen.steps.iter().filter_map(|it| it.kind.event_step()).map(name_of);
        let seen_calls = seen.calls.iter().flat_map(|it| &it.calls);
        let at_calls =
            seen_calls.clone().flat_map(|call| call.faults.keys().map(|it| name_at_call(call, it)));
        let fired = BTreeSet::from_iter(
            at_events.chain(at_calls).chain(broad).filter(|_| has_passed || seen.has_failed()),
        );
        for name in fired.iter().take(POINTS_MAX.saturating_sub(self.tries.len())) {
            let tries = self.tries.entry(name.clone()).or_default();
            *tries = Tries {
                fired: tries.fired + 1,
                missed: 0,
                fired_ever: tries.fired_ever.saturating_add(1),
            };
        }
        // A violation ends a case before its later points. The opening goes before all other cases,
        // so it must not wait for ever behind a bug that needs no fault.
        let is_missed = |point: &&Point| {
            !fired.contains(&point.name)
                && (!seen.has_failed() || point.stage() == Stage::Opening && fired.is_empty())
        };
        for point in points.iter().filter(is_missed) {
            self.count_miss(&point.name);
            let event = point.witness().map(|it| it.event.in_step(it.while_starting));
            if let Some(witness) = event.and_then(|it| self.witnesses.get_mut(&it)) {
                let mut events = seen.events.events.iter();
                witness.is_stale = events.all(|it| {
                    (&it.event, it.while_starting) != (&witness.event, witness.while_starting)
                });
            }
        }
        let known = self.own_kinds();
        // The calls of a reconnection would not come again under load alone.
        let is_of_load = |it: &&Call| is_repeatable && it.count > 3 * seen.steps.len() as u64;
        let roster = LazyCell::new(|| seen.case.roster());
        for call in seen_calls.filter(is_of_load) {
            if calls::step_at(call, ConnectionEffect::DropReply, Replies::All, &roster).is_some() {
                self.add_call(call, configuration);
            }
        }
        // The steps of a failing case would mostly find its bug again.
        for count in seen.events.events.iter().filter(|_| uses_events && is_repeatable) {
            let witness = Witness::new(count, seen, configuration);
            if let Some(witness) = witness.filter(|it| has_passed || it.case().is_none()) {
                let steps = seen.case.spec.scenario.iter().flat_map(|it| it.split("; "));
                self.add_witness(witness, || steps.map(String::from).collect());
            }
        }
        if is_discovery {
            let is_fruitless = self.own_kinds() == known;
            self.fruitless_discoveries =
                if is_fruitless { self.fruitless_discoveries + 1 } else { 0 };
        }
    }

    /// The calls and the events that are worth further runs of discovery.
    fn own_kinds(&self) -> usize {
        self.calls.len() + self.witnesses.values().filter(|it| !it.is_of_dependency).count()
    }

    fn add_call(&mut self, call: &Call, configuration: Option<Configuration>) {
        let name = calls::describe(call);
        if self.calls.len() < CALLS_MAX {
            self.calls.entry(name).or_insert_with(|| (call.clone(), configuration));
        } else {
            self.is_truncated |= !self.calls.contains_key(&name);
        }
    }

    fn add_witness(&mut self, mut new: Witness, steps: impl FnOnce() -> Vec<String>) {
        let name = new.event.in_step(new.while_starting);
        new.is_of_dependency &= self.witnesses.get(&name).is_none_or(|it| it.is_of_dependency);
        if let Some(old) = self.witnesses.get_mut(&name) {
            old.anchored.append(&mut new.anchored);
            new.anchored.clone_from(&old.anchored);
            old.is_of_dependency = new.is_of_dependency;
        }
        let old = self.witnesses.get(&name);
        if old.is_some_and(|old| old.rank() <= new.rank()) {
            return;
        }
        let used = BTreeSet::from_iter(self.witnesses.values().filter_map(Witness::case));
        self.scenarios.retain(|case, _| used.contains(case));
        let events_max = if new.event.is_of_file() { EVENTS_MAX } else { EVENTS_MAX / 2 };
        let new_case = new.case().filter(|it| !self.scenarios.contains_key(*it)).cloned();
        if old.is_none() && self.witnesses.len() >= events_max
            || new_case.is_some() && self.scenarios.len() >= SCENARIOS_MAX
        {
            self.is_truncated |= old.is_none();
            return;
        }
        // A point never leaves the list.
        new.repetitions = new.repetitions.max(old.map_or(0, |it| it.repetitions));
        self.scenarios.extend(new_case.map(|case| (case, steps())));
        self.witnesses.insert(name, new);
    }

    /// Takes the witnesses of a corpus, and puts off the points that other hunts have tried. Doing
    /// so again changes nothing.
    pub(crate) fn import(&mut self, stored: &Self) {
        for witness in stored.witnesses.values().filter(|it| !it.is_stale) {
            // A stored event must not smuggle a further step into a scenario.
            let name = witness.event.in_step(witness.while_starting);
            if !name.contains([';', '#', '\n'])
                && witness.interval_ms() < Some(INTERVAL_MS_MAX)
                && !self.witnesses.contains_key(&name)
            {
                let steps = witness.case().and_then(|it| stored.scenarios.get(it));
                self.add_witness(witness.clone(), || steps.cloned().unwrap_or_default());
            }
        }
        // A call that no hunt could hit may be gone from the system.
        for (name, (call, configuration)) in &stored.calls {
            let mut tries =
                stored.tries.range(name.clone()..).take_while(|it| it.0.starts_with(name));
            if !tries.any(|it| it.1.is_given_up()) {
                self.add_call(call, *configuration);
            }
        }
        let room = (POINTS_MAX / 2).saturating_sub(self.tries.len());
        for (name, theirs) in stored.tries.iter().filter(|it| it.1.fired_ever > 0).take(room) {
            let ours = self.tries.entry(name.clone()).or_default();
            ours.fired_ever = ours.fired_ever.max(theirs.fired_ever);
        }
    }

    /// Adds the list of another shard of the same hunt.
    pub(crate) fn merge(&mut self, other: Self) {
        for (name, theirs) in other.witnesses {
            let ours = self.witnesses.entry(name).or_insert_with(|| theirs.clone());
            ours.repetitions = ours.repetitions.max(theirs.repetitions);
            ours.anchored.extend(theirs.anchored);
        }
        for (name, theirs) in other.tries {
            let ours = self.tries.entry(name).or_default();
            (ours.fired, ours.missed) = (ours.fired + theirs.fired, ours.missed + theirs.missed);
        }
        self.calls.extend(other.calls);
        self.is_truncated |= other.is_truncated;
    }

    /// Nothing if the hunt has kept no list, as in earlier releases.
    pub(crate) fn progress(&self, profile: &Profile) -> Option<Progress> {
        let mut progress = Progress { is_truncated: self.is_truncated, ..Progress::default() };
        for (point, tries) in self.points(profile) {
            progress.total += 1;
            match (tries.fired, tries.is_given_up()) {
                (0, true) => progress.unreachable.push(point.name),
                (0, false) => progress.remaining.push(point.name),
                _ => progress.tried += 1,
            }
        }
        progress.remaining_opening.extend(self.untried_opening(profile).into_iter().map(|it| it.0));
        let is_kept = self.witnesses.len() + self.tries.len() + profile.opening.len() > 0;
        (progress.total > 0 && is_kept).then_some(progress)
    }
}
