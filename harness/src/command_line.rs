//! Parses a command line. The released types of [`crate::cli`] cannot grow, so what they cannot
//! hold stands beside them in an [`Invocation`]: the backend, and which flags were given.

use crate::backends::{BACKENDS, Selection, SelectionError};
use crate::cli::{Cli, Command, On, StoreArgs};
use crate::cli_functions::FunctionArgs;
use crate::colour::Color;
use crate::{checks, extra_options, scenario_option};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, CommandFactory, FromArgMatches};
use std::ffi::{OsStr, OsString};
use std::time::Duration;

/// A hidden flag of `run`: the other flags are complete, so a description adds none.
pub(crate) const RESOLVED: &str = "resolved";

/// A flag of `run`, `suite` and `merge`.
pub(crate) const DENY_WARNINGS: &str = "deny-warnings";

/// A flag of `run`.
pub(crate) const DRY_RUN: &str = "dry-run";

const CHECK: &str = "check";
const DEBUG: &str = "debug";
const UNTIL: &str = "until";
const RUN_FLAGS: &str = "run-flags";
const STOP_ON: &str = "stop-on";

/// A command that the released [`Command`] has no variant for.
#[derive(Debug)]
pub(crate) enum Addition {
    Scenario { run: String, store: StoreArgs },
    SystemSchema,
}

impl Addition {
    /// Nothing for every other command line, wrong ones included.
    pub(crate) fn parse(words: &[OsString]) -> Option<Self> {
        // Every node is started through this function, and building the parser takes a while.
        words.iter().find(|word| *word == "scenario" || *word == "schema")?;
        match parser().try_get_matches_from(words).ok()?.subcommand()? {
            ("scenario", flags) => {
                let run = flags.get_one::<String>("run")?.clone();
                Some(Self::Scenario { run, store: StoreArgs::from_arg_matches(flags).ok()? })
            }
            ("schema", flags) if flags.get_raw("of")?.any(|it| it == "system") => {
                Some(Self::SystemSchema)
            }
            _ => None,
        }
    }
}

/// A command line, parsed.
#[derive(Debug)]
pub(crate) struct Invocation {
    pub(crate) command: Command,
    pub(crate) color: Color,
    /// The value of `--on`, or its default; nothing if the command has neither.
    pub(crate) environment: Option<Selection>,
    pub(crate) given: Given,
    pub(crate) deny_warnings: bool,
    pub(crate) is_dry_run: bool,
    pub(crate) hunt: HuntFlags,
    pub(crate) replay: ReplayFlags,
    pub(crate) functions: FunctionArgs,
}

/// The flags of `replay` that only simulated programs have.
#[derive(Debug, Default)]
pub(crate) struct ReplayFlags {
    pub(crate) until: Option<Duration>,
    pub(crate) debug: Option<String>,
}

/// The flags of `hunt` that only real nodes have.
#[derive(Debug, Default)]
pub(crate) struct HuntFlags {
    pub(crate) stops_on_violation: bool,
    pub(crate) denies_warnings: bool,
    /// What follows `--`.
    pub(crate) run_flags: Vec<String>,
}

/// The flags that a command line sets itself, which override those of a description.
#[derive(Clone, Debug)]
pub(crate) enum Given {
    All,
    /// By the ids of their arguments.
    Only(Vec<String>),
}

impl Invocation {
    /// `words` begin with the name of the program.
    pub(crate) fn parse(
        words: impl IntoIterator<Item = impl Into<OsString> + Clone>,
    ) -> Result<Self, clap::Error> {
        let mut parser = parser();
        let words = crate::jepsen_values::translate(words.into_iter().map(Into::into).collect());
        let matches = parser.try_get_matches_from_mut(words)?;
        let Cli { mut command, color } =
            Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut parser))?;
        let (_, flags) = matches.subcommand().expect("a command is required");
        if let Command::Run(args) = &mut command {
            let settings = flags.get_many::<String>(CHECK).into_iter().flatten();
            args.options.extend(settings.map(|setting| format!("{}{setting}", checks::PREFIX)));
            if let Some(scenario) = flags.get_one::<String>(scenario_option::FLAG) {
                scenario_option::set(args, scenario);
            }
            let records_events = flags.get_flag(extra_options::EVENTS_FLAG);
            args.options.extend(records_events.then(|| extra_options::EVENTS.to_owned()));
        }
        let mut hunt = HuntFlags::default();
        if let Command::Hunt(_) = &command {
            hunt.stops_on_violation = flags.contains_id(STOP_ON);
            let run_flags = flags.get_many::<String>(RUN_FLAGS).into_iter().flatten().cloned();
            // The warnings of cases are those of the hunt, so the flag means the same after `--`.
            let (denials, run_flags): (Vec<_>, Vec<_>) =
                run_flags.partition(|flag| flag.strip_prefix("--") == Some(DENY_WARNINGS));
            hunt.denies_warnings = flags.get_flag(DENY_WARNINGS) || !denials.is_empty();
            hunt.run_flags = run_flags;
        }
        let mut replay = ReplayFlags::default();
        if let Command::Replay(_) = &command {
            (replay.until, replay.debug) =
                (flags.get_one(UNTIL).copied(), flags.get_one(DEBUG).cloned());
        }
        let functions = match &command {
            Command::Check(_) => FunctionArgs::from_arg_matches(flags)?,
            _ => FunctionArgs::default(),
        };
        let is_given = |id: &&str| flags.value_source(id) == Some(ValueSource::CommandLine);
        let ids = flags.ids().map(clap::Id::as_str).filter(is_given);
        let ids: Vec<String> = ids.map(str::to_owned).collect();
        let deny_warnings = ids.iter().any(|id| id == DENY_WARNINGS);
        let is_dry_run = ids.iter().any(|id| id == DRY_RUN);
        let given = if ids.iter().any(|id| id == RESOLVED) { Given::All } else { Given::Only(ids) };
        Ok(Self {
            command,
            color,
            environment: environment(flags),
            given,
            deny_warnings,
            is_dry_run,
            hunt,
            replay,
            functions,
        })
    }
}

/// The whole command line, in which `--on` takes every backend.
pub fn parser() -> clap::Command {
    Cli::command()
        .subcommand(scenario_command())
        .mut_subcommands(with_deny_warnings)
        .mut_subcommands(|command| match command.get_name() {
            "run" => with_all_backends(command)
                .arg(check_flag())
                .args(scenario_flags())
                .arg(Arg::new(RESOLVED).long(RESOLVED).action(ArgAction::SetTrue).hide(true)),
            "check" => command.args(FunctionArgs::flags()),
            "hunt" => with_all_backends(with_hunt_flags(command)),
            "replay" => with_all_backends(command.args(replay_flags())),
            "schema" => command.mut_arg("of", |of| of.value_parser(schema_parser())),
            _ => with_all_backends(command),
        })
}

/// `system` is taken by [`Addition`] before its value is looked at.
fn schema_parser() -> impl TypedValueParser<Value = crate::cli::SchemaOf> {
    let files = [
        PossibleValue::new("suite").help("The suite file of `tribunal suite`"),
        PossibleValue::new("system").help("The system file, tribunal.toml"),
    ];
    PossibleValuesParser::new(files).map(|_| crate::cli::SchemaOf::Suite)
}

fn scenario_command() -> clap::Command {
    let run = Arg::new("run")
        .value_name("RUN")
        .default_value("latest")
        .help("A stored run: a name, a path, or \"latest\"");
    let command = <StoreArgs as clap::Args>::augment_args(clap::Command::new("scenario").arg(run));
    command
        .about("Print the faults of a stored run as a scenario that you can edit and rerun")
        .long_about(None)
}

fn with_hunt_flags(command: clap::Command) -> clap::Command {
    let on = "Environment of the nodes [default: sim for a bundled system, otherwise as for `run`]";
    let stop_on =
        "On real nodes and simulated servers: stop at the first violation, without minimizing it";
    let run_flags = "On real nodes and simulated servers: additional `run` flags for every case";
    let command = command
        .mut_arg("target", |target| target.required(false).default_value("tribunal.toml"))
        .next_help_heading(None);
    command.args([
        Arg::new("on").long("on").value_name("ENVIRONMENT").help(on),
        Arg::new(STOP_ON)
            .long(STOP_ON)
            .value_name("CONDITION")
            .value_parser(["violation"])
            .help(stop_on),
        Arg::new(RUN_FLAGS).value_name("RUN FLAGS").num_args(1..).last(true).help(run_flags),
    ])
}

fn replay_flags() -> [Arg; 2] {
    let until = "For simulated programs: stop at this time of the run, and keep the nodes' files";
    let debug = "With --until: leave this node stopped, so that a debugger can attach";
    [
        Arg::new(UNTIL)
            .long(UNTIL)
            .value_name("TIME")
            .value_parser(crate::cli_values::duration)
            .help(until),
        Arg::new(DEBUG).long(DEBUG).value_name("NODE").requires(UNTIL).help(debug),
    ]
}

fn scenario_flags() -> [Arg; 3] {
    let steps = "Inject scripted faults instead of random ones: steps such as \"isolate the \
                 leader; wait for a new leader; heal\", or a file that contains them";
    let scenario =
        Arg::new(scenario_option::FLAG).long(scenario_option::FLAG).value_name("STEPS|FILE");
    let dry_run = Arg::new(DRY_RUN).long(DRY_RUN).action(ArgAction::SetTrue);
    [
        scenario.overrides_with(scenario_option::FLAG).help_heading("Faults").help(steps),
        Arg::new(extra_options::EVENTS_FLAG)
            .long(extra_options::EVENTS_FLAG)
            .action(ArgAction::SetTrue)
            .help_heading("Output")
            .help("Record the events that a scenario can wait for in events.json"),
        dry_run
            .help_heading("Output")
            .help("Print the nodes and the planned faults without starting anything"),
    ]
}

fn with_deny_warnings(command: clap::Command) -> clap::Command {
    let help = match command.get_name() {
        "run" => {
            "Exit with code 2 if a valid run has warnings, such as dropped or shortened faults"
        }
        "hunt" => "Exit with code 2 if a hunt without findings has warnings",
        "suite" | "merge" => "Fail tests that have warnings, such as dropped or shortened faults",
        _ => return command,
    };
    let flag = Arg::new(DENY_WARNINGS).long(DENY_WARNINGS).action(ArgAction::SetTrue).help(help);
    let heading = (command.get_name() == "run").then_some("Checking");
    command.arg(flag.help_heading(heading))
}

fn check_flag() -> Arg {
    let about = "Configure a built-in check; may be repeated";
    let keys = [
        "durability, convergence, crashes, integrity, progress, recovery, all",
        "    with false, findings are reported but do not fail the run",
        "converge-within=DURATION",
        "    how long nodes may lag after the faults are healed [default: 30s]",
        "recover-within=DURATION",
        "    fail if an outage lasts longer than this while no fault is active",
        "log-pattern=REGEX",
        "    fail if a line of a node's output matches",
    ];
    let flag = Arg::new(CHECK).long(CHECK).value_name("KEY=VALUE").action(ArgAction::Append);
    flag.help_heading("Checking").help(about).long_help(format!("{about}\n\n{}", keys.join("\n")))
}

/// Lets the command's `--on` take every backend.
pub(crate) fn with_all_backends(command: clap::Command) -> clap::Command {
    command.mut_args(|flag| match flag.get_id() == "on" {
        true => flag.value_parser(EnvironmentParser),
        false => flag,
    })
}

/// The value of `--on`, if there is one.
pub(crate) fn environment(flags: &ArgMatches) -> Option<Selection> {
    flags.try_get_raw("on").ok()??.next_back()?.to_str()?.parse().ok()
}

/// Validates `--on`. Its value is what the released structs hold; [`environment`] has all of it.
#[derive(Clone, Copy, Debug)]
struct EnvironmentParser;

fn backend_names() -> impl Iterator<Item = PossibleValue> {
    BACKENDS.iter().map(|backend| PossibleValue::new(backend.name()).help(backend.about()))
}

impl TypedValueParser for EnvironmentParser {
    type Value = On;

    fn parse_ref(
        &self,
        command: &clap::Command,
        flag: Option<&Arg>,
        value: &OsStr,
    ) -> Result<On, clap::Error> {
        let text = clap::builder::StringValueParser::new().parse_ref(command, flag, value)?;
        let error = match text.parse::<Selection>() {
            Ok(selection) => return Ok(On::closest_to(&selection)),
            Err(error) => error,
        };
        if let SelectionError::Unknown(_) = error {
            // Fails with the list of names and a suggestion.
            PossibleValuesParser::new(backend_names()).parse_ref(command, flag, value)?;
        }
        let message = format!("--on {text}: {error}\n");
        Err(clap::Error::raw(ErrorKind::InvalidValue, message).with_cmd(command))
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(backend_names()))
    }
}

#[cfg(test)]
mod tests {
    use super::{Invocation, parser};

    #[test]
    fn every_command_with_an_environment_takes_an_argument_after_it() {
        parser().debug_assert();
        for command in ["run raft", "try", "replay latest", "doctor", "matrix"] {
            let words = format!("tribunal {command} --on ssh:a,b");
            let environment = Invocation::parse(words.split(' ')).unwrap().environment;
            assert_eq!(environment.unwrap().to_string(), "ssh:a,b", "{command}");
        }
    }

    #[test]
    fn a_bad_environment_is_refused_with_the_cause() {
        let refusal =
            |on| Invocation::parse(["tribunal", "run", "--on", on]).unwrap_err().to_string();
        assert!(refusal("dockr").contains("a similar value exists: 'docker'"));
        assert!(refusal("local:x").contains("local takes no argument after a colon"));
    }

    #[test]
    fn a_hunt_denies_warnings_before_and_after_the_separator() {
        for (flags, denies) in
            [("--deny-warnings --", true), ("-- --deny-warnings", true), ("--", false)]
        {
            let hunt = Invocation::parse(format!("tribunal hunt {flags} --keys=2").split(' '))
                .unwrap()
                .hunt;
            assert_eq!(
                (hunt.denies_warnings, hunt.run_flags),
                (denies, vec!["--keys=2".to_owned()])
            );
        }
    }
}
