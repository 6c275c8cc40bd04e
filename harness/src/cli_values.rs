//! What several commands take on their lines: the store, durations, and choices from a few words.

pub use crate::compat::on::On;

use clap::{Args, ValueEnum};
use std::path::PathBuf;
use std::time::Duration;

/// Where stored runs are.
#[derive(Clone, Debug, Args)]
pub struct StoreArgs {
    /// Directory of stored runs
    #[arg(long, default_value = "store", env = "TRIBUNAL_STORE", value_name = "DIR")]
    pub store: PathBuf,
}

/// What ends a run early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum StopOn {
    /// The history so far already violates the claim
    Violation,
}

/// How nodes are connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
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

/// How progress is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Progress {
    /// A live status line on a terminal, nothing when piped
    Auto,
    /// One line per phase and every ten seconds
    Plain,
    /// No progress output
    None,
}

/// Reads a duration with a unit: `500ms`, `30s`, `2m`, `1h30m`.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    // Jepsen's flags take a number of seconds.
    targets::user_input::parse_duration(text).map_err(|error| match text.parse::<u32>() {
        Ok(seconds) => format!("{error}; for seconds, write {seconds}s"),
        Err(_) => error.to_string(),
    })
}

/// Reads a number of clients. Jepsen's `2n`, a multiple of the nodes, is refused with a hint.
pub(crate) fn clients(text: &str) -> Result<u32, String> {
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
