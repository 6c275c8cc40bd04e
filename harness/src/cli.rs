//! The command line: flags and their meaning. What they ask for is validated by the commands.

pub use crate::cli_services::ServiceArgs;
pub use crate::cli_values::{Fabric, On, Progress, StopOn, StoreArgs};

use crate::cli_check::CheckArgs;
use crate::cli_examples as examples;
use crate::cli_hunt::{HuntArgs, MatrixArgs};
use crate::cli_services;
use crate::cli_values::{clients, duration};
use crate::colour::Color;
use crate::compat::on::PlaceParser;
use crate::exit::Failure;
use crate::export::Format;
use crate::shard::Shard;
use clap::{Args, FromArgMatches, Parser, Subcommand, ValueEnum};
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

/// Tests distributed systems: runs them under fault injection, records the history of client
/// operations, and checks it against a consistency model
#[derive(Debug, Parser)]
#[command(name = "tribunal", version = crate::build_id::VERSION)]
#[command(max_term_width = 100, arg_required_else_help = true)]
#[command(
    after_help = "Exit codes: 0 valid, 1 violation, 2 unknown, 3 nothing to do, 10 setup failed, \
                  11 a run was aborted or its files or output could not be written, 12 faults may \
                  remain, 13 interrupted, 64 usage error, 70 internal error."
)]
pub struct Cli {
    /// The command.
    #[command(subcommand)]
    pub command: Command,
    /// When to use colored output
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN")]
    pub color: Color,
}

/// What `tribunal` can do.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a system under fault injection, record the history, and check it
    Run(Box<RunArgs>),
    /// Create a system file (tribunal.toml) for your own system
    Init(InitArgs),
    /// Smoke-test a system file: start the nodes, send a few requests, and report problems
    Try(TryArgs),
    /// Search for violations by running many random cases, in simulation or on real nodes
    Hunt(Box<HuntArgs>),
    /// Measure how quickly each planted bug is found (the detection matrix)
    Matrix(Box<MatrixArgs>),
    /// Run a test suite and write reports for CI
    Suite(SuiteArgs),
    /// Merge the results of a sharded suite or hunt
    Merge(MergeArgs),
    /// Replay a run; a simulated run is reproduced byte for byte
    Replay(ReplayArgs),
    /// Minimize a failing run, and store the result as a new run
    Shrink(ShrinkArgs),
    /// Check a history file or a stored run against a consistency model
    Check(CheckArgs),
    /// Generate the HTML report of a stored run or a history file
    Report(ReportArgs),
    /// Compare two stored runs: verdicts, latency, throughput and recovery
    Compare(CompareArgs),
    /// Export a history in another format
    Export(ExportArgs),
    /// Serve stored runs or suite results to a local browser
    Serve(ServeArgs),
    /// List targets, workloads, faults, checkers, models or stored runs
    List(ListArgs),
    /// Describe a fault, target, workload, checker or stored run
    Show(ShowArgs),
    /// Check which faults this machine supports, and how to enable the others
    Doctor(DoctorArgs),
    /// Check whether SSH hosts are ready for a run
    Inventory(InventoryArgs),
    /// Clean up faults and processes left behind by a crashed run
    Heal(HealArgs),
    /// Print the JSON Schema of a configuration file, for editors
    Schema {
        /// The kind of file
        #[arg(value_enum)]
        of: SchemaOf,
    },
    /// Write a man page for each command
    Manual {
        /// Output directory
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Print a completion script for a shell
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Run one node of a bundled target in your own cluster, such as a Compose project
    Member(MemberArgs),
    /// Run one node of a bundled target (started by the controller)
    #[command(hide = true)]
    Node {
        /// The node's configuration.
        file: PathBuf,
    },
    /// Manage a node on this host (started by a remote controller)
    #[command(hide = true)]
    Host {
        /// Also allow network faults
        #[arg(long)]
        links: bool,
        /// Only apply packet faults, as a privileged user
        #[arg(long)]
        packets: bool,
        /// Only wait, and run the last received instruction on exit
        #[arg(long)]
        keep: bool,
    },
    /// Hold the network namespace of a container node (started by the controller)
    #[command(hide = true)]
    Sandbox,
    /// Probe whether one kind of fault is available (started by `doctor` in a container)
    #[command(hide = true)]
    Attempt {
        /// `bridge`, `clock` or `disk`.
        piece: String,
    },
    /// Watch a fault ledger, and undo its faults if the controller dies
    Agent(AgentArgs),
}

/// Files that have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SchemaOf {
    /// The suite file of `tribunal suite`
    Suite,
}

/// How clients ask a system of somebody's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Asked {
    /// HTTP requests, defined in the system file
    Http,
    /// Your own client program, which exchanges one JSON line per operation
    Program,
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
    /// Type of client
    #[arg(long, value_enum, default_value_t = Asked::Http)]
    pub client: Asked,
    /// Output file
    #[arg(short, long, default_value = "tribunal.toml", value_name = "FILE")]
    pub output: PathBuf,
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
    pub on: Option<On>,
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
}

/// `tribunal run`.
#[derive(Clone, Debug, Args)]
#[command(after_help = examples::RUN)]
pub struct RunArgs {
    /// The system under test: a bundled system (tribunal list targets) or a system file
    #[arg(default_value = "tribunal.toml")]
    pub target: String,
    /// Treat the target as an Antithesis test directory: a Compose file whose services have test
    /// commands
    #[arg(long, help_heading = "Cluster")]
    pub antithesis: bool,
    /// Workload to run (tribunal list workloads); "all" runs every compatible workload in turn
    /// [default: the most thorough one for the target]
    #[arg(short, long, default_value = "auto", hide_default_value = true)]
    #[arg(help_heading = "Workload")]
    pub workload: String,
    // Read before --on and --nodes are taken away, which it also needs.
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows ServiceArgs")]
    pub services: ServiceArgs,
    /// Environment of the nodes
    #[arg(long, value_parser = PlaceParser, default_value = "local")]
    #[arg(help_heading = "Cluster", value_name = "ENVIRONMENT")]
    pub on: On,
    /// Comma-separated faults or fault groups to inject, or "none" (tribunal list faults)
    #[arg(short, long, default_value = "mixed", value_delimiter = ',')]
    #[arg(help_heading = "Faults", visible_alias = "nemesis")]
    pub faults: Vec<String>,
    /// Skip requested faults that are unavailable on this machine instead of failing
    #[arg(long, help_heading = "Faults")]
    pub allow_missing_faults: bool,
    /// Seed for all random choices [default: random]
    #[arg(long)]
    pub seed: Option<u64>,
    /// Duration of the workload and fault injection, such as 60s or 5m
    #[arg(long, default_value = "30s", value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Workload", visible_alias = "time-limit")]
    pub time: Duration,
    /// Number of nodes, or the names of the --compose services
    #[arg(long, default_value = "5", value_parser = cli_services::count, value_name = "NUMBER|A,B,...")]
    #[arg(help_heading = "Cluster", visible_alias = "node-count")]
    pub nodes: u8,
    /// Total number of concurrent clients
    #[arg(long, default_value_t = 10, value_parser = clients)]
    #[arg(help_heading = "Workload", visible_alias = "concurrency", value_name = "N")]
    pub clients: u32,
    /// Target operations per second across all clients; 0 for unlimited [default: 3000; 100 in
    /// simulation]
    #[arg(long, help_heading = "Workload")]
    pub rate: Option<u32>,
    /// Number of keys in use at a time [default: a fifth of the clients, at least 2]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    #[arg(help_heading = "Workload", visible_alias = "key-count", value_name = "N")]
    pub keys: Option<u32>,
    /// Number of operations on a key before it is replaced by a new one
    #[arg(long, default_value = "150..250", value_parser = count_range, value_name = "MIN..MAX")]
    #[arg(help_heading = "Workload")]
    pub ops_per_key: (u32, u32),
    /// Relative weights of reads, writes and compare-and-sets
    #[arg(long, default_value = "2,1,1", value_parser = mix, value_name = "READ,WRITE,CAS")]
    #[arg(help_heading = "Workload")]
    pub mix: (u32, u32, u32),
    /// Enable this planted bug in the target (tribunal show TARGET)
    #[arg(long, help_heading = "Cluster")]
    pub bug: Option<String>,
    /// Check against this consistency model instead of the one that the target claims (tribunal
    /// list consistency)
    #[arg(long, value_name = "MODEL")]
    #[arg(help_heading = "Checking", visible_aliases = ["consistency", "consistency-models"])]
    pub claim: Option<String>,
    /// How the target serves reads; shorthand for --set reads=...
    #[arg(long, value_name = "index|lease", help_heading = "Cluster")]
    pub reads: Option<String>,
    /// Set a target or workload option; may be repeated (tribunal show NAME)
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub options: Vec<String>,
    /// Which node each request is sent to
    #[arg(
        long,
        default_value = "mixed",
        value_name = "POLICY",
        help = "Which node each request is sent to: mixed, fixed, round-robin, random, leader, \
                by-key, least-open, or weighted:3,1,1,...",
        help_heading = "Workload"
    )]
    pub ask: String,
    /// Client timeout for each operation
    #[arg(long, default_value = "1s", value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Workload")]
    pub op_timeout: Duration,
    /// Mean interval between faults of one class [default: depends on the class]
    #[arg(long, value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Faults", visible_alias = "nemesis-interval")]
    pub fault_interval: Option<Duration>,
    /// Mean duration of a fault [default: depends on the class]
    #[arg(long, value_parser = duration, value_name = "DURATION", help_heading = "Faults")]
    pub fault_length: Option<Duration>,
    /// Recovery time between the last fault and the final reads
    #[arg(long, default_value = "2s", value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Faults")]
    pub settle: Duration,
    /// How nodes are connected
    #[arg(long, value_enum, default_value_t = Fabric::Auto, help_heading = "Cluster")]
    pub fabric: Fabric,
    /// One-way network latency in simulation
    #[arg(long, default_value = "100us..400us", value_parser = us_range, value_name = "MIN..MAX")]
    #[arg(help_heading = "Simulation")]
    pub link_delay: (u32, u32),
    /// Disk sync latency in simulation
    #[arg(long, default_value = "300us..1500us", value_parser = us_range, value_name = "MIN..MAX")]
    #[arg(help_heading = "Simulation")]
    pub sync_delay: (u32, u32),
    /// Time limit for the checkers
    #[arg(long, default_value = "5m", value_parser = duration, value_name = "DURATION")]
    #[arg(help_heading = "Checking")]
    pub check_budget: Duration,
    /// Stop the workload early on this condition, then heal the faults and check the whole history
    #[arg(long, value_enum, value_name = "CONDITION", help_heading = "Checking")]
    pub stop_on: Option<StopOn>,
    /// Keep the nodes' data directories in the run directory
    #[arg(long, help_heading = "Output")]
    pub keep_data: bool,
    #[command(flatten, next_help_heading = "Output")]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
    /// How to show progress on standard error
    #[arg(long, value_enum, default_value_t = Progress::Auto, help_heading = "Output")]
    pub progress: Progress,
    /// Print one JSON document instead of text
    #[arg(long, help_heading = "Output")]
    pub json: bool,
}

impl RunArgs {
    /// A run of this target with the default of every flag.
    pub(crate) fn defaults(target: &str) -> Self {
        static DEFAULTS: LazyLock<RunArgs> = LazyLock::new(|| {
            let parser = RunArgs::augment_args(clap::Command::new("run"));
            let matches = parser.mut_args(|flag| flag.env(None)).get_matches_from(["run"]);
            RunArgs::from_arg_matches(&matches).expect("every flag is optional")
        });
        Self { target: target.to_owned(), ..DEFAULTS.clone() }
    }

    /// Options of a workload that have a flag of their own may also be given by name: what stands
    /// there is taken for the flag. `is_known` says which of them the workload has.
    ///
    /// # Errors
    /// A value that the flag would refuse.
    pub fn take_flags_from_options(
        &mut self,
        is_known: impl Fn(&str) -> bool,
    ) -> Result<(), Failure> {
        let settings = std::mem::take(&mut self.options);
        for setting in settings {
            let refuse = |error: String| Failure::Usage(format!("--set {setting}: {error}"));
            match setting.split_once('=').filter(|(name, _)| is_known(name)) {
                Some(("keys", value)) => self.keys = Some(count_range(value).map_err(refuse)?.0),
                Some(("ops-per-key", value)) => {
                    self.ops_per_key = count_range(value).map_err(refuse)?;
                }
                Some(("mix", value)) => self.mix = mix(value).map_err(refuse)?,
                _ => self.options.push(setting),
            }
        }
        Ok(())
    }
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
    #[arg(long, value_enum, value_name = "ENVIRONMENT")]
    pub on: Option<On>,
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
    /// Time limit for shrinking; the default on real nodes is 10m
    #[arg(long, default_value = "60s", value_parser = duration, value_name = "DURATION")]
    pub budget: Duration,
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
    #[arg(short, long, value_name = "MODEL", visible_aliases = ["claim", "consistency-models"])]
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
    #[arg(long, value_enum, default_value_t = On::Local, value_name = "ENVIRONMENT")]
    pub on: On,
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
    /// A stored run [default: all runs]
    pub run: Option<String>,
    /// List leftovers without removing them
    #[arg(long)]
    pub check: bool,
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
fn count_range(text: &str) -> Result<(u32, u32), String> {
    let hint = "expected numbers from 1 to 1000000, such as 150..250";
    let one = |text: &str| {
        let number = text.parse().ok().filter(|number| (1..=1_000_000).contains(number));
        number.ok_or_else(|| hint.to_owned())
    };
    range(text, one)
}

/// Reads `100us..400us`, in microseconds.
fn us_range(text: &str) -> Result<(u32, u32), String> {
    let hint = "expected durations up to 10s, such as 100us..400us or 2ms";
    let one = |text: &str| {
        let duration: jiff::SignedDuration = text.parse().map_err(|_| hint.to_owned())?;
        let us = u32::try_from(duration.as_micros()).ok().filter(|us| *us <= 10_000_000);
        us.ok_or_else(|| hint.to_owned())
    };
    range(text, one)
}

/// Reads `2,1,1`.
fn mix(text: &str) -> Result<(u32, u32, u32), String> {
    let numbers: Vec<u32> = text.split(',').map_while(|part| part.parse().ok()).collect();
    match numbers[..] {
        [read, write, cas] if numbers.iter().all(|weight| (1..=1000).contains(weight)) => {
            Ok((read, write, cas))
        }
        _ => Err("expected three weights from 1 to 1000, such as 2,1,1".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::{Cli, duration};
    use clap::CommandFactory;
    use std::time::Duration;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn durations_carry_units() {
        assert_eq!(duration("500ms"), Ok(Duration::from_millis(500)));
        assert_eq!(duration("1m30s"), Ok(Duration::from_secs(90)));
        assert!(duration("30").is_err() && duration("-1s").is_err() && duration("soon").is_err());
    }
}
