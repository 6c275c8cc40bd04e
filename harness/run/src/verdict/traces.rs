//! Recognizes panics, failed assertions, dead threads and stack traces in the output of a program.
//! Pure.

use regex::bytes::Regex;
use std::sync::LazyLock;

/// Only the start of a line is looked at.
const LINE_BYTES_MAX: usize = 2048;
const LINE_CHARS_MAX: usize = 190;

/// What a runtime prints when code has failed and nothing has handled that.
const FAILURES: [&str; 14] = [
    // Rust.
    r"thread '[^']*' (\(\d+\) )?(panicked at |has overflowed its stack)",
    // Go.
    r"^panic: ",
    r"^fatal error: ",
    r"http2?: panic serving ",
    // Java and Python.
    r"^Exception in thread ",
    r"^(Caused by: )?(java\.lang\.)?AssertionError(:|$)",
    r"A fatal error has been detected by the Java Runtime",
    r"^Process \w*Process-[\d:]+$",
    r"^Exception ignored in thread started by",
    r"Task exception was never retrieved$",
    r"^Fatal Python error: ",
    // C and C++.
    r": Assertion [`'].*' failed\.$|^Assertion failed: ",
    r"^terminate called |^\*\*\* .* detected \*\*\*",
    r"^==\d+== ?ERROR: \w+Sanitizer",
];

static FAILURE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(&format!("(?-u){}", FAILURES.join("|"))).expect("the patterns are valid")
});

/// A failure, or the stack trace of an error that the program has handled.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Trace {
    pub is_failure: bool,
    /// Its headline, and its message if that has a line of its own.
    pub lines: Vec<String>,
}

/// Reads one stream of output, line by line, in constant memory.
#[derive(Debug, Default)]
#[doc(hidden)]
pub struct TraceScanner {
    /// A trace whose message is still to come.
    open: Option<Trace>,
    /// The last line that was no frame, unless it has been reported.
    previous: Vec<u8>,
}

impl TraceScanner {
    /// Returns the trace that this line completes.
    pub fn line(&mut self, line: &[u8]) -> Option<Trace> {
        let line = line[..line.len().min(LINE_BYTES_MAX)].trim_ascii_end();
        if line.starts_with(b"Traceback (most recent call last)") {
            self.open.get_or_insert(Trace { is_failure: false, lines: Vec::new() });
            return None;
        }
        // Java and Go print the message before the frames.
        let is_frame = line.starts_with(b"\tat ")
            || line.starts_with(b"goroutine ") && line.ends_with(b"[running]:");
        if is_frame {
            let message = Some(std::mem::take(&mut self.previous)).filter(|it| !it.is_empty())?;
            return Some(Trace { is_failure: false, lines: vec![quote(&message)] });
        }
        if line.first().is_none_or(u8::is_ascii_whitespace) {
            return None;
        }
        self.previous.clear();
        let is_failure = FAILURE.is_match(line);
        if let Some(mut trace) = self.open.take() {
            trace.is_failure |= is_failure;
            trace.lines.push(quote(line));
            return Some(trace);
        }
        if !is_failure {
            self.previous.extend(line);
            return None;
        }
        self.open = Some(Trace { is_failure, lines: vec![quote(line)] });
        self.open.take_if(|_| !line.ends_with(b":") && !line.ends_with(b"retrieved"))
    }

    /// The failure that the output has ended in, before its message.
    pub fn finish(&mut self) -> Option<Trace> {
        self.open.take().filter(|trace| trace.is_failure)
    }
}

fn quote(line: &[u8]) -> String {
    targets::secrets::mask_quoted(&String::from_utf8_lossy(line))
        .chars()
        .take(LINE_CHARS_MAX)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::{LINE_BYTES_MAX, TraceScanner};

    /// Whether each trace is a failure, and its last line.
    fn scan(log: &str) -> Vec<(bool, String)> {
        let mut scanner = TraceScanner::default();
        let mut traces = Vec::from_iter(log.lines().filter_map(|it| scanner.line(it.as_bytes())));
        traces.extend(scanner.finish());
        traces.into_iter().map(|mut it| (it.is_failure, it.lines.pop().unwrap())).collect()
    }

    const PYTHON: &str = "Traceback (most recent call last):\n  File \"a.py\", line 1\n    f()\n";

    #[test]
    fn failures_of_each_runtime_are_reported_once_with_their_message() {
        for (before, message, after) in [
            ("thread 'raft' (71) panicked at src/a.rs:1:2:\n", "no term", "\nnote: run with"),
            ("", "thread 'main' panicked at 'no term', a.rs:1:2", ""),
            ("", "thread 'main' panicked at a.rs:1:2:", ""),
            ("", "panic: nil map", "\n\ngoroutine 7 [running]:\npanic({0x1})\n\t/go/panic.go:9"),
            ("", "2026/01/02 http: panic serving 10.0.0.1:9: oops", "\ngoroutine 7 [running]:"),
            ("", "Exception in thread \"sync\" java.lang.Error", "\n\tat A.b(A.java:1)"),
            (&format!("Exception in thread Thread-1 (run):\n{PYTHON}"), "KeyError: 7", "\r\nok"),
            (PYTHON, "AssertionError", ""),
            ("", "db: log.c:12: append: Assertion `n > 0' failed.", ""),
        ] {
            assert_eq!(
                scan(&format!("up\n{before}{message}{after}")),
                [(true, message.to_owned())]
            );
        }
    }

    #[test]
    fn a_handled_error_is_a_trace_and_no_failure() {
        let java = "WARN Unexpected exception\njava.io.EOFException\n\tat A.b()\n\tat A.c()";
        assert_eq!(scan(java), [(false, "java.io.EOFException".to_owned())]);
        assert_eq!(scan(&format!("{PYTHON}OSError")), [(false, "OSError".to_owned())]);
        assert_eq!(scan("log level: panic\nassertions: on\nERROR no panic: fine"), []);
    }

    #[test]
    fn random_and_endless_traces_take_bounded_memory() {
        let (mut scanner, mut random) =
            (TraceScanner::default(), targets::seed::Seed(1).stream("log"));
        let long = [0xff; 3 * LINE_BYTES_MAX];
        let pieces: [&[u8]; 7] =
            [b"panic: ", b"\tat ", b":", b" ", b"\xc3", PYTHON.as_bytes(), &long];
        for _ in 0..5000 {
            let line = [(); 3].map(|()| *random.pick(&pieces).unwrap()).concat();
            let traces = scanner.line(&line).into_iter().chain(scanner.open.clone());
            assert!(
                traces.flat_map(|it| it.lines).map(|it| it.len()).sum::<usize>() < LINE_BYTES_MAX
            );
            assert!(scanner.previous.len() <= LINE_BYTES_MAX);
        }
    }
}
