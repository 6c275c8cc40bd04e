//! The flags of `tribunal exec`, `tribunal up` and `tribunal do`.

use super::{StoreArgs, examples};
use clap::Args;
use harness_config::PartialSpec;
use harness_config::values::{AttemptMode, Baseline};
use std::path::PathBuf;

const EXPLORATION: &str = "Exploration";

/// The settings of a run that also apply to a command, by their field names.
pub const SETTINGS: [&str; 29] = [
    "target",
    "compose",
    "running_project",
    "safe",
    "on",
    "faults",
    "scenario",
    "disk_model",
    "allow_missing_faults",
    "seed",
    "time",
    "nodes",
    "services",
    "bug",
    "options",
    "vary",
    "fault_interval",
    "fault_length",
    "settle",
    "fabric",
    "checks",
    "deny_warnings",
    "accept_warnings",
    "restart_crashed",
    "keep_data",
    "store",
    "json",
    "events",
    "progress",
];

#[derive(Debug, Args)]
#[command(after_help = examples::EXEC)]
pub struct ExecFlags {
    #[command(flatten)]
    pub given: PartialSpec,

    /// The test command and its arguments
    #[arg(last = true, required = true, value_name = "COMMAND", help_heading = None::<&str>)]
    pub words: Vec<String>,

    #[command(flatten)]
    pub exploration: ExploreFlags,
}

#[derive(Debug, Default, Args)]
#[command(next_help_heading = EXPLORATION)]
pub struct ExploreFlags {
    /// Run the command once for each call that it causes and each fault of that call
    ///
    /// Three flags then change: --faults selects among the faults of calls [default: all],
    /// --fault-length is how long a reply is held [default: 15s], and --settle is how long calls
    /// are still recorded after the command [default: 2s].
    #[arg(long, conflicts_with_all = ["scenario", "fault_interval", "attempt"])]
    pub explore: bool,
    /// File or directory of known findings, which are reported but do not fail the exploration
    #[arg(long, value_name = "FILE", requires = "explore")]
    pub known: Option<PathBuf>,
    /// Explore only the calls whose description contains this text, such as COMMIT or "to mail"
    ///
    /// The flag can be repeated.
    #[arg(long, value_name = "TEXT", requires = "explore")]
    pub calls: Vec<String>,
    /// Number of attempts to run in parallel [default: as many as the load allows]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1024), requires = "explore")]
    pub threads: Option<u16>,
    /// Run one attempt of an exploration, with the step of --scenario
    #[arg(long, value_enum, hide = true, requires_all = ["scenario", "op_timeout"])]
    pub attempt: Option<AttemptMode>,
    /// What that attempt is compared with
    #[arg(long, hide = true, requires = "attempt")]
    pub baseline: Option<Baseline>,
}

#[derive(Debug, Args)]
#[command(after_help = examples::UP)]
pub struct UpFlags {
    #[command(flatten)]
    pub given: PartialSpec,
}

/// As for `exec`, but without a command.
pub(super) fn adjust_flags_of_up(command: clap::Command) -> clap::Command {
    adjust_flags(command).mut_args(|flag| match flag.get_id().as_str() {
        "time" => flag.help("How long the cluster is held at most [default: 24h]"),
        "faults" => flag.help("Random faults to inject while it is held [default: none]"),
        "safe" => flag.hide(true),
        "json" => flag.help("Print the addresses as JSON, and end when standard input closes"),
        _ => flag,
    })
}

/// Hides the flags of workloads, and describes those that have another default.
pub(super) fn adjust_flags(command: clap::Command) -> clap::Command {
    command.mut_args(|flag| match flag.get_id().as_str() {
        "time" => flag
            .hide_default_value(true)
            .help("Time limit of the command, or of its exploration [default: 30m]"),
        "faults" => flag
            .hide_default_value(true)
            .help("Random faults to inject while the command runs [default: none]"),
        "settle" => flag.default_value("500ms"),
        "safe" => flag.hide(false),
        name if name == "words" || SETTINGS.contains(&name) => flag,
        _ if flag.get_help_heading() == Some(EXPLORATION) => flag,
        _ => flag.hide(true),
    })
}

#[derive(Debug, Args)]
#[command(after_help = examples::DO)]
pub struct DoFlags {
    /// Scenario steps, separated by semicolons
    #[arg(value_name = "STEP", required_unless_present_any = ["json", "test", "body", "announce"])]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub steps: Vec<String>,

    /// Mark the start of this test in the report, or with --result its end
    #[arg(long, value_name = "NAME", allow_hyphen_values = true)]
    pub test: Option<String>,

    /// How the test has ended
    #[arg(long, requires = "test", value_parser = ["passed", "failed", "skipped"])]
    pub result: Option<String>,

    /// Tell an exploration that the body of the test begins, or how it has ended
    ///
    /// Faults then spare the fixtures, and the checks come before the teardown. `error` says that
    /// the body has failed because the application reported an error.
    #[arg(long, value_name = "MOMENT", value_parser = ["begins", "passed", "failed", "error"])]
    #[arg(conflicts_with_all = ["steps", "test", "json"])]
    pub body: Option<String>,

    /// The same for the pytest plugin, as JSON; prints what to do next
    #[arg(long, hide = true, exclusive = true)]
    pub announce: Option<String>,

    /// Print the nodes, the leader and the active faults after the steps
    #[arg(long)]
    pub json: bool,

    #[command(flatten)]
    pub store: StoreArgs,
}
