//! The command line: flags and their meaning. What they ask for is validated by the commands.

pub use crate::cli_services::ServiceArgs;
pub use crate::cli_values::{Fabric, On, Progress, StopOn, StoreArgs};

use crate::cli_check::CheckArgs;
use crate::cli_hunt::{HuntArgs, MatrixArgs};
use crate::cli_services;
use crate::cli_values::duration;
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

/// Puts distributed systems on trial: runs them, breaks what is around them, records what clients
/// saw, and decides whether they kept their promise.
#[derive(Debug, Parser)]
#[command(name = "tribunal", version, max_term_width = 100, arg_required_else_help = true)]
#[command(after_help = "Exit codes: 0 valid, 1 violation, 2 unknown, 3 nothing to do, 10 set-up \
failed, 11 control lost, 12 faults may remain, 13 interrupted, 64 usage, 70 internal error.")]
pub struct Cli {
    /// The command.
    #[command(subcommand)]
    pub command: Command,
    /// When verdicts have colours
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN")]
    pub color: Color,
}

/// What `tribunal` can do.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a target under faults, record what clients see, and judge it
    Run(Box<RunArgs>),
    /// Describe a system of your own in a file
    Init(InitArgs),
    /// Start a system of your own, ask every node a few things, and say what is wrong with its file
    Try(TryArgs),
    /// Try many random cases in the simulated world, on all cores, until something is found
    Hunt(Box<HuntArgs>),
    /// Find every planted bug, and say how long that took: the detection matrix
    Matrix(Box<MatrixArgs>),
    /// Run the tests of a file, and write what a CI server shows of them
    Suite(SuiteArgs),
    /// Join the results of a suite's parts that ran on several machines
    Merge(MergeArgs),
    /// Play a run again: the same, byte for byte, in the simulated world
    Replay(ReplayArgs),
    /// Find the smallest run that breaks the same claim, and store it as a run of its own
    Shrink(ShrinkArgs),
    /// Judge a stored run or a history file again
    Check(CheckArgs),
    /// Write a stored run's report again, or the report of any history file
    Report(ReportArgs),
    /// Compare two stored runs: verdicts, latencies, rates, recovery
    Compare(CompareArgs),
    /// Write a history in the format of another tool
    Export(ExportArgs),
    /// Show stored runs, or a suite's folder, in a browser of this machine
    Serve(ServeArgs),
    /// List what there is
    List(ListArgs),
    /// Explain one thing: a fault, a target, a workload, or a stored run
    Show(ShowArgs),
    /// Say what this machine can do, and how to get what it cannot
    Doctor(DoctorArgs),
    /// Look at hosts that are reached by SSH: whether a run could take place there
    Inventory(InventoryArgs),
    /// Undo what a crashed run may have left behind
    Heal(HealArgs),
    /// Print the JSON Schema of a file, for editors
    Schema {
        /// Which file
        #[arg(value_enum)]
        of: SchemaOf,
    },
    /// Write a man page for each command
    Manual {
        /// The folder for the pages
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Print a completion script for a shell
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Run one node of a bundled target in a cluster of your own, such as a compose file
    Member(MemberArgs),
    /// Run one node of a bundled target (started by the controller)
    #[command(hide = true)]
    Node {
        /// The node's configuration.
        file: PathBuf,
    },
    /// Have a node on this host (started by a controller elsewhere)
    #[command(hide = true)]
    Host {
        /// Links may be touched, too
        #[arg(long)]
        links: bool,
        /// Only touch packets, as somebody with the rights for it
        #[arg(long)]
        packets: bool,
        /// Only wait, and do in the end what is said last
        #[arg(long)]
        keep: bool,
    },
    /// Hold the network of a node that is a container (started by the controller)
    #[command(hide = true)]
    Sandbox,
    /// Try whether faults of one kind could be had (started by the doctor in a container)
    #[command(hide = true)]
    Attempt {
        /// `bridge`, `clock` or `disk`.
        piece: String,
    },
    /// Watch over a fault ledger and undo it when the controller is gone
    Agent(AgentArgs),
}

/// Files that have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum SchemaOf {
    /// The file of `tribunal suite`
    Suite,
}

/// How clients ask a system of somebody's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Asked {
    /// By HTTP, as a table says
    Http,
    /// By a program of yours, a line of JSON for each operation
    Program,
}

/// `tribunal init`.
#[derive(Clone, Debug, Args)]
pub struct InitArgs {
    /// What the system is called
    #[arg(long)]
    pub name: Option<String>,
    /// The command of a node, such as './mykv --id={id} --listen={ip}:8080 --data={data}'
    #[arg(long, value_name = "COMMAND")]
    pub start: Option<String>,
    /// The port on which clients ask it
    #[arg(long)]
    pub port: Option<String>,
    /// How many nodes
    #[arg(long)]
    pub nodes: Option<String>,
    /// How clients ask it
    #[arg(long, value_enum, default_value_t = Asked::Http)]
    pub client: Asked,
    /// The file to write
    #[arg(short, long, default_value = "tribunal.toml", value_name = "FILE")]
    pub output: PathBuf,
}

/// `tribunal try`.
#[derive(Clone, Debug, Args)]
pub struct TryArgs {
    /// The description of your system
    #[arg(default_value = "tribunal.toml")]
    pub file: PathBuf,
    /// Where its nodes run; what the description says under [test], or local
    #[arg(long)]
    pub on: Option<On>,
}

/// `tribunal suite`.
#[derive(Clone, Debug, Args)]
pub struct SuiteArgs {
    /// The suite
    #[arg(default_value = "suite.toml")]
    pub file: PathBuf,
    /// The folder for the runs and for index.html, junit.xml, summary.md and results.json
    #[arg(short, long, default_value = "suite-results", value_name = "DIR")]
    pub out: PathBuf,
    /// Use the values that the file has for this profile
    #[arg(short, long, value_name = "NAME")]
    pub profile: Option<String>,
    /// Only tests whose names hold this text; several with & | ! and brackets: 'raft & !kill'
    #[arg(short, long, value_name = "EXPRESSION")]
    pub filter: Option<String>,
    /// Only this part of the tests, such as 2/5: the second of five machines
    #[arg(long, default_value = "1/1", value_name = "PART/PARTS")]
    pub shard: Shard,
    /// Stop at the first test that fails
    #[arg(long)]
    pub fail_fast: bool,
    /// Repeat a run so often that could not be held or decided; a violation always stands
    #[arg(long, default_value_t = 0, value_name = "N", value_parser = clap::value_parser!(u32).range(..=100))]
    pub retries: u32,
    /// Only tests that have not passed in the results of the --out folder; the others stay there
    #[arg(long)]
    pub rerun_failed: bool,
}

/// `tribunal merge`.
#[derive(Clone, Debug, Args)]
pub struct MergeArgs {
    /// The directories that `tribunal suite --shard` or `tribunal hunt --shard` has written
    #[arg(required = true, value_name = "DIR")]
    pub folders: Vec<PathBuf>,
    /// The folder for all of them together
    #[arg(short, long, default_value = "suite-results", value_name = "DIR")]
    pub out: PathBuf,
}

/// `tribunal run`.
#[derive(Clone, Debug, Args)]
pub struct RunArgs {
    /// The system on trial (tribunal list targets), or the file that describes yours
    #[arg(default_value = "tribunal.toml")]
    pub target: String,
    /// The target is a folder made for Antithesis: a compose file whose services have test commands
    #[arg(long)]
    pub antithesis: bool,
    /// What clients do (tribunal list workloads); "all" for everything that fits, one after the
    /// other; what shows most of the target, if nothing is said
    #[arg(short, long, default_value = "auto", hide_default_value = true)]
    pub workload: String,
    // Read before --on and --nodes are taken away, which it also needs.
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows ServiceArgs")]
    pub services: ServiceArgs,
    /// Where the nodes live
    #[arg(long, value_parser = PlaceParser, default_value = "local")]
    pub on: On,
    /// Faults or groups of faults, with commas; "none" for none (tribunal list faults)
    #[arg(short, long, default_value = "mixed", value_delimiter = ',')]
    pub faults: Vec<String>,
    /// Go on without faults that --faults names and this machine cannot give
    #[arg(long)]
    pub allow_missing_faults: bool,
    /// The seed of everything that is drawn; random if not given
    #[arg(long)]
    pub seed: Option<u64>,
    /// How long clients and faults go on
    #[arg(long, default_value = "30s", value_parser = duration, value_name = "DURATION")]
    pub time: Duration,
    /// Nodes of the cluster: how many, or which services of --compose
    #[arg(long, default_value = "5", value_parser = cli_services::count, value_name = "NUMBER|A,B,...")]
    pub nodes: u8,
    /// Concurrent clients
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub clients: u32,
    /// Operations a second that are attempted over all clients; 0 for as many as possible
    /// [default: 3000, in the simulated world 100]
    #[arg(long)]
    pub rate: Option<u32>,
    /// Keys in use at once; a fifth of the clients, and at least two, if not given
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub keys: Option<u32>,
    /// Operations on a key before the next one takes its place
    #[arg(long, default_value = "150..250", value_parser = count_range, value_name = "MIN..MAX")]
    pub ops_per_key: (u32, u32),
    /// How often reads, writes and compare-and-sets are drawn
    #[arg(long, default_value = "2,1,1", value_parser = mix, value_name = "READ,WRITE,CAS")]
    pub mix: (u32, u32, u32),
    /// Plant this mistake in the target (tribunal show TARGET)
    #[arg(long)]
    pub bug: Option<String>,
    /// Judge the run against this promise, and not against the one that the target makes (tribunal
    /// list consistency)
    #[arg(long, value_name = "PROMISE")]
    pub claim: Option<String>,
    /// How the target serves reads: short for --set reads=...
    #[arg(long, value_name = "index|lease")]
    pub reads: Option<String>,
    /// Set an option of the target or the workload; may be repeated (tribunal show NAME)
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub options: Vec<String>,
    /// Which node a client asks
    #[arg(
        long,
        default_value = "mixed",
        value_name = "CHOICE",
        help = "Which node a client asks: mixed, fixed, round-robin, random, leader, by-key, least-open, or weighted:3,1,1,..."
    )]
    pub ask: String,
    /// How long a client waits for an answer
    #[arg(long, default_value = "1s", value_parser = duration, value_name = "DURATION")]
    pub op_timeout: Duration,
    /// Mean pause between faults of one class; each class has its own if not given
    #[arg(long, value_parser = duration, value_name = "DURATION")]
    pub fault_interval: Option<Duration>,
    /// Mean length of a fault; each class has its own if not given
    #[arg(long, value_parser = duration, value_name = "DURATION")]
    pub fault_length: Option<Duration>,
    /// How long the cluster may recover between the last fault and the final reads
    #[arg(long, default_value = "2s", value_parser = duration, value_name = "DURATION")]
    pub settle: Duration,
    /// How nodes are connected
    #[arg(long, value_enum, default_value_t = Fabric::Auto)]
    pub fabric: Fabric,
    /// One way over a link of the simulated world
    #[arg(long, default_value = "100us..400us", value_parser = us_range, value_name = "MIN..MAX")]
    pub link_delay: (u32, u32),
    /// What the simulated world's disks need to make a write durable
    #[arg(long, default_value = "300us..1500us", value_parser = us_range, value_name = "MIN..MAX")]
    pub sync_delay: (u32, u32),
    /// How long the checkers may take
    #[arg(long, default_value = "5m", value_parser = duration, value_name = "DURATION")]
    pub check_budget: Duration,
    /// End the main phase as soon as this is certain; faults are undone, and the whole run is
    /// judged
    #[arg(long, value_enum, value_name = "WHAT")]
    pub stop_on: Option<StopOn>,
    /// Keep the nodes' data directories in the run's folder
    #[arg(long)]
    pub keep_data: bool,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
    /// Progress on standard error
    #[arg(long, value_enum, default_value_t = Progress::Auto)]
    pub progress: Progress,
    /// One JSON document on standard output instead of text
    #[arg(long)]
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
    /// The system (tribunal list targets)
    pub target: String,
    /// The addresses of all nodes, the same for each of them; every node serves on port 7000
    #[arg(long, required = true, value_delimiter = ',', value_name = "ADDRESS,...")]
    pub nodes: Vec<IpAddr>,
    /// What clients will do, if some options depend on it
    #[arg(short, long)]
    pub workload: Option<String>,
    /// Plant this mistake (tribunal show TARGET)
    #[arg(long)]
    pub bug: Option<String>,
    /// Set an option of the target; may be repeated (tribunal show TARGET)
    #[arg(long = "set", value_name = "NAME=VALUE")]
    pub options: Vec<String>,
    /// The folder for what must survive the node
    #[arg(long, default_value = "data", value_name = "DIR")]
    pub data: PathBuf,
}

/// `tribunal replay`.
#[derive(Debug, Args)]
pub struct ReplayArgs {
    /// A stored run (a name, a path, "latest"), or a seed
    #[arg(value_name = "RUN|SEED")]
    pub run: String,
    /// Where to play it; where it was recorded if not given. On real processes only the schedule of
    /// operations and faults is the same
    #[arg(long, value_enum)]
    pub on: Option<On>,
    /// On real processes, play the schedule so many times in one run
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub rounds: u32,
    /// Keep what nodes said and became around the violation: trace.txt, and a diagram in the report
    #[arg(long)]
    pub trace: bool,
    /// Play what a hunt of this target draws from the seed
    #[arg(long)]
    pub target: Option<String>,
    /// With this mistake planted
    #[arg(long)]
    pub bug: Option<String>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal shrink`.
#[derive(Debug, Args)]
pub struct ShrinkArgs {
    /// A stored run that is invalid: a name, a path, or "latest"
    #[arg(default_value = "latest")]
    pub run: String,
    /// How long to look for something smaller; 10m by default for a run on real nodes
    #[arg(long, default_value = "60s", value_parser = duration, value_name = "DURATION")]
    pub budget: Duration,
    /// Look at so many runs, however long that takes: the result is the same on every machine
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..), conflicts_with = "budget")]
    pub runs: Option<u64>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
    /// Progress on standard error
    #[arg(long, value_enum, default_value_t = Progress::Auto)]
    pub progress: Progress,
}

/// `tribunal report`.
#[derive(Debug, Args)]
pub struct ReportArgs {
    /// A stored run (a name, a path, or "latest"), or a history file that tribunal check reads
    #[arg(default_value = "latest", value_name = "RUN|FILE")]
    pub run: String,
    /// Where to write it; if not given, in the run's folder, or beside the file
    #[arg(short, long)]
    pub output: Option<PathBuf>,
    /// What a file's history is of, as for tribunal check
    #[arg(short, long)]
    pub model: Option<String>,
    /// What it promises, as for tribunal check
    #[arg(short, long, value_name = "PROMISE")]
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
    /// Another one
    pub second: String,
    /// Write a page with a picture of both here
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
    /// How it is written
    #[arg(short, long, value_enum)]
    pub format: Format,
    /// The file to write; standard output if not given
    #[arg(short, long)]
    pub output: Option<PathBuf>,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal serve`.
#[derive(Debug, Args)]
pub struct ServeArgs {
    /// A store, or the folder that `tribunal suite` has written; the store if not given
    #[arg(value_name = "DIR")]
    pub folder: Option<PathBuf>,
    /// The port on this machine's own address, 127.0.0.1; 0 for any that is free
    #[arg(short, long, default_value_t = 8080)]
    pub port: u16,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// What can be listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Listing {
    /// Systems that can be put on trial
    Targets,
    /// What clients can do
    Workloads,
    /// What can go wrong
    Faults,
    /// Who decides
    Checkers,
    /// Objects whose histories can be judged (tribunal check --model)
    Models,
    /// What histories can be held against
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
    /// JSON instead of a table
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
    /// One JSON document on standard output instead of text
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal doctor`.
#[derive(Debug, Args)]
pub struct DoctorArgs {
    /// Where runs are to take place
    #[arg(long, value_enum, default_value_t = On::Local)]
    pub on: On,
    /// Look for the programs that the systems of this suite need, and say what installs them
    #[arg(long, value_name = "FILE", conflicts_with = "on")]
    pub suite: Option<PathBuf>,
}

/// `tribunal inventory`.
#[derive(Debug, Args)]
pub struct InventoryArgs {
    /// Names as in ~/.ssh/config, with commas, the file of an inventory, or a system's file
    #[arg(value_name = "HOST,HOST,...|FILE")]
    pub hosts: String,
    /// Connect with nobody, and print what a run would do there
    #[arg(long)]
    pub dry_run: bool,
}

/// `tribunal heal`.
#[derive(Debug, Args)]
pub struct HealArgs {
    /// A stored run; all of them if not given
    pub run: Option<String>,
    /// Only say what is left over
    #[arg(long)]
    pub check: bool,
    #[command(flatten)]
    #[expect(missing_docs, reason = "clap shows StoreArgs")]
    pub store: StoreArgs,
}

/// `tribunal agent`.
#[derive(Debug, Args)]
pub struct AgentArgs {
    /// The ledger to replay when the controller is gone
    #[arg(long)]
    pub ledger: PathBuf,
    /// How long the controller may be silent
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
        return Err("a range runs upwards: give the smaller one first".to_owned());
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
