//! The values that took effect, as a command prints them: one on each line, or a JSON array.

use super::Record;
use schemars::JsonSchema;
use std::collections::BTreeSet;

use crate::words::quoted;
use serde::{Deserialize, Serialize};

const QUOTED_CHARS_MAX: usize = 120;

/// What a service guarantees of the effect of each request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Guarantee {
    /// It is neither lost nor duplicated. This applies unless one of the next two is given.
    ExactlyOnce,
    /// It may be duplicated.
    AtLeastOnce,
    /// It may be lost.
    AtMostOnce,
    /// It first occurs after those of the requests that were acknowledged before it was sent.
    InOrder,
}

impl Guarantee {
    /// Whether this is the only one of `all` about how often an effect occurs.
    pub fn is_sole_count(self, all: &[Self]) -> bool {
        all.contains(&self) && all.iter().all(|it| [self, Self::InOrder].contains(it))
    }
}

/// The last result of the command of `[effects]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Listing {
    /// What the values are checked against.
    pub expect: Vec<Guarantee>,
    /// For each node that was asked, its submitted values in the order of its output.
    pub values: Vec<Vec<i64>>,
    /// How many values this run has not submitted.
    pub foreign_values: usize,
    /// The first line without a value: a header, a warning, or an error that cut the list short.
    pub other_text: Option<String>,
    /// Why there is no usable list.
    pub error: Option<String>,
    /// How long the list had not grown; nothing if the run stopped waiting for another reason.
    pub stalled_ms: Option<u64>,
    /// The first values that were neither submitted nor listed before the workload, if they are
    /// not allowed. They are text, because secrets are masked in them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unrequested: Vec<String>,
    /// Whether such values may be older: the first listing failed, or mounts supplied data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_baseline: bool,
    /// The submitted values that a broker still holds.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub pending: BTreeSet<i64>,
    /// Whether each node lists only its own effects.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_separate: bool,
    /// How many values took effect only after the workers were restarted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after_restart: Option<usize>,
}

impl Record for Listing {
    const NAME: &str = "effects";
}

impl Listing {
    /// Adds the output of one node.
    pub fn add_output(&mut self, output: &str, is_submitted: impl Fn(i64) -> bool) {
        self.add_output_except(output, is_submitted, |_| false);
    }

    /// The same for a command whose usual warnings are known. Returns the values that were not
    /// submitted.
    pub fn add_output_except(
        &mut self,
        output: &str,
        is_submitted: impl Fn(i64) -> bool,
        is_usual: impl Fn(&str) -> bool,
    ) -> Vec<i64> {
        let (mut values, mut texts) = (Vec::new(), Vec::new());
        for line in output.trim_start_matches('\u{feff}').lines().map(str::trim) {
            match parse_line(line) {
                Some(numbers) => values.extend(numbers),
                None => texts.push(line),
            }
        }
        let foreign = Vec::from_iter(values.extract_if(.., |value| !is_submitted(*value)));
        // Another column may be a count, so ignoring it could hide a duplicate.
        if let Some(line) = texts.iter().find(|line| numbers_in(line).any(&is_submitted)) {
            let shown = quoted(line, QUOTED_CHARS_MAX);
            let hint = if line.contains('"') { "; for JSON, set `pointer`" } else { "" };
            self.error.get_or_insert_with(|| {
                format!("expected only a value on each line, but got \"{shown}\"{hint}")
            });
        }
        // A command that has never listed a value may always print the same error.
        let unusual = texts.into_iter().find(|line| values.is_empty() || !is_usual(line));
        self.other_text = self.other_text.take().or(unusual.map(|it| quoted(it, QUOTED_CHARS_MAX)));
        self.foreign_values += foreign.len();
        self.values.push(values);
        foreign
    }

    /// The last node's list alone, if the others may be earlier views of the same database.
    pub(super) fn as_shared(&self) -> Option<Self> {
        let (last, others) = self.values.split_last().filter(|_| !self.is_separate)?;
        let all = BTreeSet::from_iter(last);
        let is_view =
            |list: &Vec<i64>| 2 * list.len() > last.len() && list.iter().all(|it| all.contains(it));
        others.iter().all(is_view).then(|| Self { values: vec![last.clone()], ..self.clone() })
    }

    /// How many effects it has, including duplicates.
    pub fn count(&self) -> usize {
        self.values.iter().map(Vec::len).sum()
    }
}

/// Every run of digits in a text.
pub fn numbers_in(text: &str) -> impl Iterator<Item = i64> {
    text.split(|c: char| !c.is_ascii_digit()).flat_map(str::parse)
}

/// The values of a trimmed line; nothing if it has other text.
pub fn parse_line(line: &str) -> Option<Vec<i64>> {
    let integer = |text: &str| text.trim().trim_matches('"').parse().ok();
    match line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        // Go encodes an empty slice as `null`.
        _ if ["", "[", "]", "[]", "null"].contains(&line) => Some(Vec::new()),
        Some(elements) => elements.split(',').map(integer).collect(),
        None => Some(vec![integer(line.trim_end_matches(','))?]),
    }
}
