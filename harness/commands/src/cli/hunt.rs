//! The command line of `tribunal hunt` and `tribunal matrix`.

use crate::cli::examples;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use harness_case::backends::Selection;
use harness_config::PartialSpec;
use harness_config::shard::Shard;
use harness_config::terminal::Progress;
use harness_config::values::{StopOn, StoreArgs, clients, duration};
use std::path::PathBuf;
use std::time::Duration;

/// `tribunal hunt`.
#[derive(Clone, Debug, Args)]
#[command(after_help = examples::HUNT)]
pub struct HuntArgs {
    /// The system under test: a bundled system (tribunal list targets) or a system file
    #[arg(default_value = "tribunal.toml")]
    pub target: String,
    /// Enable this planted bug in the target (tribunal show TARGET)
    #[arg(long)]
    pub bug: Option<String>,
    /// Seed of the search; only for a simulated bundled system does it repeat a whole hunt
    /// [default: random]
    #[arg(long)]
    pub seed: Option<u64>,
    /// Stop after this many cases
    #[arg(long = "cases", value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(aliases = ["seeds", "test-count"])]
    pub seeds: Option<u64>,
    /// Wall-clock time limit for the whole hunt [default without --cases: 60s; 10m on real nodes]
    #[arg(long, value_parser = duration, value_name = "DURATION")]
    pub time: Option<Duration>,
    /// Number of cases to run in parallel [default: one per core; on real nodes, as many as the
    /// load allows]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub threads: Option<u16>,
    /// Run only one shard of the cases; 3/8 is the third of eight
    #[arg(long, default_value = "1/1", value_name = "PART/PARTS")]
    pub shard: Shard,
    /// Continue after the first finding (the default on real nodes)
    #[arg(long)]
    pub keep_going: bool,
    /// Resume the latest hunt of this target, bug and shard
    #[arg(long, conflicts_with_all = ["fresh", "seed"])]
    pub resume: bool,
    /// Discard the progress of an earlier hunt with this seed, but keep its stored runs
    #[arg(long)]
    pub fresh: bool,
    /// Print one JSON document instead of text
    #[arg(long)]
    pub json: bool,
    /// How to show progress on standard error
    #[arg(long, value_enum, default_value_t = Progress::Auto)]
    pub progress: Progress,

    /// Environment of the nodes [default: sim for a bundled system, otherwise as for `run`]
    #[arg(long, value_name = "ENVIRONMENT")]
    pub on: Option<Selection>,
    /// Stop at the first violation, without minimizing it
    #[arg(long, value_enum, value_name = "CONDITION")]
    pub stop_on: Option<StopOn>,
    /// File or directory of known findings, which are reported but do not fail the hunt
    #[arg(long, value_name = "FILE")]
    pub known: Option<PathBuf>,
    /// Exit with code 2 if a hunt without findings has warnings
    #[arg(long)]
    pub deny_warnings: bool,
    /// Keep promising cases and a record of the findings in this directory, for later hunts and
    /// other shards
    #[arg(long, value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    pub corpus: Option<PathBuf>,
    /// Report which code of local native programs the cases run, and write it as LCOV
    #[arg(long)]
    pub coverage: bool,
    /// Which cases are generated: guided, crash-states, mixed for both, or events [default:
    /// mixed; swarm for a simulated bundled system]
    #[arg(long, value_name = "NAME")]
    pub strategy: Option<String>,
    /// What survives a power failure: ext4, posix or bytes [default: ext4]
    #[arg(long, value_name = "MODEL")]
    pub disk_model: Option<targets_core::persistence::DiskModel>,
    /// Flags of `run` for every case; they also work without `--`
    #[arg(value_name = "RUN FLAGS", last = true)]
    pub run_flags: Vec<String>,
    /// Workload to run (tribunal list workloads) [default: chosen for each case]
    #[arg(short, long)]
    #[arg(help_heading = FIXED)]
    pub workload: Option<String>,
    /// Number of nodes
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=i64::from(checkers_core::CLUSTER_NODES_MAX)), alias = "node-count")]
    #[arg(help_heading = FIXED)]
    pub nodes: Option<u8>,
    /// Total number of concurrent clients
    #[arg(long, value_parser = clients, alias = "concurrency")]
    #[arg(help_heading = FIXED)]
    pub clients: Option<u32>,
    /// Target operations per second across all clients
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(help_heading = FIXED)]
    pub rate: Option<u32>,
    /// Comma-separated faults or fault groups to inject, or "none" (tribunal list faults)
    #[arg(short, long, value_delimiter = ',', alias = "nemesis", allow_hyphen_values = true)]
    #[arg(help_heading = FIXED)]
    pub faults: Option<Vec<String>>,
    /// How the target serves reads; shorthand for --set reads=...
    #[arg(long, value_name = "index|lease")]
    #[arg(help_heading = FIXED)]
    pub reads: Option<String>,
    /// Set a target option; may be repeated (tribunal show TARGET)
    #[arg(long = "set", value_name = "NAME=VALUE")]
    #[arg(help_heading = FIXED)]
    pub options: Vec<String>,
    /// Duration of the workload and fault injection in each case
    #[arg(long, value_parser = duration, value_name = "DURATION", alias = "time-limit")]
    #[arg(help_heading = FIXED)]
    pub run_time: Option<Duration>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// The values of a command line without flags.
impl Default for HuntArgs {
    fn default() -> Self {
        let matches = Self::augment_args(Command::new("hunt")).get_matches_from(["hunt"]);
        Self::from_arg_matches(&matches).expect("every flag is optional")
    }
}

const FIXED: &str = "Fixed parameters (the same in every case)";
const FLAGS_OF_RUN: &str = "Other flags of `run` (the same in every case)";

/// Adds those that a hunt does not define itself. They are validated like the flags after `--`.
pub(super) fn with_flags_of_run(hunt: Command) -> Command {
    let run = PartialSpec::parser();
    let is_new = |name: &&str| hunt.get_arguments().all(|it| it.get_long() != Some(name));
    let copies = Vec::from_iter(run.get_arguments().filter_map(|flag| {
        flag.get_long().filter(is_new)?;
        let copy = flag.clone().help_heading(FLAGS_OF_RUN).default_value(None);
        Some(copy.hide(flag.is_hide_set() || flag.get_id() == "scenario"))
    }));
    hunt.args(copies)
}

pub(super) fn given_flags_of_run(hunt: &Command, matches: &ArgMatches) -> Vec<String> {
    let words_of = |flag: &Arg| -> Vec<String> {
        let (id, name) = (flag.get_id().as_str(), flag.get_long().unwrap_or_default());
        if let ArgAction::SetTrue = flag.get_action() {
            return Vec::from_iter(matches.get_flag(id).then(|| format!("--{name}")));
        }
        let values = matches.get_raw(id).into_iter().flatten();
        values.map(|value| format!("--{name}={}", value.to_string_lossy())).collect()
    };
    let flags = hunt.get_arguments().filter(|it| it.get_help_heading() == Some(FLAGS_OF_RUN));
    flags.flat_map(words_of).collect()
}

/// `tribunal matrix`.
#[derive(Clone, Debug, Args)]
pub struct MatrixArgs {
    /// The system under test [default: all bundled systems]
    pub target: Option<String>,
    /// Environment: sim hunts for each bug; the others run each bug's `exposed_by` flags on real
    /// processes
    #[arg(long, default_value = "sim", value_name = "ENVIRONMENT")]
    pub on: Selection,
    /// Comma-separated planted bugs to measure [default: all]
    #[arg(long, value_delimiter = ',')]
    pub bug: Vec<String>,
    /// Number of hunts per bug, each with a different seed; on real processes, number of runs per
    /// bug
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub hunts: u32,
    /// In simulation: time limit for each hunt [default: 60s]
    #[arg(long, value_parser = duration, value_name = "DURATION")]
    pub time: Option<Duration>,
    /// Number of cases without a planted bug, to test for false positives; 0 to skip [default:
    /// 10000; on real processes, the value of --hunts]
    #[arg(long, value_name = "CASES")]
    pub correct: Option<u64>,
    /// In simulation: extra cases without a planted bug for each additional interface of a target
    /// [default: 0]
    #[arg(long, value_name = "CASES")]
    pub each_interface: Option<u64>,
    /// In simulation: number of findings to shrink per bug [default: 1]
    #[arg(long, value_name = "FINDINGS")]
    pub shrink: Option<u32>,
    /// In simulation: time limit for shrinking one finding [default: 30s]
    #[arg(long, value_parser = duration, value_name = "DURATION")]
    pub shrink_budget: Option<Duration>,
    /// In simulation: base seed for the hunts [default: 1]
    #[arg(long)]
    pub seed: Option<u64>,
    /// In simulation: number of cases to run in parallel [default: one per core]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub threads: Option<u16>,
    /// Write the tables to this Markdown file, and the data next to it as JSON
    #[arg(long, value_name = "FILE")]
    pub write: Option<PathBuf>,
    /// Print one JSON document instead of tables
    #[arg(long)]
    pub json: bool,
    /// How to show progress on standard error
    #[arg(long, value_enum, default_value_t = Progress::Auto)]
    pub progress: Progress,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}
