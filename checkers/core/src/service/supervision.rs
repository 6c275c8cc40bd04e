//! Decides whether a fault explains the exit of a supervised node.

use super::Record;
use super::listing::numbers_in;
use crate::history::fault_action::FaultAction;
use crate::history::notes::{FaultStep, NOTE_DELAY_NS, Note};
use crate::history::{Event, EventType, History};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A node gets this long after a fault to notice it and shut down. Seconds without a call do not
/// count, because it may be waiting for a timeout.
pub const EXITS_WITHIN_S: u64 = 10;
const EXITS_WITHIN_NS: u64 = EXITS_WITHIN_S * 1_000_000_000;

/// Begins a `reached` note before an exit. The uptime of the process follows, and then how long ago
/// it last made calls, with one number for each of up to [`EXITS_WITHIN_S`] seconds.
pub const ACTIVITY_BEFORE_EXIT: &str = "milliseconds since the start and the last calls: ";

/// The nodes that rely on a supervisor: they may exit while a fault hinders them.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Supervised {
    pub nodes: Vec<String>,
    /// For each, the nodes that it was seen to depend on. If none is known, any node may be one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub dependencies: BTreeMap<String, Vec<String>>,
}

impl Record for Supervised {
    const NAME: &str = "supervised";
}

/// An exit that is not known to be a crash.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Exit {
    /// Whether the node may have recovered from the fault, and exited for another reason.
    pub is_ambiguous: bool,
    /// If the fault was not the cause, the next process may exit after this long too.
    recurs_after_ns: u64,
}

impl Supervised {
    /// Until when a run has to go on, to see whether an exit recurs without a fault.
    pub fn watched_until_ns(history: &History) -> u64 {
        let until_ns = |(index, exit): (usize, Exit)| {
            history.events()[index].time_ns + exit.recurs_after_ns + EXITS_WITHIN_NS / 2
        };
        Self::exits(history).into_iter().map(until_ns).max().unwrap_or(0)
    }

    /// By the index of the death. A signal is a crash under any supervisor.
    pub fn exits(history: &History) -> BTreeMap<usize, Exit> {
        let Some((_, supervised)) = Self::all_in(history).last() else { return BTreeMap::new() };
        let (faults, mut activities) = (FaultSpan::all_in(history), BTreeMap::new());
        let exit_at = |index: usize| {
            let event = &history.events()[index];
            let (node, how) = match Note::from_event(history, event)? {
                Note::Died { node, how } => (node, how),
                Note::Reached { node, place } => {
                    activities.insert(node, place.strip_prefix(ACTIVITY_BEFORE_EXIT)?.to_owned());
                    return None;
                }
                _ => return None,
            };
            let activity = activities.remove(&node);
            (supervised.nodes.contains(&node) && is_voluntary_exit(&how)).then_some(())?;
            let hinders = |fault: &FaultSpan| match supervised.dependencies.get(&node) {
                Some(others) => others.iter().chain([&node]).any(|it| fault.may_affect(it)),
                None => true,
            };
            let earlier = faults.iter().filter(|it| it.time_ns.start <= event.time_ns);
            let end_ns = earlier.filter(|it| hinders(it)).map(|it| it.time_ns.end).max()?;
            let exit = match event.time_ns < end_ns {
                true => Exit { is_ambiguous: false, recurs_after_ns: 0 },
                false => judge_late_exit(&history.events()[..=index], &activity?, end_ns)?,
            };
            Some((index, exit))
        };
        history.notes().iter().map(|index| *index as usize).filter_map(exit_at).collect()
    }
}

/// The last event is an exit after `end_ns`, the end of a [`FaultSpan`]. Nothing if it is a crash.
fn judge_late_exit(events: &[Event], activity: &str, end_ns: u64) -> Option<Exit> {
    let (exit_ns, healed_ns) = (events.last()?.time_ns, end_ns - EXITS_WITHIN_NS);
    let time_ns = |ms: i64| exit_ns.saturating_sub(ms.unsigned_abs().saturating_mul(1_000_000));
    let times_ns = Vec::from_iter(numbers_in(activity).map(time_ns));
    let started_ns = *times_ns.first()?;
    let active_s = times_ns.iter().filter(|ns| **ns >= healed_ns).count() as u64;
    (started_ns < healed_ns && active_s < EXITS_WITHIN_S).then_some(())?;
    // The very last calls may belong to its shutdown.
    let (earlier, last): (Vec<u64>, _) =
        times_ns.iter().partition(|ns| *ns + EXITS_WITHIN_NS < exit_ns);
    let (silent_from_ns, until_ns) =
        (earlier.into_iter().max()?, last.into_iter().fold(exit_ns, u64::min));
    // An idle worker is silent too, so only requests that it has ignored show that it was blocked.
    let silence_ns = silent_from_ns + NOTE_DELAY_NS..until_ns.saturating_sub(NOTE_DELAY_NS);
    let has_ignored_work =
        events.iter().any(|it| it.kind == EventType::Ok && silence_ns.contains(&it.time_ns));
    let is_ambiguous = silent_from_ns >= end_ns || !has_ignored_work;
    Some(Exit { is_ambiguous, recurs_after_ns: exit_ns - started_ns })
}

/// Shells and container engines report a death by signal N as the exit code 128 + N.
fn is_voluntary_exit(how: &str) -> bool {
    let code = how.strip_prefix("exit code ").and_then(|rest| numbers_in(rest).next());
    code.is_some_and(|code| !(129..160).contains(&code))
}

/// When a fault may make a program exit: while it holds, and for a while after that.
struct FaultSpan {
    time_ns: std::ops::Range<u64>,
    /// Empty if it may affect any node.
    targets: Vec<String>,
}

impl FaultSpan {
    fn all_in(history: &History) -> Vec<Self> {
        let mut faults = BTreeMap::new();
        for event in history.notes().iter().map(|index| &history.events()[*index as usize]) {
            let Some(Note::Fault(note)) = Note::from_event(history, event) else { continue };
            match note.step {
                FaultStep::Asked => {
                    let action = FaultAction::deserialize(&note.seen[FaultAction::KEY]).ok();
                    let is_local = |it: &FaultAction| {
                        it.sides.is_none() && it.cuts.is_empty() && !it.has_unrecorded_steps
                    };
                    let targets = action.filter(is_local).map(|it| it.nodes).unwrap_or_default();
                    let time_ns = event.time_ns.saturating_sub(NOTE_DELAY_NS)..u64::MAX;
                    faults.insert(note.id, Self { time_ns, targets });
                }
                FaultStep::Skipped => _ = faults.remove(&note.id),
                FaultStep::Healed => {
                    let end_ns = event.time_ns + EXITS_WITHIN_NS;
                    faults.entry(note.id).and_modify(|it| it.time_ns.end = end_ns);
                }
                _ => {}
            }
        }
        faults.into_values().collect()
    }

    fn may_affect(&self, node: &String) -> bool {
        self.targets.is_empty() || self.targets.contains(node)
    }
}
