//! Decides whether a fault explains the exit of a supervised node.

use super::Record;
use super::listing::numbers_in;
use crate::history::fault_action::FaultAction;
use crate::history::notes::{FaultStep, NOTE_DELAY_NS, Note};
use crate::history::{EventType, History};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

/// A node gets this long after a fault to notice it and shut down. Seconds without a call do not
/// count, because it may be waiting for a timeout.
pub const EXITS_WITHIN_S: u64 = 10;
const EXITS_WITHIN_NS: u64 = EXITS_WITHIN_S * 1_000_000_000;

/// The length of the load that shows how a healthy process behaves. It includes its start.
pub const CONTROL_LOAD: Duration = Duration::from_secs(3 * EXITS_WITHIN_S);

/// Begins a `reached` note before an exit, and after a resumed load. The uptime of the process
/// follows, and then how long ago it made calls since the last such note, with one number for each
/// of up to [`EXITS_WITHIN_S`] seconds.
pub const ACTIVITY_NOTE: &str = "milliseconds since the start and the last calls: ";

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
        let (faults, activities) = (FaultSpan::all_in(history), Activity::by_node(history));
        let healed_ns = faults.iter().map(|it| it.time_ns.end - EXITS_WITHIN_NS).max();
        let exit_at = |index: usize| {
            let event = &history.events()[index];
            let Note::Died { node, how } = Note::from_event(history, event)? else { return None };
            (supervised.nodes.contains(&node) && is_voluntary_exit(&how)).then_some(())?;
            let hinders = |fault: &FaultSpan| match supervised.dependencies.get(&node) {
                Some(others) => others.iter().chain([&node]).any(|it| fault.may_affect(it)),
                None => true,
            };
            let earlier = faults.iter().filter(|it| it.time_ns.start <= event.time_ns);
            let end_ns = earlier.filter(|it| hinders(it)).map(|it| it.time_ns.end).max()?;
            let exit = match event.time_ns < end_ns {
                true => Exit { is_ambiguous: false, recurs_after_ns: 0 },
                false => {
                    let all = activities.get(&node)?;
                    let last = all.iter().find(|it| it.death == Some(index))?;
                    let control = all.iter().filter_map(|it| it.busy_period(healed_ns?));
                    judge_late_exit(history, last, control, end_ns)?
                }
            };
            Some((index, exit))
        };
        history.notes().iter().map(|index| *index as usize).filter_map(exit_at).collect()
    }
}

/// What a process has done until an [`ACTIVITY_NOTE`].
struct Activity {
    life_ns: Range<u64>,
    /// In ascending order.
    calls_ns: Vec<u64>,
    /// The index of the event, if the note came before its exit.
    death: Option<usize>,
}

impl Activity {
    fn by_node(history: &History) -> BTreeMap<String, Vec<Self>> {
        let mut nodes = BTreeMap::<_, Vec<Self>>::new();
        for index in history.notes().iter().map(|index| *index as usize) {
            let event = &history.events()[index];
            match Note::from_event(history, event) {
                Some(Note::Reached { node, place }) if place.starts_with(ACTIVITY_NOTE) => {
                    let ages_ns =
                        numbers_in(&place).map(|ms| ms.unsigned_abs().saturating_mul(1_000_000));
                    let mut times_ns = ages_ns.map(|ns| event.time_ns.saturating_sub(ns));
                    let life_ns = times_ns.next().unwrap_or_default()..event.time_ns;
                    let all = nodes.entry(node).or_default();
                    let earlier = all.last().into_iter().flat_map(|it| it.calls_ns.iter().copied());
                    let calls_ns =
                        earlier.chain(times_ns).filter(|ns| *ns >= life_ns.start).collect();
                    all.push(Self { life_ns, calls_ns, death: None });
                }
                Some(Note::Died { node, .. }) => {
                    if let Some(last) = nodes.get_mut(&node).and_then(|all| all.last_mut()) {
                        last.death.get_or_insert(index);
                    }
                }
                _ => {}
            }
        }
        nodes
    }

    /// The last period with calls in [`EXITS_WITHIN_S`] different seconds, unless a fault or the
    /// start of the process may have caused them.
    fn busy_period(&self, healed_ns: u64) -> Option<Range<u64>> {
        let first_ns = *self.calls_ns.iter().nth_back(EXITS_WITHIN_S as usize - 1)?;
        let is_undisturbed =
            first_ns.saturating_sub(EXITS_WITHIN_NS) > healed_ns.max(self.life_ns.start);
        is_undisturbed.then_some(first_ns..self.life_ns.end)
    }
}

/// Judges an exit after `end_ns`, the end of a [`FaultSpan`]. Nothing if it is a crash.
///
/// A blocked worker is silent, but so is one for which the workload has no work. The busy periods
/// of a healthy process of the same node tell them apart.
fn judge_late_exit(
    history: &History,
    Activity { life_ns, calls_ns, .. }: &Activity,
    mut busy_periods: impl Iterator<Item = Range<u64>>,
    end_ns: u64,
) -> Option<Exit> {
    let healed_ns = end_ns - EXITS_WITHIN_NS;
    let active_s = calls_ns.iter().filter(|ns| **ns >= healed_ns).count() as u64;
    (life_ns.start < healed_ns && active_s < EXITS_WITHIN_S).then_some(())?;
    // The very last calls may belong to its shutdown.
    let (earlier, last) =
        calls_ns.split_at(calls_ns.partition_point(|ns| ns + EXITS_WITHIN_NS < life_ns.end));
    let silence = *earlier.last().unwrap_or(&life_ns.start)..*last.first().unwrap_or(&life_ns.end);
    let requests_in = |period: Range<u64>| {
        let successes = history.events().iter().filter(|it| it.kind == EventType::Ok);
        successes.filter(|it| period.contains(&it.time_ns)).count() as u64
    };
    let ignored =
        requests_in(silence.start + NOTE_DELAY_NS..silence.end.saturating_sub(NOTE_DELAY_NS));
    let was_blocked = silence.start < end_ns
        && busy_periods.any(|busy| {
            busy.end - busy.start < silence.end.saturating_sub(silence.start)
                && requests_in(busy) / EXITS_WITHIN_S < ignored
        });
    Some(Exit { is_ambiguous: !was_blocked, recurs_after_ns: life_ns.end - life_ns.start })
}

/// Shells and container engines report a death by signal N as the exit code 128 + N.
fn is_voluntary_exit(how: &str) -> bool {
    let code = how.strip_prefix("exit code ").and_then(|rest| numbers_in(rest).next());
    code.is_some_and(|code| !(129..160).contains(&code))
}

/// When a fault may make a program exit: while it holds, and for a while after that.
struct FaultSpan {
    time_ns: Range<u64>,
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
