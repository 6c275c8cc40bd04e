//! The released command line, and its conversion to and from [`CaseSpec`].

use super::services::{ServiceArgs, hosts_of};
use crate::backends::on::On;
use crate::cli::check::CheckArgs;
use crate::cli::hunt::{HuntArgs, MatrixArgs};
use crate::cli::{
    AgentArgs, CompareArgs, DoctorArgs, ExportArgs, HealArgs, InitArgs, InventoryArgs, ListArgs,
    MemberArgs, MergeArgs, ReplayArgs, ReportArgs, ServeArgs, ShowArgs, ShrinkArgs, StoreArgs,
    SuiteArgs, TryArgs, examples,
};
use clap::builder::{EnumValueParser, PossibleValue, TypedValueParser};
use clap::{Args, Parser, Subcommand, ValueEnum};
use harness_config::exit::Failure;
use harness_config::terminal::Progress;
use harness_config::terminal::colour::Color;
use harness_config::values::{
    Fabric, StopOn, clients, count_range, duration, mix, node_count, us_range,
};
use harness_config::{CaseSpec, PartialSpec};
use std::ffi::OsStr;
use std::path::PathBuf;
use std::time::Duration;

/// Tests distributed systems: runs them under fault injection, records the history of client
/// operations, and checks it against a consistency model
#[derive(Debug, Parser)]
#[command(name = "tribunal", version = harness_store::build_id::VERSION)]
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
    #[arg(long, default_value = "5", value_parser = node_count, value_name = "NUMBER|A,B,...")]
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

/// Reads a place, behind which hosts may stand.
#[derive(Clone, Copy, Debug)]
struct PlaceParser;

impl TypedValueParser for PlaceParser {
    type Value = On;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<On, clap::Error> {
        let is_hosts = value.to_str().is_some_and(|text| text.starts_with("ssh:"));
        let word = if is_hosts { OsStr::new("ssh") } else { value };
        EnumValueParser::<On>::new().parse_ref(command, argument, word)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(On::value_variants().iter().filter_map(ValueEnum::to_possible_value)))
    }
}

/// A struct literal with the fields that both types have, taken from `$from`.
macro_rules! with_common_fields {
    ($type:ident, $from:ident, { $($others:tt)* }) => {
        with_common_fields!($type, $from, { $($others)* }, target antithesis workload faults
            allow_missing_faults seed time nodes clients rate keys ops_per_key mix bug claim options
            ask op_timeout fault_interval fault_length settle fabric link_delay sync_delay
            check_budget stop_on keep_data progress json)
    };
    ($type:ident, $from:ident, { $($others:tt)* }, $($field:ident)*) => {
        $type { $($field: $from.$field,)* $($others)* }
    };
}

impl RunArgs {
    /// Options of a workload that have a flag of their own may also be given by name: what stands
    /// there is taken for the flag. `is_known` says which of them the workload has.
    ///
    /// # Errors
    /// A value that the flag would refuse.
    pub fn take_flags_from_options(
        &mut self,
        is_known: impl Fn(&str) -> bool,
    ) -> Result<(), Failure> {
        let mut spec = self.clone().into_untyped_spec();
        spec.options.clone_from(&self.options);
        spec.take_flags_from_options(is_known)?;
        (self.keys, self.ops_per_key, self.mix) = (spec.keys, spec.ops_per_key, spec.mix);
        self.options = spec.options;
        Ok(())
    }

    fn into_untyped_spec(mut self) -> CaseSpec {
        self.options.splice(0..0, self.reads.map(|reads| format!("reads={reads}")));
        let ServiceArgs { compose, names: services, hosts } = self.services;
        let hosts = hosts.filter(|_| self.on == On::Ssh).map(|hosts| format!("ssh:{hosts}"));
        let (on, store) = (hosts.unwrap_or_else(|| self.on.as_str().to_owned()), self.store.store);
        with_common_fields!(CaseSpec, self, { on, compose, services, store, ..CaseSpec::default() })
    }

    /// A malformed setting stays among the options, where validation refuses it.
    #[doc(hidden)]
    pub fn into_spec(self) -> CaseSpec {
        let spec = self.into_untyped_spec();
        PartialSpec::from(spec.clone()).with_typed_options().map_or(spec, PartialSpec::complete)
    }

    /// Settings for which this type has no field become options, as in version 0.1.0.
    pub(super) fn from_spec(mut spec: CaseSpec) -> Self {
        spec.options.extend(spec.vary.iter().map(|(name, value)| format!("vary.{name}={value}")));
        spec.options.extend(spec.checks.iter().map(|setting| format!("check.{setting}")));
        for (name, values) in
            spec.flags().into_iter().filter(|it| harness_config::NEWER_FLAGS.contains(&it.0))
        {
            spec.options.extend(values.iter().map(|value| format!("{name}={value}")));
        }
        spec.options.extend(spec.scenario.map(|steps| format!("scenario={steps}")));
        spec.options.extend(spec.events.then(|| "events=on".to_owned()));
        spec.options.extend(spec.mark_values.then(|| "mark-values=on".to_owned()));
        spec.options.extend(spec.opening.then(|| "opening=on".to_owned()));
        spec.options.extend(spec.coverage.then(|| "coverage=on".to_owned()));
        spec.options.extend(spec.restart_crashed.then(|| "restart-crashed=on".to_owned()));
        let services =
            ServiceArgs { compose: spec.compose, names: spec.services, hosts: hosts_of(&spec.on) };
        let on = spec.on.parse().map_or(On::Local, |selection| On::closest_to(&selection));
        let store = StoreArgs { store: spec.store };
        with_common_fields!(Self, spec, { on, services, store, reads: None })
    }
}
