//! Executes a released [`Command`].

use harness_case::CaseDraft;
use harness_case::backends::on::On;
use harness_case::cli::invocation::{Action, SchemaFile};
use harness_case::compat::cli::Command;
use harness_case::compat::system_file::{known, merge_with_file};
use harness_commands::{dispatch, run_with};
use std::process::ExitCode;

/// Does what was asked and says how it ended.
pub fn execute(command: Command) -> ExitCode {
    let on = match &command {
        Command::Try(args) => args.on,
        Command::Replay(args) => args.on,
        Command::Matrix(args) => Some(args.on),
        Command::Doctor(args) => Some(args.on),
        _ => None,
    };
    let action = match command {
        Command::Run(args) => {
            let spec = args.into_spec();
            return run_with(&spec, None, || {
                let system = known(&spec.target).map_or_else(|| CaseDraft::system_of(&spec), Ok)?;
                merge_with_file(system, spec.clone())
            });
        }
        Command::Hunt(args) => Action::Hunt { args, flags: Default::default() },
        Command::Suite(args) => Action::Suite { args, deny_warnings: false },
        Command::Merge(args) => Action::Merge { args, deny_warnings: false, known: None },
        Command::Replay(args) => Action::Replay { args, flags: Default::default() },
        Command::Shrink(args) => Action::Shrink { args, has_budget: false },
        Command::Check(args) => Action::Check { args, functions: Default::default() },
        Command::Schema { .. } => Action::Schema { of: SchemaFile::Suite },
        Command::Init(args) => Action::Init { args, flags: Default::default() },
        Command::Try(args) => Action::Try { args, seed: None },
        Command::Matrix(args) => Action::Matrix(args),
        Command::Report(args) => Action::Report(args),
        Command::Compare(args) => Action::Compare(args),
        Command::Export(args) => Action::Export(args),
        Command::Serve(args) => Action::Serve(args),
        Command::List(args) => Action::List(args),
        Command::Show(args) => Action::Show(args),
        Command::Doctor(args) => Action::Doctor(args),
        Command::Inventory(args) => Action::Inventory(args),
        Command::Heal(args) => Action::Heal { args, on: None },
        Command::Member(args) => Action::Member(args),
        Command::Agent(args) => Action::Agent(args),
        Command::Manual { folder } => Action::Manual { folder },
        Command::Completions { shell } => Action::Completions { shell },
        Command::Node { file } => Action::Node { file },
        Command::Host { links, packets, keep } => {
            Action::Host { links, packets, keep, listeners: None }
        }
        Command::Sandbox => Action::Sandbox,
        Command::Attempt { piece } => Action::Attempt { piece },
    };
    dispatch(action, on.map(On::selection))
}
