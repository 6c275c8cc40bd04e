//! The command line: flags and their meaning. What they ask for is validated by the commands.

#![allow(missing_docs, reason = "clap would show a comment as help")]

pub(crate) mod examples;
pub mod exec;
pub mod explain;

pub mod hunt;

pub mod invocation;
mod overview;
pub mod system_schema;
pub mod verify;

pub use harness_config::terminal::Progress;
pub use harness_config::values::{Fabric, StopOn, StoreArgs};

use clap::{Args, ValueEnum};
use harness_case::backends::Selection;
use harness_config::shard::Shard;
use harness_config::values::duration;
use harness_store::export::Format;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

/// A value of `init --client`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum InitClient {
    /// HTTP requests, defined in the system file
    Http,
    /// Your own client program, which exchanges one JSON line per operation
    Program,
    Postgres,
    Mysql,
    Redis,
    Etcd,
    S3,
    Zookeeper,
}

/// `tribunal init`.
#[derive(Clone, Debug, Args)]
#[command(after_help = examples::INIT)]
pub struct InitArgs {
    /// Name of the system
    #[arg(long)]
    pub name: Option<String>,
    /// Command that starts a node, such as './mykv --id={id} --listen={ip}:8080 --data={data}'
    #[arg(long, value_name = "COMMAND")]
    pub start: Option<String>,
    /// Port that clients connect to
    #[arg(long)]
    pub port: Option<String>,
    /// Number of nodes
    #[arg(long)]
    pub nodes: Option<String>,
    /// Type of client [default: http, or what a Compose file suggests]
    #[arg(long, value_enum)]
    pub client: Option<InitClient>,
    /// Output file
    #[arg(short, long, default_value = "tribunal.toml", value_name = "FILE")]
    pub output: PathBuf,
    /// Start from the files with which Tribunal tests this server; without a name, list them
    #[arg(long, value_name = "SERVER", conflicts_with_all = ["start", "port", "nodes", "client", "service", "compose"])]
    pub like: Option<Option<String>>,
    /// Write the operations of this OpenAPI file, or of the server at this `redis://` address
    #[arg(long, value_name = "SOURCE", conflicts_with_all = ["like", "queue", "client", "service", "compose"])]
    pub api: Option<String>,
    /// Describe a message queue, which claims to deliver at least once
    #[arg(long, conflicts_with_all = ["like", "service", "compose"])]
    pub queue: bool,
    /// Describe a service with a database, whose requests are retried and have side effects
    #[arg(long)]
    pub service: bool,
    /// The same, with a role for each service of this Compose file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["start", "nodes"])]
    pub compose: Option<PathBuf>,
    /// The Compose service that gets the requests [default: guessed]
    #[arg(long, value_name = "SERVICE", requires = "compose")]
    pub entry: Option<String>,
    /// The Compose service on which effects are listed [default: guessed]
    #[arg(long, value_name = "SERVICE", requires = "compose")]
    pub database: Option<String>,
    /// The Compose services that get faults, separated by commas [default: guessed]
    #[arg(long, value_name = "SERVICES", value_delimiter = ',', requires = "compose")]
    pub roles: Vec<String>,
}

/// `tribunal try`.
#[derive(Clone, Debug, Args)]
#[command(after_help = examples::TRY)]
pub struct TryArgs {
    /// The system file
    #[arg(default_value = "tribunal.toml")]
    pub file: PathBuf,
    /// Environment of the nodes [default: `on` in the file's [test] table, or local]
    #[arg(long, value_name = "ENVIRONMENT")]
    pub on: Option<Selection>,
    /// Random seed of the simulated runs [default: random]
    #[arg(long)]
    pub seed: Option<u64>,
}

/// `tribunal suite`.
#[derive(Clone, Debug, Args)]
#[command(after_help = examples::SUITE)]
pub struct SuiteArgs {
    /// The suite file
    #[arg(default_value = "suite.toml")]
    pub file: PathBuf,
    /// Output directory for the runs, index.html, junit.xml, summary.md and results.json
    #[arg(short, long, default_value = "suite-results", value_name = "DIR")]
    pub out: PathBuf,
    /// Apply this profile from the suite file
    #[arg(short, long, value_name = "NAME")]
    pub profile: Option<String>,
    /// Run only tests whose names contain this text; combine with & | ! and parentheses: 'raft &
    /// !kill'
    #[arg(short, long, value_name = "EXPRESSION")]
    pub filter: Option<String>,
    /// Run only one shard of the tests; 2/5 is the second of five
    #[arg(long, default_value = "1/1", value_name = "PART/PARTS")]
    pub shard: Shard,
    /// Stop at the first test that fails
    #[arg(long)]
    pub fail_fast: bool,
    /// Retry a run up to N times after an error or an unknown verdict; violations are never retried
    #[arg(long, default_value_t = 0, value_name = "N", value_parser = clap::value_parser!(u32).range(..=100))]
    pub retries: u32,
    /// Run only the tests that did not pass in the --out directory, and keep the other results
    #[arg(long)]
    pub rerun_failed: bool,
    /// Fail tests that have warnings, such as dropped or shortened faults
    #[arg(long)]
    pub deny_warnings: bool,
}

/// `tribunal merge`.
#[derive(Clone, Debug, Args)]
pub struct MergeArgs {
    /// Output directories of `tribunal suite --shard` or `tribunal hunt --shard`
    #[arg(required = true, value_name = "DIR")]
    pub folders: Vec<PathBuf>,
    /// Output directory for the merged results
    #[arg(short, long, default_value = "suite-results", value_name = "DIR")]
    pub out: PathBuf,
    /// Known findings of the hunts [default: those that they were given]
    #[arg(long, value_name = "FILE")]
    pub known: Option<PathBuf>,
    /// Fail tests that have warnings, such as dropped or shortened faults
    #[arg(long)]
    pub deny_warnings: bool,
}

/// `tribunal member`.
#[derive(Debug, Args)]
pub struct MemberArgs {
    /// A bundled system (tribunal list targets)
    pub target: String,
    /// Addresses of all nodes, the same list on every node; each node listens on port 7000
    #[arg(long, required = true, value_delimiter = ',', value_name = "ADDRESS,...")]
    pub nodes: Vec<IpAddr>,
    /// The workload that clients will run, if target options depend on it
    #[arg(short, long)]
    pub workload: Option<String>,
    /// Enable this planted bug in the target (tribunal show TARGET)
    #[arg(long)]
    pub bug: Option<String>,
    /// Set a target option; may be repeated (tribunal show TARGET)
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub options: Vec<String>,
    /// Directory for the node's persistent data
    #[arg(long, default_value = "data", value_name = "DIR")]
    pub data: PathBuf,
}

/// `tribunal replay`.
#[derive(Debug, Args)]
#[command(after_help = examples::REPLAY)]
pub struct ReplayArgs {
    /// A stored run (a name, a path, "latest"), or a seed
    #[arg(value_name = "RUN|SEED")]
    pub run: String,
    /// Environment for the replay [default: the original one]. On real processes, only the schedule
    /// of operations and faults is reproduced
    #[arg(long, value_name = "ENVIRONMENT")]
    pub on: Option<Selection>,
    /// On real processes, repeat the schedule this many times in one run
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub rounds: u32,
    /// Record messages and state changes around the violation in trace.txt and as a diagram in the
    /// report
    #[arg(long)]
    pub trace: bool,
    /// Run the case that a hunt of this target generates from the seed
    #[arg(long)]
    pub target: Option<String>,
    /// Enable this planted bug
    #[arg(long)]
    pub bug: Option<String>,
    /// For simulated programs: stop at this time of the run, and keep the nodes' files
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub until: Option<Duration>,
    /// With --until: leave this node stopped, so that a debugger can attach
    #[arg(long, value_name = "NODE", requires = "until")]
    pub debug: Option<String>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal shrink`.
#[derive(Debug, Args)]
#[command(after_help = examples::SHRINK)]
pub struct ShrinkArgs {
    /// An invalid stored run: a name, a path, or "latest"
    #[arg(default_value = "latest")]
    pub run: String,
    /// Time limit for shrinking [default: 60s; 10m on real nodes]
    #[arg(long, value_parser = duration, value_name = "DURATION")]
    pub budget: Option<Duration>,
    /// Try this many runs with no time limit, so that the result is the same on every machine
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..), conflicts_with = "budget")]
    pub runs: Option<u64>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
    /// How to show progress on standard error
    #[arg(long, value_enum, default_value_t = Progress::Auto)]
    pub progress: Progress,
}

/// `tribunal report`.
#[derive(Debug, Args)]
pub struct ReportArgs {
    /// A stored run (a name, a path, or "latest"), or a history file that tribunal check reads
    #[arg(default_value = "latest", value_name = "RUN|FILE")]
    pub run: String,
    /// Output file [default: in the run directory, or next to the history file]
    #[arg(short, long)]
    pub output: Option<PathBuf>,
    /// Data model of a history file, as for tribunal check
    #[arg(short, long)]
    pub model: Option<String>,
    /// Consistency model of a history file, as for tribunal check
    #[arg(short, long, value_name = "MODEL", aliases = ["claim", "consistency-models"])]
    pub consistency: Option<String>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal compare`.
#[derive(Debug, Args)]
pub struct CompareArgs {
    /// A stored run: a name, a path, or "latest"
    pub first: String,
    /// The run to compare it with
    pub second: String,
    /// Write an HTML page that plots both runs
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal export`.
#[derive(Debug, Args)]
pub struct ExportArgs {
    /// A stored run (a name, a path, "latest"), or a history file
    #[arg(default_value = "latest", value_name = "RUN|FILE")]
    pub run: String,
    /// Output format
    #[arg(short, long, value_enum)]
    pub format: Format,
    /// Output file [default: standard output]
    #[arg(short, long)]
    pub output: Option<PathBuf>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal serve`.
#[derive(Debug, Args)]
pub struct ServeArgs {
    /// A store, or the output directory of `tribunal suite` [default: the store]
    #[arg(value_name = "DIR")]
    pub folder: Option<PathBuf>,
    /// Port to listen on at 127.0.0.1; 0 picks a free port
    #[arg(short, long, default_value_t = 8080)]
    pub port: u16,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// What can be listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Listing {
    /// Bundled systems
    Targets,
    /// Workloads that clients can run
    Workloads,
    /// Faults and fault groups
    Faults,
    /// Checkers and the properties that they verify
    Checkers,
    /// Data models (tribunal check --model)
    Models,
    /// Consistency models (tribunal check --consistency)
    Consistency,
    /// Stored runs
    Runs,
}

/// `tribunal list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// What to list
    #[arg(value_enum)]
    pub what: Listing,
    /// Print JSON instead of a table
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal show`.
#[derive(Debug, Args)]
pub struct ShowArgs {
    /// The name of a fault, target, workload or checker, or a stored run
    pub name: String,
    /// Print one JSON document instead of text
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal doctor`.
#[derive(Debug, Args)]
pub struct DoctorArgs {
    /// Environment to check
    #[arg(long, default_value = "local", value_name = "ENVIRONMENT")]
    pub on: Selection,
    /// Check that the programs required by this suite are installed, and show how to install them
    #[arg(long, value_name = "FILE", conflicts_with = "on")]
    pub suite: Option<PathBuf>,
}

/// `tribunal inventory`.
#[derive(Debug, Args)]
pub struct InventoryArgs {
    /// Comma-separated host names from ~/.ssh/config, an inventory file, or a system file
    #[arg(value_name = "HOST,HOST,...|FILE")]
    pub hosts: String,
    /// Print what a run would do on the hosts without connecting to them
    #[arg(long)]
    pub dry_run: bool,
}

/// `tribunal heal`.
#[derive(Debug, Args)]
pub struct HealArgs {
    /// A stored run [default: those in the store, and your registered runs]
    pub run: Option<String>,
    /// List leftovers without removing them
    #[arg(long)]
    pub check: bool,
    /// Ask these hosts or this namespace what is left, which needs no stored run
    ///
    /// For example ssh:INVENTORY.toml or k8s:CONTEXT/NAMESPACE
    #[arg(long, value_name = "ENVIRONMENT", conflicts_with = "run", hide_possible_values = true)]
    pub on: Option<Selection>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal agent`.
#[derive(Debug, Args)]
pub struct AgentArgs {
    /// The ledger to undo if the controller dies
    #[arg(long)]
    pub ledger: PathBuf,
    /// How long to wait for a heartbeat from the controller
    #[arg(long, default_value = "3s", value_parser = duration, value_name = "DURATION")]
    pub lease: Duration,
}

#[cfg(test)]
mod tests {
    use super::duration;
    use super::invocation::parser;
    use std::time::Duration;

    #[test]
    fn the_command_line_is_consistent() {
        parser().debug_assert();
    }

    #[test]
    fn durations_carry_units() {
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(duration("1m30s"), Ok(Duration::from_secs(90)));
        assert!(duration("30").is_err() && duration("-1s").is_err() && duration("soon").is_err());
    }
}
