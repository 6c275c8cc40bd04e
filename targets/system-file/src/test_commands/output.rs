//! What a test command prints, and the result that follows from it.

use checkers_core::assertions::Finding;
use checkers_core::history::Datum;
use serde_json::json;
use std::io::Write;
use targets_clients::assertions::records::{Findings, Lines};
use targets_core::secrets::mask_quoted;
use targets_linux::cluster::log::LogStream;

/// How much of a command's last line is kept.
const MESSAGE_CHARS_MAX: usize = 300;

/// Standard output and standard error of one command.
#[derive(Debug)]
pub(super) struct Output {
    log: Option<LogStream>,
    lines: Lines,
    /// The last line that is neither empty nor an assertion.
    last: String,
    /// A command may print its assertions instead of writing them to a file.
    findings: Findings,
}

impl Output {
    pub(super) fn new(command: &str, log: Option<LogStream>) -> Self {
        let findings = Findings::new(command);
        Self { log, lines: Lines::default(), last: String::new(), findings }
    }

    /// The last line, and the findings.
    pub(super) fn finish(&mut self) -> (String, Vec<Finding>) {
        self.lines.flush(|line| read_line(line, &mut self.findings, &mut self.last));
        // Dropped, the writer hands over what it held back.
        self.log = None;
        (std::mem::take(&mut self.last), self.findings.take())
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        if let Some(log) = &mut self.log {
            // A full disk is no reason to stop a command.
            let _ = log.write_all(bytes);
        }
        self.lines.push(bytes, |line| read_line(line, &mut self.findings, &mut self.last));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

fn read_line(line: &str, findings: &mut Findings, last: &mut String) {
    if !findings.read_line(line) && !line.trim().is_empty() {
        *last = mask_quoted(line.trim()).chars().take(MESSAGE_CHARS_MAX).collect();
    }
}

/// The result of a command that found something. It has no exit code if it was cut off.
pub(super) fn complaint(code: Option<i64>, failures: &[&str], last_line: &str) -> Datum {
    let mut wrong = json!({ "exit": code });
    if !failures.is_empty() {
        wrong["broken"] = failures.into();
    }
    if code.is_some_and(|code| code != 0) && !last_line.is_empty() {
        wrong["said"] = last_line.into();
    }
    Datum::from_json(wrong)
}

#[cfg(test)]
mod tests {
    use super::{Finding, Output, complaint};
    use std::io::Write;

    #[test]
    fn broken_assertions_and_the_last_words_of_a_command_are_kept() {
        let assertion = |kind: &str, condition: bool, must_hit: bool, message: &str| {
            format!(
                "{{\"antithesis_assert\":{{\"hit\":true,\"must_hit\":{must_hit},\
                 \"assert_type\":\"{kind}\",\"condition\":{condition},\"message\":\"{message}\"}}}}\n"
            )
        };
        let mut output = Output::new("main/anytime_check", None);
        let lines = [
            "writing\n".to_owned(),
            assertion("always", true, true, "it holds"),
            assertion("always", false, true, "no row is lost"),
            assertion("always", false, true, "no row is lost"),
            assertion("sometimes", false, true, "a failover was seen"),
            assertion("reachability", true, true, "it was there"),
            "an unfinished line".to_owned(),
            assertion("reachability", true, false, "never here"),
            "2 rows are missing\n\n".to_owned(),
        ];
        for part in lines.concat().as_bytes().chunks(7) {
            output.write_all(part).unwrap();
        }
        let (last_line, findings) = output.finish();
        let failures: Vec<&str> = findings.iter().filter_map(Finding::failure).collect();
        assert_eq!(
            complaint(Some(1), &failures, &last_line).to_json(),
            serde_json::json!({
                "exit": 1, "broken": ["no row is lost", "never here"], "said": "2 rows are missing",
            })
        );
    }
}
