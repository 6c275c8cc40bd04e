//! Chooses faults at events, and writes their steps. Pure.

use super::swarm::weighted;
use crate::search::coverage::{Coverage, EventStats};
use crate::search::profile::Profile;
use crate::search::symptom::Cause;
use nemesis::registry::{self, Verb};
use std::collections::BTreeMap;
use targets::events::Event;
use targets::seed::Stream;

/// Log lines outnumber the other events, and are seen too late to hit a narrow window.
fn source(event: &Event) -> (u64, &'static str) {
    match event {
        Event::File { .. } => (6, "file"),
        Event::Log { .. } => (2, "log"),
        _ => (1, "other"),
    }
}

pub(super) fn cause(action: &str, event: Option<&EventStats>) -> Cause {
    let verb = action.split(' ').next().unwrap_or_default();
    let event = event.map(|stats| (stats.event.clone(), stats.while_starting));
    Cause { event, ..Cause::new(verb, action.ends_with("all") || action.ends_with("majority")) }
}

/// The least-tried pair of an event's name and an action, from a random source of events.
pub(super) fn least_tried_pair(
    stream: &mut Stream,
    (profile, coverage): (&Profile, &Coverage),
    is_wanted_event: impl Fn(&str, &EventStats) -> bool,
    is_wanted_action: impl Fn(&str, &EventStats) -> bool,
) -> Option<(String, String)> {
    let mut pairs = BTreeMap::<_, Vec<_>>::new();
    for (name, stats) in coverage.events.iter().filter(|it| is_wanted_event(it.0, it.1)) {
        for action in profile.actions_at(&stats.event, stats.while_starting) {
            if is_wanted_action(&action, stats) {
                let rank = (stats.effort(&action), stream.draw());
                pairs.entry(source(&stats.event)).or_default().push((rank, name, action));
            }
        }
    }
    let sources = Vec::from_iter(pairs.keys().map(|source| (source.0, *source)));
    let source = (!sources.is_empty()).then(|| weighted(stream, &sources))?;
    let (_, name, action) = pairs.remove(&source)?.into_iter().min()?;
    Some((name.clone(), action))
}

/// A step that injects a fault at an event.
pub(super) struct EventStep<'a> {
    pub(super) stats: &'a EventStats,
    /// How many such events pass first, up to two.
    pub(super) skipped: u8,
    /// The target on which the event counts; empty for any node.
    pub(super) nodes: &'a str,
    /// How long the scenario waits. Without it, it goes on.
    pub(super) within_ms: Option<u64>,
    pub(super) action: &'a str,
    /// Empty, or ` keeping ...`.
    pub(super) survivors: &'a str,
    /// How long a file operation is held before the fault.
    pub(super) hold_ms: u64,
    pub(super) length_ms: u64,
}

impl EventStep<'_> {
    pub(super) fn text(&self) -> String {
        let Self { stats, action, survivors, hold_ms, length_ms, .. } = *self;
        let ordinal = [" ", " 2nd ", " 3rd "].get(usize::from(self.skipped)).unwrap_or(&" ");
        let event = stats.event.to_string().replacen(' ', ordinal, 1);
        let event =
            if self.nodes.is_empty() { event } else { format!("{event} on {}", self.nodes) };
        let event = if stats.while_starting { format!("{event} while starting") } else { event };
        let when = match self.within_ms {
            Some(ms) => format!("{event} within {ms}ms or skip"),
            None => format!("meanwhile {event}"),
        };
        let fault = format!("{action}{survivors} for {length_ms}ms");
        match registry::verb(action) {
            Some(&Verb::HOLD) => format!("{when}: hold {length_ms}ms"),
            verb if verb == Some(&Verb::FAIL) || !stats.event.is_of_file() => {
                format!("{when}: {fault}")
            }
            _ => format!("{when}: hold {hold_ms}ms then {fault}"),
        }
    }
}
