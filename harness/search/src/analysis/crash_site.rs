//! Where a node has failed, from its log: the message, and the top of the stack.

use checkers_core::crashes::reports_hang_up;
use harness_config::checks::Checks;
use harness_run::verdict::crash_reports::{CrashReport, Located, ReportReader};
use harness_run::verdict::node_logs::logs_of;
use harness_run::verdict::report_page::StoredContext;
use harness_store::RunDir;
use regex::{Captures, Regex};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::ops::RangeInclusive;
use std::sync::LazyLock;
use targets_core::events::{mask_line, mask_message, mask_path};
use targets_core::links::NodeId;
use targets_core::secrets::mask_credentials;
use targets_linux::cluster::without_stamp;

const LOG_BYTES_MAX: u64 = 16 << 20;

/// These bound the file of a finding, whatever a node logs.
pub(super) const FINAL_LINES_MAX: usize = 20;
const MESSAGE_BYTES_MAX: usize = 8192;
const CHAINED_REPORTS_MAX: usize = 8;

/// So many lines at the start of a dump say why it was printed.
const DUMP_HEAD_LINES: usize = 3;

/// Words of the line in which a program says why it ends, the most telling first.
const FATAL_WORDS: [&str; 4] = ["panic", "fatal", "assert", "abort"];
const ERROR_WORDS: [&str; 6] = ["exception", "corrupt", "error", "unable", "cannot", "failed"];

/// The directories of a source file with a line number. Masking would drop its name with them.
static SOURCE_DIRECTORIES: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(^| )/\S*/([\w-]+\.\w+:\d)").expect("it is valid"));

static ABSOLUTE_PATH: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"(^|[ "'=(\[])/[^ "'),\]]*/([\w.+-]+)"#).expect("it is valid"));

/// The output of one node. Unreadable logs give a crash another signature, so it counts as new.
#[derive(Default)]
pub(crate) struct NodeLog {
    lines: Vec<String>,
    /// Of each line, since the start of the run.
    times_ns: Vec<Option<u64>>,
    reports: Vec<Located<usize>>,
    /// The messages of the time in which the run was still passing.
    usual_messages: BTreeSet<String>,
    /// The same as earlier releases masked them; nothing without times.
    usual: Option<BTreeSet<String>>,
}

impl NodeLog {
    pub(crate) fn read(run: &RunDir, node: NodeId, passing_until_ns: u64) -> Self {
        let mut bytes = Vec::new();
        for log in logs_of(&run.file("nodes"), node) {
            let _ = File::open(log).and_then(|it| it.take(LOG_BYTES_MAX).read_to_end(&mut bytes));
        }
        let origin_us = StoredContext::read(run).map(|it| it.origin_unix_us);
        Self::parse(&String::from_utf8_lossy(&bytes), origin_us, passing_until_ns)
    }

    fn parse(text: &str, origin_us: Option<i64>, passing_until_ns: u64) -> Self {
        let mut log = Self::default();
        for line in text.lines() {
            let (stamp, line) = line.split_at(line.len() - without_stamp(line.as_bytes()).len());
            let time = stamp.trim_end().parse::<jiff::Timestamp>().ok();
            let time_ns = time.zip(origin_us).map(|(time, origin_us)| {
                time.as_microsecond().saturating_sub(origin_us).saturating_mul(1000)
            });
            if let Some(is_passing) = time_ns.map(|ns| ns < passing_until_ns.cast_signed()) {
                log.usual.get_or_insert_default().extend(is_passing.then(|| mask_line(line)));
                log.usual_messages.extend(is_passing.then(|| message_of(line)));
            }
            log.times_ns.push(time_ns.and_then(|ns| ns.try_into().ok()));
            log.lines.push(line.to_owned());
        }
        log.reports = ReportReader::read(log.lines.iter().map(String::as_bytes).enumerate());
        log
    }

    fn positions_of(&self, quoted: &str) -> Vec<usize> {
        // A quote may have an abbreviated directory, or a masked secret.
        let is_quoted = |line: &str| {
            let mut parts = quoted.split("/...").flat_map(|it| it.split("***"));
            let rest = line.trim_start().strip_prefix(parts.next()?)?;
            parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)).map(drop)
        };
        (0..self.lines.len()).filter(|at| is_quoted(&self.lines[*at]).is_some()).collect()
    }

    /// Whether the node has also logged a line without failing, which it did so many times.
    pub(crate) fn is_usual(&self, quoted: &str, failures: usize) -> bool {
        match &self.usual {
            Some(usual) => usual.contains(&mask_line(quoted)),
            None => self.positions_of(quoted).len() > failures,
        }
    }

    /// The position of a quoted line, which so many later failures have too.
    pub(crate) fn position_of(&self, quoted: &str, later_failures: usize) -> Option<usize> {
        let positions = self.positions_of(quoted);
        positions.get(positions.len().saturating_sub(later_failures + 1)).copied()
    }

    pub(crate) fn time_ns(&self, position: usize) -> Option<u64> {
        self.times_ns[position]
    }

    /// The report with such a line.
    pub(crate) fn report_with(&self, quoted: &str, later_failures: usize) -> Option<&CrashReport> {
        let at = &self.position_of(quoted, later_failures)?;
        self.reports.iter().find(|([first, last], _)| (first..=last).contains(&at)).map(|it| &it.1)
    }

    /// The first report of a failure in this time. Later ones may only follow from it, as when a
    /// destructor finds a poisoned lock.
    /// A report that the checks tolerate would give unrelated crashes one signature.
    pub(crate) fn first_failure_in(
        &self,
        span_ns: &RangeInclusive<u64>,
        checks: &Checks,
    ) -> Option<&CrashReport> {
        let is_failure = |it: &&CrashReport| {
            it.kind.is_some() && !checks.ignores_report(&it.lines) && !reports_hang_up(&it.lines)
        };
        let is_in_span = |at: usize| self.times_ns[at].is_some_and(|ns| span_ns.contains(&ns));
        let reports = self.reports.iter().filter(|([first, _], _)| is_in_span(*first));
        reports.map(|it| &it.1).find(is_failure)
    }

    /// The messages of one of its reports and of the exceptions that are chained to it, without
    /// what differs between occurrences of one bug.
    pub(crate) fn name_of(&self, report: &CrashReport) -> String {
        let mut chains = self.reports.chunk_by(|_, next| next.1.continues_chain);
        let is_own = |it: &Located<usize>| std::ptr::eq(&raw const it.1, report);
        let chain = chains.find(|chain| chain.iter().any(is_own)).unwrap_or_default();
        let parts = chain.iter().take(CHAINED_REPORTS_MAX).flat_map(|located @ (_, it)| {
            let site = it.frames.first().filter(|_| !is_own(located));
            it.message.iter().chain(&it.cause).chain(site)
        });
        Vec::from_iter(parts.map(|it| message_of(it)).filter(|it| !it.is_empty())).join(": ")
    }

    pub(crate) fn dump_head(&self, position: usize) -> Vec<String> {
        let messages = self.lines[position..].iter().map(|it| message_of(it));
        messages.filter(|it| !it.is_empty()).take(DUMP_HEAD_LINES).collect()
    }

    pub(crate) fn into_usual_messages(self) -> BTreeSet<String> {
        self.usual_messages
    }

    /// The unusual messages of this time, and of the lines that an exit quotes, each with its
    /// position. A log without times has only the latter.
    pub(crate) fn final_messages(
        &self,
        span_ns: &RangeInclusive<u64>,
        quoted: &[(&str, Option<usize>)],
    ) -> Vec<String> {
        let timed = self.lines.iter().zip(&self.times_ns);
        let recent = timed.filter(|(_, ns)| ns.is_some_and(|ns| span_ns.contains(&ns)));
        let uncut = quoted.iter().map(|(line, at)| at.map_or(*line, |at| &self.lines[at]));
        let mut seen = BTreeSet::new();
        let mut unusual = |line: &str| {
            Some(message_of(line)).filter(|it| {
                !it.is_empty() && !self.usual_messages.contains(it) && seen.insert(it.clone())
            })
        };
        let mut messages =
            Vec::from_iter(recent.rev().filter_map(|it| unusual(it.0)).take(FINAL_LINES_MAX));
        messages.extend(uncut.rev().filter_map(unusual));
        messages.reverse();
        messages
    }
}

/// Without what differs between runs. Of a JSON record, only the message and its error count.
fn message_of(line: &str) -> String {
    let line = anstream::adapter::strip_str(line).to_string();
    let record = serde_json::from_str::<serde_json::Value>(&line).unwrap_or_default();
    let field = |names: [&str; 2]| names.iter().find_map(|name| record.get(name));
    let text = match (field(["message", "msg"]), field(["error", "err"])) {
        (Some(message), Some(error)) => format!("{message}: {error}").replace('"', ""),
        (Some(message), None) => message.to_string(),
        (None, _) => line,
    };
    let text = &text[..text.floor_char_boundary(MESSAGE_BYTES_MAX)];
    let file_name = |path: &Captures<'_>| format!("{}{}", &path[1], mask_path(&path[2]));
    let text = SOURCE_DIRECTORIES.replace_all(text, "$1$2");
    mask_message(&ABSOLUTE_PATH.replace_all(&mask_credentials(&text), file_name))
}

fn mask(line: &str) -> String {
    mask_line(&SOURCE_DIRECTORIES.replace_all(line, "$1$2"))
}

/// The line of an excerpt that says why a program ends, and its masked message. It is the title
/// of a crash without a report, and identifies crashes in the known findings of earlier releases.
/// A program that a signal has ended did not get to log an ordinary error about that.
pub(crate) fn message<'a>(lines: &[&'a str], was_signalled: bool) -> Option<(&'a str, String)> {
    let mut words = FATAL_WORDS.iter().chain(ERROR_WORDS.iter().filter(|_| !was_signalled));
    let with = |word| lines.iter().position(|line| line.to_ascii_lowercase().contains(word));
    let (first, rest) = lines[words.find_map(with)?..].split_first()?;
    // Rust prints the message after the place, and Python after the statement.
    let continues =
        first.ends_with(':') || first.starts_with("assert ") || first.starts_with("raise ");
    let second = rest.iter().map(|it| mask(it)).find(|it| continues && !it.is_empty());
    Some((first, Vec::from_iter([mask(first)].into_iter().chain(second)).join(": ")))
}

#[cfg(test)]
mod tests {
    use super::{NodeLog, message};

    #[test]
    fn a_message_has_its_file_and_its_second_line() {
        for (log, expected) in [
            ("panicked at /ci/src/log.rs:7:1: | no term 5 | note", "panicked at log.rs: no term"),
            ("raise OSError(why) | ^^^ | OSError: gap", "raise OSError(why: OSError: gap"),
            ("panic: cannot open /run/x/db now | main.go:7", "panic: cannot open * now"),
        ] {
            assert_eq!(message(&Vec::from_iter(log.split(" | ")), false).unwrap().1, expected);
        }
        assert_eq!(message(&["connection error"], true), None);
    }

    #[test]
    fn the_top_frames_are_those_of_the_program() {
        for (quoted, log, frames) in [
            (
                "panic: nil",
                "panic: nil\n[signal SIGSEGV]\n\ngoroutine 7 [running]:\npanic({0x1})\n\t/p.go:1\nx.io/zap.(*Logger).Panic(0x1)\n\t/l.go:2\nx.io/db.(*Log).cut(0x0, {0x2})\n\t/d.go:9\nmain.run(...)\n\t/m.go:3\nmain.main()",
                "db.(*Log).cut main.run",
            ),
            (
                "Exception",
                "Exception\n\tat java.base/java.util.List.get(L.java:1)\n\tat db.Log.cut(Log.java:7)",
                "db.Log.cut",
            ),
            (
                "KeyError",
                "Traceback (most recent call last):\n  File \"/a/db.py\", line 1, in run\n    cut()\n  File \"/a/db.py\", line 2, in cut\n    x\n  File \"/usr/lib/python3/os.py\", line 3, in get\nKeyError",
                "db.py:cut db.py:run",
            ),
            (
                "thread 'a' panicked at src/db.rs:7:1:",
                "thread 'a' panicked at src/db.rs:7:1:\nnone",
                "db.rs:7",
            ),
            (
                "thread 'a' panicked at src/db.rs:7:1:",
                "thread 'a' panicked at src/db.rs:7:1:\nnone\nstack backtrace:\n   0: core::option::unwrap_failed\n      at x.rs:1\n   1: db::cut",
                "db::cut",
            ),
        ] {
            assert_eq!(
                NodeLog::parse(log, None, 0).report_with(quoted, 0).unwrap().frames.join(" "),
                frames
            );
        }
    }

    #[test]
    fn the_name_of_a_report_has_its_whole_message_and_its_cause() {
        let traceback = "Traceback (most recent call last):\n  File \"a.py\", line 1, in f\n";
        for log in [
            format!("panic: failed {}CAUSE", "word ".repeat(60)),
            "Error: failed\n\tat A.b(A.java:1)\nCaused by: CAUSE\n\tat A.c(A.java:2)".into(),
            "Error: failed\n    at f (/a.js:1:2) {\n  [cause]: Error: CAUSE\n}".into(),
            "thread 'a' panicked at a.rs:1:1:\nfailed\n\nCaused by:\n    CAUSE\nnote: x".into(),
            format!(
                "{traceback}KeyError: CAUSE\n\nThe above exception was the direct cause of the \
                 following exception:\n\n{traceback}OSError: failed"
            ),
        ] {
            let quoted = log.lines().find(|it| it.contains("failed")).unwrap();
            let log =
                NodeLog::parse(&format!("panic: other\nmain.f()\n{log}\npanic: other"), None, 0);
            let name = log.name_of(log.report_with(quoted, 0).unwrap());
            assert!(name.contains("CAUSE") && !name.contains("other"), "{name}");
        }
    }

    #[test]
    fn the_first_failure_of_a_span_is_not_an_earlier_or_a_later_one() {
        let panics = [(1, "old"), (5, "first"), (5, "in a destructor")].map(|(second, message)| {
            let stamp = format!("1970-01-01T00:00:0{second}.000000Z");
            format!("{stamp} thread 'a' panicked at a.rs:1:1:\n{stamp} {message}\n")
        });
        let log = NodeLog::parse(&panics.concat(), Some(0), 0);
        for (ignored, expected) in [("other", "first"), ("first", "destructor")] {
            let setting = format!("ignore-panic={ignored}").parse().unwrap();
            let checks = super::Checks::new(&[setting], true).unwrap();
            let report = log.first_failure_in(&(4_000_000_000..=6_000_000_000), &checks).unwrap();
            assert!(log.name_of(report).ends_with(expected), "{report:?}");
        }
    }

    #[test]
    fn a_line_that_a_passing_node_logs_is_usual() {
        let text = "1970-01-01T00:00:01.000000Z error 1\n1970-01-01T00:00:03.000000Z error 1\n\
                    1970-01-01T00:00:03.000000Z bad log";
        for log in [NodeLog::parse(text, Some(0), 2_000_000_000), NodeLog::parse(text, None, 0)] {
            assert!(log.is_usual("error 1", 1) && !log.is_usual("bad log", 1));
        }
    }

    #[test]
    fn the_final_messages_are_whole_in_any_language_and_format() {
        let padding = "word ".repeat(60);
        for (lines, expected) in [
            ("stale lock 7|ready|a|b|Fatal error", "stale lock|a|b|Fatal error".to_owned()),
            ("журнал 7 повреждён|日志损坏", "журнал * повреждён|日志损坏".to_owned()),
            ("bad /run/7/wal-12.log: crc|bad '/x/db'", "bad wal-*.log: crc|bad 'db".to_owned()),
            (&*format!("{padding}gap"), format!("{padding}gap")),
            (&*format!(r#"{{"a":"{padding}","message":"gap"}}"#), "gap".to_owned()),
            (r#"{"level":"fatal","msg":"open","error":"bad crc"}"#, "open: bad crc".to_owned()),
        ] {
            let timed = [(1, "ready"), (3, "long ago")].into_iter();
            let timed = timed.chain(lines.split('|').map(|line| (5, line)));
            let text = timed.map(|(s, line)| format!("1970-01-01T00:00:0{s}.000000Z {line}\n"));
            let log = NodeLog::parse(&String::from_iter(text), Some(0), 2_000_000_000);
            assert_eq!(log.final_messages(&(4_000_000_000..=u64::MAX), &[]).join("|"), expected);
        }
    }

    proptest::proptest! {
        #[test]
        fn any_log_can_be_searched(text in "(panic|é|\n| |\tat |1: |a\\.b|\\(|\\)|Traceback){0,40}") {
            let log = NodeLog::parse(&text, Some(0), 0);
            let mut reports = text.lines().filter_map(|line| log.report_with(line, 1));
            assert!(reports.all(|it| it.frames.len() <= 2));
        }
    }
}
