//! Kills and pauses that did not reach the server, because the node kept answering its clients.
//!
//! The history does not say exactly when a node was resumed or restarted, so only the first half
//! of a fault is examined. One fault may show nothing, as when another one blocks the clients, so
//! all kills of a node are judged together, and so are all its pauses.

use crate::history::notes::{FaultNote, FaultStep, Note};
use crate::history::{EventType, History};
use crate::reason::Reason;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

const MS: u64 = 1_000_000;

/// A shorter fault may be over before it is recorded.
const LENGTH_NS_MIN: u64 = 200 * MS;

/// A slow environment may report a kill so much later than the clients have felt it.
const REPORTED_WITHIN_NS: u64 = 5000 * MS;

const ANSWERS_MIN: usize = 3;

struct Window {
    installed: FaultNote,
    from_ns: u64,
    until_ns: u64,
}

#[derive(PartialEq, Eq)]
enum Response {
    Answered,
    Silent,
    Unclear,
}

/// What a node did when it was contacted directly, right after a fault stopped it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Probe {
    /// Operations cannot succeed without the node that they name, so they are the probe.
    Unnecessary,
    /// It answered, so long after the fault was installed.
    Answered(Duration),
    /// The same, but a proxy or a supervisor's new process may have answered in its place. It
    /// counts only if no client has noticed the fault.
    SeemedAlive(Duration),
    /// It did not answer.
    Silent,
}

/// The nodes that an `installed` note shows as stopped, each with whether it is only paused.
pub fn victims(installed: &FaultNote) -> impl Iterator<Item = (&str, bool)> {
    let nodes = installed.seen.as_object().into_iter().flatten();
    nodes.filter_map(|(node, seen)| match seen["seen"].as_str()? {
        "gone" => Some((node.as_str(), false)),
        "stopped" => Some((node.as_str(), true)),
        _ => None,
    })
}

/// A note for each such fault that withdraws its confirmation. `probe` is given a fault's id and
/// one of its nodes.
pub fn refutations(history: &History, probe: &dyn Fn(u32, &str) -> Probe) -> Vec<FaultNote> {
    let windows = windows(history);
    let mut by_victim = BTreeMap::<(&str, &str), Vec<(&Window, (bool, Response))>>::new();
    for (id, window) in &windows {
        let length_ns = window.until_ns.saturating_sub(window.from_ns);
        let half = Duration::from_nanos(length_ns / 2);
        for (node, is_paused) in victims(&window.installed) {
            let state = if is_paused { "paused" } else { "killed" };
            let probe = probe(*id, node);
            let response = match probe {
                Probe::Unnecessary => response(history, Some(node), window),
                Probe::Silent => Response::Silent,
                _ if length_ns < LENGTH_NS_MIN => Response::Unclear,
                Probe::Answered(after) if after <= half => Response::Answered,
                Probe::SeemedAlive(after) if after <= half => response(history, None, window),
                Probe::Answered(_) | Probe::SeemedAlive(_) => Response::Unclear,
            };
            let is_probed = !matches!(probe, Probe::Unnecessary);
            by_victim.entry((node, state)).or_default().push((window, (is_probed, response)));
        }
    }
    let mut notes = BTreeMap::new();
    for ((node, state), faults) in by_victim {
        let count = |wanted| faults.iter().filter(|(_, response)| *response == wanted).count();
        // A closed port does not outweigh operations that succeed without the node.
        let has_answered = |is_probed| {
            count((is_probed, Response::Answered)) > count((is_probed, Response::Silent))
        };
        if !has_answered(true) && !has_answered(false) {
            continue;
        }
        for (Window { installed, .. }, _) in faults {
            let note = FaultNote {
                step: FaultStep::Indeterminate,
                text: format!("{node} kept answering while it was {state}"),
                seen: json!({ "refuted": true, "reason": Reason::KeptAnswering }),
                ..installed.clone()
            };
            notes.insert(note.id, note);
        }
    }
    notes.into_values().collect()
}

fn windows(history: &History) -> BTreeMap<u32, Window> {
    let (mut windows, mut lengths_ms) = (BTreeMap::<u32, Window>::new(), BTreeMap::new());
    for event in history.notes().iter().map(|index| &history.events()[*index as usize]) {
        let end = |window: &mut Window| window.until_ns = window.until_ns.min(event.time_ns);
        match Note::from_event(history, event) {
            Some(Note::Fault(note)) => match note.step {
                FaultStep::Asked => {
                    let bound = |at: usize| note.seen["window_ms"][at].as_u64();
                    let planned = bound(1).zip(bound(0)).map(|(to, from)| to.saturating_sub(from));
                    lengths_ms.insert(note.id, planned.or(note.seen["length_ms"].as_u64()));
                }
                FaultStep::Installed => {
                    let length_ms = lengths_ms.remove(&note.id).flatten().unwrap_or(u64::MAX);
                    let from_ns = event.time_ns;
                    let until_ns = from_ns.saturating_add(length_ms.saturating_mul(MS));
                    windows.insert(note.id, Window { installed: note, from_ns, until_ns });
                }
                _ => windows.get_mut(&note.id).into_iter().for_each(end),
            },
            Some(Note::Phase(_)) => windows.values_mut().for_each(end),
            _ => {}
        }
    }
    windows
}

/// What the clients of one node saw, or those of all nodes.
fn response(history: &History, node: Option<&str>, window: &Window) -> Response {
    let length_ns = window.until_ns.saturating_sub(window.from_ns);
    if length_ns < LENGTH_NS_MIN {
        return Response::Unclear;
    }
    let node = node.map(|node| history.symbols.get(node));
    let (events, operations) = (history.events(), history.operations());
    let position = |ns| operations.partition_point(|op| events[op.invoke_index()].time_ns < ns);
    let half_ns = window.from_ns + length_ns / 2;
    let recent = position(window.from_ns.saturating_sub(REPORTED_WITHIN_NS))..position(half_ns);
    let (mut attempts, mut answers, mut was_disturbed) = (0, 0, false);
    for operation in &operations[recent] {
        let invoke = &events[operation.invoke_index()];
        let Some(complete) =
            operation.complete_index().filter(|_| node.is_none_or(|it| invoke.node == it))
        else {
            continue;
        };
        let complete = &events[complete];
        // A compare-and-set fails on a healthy node, too.
        let is_answer = complete.kind == EventType::Ok;
        let is_refusal = complete.kind == EventType::Fail && history.text(invoke.f) != "read";
        let is_slow = complete.time_ns.saturating_sub(invoke.time_ns) > length_ns / 2;
        was_disturbed |= is_slow || !is_answer && !is_refusal;
        if invoke.time_ns >= window.from_ns {
            attempts += 1;
            answers += usize::from(is_answer && complete.time_ns <= half_ns);
        }
    }
    match answers {
        0 if attempts > 0 => Response::Silent,
        _ if answers >= ANSWERS_MIN && 2 * answers > attempts && !was_disturbed => {
            Response::Answered
        }
        _ => Response::Unclear,
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, FaultNote, FaultStep, Note, Probe, json, refutations};
    use crate::test_history::Builder;
    use std::ops::Range;

    /// The refutations of a kill of n1 from 1 s to 3 s, whose reads fail during `down_ms`.
    fn refuted(down_ms: Range<u64>, probe: Probe) -> Vec<String> {
        let mut run = Builder::default();
        for ms in (0..4000).step_by(50) {
            run.at_ms(ms);
            if ms == 1000 {
                let (fault, seen) = ("kill".to_owned(), json!({ "n1": { "seen": "gone" } }));
                let (step, text) = (FaultStep::Installed, String::new());
                run.note(&Note::Fault(FaultNote { id: 1, fault, step, text, seen }));
            } else if ms == 3000 {
                run.fault(1, FaultStep::Healed);
            }
            run.ok("n2", "read", 0, "null", "1");
            match down_ms.contains(&ms) {
                true => run.fail("n1", "read", 0, "null"),
                false => run.ok("n1", "read", 0, "null", "1"),
            }
        }
        refutations(&run.history, &|_, _| probe).into_iter().map(|note| note.text).collect()
    }

    #[test]
    fn a_node_that_keeps_answering_was_not_killed() {
        assert_eq!(refuted(0..0, Probe::Unnecessary), ["n1 kept answering while it was killed"]);
    }

    #[test]
    fn where_another_node_may_answer_a_timely_probe_decides() {
        let (soon, late) = (Duration::from_millis(50), Duration::from_millis(1900));
        for (down_ms, probe, refutations) in [
            (0..0, Probe::Silent, 0),
            (0..0, Probe::Answered(late), 0),
            (900..1000, Probe::Answered(soon), 1),
            (0..0, Probe::SeemedAlive(soon), 1),
            (900..1000, Probe::SeemedAlive(soon), 0),
        ] {
            assert_eq!(refuted(down_ms, probe).len(), refutations, "{probe:?}");
        }
    }

    #[test]
    fn a_kill_counts_even_if_it_is_reported_late_or_the_node_returns_at_once() {
        for down_ms in [1000..3000, 1000..1100, 500..600] {
            assert_eq!(refuted(down_ms, Probe::Unnecessary), [""; 0]);
        }
    }
}
