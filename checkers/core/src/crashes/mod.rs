//! Crashes: nodes that died without an injected cause, did not start again, or logged a panic or
//! what the user listed as fatal.

mod incidents;
mod log_text;
mod rules;

pub use crate::history::model::{LOG_GAP_NOTE, LOG_MATCH_NOTE};
pub use log_text::reports_hang_up;
pub use {
    incidents::{Incident, incidents, watched_until_ns},
    rules::{FailureKind, RULES, Rule, Ruling},
};

use crate::history::model::{Effect, FaultSpan, RunModel, Undo};
use crate::history::{EventType, History, Process};
use crate::reason::Reason;
use crate::service::Record;
use crate::verdict::{Evidence, EvidenceOp, Judgement, OrderEvidence, Verdict};
use crate::words::{quoted, seconds};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const FINDINGS_SHOWN_MAX: usize = 5;

/// The most that is quoted of an exit status or a log line, and of a log, in characters.
const LINE_CHARS_MAX: usize = 200;
const LOG_CHARS_MAX: usize = 2000;

/// A fault of a node's disk, which the node may answer by stopping.
#[derive(Clone, Debug)]
pub struct DiskFault {
    id: u32,
    node: String,
    effect: DiskEffect,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DiskEffect {
    /// It explains a slow start, but no exit.
    Delay,
    Errors,
    Damage,
}

impl DiskFault {
    /// The fault with this id, which ends when it is healed: errors, or a full disk.
    pub fn transient(id: u32, node: String) -> Self {
        Self { id, node, effect: DiskEffect::Errors }
    }

    /// The fault with this id, which only slows the disk down.
    pub fn delay(id: u32, node: String) -> Self {
        Self { id, node, effect: DiskEffect::Delay }
    }

    fn is_lasting(&self) -> bool {
        self.effect == DiskEffect::Damage
    }

    /// The fault with this id, which destroys data: the node may never start again.
    pub fn lasting(id: u32, node: String) -> Self {
        Self { id, node, effect: DiskEffect::Damage }
    }

    /// Nothing unless it was injected on this node.
    fn span_on<'a>(&self, node: &str, model: &'a RunModel) -> Option<&'a FaultSpan> {
        model.fault(self.id).filter(|it| self.node == node && it.effect != Effect::Skipped)
    }
}

/// A panic, a failed assertion or a sanitizer's error in the log of a node, or a child's crash.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LoggedPanic {
    pub node: String,
    /// Nothing if the log has no times.
    pub time_ns: Option<u64>,
    pub lines: Vec<String>,
    /// Earlier releases did not record it.
    pub kind: Option<FailureKind>,
}

impl Record for LoggedPanic {
    const NAME: &str = "panic";
}

/// The user has declared that a node exits on purpose when it finds the clocks too far apart.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StopsOnSkew {}

impl Record for StopsOnSkew {
    const NAME: &str = "stops-on-skew";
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
    let incidents = incidents(history, disk_faults);
    let findings = findings(history, &incidents, disk_faults);
    let verdict = match evidence(history, &findings) {
        Some(evidence) => Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) },
        None => Verdict::unless(doubt(history.model(), &incidents)),
    };
    let stops = incidents.iter().filter(|it| it.has_faulty_disk && it.ruling < Ruling::Warning);
    let figures = vec![
        ("crashes".to_owned(), findings.len().to_string()),
        ("stops under disk faults".to_owned(), stops.count().to_string()),
    ];
    let (checker, claim) = ("crashes".to_owned(), format!("the nodes of {target} do not crash"));
    Judgement::new(checker, claim, verdict, figures)
}

/// The evidence of each crash by itself. That of [`check`] has only the first few.
pub fn each(history: &History, disk_faults: &[DiskFault]) -> Vec<OrderEvidence> {
    let findings = findings(history, &incidents(history, disk_faults), disk_faults);
    findings.chunks(1).filter_map(|finding| evidence(history, finding)).collect()
}

fn doubt(model: &RunModel, incidents: &[Incident<'_>]) -> Option<(Reason, String)> {
    if let Some(node) = model.log_gaps.last() {
        let node = quoted(node, LINE_CHARS_MAX);
        let why = format!(
            "part of the log of {node} could not be searched for log patterns, because the log was \
             too large, rotated or unavailable; see the lines with `[tribunal:` in it, and repeat the run"
        );
        return Some((Reason::LogIncomplete, why));
    }
    let exits = |reason| {
        incidents
            .iter()
            .filter(move |it| it.ruling == Ruling::Doubt(reason))
            .filter_map(|it| it.exit)
    };
    if let Some(exit) = exits(Reason::EnvironmentLimit).next() {
        let death = quoted(&format!("{} died: {}", exit.node, exit.death), LINE_CHARS_MAX);
        let why = format!(
            "{death}; the tracer may have caused that, so read the node's log, and repeat the run \
             without slow functions, call events and --coverage"
        );
        return Some((Reason::EnvironmentLimit, why));
    }
    let mut nodes =
        BTreeSet::from_iter(failed_restarts(model).flat_map(|it| it.not_serving.clone()));
    let reason = if nodes.is_empty() { Reason::ContactLost } else { Reason::RestartFailed };
    nodes.extend(exits(Reason::ContactLost).map(|it| it.node.clone()));
    nodes.first()?;
    let nodes = quoted(&Vec::from_iter(nodes).join(", "), LINE_CHARS_MAX);
    let advice = "check the host, and run `tribunal heal`";
    Some((reason, format!("contact was lost with the host of {nodes} ({advice})")))
}

/// The operator's command may be mistyped, so these say nothing about their nodes.
fn failed_restarts(model: &RunModel) -> impl Iterator<Item = &Undo> {
    let undos = model.faults.iter().flat_map(|fault| &fault.undos);
    undos.filter(|undo| !undo.is_healed && undo.has_restart_command_failed)
}

fn findings(
    history: &History,
    incidents: &[Incident<'_>],
    disk_faults: &[DiskFault],
) -> Vec<Finding> {
    let model = history.model();
    let violations = || incidents.iter().filter(|it| it.ruling == Ruling::Violation);
    let mut findings = Vec::from_iter(violations().filter(|it| it.exit.is_some()).map(Finding::of));
    for (at, node, line) in &model.log_matches {
        let what =
            format!("logged a line that matches a log pattern: {}", quoted(line, LINE_CHARS_MAX));
        findings.push(Finding { index: at.index, node: node.clone(), what, ..Finding::default() });
    }
    findings.extend(violations().filter(|it| it.exit.is_none()).map(Finding::of));
    for (id, undo) in model.faults_by_id().filter_map(|it| Some((it.id, it.failed_undo()?))) {
        for node in &undo.not_serving {
            // A node is restarted on a healed disk, so the fault that failed is no excuse.
            let excuses = |disk: &DiskFault| {
                disk.span_on(node, model).is_some_and(|span| {
                    disk.is_lasting()
                        || disk.id != id
                            && span.ended.is_none_or(|at| undo.at.time_ns <= at.time_ns)
                })
            };
            let is_explained = disk_faults.iter().any(excuses)
                || failed_restarts(model).any(|it| it.not_serving.contains(node))
                || incidents
                    .iter()
                    .any(|it| it.node == *node && it.ruling == Ruling::Doubt(Reason::ContactLost))
                || findings.iter().any(|it| it.node == *node);
            // One that answered later was only slow.
            if !is_explained && history.last_success_on(node) < Some(undo.at.index) {
                let (node, what) =
                    (node.clone(), "did not become ready again after a fault".into());
                findings.push(Finding { index: undo.at.index, node, what, ..Finding::default() });
            }
        }
    }
    findings
}

impl Finding {
    fn of(Incident { index, time_ns, node, exit, log, is_child_exit, .. }: &Incident<'_>) -> Self {
        let when = time_ns.map_or_default(|ns| format!(" at {}", seconds(ns)));
        let what = match exit {
            Some(exit) => {
                format!("died{when}: {}", quoted(&exit.death.to_string(), LINE_CHARS_MAX))
            }
            None if *is_child_exit => {
                let exit = quoted(&log.concat(), LINE_CHARS_MAX);
                format!("is in a crash loop{when}: {exit} (if by design, use ignore-panic)")
            }
            None => format!("reported a failure{when}"),
        };
        let lines = Vec::from_iter(log.iter().map(|line| quoted(line, LINE_CHARS_MAX)));
        let log =
            (!log.is_empty() && !is_child_exit).then(|| quoted(&lines.join(" | "), LOG_CHARS_MAX));
        Self { index: *index, time_ns: *time_ns, node: node.clone(), what, log }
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
    use super::{DiskFault, LoggedPanic, Ruling, check};
    use crate::history::format_1::parse_death;
    use crate::history::model::Death;
    use crate::history::notes::{FaultNote, FaultStep, Note};
    use crate::service::supervision::Supervised;
    use crate::test_history::Builder;
    use crate::verdict::Verdict;
    use serde_json::json;

    /// The verdict if a node dies at this time, around fault 1 from second 10 to 20.
    fn verdict(died_ms: u64, node: &str, how: &str, faults: &[DiskFault]) -> Verdict {
        let mut run = Builder::default();
        let mut times =
            [(10_000, Some(FaultStep::Asked)), (20_000, Some(FaultStep::Healed)), (died_ms, None)];
        times.sort_by_key(|(ms, _)| *ms);
        for (ms, step) in times {
            run.at_ms(ms);
            match step {
                Some(step) => {
                    let (fault, text) = ("kill-one".to_owned(), String::new());
                    let seen = json!({"fault_action": {"nodes": ["db"]}});
                    run.note(&Note::Fault(FaultNote { id: 1, fault, step, text, seen }));
                }
                None => run.note(&Note::Died { node: node.to_owned(), death: parse_death(how) }),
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
    fn only_a_recent_fault_explains_a_kill_by_a_probe() {
        for (ms, signal, expected) in [
            (5000, 9, "invalid"),
            (15_000, 9, "valid"),
            (15_000, 11, "invalid"),
            (44_000, 9, "valid"),
            (46_000, 9, "invalid"),
        ] {
            let how =
                format!("signal {signal}, after its liveness probe had failed for up to 10 s");
            assert_eq!(verdict(ms, "n2", &how, &[]).word(), expected, "{ms}: {how}");
        }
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
    fn a_delay_excuses_no_exit_and_an_io_error_only_a_deliberate_one() {
        let [delay, errors, damage] = [DiskFault::delay, DiskFault::transient, DiskFault::lasting]
            .map(|fault| [fault(1, "n2".to_owned())]);
        for (how, expected) in [
            ("exit code 1", ["invalid", "valid", "valid"]),
            ("signal 6", ["invalid", "valid", "valid"]),
            ("signal 7", ["invalid", "valid", "valid"]),
            ("signal 11", ["invalid", "invalid", "valid"]),
        ] {
            let verdicts =
                [&delay, &errors, &damage].map(|it| verdict(15_000, "n2", how, it).word());
            assert_eq!(verdicts, expected, "{how}");
        }
    }

    #[test]
    fn a_child_that_keeps_failing_after_the_faults_is_watched_until_it_is_a_crash_loop() {
        use crate::service::Record;
        let mut run = Builder::default();
        run.fault(1, FaultStep::Asked);
        run.fault(1, FaultStep::Healed);
        for (second, watched_until_s, expected) in [
            (2, 7, "valid"),
            (10, 22, "valid"),
            (18, 30, "valid"),
            (26, 38, "valid"),
            (34, 0, "invalid"),
        ] {
            let time_ns = second * 1_000_000_000 - 1;
            let failure = LoggedPanic {
                node: "n1".to_owned(),
                time_ns: Some(time_ns),
                lines: vec!["the child process db exited with code 1".to_owned()],
                kind: Some(super::FailureKind::ChildFailed),
            };
            let event = failure.to_event(time_ns, &mut run.history.symbols);
            run.history.push(event);
            let until_s = super::watched_until_ns(&run.history).div_ceil(1_000_000_000);
            let verdict = check("db", &run.history, &[]).verdict.word();
            assert_eq!((until_s, verdict), (watched_until_s, expected), "{second}");
        }
    }

    #[test]
    fn a_worker_may_keep_exiting_only_while_its_system_comes_back() {
        for (is_serving, last_exit_s, expected) in
            [(false, 18, "valid"), (true, 18, "invalid"), (false, 40, "invalid")]
        {
            let mut run = Builder::default();
            run.record(&Supervised { nodes: ["worker".to_owned()].into(), ..Default::default() });
            run.fault(1, FaultStep::Asked);
            run.fault(1, FaultStep::Healed);
            for second in 1..=last_exit_s {
                run.at_ms(second * 1000);
                match is_serving {
                    true => run.ok("db", "read", 0, "null", "1"),
                    false => run.refuse("db", "read", "answered 503"),
                }
                run.note(&Note::Died { node: "worker".to_owned(), death: Death::with_code(1) });
            }
            assert_eq!(check("db", &run.history, &[]).verdict.word(), expected, "{last_exit_s}");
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
            let panic = LoggedPanic { node, time_ns, lines: Vec::new(), kind: None };
            let event = panic.to_event(30_000_000_000, &mut run.history.symbols);
            run.history.push(event);
            let faults = [DiskFault::transient(1, "n2".to_owned())];
            assert_eq!(check("db", &run.history, &faults).verdict.word(), expected, "{panic:?}");
        }
    }

    #[test]
    fn a_node_has_to_start_again_after_a_disk_error() {
        let faults = [DiskFault::transient(1, "n2".to_owned())];
        let died = Note::Died { node: "n2".to_owned(), death: Death::with_code(1) };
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
        let seen = json!({"not_serving": ["n2"]});
        run.note(&Note::Fault(FaultNote { id: 1, fault, step: FaultStep::HealFailed, text, seen }));
        assert_eq!(check("db", &run.history, &faults).verdict.word(), "invalid");
        let lasting = [DiskFault::lasting(1, "n2".to_owned())];
        assert_eq!(check("db", &run.history, &lasting).verdict, Verdict::Valid);
    }

    /// What follows from a failure of a node at these seconds. `db` has a fault from 10 s to 20 s.
    fn ruling(node: &str, seconds: &[u64], what: &str) -> &'static str {
        let mut run = Builder::default();
        let supervised = json!({"nodes": ["worker", "mailer", "silent"],
                                "dependencies": {"worker": ["db"], "mailer": ["queue"]}});
        run.record(&serde_json::from_value::<Supervised>(supervised).unwrap());
        for second in 0..100 {
            run.at_ms(second * 1000);
            if let 10 | 20 = second {
                let step = if second == 10 { FaultStep::Asked } else { FaultStep::Healed };
                let (fault, text) = Default::default();
                let seen = json!({"fault_action": {"nodes": ["db"]}});
                run.note(&Note::Fault(FaultNote { id: 1, fault, step, text, seen }));
            }
            for what in what.split(", ").filter(|_| seconds.contains(&second)) {
                let (node, time_ns) = (node.to_owned(), Some(second * 1_000_000_000));
                match serde_json::from_value(what.into()) {
                    Ok(kind) => run.record(&LoggedPanic { node, time_ns, lines: vec![], kind }),
                    Err(_) if what == "leaving" => {
                        run.note(&Note::Reached { node, place: "outside the cluster".into() });
                    }
                    Err(_) => run.note(&Note::Died { node, death: parse_death(what) }),
                }
            }
        }
        match super::incidents(&run.history, &[]).iter().map(|it| it.ruling).max().unwrap() {
            Ruling::Note(_) => "note",
            Ruling::Warning => "warning",
            _ => check("db", &run.history, &[]).word(),
        }
    }

    #[test]
    fn exits_and_logged_failures_follow_the_table() {
        for (node, seconds, what, expected) in [
            ("worker", &[15, 25][..], "exit code 1", "note"),
            ("worker", &[5, 40, 41, 42], "exit code 0\nquitting", "note"),
            ("worker", &[5], "exit code 1", "invalid"),
            ("worker", &[25, 31, 90], "exit code 1", "warning"),
            ("worker", &[31, 33, 35], "exit code 1", "invalid"),
            ("worker", &[15], "signal 9", "invalid"),
            ("worker", &[15], "uncaught", "note"),
            ("worker", &[5, 40, 41, 42], "uncaught", "warning"),
            ("worker", &[15], "assertion, exit code 1", "invalid"),
            ("worker", &[15], "sanitizer", "invalid"),
            ("worker", &[15], "child-crashed", "invalid"),
            ("worker", &[15], "child-aborted", "warning"),
            ("worker", &[40], "child-aborted", "invalid"),
            ("mailer", &[15, 16, 17], "exit code 1", "warning"),
            ("silent", &[15], "exit code 1", "note"),
            ("db", &[15], "exit code 0", "invalid"),
            ("db", &[15], "uncaught", "invalid"),
            ("db", &[15], "in-request", "warning"),
            ("db", &[15], "leaving, exit code 1", "note"),
            ("db", &[15], "leaving, exit code 1, exit code 1", "invalid"),
            ("db", &[15], "leaving, exit code 101", "invalid"),
            ("db", &[15], "leaving, signal 11", "invalid"),
        ] {
            assert_eq!(ruling(node, seconds, what), expected, "{node} {seconds:?} {what}");
        }
    }

    #[test]
    fn a_wrapping_shell_changes_no_ruling() {
        for (node, before) in [("worker", ""), ("db", ""), ("db", "leaving, ")] {
            for signal in 1..32 {
                let statuses = [format!("signal {signal}"), format!("exit code {}", 128 + signal)];
                let [direct, wrapped] =
                    statuses.map(|it| ruling(node, &[15], &format!("{before}{it}")));
                assert_eq!(direct, wrapped, "{node} {before}{signal}");
            }
        }
    }

    #[test]
    fn a_lost_host_is_not_known_to_have_crashed() {
        assert_eq!(verdict(5000, "n1", "contact lost: timed out", &[]).word(), "unknown");
    }

    #[test]
    fn a_node_that_never_becomes_ready_again_is_a_violation_unless_it_answers() {
        let mut run = Builder::default();
        let (fault, text) = ("kill-one".to_owned(), String::new());
        let seen = json!({"not_serving": ["n3"]});
        run.note(&Note::Fault(FaultNote { id: 1, fault, step: FaultStep::HealFailed, text, seen }));
        run.ok("n1", "read", 0, "null", "1");
        assert_eq!(check("db", &run.history, &[]).verdict.word(), "invalid");
        run.ok("n3", "read", 0, "null", "1");
        assert_eq!(check("db", &run.history, &[]).verdict, Verdict::Valid);
    }
}
