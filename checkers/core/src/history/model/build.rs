//! Builds the model of a run from the notes of its history.

use super::{
    ClockJump, Death, Effect, FaultSpan, Leader, Moment, ProcessExit, Request, RunModel, Undo,
};
use crate::history::History;
use crate::history::fault_action::FaultAction;
use crate::history::fault_facts::{Delay, FaultFacts};
use crate::history::format_1;
use crate::history::notes::{FaultNote, FaultStep, NodeStatus, Note, Phase};
use crate::history::rename::IGNORED;
use serde::Deserialize;
use serde_json::Value;

/// The `f` of a note whose value is a log line that matches one of the user's patterns.
pub const LOG_MATCH_NOTE: &str = "log-match";

/// The `f` of a note which says that some of a node's output could not be searched for them.
pub const LOG_GAP_NOTE: &str = "log-gap";

/// The `f` of the note after which the final reads go to every node.
pub const EVERY_NODE_NOTE: &str = "read-every-node";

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

impl RunModel {
    pub(super) fn add_note(&mut self, history: &History, index: usize) {
        let event = &history.events()[index];
        let at = Moment { index, time_ns: event.time_ns };
        let node = || event.node.map_or("a node", |node| history.text(node)).to_owned();
        match (Note::from_event(history, event), history.text(event.f)) {
            (Some(Note::Phase(phase)), _) => self.phases.push((at, phase)),
            (Some(Note::Fault(note)), _) => self.add_fault_step(at, note),
            (Some(Note::Died { node, mut death }), _) => {
                self.pending_marks.apply(&node, &mut death);
                self.exits.push(ProcessExit { at, node, death, back: None });
            }
            (Some(Note::Leader { node, term }), _) => {
                self.add_sign_of_life(at, &node);
                self.leaders.push(Leader { at, node, term });
            }
            (Some(Note::Status { node, status }), _) => self.add_status(at, node, status),
            (Some(Note::Reached { node, place }), _) => {
                if !self.pending_marks.keep(&node, &place) {
                    self.add_sign_of_life(at, &node);
                }
            }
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

    fn add_status(&mut self, at: Moment, node: String, status: NodeStatus) {
        match status {
            NodeStatus::LeftCluster => self.memberships.push((at, node, false)),
            NodeStatus::JoinedCluster => self.memberships.push((at, node, true)),
            NodeStatus::ReadyAgain => self.add_sign_of_life(at, &node),
            NodeStatus::RestartedBySupervisor => {
                self.add_sign_of_life(at, &node);
                self.external_restarts.extend([node]);
            }
        }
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
    let facts = note.facts();
    fault.effect = effect;
    fault.reason = note.reason();
    fault.is_refuted = effect == Effect::Indeterminate && facts.refuted;
    fault.is_left_out = effect == Effect::Skipped && facts.left_out;
    fault.has_missed_leader = effect == Effect::Indeterminate && facts.missed_leader;
    fault.packets = facts.system_packets.map(|it| it.all);
    fault.packets_between_nodes = facts.system_packets.and_then(|it| it.between_nodes);
    fault.contradiction = field(&note.seen["contradictions"][0]);
    let nodes = |paused| victims(&note).filter(move |it| it.1 == paused).map(|it| it.0.to_owned());
    (fault.killed, fault.paused) = (nodes(false).collect(), nodes(true).collect());
    let exit = |node: &String| {
        let seen = &note.seen[node];
        let typed = Death::deserialize(seen).ok().map(|death| death.exit);
        Some((node.clone(), typed.or_else(|| seen["how"].as_str().map(format_1::parse_exit))?))
    };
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
    let seen =
        if installed.facts().missed_leader { &installed.seen["effect"] } else { &installed.seen };
    seen.as_object().into_iter().flatten().filter_map(|(node, seen)| {
        match seen["seen"].as_str()? {
            "gone" => Some((node.as_str(), false)),
            "stopped" => Some((node.as_str(), true)),
            _ => None,
        }
    })
}

fn undo(at: Moment, FaultNote { step, text, seen, .. }: FaultNote) -> Undo {
    let facts = FaultFacts::of(&seen);
    let hits = seen["links"]["hits"].as_array().into_iter().flatten().filter_map(|hit| {
        let age_ns = hit["age_us"].as_u64()?.saturating_mul(1000);
        Some((at.time_ns.saturating_sub(age_ns), hit["text"].as_str()?.to_owned()))
    });
    Undo {
        at,
        is_healed: step == FaultStep::Healed,
        not_serving: facts.not_serving.unwrap_or_default(),
        hinders: facts.hinders != Some(false),
        keeps_crashing: facts.keeps_crashing,
        has_restart_command_failed: facts
            .restart_command_failed
            .unwrap_or_else(|| format_1::names_failed_restart(&text)),
        held_ms: facts.held_ms,
        late_ms: facts.late_ms,
        has_waited_for_earlier_step: facts.waited_for == Some(Delay::EarlierStep),
        hits: hits.collect(),
        slowed_functions: field(&seen["links"]["slowed_functions"]),
        frequent_functions: field(&seen["links"]["frequent_functions"]),
        text,
    }
}
