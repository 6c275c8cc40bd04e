//! Reduces a log of any size to an excerpt, in one pass and in bounded memory.
//!
//! A log that fits is kept whole. Otherwise the lines around a violation and at the end come first,
//! then those that are rare in their part of the run, as an election among a million heartbeats.

use crate::context::{Line, LogExcerpt};
use crate::focus::{self, end_of};
use crate::text;
use crate::unique_value::UniqueValue;
use checkers_core::history::History;
use checkers_core::verdict::{Judgement, Verdict};
use rustc_hash::FxHashMap;
use std::collections::{BinaryHeap, VecDeque};

/// What the excerpts of all logs may take of a page, with their markup.
const PAGE_BYTES_MAX: usize = 1_500_000;
const MARKUP_BYTES: usize = 130;

/// So many lines before and after each moment of a violation are kept first.
const CONTEXT_LINES: usize = 30;
const FOLLOWED_LINES_MAX: usize = 100;
const VIOLATIONS_MAX: usize = 4;

/// A line is masked before it is shortened for the page, so it is kept longer than it is shown.
const RAW_BYTES_MAX: usize = 4096;

/// Parts of the run, in each of which lines are ranked by rarity.
const BUCKETS: u64 = 100;
const SHAPES_MAX: usize = 1024;
const SHAPE_BYTES: usize = 160;

impl Line {
    /// Escaping makes five bytes of one.
    fn page_bytes(&self) -> usize {
        let escaped = self.text.bytes().filter(|byte| b"<>&\"'".contains(byte)).count();
        MARKUP_BYTES + self.text.len() + 4 * escaped
    }
}

/// A line whose rank is not final, because a violation or the end of the log may follow it.
#[derive(Debug, Default)]
struct Recent {
    rank: u64,
    number: u64,
    time_ns: Option<i64>,
    bytes: Vec<u8>,
}

/// Makes the excerpt of one log from its lines.
#[derive(Debug)]
pub struct LogSampler {
    mask: fn(&str) -> String,
    /// The moments of violations that are still to come, the next one last.
    moments: Vec<i64>,
    /// Lines with these values are kept first.
    values: Vec<UniqueValue>,
    followed_lines: usize,
    bucket_ns: i64,
    bucket: Option<i64>,
    /// How often each shape of line has occurred in this bucket, and its order of appearance.
    shapes: FxHashMap<u64, (u64, u64)>,
    recent: VecDeque<Recent>,
    context_left: usize,
    /// The worst rank on top.
    kept: BinaryHeap<(u64, Line)>,
    /// Lines of this rank and worse no longer fit.
    cutoff: u64,
    bytes: usize,
    bytes_max: usize,
    total_lines: u64,
    has_gap: bool,
}

impl LogSampler {
    /// A sampler for one of `logs` logs of a run that lasted `run_ns`. `mask` removes secrets.
    pub fn new(
        judgements: &[Judgement],
        run_ns: u64,
        logs: usize,
        mask: fn(&str) -> String,
    ) -> Self {
        let violations = judgements.iter().filter_map(|judgement| match &judgement.verdict {
            Verdict::Invalid { evidence } => focus::operations(evidence),
            _ => None,
        });
        let moments = violations
            .take(VIOLATIONS_MAX)
            .flat_map(|(ops, offending)| [ops.first().copied().unwrap_or(offending), offending]);
        let mut moments: Vec<i64> = moments.map(|op| super::signed(end_of(op))).collect();
        moments.sort_unstable_by(|a, b| b.cmp(a));
        Self {
            mask,
            moments,
            values: Vec::new(),
            followed_lines: 0,
            bucket_ns: super::signed(run_ns / BUCKETS).max(100_000_000),
            bucket: None,
            shapes: FxHashMap::default(),
            recent: VecDeque::new(),
            context_left: 0,
            kept: BinaryHeap::new(),
            cutoff: u64::MAX,
            bytes: 0,
            bytes_max: PAGE_BYTES_MAX / logs.max(1),
            total_lines: 0,
            has_gap: false,
        }
    }

    /// Also keeps the lines that have the unique value of a violation's operation.
    pub fn follow_values(&mut self, judgements: &[Judgement], history: &History) {
        for Judgement { checker, verdict, .. } in judgements {
            if let Verdict::Invalid { evidence } = verdict {
                self.values.extend(UniqueValue::all_of(checker, evidence, history));
            }
        }
    }

    /// Takes the next line, with its time since the run began if that is known.
    pub fn push(&mut self, time_ns: Option<i64>, line: &[u8]) {
        self.total_lines += 1;
        while self.moments.pop_if(|ns| time_ns.is_some_and(|now_ns| now_ns >= *ns)).is_some() {
            self.recent.iter_mut().for_each(|line| line.rank = 0);
            self.context_left = CONTEXT_LINES;
        }
        let rarity = self.rarity(time_ns, line);
        let is_followed = self.followed_lines < FOLLOWED_LINES_MAX
            && self
                .values
                .iter()
                .any(|it| it.is_in(&without_colours(&String::from_utf8_lossy(line)), time_ns));
        self.followed_lines += usize::from(is_followed);
        let rank = if self.context_left > 0 || is_followed { 0 } else { rarity };
        self.context_left = self.context_left.saturating_sub(1);
        // The oldest line's buffer is used again, so that a line costs no allocation.
        let oldest = (self.recent.len() == CONTEXT_LINES).then(|| self.recent.pop_front());
        let mut bytes = oldest.flatten().map_or_default(|oldest| self.admit(oldest));
        bytes.clear();
        bytes.extend_from_slice(&line[..line.len().min(RAW_BYTES_MAX)]);
        self.recent.push_back(Recent { rank, number: self.total_lines, time_ns, bytes });
    }

    /// Notes that output is missing from the file itself.
    pub fn mark_gap(&mut self) {
        self.has_gap = true;
    }

    /// The excerpt of the log of `source`, which is at `path` below the run's directory.
    pub fn finish(mut self, source: &str, path: &str) -> LogExcerpt {
        while let Some(line) = self.recent.pop_front() {
            let rank = line.rank.min(1);
            self.admit(Recent { rank, ..line });
        }
        let mut lines: Vec<Line> = self.kept.into_iter().map(|(_, line)| line).collect();
        lines.sort_unstable();
        let (source, path) = (text::bounded(source, 40), path.to_owned());
        LogExcerpt { source, path, lines, total_lines: self.total_lines, has_gap: self.has_gap }
    }

    /// Lower for rarer lines; at least 2.
    fn rarity(&mut self, time_ns: Option<i64>, line: &[u8]) -> u64 {
        let bucket = time_ns.map(|ns| ns.div_euclid(self.bucket_ns));
        if std::mem::replace(&mut self.bucket, bucket) != bucket {
            self.shapes.clear();
        }
        let (shape, known) = (shape(line), self.shapes.len());
        if known == SHAPES_MAX && !self.shapes.contains_key(&shape) {
            return SHAPES_MAX as u64;
        }
        let (seen, order) = self.shapes.entry(shape).or_insert((0, known as u64));
        *seen += 1;
        2 + 64 * (*seen - 1) + *order
    }

    /// Keeps a line if its rank allows, and gives its buffer back.
    fn admit(&mut self, Recent { rank, number, time_ns, bytes }: Recent) -> Vec<u8> {
        if rank >= self.cutoff {
            return bytes;
        }
        let text = (self.mask)(&without_colours(&String::from_utf8_lossy(&bytes)));
        let line = Line { number, time_ns, text: text::plain(text.trim_end()) };
        self.bytes += line.page_bytes();
        self.kept.push((rank, line));
        while self.bytes > self.bytes_max
            && let Some((rank, line)) = self.kept.pop()
        {
            self.bytes -= line.page_bytes();
            self.cutoff = rank;
        }
        bytes
    }
}

/// A hash of the words without digits, so that lines differing in times and ids have one shape.
pub(super) fn shape(line: &[u8]) -> u64 {
    let mix =
        |hash: u64, next: u64| (hash.rotate_left(5) ^ next).wrapping_mul(0x517c_c1b7_2722_0a95);
    let (mut hash, mut word, mut has_digit) = (0, 0, false);
    for byte in &line[..line.len().min(SHAPE_BYTES)] {
        if byte.is_ascii_alphanumeric() {
            word = mix(word, u64::from(*byte));
            has_digit |= byte.is_ascii_digit();
        } else {
            if word != 0 && !has_digit {
                hash = mix(hash, word);
            }
            (word, has_digit) = (0, false);
        }
    }
    if has_digit || line.len() > SHAPE_BYTES { hash } else { mix(hash, word) }
}

/// The text without the escape sequences that colour it on a terminal.
fn without_colours(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';').strip_prefix('m') {
            Some(rest) => plain += rest,
            None => plain.extend(["\u{1b}[", part]),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::{LogSampler, PAGE_BYTES_MAX};

    fn sampler() -> LogSampler {
        LogSampler::new(&[], 10_000_000_000, 10, |text| text.replace("hunter2", "***"))
    }

    #[test]
    fn a_small_log_is_kept_whole_without_colours_and_secrets() {
        let mut sampler = sampler();
        sampler.push(Some(1), b"\x1b[1;31mlogin hun\x1b[0mter2\x1b[2J \xff\r");
        (0..100).for_each(|_| sampler.push(Some(2), b"again"));
        let excerpt = sampler.finish("n1", "nodes/n1/stderr.log");
        assert_eq!(excerpt.lines.len(), 101);
        assert_eq!(excerpt.lines[0].text, "login ***\\u{1b}[2J \u{fffd}");
    }

    #[test]
    fn a_large_log_keeps_rare_lines_the_context_of_a_violation_and_its_end() {
        let mut sampler = sampler();
        sampler.moments = vec![7_000_010_000];
        for number in 1..=500_000_i64 {
            let line = match number {
                123_456 => "became leader at term 7".to_owned(),
                _ => format!("<<<< heartbeat {number} from 8e9e05c52164694d"),
            };
            sampler.push(Some(number * 20_000), line.as_bytes());
        }
        let excerpt = sampler.finish("n1", "nodes/n1/stderr.log");
        let has = |number| excerpt.lines.iter().any(|line| line.number == number);
        assert!([123_456, 349_980, 350_020, 500_000].into_iter().all(has));
        let bytes: usize = excerpt.lines.iter().map(super::Line::page_bytes).sum();
        assert!((PAGE_BYTES_MAX / 20..=PAGE_BYTES_MAX / 10).contains(&bytes), "{bytes}");
    }
}
