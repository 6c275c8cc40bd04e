//! The flags of `tribunal verify`.

use super::{StoreArgs, examples};
use clap::Args;
use harness_config::terminal::Progress;
use harness_config::values::duration;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, Args)]
#[command(after_help = examples::VERIFY)]
pub struct VerifyFlags {
    /// A finding's file, a directory of such files, or the identifier of one that is below the
    /// current directory
    #[arg(required = true, value_name = "FINDING")]
    pub findings: Vec<PathBuf>,
    /// The system file or bundled system [default: the one that the finding names]
    #[arg(long, value_name = "SYSTEM")]
    pub target: Option<String>,
    /// File or directory of known findings, which do not count as a different failure
    #[arg(long, value_name = "PATH")]
    pub known: Option<PathBuf>,
    /// Use the exit codes of `git bisect run`: 125 to skip a commit, and 128 to stop
    #[arg(long)]
    pub bisect: bool,
    /// On the unfixed system: do this many runs, and write their rate into the finding's file
    #[arg(long, value_name = "RUNS", value_parser = clap::value_parser!(u16).range(1..), conflicts_with = "bisect")]
    pub measure: Option<u16>,
    /// Time limit for each scenario, after which its answer is unknown
    #[arg(long, default_value = "30m", value_parser = duration, value_name = "DURATION")]
    pub time: Duration,
    /// Number of runs in parallel [default: as many as the machine has room for]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub threads: Option<u16>,
    #[command(flatten)]
    pub store: StoreArgs,
    /// How to show progress on standard error
    #[arg(long, value_enum, default_value_t = Progress::Auto)]
    pub progress: Progress,
    /// Print one JSON document instead of text
    #[arg(long)]
    pub json: bool,
    /// Flags of `run` that override those of the finding
    #[arg(value_name = "RUN FLAGS", last = true)]
    pub run_flags: Vec<String>,
}
