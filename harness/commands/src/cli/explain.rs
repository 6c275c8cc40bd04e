//! The flags of `tribunal explain`.

use super::{StoreArgs, examples};
use clap::Args;
use harness_config::terminal::Progress;
use harness_config::values::duration;
use std::time::Duration;

#[derive(Debug, Args)]
#[command(after_help = examples::EXPLAIN)]
pub struct ExplainFlags {
    /// An invalid simulated run: a name, a path, or "latest"
    #[arg(default_value = "latest")]
    pub run: String,
    /// Time limit for the continuations
    #[arg(long, default_value = "5m", value_parser = duration, value_name = "DURATION")]
    pub budget: Duration,
    /// Continuations from each instant [default: 8; 50 for a bundled system]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=100_000), value_name = "N")]
    pub continuations: Option<u64>,
    /// Keep the run's later faults in each continuation, and vary only the timing
    #[arg(long)]
    pub keep_faults: bool,
    #[command(flatten)]
    pub store: StoreArgs,
    /// How to show progress on standard error
    #[arg(long, value_enum, default_value_t = Progress::Auto)]
    pub progress: Progress,
    /// Print one JSON document instead of text
    #[arg(long)]
    pub json: bool,
}
