//! What several commands take on their lines: the store, durations, and choices from a few words.

use crate::terminal::suggest;
use checkers_core::reason::Reason;
use clap::{Args, ValueEnum};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;
use targets_clients::drivers::VALUE_BYTES_MAX;

/// Where stored runs are.
#[derive(Clone, Debug, Args)]
pub struct StoreArgs {
    /// Directory of stored runs
    #[arg(long, default_value = "store", env = "TRIBUNAL_STORE", value_name = "DIR")]
    pub store: PathBuf,
}

/// A value of `--accept-warnings`.
pub(crate) fn warning_code(code: &str) -> Result<Reason, String> {
    Reason::with_code(code.trim()).ok_or_else(|| {
        let known = Reason::ALL.iter().map(|reason| reason.code());
        suggest::unknown("code", code, known, "docs/reference/reasons.md")
    })
}

/// What ends a run early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StopOn {
    /// The history so far already violates the claim
    Violation,
}

/// How nodes are connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fabric {
    /// Namespaces if the machine allows them, otherwise loopback
    Auto,
    /// One network namespace per node, connected by a packet switch
    Namespaces,
    /// Plain processes on loopback: kill and pause faults only
    Loopback,
}

impl Fabric {
    /// The word on the command line.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Auto => "auto",
            Self::Namespaces => "namespaces",
            Self::Loopback => "loopback",
        }
    }
}

/// Reads a duration with a unit: `500ms`, `30s`, `2m`, `1h30m`.
pub fn duration(text: &str) -> Result<Duration, String> {
    // Jepsen's flags take a number of seconds.
    targets_core::user_input::parse_duration(text).map_err(|error| match text.parse::<u32>() {
        Ok(seconds) => format!("{error}; for seconds, write {seconds}s"),
        Err(_) => error.to_string(),
    })
}

/// Reads a number of clients. Jepsen's `2n`, a multiple of the nodes, is refused with a hint.
pub fn clients(text: &str) -> Result<u32, String> {
    if let Some(per_node) = text.strip_suffix('n').and_then(|it| it.parse::<u16>().ok()) {
        let total = u32::from(per_node) * 5;
        return Err(format!(
            "expected the total number of clients: for {per_node} per node on 5 nodes, write \
             {total}, or use --concurrency with --node-count"
        ));
    }
    let count = text.parse::<u32>().ok().filter(|count| (1..=1000).contains(count));
    count.ok_or_else(|| "expected a number from 1 to 1000".to_owned())
}

/// How many nodes a run can have.
const NODES: RangeInclusive<u8> = 1..=checkers_core::CLUSTER_NODES_MAX;

/// How many nodes `5` or `a,b,c` stands for.
pub fn node_count(text: &str) -> Result<u8, String> {
    let count = match text.parse::<u64>() {
        Ok(number) => number,
        Err(_) if text.split(',').any(str::is_empty) => {
            return Err("expected a number or a comma-separated list of services".to_owned());
        }
        Err(_) => text.split(',').count() as u64,
    };
    let (least, most) = (NODES.start(), NODES.end());
    let count = u8::try_from(count).ok().filter(|count| NODES.contains(count));
    count.ok_or_else(|| format!("a cluster has {least} to {most} nodes"))
}

/// The services in a value of `--nodes`; none if it is a number.
pub fn service_names(nodes: &str) -> Vec<String> {
    match nodes.parse::<u64>() {
        Ok(_) => Vec::new(),
        Err(_) => nodes.split(',').map(str::to_owned).collect(),
    }
}

/// Reads `MIN..MAX`, or one number for both.
fn range<T: PartialOrd + Clone>(
    text: &str,
    one: impl Fn(&str) -> Result<T, String>,
) -> Result<(T, T), String> {
    let (low, high) = match text.split_once("..") {
        Some((low, high)) => (one(low)?, one(high)?),
        None => {
            let both = one(text)?;
            (both.clone(), both)
        }
    };
    if low > high {
        return Err("the minimum must not exceed the maximum".to_owned());
    }
    Ok((low, high))
}

/// Reads `150..250`.
pub fn count_range(text: &str) -> Result<(u32, u32), String> {
    let hint = "expected numbers from 1 to 1000000, such as 150..250";
    let one = |text: &str| {
        let number = text.parse().ok().filter(|number| (1..=1_000_000).contains(number));
        number.ok_or_else(|| hint.to_owned())
    };
    range(text, one)
}

/// Reads `16..8192`, in bytes.
pub(crate) fn size_range(text: &str) -> Result<(u32, u32), String> {
    range(text, |text| {
        let size = text.parse().ok().filter(|size| (1..=VALUE_BYTES_MAX as u32).contains(size));
        size.ok_or_else(|| {
            format!("expected 1 to {VALUE_BYTES_MAX} bytes, such as 4096 or 16..8192")
        })
    })
}

/// Reads `100us..400us`, in microseconds.
pub fn us_range(text: &str) -> Result<(u32, u32), String> {
    let hint = "expected durations up to 10s, such as 100us..400us or 2ms";
    let one = |text: &str| {
        let duration: jiff::SignedDuration = text.parse().map_err(|_| hint.to_owned())?;
        let us = u32::try_from(duration.as_micros()).ok().filter(|us| *us <= 10_000_000);
        us.ok_or_else(|| hint.to_owned())
    };
    range(text, one)
}

/// Reads `2,1,1`.
pub fn mix(text: &str) -> Result<(u32, u32, u32), String> {
    let numbers: Vec<u32> = text.split(',').map_while(|part| part.parse().ok()).collect();
    match numbers[..] {
        [read, write, cas] if numbers.iter().all(|weight| (1..=1000).contains(weight)) => {
            Ok((read, write, cas))
        }
        _ => Err("expected three weights from 1 to 1000, such as 2,1,1".to_owned()),
    }
}

/// What an attempt of an exploration does after it has healed its fault and checked the invariants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AttemptMode {
    /// Nothing more
    Once,
    /// Run the command again until it passes
    Rerun,
    /// Do that, and check the invariants again
    Recheck,
    /// Run it again until it passes, knowing that it leaves no data that makes it fail
    Confirm,
}

/// What the runs without a fault have shown. An attempt of an exploration is held to that.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Baseline {
    /// Whether the command announces the body of its test.
    pub has_body: bool,
    /// Whether that body can pass again in the same process.
    pub repeats_body: bool,
    /// How many distinct values the test adds to the listing of effects.
    pub effects: u64,
    /// How many writing calls the test makes, if the service answers each with 201, 202 or 204.
    pub accepted_writes: u64,
    /// The requests and distinct replies of the fixtures between two runs of the body.
    #[serde(default)]
    pub fixture_messages: u64,
    /// Whether the body can pass again with the fixtures of its first run. A run without a fault
    /// tries that if this is set.
    #[serde(default)]
    pub keeps_all_fixtures: bool,
    /// Whether another step has hung, so that the exploration need not wait long for this one.
    #[serde(default)]
    pub has_hung: bool,
    /// A line of the test function, or 0. A run without a fault ends the test after it.
    #[serde(default)]
    pub last_line: u32,
    /// The value of `effects` for a test that ends after that line.
    #[serde(default)]
    pub effects_until_line: u64,
    /// The ids of the call sites in the test's code that send a request.
    #[serde(default)]
    pub calling_sites: BTreeSet<u32>,
}

impl std::fmt::Display for Baseline {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let body = if self.has_body { "body," } else { "" };
        let repeats = if self.repeats_body { "repeats," } else { "" };
        let keeps = if self.keeps_all_fixtures { "same-fixtures," } else { "" };
        let hung = if self.has_hung { "hung," } else { "" };
        write!(f, "{body}{repeats}{keeps}{hung}")?;
        write!(f, "effects={},accepted={}", self.effects, self.accepted_writes)?;
        if self.last_line > 0 {
            write!(f, ",line={},effects-until-line={}", self.last_line, self.effects_until_line)?;
        }
        for site in &self.calling_sites {
            write!(f, ",site={site}")?;
        }
        match self.fixture_messages {
            0 => Ok(()),
            count => write!(f, ",fixtures={count}"),
        }
    }
}

impl std::str::FromStr for Baseline {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        const U32_MAX: u64 = u32::MAX as u64;
        let mut baseline = Self::default();
        for part in text.split(',') {
            match (part, part.split_once('=').map(|(name, count)| (name, count.parse()))) {
                ("body", _) => baseline.has_body = true,
                ("repeats", _) => baseline.repeats_body = true,
                ("same-fixtures", _) => baseline.keeps_all_fixtures = true,
                ("hung", _) => baseline.has_hung = true,
                (_, Some(("effects", Ok(count)))) => baseline.effects = count,
                (_, Some(("line", Ok(line @ ..=U32_MAX)))) => baseline.last_line = line as u32,
                (_, Some(("effects-until-line", Ok(count)))) => baseline.effects_until_line = count,
                (_, Some(("site", Ok(site @ ..=U32_MAX)))) => {
                    baseline.calling_sites.insert(site as u32);
                }
                (_, Some(("accepted", Ok(count)))) => baseline.accepted_writes = count,
                (_, Some(("fixtures", Ok(count)))) => baseline.fixture_messages = count,
                _ => return Err("expected a baseline such as body,repeats,effects=1".to_owned()),
            }
        }
        Ok(baseline)
    }
}
