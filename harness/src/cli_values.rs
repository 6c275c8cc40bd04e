//! What several commands take on their lines: the store, durations, and choices from a few words.

pub use crate::compat::on::On;

use clap::{Args, ValueEnum};
use std::path::PathBuf;
use std::time::Duration;

/// Where stored runs are.
#[derive(Clone, Debug, Args)]
pub struct StoreArgs {
    /// The folder that holds stored runs
    #[arg(long, default_value = "store", env = "TRIBUNAL_STORE", value_name = "DIR")]
    pub store: PathBuf,
}

/// What ends a run early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum StopOn {
    /// The claim is broken, whatever comes next
    Violation,
}

/// How nodes are connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Fabric {
    /// Namespaces where the machine allows them, else loopback
    Auto,
    /// Each node in its own network namespace, joined by a packet switch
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
    /// A live line on a terminal, nothing when piped
    Auto,
    /// A line a phase and every ten seconds
    Plain,
    /// Nothing
    None,
}

/// Reads a duration with a unit: `500ms`, `30s`, `2m`, `1h30m`.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    targets::user_input::parse_duration(text).map_err(|error| error.to_string())
}
