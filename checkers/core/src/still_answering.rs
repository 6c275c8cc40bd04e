//! Kills and pauses that did not reach the server, because the node kept answering its clients.
//!
//! The history does not say exactly when a node was resumed or restarted, so only the first half
//! of a fault is examined. One fault may show nothing, as when another one blocks the clients, so
//! all kills of a node are judged together, and so are all its pauses.

use crate::history::model::{FaultSpan, RunModel};
use crate::history::notes::{FaultNote, FaultStep};
use crate::history::{EventType, History};
use crate::reason::Reason;
use std::collections::BTreeMap;
use std::time::Duration;

pub use crate::history::model::victims;

const MS: u64 = 1_000_000;

/// A shorter fault may be over before it is recorded.
const LENGTH_NS_MIN: u64 = 200 * MS;

/// A slow environment may report a kill so much later than the clients have felt it.
const REPORTED_WITHIN_NS: u64 = 5000 * MS;

const ANSWERS_MIN: usize = 3;

struct Window<'a> {
    installed: &'a FaultSpan,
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
    /// The same, but a proxy may have answered in its place. It counts only if no client has
    /// noticed the fault.
    SeemedAlive(Duration),
    /// It did not answer.
    Silent,
    /// A running node would have looked the same as a stopped one.
    Inconclusive,
}

/// Whether the processes that faults hit are a node's server, apart from what probes show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Identity {
    /// They own its port.
    Confirmed,
    /// The run started them, or the node has no port to serve.
    Assumed,
    /// They may be other processes, so a fault counts only if a probe verifies it.
    Doubtful,
}

/// The kills and pauses of a run that cannot be taken at face value.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Doubts {
    /// A note for each fault that may have missed its server, which withdraws its confirmation.
    pub refutations: Vec<FaultNote>,
    /// A sentence about the faults that count although nothing confirms them.
    pub unverified: Option<String>,
}

/// `probe` is given a fault's id and one of its nodes.
pub fn check(
    history: &History,
    probe: &dyn Fn(u32, &str) -> Probe,
    identity: &dyn Fn(&str) -> Identity,
) -> Doubts {
    let (windows, supervised) = (windows(history.model()), &history.model().external_restarts);
    let mut by_victim = BTreeMap::<(&str, &str), Vec<(&Window<'_>, Probe, Response)>>::new();
    for (id, window) in &windows {
        let length_ns = window.until_ns.saturating_sub(window.from_ns);
        let half = Duration::from_nanos(length_ns / 2);
        for node in window.installed.killed.iter().chain(&window.installed.paused) {
            let is_paused = window.installed.paused.contains(node);
            let state = if is_paused { "paused" } else { "killed" };
            let probe = match probe(*id, node) {
                // The supervisor's new process may have answered.
                Probe::Answered(after) if !is_paused && supervised.contains(node) => {
                    Probe::SeemedAlive(after)
                }
                probe => probe,
            };
            let response = match probe {
                Probe::Unnecessary => response(history, Some(node), window),
                Probe::Silent => Response::Silent,
                _ if length_ns < LENGTH_NS_MIN => Response::Unclear,
                Probe::Answered(after) if after <= half => Response::Answered,
                // The server is dead, so its successor or a proxy has answered.
                Probe::SeemedAlive(_) if !is_paused && identity(node) == Identity::Confirmed => {
                    Response::Unclear
                }
                Probe::SeemedAlive(after) if after <= half => response(history, None, window),
                _ => Response::Unclear,
            };
            by_victim.entry((node, state)).or_default().push((window, probe, response));
        }
    }
    let (mut notes, mut unverified) = (BTreeMap::new(), Vec::new());
    for ((node, state), faults) in by_victim {
        // A closed port does not outweigh operations that succeed without the node.
        let (by_clients, by_probe): (Vec<_>, Vec<_>) =
            faults.iter().partition(|(_, probe, _)| matches!(probe, Probe::Unnecessary));
        let has_answered = [&by_clients, &by_probe].iter().any(|faults| {
            let count = |wanted| faults.iter().filter(|(.., response)| *response == wanted).count();
            count(Response::Answered) > count(Response::Silent)
        });
        let mut undecided = by_probe.iter().filter(|(_, probe, _)| !matches!(probe, Probe::Silent));
        if has_answered {
            let text = format!("{node} kept answering while it was {state}");
            for (Window { installed, .. }, ..) in &faults {
                notes.insert(installed.id, withdrawal(installed, Reason::KeptAnswering, &text));
            }
        } else if identity(node) == Identity::Doubtful {
            let text = format!("nothing shows that the {state} processes serve the port of {node}");
            for (Window { installed, .. }, ..) in undecided {
                let note = withdrawal(installed, Reason::EffectUnverified, &text);
                notes.entry(note.id).or_insert(note);
            }
        } else if identity(node) == Identity::Assumed && undecided.next().is_some() {
            unverified.push(format!("{node} ({state})"));
        }
    }
    let unverified = (!unverified.is_empty()).then(|| {
        format!(
            "probes could not verify that these nodes stopped serving: {}\nmake sure that each \
             node is the server's process or container",
            unverified.join(", ")
        )
    });
    Doubts { refutations: notes.into_values().collect(), unverified }
}

fn withdrawal(installed: &FaultSpan, reason: Reason, text: &str) -> FaultNote {
    let seen = crate::history::fault_facts::FaultFacts::refutation(reason).to_evidence();
    FaultNote {
        step: FaultStep::Indeterminate,
        text: text.to_owned(),
        seen,
        id: installed.id,
        fault: installed.name.clone(),
    }
}

fn windows(model: &RunModel) -> BTreeMap<u32, Window<'_>> {
    let windows = model.observed_faults().filter_map(|installed| {
        let (from, request) = (installed.applied?, &installed.request);
        let planned_ms = request.window_ms.map(|[from, until]| until.saturating_sub(from));
        let length_ns = planned_ms.or(request.length_ms).unwrap_or(u64::MAX).saturating_mul(MS);
        let ends = installed.undos.iter().map(|it| it.at).chain(model.phases.iter().map(|it| it.0));
        let ends_ns = ends.filter(|at| *at > from).map(|at| at.time_ns);
        let until_ns = ends_ns.fold(from.time_ns.saturating_add(length_ns), u64::min);
        Some((installed.id, Window { installed, from_ns: from.time_ns, until_ns }))
    });
    windows.collect()
}

/// What the clients of one node saw, or those of all nodes.
fn response(history: &History, node: Option<&str>, window: &Window<'_>) -> Response {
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
        let is_answer = complete.kind == EventType::Ok
// A retry may have gone to another node.
&& node.is_none_or(|it| complete.node == it);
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
    use super::{Duration, FaultNote, FaultStep, Identity, Probe, Reason, check};
    use crate::history::notes::Note;
    use crate::test_history::Builder;
    use serde_json::json;
    use std::ops::Range;

    /// A kill of n1 from 1 s to 3 s, whose reads fail during `down_ms`.
    fn kill(down_ms: Range<u64>) -> Builder {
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
        run
    }

    fn refuted(down_ms: Range<u64>, probe: Probe) -> Vec<String> {
        let doubts = check(&kill(down_ms).history, &|_, _| probe, &|_| Identity::Assumed);
        doubts.refutations.into_iter().map(|note| note.text).collect()
    }

    #[test]
    fn an_answer_after_a_supervisors_restart_leaves_a_kill_unverified() {
        let mut run = kill(900..1000);
        run.note(&Note::Status {
            node: "n1".into(),
            status: crate::history::notes::NodeStatus::RestartedBySupervisor,
        });
        let doubts =
            check(&run.history, &|_, _| Probe::Answered(Duration::ZERO), &|_| Identity::Assumed);
        assert!(doubts.refutations.is_empty());
        assert!(doubts.unverified.unwrap().contains("n1 (killed)"));
    }

    #[test]
    fn an_undecided_fault_of_an_existing_service_counts_only_if_it_hit_the_owner_of_the_port() {
        let (soon, unverified) = (Duration::from_millis(50), Some(Reason::EffectUnverified));
        for (down_ms, probe, identity, expected) in [
            (0..0, Probe::Silent, Identity::Doubtful, None),
            (0..0, Probe::Inconclusive, Identity::Doubtful, unverified),
            (900..1000, Probe::SeemedAlive(soon), Identity::Doubtful, unverified),
            (0..0, Probe::Inconclusive, Identity::Confirmed, None),
            (0..0, Probe::SeemedAlive(soon), Identity::Confirmed, None),
            (0..0, Probe::Answered(soon), Identity::Confirmed, Some(Reason::KeptAnswering)),
        ] {
            let doubts = check(&kill(down_ms).history, &|_, _| probe, &|_| identity);
            let reason = doubts.refutations.first().and_then(FaultNote::reason);
            assert_eq!((reason, doubts.unverified), (expected, None), "{probe:?} {identity:?}");
        }
    }

    #[test]
    fn a_node_that_keeps_answering_was_not_killed() {
        assert_eq!(refuted(0..0, Probe::Unnecessary), ["n1 kept answering while it was killed"]);
    }

    #[test]
    fn where_another_node_may_answer_a_timely_probe_decides() {
        let (soon, late) = (Duration::from_millis(50), Duration::from_millis(1900));
        for (down_ms, probe, expected) in [
            (0..0, Probe::Silent, (0, false)),
            (0..0, Probe::Inconclusive, (0, true)),
            (0..0, Probe::Answered(late), (0, true)),
            (900..1000, Probe::Answered(soon), (1, false)),
            (0..0, Probe::SeemedAlive(soon), (1, false)),
            (900..1000, Probe::SeemedAlive(soon), (0, true)),
        ] {
            let doubts = check(&kill(down_ms).history, &|_, _| probe, &|_| Identity::Assumed);
            let found = (doubts.refutations.len(), doubts.unverified.is_some());
            assert_eq!(found, expected, "{probe:?}");
        }
    }

    #[test]
    fn a_kill_counts_even_if_it_is_reported_late_or_the_node_returns_at_once() {
        for down_ms in [1000..3000, 1000..1100, 500..600] {
            assert_eq!(refuted(down_ms, Probe::Unnecessary), [""; 0]);
        }
    }
}
