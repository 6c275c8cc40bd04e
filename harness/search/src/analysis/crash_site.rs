//! Where a node has failed, from its log: the message, and the top of the stack.

use harness_run::verdict::crash_reports::{CrashReport, Located, ReportReader};
use harness_run::verdict::node_logs::logs_of;
use harness_run::verdict::report_page::StoredContext;
use harness_store::RunDir;
use regex::Regex;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::sync::LazyLock;
use targets_core::events::mask_line;
use targets_core::links::NodeId;
use targets_linux::cluster::without_stamp;

const LOG_BYTES_MAX: u64 = 16 << 20;

/// Words of the line in which a program says why it ends, the most telling first.
const FATAL_WORDS: [&str; 4] = ["panic", "fatal", "assert", "abort"];
const ERROR_WORDS: [&str; 6] = ["exception", "corrupt", "error", "unable", "cannot", "failed"];

/// The directories of a source file with a line number. Masking would drop its name with them.
static SOURCE_DIRECTORIES: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(^| )/\S*/([\w-]+\.\w+:\d)").expect("it is valid"));

/// The output of one node. Unreadable logs give a crash another signature, so it counts as new.
#[derive(Default)]
pub(crate) struct NodeLog {
    lines: Vec<String>,
    reports: Vec<Located<usize>>,
    /// The masked lines of the time in which the run was still passing; nothing without times.
    usual: Option<BTreeSet<String>>,
}

impl NodeLog {
    pub(crate) fn read(run: &RunDir, node: NodeId, passing_until_ns: u64) -> Self {
        let mut bytes = Vec::new();
        for log in logs_of(&run.file("nodes"), node) {
            let _ = File::open(log).and_then(|it| it.take(LOG_BYTES_MAX).read_to_end(&mut bytes));
        }
        let until_us = StoredContext::read(run)
            .map(|it| it.origin_unix_us.saturating_add_unsigned(passing_until_ns / 1000));
        Self::parse(&String::from_utf8_lossy(&bytes), until_us)
    }

    fn parse(text: &str, passing_until_us: Option<i64>) -> Self {
        let mut log = Self::default();
        for line in text.lines() {
            let (stamp, line) = line.split_at(line.len() - without_stamp(line.as_bytes()).len());
            if let (Some(until_us), Ok(time)) =
                (passing_until_us, stamp.trim_end().parse::<jiff::Timestamp>())
            {
                log.usual
                    .get_or_insert_default()
                    .extend((time.as_microsecond() < until_us).then(|| mask_line(line)));
            }
            log.lines.push(line.to_owned());
        }
        log.reports = ReportReader::read(log.lines.iter().map(String::as_bytes).enumerate());
        log
    }

    fn positions_of(&self, quoted: &str) -> Vec<usize> {
        (0..self.lines.len())
            .filter(|at| self.lines[*at].trim_start().starts_with(quoted))
            .collect()
    }

    /// Whether the node has also logged a line without failing, which it did so many times.
    pub(crate) fn is_usual(&self, quoted: &str, failures: usize) -> bool {
        match &self.usual {
            Some(usual) => usual.contains(&mask_line(quoted)),
            None => self.positions_of(quoted).len() > failures,
        }
    }

    /// The report with this line, which so many later failures have too.
    pub(crate) fn report_with(&self, quoted: &str, later_failures: usize) -> Option<&CrashReport> {
        let positions = self.positions_of(quoted);
        let at = positions.get(positions.len().saturating_sub(later_failures + 1))?;
        self.reports.iter().find(|([first, last], _)| (first..=last).contains(&at)).map(|it| &it.1)
    }
}

fn mask(line: &str) -> String {
    mask_line(&SOURCE_DIRECTORIES.replace_all(line, "$1$2"))
}

/// The message of a report, without what differs between occurrences of one bug.
pub(crate) fn name_of(report: &CrashReport) -> String {
    Vec::from_iter(report.message.iter().map(|it| mask(it)).filter(|it| !it.is_empty())).join(": ")
}

/// The line of an excerpt that says why a program ends, and its masked message. It names a crash
/// without a report of the runtime, and every crash in the known findings of earlier releases.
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
                NodeLog::parse(log, None).report_with(quoted, 0).unwrap().frames.join(" "),
                frames
            );
        }
    }

    #[test]
    fn a_line_that_a_passing_node_logs_is_usual() {
        let text = "1970-01-01T00:00:01.000000Z error 1\n1970-01-01T00:00:03.000000Z error 1\n\
                    1970-01-01T00:00:03.000000Z bad log";
        for log in [NodeLog::parse(text, Some(2_000_000)), NodeLog::parse(text, None)] {
            assert!(log.is_usual("error 1", 1) && !log.is_usual("bad log", 1));
        }
    }

    proptest::proptest! {
        #[test]
        fn any_log_can_be_searched(text in "(panic|é|\n| |\tat |1: |a\\.b|\\(|\\)|Traceback){0,40}") {
            let log = NodeLog::parse(&text, Some(0));
            let mut reports = text.lines().filter_map(|line| log.report_with(line, 1));
            assert!(reports.all(|it| it.frames.len() <= 2));
        }
    }
}
