//! The stack traces, assertion and panic lines that nodes log under faults, whatever the verdict of
//! their case.

use harness_run::verdict::crash_reports::ReportReader;
use harness_run::verdict::node_logs::logs_of;
use harness_store::RunDir;
use regex::bytes::Regex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Read;
use std::sync::LazyLock;
use targets_core::events::mask_line;
use targets_core::links::NodeId;
use targets_linux::cluster::without_stamp;

const LINES_MAX: usize = 50;
const LINE_CHARS_MAX: usize = 190;
const LOG_BYTES_MAX: u64 = 16 << 20;

/// It leaves out the frames of a stack trace, such as `panic(0x1)` and `panic.go:9`.
static PATTERN: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?i-u)\b(assertion(error)?|assert failed|panic(ked)?)([ \t\r\]"]|:[^:]|:?$)"#)
        .expect("the pattern is valid")
});

/// Lines by their masked text.
pub(crate) type Lines = BTreeMap<String, SuspiciousLine>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SuspiciousLine {
    pub(crate) line: String,
    pub(crate) cases: u64,
    /// The first run that logged it, below the directory of the hunt.
    #[serde(default)]
    pub(crate) run: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct SuspiciousLines {
    /// What the system also logs without faults.
    pub(crate) usual: BTreeSet<String>,
    pub(crate) new: Lines,
}

impl SuspiciousLines {
    /// `keep_run` is called for each new line.
    pub(crate) fn add(&mut self, lines: Lines, mut keep_run: impl FnMut() -> Option<String>) {
        for (masked, line) in lines {
            if let Some(known) = self.new.get_mut(&masked) {
                known.cases += line.cases;
            } else if self.new.len() < LINES_MAX && !self.usual.contains(&masked) {
                self.new.insert(masked, SuspiciousLine { run: keep_run(), ..line });
            }
        }
    }
}

pub(crate) fn in_run(run: &RunDir, nodes: u8) -> Lines {
    let mut lines = Lines::new();
    for log in (0..nodes).flat_map(|node| logs_of(&run.file("nodes"), NodeId(node))) {
        let mut bytes = Vec::new();
        // No verdict depends on these lines.
        let _ = File::open(log).and_then(|file| file.take(LOG_BYTES_MAX).read_to_end(&mut bytes));
        search(&bytes, &mut lines);
    }
    lines
}

fn search(log: &[u8], lines: &mut Lines) {
    let all = || log.split(|byte| *byte == b'\n').map(without_stamp);
    let reports = ReportReader::read(all().map(|line| ((), line)));
    let messages = reports.into_iter().filter_map(|(_, mut report)| report.message.pop());
    let others = all().filter(|line| !line.starts_with(b" ") && PATTERN.is_match(line));
    for line in
        messages.chain(others.map(|line| String::from_utf8_lossy(line.trim_ascii()).into_owned()))
    {
        if lines.len() < LINES_MAX {
            let line: String =
                targets_core::secrets::mask_quoted(&line).chars().take(LINE_CHARS_MAX).collect();
            lines.entry(mask_line(&line)).or_insert(SuspiciousLine { line, cases: 1, run: None });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{LINES_MAX, Lines, SuspiciousLines, search};

    #[test]
    fn lines_are_grouped_and_bounded_and_frames_are_left_out() {
        let (mut all, mut lines) = (SuspiciousLines::default(), Lines::new());
        search(
            b"panic: term 1\npanic(0x1)\n\t/go/panic.go:9\npanic: term 2\nno panic here\n",
            &mut lines,
        );
        all.usual.insert("no panic here".to_owned());
        all.add(lines.clone(), || None);
        assert_eq!(Vec::from_iter(all.new.keys()), ["panic: term"]);
        for (one, other) in ('g'..='z').flat_map(|one| ('g'..='z').map(move |other| (one, other))) {
            search(format!("Assertion {one}{other} failed").as_bytes(), &mut lines);
        }
        assert_eq!(lines.len(), LINES_MAX);
    }
}
