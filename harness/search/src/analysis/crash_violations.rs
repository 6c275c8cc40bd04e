//! The signature of each crash of a run.

use super::crash_site::{self, NodeLog};
use super::observation::Observation;
use super::symptom::CRASHES;
use checkers::signature::{Anomaly, Signature, Violation};
use checkers_core::crashes::{Incident, LOG_MATCH_NOTE};
use checkers_core::history::History;
use checkers_core::history::model::{Exit, FaultSpan, ProcessExit};
use checkers_core::history::notes::{NOTE_DELAY_NS, Phase};
use checkers_core::verdict::EvidenceOp;
use harness_run::verdict::crash_reports::CrashReport;
use harness_run::verdict::run_checks;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use targets_core::events::mask_line;
use targets_core::links::NodeId;

/// Each crash searches its log, so a node in a crash loop has only its first and last ones
/// examined.
const EXAMINED_MAX: usize = 64;

impl Observation {
    /// Each with the message by which earlier releases knew it.
    pub(crate) fn crashes(&self, history: &History) -> Vec<(Violation, Option<String>)> {
        let (labels, names) = (self.case.roster().labels, self.case.node_names());
        let disk_faults = run_checks::disk_faults(&self.case.plan, history, &names);
        let mut crashes = checkers_core::crashes::each(history, &disk_faults);
        // Otherwise, later crashes may lack their log, or quote that of the first.
        crashes.truncate(if self.case.spec.restart_crashed { usize::MAX } else { 1 });
        if crashes.len() > EXAMINED_MAX {
            crashes.drain(EXAMINED_MAX / 2..crashes.len() - EXAMINED_MAX / 2);
        }
        let passing_ns =
            passing_until_ns(history, crashes.iter().map(|it| it.ops[0].invoke_ns).min());
        let mut failures = checkers_core::crashes::incidents(history, &disk_faults);
        failures.retain(|it| it.exit.is_none_or(|it| it.death.exit != Exit::NotRestarted));
        for failure in &mut failures {
            // A simulated node has its message after its status.
            let cause = failure.exit.and_then(|it| it.death.cause.as_ref());
            failure.log.splice(..0, cause.map(|cause| format!("fatal: {cause}")));
        }
        // The power failure of a crash state is healed once the node is ready.
        let has_failed_recovery = self.case.spec.crash_states.is_some()
            && history.model().faults.last().is_some_and(|it| it.heal().is_none());
        let (mut logs, mut all, checks) = (BTreeMap::new(), Vec::new(), self.case.checks());
        for mut crash in crashes {
            let op = &crash.ops[0];
            let name = op.node.clone().unwrap_or_default();
            let node = names.iter().position(|it| *it == name).unwrap_or(0);
            let log: &NodeLog = logs.entry(node).or_insert_with(|| {
                let read = |run| NodeLog::read(run, NodeId(node as u8), passing_ns);
                self.run.as_ref().map_or_default(read)
            });
            let of_node = Vec::from_iter(failures.iter().filter(|it| it.node == name));
            let own = of_node.iter().position(|it| it.index == op.invoke_index);
            let cause = own.or_else(|| last_failed_start(history, op, &of_node));
            let span_ns = cause.and_then(|at| match of_node[at].exit {
                Some(exit) => Some(final_span_ns(history, exit)),
                None => span_before_kill_ns(history, &name, of_node[at].time_ns?),
            });
            let first = span_ns.and_then(|span_ns| log.first_failure_in(&span_ns, &checks));
            let (mut signature, former_name) = match cause {
                Some(at) => site_of(history, &of_node, at, log, first),
                None => {
                    let name = (op.f == LOG_MATCH_NOTE).then(|| mask_line(&op.text));
                    (Signature::new(Anomaly::Crash, name.as_deref()), name)
                }
            };
            let is_last = !self.case.spec.restart_crashed
                || own == of_node.iter().rposition(|it| it.exit.is_some());
            signature.stays_down = match own {
                None if op.f == "died" => !has_served_after_crash(history, &name, &of_node),
                None => op.f != LOG_MATCH_NOTE,
                Some(_) => {
                    is_last
                        && signature.exit.is_some()
                        && !has_served_after_crash(history, &name, &of_node)
                        && (has_failed_recovery || stays_down(history, &name))
                }
            };
            signature.role = labels.get(node).map(|it| it.role.clone()).filter(|it| !it.is_empty());
            let message =
                former_name.or(signature.exit.clone()).unwrap_or_else(|| mask_line(&op.text));
            if let (None, Some(at)) = (own, cause) {
                crash.sentence += &format!("; from its log: {}", of_node[at].log.join(" | "));
            }
            if let Some((report, at)) = first.zip(cause)
                && report.lines.iter().all(|line| !of_node[at].log.contains(line))
            {
                crash.sentence += &format!("; its first report: {}", report.lines.join(" | "));
            }
            all.push((Violation::new(CRASHES, signature, crash), Some(message)));
        }
        all
    }
}

/// Whether the process of a node's last exit had served, although an earlier one had exited too.
fn has_served_after_crash(history: &History, name: &str, failures: &[&Incident<'_>]) -> bool {
    let mut exits = failures.iter().rev().filter(|it| it.exit.is_some()).map(|it| it.index);
    let (Some(last), Some(previous)) = (exits.next(), exits.next()) else { return false };
    last_response(history, name, last) > Some(previous)
}

/// The first fault, or the start of the load if a node failed without one.
fn passing_until_ns(history: &History, first_crash_ns: Option<u64>) -> u64 {
    let starts = [history.model().first_fault(), history.model().phase_start(Phase::Main)];
    let [fault_ns, main_ns] =
        starts.map(|at| Some(at?.time_ns).filter(|ns| Some(*ns) < first_crash_ns));
    fault_ns.map(|ns| ns.saturating_sub(NOTE_DELAY_NS)).max(main_ns).unwrap_or(0)
}

/// The signature of a failure, and the name that earlier releases gave it.
fn site_of(
    history: &History,
    failures: &[&Incident<'_>],
    at: usize,
    log: &NodeLog,
    first: Option<&CrashReport>,
) -> (Signature, Option<String>) {
    let Incident { exit, log: lines, .. } = failures[at];
    let count = |among: &[&Incident<'_>], line: &str| {
        among.iter().filter(|it| it.log.iter().any(|it| it == line)).count()
    };
    let report_with = |line: &str| log.report_with(line, count(&failures[at + 1..], line));
    let position_of = |line: &str| log.position_of(line, count(&failures[at + 1..], line));
    let quoted = Vec::from_iter(lines.iter().map(|line| (line.as_str(), position_of(line))));
    let is_telling = |line: &&str| exit.is_none() || !log.is_usual(line, count(failures, line));
    let lines = Vec::from_iter(lines.iter().map(String::as_str).filter(is_telling));
    let was_signalled =
        exit.is_some_and(|it| matches!(it.death.exit, Exit::Signal(signal) if signal != 6));
    let of_panic = || lines.last().filter(|_| exit.is_none()).map(|line| (*line, mask_line(line)));
    let (line, former_name) = crash_site::message(&lines, was_signalled).or_else(of_panic).unzip();
    let mut reports = lines.iter().filter_map(|line| report_with(line));
    let report =
        first.or_else(|| reports.find(|it| it.kind.is_some())).or_else(|| report_with(line?));
    let frames = report.iter().flat_map(|it| &it.frames);
    let mut signature = Signature {
        anomaly: Anomaly::Crash,
        name: report.map(|it| log.name_of(it)).or(former_name.clone()),
        exit: exit.map(|it| it.death.how.clone()),
        frames: frames.map(|it| harness_config::terminal::screen::harmless(it)).collect(),
        ..Signature::default()
    };
    // A fault of the processor comes without warning, so earlier lines say nothing about it.
    let needs_lines = |it: &&ProcessExit| {
        !it.death.exit.is_program_error() || report.is_none() && (!was_signalled || line.is_some())
    };
    if let Some(exit) = exit.filter(|_| signature.frames.is_empty()).filter(needs_lines) {
        let span_ns = final_span_ns(history, exit);
        // The tail of a log may be old. An error in it counts anyway, as a shutdown may be slow.
        let is_wanted = |it: &(&str, Option<usize>)| match it.1.and_then(|at| log.time_ns(at)) {
            Some(ns) => ns >= *span_ns.start() || line == Some(it.0),
            None => lines.contains(&it.0),
        };
        let quoted = Vec::from_iter(quoted.into_iter().filter(is_wanted));
        signature.lines = log.final_messages(&span_ns, &quoted);
        // The handler of a fatal signal may print a dump that differs each time, as Redis's does.
        if exit.death.exit.is_program_error()
            && signature.lines.len() >= crash_site::FINAL_LINES_MAX
        {
            // An ordinary error in it may be part of the text that every dump has.
            let reason = crash_site::message(&lines, true);
            let head = reason.and_then(|it| position_of(it.0)).map(|at| log.dump_head(at));
            signature.lines = head.unwrap_or_default();
        }
        let messages = Vec::from_iter(signature.lines.iter().map(String::as_str));
        let title = crash_site::message(&messages, was_signalled).map(|it| it.0);
        let title = title.or(messages.last().copied()).map(String::from);
        signature.name = report.map(|it| log.name_of(it)).or(title);
    }
    (signature, former_name)
}

/// The end of a process's life: since its last response, and at least its last second.
fn final_span_ns(history: &History, exit: &ProcessExit) -> RangeInclusive<u64> {
    let model = history.model();
    // A kill that has found the process gone is recorded before the exit, but has not caused it.
    let came_too_late = |kill: &FaultSpan| {
        exit.death.exit != Exit::Signal(9)
            && kill.exits.contains(&(exit.node.clone(), exit.death.exit))
    };
    let kills =
        model.faults.iter().filter(|it| it.killed.contains(&exit.node) && !came_too_late(it));
    let exits = model.exits.iter().filter(|it| it.node == exit.node).map(|it| it.at);
    let ends = kills.filter_map(|it| it.applied).chain(exits).filter(|at| *at < exit.at);
    let served = last_response(history, &exit.node, exit.at.index);
    let served_ns = served.map_or(u64::MAX, |index| history.events()[index].time_ns);
    let start_ns = served_ns.min(exit.at.time_ns.saturating_sub(NOTE_DELAY_NS));
    ends.map(|at| at.time_ns).fold(start_ns, u64::max)..=exit.at.time_ns
}

/// The last second of a process that was killed just after a report, before it could exit.
fn span_before_kill_ns(
    history: &History,
    node: &String,
    report_ns: u64,
) -> Option<RangeInclusive<u64>> {
    let model = history.model();
    let kills = model.faults.iter().filter(|it| it.killed.contains(node));
    let exits = model.exits.iter().filter(|it| it.node == *node).map(|it| it.at);
    let ends_ns = kills.filter_map(|it| it.applied).chain(exits).map(|at| at.time_ns);
    let (earlier, later): (Vec<u64>, Vec<u64>) = ends_ns.partition(|ns| *ns < report_ns);
    let end_ns = later.into_iter().min().filter(|ns| ns - report_ns <= NOTE_DELAY_NS)?;
    Some(earlier.into_iter().fold(end_ns.saturating_sub(NOTE_DELAY_NS), u64::max)..=end_ns)
}

/// Whether the last word on a node is that it could not be started.
fn stays_down(history: &History, name: &String) -> bool {
    let model = history.model();
    let exits =
        model.exits.iter().filter(|it| it.node == *name && it.death.exit == Exit::NotRestarted);
    let undos =
        model.faults.iter().flat_map(|it| &it.undos).filter(|it| it.not_serving.contains(name));
    exits.map(|it| it.at.index).chain(undos.map(|it| it.at.index)).max()
        > history.last_success_on(name)
}

fn last_response(history: &History, name: &str, before: usize) -> Option<usize> {
    let node = Some(history.symbols.get(name)?);
    history.events()[..before]
        .iter()
        .rposition(|it| it.kind == checkers_core::history::EventType::Ok && it.node == node)
}

/// The exit that says why a node has not become ready, which a disk fault may have excused.
fn last_failed_start(
    history: &History,
    op: &EvidenceOp,
    failures: &[&Incident<'_>],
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

#[cfg(test)]
mod tests {
    use super::{NOTE_DELAY_NS, final_span_ns, span_before_kill_ns};
    use checkers_core::history::jsonl;
    use serde_json::json;

    #[test]
    fn only_a_report_just_before_a_kill_belongs_to_the_end_of_its_process() {
        let kill_ns = 5 * NOTE_DELAY_NS;
        let seen = json!({"n1": {"seen": "gone", "how": "signal 9"}});
        let lines = [(0, "asked", json!({})), (1, "installed", seen)].map(|(index, step, seen)| {
            let note = json!({
                "time": kill_ns, "process": "nemesis", "type": "info", "node": "n1", "f": "fault",
                "value": {"fault": "kill", "id": 1, "step": step, "text": "", "seen": seen},
                "index": index,
            });
            format!("{note}\n")
        });
        let history = jsonl::read(lines.concat().as_bytes(), "").unwrap().history;
        let spans = [NOTE_DELAY_NS, kill_ns - 1, kill_ns + 1]
            .map(|report_ns| span_before_kill_ns(&history, &"n1".to_owned(), report_ns));
        assert_eq!(spans, [None, Some(kill_ns - NOTE_DELAY_NS..=kill_ns), None]);
    }

    #[test]
    fn a_kill_that_comes_after_the_exit_hides_no_last_lines() {
        for (how, start_ns) in [("signal 9", 2), ("exit code 1", 0)] {
            let step = |step, seen| json!({"fault": "kill", "id": 1, "step": step, "text": "", "seen": seen});
            let notes = [
                (1, "fault", step("asked", json!({}))),
                (2, "fault", step("installed", json!({"n1": {"seen": "gone", "how": how}}))),
                (3, "died", json!("exit code 1")),
            ];
            let lines = notes.map(|(time, f, value)| {
                let note = json!({
                    "time": time, "process": "nemesis", "type": "info", "node": "n1", "f": f,
                    "value": value, "index": time - 1,
                });
                format!("{note}\n")
            });
            let history = jsonl::read(lines.concat().as_bytes(), "").unwrap().history;
            assert_eq!(final_span_ns(&history, &history.model().exits[0]), start_ns..=3);
        }
    }
}
