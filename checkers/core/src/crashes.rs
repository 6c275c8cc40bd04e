//! Crashes: nodes that died without an injected cause, did not start again, or logged a panic or
//! what the user listed as fatal.
//!
//! The text of a `died` note is the exit status, followed by lines of the node's log.

pub use crate::compat::messages::is_clean_exit;
use crate::history::notes::{FaultStep, NOTE_DELAY_NS, Note};
use crate::history::{Datum, Event, EventType, History, Process};
use crate::reason::Reason;
use crate::service::Record;
use crate::service::supervision::{Exit, Supervised};
use crate::verdict::{Evidence, EvidenceOp, Judgement, OrderEvidence, Verdict};
use crate::words::{quoted, seconds};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[doc(hidden)]
pub use crate::history::model::adapter::TRACER_SUSPECTED;
pub use crate::history::model::adapter::{
    CONTACT_LOST, KILLED_AGAIN, KILLED_BY_PROBE, LOG_GAP_NOTE, LOG_MATCH_NOTE, RESTART_FAILED,
};

/// Go exits in the same way after these as after a failure of its runtime, which parking may cause.
const GO_PROGRAM_ERRORS: [&str; 3] = ["panic: ", "concurrent map ", "sync: "];

/// A node may take this long after a disk fault to notice a failed write and stop.
const FAIL_STOP_WITHIN_NS: u64 = 5_000_000_000;

const FINDINGS_SHOWN_MAX: usize = 5;

/// The most that is quoted of an exit status or a log line, and of a log, in characters.
const LINE_CHARS_MAX: usize = 200;
const LOG_CHARS_MAX: usize = 2000;

/// A fault of a node's disk, which the node may answer by stopping.
#[derive(Clone, Debug)]
pub struct DiskFault {
    id: u32,
    node: String,
    is_lasting: bool,
}

impl DiskFault {
    /// The fault with this id, which ends when it is healed: errors, a full or slow disk.
    pub fn transient(id: u32, node: String) -> Self {
        Self { id, node, is_lasting: false }
    }

    /// The fault with this id, which destroys data: the node may never start again.
    pub fn lasting(id: u32, node: String) -> Self {
        Self { id, node, is_lasting: true }
    }
}

/// A panic, a failed assertion or the death of a thread, in a process that lived on.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[doc(hidden)]
pub struct LoggedPanic {
    pub node: String,
    /// Nothing if the log has no times.
    pub time_ns: Option<u64>,
    pub lines: Vec<String>,
}

impl Record for LoggedPanic {
    const NAME: &str = "panic";
}

impl LoggedPanic {
    /// Whether its node died at about that time. The death is then judged instead.
    pub fn explains_a_death(&self, history: &History) -> bool {
        let died = history.symbols.get("died");
        history.events().iter().filter(|event| Some(event.f) == died).any(|event| {
            let note = Note::from_event(history, event);
            self.time_ns.is_none_or(|ns| ns.abs_diff(event.time_ns) <= FAIL_STOP_WITHIN_NS)
                && matches!(note, Some(Note::Died { node, .. }) if node == self.node)
        })
    }
}

#[derive(Default)]
struct Finding {
    index: usize,
    /// When it happened, if it was recorded only later.
    time_ns: Option<u64>,
    node: String,
    /// `died: exit code 2`.
    what: String,
    log: Option<String>,
}

/// Judges whether every node stayed up unless a fault took it down.
pub fn check(target: &str, history: &History, disk_faults: &[DiskFault]) -> Judgement {
    let scan = Scan::of(history, disk_faults);
    let Scan {
        findings, expected, unreachable, unsearched, has_failed_restart, traced_death, ..
    } = scan;
    let reason = match unsearched {
        Some(_) => Reason::LogIncomplete,
        None if traced_death.is_some() => Reason::EnvironmentLimit,
        None if scan.ambiguous_exit.is_some() => Reason::LateExit,
        None if has_failed_restart => Reason::RestartFailed,
        None => Reason::ContactLost,
    };
    let figures = vec![
        ("crashes".to_owned(), findings.len().to_string()),
        ("stops under disk faults".to_owned(), expected.to_string()),
    ];
    let verdict = if let Some(evidence) = evidence(history, &findings) {
        Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) }
    } else if let Some(node) = unsearched {
        let node = quoted(&node, LINE_CHARS_MAX);
        let why = format!(
            "part of the log of {node} could not be searched for log patterns, because the log was \
             too large, rotated or unavailable; see the lines with `[tribunal:` in it, and repeat the run"
        );
        Verdict::Unknown { why }
    } else if let Some(death) = traced_death {
        let why = format!(
            "{death}; the tracer may have caused that, so read the node's log, and repeat the run \
             without slow functions, call events and --coverage"
        );
        Verdict::Unknown { why }
    } else if let Some(exit) = scan.ambiguous_exit.map(|index| &history.events()[index]) {
        let node = quoted(exit.node.map_or("a node", |it| history.text(it)), LINE_CHARS_MAX);
        let why = format!(
            "{node} exited at {}, long after a fault, and may have recovered from it before",
            seconds(exit.time_ns)
        );
        Verdict::Unknown { why }
    } else if unreachable.is_empty() {
        Verdict::Valid
    } else {
        let nodes = quoted(&Vec::from_iter(unreachable).join(", "), LINE_CHARS_MAX);
        let advice = "check the host, and run `tribunal heal`";
        Verdict::Unknown { why: format!("contact was lost with the host of {nodes} ({advice})") }
    };
    let claim = format!("the nodes of {target} do not crash");
    Judgement { checker: "crashes".to_owned(), claim, verdict, figures }.with_reason(reason)
}

/// The evidence of each crash by itself. That of [`check`] has only the first few.
pub fn each(history: &History, disk_faults: &[DiskFault]) -> Vec<OrderEvidence> {
    let findings = Scan::of(history, disk_faults).findings;
    findings.chunks(1).filter_map(|finding| evidence(history, finding)).collect()
}

#[derive(Default)]
struct Scan<'a> {
    disk_faults: &'a [DiskFault],
    /// The faults that have begun, with the time at which each was healed.
    begun: BTreeMap<u32, Option<u64>>,
    asked_ns: BTreeMap<u32, u64>,
    /// By fault: the note that says that it could not be healed, and the nodes that it names.
    unhealed: BTreeMap<u32, (usize, Vec<String>)>,
    /// The faults that have excused a node's death after they were healed.
    late_stops: BTreeSet<(u32, String)>,
    findings: Vec<Finding>,
    expected: usize,
    unreachable: BTreeSet<String>,
    unsearched: Option<String>,
    has_failed_restart: bool,
    /// The nodes whose next death the tracer may have caused, and the first such death.
    traced: BTreeSet<String>,
    traced_death: Option<String>,
    ambiguous_exit: Option<usize>,
}

impl<'a> Scan<'a> {
    fn of(history: &History, disk_faults: &'a [DiskFault]) -> Self {
        let mut scan = Scan { disk_faults, ..Scan::default() };
        let exits = Supervised::exits(history);
        for index in history.notes().iter().map(|index| *index as usize) {
            match exits.get(&index) {
                Some(Exit { is_ambiguous: true, .. }) => scan.ambiguous_exit = Some(index),
                Some(_) => {}
                None => scan.note(history, index),
            }
        }
        LoggedPanic::all_in(history).for_each(|(index, panic)| scan.add_panic(index, panic));
        scan.add_nodes_that_stayed_down(history);
        scan
    }

    fn note(&mut self, history: &History, index: usize) {
        let event = &history.events()[index];
        // Parsing every fault is slow, and most runs have no use for it.
        let is_of_interest = history.text(event.f) != "fault"
            || !self.disk_faults.is_empty()
            || !self.unhealed.is_empty()
            || matches!(event.value, crate::history::Value::Interned(text)
                if history.text(text).contains("heal-failed"));
        match is_of_interest.then(|| Note::from_event(history, event)).flatten() {
            Some(Note::Fault(note)) => match note.step {
                FaultStep::Asked => {
                    self.begun.insert(note.id, None);
                    self.asked_ns.insert(note.id, event.time_ns);
                }
                FaultStep::Skipped => _ = self.begun.remove(&note.id),
                FaultStep::Healed => {
                    self.begun.insert(note.id, Some(event.time_ns));
                    self.unhealed.remove(&note.id);
                }
                FaultStep::HealFailed => {
                    let nodes = note.seen["not_serving"].as_array().into_iter().flatten();
                    let nodes = nodes.filter_map(|node| Some(node.as_str()?.to_owned()));
                    if Reason::of_uncoded(&note.text) == Reason::RestartFailed {
                        self.has_failed_restart = true;
                        self.unreachable.extend(nodes);
                    } else {
                        self.unhealed.insert(note.id, (index, nodes.collect()));
                    }
                }
                FaultStep::Installed | FaultStep::Indeterminate => {}
            },
            Some(Note::Reached { node, place }) if place == TRACER_SUSPECTED => {
                self.traced.insert(node);
            }
            Some(Note::Died { node, how }) => self.death(index, event.time_ns, node, &how),
            None if history.text(event.f) == LOG_MATCH_NOTE => {
                let Datum::Json(line) = history.datum(event.value) else { return };
                let node = event.node.map_or("a node", |node| history.text(node)).to_owned();
                let line = quoted(line.as_str().unwrap_or_default(), LINE_CHARS_MAX);
                let what = format!("logged a line that matches a log pattern: {line}");
                self.findings.push(Finding { index, node, what, ..Finding::default() });
            }
            None if history.text(event.f) == LOG_GAP_NOTE => {
                self.unsearched = event.node.map(|node| history.text(node).to_owned());
            }
            _ => {}
        }
    }

    fn death(&mut self, index: usize, time_ns: u64, node: String, how: &str) {
        let reason = Reason::of_uncoded(how);
        if reason == Reason::ContactLost || self.unreachable.contains(&node) {
            self.unreachable.insert(node);
        } else if self.traced.remove(&node) && !GO_PROGRAM_ERRORS.iter().any(|it| how.contains(it))
        {
            let status = how.lines().next().unwrap_or_default();
            self.traced_death
                .get_or_insert(quoted(&format!("{node} died: {status}"), LINE_CHARS_MAX));
        } else if self.excuse_death(&node, time_ns) {
            self.expected += 1;
        } else if reason != Reason::SupervisorRestart {
            let mut lines = how.lines().map(|line| quoted(line, LINE_CHARS_MAX));
            let what =
                format!("died at {}: {}", seconds(time_ns), lines.next().unwrap_or_default());
            let log = quoted(&lines.collect::<Vec<_>>().join(" | "), LOG_CHARS_MAX);
            self.findings.push(Finding {
                index,
                time_ns: None,
                node,
                what,
                log: (!log.is_empty()).then_some(log),
            });
        }
    }

    fn add_panic(&mut self, index: usize, LoggedPanic { node, time_ns, lines }: LoggedPanic) {
        let is_excused = self.disk_faults_of(&node).any(|(fault, healed_ns)| {
            let from_ns =
                self.asked_ns.get(&fault.id).map_or(0, |ns| ns.saturating_sub(NOTE_DELAY_NS));
            let until_ns = healed_ns
                .filter(|_| !fault.is_lasting)
                .map_or(u64::MAX, |ns| ns + FAIL_STOP_WITHIN_NS);
            time_ns.is_none_or(|ns| (from_ns..=until_ns).contains(&ns))
        });
        if is_excused {
            self.expected += 1;
            return;
        }
        let when = time_ns.map(|ns| format!(" at {}", seconds(ns))).unwrap_or_default();
        let what = format!("had a panic, a failed assertion or an uncaught exception{when}");
        let log = Some(quoted(&lines.join(" | "), LOG_CHARS_MAX));
        self.findings.push(Finding { index, time_ns, node, what, log });
    }

    /// The disk faults of a node that have begun, with the time at which each was healed.
    fn disk_faults_of(&self, node: &str) -> impl Iterator<Item = (&DiskFault, Option<u64>)> {
        let of_node = self.disk_faults.iter().filter(move |fault| fault.node == node);
        of_node.filter_map(|fault| Some((fault, *self.begun.get(&fault.id)?)))
    }

    /// Only the process that saw a disk error may stop after the disk is healed, so that happens
    /// at most once.
    fn excuse_death(&mut self, node: &str, time_ns: u64) -> bool {
        if self.disk_faults_of(node).any(|(it, healed_ns)| it.is_lasting || healed_ns.is_none()) {
            return true;
        }
        let is_recent = |ns: u64| time_ns <= ns + FAIL_STOP_WITHIN_NS;
        let recent = self.disk_faults_of(node).filter(|(_, ns)| ns.is_some_and(is_recent));
        let ids: Vec<u32> = recent.map(|(fault, _)| fault.id).collect();
        ids.into_iter().any(|id| self.late_stops.insert((id, node.to_owned())))
    }

    /// A node may also hang while it starts. One that answered later was only slow.
    fn add_nodes_that_stayed_down(&mut self, history: &History) {
        for (id, (index, nodes)) in std::mem::take(&mut self.unhealed) {
            let events = history.events();
            for node in nodes {
                let name = history.symbols.get(&node);
                let answers = |event: &Event| event.kind == EventType::Ok && event.node == name;
                // A node is restarted on a healed disk, so the fault that failed is no excuse.
                let excuses = |(fault, healed_ns): (&DiskFault, Option<u64>)| {
                    let is_in_force = healed_ns.is_none_or(|ns| events[index].time_ns <= ns);
                    fault.is_lasting || fault.id != id && is_in_force
                };
                let is_explained = self.unreachable.contains(&node)
                    || self.disk_faults_of(&node).any(excuses)
                    || self.findings.iter().any(|finding| finding.node == node);
                if !is_explained && !events[index..].iter().any(answers) {
                    let what = "did not become ready again after a fault".to_owned();
                    self.findings.push(Finding { index, node, what, ..Finding::default() });
                }
            }
        }
    }
}

fn evidence(history: &History, findings: &[Finding]) -> Option<OrderEvidence> {
    let first = findings.first()?;
    let mut sentence = format!("{} {}", quoted(&first.node, LINE_CHARS_MAX), first.what);
    if findings.len() > 1 {
        sentence += &format!(" (the first of {} crashes)", findings.len());
    }
    if let Some(log) = &first.log {
        sentence += &format!("; from its log: {log}");
    }
    let ops = findings.iter().take(FINDINGS_SHOWN_MAX).map(|finding| {
        let event = &history.events()[finding.index];
        EvidenceOp {
            invoke_index: finding.index,
            complete_index: Some(finding.index),
            process: Process::NEMESIS.to_string(),
            node: Some(quoted(&finding.node, LINE_CHARS_MAX)),
            f: history.text(event.f).to_owned(),
            text: finding.what.clone(),
            outcome: EventType::Info.as_str().to_owned(),
            invoke_ns: finding.time_ns.unwrap_or(event.time_ns),
            complete_ns: finding.time_ns.or(Some(event.time_ns)),
            note: finding.log.clone(),
        }
    });
    Some(OrderEvidence::of(None, ops.collect(), sentence))
}

#[cfg(test)]
mod tests {
    use super::{CONTACT_LOST, DiskFault, check};
    use crate::history::notes::{FaultNote, FaultStep, Note};
    use crate::test_history::Builder;
    use crate::verdict::Verdict;

    /// The verdict if a node dies at this time, around fault 1 from second 10 to 20.
    fn verdict(died_ms: u64, node: &str, how: &str, faults: &[DiskFault]) -> Verdict {
        verdict_after(Builder::default(), (died_ms, node, how), faults)
    }

    /// The same after these first events. The fault is on the node `db`.
    fn verdict_after(
        mut run: Builder,
        (died_ms, node, how): (u64, &str, &str),
        faults: &[DiskFault],
    ) -> Verdict {
        let mut times =
            [(10_000, Some(FaultStep::Asked)), (20_000, Some(FaultStep::Healed)), (died_ms, None)];
        times.sort_by_key(|(ms, _)| *ms);
        for (ms, step) in times {
            run.at_ms(ms);
            match step {
                Some(step) => {
                    let (fault, text) = ("kill-one".to_owned(), String::new());
                    let seen = serde_json::json!({"fault_action": {"nodes": ["db"]}});
                    run.note(&Note::Fault(FaultNote { id: 1, fault, step, text, seen }));
                }
                None => run.note(&Note::Died { node: node.to_owned(), how: how.to_owned() }),
            }
        }
        check("db", &run.history, faults).verdict
    }

    #[test]
    fn a_death_is_a_violation_with_its_status_and_log() {
        let how = "exit code 2\npanic: \u{1b}[31mnil map\nmain.go:7";
        let Verdict::Invalid { evidence } = verdict(15_000, "n2", how, &[]) else { panic!() };
        assert_eq!(
            evidence.sentence(),
            r"n2 died at 15.000 s: exit code 2; from its log: panic: \u{1b}[31mnil map | main.go:7"
        );
    }

    #[test]
    fn a_disk_fault_excuses_its_own_node_for_as_long_as_it_has_an_effect() {
        let transient = [DiskFault::transient(1, "n2".to_owned())];
        let lasting = [DiskFault::lasting(1, "n2".to_owned())];
        for (ms, node, faults, expected) in [
            (15_000, "n2", &transient, "valid"),
            (21_000, "n2", &transient, "valid"),
            (29_000, "n2", &transient, "invalid"),
            (29_000, "n2", &lasting, "valid"),
            (5000, "n2", &lasting, "invalid"),
            (15_000, "n1", &lasting, "invalid"),
        ] {
            assert_eq!(verdict(ms, node, "exit code 1", faults).word(), expected, "{ms} {node}");
        }
    }

    #[test]
    fn a_panic_is_a_violation_unless_its_node_had_a_disk_fault_at_that_time() {
        use crate::service::Record;
        for (node, second, expected) in [
            ("n2", 5, "invalid"),
            ("n2", 15, "valid"),
            ("n2", 29, "invalid"),
            ("n1", 15, "invalid"),
        ] {
            let mut run = Builder::default();
            for (ms, step) in [(10_000, FaultStep::Asked), (20_000, FaultStep::Healed)] {
                run.at_ms(ms);
                run.fault(1, step);
            }
            let (node, time_ns) = (node.to_owned(), Some(second * 1_000_000_000));
            let panic = super::LoggedPanic { node, time_ns, lines: Vec::new() };
            let event = panic.to_event(30_000_000_000, &mut run.history.symbols);
            run.history.push(event);
            let faults = [DiskFault::transient(1, "n2".to_owned())];
            assert_eq!(check("db", &run.history, &faults).verdict.word(), expected, "{panic:?}");
        }
    }

    #[test]
    fn a_node_has_to_start_again_after_a_disk_error() {
        let faults = [DiskFault::transient(1, "n2".to_owned())];
        let died = Note::Died { node: "n2".to_owned(), how: "exit code 1".to_owned() };
        let mut run = Builder::default();
        run.fault(1, FaultStep::Asked);
        run.fault(1, FaultStep::Healed);
        for expected in ["valid", "invalid"] {
            run.note(&died);
            assert_eq!(check("db", &run.history, &faults).verdict.word(), expected);
        }

        let mut run = Builder::default();
        run.fault(1, FaultStep::Asked);
        let (fault, text) = ("disk-errors".to_owned(), String::new());
        let seen = serde_json::json!({"not_serving": ["n2"]});
        run.note(&Note::Fault(FaultNote { id: 1, fault, step: FaultStep::HealFailed, text, seen }));
        assert_eq!(check("db", &run.history, &faults).verdict.word(), "invalid");
        let lasting = [DiskFault::lasting(1, "n2".to_owned())];
        assert_eq!(check("db", &run.history, &lasting).verdict, Verdict::Valid);
    }

    #[test]
    fn a_supervised_node_may_exit_only_around_a_fault_of_its_dependencies() {
        use crate::service::Record;
        for (died_ms, node, how, expected) in [
            (15_000, "worker", "exit code 1", "valid"),
            (25_000, "worker", "exit code 0", "valid"),
            (31_000, "worker", "exit code 1", "invalid"),
            (90_000, "worker", "exit code 0\nquitting", "invalid"),
            (5000, "worker", "exit code 0", "invalid"),
            (5000, "worker", "exit code 1", "invalid"),
            (15_000, "worker", "signal 11", "invalid"),
            (15_000, "worker", "exit code 139", "invalid"),
            (15_000, "db", "exit code 1", "invalid"),
            (15_000, "mailer", "exit code 1", "invalid"),
            (15_000, "silent", "exit code 1", "valid"),
        ] {
            let mut run = Builder::default();
            let supervised = serde_json::json!({
                "nodes": ["worker", "mailer", "silent"],
                "dependencies": {"worker": ["db"], "mailer": ["queue"]},
            });
            let supervised: super::Supervised = serde_json::from_value(supervised).unwrap();
            let event = supervised.to_event(0, &mut run.history.symbols);
            run.history.push(event);
            let verdict = verdict_after(run, (died_ms, node, how), &[]);
            assert_eq!(verdict.word(), expected, "{died_ms} {node} {how}");
        }
    }

    #[test]
    fn a_late_exit_is_excused_only_if_the_worker_has_ignored_requests_since_the_fault() {
        use crate::service::{Record, supervision::ACTIVITY_NOTE};
        let (busy, starting) = (Vec::from_iter(110..120), Vec::from_iter(92..102));
        // In seconds: the start of the process and its calls, and the requests of clients. Then the
        // calls of the next process, under one request per second.
        for (activity, requests, control, expected) in [
            (&[0, 15, 89][..], 25..28, &busy[..], "valid"),
            (&[0, 15, 89], 25..28, &[92, 110], "unknown"),
            (&[0, 15, 89], 25..28, &starting, "unknown"),
            (&[0, 15, 89], 25..26, &busy, "unknown"),
            (&[0, 15, 27], 25..28, &busy, "unknown"),
            (&[0, 15, 45], 60..70, &busy, "unknown"),
            (&[0, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30], 60..70, &busy, "invalid"),
            (&[22, 23], 60..70, &busy, "invalid"),
        ] {
            let (mut run, node) = (Builder::default(), "worker".to_owned());
            let supervised =
                super::Supervised { nodes: vec![node.clone()], dependencies: [].into() };
            let event = supervised.to_event(0, &mut run.history.symbols);
            run.history.push(event);
            for (ms, step) in [(10_000, FaultStep::Asked), (20_000, FaultStep::Healed)] {
                run.at_ms(ms);
                run.fault(1, step);
            }
            let live =
                |run: &mut Builder, requests: std::ops::Range<u64>, times: &[u64], end: u64| {
                    for second in requests {
                        run.at_ms(second * 1000);
                        run.ok("api", "write", 0, "1", "1");
                    }
                    run.at_ms(end * 1000);
                    let ages_ms = Vec::from_iter(times.iter().map(|second| (end - second) * 1000));
                    let place = format!("{ACTIVITY_NOTE}{ages_ms:?}");
                    run.note(&Note::Reached { node: node.clone(), place });
                };
            live(&mut run, requests, activity, 90);
            run.note(&Note::Died { node: node.clone(), how: "exit code 1".to_owned() });
            live(&mut run, 91..120, &[&[91], control].concat(), 120);
            assert_eq!(check("db", &run.history, &[]).verdict.word(), expected, "{activity:?}");
        }
    }

    #[test]
    fn a_lost_host_is_not_known_to_have_crashed() {
        assert_eq!(verdict(5000, "n1", &format!("{CONTACT_LOST}timed out"), &[]).word(), "unknown");
    }

    #[test]
    fn a_node_that_never_becomes_ready_again_is_a_violation_unless_it_answers() {
        let mut run = Builder::default();
        let (fault, text) = ("kill-one".to_owned(), String::new());
        let seen = serde_json::json!({"not_serving": ["n3"]});
        run.note(&Note::Fault(FaultNote { id: 1, fault, step: FaultStep::HealFailed, text, seen }));
        run.ok("n1", "read", 0, "null", "1");
        assert_eq!(check("db", &run.history, &[]).verdict.word(), "invalid");
        run.ok("n3", "read", 0, "null", "1");
        assert_eq!(check("db", &run.history, &[]).verdict, Verdict::Valid);
    }
}
