//! The fault points of a system, and which of them have been tried. Pure.
//!
//! A fault point is an action at one occurrence of an event, a fault of one kind of call, or an
//! allowed fault by itself.

use super::witness::{Configuration, Witness};
use crate::analysis::observation::Observation;
use crate::analysis::symptom::Cause;
use crate::space::calls;
use crate::space::coverage::action_label;
use crate::space::profile::Profile;
use checkers_core::service::calls::Call;
use harness_config::shard::Shard;
use harness_run::executor::outcome::CaseOutcome;
use nemesis::registry::name_of_connection_fault;
use nemesis::scenario::step::{Action, EventStep, Target};
use serde::{Deserialize, Serialize};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use targets_core::connections::{ConnectionEffect, Replies};
use targets_core::events::{Event, FileOperation};
use targets_core::seed::Stream;

/// These bound the list, whatever a system logs and however it names its files.
const EVENTS_MAX: usize = 1000;
const CALLS_MAX: usize = 200;
const SCENARIOS_MAX: usize = 32;
const POINTS_MAX: usize = 30_000;

/// A point is given up once so many cases have waited for it in vain.
const MISSES_MAX: u32 = 3;

/// The occurrences of an event that are points, by how many pass first.
const OCCURRENCES: [u32; 3] = [0, 1, 4];

/// An error has two points. Later writes may repair its damage, so one of them restarts the
/// node within this time. The other leaves time for delayed error handling.
pub(super) const BRIEF_ERROR_MS: u64 = 60;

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
    /// The names of its points, and of their events.
    pub(super) points: Vec<(String, Option<String>)>,
}

#[derive(Clone, Debug)]
pub(super) struct Point {
    pub(super) name: String,
    pub(super) place: Place,
    pub(super) is_repeated: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Place {
    /// A fault by itself.
    Anywhere,
    Event(Box<Witness>, Box<EventStep>),
    Call(Call, ConnectionEffect, Option<Configuration>),
}

impl Point {
    pub(super) fn witness(&self) -> Option<&Witness> {
        let Place::Event(witness, _) = &self.place else { return None };
        Some(witness)
    }

    pub(super) fn is_error(&self) -> bool {
        matches!(&self.place, Place::Event(_, step) if step.action == Action::FailOperation)
    }

    fn cause(&self) -> Cause {
        match &self.place {
            Place::Anywhere => Cause::new(&self.name, false),
            Place::Call(_, effect, _) => Cause::new(name_of_connection_fault(*effect), false),
            Place::Event(_, step) => {
                let event = Some((step.event.clone(), step.while_starting));
                Cause { event, ..Cause::new(step.action.name(), step.hits_all) }
            }
        }
    }
}

/// How far a hunt has got.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Progress {
    pub(crate) total: usize,
    pub(crate) tried: usize,
    pub(crate) remaining: Vec<String>,
    pub(crate) unreachable: Vec<String>,
    pub(crate) is_truncated: bool,
}

pub(super) fn is_brief_error(step: &EventStep) -> bool {
    is_storage_error(step)
        && !step.while_starting
        && step.length_ms.is_some_and(|ms| ms <= BRIEF_ERROR_MS)
}

/// Whether it fails an operation that changes stored data.
fn is_storage_error(step: &EventStep) -> bool {
    let Event::File { operation, .. } = &step.event else { return false };
    step.action == Action::FailOperation && FileOperation::ALL.contains(operation)
}

fn name_of(step: &EventStep) -> String {
    let occurrence = (step.skipped > 0).then(|| format!(" (occurrence {})", step.skipped + 1));
    format!(
        "{}{}: {}{}",
        step.event.in_step(step.while_starting),
        occurrence.unwrap_or_default(),
        action_label(&step.action, step.hits_all),
        if is_brief_error(step) { ", then restart at once" } else { "" }
    )
}

fn name_at_call(call: &Call, fault: &str) -> String {
    format!("{}: {fault}", calls::describe(call))
}

impl WorkList {
    fn points(&self, profile: &Profile) -> Vec<(Point, Tries)> {
        let faults = profile.faults.iter().filter(|it| !it.contains('@'));
        let mut points = Vec::from_iter(faults.map(|name| (name.clone(), Place::Anywhere)));
        for (call, configuration) in self.calls.values() {
            // Of the two error responses, the one after the request has taken effect stays.
            let effects = BTreeMap::from_iter(
                calls::effects_on(call).map(|it| (name_of_connection_fault(it), it)),
            );
            points.extend(effects.into_iter().filter(|it| profile.allows(it.0)).map(
                |(fault, effect)| {
                    (name_at_call(call, fault), Place::Call(call.clone(), effect, *configuration))
                },
            ));
        }
        for witness in self.witnesses.values() {
            let Witness { event, while_starting, repetitions, .. } = witness;
            let mut actions = profile.actions_at(event, *while_starting);
            // A line is seen too late for its actions to hit different windows.
            if let Event::Log { .. } = event {
                actions.sort_by_key(|it| it.0 != Action::PowerOff(None));
                actions.truncate(1);
            }
            let occurrences =
                OCCURRENCES.iter().filter(|it| u64::from(**it) < *repetitions.max(&1));
            for &skipped in occurrences {
                for (action, hits_all) in actions.iter().cloned() {
                    let step = EventStep::new(event.clone(), Target::Leader, action);
                    let step =
                        EventStep { skipped, hits_all, while_starting: *while_starting, ..step };
                    let brief = EventStep { length_ms: Some(BRIEF_ERROR_MS), ..step.clone() };
                    let steps = Some(brief).filter(is_brief_error).into_iter().chain([step]);
                    points.extend(
                        steps.map(|it| {
                            (name_of(&it), Place::Event(witness.clone().into(), it.into()))
                        }),
                    );
                }
            }
        }
        let with_tries = |(name, place): (String, _)| {
            let tries = self.tries.get(&name).copied().unwrap_or_default();
            (Point { name, place, is_repeated: tries.fired > 0 }, tries)
        };
        points.into_iter().map(with_tries).collect()
    }

    /// The point that is most due, followed by those that its case can try too.
    pub(super) fn next_points(
        &self,
        profile: &Profile,
        avoided: &[Cause],
        stream: &mut Stream,
    ) -> Vec<Point> {
        let assigned = self.assignments.values().flat_map(|it| &it.points);
        let assigned = BTreeSet::from_iter(assigned.map(|it| &it.0));
        let Shard { part, of } = self.shard.unwrap_or(Shard::ALL);
        let mut points = self.points(profile);
        points.retain(|(point, tries)| {
            !tries.is_given_up()
                && !assigned.contains(&point.name)
                && !point.cause().includes_any(avoided)
        });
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
                    (witness.case().is_some(), step.skipped, !step.event.is_of_file(), turn)
                }
                // A service has few calls, and its database has many file operations.
                Place::Call(..) => (false, 0, false, 1),
                Place::Anywhere => (false, 0, false, 2),
            };
            (tries.fired, tries.fired_ever, is_foreign, cost, tries.missed, stream.draw())
        });
        let Some((first, _)) = points.first().cloned() else { return Vec::new() };
        let fits = |point: &Point| match (&first.place, &point.place) {
            _ if point.is_repeated != first.is_repeated => false,
            (Place::Event(first, _), Place::Event(other, _)) => first.shares_case_with(other),
            (Place::Call(.., first), Place::Call(.., other)) => first == other,
            places => matches!(places, (Place::Anywhere, Place::Anywhere)),
        };
        points.into_iter().map(|it| it.0).filter(fits).collect()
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
        let alone = points.iter().map(|it| it.0.clone());
        let alone = alone.filter(|it| seen.tried.faults.contains_key(it));
        let at_events = seen.steps.iter().filter_map(|it| it.kind.event_step()).map(name_of);
        let seen_calls = seen.calls.iter().flat_map(|it| &it.calls);
        let at_calls =
            seen_calls.clone().flat_map(|call| call.faults.keys().map(|it| name_at_call(call, it)));
        let fired = BTreeSet::from_iter(
            at_events.chain(at_calls).chain(alone).filter(|_| has_passed || seen.has_failed()),
        );
        for name in fired.iter().take(POINTS_MAX.saturating_sub(self.tries.len())) {
            let tries = self.tries.entry(name.clone()).or_default();
            *tries = Tries {
                fired: tries.fired + 1,
                missed: 0,
                fired_ever: tries.fired_ever.saturating_add(1),
            };
        }
        // A violation ends a case before its later points.
        for (name, event) in points.iter().filter(|it| !seen.has_failed() && !fired.contains(&it.0))
        {
            self.count_miss(name);
            if let Some(witness) = event.as_ref().and_then(|it| self.witnesses.get_mut(it)) {
                let mut events = seen.events.events.iter();
                witness.is_stale = events.all(|it| {
                    (&it.event, it.while_starting) != (&witness.event, witness.while_starting)
                });
            }
        }
        let known = self.witnesses.len() + self.calls.len();
        // The calls of a reconnection would not come again under load alone.
        let is_of_load = |it: &&Call| is_repeatable && it.count > 3 * seen.steps.len() as u64;
        let roster = LazyCell::new(|| seen.case.roster());
        // A statement in the middle of a transaction has no variants.
        let has_variants = |it: &&Call| it.distinct_requests + it.distinct_replies > 0;
        for call in seen_calls.filter(is_of_load).filter(has_variants) {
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
            let is_fruitless = self.witnesses.len() + self.calls.len() == known;
            self.fruitless_discoveries =
                if is_fruitless { self.fruitless_discoveries + 1 } else { 0 };
        }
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
        (progress.total > 0 && self.witnesses.len() + self.tries.len() > 0).then_some(progress)
    }
}
