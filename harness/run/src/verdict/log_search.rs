//! Searches the output of all nodes for panics, and for the user's patterns.

use super::crash_reports::{CrashReport, LINE_CHARS_MAX, Located, ReportReader};
use super::node_logs::{logs_of, shorten};
use checkers_core::crashes::FailureKind;
use checkers_core::history::model::Exit;
use harness_config::checks::Checks;
use jiff::Timestamp;
use parking_lot::Mutex;
use regex::bytes::Regex;
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use targets_core::child_exits::ChildExit;
use targets_core::links::NodeId;
use targets_linux::cluster::{LOG_GAP, LogWatch, without_stamp};

/// A longer line is matched in pieces.
const LINE_BYTES_MAX: u64 = 1 << 20;

/// Begins a line that an environment adds to a log, such as the reason for a gap.
const ANNOTATION: &[u8] = b"[tribunal: ";

/// So many matching lines of one node are recorded.
const MATCHES_MAX: usize = 3;

/// So many failures of a node and a kind are recorded: the first half, and the last.
const FAILURES_MAX: usize = 32;

const TOP_LEVEL_ERRORS_MAX: usize = 4096;

/// A burst of equal failures, as under a disk fault, must not crowd out the others.
const REPEATED_AFTER: Duration = Duration::from_secs(1);

/// A report and the exit of a child process belong together if they are so close.
const CHILD_EXIT_WITHIN_US: u64 = 2_000_000;

type TimedReport = (Option<Timestamp>, CrashReport);

pub(crate) struct LogSearch {
    directory: PathBuf,
    nodes: Vec<(NodeId, Arc<Mutex<NodeOutput>>, LogWatch)>,
}

/// What was found in the output of one node.
#[derive(Default)]
pub(crate) struct NodeOutput {
    checks: Checks,
    reader: ReportReader<Option<Timestamp>>,
    has_lines: bool,
    /// The reports of fatal errors that no exit has been matched with, counted by their second and
    /// by whether they are ignored.
    fatal_reports: BTreeMap<(Option<i64>, bool), usize>,
    /// The times of Python's other tracebacks that may have ended a process. Each explains an exit.
    top_level_errors: Vec<Option<Timestamp>>,
    /// Whether output is missing that a pattern of the user's might have matched.
    pub(crate) has_gap: bool,
    pub(crate) matches: Vec<String>,
    /// By kind, so that harmless ones crowd out no others. Each has its time, if the log has times.
    pub(crate) failures: BTreeMap<Option<FailureKind>, VecDeque<TimedReport>>,
}

impl LogSearch {
    /// Begins before the nodes start, to see output that their logs may lack. `directory` holds
    /// their directories.
    pub(crate) fn start(directory: PathBuf, nodes: u8, checks: &Checks) -> Self {
        let watch = |node: NodeId| {
            let output = Arc::new(Mutex::new(NodeOutput {
                checks: checks.clone(),
                ..NodeOutput::default()
            }));
            let (shared, log) =
                (Arc::clone(&output), directory.join(node.to_string()).join("stderr.log"));
            let watch = LogWatch::new(&log, move |line| {
                shared.lock().line(line, Some(Timestamp::now()));
            });
            (node, output, watch)
        };
        let nodes = (0..nodes).map(NodeId).map(watch).collect();
        Self { directory, nodes }
    }

    /// Searches the output of simulated nodes, in place of their masked logs.
    pub(crate) fn read_outputs(&self, logs: &[String]) {
        for ((_, output, _), log) in self.nodes.iter().zip(logs) {
            let mut output = output.lock();
            output.read(log.as_bytes()).expect("reading from memory cannot fail");
        }
    }

    /// To be called once the logs are complete.
    pub(crate) fn finish(self) -> io::Result<Vec<(NodeId, NodeOutput)>> {
        let mut outputs = Vec::new();
        for (node, output, watch) in &self.nodes {
            let mut output = std::mem::take(&mut *output.lock());
            if let Some(copy) = watch.take_copy() {
                output.read(copy.as_bytes())?;
            }
            let was_streamed = output.has_lines;
            output.end_stream();
            // A node may write a log itself.
            for log in logs_of(&self.directory, *node) {
                if !was_streamed || !log.ends_with("stderr.log") {
                    output.read(BufReader::new(File::open(log)?))?;
                }
            }
            outputs.push((*node, output));
        }
        Ok(outputs)
    }
}

impl NodeOutput {
    /// Adds what the exit of one of the node's child processes shows.
    pub(crate) fn add_child_exit(&mut self, ChildExit { program, exit, unix_us, .. }: &ChildExit) {
        let is_near =
            |us: Option<i64>| us.is_none_or(|us| us.abs_diff(*unix_us) <= CHILD_EXIT_WITHIN_US);
        match *exit {
            Exit::Signal(signal) if exit.is_program_error() => {
                // A report says more about the same crash. An ignored one explains only an abort.
                let report = self.fatal_reports.iter_mut().find(|((us, is_ignored), count)| {
                    **count > 0 && is_near(*us) && (!is_ignored || signal == nix::libc::SIGABRT)
                });
                if let Some((_, count)) = report {
                    *count -= 1;
                    return;
                }
                let mut report = CrashReport::default();
                report.kind = Some(match signal {
                    nix::libc::SIGABRT => FailureKind::ChildAborted,
                    _ if exit.is_accident() => FailureKind::ChildCrashed,
                    _ => FailureKind::Assertion,
                });
                report.is_from_kernel = true;
                let line = format!("the child process {program} died of signal {signal}");
                (report.lines, report.unmasked_lines) = (vec![shorten(&line)], vec![line]);
                self.add_failure(Some(([Timestamp::from_microsecond(*unix_us).ok(); 2], report)));
            }
            // Python prints an assertion that ends its main thread like one that was handled.
            Exit::Code(1) if program.starts_with("python") => {
                let distance = |time: &Option<Timestamp>| {
                    time.map_or(0, |it| it.as_microsecond().abs_diff(*unix_us))
                };
                let errors = self.top_level_errors.iter().map(distance).zip(0..);
                let error = errors.min().filter(|it| it.0 <= CHILD_EXIT_WITHIN_US);
                let assertions = self.failures.get_mut(&None).into_iter().flatten();
                let assertion = assertions
                    .filter(|(_, it)| it.is_top_level)
                    .min_by_key(|(time, _)| distance(time))
                    .filter(|it| distance(&it.0) <= error.map_or(CHILD_EXIT_WITHIN_US, |it| it.0));
                if let Some((_, report)) = assertion {
                    report.kind = Some(FailureKind::Assertion);
                } else if let Some((_, position)) = error {
                    self.top_level_errors.swap_remove(position);
                }
            }
            _ => {}
        }
    }

    fn read(&mut self, mut log: impl BufRead) -> io::Result<()> {
        let mut line = Vec::new();
        while log.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? > 0 {
            let (stamp, text) = line.split_at(line.len() - without_stamp(&line).len());
            let stamp = str::from_utf8(stamp).ok().and_then(|it| it.strip_suffix(' '));
            self.line(text.trim_ascii_end(), stamp.and_then(|it| it.parse().ok()));
            line.clear();
        }
        self.end_stream();
        Ok(())
    }

    fn line(&mut self, line: &[u8], time: Option<Timestamp>) {
        let patterns = &self.checks.log_patterns;
        self.has_lines = true;
        self.has_gap |= !patterns.is_empty() && line.ends_with(LOG_GAP.as_bytes());
        if self.matches.len() < MATCHES_MAX {
            self.matches.extend(matching_part(line, patterns));
        }
        let report = self.reader.line(time, line);
        self.add_failure(report);
    }

    fn end_stream(&mut self) {
        let report = self.reader.finish();
        self.add_failure(report);
    }

    fn add_failure(&mut self, report: Option<Located<Option<Timestamp>>>) {
        let Some(([_, time], report)) = report else { return };
        if report.kind.is_none() && !report.is_assertion {
            let has_room = self.top_level_errors.len() < TOP_LEVEL_ERRORS_MAX;
            return self.top_level_errors.extend((report.is_top_level && has_room).then_some(time));
        }
        let (failures, lines) = (self.failures.entry(report.kind).or_default(), &report.lines);
        let is_ignored = self.checks.ignores_report(&report.unmasked_lines);
        if report.kind >= Some(FailureKind::Assertion) && !report.is_from_kernel {
            let second_us = time.map(|it| it.as_second() * 1_000_000);
            *self.fatal_reports.entry((second_us, is_ignored)).or_default() += 1;
        }
        let is_repeated = failures.back().is_some_and(|(then, earlier)| {
            let gap = then.zip(time).map(|(then, now)| now.duration_since(then).unsigned_abs());
            (earlier.lines.last(), &earlier.frames) == (lines.last(), &report.frames)
                && gap < Some(REPEATED_AFTER)
        });
        if is_repeated || is_ignored {
            return;
        }
        if failures.len() == FAILURES_MAX {
            failures.remove(FAILURES_MAX / 2);
        }
        failures.push_back((time, report));
    }
}

/// The match stays in view however long the line is.
fn matching_part(line: &[u8], patterns: &[Regex]) -> Option<String> {
    let line = line.strip_suffix(LOG_GAP.as_bytes()).unwrap_or(line);
    if line.starts_with(ANNOTATION) {
        return None;
    }
    let hit = patterns.iter().find_map(|pattern| pattern.find(line))?;
    // A cut could separate a password from what identifies it.
    let mask = |bytes| targets_core::secrets::mask_quoted(&String::from_utf8_lossy(bytes));
    let (line, start) = (mask(line), mask(&line[..hit.start()]).len());
    Some(shorten(&line[line.floor_char_boundary(start.saturating_sub(LINE_CHARS_MAX / 2))..]))
}

#[cfg(test)]
mod tests {
    use super::{Checks, ChildExit, Exit, FAILURES_MAX, LOG_GAP, LogSearch, NodeOutput};

    fn search(setting: &str, log: impl AsRef<[u8]>) -> NodeOutput {
        let (nodes, checks) =
            (tempfile::tempdir().unwrap(), Checks::new(&[setting.parse().unwrap()], true).unwrap());
        let search = LogSearch::start(nodes.path().into(), 1, &checks);
        std::fs::create_dir(nodes.path().join("n1")).unwrap();
        std::fs::write(nodes.path().join("n1/stderr.log"), log).unwrap();
        search.finish().unwrap().remove(0).1
    }

    #[test]
    fn a_match_is_found_in_long_lines_binary_data_and_an_unfinished_line() {
        let mut log = vec![0xff; 5000];
        log.extend(b" ERROR one\r\nfine\nERROR two");
        let found = search("log-pattern=ERROR [a-z]+$", log).matches;
        assert!(found.len() == 2 && found[0].ends_with("ERROR one"), "{found:?}");
    }

    #[test]
    fn a_log_that_was_copied_in_part_is_not_called_free_of_matches() {
        let found = search("log-pattern=output", format!("{LOG_GAP}\nfine\n"));
        assert!(found.has_gap && found.matches.is_empty());
    }

    #[test]
    fn a_gap_counts_within_a_line_and_its_reason_matches_no_pattern() {
        let found =
            search("log-pattern=error", format!("[tribunal: os error 2]\nan error{LOG_GAP}\n"));
        assert!(found.has_gap);
        assert_eq!(found.matches, ["an error"]);
    }

    #[test]
    fn an_ignored_assertion_accounts_for_one_abort_and_no_other_crash() {
        for (signals, crashes) in [(&[6][..], 0), (&[6, 6], 1), (&[11], 1)] {
            let mut found =
                search("ignore-panic=idle", "db: db.c:7: run: Assertion `idle' failed.");
            for exit in signals.iter().copied().map(Exit::Signal) {
                let program = "db".to_owned();
                found.add_child_exit(&ChildExit {
                    program,
                    exit,
                    unix_us: 0,
                    is_helper: false,
                    permanent_command: None,
                });
            }
            assert_eq!(found.failures.values().flatten().count(), crashes, "{signals:?}");
        }
    }

    #[test]
    fn of_endless_panics_the_first_and_the_last_are_kept_unless_they_are_ignored() {
        let stamp = "2026-01-01T00:00:01.000Z";
        let log =
            Vec::from_iter((0..1000).map(|n| format!("{stamp} panic: {n}\n{stamp} main.run()")));
        let found =
            search("ignore-panic=: (0|999)$", log.join("\n")).failures.pop_first().unwrap().1;
        assert_eq!((found.len(), found[0].0), (FAILURES_MAX, "2026-01-01T00:00:01Z".parse().ok()));
        assert_eq!(
            [&found[0].1.lines[0], &found[FAILURES_MAX - 1].1.lines[0]],
            ["panic: 1", "panic: 998"]
        );
    }

    #[test]
    fn the_exit_of_a_python_child_belongs_to_the_nearest_traceback() {
        let traceback = |second, error| {
            let lines = ["Traceback (most recent call last):", "  File \"a\", line 1, in <module>"];
            let stamp = |line| format!("1970-01-01T00:00:0{second}.000Z {line}\n");
            String::from_iter(lines.into_iter().chain([error]).map(stamp))
        };
        let log = traceback(1, "AssertionError") + &traceback(2, "KeyError");
        for (seconds, is_fatal) in [(&[1][..], true), (&[2], false), (&[2, 2], true)] {
            let mut found = search("all=true", &log);
            for unix_us in seconds.iter().map(|it| it * 1_000_000) {
                let program = "python3".to_owned();
                found.add_child_exit(&ChildExit {
                    program,
                    exit: Exit::Code(1),
                    unix_us,
                    is_helper: false,
                    permanent_command: None,
                });
            }
            assert_eq!(found.failures[&None][0].1.kind.is_some(), is_fatal, "{seconds:?}");
        }
    }
}
