//! The few actions that one case may use. Pure.

use super::dimensions::{Effect, Picker};
use crate::analysis::symptom::Cause;
use crate::space::coverage::Coverage;
use crate::space::fault_admission::intercepts;
use crate::space::profile::Profile;
use nemesis::registry::{self, Hunted, SLOW_CODE, Verb};
use nemesis::scenario::Roster;
use nemesis::scenario::step::{self, Action, Directed, Target, Wording};
use std::collections::BTreeMap;
use targets_core::connections::{ConnectionEffect, ConnectionFault, Replies};
use targets_core::links::Link;
use targets_core::persistence::Survivors;
use targets_core::seed::Stream;

pub(super) struct Actions {
    outages: Vec<Action>,
    crash: Option<Action>,
    /// Drawn when they are first needed, since that counts as their turn.
    named: Option<Vec<Action>>,
    /// The values of `--faults` that are not avoided.
    names: Vec<String>,
}

fn is_degradation(action: &Action) -> bool {
    !action.stops_node() && !action.is(|it| it.is_script || registry::verb(it.class).is_some())
}

/// The action of a value of `--faults`.
pub(super) fn action_of(name: &str, roster: &Roster) -> Option<Action> {
    match name {
        _ if roster.commands.contains_key(name) => Some(Action::Command(name.to_owned())),
        _ if name == Action::Wipe.name() => Some(Action::Wipe),
        _ => registry::find(name).map(Action::named),
    }
}

impl Actions {
    pub(super) fn new(stream: &mut Stream, profile: &Profile, avoided: &[Cause]) -> Self {
        let is_wanted = |name: &str| !Cause::new(name, false).includes_any(avoided);
        // There are two ways to crash, and only one to partition.
        let mut outages = vec![
            Action::Kill,
            Action::PowerOff(None),
            Action::Pause,
            Action::Isolate(None),
            Action::Isolate(None),
        ];
        outages.retain(|action| {
            profile.verbs().any(|it| {
                it.name == action.name() && profile.allows_step(it.on_one) && is_wanted(it.name)
            })
        });
        stream.shuffle(&mut outages);
        let crash = outages.iter().find(|it| it.stops_node()).cloned();
        outages.truncate(stream.between(1, 3) as usize);
        let mut names = Vec::from_iter(profile.faults.iter().filter(|it| is_wanted(it)).cloned());
        stream.shuffle(&mut names);
        Self { outages, crash, named: None, names }
    }

    /// A few of these faults: each is the least drawn of the class that is furthest behind.
    pub(super) fn take_turns(
        &self,
        stream: &mut Stream,
        (profile, coverage): (&Profile, &mut Coverage),
        is_wanted: impl Fn(&str) -> bool,
    ) -> Vec<String> {
        let mut classes = BTreeMap::<&str, Vec<&String>>::new();
        for name in self.names.iter().filter(|it| is_wanted(it)) {
            classes.entry(registry::class_of(name)).or_default().push(name);
        }
        let times = |name: &String| coverage.drawn_faults.get(name).copied().unwrap_or(0);
        let mut classes = Vec::from_iter(classes.into_values());
        classes.sort_by_cached_key(|names| {
            let is_requested = profile.requested.values().any(|it| it.contains(names[0]));
            let share = match registry::find(names[0])
                .filter(|it| !is_requested && it.hunted > Hunted::Never)
            {
                // A user who has named a fault or written a command expects to see it.
                None => 6,
                // Most cases have these classes anyway.
                Some(it) if registry::verb(it.class).is_some_and(|it| *it != Verb::ISOLATE) => 1,
                Some(it) => (it.weight + names.len() as u64 / 2).clamp(1, 5),
            };
            (100 * names.iter().copied().map(times).sum::<u64>() + stream.below(200)) / share
        });
        classes.truncate(stream.between(1, 4) as usize);
        let names = Vec::from_iter(
            classes.into_iter().filter_map(|it| it.into_iter().min_by_key(|it| times(it)).cloned()),
        );
        for name in &names {
            *coverage.drawn_faults.entry(name.clone()).or_default() += 1;
        }
        names
    }

    /// An action with this effect, which admission may still refuse.
    pub(super) fn draw(
        &mut self,
        effect: Effect,
        picker: &mut Picker,
        knowledge: (&Profile, &mut Coverage),
        roster: &Roster,
    ) -> Option<Action> {
        let stream = &mut picker.stream;
        let action_of = |name: &String| action_of(name, roster);
        if self.named.is_none()
            && matches!(effect, Effect::Named | Effect::Degradation | Effect::Interception)
        {
            let names = self.take_turns(stream, knowledge, |name| {
                !name.contains('@')
                    && (effect != Effect::Interception
                        || registry::find(name).is_some_and(intercepts))
            });
            self.named = Some(Vec::from_iter(names.iter().filter_map(action_of)))
                .filter(|it| !it.is_empty());
        }
        let named = self.named.iter().flatten();
        let choices = match effect {
            Effect::Outage => Vec::from_iter(&self.outages),
            Effect::Crash => named.filter(|it| it.stops_node()).chain(&self.crash).collect(),
            Effect::Named => named.collect(),
            Effect::Interception => named.filter(|it| it.is(intercepts)).collect(),
            Effect::Degradation => named.filter(|it| is_degradation(it)).collect(),
            Effect::Slowdown => {
                return self.names.iter().find(|it| *it == SLOW_CODE.name).and_then(action_of);
            }
            Effect::TornCrash => return Some(torn_crash(stream)),
            Effect::Stall => return Some(Action::Hold),
            Effect::Error => return Some(Action::FailOperation),
            Effect::Link => return link_fault(stream, roster),
        };
        stream.pick(&choices).copied().cloned()
    }
}

/// The kinds of goroutine or thread take turns, separately for each effect, so that a brief
/// slowdown does not use up the turn for a long one.
pub(super) fn slow_function(
    effect: Effect,
    stream: &mut Stream,
    profile: &Profile,
    coverage: &mut Coverage,
) -> Option<Action> {
    let key = |function: &String| format!("slow {function} as {effect:?}");
    let turns = |function: &String| coverage.drawn_faults.get(&key(function)).copied();
    let function = profile.functions.keys().min_by_key(|it| (turns(it), stream.draw()))?.clone();
    *coverage.drawn_faults.entry(key(&function)).or_default() += 1;
    // Short delays only reorder work, whereas a queue fills fastest under the longest one.
    let delay_ms = match effect {
        Effect::Slowdown => registry::CALL_DELAY_MS_MAX,
        _ => registry::draw_call_delay_ms(stream),
    };
    Some(Action::Slow { function, delay_ms })
}

pub(super) fn torn_crash(stream: &mut Stream) -> Action {
    Action::PowerOff(Some(Survivors::of_seed(Some(stream.below(1_000_000)))))
}

fn link_fault(stream: &mut Stream, roster: &Roster) -> Option<Action> {
    let peers = Some(roster.victims()).filter(|it| it.len() > 1);
    let replies = [Replies::All, Replies::Nth(stream.spread(1, 16) as u32)];
    let replies = *stream.pick(&replies)?;
    let of_connections =
        |effect, replies| step::Effect::Connections(ConnectionFault::new(effect, replies));
    let effect = match stream.below(9) {
        0 => step::Effect::Link(Link::CUT),
        1 => step::Effect::Link(Link {
            delay_us: 1000 * stream.spread(5, 1000) as u32,
            ..Link::default()
        }),
        2 => step::Effect::Link(Link {
            rate_bytes_per_s: Some(1000 * stream.spread(8, 256) as u32),
            ..Link::default()
        }),
        3 => of_connections(ConnectionEffect::Reset, Replies::All),
        4 => of_connections(ConnectionEffect::DropReply, replies),
        5 => of_connections(ConnectionEffect::HoldReply, replies),
        _ => return Some(Action::Isolate(Some(Target::OneOf(peers?)))),
    };
    let receivers = [None, peers.clone().map(Target::OneOf), peers.map(Target::Nodes)];
    Some(Action::Directed(
        Directed { effect, text: Wording::default() },
        stream.pick(&receivers)?.clone(),
    ))
}
