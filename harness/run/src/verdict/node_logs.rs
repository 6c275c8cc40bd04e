//! What the logs of nodes add to a history: the lines before a crash.

use super::crash_reports::{LINE_CHARS_MAX, ReportReader};
use checkers_core::crashes::FailureKind;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;
use targets_linux::cluster::without_stamp;

/// So much of the end of a log is searched for the cause of a crash.
const TAIL_BYTES: u64 = 16 << 20;

/// The same for a log in memory.
const TEXT_TAIL_BYTES: usize = 256 << 10;

/// So many of its last lines are quoted.
const TAIL_LINES: usize = 3;

/// A sanitizer prints up to 256 frames for each stack.
const REPORT_LINES_MAX: usize = 1000;

/// Words of the line that says why a program ends. A stack trace often follows it.
const FATAL_WORDS: [&str; 6] =
    ["panic", "fatal", "crashed", "assertion", "segmentation fault", "exception in thread"];

/// The logs in a node's directory, in a fixed order.
pub fn logs_of(nodes: &Path, node: NodeId) -> Vec<PathBuf> {
    let entries = fs::read_dir(nodes.join(node.to_string())).into_iter().flatten().flatten();
    // A node can create anything there, and opening a FIFO would block.
    let files = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()));
    let mut logs: Vec<PathBuf> = files.map(|entry| entry.path()).collect();
    logs.retain(|path| path.ends_with("stderr.log") || path.ends_with("stdout.log"));
    logs.sort();
    logs
}

/// The last line of a node's logs that sounds fatal, and their last lines.
pub(crate) fn last_lines(nodes: &Path, node: NodeId) -> Vec<String> {
    CrashLogs::default().read(nodes, node)
}

/// The same of a log in memory.
pub(crate) fn last_lines_of(log: &str) -> Vec<String> {
    excerpt(tail_of(log, 0))
}

/// Quotes only what a node has logged since its previous crash, whose message would otherwise be
/// taken for that of the next.
#[derive(Default)]
pub(crate) struct CrashLogs {
    file_ends: BTreeMap<PathBuf, u64>,
    text_ends: VecMap<NodeId, usize>,
}

impl CrashLogs {
    pub(crate) fn read(&mut self, nodes: &Path, node: NodeId) -> Vec<String> {
        let read =
            |log: PathBuf| read_tail(&log, self.file_ends.entry(log.clone()).or_default()).ok();
        logs_of(nodes, node)
            .into_iter()
            .filter_map(read)
            .flat_map(|tail| excerpt(&abbreviate_directory(&tail, nodes)))
            .collect()
    }

    pub(crate) fn read_text(&mut self, log: &str, node: NodeId) -> Vec<String> {
        let start = self.text_ends.insert(node, log.len()).filter(|end| *end <= log.len());
        excerpt(tail_of(log, start.unwrap_or(0)))
    }
}

/// The length of a run's directory varies. If it decided where a long line is cut, one crash would
/// have several messages.
fn abbreviate_directory(log: &str, directory: &Path) -> String {
    let paths = [fs::canonicalize(directory), std::path::absolute(directory)];
    let abbreviate = |line: &str| {
        let paths = paths.iter().flatten().filter(|_| line.len() > LINE_CHARS_MAX);
        paths.fold(line.to_owned(), |line, path| line.replace(&*path.to_string_lossy(), "/..."))
    };
    log.split_inclusive('\n').map(abbreviate).collect()
}

fn tail_of(log: &str, start: usize) -> &str {
    &log[log.floor_char_boundary(log.len().saturating_sub(TEXT_TAIL_BYTES).max(start))..]
}

/// Reads nothing before `position`, unless the log was rotated, and moves that to the end.
fn read_tail(log: &Path, position: &mut u64) -> io::Result<String> {
    let mut file = File::open(log)?;
    let length = file.metadata()?.len();
    let start =
        length.saturating_sub(TAIL_BYTES).max(if *position <= length { *position } else { 0 });
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    *position = start + file.take(TAIL_BYTES).read_to_end(&mut bytes)? as u64;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// A fatal message may end in a parenthesis, or continue on the next line.
fn excerpt(tail: &str) -> Vec<String> {
    let lines = tail.lines().map(|line| &line[line.len() - without_stamp(line.as_bytes()).len()..]);
    let mut lines: Vec<&str> = lines.filter(|line| !line.trim().is_empty()).collect();
    if let Some(start) = start_of_final_usage(&lines) {
        lines.truncate(start);
    }
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(TAIL_LINES));
    // The last lines of a sanitizer's report are only its legend.
    let recent = lines
        .iter()
        .map(|line| line.as_bytes())
        .enumerate()
        .skip(lines.len().saturating_sub(REPORT_LINES_MAX));
    if let Some(([_, end], report)) = ReportReader::read(recent).pop()
        && report.kind == Some(FailureKind::Sanitizer)
        && end >= earlier.len()
    {
        let later = lines[end + 1..].iter().map(|line| shorten(line));
        return report.lines.into_iter().chain(later).collect();
    }
    // Frames of a stack trace are indented or end in an argument list, and may say `panic` too.
    let is_fatal = |line: &&str| {
        let lower = line.to_lowercase();
        let is_call = line.ends_with(')') && !line.contains(": ");
        let is_frame = line.starts_with(char::is_whitespace) || is_call;
        !is_frame && FATAL_WORDS.iter().any(|word| lower.contains(word))
    };
    let start = earlier.iter().rposition(is_fatal).filter(|_| !last.iter().any(is_fatal));
    let start = start.or_else(|| start_of_final_exception(earlier, last));
    let cause = start
        .into_iter()
        .flat_map(|at| earlier[at..].iter().take(1 + usize::from(earlier[at].ends_with(':'))));
    cause.chain(last).map(|line| shorten(line)).collect()
}

/// The message of the Java stack trace that reaches into the last lines.
fn start_of_final_exception(earlier: &[&str], last: &[&str]) -> Option<usize> {
    let is_frame = |line: &&str| line.starts_with("\tat ") || line.starts_with("\t... ");
    earlier.iter().rposition(|line| !is_frame(line)).filter(|_| last.first().is_some_and(is_frame))
}

/// Programs that use Go's Cobra follow any error with their usage: headings and indented lines.
fn start_of_final_usage(lines: &[&str]) -> Option<usize> {
    let is_usage = |line: &&str| line.starts_with(' ') || line.ends_with(':');
    let start = lines.iter().rposition(|line| *line == "Usage:")?;
    (start > 0 && lines[start..].iter().all(is_usage)).then_some(start)
}

pub(super) fn shorten(line: &str) -> String {
    targets_core::secrets::mask(line.trim()).chars().take(LINE_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::{CrashLogs, NodeId, excerpt};

    #[test]
    fn the_cause_of_a_crash_is_quoted_although_a_long_trace_follows() {
        let trace = "runtime.gopanic(0x1)\n\t/go/panic.go:9\n".repeat(50);
        let lines = excerpt(&format!("serving\npanic: nil map\n\n{trace}"));
        assert_eq!((lines.len(), lines[0].as_str()), (4, "panic: nil map"));
    }

    #[test]
    fn the_cause_of_a_crash_is_quoted_before_a_dump_of_a_megabyte() {
        let nodes = tempfile::tempdir().unwrap();
        let log = format!("assertion failed: x\n{}", "0123456789abcdef\n".repeat(60_000));
        std::fs::create_dir(nodes.path().join("n1")).unwrap();
        std::fs::write(nodes.path().join("n1/stderr.log"), log).unwrap();
        assert_eq!(CrashLogs::default().read(nodes.path(), NodeId(0))[0], "assertion failed: x");
    }

    #[test]
    fn a_password_is_masked_before_its_line_is_cut() {
        let log = format!("fatal: postgres://shop:{}@db/shop\n", "secret".repeat(50));
        assert_eq!(excerpt(&log), ["fatal: postgres://shop:***@db/shop"]);
    }

    #[test]
    fn a_usage_text_does_not_hide_the_error_before_it() {
        let log = "Error: no log\nUsage:\n  db [flags]\n\nFlags:\n  -a\n  -b\n  -c\n";
        assert_eq!(excerpt(log), ["Error: no log"]);
        assert_eq!(excerpt(&format!("{log}disk full\n"))[2], "disk full");
    }

    #[test]
    fn a_java_exception_is_quoted_only_if_the_log_ends_with_its_trace() {
        let log = format!("Caused by: IOException\n{}exiting\n", "\tat A.b(A.java:1)\n".repeat(5));
        assert_eq!(excerpt(&log)[0], "Caused by: IOException");
        assert_eq!(excerpt(&format!("{log}one\ntwo\n")), ["exiting", "one", "two"]);
    }

    #[test]
    fn each_crash_gets_its_own_whole_message() {
        let (mut logs, trace) = (CrashLogs::default(), "  at frame\n".repeat(9));
        let mut log = format!("thread 'main' panicked at a.rs:1:2:\nno term\n{trace}");
        assert_eq!(logs.read_text(&log, NodeId(0))[1], "no term");
        log += &format!("panic: no snapshot (not found)\n{trace}");
        assert_eq!(logs.read_text(&log, NodeId(0))[0], "panic: no snapshot (not found)");
        assert_eq!(logs.read_text(&(log + "serving\n"), NodeId(0)), ["serving"]);
    }

    #[test]
    fn the_directory_of_a_run_does_not_change_the_message_of_a_crash() {
        let store = tempfile::tempdir().unwrap();
        for length in [1, 150, 160, 200] {
            let nodes = store.path().join("x".repeat(length));
            let log = format!("cannot read {}/n1/data/db because it is short", nodes.display());
            std::fs::create_dir_all(nodes.join("n1")).unwrap();
            std::fs::write(nodes.join("n1/stderr.log"), log).unwrap();
            let line = &CrashLogs::default().read(&nodes, NodeId(0))[0];
            assert_eq!(targets_core::events::mask_line(line), "cannot read * because it is short");
        }
    }
}
