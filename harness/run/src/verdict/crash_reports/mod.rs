//! Finds what runtimes and sanitizers report in the output of a program. The same reading decides
//! whether a node has failed, and which bug that was. Pure.

mod prefix;
mod runtimes;

use checkers_core::crashes::FailureKind;
use prefix::Prefix;
use runtimes::{Part, ReadLine};
use targets_core::secrets::mask_quoted;

/// Only the start of a line is looked at.
const LINE_BYTES_MAX: usize = 8192;

/// The most that is quoted of one.
pub(super) const LINE_CHARS_MAX: usize = 190;

/// Other threads may log so many lines in the middle of a report.
const FOREIGN_LINES_MAX: usize = 7;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CrashReport {
    /// Nothing for the stack trace of an error that the program may have handled.
    pub kind: Option<FailureKind>,
    pub is_assertion: bool,
    /// Whether it is a traceback of Python that reaches the top level of its program.
    pub(super) is_top_level: bool,
    /// Whether it was made from an exit status, and not read from a log.
    pub(super) is_from_kernel: bool,
    /// Its headline and its message, without secrets.
    pub lines: Vec<String>,
    /// The same as they were printed, for the user's patterns. They must not be stored or shown.
    pub(super) unmasked_lines: Vec<String>,
    /// The parts of those that say what went wrong, uncut.
    pub message: Vec<String>,
    /// The innermost error that it wraps, if its runtime prints both as one report.
    pub cause: Option<String>,
    /// Whether it and the previous report show an exception and its cause.
    pub continues_chain: bool,
    /// The innermost frames of the program's own code, or else the place in its source.
    pub frames: Vec<String>,
    place: Option<String>,
    /// Other programs print the same headline, but only the runtime adds a stack.
    needs_stack: bool,
    /// Whether the line that names its exception has yet to come.
    awaits_exception: bool,
    is_resumed: bool,
    has_listed_causes: bool,
    has_stack: bool,
    is_stack_complete: bool,
}

/// A report with the positions of its first and last line, such as their numbers or times.
pub type Located<P> = ([P; 2], CrashReport);

/// Reads one stream of output, line by line, in constant memory.
#[derive(Debug, Default)]
pub struct ReportReader<P> {
    open: Option<(Located<P>, ReadLine)>,
    foreign_lines: usize,
    /// The last line without indentation. Several runtimes print their message before the frames.
    previous: (P, String),
    /// What a process manager or a logger puts before each line of the reports so far.
    prefix: Option<Prefix>,
    suspect: Option<Suspect<P>>,
    /// Python's threads print their reports at the same time. So many were interrupted by the next
    /// one before their exceptions were named.
    interleaved: usize,
}

/// A line that begins a report if its first part is a prefix, which a later line has to share.
#[derive(Debug)]
struct Suspect<P> {
    position: P,
    prefix: Prefix,
    rest: String,
    previous: (P, String),
    lines_since: usize,
}

impl<P: Copy + Default> ReportReader<P> {
    /// All reports in these lines.
    pub fn read<'a>(lines: impl Iterator<Item = (P, &'a [u8])>) -> Vec<Located<P>> {
        let mut reader = Self::default();
        let reports =
            Vec::from_iter(lines.filter_map(|(position, line)| reader.line(position, line)));
        reports.into_iter().chain(reader.finish()).collect()
    }

    /// Returns the report that ends with this line, or has ended before it.
    pub fn line(&mut self, position: P, line: &[u8]) -> Option<Located<P>> {
        let mut line =
            String::from_utf8_lossy(line[..line.len().min(LINE_BYTES_MAX)].trim_ascii_end());
        if line.contains('\x1b') {
            line = anstream::adapter::strip_str(&line).to_string().into();
        }
        let ended = self.confirm_prefix(&line);
        let text = self.prefix.as_ref().and_then(|prefix| prefix.strip(&line)).unwrap_or(&line);
        if let Some(at) = runtimes::start_behind_prefix(text).filter(|_| self.suspect.is_none()) {
            let (prefix, rest) = line.split_at(line.len() - text.len() + at);
            self.suspect = Some(Suspect {
                position,
                prefix: Prefix::new(prefix),
                rest: rest.to_owned(),
                previous: self.previous.clone(),
                lines_since: 0,
            });
        }
        // A report that ends with its second line has no stack, so the earlier one matters more.
        let report = self.read_line(position, text);
        ended.or(report)
    }

    /// Reads the suspect again without its prefix, if this line has that prefix too.
    fn confirm_prefix(&mut self, line: &str) -> Option<Located<P>> {
        let mut suspect = self.suspect.take()?;
        if suspect.prefix.strip(line).is_none() {
            suspect.lines_since += 1;
            self.suspect = Some(suspect).filter(|it| it.lines_since <= FOREIGN_LINES_MAX);
            return None;
        }
        let Suspect { position, prefix, rest, previous: (earlier, previous), .. } = suspect;
        // Some patterns match behind a prefix, so the line may have begun a report already.
        self.open.take_if(|((_, it), _)| {
            it.message.first().is_some_and(|headline| headline.ends_with(&rest))
        });
        self.previous = (earlier, prefix.strip(&previous).unwrap_or(&previous).to_owned());
        self.prefix = Some(prefix);
        self.read_line(position, &rest)
    }

    fn read_line(&mut self, position: P, line: &str) -> Option<Located<P>> {
        let start = runtimes::start(line);
        let part = match &mut self.open {
            Some(((span, report), read)) if start.is_none_or(|it| it.kind.is_none()) => {
                let part = read(report, line);
                if let Part::Inner | Part::Last = part {
                    span[1] = position;
                    return (part == Part::Last).then(|| self.finish_and_resume())?;
                }
                part
            }
            _ => Part::After,
        };
        self.foreign_lines += 1;
        let has_ended =
            part == Part::After || start.is_some() || self.foreign_lines > FOREIGN_LINES_MAX;
        let is_interrupted = self.open.as_ref().zip(start).is_some_and(|(((_, open), _), next)| {
            open.awaits_exception && next.kind.is_some() && runtimes::is_python_thread(line)
        });
        let interleaved = self.interleaved;
        let ended = has_ended.then(|| self.finish()).flatten().filter(|_| !is_interrupted);
        if is_interrupted {
            self.interleaved = interleaved + 1;
        }
        if let Some(start) = start {
            let (earlier, previous) = std::mem::take(&mut self.previous);
            let (first, headline) = match start.kind {
                None if !previous.is_empty() => (earlier, previous.as_str()),
                _ => (position, line),
            };
            let mut report = CrashReport {
                kind: start.kind,
                message: vec![headline.to_owned()],
                lines: vec![headline.to_owned()],
                ..CrashReport::default()
            };
            (start.read)(&mut report, line);
            self.open = Some((([first, position], report), start.read));
        } else if line.starts_with(|c: char| !c.is_whitespace()) {
            self.previous.0 = position;
            self.previous.1.replace_range(.., line);
        }
        ended
    }

    /// Ends the open report, and lets one that it has interrupted take the next exception.
    fn finish_and_resume(&mut self) -> Option<Located<P>> {
        let (waiting, read) = (self.interleaved.checked_sub(1), self.open.as_ref()?.1);
        let (span, report) = self.finish()?;
        if let Some(waiting) = waiting {
            let headline = report.unmasked_lines[..1].to_vec();
            let resumed = CrashReport {
                kind: Some(FailureKind::Uncaught),
                message: headline.clone(),
                lines: headline,
                awaits_exception: true,
                is_resumed: true,
                has_stack: true,
                ..CrashReport::default()
            };
            (self.open, self.interleaved) = (Some(((span, resumed), read)), waiting);
        }
        Some((span, report))
    }

    /// The report that the output has ended in.
    pub fn finish(&mut self) -> Option<Located<P>> {
        (self.foreign_lines, self.interleaved) = (0, 0);
        let ((span, mut report), _) = self.open.take()?;
        // Several threads may have named their exceptions in one line.
        if report.is_resumed && report.awaits_exception {
            return None;
        }
        if report.frames.is_empty() {
            report.frames.extend(report.place.take());
        }
        if report.needs_stack && !report.has_stack {
            report.kind = None;
        }
        if report.is_assertion {
            report.kind = report.kind.and(Some(FailureKind::Assertion));
        }
        report.mask();
        Some((span, report))
    }
}

impl CrashReport {
    /// To be called when it is complete, so that no secret affects how it is read.
    fn mask(&mut self) {
        self.unmasked_lines.clone_from(&self.lines);
        for text in self.lines.iter_mut().chain(&mut self.frames) {
            *text = quote(text);
        }
        for text in self.message.iter_mut().chain(&mut self.cause) {
            *text = mask_quoted(text);
        }
    }
}

fn quote(text: &str) -> String {
    mask_quoted(text).chars().take(LINE_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::{FailureKind, LINE_BYTES_MAX, ReportReader};

    #[test]
    fn ordinary_lines_are_no_reports() {
        let log = "log level: panic\nassertions: on\nERROR no panic: fine\nAssertionError: seen\n\
                   main.go:12: runtime error: index out of range\nProcess 7:";
        assert_eq!(ReportReader::read(log.lines().map(|it| ((), it.as_bytes()))), []);
    }

    #[test]
    fn words_of_a_runtime_without_its_report_are_no_failure() {
        let log = "fatal error: no route\nError: x\n    at f (/a.js:1:2)\nNode.js v20.1.0 is up";
        let reports = ReportReader::read(log.lines().map(|it| ((), it.as_bytes())));
        assert_eq!(Vec::from_iter(reports.iter().map(|it| it.1.kind)), [None, None]);
    }

    fn kinds(log: &str) -> Vec<FailureKind> {
        let reports = ReportReader::read(log.lines().map(|it| ((), it.as_bytes())));
        reports.into_iter().filter_map(|(_, report)| report.kind).collect()
    }

    #[test]
    fn a_headline_without_a_stack_is_no_failure() {
        for log in [
            "sync: always\npanic: false\nport: 8080",
            "Exception in thread pool, retrying\nready",
            "Exception in thread \"worker\" was handled\nready",
            "ERROR recovered from panic: oops\ngoroutine 7 [running]:\nmain.serve()\n\tmain.go:7",
            "10:00:01 INFO panic: false\n10:00:01 INFO port: 8080",
        ] {
            assert_eq!(kinds(log), [], "{log}");
        }
    }

    #[test]
    fn an_exception_group_counts_like_any_exception() {
        let group = "  + Exception Group Traceback (most recent call last):\n  \
                     |   File \"kv.py\", line 7, in run\n  | ExceptionGroup: x (1 sub-exception)\n  \
                     +-+---- 1 ----\n    | KeyError: 1\n    +-------";
        assert_eq!(
            kinds(&format!("Exception in thread Thread-1:\n{group}")),
            [FailureKind::Uncaught]
        );
        assert_eq!(kinds(&format!("retrying\n{group}")), []);
    }

    #[test]
    fn a_report_reads_the_same_behind_a_prefix() {
        let python =
            "Traceback (most recent call last):\n  File \"kv.py\", line 7, in run\nKeyError: 1";
        for (log, kind) in [
            (format!("Exception in thread Thread-1:\n{python}"), FailureKind::Uncaught),
            (
                format!("Unhandled exception in client_connected_cb\n{python}"),
                FailureKind::Uncaught,
            ),
            ("panic: oops\n\ngoroutine 1 [running]:\nmain.run()".to_owned(), FailureKind::Uncaught),
            (
                "SIGSEGV: segmentation violation\nPC=0x1 m=0\n\ngoroutine 1 [syscall]:\nmain.run()"
                    .to_owned(),
                FailureKind::MemoryFault,
            ),
            (
                "Exception in thread \"a\" java.io.IOException\n\tat kv.Log.run(Log.java:7)"
                    .to_owned(),
                FailureKind::Uncaught,
            ),
            ("thread 'a' panicked at src/log.rs:7:1:\noops".to_owned(), FailureKind::Uncaught),
        ] {
            let read = |prefix: &str| {
                let lines = log.lines().chain(["done"]).zip(0..);
                let lines = Vec::from_iter(lines.map(|(line, second)| {
                    format!("{}{line}", prefix.replace('?', &second.to_string()))
                }));
                ReportReader::read(lines.iter().map(|it| ((), it.as_bytes())))
            };
            assert_eq!(kinds(&log), [kind], "{log}");
            for prefix in ["kv.1 | ", "10:00:0? [web] "] {
                assert_eq!(read(prefix), read(""), "{prefix}{log}");
            }
            let behind_level = read("10:00:0? WARNING: ");
            assert_eq!(
                Vec::from_iter(behind_level.iter().flat_map(|it| it.1.kind)),
                [kind],
                "{log}"
            );
        }
    }

    #[test]
    fn each_of_two_threads_that_report_at_once_gets_an_exception() {
        let log = "Exception in thread A:\nTraceback (most recent call last):\n\
                   \x20 File \"kv.py\", line 7, in run\nException in thread B:\n\
                   Traceback (most recent call last):\n  File \"kv.py\", line 9, in run\n\
                   ConnectionResetError: [Errno 104]\n  File \"kv.py\", line 3, in get\nKeyError: 1";
        let reports = ReportReader::read(log.lines().map(|it| ((), it.as_bytes())));
        let messages = Vec::from_iter(reports.iter().map(|(_, it)| (it.kind, &*it.message[0])));
        let kind = Some(FailureKind::Uncaught);
        assert_eq!(messages, [(kind, "ConnectionResetError: [Errno 104]"), (kind, "KeyError: 1")]);
    }

    #[test]
    fn random_and_endless_reports_take_bounded_memory() {
        let text = "panic: |\tat a.b(|:| |Traceback (most recent call last):|future: <|KeyError|\
                    ==1==ERROR: AddressSanitizer: x|    #0 f a.c:1|  File \"a\", line 1, in f|\
                    thread 'a' panicked at a.rs:1|SUMMARY: |    at f (a.js:1:2)|||||";
        let long = [0xff; 3 * LINE_BYTES_MAX];
        let pieces = Vec::from_iter(text.split('|').map(str::as_bytes).chain([b"\xc3", &long[..]]));
        let (mut reader, mut random) =
            (ReportReader::default(), targets_core::seed::Seed(1).stream("log"));
        for _ in 0..3000 {
            let line = [(); 2].map(|()| *random.pick(&pieces).unwrap()).concat();
            for _ in 0..random.spread(1, 5) {
                reader.line((), &line);
            }
            if let Some(((_, it), _)) = &reader.open {
                assert!(it.lines.len() <= 3 && it.message.len() <= 2 && it.frames.len() <= 2);
            }
        }
    }
}
