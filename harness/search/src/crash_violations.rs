//! The signature of each crash of a run.

use super::crash_site::{self, NodeLog};
use super::observation::Observation;
use super::symptom::CRASHES;
use super::violations::notes;
use crate::verdict::{injected, run_checks};
use checkers::crashes::{LOG_MATCH_NOTE, LoggedPanic};
use checkers::history::History;
use checkers::history::notes::{FaultStep, Note, Phase};
use checkers::service::Record;
use checkers::signature::{Anomaly, Signature, Violation};
use checkers::verdict::EvidenceOp;
use nemesis::engine::NOT_RESTARTED;
use std::collections::BTreeMap;
use targets::events::mask_line;
use targets::links::NodeId;

/// Each crash searches its log, so a node in a crash loop has only its first and last ones
/// examined.
const EXAMINED_MAX: usize = 64;

/// A death or a logged panic, whether or not a fault excuses it.
struct NodeFailure {
    index: usize,
    node: String,
    exit: Option<String>,
    lines: Vec<String>,
}

impl Observation {
    /// Each with the message by which earlier releases knew it.
    pub(super) fn crashes(&self, history: &History) -> Vec<(Violation, Option<String>)> {
        let plan = [&self.case.plan[..], &injected::unplanned(history)].concat();
        let (labels, names) = (self.case.roster().labels, self.case.node_names());
        let mut crashes = checkers::crashes::each(history, &run_checks::disk_faults(&plan, &names));
        // Otherwise, later crashes may lack their log, or quote that of the first.
        crashes.truncate(if self.case.spec.restart_crashed { usize::MAX } else { 1 });
        if crashes.len() > EXAMINED_MAX {
            crashes.drain(EXAMINED_MAX / 2..crashes.len() - EXAMINED_MAX / 2);
        }
        let passing_ns =
            passing_until_ns(history, crashes.iter().map(|it| it.ops[0].invoke_ns).min());
        let (failures, mut logs, mut all) = (node_failures(history), BTreeMap::new(), Vec::new());
        for mut crash in crashes {
            let op = &crash.ops[0];
            let name = op.node.clone().unwrap_or_default();
            let node = names.iter().position(|it| *it == name).unwrap_or(0);
            let log: &NodeLog = logs.entry(node).or_insert_with(|| {
                let read = |run| NodeLog::read(run, NodeId(node as u8), passing_ns);
                self.run.as_ref().map(read).unwrap_or_default()
            });
            let of_node = Vec::from_iter(failures.iter().filter(|it| it.node == name));
            let own = of_node.iter().position(|it| it.index == op.invoke_index);
            let cause = own.or_else(|| last_failed_start(history, op, &of_node));
            let mut signature = match cause {
                Some(at) => site_of(&of_node, at, log),
                None => Signature::new(
                    Anomaly::Crash,
                    (op.f == LOG_MATCH_NOTE).then(|| mask_line(&op.text)).as_deref(),
                ),
            };
            let is_last = !self.case.spec.restart_crashed
                || own == of_node.iter().rposition(|it| it.exit.is_some());
            signature.stays_down = match own {
                None => op.f != LOG_MATCH_NOTE,
                Some(_) => {
                    is_last
                        && signature.exit.is_some()
                        && (self.case.spec.crash_states.is_some() || stays_down(history, &name))
                }
            };
            signature.role = labels.get(node).map(|it| it.role.clone()).filter(|it| !it.is_empty());
            let message = signature
                .name
                .clone()
                .or(signature.exit.clone())
                .unwrap_or_else(|| mask_line(&op.text));
            if let (None, Some(at)) = (own, cause) {
                crash.sentence += &format!("; from its log: {}", of_node[at].lines.join(" | "));
            }
            all.push((Violation::new(CRASHES, signature, crash), Some(message)));
        }
        all
    }
}

fn node_failures(history: &History) -> Vec<NodeFailure> {
    let deaths = notes(history).filter_map(|(index, note)| match note {
        Note::Died { node, how } if !how.starts_with(NOT_RESTARTED) => {
            let mut lines = how.lines().map(String::from);
            let status = lines.next()?;
            // A simulated node has its message after its status.
            let (exit, message) = status.split_once(": ").unwrap_or((&status, ""));
            let message = (!message.is_empty()).then(|| format!("fatal: {message}"));
            Some(NodeFailure {
                index,
                node,
                exit: Some(exit.to_owned()),
                lines: message.into_iter().chain(lines).collect(),
            })
        }
        _ => None,
    });
    let panics = LoggedPanic::all_in(history).map(|(index, it)| NodeFailure {
        index,
        node: it.node,
        exit: None,
        lines: it.lines,
    });
    deaths.chain(panics).collect()
}

/// The first fault, or the start of the load if a node failed without one.
fn passing_until_ns(history: &History, first_crash_ns: Option<u64>) -> u64 {
    let first = |is_wanted: fn(&Note) -> bool| {
        let (index, _) = notes(history).find(|it| is_wanted(&it.1))?;
        Some(history.events()[index].time_ns).filter(|ns| Some(*ns) < first_crash_ns)
    };
    // A fault takes effect some time before its note is recorded.
    let fault_ns =
        first(|it| matches!(it, Note::Fault(_))).map(|ns| ns.saturating_sub(1_000_000_000));
    fault_ns.max(first(|it| *it == Note::Phase(Phase::Main))).unwrap_or(0)
}

fn site_of(failures: &[&NodeFailure], at: usize, log: &NodeLog) -> Signature {
    let NodeFailure { exit, lines, .. } = failures[at];
    let count = |among: &[&NodeFailure], line: &str| {
        among.iter().filter(|it| it.lines.iter().any(|it| it == line)).count()
    };
    let is_telling = |line: &&str| exit.is_none() || !log.is_usual(line, count(failures, line));
    let lines = Vec::from_iter(lines.iter().map(String::as_str).filter(is_telling));
    let was_signalled =
        exit.as_ref().is_some_and(|it| it.starts_with("signal") && it != "signal 6");
    let of_panic = || lines.last().filter(|_| exit.is_none()).map(|line| (*line, mask_line(line)));
    let (line, name) = crash_site::message(&lines, was_signalled).or_else(of_panic).unzip();
    let frames =
        line.map(|line| log.frames(line, count(&failures[at + 1..], line))).unwrap_or_default();
    Signature { anomaly: Anomaly::Crash, name, exit: exit.clone(), frames, ..Signature::default() }
}

/// Whether the last word on a node is that it could not be started.
fn stays_down(history: &History, name: &str) -> bool {
    let reports = notes(history).filter(|(_, note)| match note {
        Note::Died { node, how } => node == name && how.starts_with(NOT_RESTARTED),
        Note::Fault(note) => {
            note.step == FaultStep::HealFailed
                && note.seen["not_serving"]
                    .as_array()
                    .is_some_and(|all| all.iter().any(|it| it == name))
        }
        _ => false,
    });
    reports.last().map(|it| it.0) > last_response(history, name, history.len())
}

fn last_response(history: &History, name: &str, before: usize) -> Option<usize> {
    let node = Some(history.symbols.get(name)?);
    history.events()[..before]
        .iter()
        .rposition(|it| it.kind == checkers::history::EventType::Ok && it.node == node)
}

/// The exit that says why a node has not become ready, which a disk fault may have excused.
fn last_failed_start(
    history: &History,
    op: &EvidenceOp,
    failures: &[&NodeFailure],
) -> Option<usize> {
    let served = last_response(history, op.node.as_deref()?, op.invoke_index);
    let mut exits = (0..failures.len()).rev().filter(|at| failures[*at].index < op.invoke_index);
    match op.f.as_str() {
        "died" => exits.next(),
        // The first exit is the reaction to the fault itself.
        "fault" => exits
            .next()
            .filter(|_| exits.next().is_some_and(|at| Some(failures[at].index) > served)),
        _ => None,
    }
}
