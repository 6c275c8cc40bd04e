//! The commands of the program, and its parser.

use super::exec::{DoFlags, ExecFlags, UpFlags};
use super::explain::ExplainFlags;

use super::verify::VerifyFlags;

use crate::cli::hunt::{HuntArgs, MatrixArgs};
use crate::cli::{
    AgentArgs, CompareArgs, DoctorArgs, ExportArgs, HealArgs, InitArgs, InventoryArgs, ListArgs,
    MemberArgs, MergeArgs, ReplayArgs, ReportArgs, ServeArgs, ShowArgs, ShrinkArgs, StoreArgs,
    SuiteArgs, TryArgs, examples,
};
use harness_case::backends::on::with_all_backends;
use harness_check::args::CheckArgs;

use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use harness_config::terminal::Progress;
use harness_config::terminal::colour::Color;
use harness_config::terminal::preferences::{PROGRESS_VARIABLE, Preferences, VERBOSE_VARIABLE};

use harness_config::{PartialSpec, jepsen_values};
use std::ffi::OsString;
use std::path::PathBuf;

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
pub struct Invocation {
    /// The command.
    #[command(subcommand)]
    pub command: Action,
    /// When to use colored output
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WHEN")]
    pub color: Color,
    #[arg(skip)]
    pub preferences: Preferences,
}

/// What `tribunal` can do.
#[derive(Debug, Subcommand)]
pub enum Action {
    /// Run a system under fault injection, record the history, and check it
    Run(Box<RunFlags>),
    /// Start a cluster, and run your own test command against it
    Exec(Box<ExecFlags>),
    /// Start a cluster, and forward its ports to 127.0.0.1 until you end it
    Up(Box<UpFlags>),
    /// Under `up` or `exec`: take a scenario step, and wait until it has taken effect
    Do(DoFlags),
    /// Create a system file (tribunal.toml) for your own system
    Init(Box<InitArgs>),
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
    /// Repeat a finding often enough to tell whether it is fixed
    Verify(VerifyFlags),
    /// Replay a run; a simulated run is reproduced byte for byte
    Replay(ReplayArgs),
    /// Minimize a failing run to fewer faults and operations
    Shrink(ShrinkArgs),
    /// Find the moments at which a simulated failure became inevitable
    Explain(ExplainFlags),
    /// Print the faults of a stored run as a scenario that you can edit and rerun
    Scenario {
        /// A stored run: a name, a path, or "latest"
        #[arg(default_value = "latest")]
        run: String,
        #[command(flatten)]
        store: StoreArgs,
    },
    /// Check a history file or a stored run against a consistency model
    Check(Box<CheckArgs>),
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
        of: SchemaFile,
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
        /// Only print the processes that listen on this port, as a privileged user
        #[arg(long, value_name = "PORT")]
        listeners: Option<u16>,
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

#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum SchemaFile {
    /// The suite file of `tribunal suite`
    Suite,
    /// The system file, tribunal.toml
    System,
}

#[derive(Debug, Default, Args)]
#[command(after_help = examples::RUN)]
pub struct RunFlags {
    #[command(flatten)]
    pub given: PartialSpec,
    /// Print the nodes and the planned faults without starting anything
    #[arg(long, help_heading = "Output")]
    pub dry_run: bool,
    /// The complete settings as JSON, from the process that has started this one
    #[arg(long, hide = true)]
    pub case: Option<String>,
    /// A file with the origin, the plan and the operations of that case
    #[arg(long, hide = true, requires = "case")]
    pub script: Option<PathBuf>,
}

impl Invocation {
    /// `words` begin with the name of the program.
    pub fn parse_words(
        words: impl IntoIterator<Item = impl Into<OsString>>,
    ) -> Result<Self, clap::Error> {
        let mut words: Vec<OsString> = words.into_iter().map(Into::into).collect();
        // The arguments of a test command may be any words.
        let command = words
            .iter()
            .skip(1)
            .take_while(|word| *word != "exec" && *word != "up" && *word != "do")
            .find(|word| *word == "run" || *word == "hunt");
        if let Some(is_run) = command.map(|word| word == "run") {
            jepsen_values::translate(&mut words, is_run);
        }
        if let Some(command) = parse_check(&words) {
            let preferences = Preferences { is_verbose: false, progress: preferred_progress()? };
            return Ok(Self { command, color: Color::default(), preferences });
        }
        let mut parser = parser();
        let matches = parser.try_get_matches_from_mut(words)?;
        let mut parsed = Self::from_arg_matches(&matches).map_err(|it| it.format(&mut parser))?;
        let (_, flags) = matches.subcommand().expect("a command is required");
        parsed.preferences = Preferences {
            is_verbose: matches!(flags.try_get_one("verbose"), Ok(Some(&true))),
            progress: preferred_progress()?,
        };
        if let Action::Hunt(hunt) = &mut parsed.command {
            let command = parser.find_subcommand("hunt").expect("it has been parsed");
            hunt.run_flags.splice(..0, super::hunt::given_flags_of_run(command, flags));
        }
        Ok(parsed)
    }
}

/// Building the whole parser takes longer than checking a short history. Help, global flags and
/// errors are left to it.
fn parse_check(words: &[OsString]) -> Option<Action> {
    words.get(1).filter(|it| *it == "check")?;
    let parser = CheckArgs::augment_args(clap::Command::new("check"));
    let flags = parser.try_get_matches_from(&words[1..]).ok()?;
    Some(Action::Check(CheckArgs::from_arg_matches(&flags).ok()?.into()))
}

fn preferred_progress() -> Result<Option<Progress>, clap::Error> {
    let value = std::env::var_os(PROGRESS_VARIABLE).filter(|value| !value.is_empty());
    value.map(|value| Progress::from_str(&value.to_string_lossy(), true)).transpose().map_err(
        |_| {
            let message = format!("{PROGRESS_VARIABLE} must be auto, plain or none\n");
            clap::Error::raw(clap::error::ErrorKind::InvalidValue, message)
        },
    )
}

/// The flag is not global, because `check` has it as an alias of `--explain`.
fn with_verbose_flag(command: clap::Command) -> clap::Command {
    let help = match command.get_name() {
        "run" | "exec" | "up" | "replay" => {
            "Print the tables of operations and checks, and all notes, for a valid run too"
        }
        "hunt" | "merge" => "Also print the statistics of the search, and what it has not tried",
        _ => return command,
    };
    command.arg(
        clap::Arg::new("verbose")
            .long("verbose")
            .short('v')
            .env(VERBOSE_VARIABLE)
            .hide_env_values(true)
            .action(clap::ArgAction::SetTrue)
            .value_parser(clap::builder::FalseyValueParser::new())
            .help_heading("Output")
            .help(help),
    )
}

/// The whole command line, in which `--on` takes every backend.
pub fn parser() -> clap::Command {
    super::overview::with_grouped_commands(Invocation::command())
        .mut_subcommands(with_all_backends)
        .mut_subcommand("exec", super::exec::adjust_flags)
        .mut_subcommand("up", super::exec::adjust_flags_of_up)
        .mut_subcommand("hunt", super::hunt::with_flags_of_run)
        .mut_subcommands(with_verbose_flag)
        .mut_subcommands(super::overview::with_short_help)
}

#[cfg(test)]
mod tests {
    use super::{Invocation, parse_check, parser};

    #[test]
    fn the_parser_of_check_agrees_with_the_whole_one() {
        for flags in ["a", "a b -m kv --json", "- --verbose --budget 3s", "a --modl kv", "-h"] {
            let line = format!("tribunal check {flags}");
            let whole = Invocation::parse_words(line.split(' ').chain(["--color=auto"]));
            let alone = parse_check(&Vec::from_iter(line.split(' ').map(Into::into)));
            assert_eq!(format!("{alone:?}"), format!("{:?}", whole.ok().map(|it| it.command)));
        }
    }

    #[test]
    fn every_command_with_an_environment_takes_an_argument_after_it() {
        parser().debug_assert();
        for command in ["run raft", "try", "replay latest", "doctor", "matrix", "heal"] {
            let words = format!("tribunal {command} --on ssh:a,b");
            let parsed = Invocation::parse_words(words.split(' ')).unwrap().command;
            assert!(format!("{parsed:?}").contains("ssh:a,b"), "{parsed:?}");
            let help = Invocation::parse_words(words.split(' ').chain(["-h"])).unwrap_err();
            assert!(help.to_string().contains("ssh:INVENTORY"), "{help}");
        }
    }

    #[test]
    fn a_hunt_takes_the_flags_of_run_with_or_without_a_separator() {
        let words =
            "t hunt --check all=false --cases 3 --keep-data --check majority=true -- --keys 2";
        let parsed = Invocation::parse_words(words.split(' ')).unwrap().command;
        let super::Action::Hunt(args) = parsed else { panic!("{parsed:?}") };
        assert_eq!(args.seeds, Some(3));
        let mut given = args.run_flags;
        given.sort();
        assert_eq!(given.join(" "), "--check=all=false --check=majority=true --keep-data --keys 2");
    }

    #[test]
    fn a_bad_environment_is_refused_with_the_cause() {
        let refusal =
            |on| Invocation::parse_words(["tribunal", "run", "--on", on]).unwrap_err().to_string();
        assert!(refusal("dockr").contains("a similar value exists: 'docker'"));
        assert!(refusal("local:x").contains("local takes no argument after a colon"));
    }
}
