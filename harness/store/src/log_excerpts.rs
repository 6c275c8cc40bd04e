//! Reads the logs of a run for its report, line by line: none is ever in memory as a whole.

use crate::RunDir;
use checkers_core::history::History;
use checkers_core::verdict::Judgement;
use rayon::prelude::*;
use reports::{LogExcerpt, LogSampler};
use std::fs::{self, OpenOptions};
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use targets_linux::cluster::{LOG_GAP, without_stamp};

/// How many lines of a node's log an error message shows: a whole trace of most languages.
const LOG_LINES: usize = 12;

const LOGS_MAX: usize = 64;

/// [`LOG_GAP`] in runs that version 0.1 has stored.
const LOG_GAP_0_1: &str = "[tribunal: output was left out here, because the log is too large]";

/// The rest of a longer line is skipped.
const LINE_BYTES_MAX: u64 = 8 << 10;

/// A timestamp that a service wrote itself is looked for so far into a line.
const STAMP_WITHIN_BYTES: usize = 64;

/// `2026-01-31T12:00:00`
const DATE_BYTES: usize = 19;

/// An excerpt of every log that has output. Without `origin_us`, the Unix time of the history's
/// time 0, lines have no time.
pub fn read(
    run: &RunDir,
    origin_us: Option<i64>,
    history: &History,
    judgements: &[Judgement],
) -> Vec<LogExcerpt> {
    let logs = list(run.path());
    let run_ns = history.events().last().map_or(0, |event| event.time_ns);
    let excerpt = |(source, path): &(String, String)| {
        let mask = targets_core::secrets::mask_quoted;
        let mut sampler = LogSampler::new(judgements, run_ns, logs.len(), mask);
        sampler.follow_values(judgements, history);
        let mut push = |time_ns, line: &[u8]| sampler.push(time_ns, line);
        if !read_lines(&run.file(path), origin_us, &mut push).unwrap_or(false) {
            sampler.mark_gap();
        }
        sampler.finish(source, path)
    };
    logs.par_iter().map(excerpt).collect()
}

/// The source and the relative path of each log. Files that nodes write themselves are left out,
/// because nothing has masked them.
fn list(run: &Path) -> Vec<(String, String)> {
    let names = |directory: &str| {
        let entries = fs::read_dir(run.join(directory)).into_iter().flatten().flatten();
        let entries = entries.filter(|entry| entry.file_type().is_ok_and(|it| !it.is_symlink()));
        let mut names: Vec<_> =
            entries.filter_map(|it| it.file_name().into_string().ok()).collect();
        // `n2` comes before `n10`.
        names.sort_by_cached_key(|it| {
            (it.replace(|c: char| c.is_ascii_digit(), ""), it.len(), it.clone())
        });
        names
    };
    let nodes = names("nodes").into_iter().map(|it| (it.clone(), format!("nodes/{it}/stderr.log")));
    let services = names("services")
        .into_iter()
        .filter_map(|it| Some((it.strip_suffix(".log")?.to_owned(), format!("services/{it}"))));
    let others =
        ["clients", "commands", "exec"].map(|name| (name.to_owned(), format!("{name}.log")));
    let has_output = |(_, path): &(String, String)| {
        fs::symlink_metadata(run.join(path)).is_ok_and(|file| file.is_file() && file.len() > 0)
    };
    nodes.chain(services).chain(others).filter(has_output).take(LOGS_MAX).collect()
}

/// Passes each line of a node's log that has a time, and says whether that was all of its output.
pub fn read_whole_log(
    run: &RunDir,
    node: &str,
    origin_us: i64,
    bytes_max: u64,
    take: &mut dyn FnMut(i64, &str),
) -> bool {
    let path = run.file(&format!("nodes/{node}/stderr.log"));
    let mut take = |time_ns: Option<i64>, line: &[u8]| {
        time_ns.into_iter().for_each(|it| take(it, &String::from_utf8_lossy(line)));
    };
    fs::symlink_metadata(&path).is_ok_and(|it| it.len() <= bytes_max)
        && read_lines(&path, Some(origin_us), &mut take).unwrap_or(false)
}

/// Says whether the log is complete.
fn read_lines(
    path: &Path,
    origin_us: Option<i64>,
    take: &mut dyn FnMut(Option<i64>, &[u8]),
) -> io::Result<bool> {
    // A node can replace its log with a link to any file, or with a FIFO.
    let flags = nix::libc::O_NOFOLLOW | nix::libc::O_NONBLOCK;
    let file = OpenOptions::new().read(true).custom_flags(flags).open(path)?;
    let length = file.metadata()?.len();
    let mut log = BufReader::with_capacity(256 << 10, file.take(length));
    let (mut line, mut stamps, mut time_ns) = (Vec::new(), StampParser::default(), None);
    let mut is_complete = true;
    while log.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? > 0 {
        if line.pop_if(|last| *last == b'\n').is_none() {
            log.skip_until(b'\n')?;
        }
        let mut text = &line[..];
        is_complete &= ![LOG_GAP, LOG_GAP_0_1].iter().any(|gap| text.ends_with(gap.as_bytes()));
        // A line without a timestamp continues the one before.
        if let Some((origin_us, (unix_us, rest))) = origin_us.zip(stamps.split(text)) {
            time_ns = Some(unix_us.saturating_sub(origin_us).saturating_mul(1_000));
            text = rest;
        }
        take(time_ns, text);
        line.clear();
    }
    Ok(is_complete)
}

/// Parses RFC 3339 timestamps. Most lines share their second with the line before.
#[derive(Default)]
struct StampParser {
    last: Option<([u8; DATE_BYTES], i64)>,
}

impl StampParser {
    /// The Unix time of a line in microseconds, and its text without a leading timestamp.
    fn split<'a>(&mut self, line: &'a [u8]) -> Option<(i64, &'a [u8])> {
        if let Some((unix_us, rest)) = self.parse(line) {
            return Some((unix_us, rest.strip_prefix(b" ").unwrap_or(rest)));
        }
        let mut starts = 1..line.len().min(STAMP_WITHIN_BYTES);
        starts.find_map(|start| self.parse(&line[start..])).map(|(unix_us, _)| (unix_us, line))
    }

    fn parse<'a>(&mut self, text: &'a [u8]) -> Option<(i64, &'a [u8])> {
        let (date, mut rest) = text.split_first_chunk::<DATE_BYTES>()?;
        if date[10] != b'T' || date[4] != b'-' {
            return None;
        }
        let second = match self.last {
            Some((known, second)) if known == *date => second,
            _ => {
                let time: jiff::civil::DateTime = str::from_utf8(date).ok()?.parse().ok()?;
                let second = jiff::tz::Offset::UTC.to_timestamp(time).ok()?.as_second();
                self.last.insert((*date, second)).1
            }
        };
        let mut micros = 0;
        if let [b'.' | b',', fraction @ ..] = rest {
            let length = fraction.iter().take_while(|byte| byte.is_ascii_digit()).count();
            let digits = fraction[..length].iter().chain(b"000000").take(6);
            micros = digits.fold(0, |sum, digit| 10 * sum + i64::from(digit - b'0'));
            rest = &fraction[length..];
        }
        let (offset_s, rest) = match rest {
            [b'Z', rest @ ..] => (0, rest),
            [sign @ (b'+' | b'-'), h1, h2, b':', m1, m2, rest @ ..]
            | [sign @ (b'+' | b'-'), h1, h2, m1, m2, rest @ ..] => {
                let number = |digits: [u8; 2]| str::from_utf8(&digits).ok()?.parse::<i64>().ok();
                let seconds = 3600 * number([*h1, *h2])? + 60 * number([*m1, *m2])?;
                (if *sign == b'+' { seconds } else { -seconds }, rest)
            }
            _ => return None,
        };
        Some(((second - offset_s) * 1_000_000 + micros, rest))
    }
}

/// The end of a log, for an error message; nothing if nothing stands in it. The log itself is
/// removed with a run that has not begun.
pub fn log_end(log: &Path) -> Option<String> {
    let text = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&text);
    let lines = text.lines().map(|line| &line[line.len() - without_stamp(line.as_bytes()).len()..]);
    let lines: Vec<&str> = lines.rev().take(LOG_LINES).collect();
    // The cause often stands at the end of a long line, behind the path of a file.
    let whole = |line: &&str| {
        format!(
            "  | {}",
            harness_config::terminal::screen::harmless_sentence(
                &targets_core::secrets::mask_quoted(
                    &anstream::adapter::strip_str(line).to_string()
                )
            )
        )
    };
    let lines: Vec<String> = lines.iter().rev().map(whole).collect();
    (!lines.is_empty()).then(|| format!("end of its log:\n{}", lines.join("\n")))
}

#[cfg(test)]
mod tests {
    use super::{StampParser, list};

    #[test]
    fn timestamps_of_tribunal_docker_journald_and_json_logs_are_read() {
        let json = r#"{"level":"info","ts":"1970-01-01T00:00:04.250Z"}"#;
        for (line, expected) in [
            ("1970-01-01T00:00:01.000002Z up", Some((1_000_002, "up"))),
            ("1970-01-01T00:00:01.000002999Z  up", Some((1_000_002, " up"))),
            ("1970-01-01T01:00:03.5+0100 host", Some((3_500_000, "host"))),
            ("1969-12-31T23:00:03-01:00", Some((3_000_000, ""))),
            (json, Some((4_250_000, json))),
            ("1970-01-01T00:00:01 local time", None),
            ("1970-13-01T00:00:01Z", None),
        ] {
            let expected = expected.map(|(us, text)| (us, text.as_bytes()));
            assert_eq!(StampParser::default().split(line.as_bytes()), expected, "{line}");
        }
    }

    proptest::proptest! {
        #[test]
        fn no_line_panics_the_parser(line in "[0-9]{4}-[0-9-]{5}T[0-9:]{8}[0-9.,:+Zé -]{0,30}") {
            let rest = StampParser::default().split(line.as_bytes()).map(|(_, rest)| rest);
            proptest::prop_assert!(line.as_bytes().ends_with(rest.unwrap_or_default()));
        }
    }

    #[test]
    fn a_log_that_a_node_replaced_with_a_link_is_not_read() {
        let run = tempfile::tempdir().unwrap();
        let path = |name: &str| run.path().join(name);
        for directory in ["nodes/n1", "nodes/n2"] {
            std::fs::create_dir_all(path(directory)).unwrap();
        }
        std::fs::write(path("nodes/n1/stderr.log"), "up\n").unwrap();
        std::os::unix::fs::symlink(path("nodes/n1/stderr.log"), path("nodes/n2/stderr.log"))
            .unwrap();
        std::os::unix::fs::symlink(path("nodes/n1"), path("nodes/n3")).unwrap();
        assert_eq!(list(run.path()), [("n1".to_owned(), "nodes/n1/stderr.log".to_owned())]);
    }
}
