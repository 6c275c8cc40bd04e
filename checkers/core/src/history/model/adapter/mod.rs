//! Decodes the released format of notes into the model. That format and its types hold text and
//! untyped JSON, which no check or report reads by itself. Writers use the constants of this file.

pub mod fault_text;
pub(crate) mod uncoded;

use super::{
    ClockJump, Effect, Exit, FaultSpan, Leader, Moment, ProcessExit, Request, RunModel, Undo,
};
use crate::history::History;
use crate::history::fault_action::FaultAction;
use crate::history::notes::{FaultNote, FaultStep, Note, Phase};
use crate::history::rename::IGNORED;
use serde::Deserialize;
use serde_json::Value;

/// The `f` of a note whose value is a log line that matches one of the user's patterns.
pub const LOG_MATCH_NOTE: &str = "log-match";

/// The `f` of a note which says that some of a node's output could not be searched for them.
pub const LOG_GAP_NOTE: &str = "log-gap";

/// The `f` of the note after which the final reads go to every node.
pub const EVERY_NODE_NOTE: &str = "read-every-node";

/// Begins the text of a `died` note if only the connection to the node's host is known to be gone.
pub const CONTACT_LOST: &str = "contact lost: ";

/// Part of the text of a failed heal if the operator's command has failed, which may be mistyped.
pub const RESTART_FAILED: &str = "the restart command has failed";

/// Begins the text of a `died` note if the run killed a node again that a supervisor had restarted.
pub const KILLED_AGAIN: &str = "others had started it";

/// Follows the status in a `died` note if Kubernetes has killed the node, and precedes seconds.
pub const PROBE_FAILED: &str = ", after its liveness probe had failed for up to ";

/// The text of such a note in earlier releases, if a fault was recent.
pub const KILLED_BY_PROBE: &str = "killed after its liveness probe failed";

/// The text of the last death of a node that no fault has stopped, if it stays down.
pub const NOT_RESTARTED: &str = "could not be started again";

/// The place that a node reaches when something other than the run has started it.
pub const SUPERVISOR_RESTART: &str = "restarted by its supervisor";

/// The place that a node reaches when it is ready again after an exit.
pub const READY_AGAIN: &str = "ready again";

/// The places that precede a death; see [`ProcessExit`].
pub const TRACER_SUSPECTED: &str = "the tracer may have caused an exit";
pub const OUTSIDE_CLUSTER: &str = "outside the cluster";

/// The places of a node in a cluster that grows and shrinks. A spare node begins with the first.
pub const LEFT_CLUSTER: &str = "not a member";
pub const JOINED_CLUSTER: &str = "a member";

/// Go exits in the same way after these as after a failure of its runtime, which parking may cause.
const GO_PROGRAM_ERRORS: [&str; 3] = ["panic: ", "concurrent map ", "sync: "];

/// The `f` of every other record that a run writes.
const RECORDS: &[&str] = &[
    "assertion",
    "attempt",
    "audit",
    "calls",
    "checker",
    "client-assertion",
    "doubt",
    "effects",
    "evidence-complete",
    "exec",
    "exploration",
    "invariant",
    "model-program",
    "panic",
    "probes",
    "roll-call",
    "stops-on-skew",
    "supervised",
    "views",
    EVERY_NODE_NOTE,
];

impl Exit {
    /// Decodes what an environment says about the end of a process.
    pub fn parse(text: &str) -> Self {
        let number_after = |prefix| {
            text.strip_prefix(prefix)?.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
        };
        match text {
            _ if let Some(code) = number_after("exit code ") => Self::from_code(code),
            _ if let Some(signal) = number_after("signal ") => Self::Signal(signal),
            _ if text.starts_with(CONTACT_LOST) => Self::Lost,
            _ if text.starts_with(KILLED_AGAIN) || text.starts_with(KILLED_BY_PROBE) => {
                Self::Replaced
            }
            _ if text.starts_with(NOT_RESTARTED) => Self::NotRestarted,
            _ => Self::Unknown,
        }
    }
}

/// For the logged failures of earlier releases, which have no kind.
pub fn is_logged_assertion(line: &str) -> bool {
    line.contains("ssertion") || line.contains("Sanitizer")
}

/// Those releases also recorded an assertion that was caught, which has no headline.
pub fn was_handled(lines: &[String]) -> bool {
    matches!(lines, [line] if line.trim_start_matches("java.lang.").starts_with("AssertionError"))
}

/// Whether the lines of a crash report name `ECONNRESET` or `EPIPE`, by their symbols or by the
/// descriptions of strerror(3), which runtimes copy, or Python's errors for a closed connection.
/// The general errors for the end of a file do not count, since a torn file causes them too.
pub fn reports_hang_up(lines: &[String]) -> bool {
    let Some(message) = lines.last() else { return false };
    let names = ["ECONNRESET", "EPIPE", "ConnectionReset", "BrokenPipe"];
    let descriptions = ["Connection reset", "connection reset", "Broken pipe", "broken pipe"];
    let closed = ["IncompleteReadError", "RemoteDisconnected"];
    names.into_iter().chain(descriptions).chain(closed).any(|error| {
        let is_whole = |(at, _): (usize, &str)| {
            !message[at + error.len()..].starts_with(|next: char| next.is_ascii_lowercase())
        };
        message.match_indices(error).any(is_whole)
    })
}

impl RunModel {
    pub(super) fn add_note(&mut self, history: &History, index: usize) {
        let event = &history.events()[index];
        let at = Moment { index, time_ns: event.time_ns };
        let node = || event.node.map_or("a node", |node| history.text(node)).to_owned();
        match (Note::from_event(history, event), history.text(event.f)) {
            (Some(Note::Phase(phase)), _) => self.phases.push((at, phase)),
            (Some(Note::Fault(note)), _) => self.add_fault_step(at, note),
            (Some(Note::Died { node, how }), _) => self.add_exit(at, node, &how),
            (Some(Note::Leader { node, term }), _) => {
                self.add_sign_of_life(at, &node);
                self.leaders.push(Leader { at, node, term });
            }
            (Some(Note::Reached { node, place }), _) => match place.as_str() {
                TRACER_SUSPECTED | OUTSIDE_CLUSTER => _ = self.marks.insert((node, place)),
                LEFT_CLUSTER | JOINED_CLUSTER => {
                    self.memberships.push((at, node, place == JOINED_CLUSTER));
                }
                _ => {
                    self.add_sign_of_life(at, &node);
                    self.external_restarts.extend((place == SUPERVISOR_RESTART).then_some(node));
                }
            },
            (None, LOG_MATCH_NOTE) => {
                self.log_matches.push((at, node(), field(&history.datum(event.value).to_json())));
            }
            (None, LOG_GAP_NOTE) => self.log_gaps.push(node()),
            (None, IGNORED) => {}
            (None, name) if RECORDS.contains(&name) => self.records.push(index),
            (None, _) => self.unknown_notes.push(index),
        }
    }

    fn add_sign_of_life(&mut self, at: Moment, node: &str) {
        let exits = self.exits.iter_mut().rev().filter(|exit| exit.node == node);
        exits.take_while(|exit| exit.back.is_none()).for_each(|exit| exit.back = Some(at));
    }

    fn add_exit(&mut self, at: Moment, node: String, text: &str) {
        let mut lines = text.lines();
        let first = lines.next().unwrap_or_default();
        let (status, cause) = first.split_once(": ").unzip();
        let mut take_mark = |mark: &str| self.marks.remove(&(node.clone(), mark.to_owned()));
        self.exits.push(ProcessExit {
            at,
            exit: Exit::parse(first),
            status: status.unwrap_or(first).to_owned(),
            cause: cause.map(String::from),
            log: lines.map(String::from).collect(),
            is_tracer_suspected: take_mark(TRACER_SUSPECTED)
                && !GO_PROGRAM_ERRORS.iter().any(|it| text.contains(it)),
            is_outside_cluster: take_mark(OUTSIDE_CLUSTER),
            probe_failed_for_s: first
                .split_once(PROBE_FAILED)
                .and_then(|(_, rest)| rest.split(' ').next()?.parse().ok()),
            back: None,
            node,
        });
    }

    fn add_fault_step(&mut self, at: Moment, mut note: FaultNote) {
        let main_ns = self.phase_start(Phase::Main).map_or(0, |it| it.time_ns);
        let jumps = note.seen.as_object_mut().and_then(|it| it.remove(ClockJump::KEY));
        for jump in field::<Vec<ClockJump>>(&jumps.unwrap_or_default()) {
            let time_ns = main_ns.saturating_add(jump.time_ns).min(at.time_ns);
            self.clock_jumps.push(ClockJump { time_ns, ..jump });
        }
        let position = *self.positions.entry(note.id).or_insert(self.faults.len());
        if position == self.faults.len() {
            let (id, name, request) = (note.id, note.fault.clone(), field::<Request>(&note.seen));
            self.faults.push(FaultSpan { id, name, began: at, request, ..FaultSpan::default() });
        }
        let fault = &mut self.faults[position];
        fault.action = note.action().or(fault.action.take());
        if let FaultStep::Healed | FaultStep::Skipped = note.step {
            fault.ended = Some(at);
        }
        match note.step {
            FaultStep::Asked => (fault.is_requested, fault.request.text) = (true, note.text),
            FaultStep::Installed => add_result(fault, Effect::Installed, at, note),
            FaultStep::Indeterminate => add_result(fault, Effect::Indeterminate, at, note),
            FaultStep::Skipped => add_result(fault, Effect::Skipped, at, note),
            FaultStep::Healed | FaultStep::HealFailed => fault.undos.push(undo(at, note)),
        }
    }
}

/// Releases differ in which fields they record.
fn field<'a, T: Deserialize<'a> + Default>(value: &'a Value) -> T {
    Option::deserialize(value).ok().flatten().unwrap_or_default()
}

fn add_result(fault: &mut FaultSpan, effect: Effect, at: Moment, mut note: FaultNote) {
    (fault.effect, fault.reason, fault.is_refuted) = (effect, note.reason(), note.is_refuted());
    (fault.is_left_out, fault.has_missed_leader) = (note.was_left_out(), note.missed_leader());
    fault.packets = field(&note.seen["system_packets"]["all"]);
    fault.packets_between_nodes = field(&note.seen["system_packets"]["between_nodes"]);
    fault.contradiction = field(&note.seen["contradictions"][0]);
    let nodes = |paused| victims(&note).filter(move |it| it.1 == paused).map(|it| it.0.to_owned());
    (fault.killed, fault.paused) = (nodes(false).collect(), nodes(true).collect());
    let exit = |node: &String| Some((node.clone(), Exit::parse(note.seen[node]["how"].as_str()?)));
    fault.exits = fault.killed.iter().filter_map(exit).collect();
    fault.result = note.text;
    if !fault.is_refuted {
        if let Some(fields) = note.seen.as_object_mut() {
            fields.remove(FaultAction::KEY);
        }
        fault.evidence = note.seen;
        fault.applied = (effect != Effect::Skipped).then_some(at).or(fault.applied);
    }
}

/// The nodes that an `installed` note shows as stopped, each with whether it is only paused.
pub fn victims(installed: &FaultNote) -> impl Iterator<Item = (&str, bool)> {
    let seen = if installed.missed_leader() { &installed.seen["effect"] } else { &installed.seen };
    seen.as_object().into_iter().flatten().filter_map(|(node, seen)| {
        match seen["seen"].as_str()? {
            "gone" => Some((node.as_str(), false)),
            "stopped" => Some((node.as_str(), true)),
            _ => None,
        }
    })
}

fn undo(at: Moment, FaultNote { step, text, seen, .. }: FaultNote) -> Undo {
    let hits = seen["links"]["hits"].as_array().into_iter().flatten().filter_map(|hit| {
        let age_ns = hit["age_us"].as_u64()?.saturating_mul(1000);
        Some((at.time_ns.saturating_sub(age_ns), hit["text"].as_str()?.to_owned()))
    });
    Undo {
        at,
        is_healed: step == FaultStep::Healed,
        not_serving: field(&seen["not_serving"]),
        hinders: seen["hinders"] != false,
        keeps_crashing: field(&seen["keeps_crashing"]),
        has_restart_command_failed: text.contains(RESTART_FAILED),
        held_ms: field(&seen["held_ms"]),
        late_ms: field(&seen["late_ms"]),
        has_waited_for_earlier_step: seen["waited_for"] == "an earlier step",
        hits: hits.collect(),
        slowed_functions: field(&seen["links"]["slowed_functions"]),
        frequent_functions: field(&seen["links"]["frequent_functions"]),
        text,
    }
}
