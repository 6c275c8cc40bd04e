//! Finds what runtimes and sanitizers report in the output of a program. The same reading decides
//! whether a node has failed, and which bug that was. Pure.

mod runtimes;

use checkers_core::crashes::FailureKind;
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
    /// Its headline and its message, without secrets.
    pub lines: Vec<String>,
    /// The parts of those that say what went wrong, uncut.
    pub message: Vec<String>,
    /// The innermost error that it wraps, if its runtime prints both as one report.
    pub cause: Option<String>,
    /// Whether it and the previous report show an exception and its cause.
    pub continues_chain: bool,
    /// The innermost frames of the program's own code, or else the place in its source.
    pub frames: Vec<String>,
    place: Option<String>,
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
        let start = runtimes::start(&line);
        let part = match &mut self.open {
            Some(((span, report), read)) if start.is_none_or(|it| it.kind.is_none()) => {
                let part = read(report, &line);
                if let Part::Inner | Part::Last = part {
                    span[1] = position;
                    return (part == Part::Last).then(|| self.finish())?;
                }
                part
            }
            _ => Part::After,
        };
        self.foreign_lines += 1;
        let has_ended =
            part == Part::After || start.is_some() || self.foreign_lines > FOREIGN_LINES_MAX;
        let ended = has_ended.then(|| self.finish()).flatten();
        if let Some(start) = start {
            let (earlier, previous) = std::mem::take(&mut self.previous);
            let (first, headline) = match start.kind {
                None if !previous.is_empty() => (earlier, previous.as_str()),
                _ => (position, &*line),
            };
            let mut report = CrashReport {
                kind: start.kind,
                message: vec![mask_quoted(headline)],
                lines: vec![quote(headline)],
                ..CrashReport::default()
            };
            (start.read)(&mut report, &line);
            self.open = Some((([first, position], report), start.read));
        } else if line.starts_with(|c: char| !c.is_whitespace()) {
            self.previous.0 = position;
            self.previous.1.replace_range(.., &line);
        }
        ended
    }

    /// The report that the output has ended in.
    pub fn finish(&mut self) -> Option<Located<P>> {
        self.foreign_lines = 0;
        let ((span, mut report), _) = self.open.take()?;
        if report.frames.is_empty() {
            report.frames.extend(report.place.take());
        }
        if report.is_assertion {
            report.kind = report.kind.and(Some(FailureKind::Assertion));
        }
        Some((span, report))
    }
}

fn quote(text: &str) -> String {
    mask_quoted(text).chars().take(LINE_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::{LINE_BYTES_MAX, ReportReader};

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
