//! The format of each runtime's reports. `harness/tests/all/crash_reports.rs` runs real programs.

use super::CrashReport;
use checkers_core::crashes::FailureKind::{
    self, Assertion, InRequest, MemoryFault, Sanitizer, Uncaught,
};
use regex::bytes::{Regex, RegexSet};
use std::sync::LazyLock;

/// The callers further down differ between occurrences of one bug.
const FRAMES_MAX: usize = 2;

/// What a line is to the open report.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    Inner,
    Last,
    /// Another thread may have logged it.
    Foreign,
    After,
}

/// Reads each line of a report, beginning with the one that identified it.
pub(super) type ReadLine = fn(&mut CrashReport, &str) -> Part;

/// A line that identifies a report.
#[derive(Clone, Copy)]
pub(super) struct Start {
    /// Without one it begins a stack trace, whose headline came before it.
    pub(super) kind: Option<FailureKind>,
    pub(super) read: ReadLine,
}

const STARTS: &[(&str, Option<FailureKind>, ReadLine)] = &[
    (r"^(\S.*)?thread '[^']*' (\(\d+\) )?(panicked at |has overflowed its)", Some(Uncaught), rust),
    (r"^panic: |^(\S.*)?http2?: panic serving ", Some(Uncaught), go),
    (r"^fatal error: ", Some(Assertion), go),
    (r"^SIG(SEGV|FPE|ILL): ", Some(MemoryFault), go),
    (r"^SIG(ABRT|BUS): ", Some(Assertion), go),
    (r"^WARNING: DATA RACE$", Some(Sanitizer), go),
    (r"^goroutine .*\[running\]:$", None, go),
    (r#"^Exception in thread ""#, Some(Uncaught), java),
    (r"A fatal error has been detected by the Java Runtime", Some(Assertion), single_line),
    (r"^\tat ", None, java),
    (
        r"^Exception (ignored )?in thread |(Task exception was never retrieved|Unhandled exception in client_connected_cb)$",
        Some(Uncaught),
        python,
    ),
    (r"^Fatal Python error: ", Some(Assertion), single_line),
    (r"^(  \+ Exception Group )?Traceback \(most recent call last\)", None, python),
    (r"^    at .*:\d+:\d+\)?( \{)?$", None, node),
    (r"^\(Use `node --trace-uncaught ", None, node),
    (r"^FATAL ERROR: .* JavaScript heap out of memory$", Some(Assertion), single_line),
    (r"^\S.*: Assertion [`'].*' failed\.$|^Assertion failed: ", Some(Assertion), single_line),
    (r"^terminate called |^\*\*\* .* detected \*\*\*", Some(Assertion), single_line),
    (
        r"^(free|malloc|realloc|munmap_chunk)\(\): (invalid|double|corrupted|unaligned) |^double free or ",
        Some(Assertion),
        single_line,
    ),
    (
        r"^(\S+: line \d+: +\d+ Segmentation fault |Segmentation fault( \(core dumped\))?$)",
        Some(MemoryFault),
        single_line,
    ),
    (r"^(==\S+)?==\d+== ?(ERROR: \w+|WARNING: Memory)Sanitizer", Some(Sanitizer), sanitizer),
    (r"^WARNING: ThreadSanitizer: .* \(pid=\d+\)", Some(Sanitizer), sanitizer),
    (r"^\S[^:]*:\d+:\d+: runtime error: ", Some(Sanitizer), undefined_behavior),
];

pub(super) fn start(line: &str) -> Option<Start> {
    static PATTERNS: LazyLock<RegexSet> = LazyLock::new(|| {
        RegexSet::new(STARTS.iter().map(|it| format!("(?-u){}", it.0))).expect("they are valid")
    });
    let (_, kind, read) = STARTS[PATTERNS.matches(line.as_bytes()).into_iter().next()?];
    Some(Start { kind, read })
}

/// Where a report of several lines may begin in this line, if that is not at its start.
pub(super) fn start_behind_prefix(line: &str) -> Option<usize> {
    static FIRST_WORDS: LazyLock<Regex> = LazyLock::new(|| {
        let words = "panic: |fatal error: |SIG[A-Z]+: |WARNING: |Exception (ignored )?in thread |\
                     Task exception was|Unhandled exception in|Traceback \\(|thread '|\
                     ==\\d+==|\\tat |    at ";
        Regex::new(&format!("(?-u){words}")).expect("it is valid")
    });
    // A logger's prefix may have one of these words too, such as its level.
    let mut candidates = FIRST_WORDS.find_iter(line.as_bytes()).map(|found| found.start());
    candidates.find(|at| start(&line[*at..]).is_some()).filter(|at| !line[..*at].trim().is_empty())
}

/// The groups of a pattern, joined by colons, if it matches.
macro_rules! find {
    ($pattern:expr, $line:expr) => {{
        static PATTERN: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(concat!("(?-u)", $pattern)).expect("it is valid"));
        join_groups(&PATTERN, $line)
    }};
}

fn join_groups(pattern: &Regex, line: &str) -> Option<String> {
    let groups = pattern.captures(line.as_bytes())?;
    let groups = groups.iter().skip(1).flatten().map(|it| String::from_utf8_lossy(it.as_bytes()));
    Some(Vec::from_iter(groups).join(":"))
}

impl CrashReport {
    /// Leaves out the frames that all failures share: those of runtimes and loggers.
    fn add_frame(&mut self, name: &str) -> Part {
        self.has_stack = true;
        let is_common = || {
            find!(r"^<?(runtime|debug|java|jdk|sun|std|core|alloc|__rustc)[.:]", name)
                .or_else(|| find!(r"^(log|zap|zapcore|logrus)[.:]|(?i:panic|fatal)", name))
                .or_else(|| find!(r"^rust_begin|^__(interceptor|.{1,2}san|libc)_", name))
                .is_some()
        };
        if self.frames.len() < FRAMES_MAX && !self.is_stack_complete && !is_common() {
            self.frames.push(name.to_owned());
        }
        Part::Inner
    }

    /// What a line is that is no frame, if the stack ends the report.
    fn part_beside_frames(&self, line: &str) -> Part {
        match (line.starts_with([' ', '\t']), self.has_stack) {
            (true, _) => Part::Inner,
            (false, true) => Part::After,
            (false, false) => Part::Foreign,
        }
    }
}

fn single_line(_: &mut CrashReport, _: &str) -> Part {
    Part::After
}

fn rust(report: &mut CrashReport, line: &str) -> Part {
    // The crates `anyhow` and `eyre` list the causes in the message, before any stack.
    report.has_listed_causes |= report.cause.is_some() && !line.starts_with(' ');
    if let Some(cause) = report.cause.as_mut().filter(|_| !report.has_listed_causes) {
        *cause = line.to_owned();
    }
    if let Some(frame) = find!(r"^ +\d+: (?: *0x\w+ - )?(\S.*?)(?:::h[0-9a-f]{16})?$", line) {
        return report.add_frame(&frame);
    }
    if let Some(place) = find!(r"panicked at .*?([\w-]+\.rs:\d+)", line) {
        report.place = Some(place);
    } else if matches!(&report.lines[..], [headline] if headline.ends_with(':')) {
        report.lines.push(line.to_owned());
        report.message.push(line.to_owned());
    } else if line == "Caused by:" {
        report.cause = Some(String::new());
        return Part::Inner;
    } else {
        return report.part_beside_frames(line);
    }
    report.is_assertion = find!(r"(^|')assertion (`.*` )?failed", line).is_some();
    Part::Inner
}

fn go(report: &mut CrashReport, line: &str) -> Part {
    report.needs_stack = true;
    if line.starts_with("[signal SIGSEGV") && !report.has_stack {
        report.kind = Some(MemoryFault);
    }
    match find!(r"^(?:  )?(?:\S*/)?(\S+\.\S+|panic)\([^()]*\)$", line) {
        Some(frame) => {
            report.add_frame(&frame);
            // The headline of a race says nothing about it.
            if report.kind == Some(Sanitizer) && (report.lines.len(), report.frames.len()) == (1, 1)
            {
                report.lines.push(line.trim().to_owned());
            }
            Part::Inner
        }
        None if line.starts_with("goroutine ") && !report.has_stack => Part::Inner,
        // The runtime indents the further lines of a message with a tab.
        None if !report.has_stack && (report.kind.is_none() || !line.starts_with('\t')) => {
            Part::Foreign
        }
        None => report.part_beside_frames(line),
    }
}

fn java(report: &mut CrashReport, line: &str) -> Part {
    report.is_assertion = report.lines[0].contains("java.lang.AssertionError");
    report.continues_chain = report.lines[0].starts_with("Caused by: ");
    // The virtual machine omits the stack of some exceptions, as when its heap is exhausted.
    report.needs_stack = find!(r#"" (\w+\.)+\w+(:|$)"#, &report.lines[0]).is_none();
    match find!(r"^\tat (?:\S*/)?([^\s(]+)\(", line) {
        Some(frame) => report.add_frame(&frame),
        None => report.part_beside_frames(line),
    }
}

/// Whether it is the headline for a thread of Python. Java puts the name in quotes.
pub(super) fn is_python_thread(line: &str) -> bool {
    line.strip_prefix("Exception in thread ").is_some_and(|name| !name.starts_with('"'))
}

/// Python prints the innermost frame last, and then the message. A traceback begins at the frame
/// that has caught its exception.
fn python(report: &mut CrashReport, line: &str) -> Part {
    // The traceback of an exception group has a margin.
    let line = line.strip_prefix("  | ").unwrap_or(line);
    // A future that was given an exception has no traceback, but names its task.
    report.needs_stack = report.lines.len() == 1;
    report.awaits_exception = is_python_thread(&report.lines[0]);
    report.continues_chain =
        find!("^(The|During handling of the) above exception", &report.lines[0]).is_some();
    if let Some(frame) = find!(r#"^ +File "(?:.*/)?(.*)", line \d+, in (\S+)"#, line) {
        report.is_top_level |= !report.has_stack
            && (frame.ends_with(":<module>") || frame.ends_with(":_run_module_as_main"));
        if !std::mem::replace(&mut report.has_stack, true)
            && frame == "process.py:_bootstrap"
            && line.contains("/multiprocessing/")
        {
            report.kind = Some(Uncaught);
        }
        if !line.contains("/lib/python") || line.contains("-packages/") {
            report.frames.insert(0, frame);
            report.frames.truncate(FRAMES_MAX);
        }
    } else if let Some(class) =
        find!(r"^([\w.<>]*[a-z]\w*)(?:: |$)", line).filter(|_| report.has_stack)
    {
        // A handler gets an error of the operating system whenever its client hangs up.
        if report.lines[0].contains(" during processing of request from ")
            && !line.contains("[Errno ")
        {
            report.kind = Some(InRequest);
        }
        report.lines.push(line.to_owned());
        report.awaits_exception = false;
        (report.message, report.is_assertion) = (vec![line.to_owned()], class == "AssertionError");
        return Part::Last;
    } else if line.starts_with("future: <") && report.lines.len() == 1 {
        report.lines.push(line.to_owned());
        report.needs_stack = false;
    } else if !line.starts_with(' ') {
        // Another thread that ends at the same time begins its traceback in the middle of this one.
        let is_expected = !report.has_stack || report.awaits_exception;
        return if is_expected && line.starts_with("Traceback ") {
            Part::Inner
        } else {
            Part::Foreign
        };
    }
    Part::Inner
}

/// Node.js prints every error alike, and its version after one that ends the process.
fn node(report: &mut CrashReport, line: &str) -> Part {
    report.is_assertion = report.lines[0].starts_with("AssertionError")
        || report.is_assertion
        || line == "  code: 'ERR_ASSERTION',";
    if let Some(cause) = find!(r"^ +\[?cause\]?: (.*)", line) {
        report.cause = Some(cause);
    }
    match find!(r"^    at (?:async |new )?(\S+) .*\((?:file:)?/", line) {
        Some(frame) => report.add_frame(&frame),
        None if find!(r"^Node\.js v\S+$", line).is_some() => {
            report.kind = Some(Uncaught);
            Part::Last
        }
        None if line.is_empty() || line.starts_with([' ', '}']) => Part::Inner,
        None => Part::After,
    }
}

/// The first stack is that of the error. Later ones show allocations and other threads.
fn sanitizer(report: &mut CrashReport, line: &str) -> Part {
    // A dump of shadow memory may follow the summary.
    if report.lines.len() > 1 {
        return find!(r"^(  |=>|Shadow byte|==\d+==)", line).map_or(Part::After, |_| Part::Inner);
    }
    if let Some(frame) = find!(r"^ +#\d+ (?:0x\w+ (?:in)? )?(?:\(\S*/)?([^\s()]+)", line) {
        return report.add_frame(&frame);
    }
    report.is_stack_complete |= report.has_stack && line.is_empty();
    if let Some(error) = find!(r"(?:ERROR|WARNING): (\w+Sanitizer: .*?)(?: on | \(|:|$)", line) {
        report.message = vec![error];
    } else if line.starts_with("SUMMARY: ") {
        report.lines.push(line.to_owned());
    }
    Part::Inner
}

fn undefined_behavior(report: &mut CrashReport, line: &str) -> Part {
    if let Some(place) = find!(r"([^/\s]+:\d+):\d+: runtime error: ", line) {
        report.place = Some(place);
        report.message = Vec::from_iter(find!(r"(runtime error: [^:\d-]*)", line));
    }
    Part::After
}
