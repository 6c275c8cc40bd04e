//! The released ways to describe and start a run, on top of [`RunSpec`] and [`Invocation`].

use super::system_file::{find, given_to_this_process, known, remember};
use crate::backends::Selection;
use crate::case::Case;
use crate::cli::{Command, On, RunArgs};
use crate::colour::Color;
use crate::command_line::Invocation;
use crate::exit::Failure;
use crate::request::Request;
use crate::spec::{self, RunOptions, RunSpec};
use crate::store::RunRecord;
use crate::{commands, needs, shell};
use std::process::ExitCode;
use targets::catalogue::Target;

impl Request {
    /// Checks what was asked.
    pub fn new(args: RunArgs) -> Result<Self, Failure> {
        resolve(args.selection(), args)
    }

    /// The command that repeats the run.
    pub fn repeat_command(&self) -> String {
        shell::command(&self.words())
    }

    /// The command that repeats the run, word by word.
    pub fn words(&self) -> Vec<String> {
        self.words_on(&self.args.selection().to_string())
    }
}

fn resolve(environment: Selection, args: RunArgs) -> Result<Request, Failure> {
    Ok(RunOptions { system: find(&args.target)?, environment, args }.resolve()?.request)
}

impl Case {
    /// The case of a stored run.
    pub fn stored(record: &RunRecord) -> Result<Self, Failure> {
        Ok(Self::recorded(of_record(record)?, record))
    }
}

/// The target of this name.
pub fn target(name: &str) -> Result<&'static Target, Failure> {
    Ok(find(name)?.target)
}

/// What a stored run was asked to be. A system of somebody's own is the one of the record, whatever
/// has become of its file.
pub fn of_record(record: &RunRecord) -> Result<Request, Failure> {
    let spec = RunSpec::of_record(record)?;
    remember(spec.system);
    Ok(spec.request)
}

/// Reads `tribunal run ...` as its words.
pub fn from_words(words: &[String]) -> Result<Request, Failure> {
    let (args, environment, _) = spec::parse_run(words.iter().map(String::as_str))?;
    resolve(environment, args)
}

/// Refuses a run on this machine whose system lacks a program.
///
/// # Errors
/// Which one, and how it is installed.
pub fn check_needs(args: &RunArgs) -> Result<(), Failure> {
    known(&args.target).map_or(Ok(()), |system| needs::check_installed(system, &args.selection()))
}

/// Does what was asked and says how it ended.
pub fn execute(command: Command) -> ExitCode {
    let environment = match &command {
        Command::Run(args) => Some(args.selection()),
        Command::Try(args) => args.on.map(On::selection),
        Command::Replay(args) => args.on.map(On::selection),
        Command::Matrix(args) => Some(args.on.selection()),
        Command::Doctor(args) => Some(args.on.selection()),
        _ => None,
    };
    let provided = match &command {
        Command::Run(args) => known(&args.target),
        _ => None,
    };
    let given = given_to_this_process();
    match (command, provided) {
        (Command::Run(args), Some(system)) => {
            let mut options = RunOptions { system, environment: args.selection(), args: *args };
            let applied = options.apply_description(&given);
            commands::run_with(applied.map(|()| options), false)
        }
        (command, _) => commands::dispatch(Invocation {
            functions: crate::cli_functions::FunctionArgs::default(),
            command,
            color: Color::Auto,
            environment,
            given,
            deny_warnings: false,
            is_dry_run: false,
            hunt: Default::default(),
            replay: Default::default(),
        }),
    }
}
