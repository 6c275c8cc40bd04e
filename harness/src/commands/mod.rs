//! One file a command.

mod check;
mod compare;
mod doctor;
mod dry_run;
mod export;
mod heal;
mod hunt;
mod init;
mod inventory;
mod list;
mod manual;
mod matrix;
mod member;
mod merge;
mod node;
mod pins;
mod real_hunt;
mod replay;
mod report;
mod run;
mod run_all;
mod scenario;
mod serve;
mod show;
mod shrink;
mod stored;
mod suite;
mod try_system;

pub use crate::compat::run::execute;
pub(crate) use run::run_with;

use crate::backends::Selection;
use crate::cli::{Command, SchemaOf};
use crate::command_line::{self, Addition, Invocation};
use crate::exit::{Ending, Failure, conclude};
use crate::screen::say;
use crate::spec::RunOptions;
use std::process::ExitCode;
use targets::environments;

/// Does what was asked and says how it ended.
pub(crate) fn dispatch(invocation: Invocation) -> ExitCode {
    let Invocation { command, environment, given, deny_warnings, is_dry_run, hunt, replay, .. } =
        invocation;
    let or_default = || environment.clone().unwrap_or_else(Selection::local);
    match command {
        Command::Run(args) if is_dry_run => {
            let spec = RunOptions::load(*args, or_default(), &given).and_then(RunOptions::resolve);
            conclude(spec.and_then(|spec| dry_run::dry_run(spec, deny_warnings)))
        }
        Command::Run(args) => run::run(*args, or_default(), &given, deny_warnings),
        Command::Init(args) => conclude(init::init(&args)),
        Command::Try(args) => try_system::try_system(&args, environment),
        Command::Hunt(args) => conclude(hunt::hunt(&args, environment.as_ref(), &hunt)),
        Command::Suite(args) => conclude(suite::suite(&args, deny_warnings)),
        Command::Merge(args) => conclude(merge::merge(&args, deny_warnings)),
        Command::Matrix(args) => conclude(matrix::matrix(&args, &or_default())),
        Command::Replay(args) => replay::replay(&args, environment, &replay),
        Command::Shrink(args) => conclude(shrink::shrink(&args, &given)),
        Command::Check(args) => conclude(check::check(&args, &invocation.functions)),
        Command::Report(args) => conclude(report::report(&args)),
        Command::Compare(args) => conclude(compare::compare(&args)),
        Command::Export(args) => conclude(export::export(&args)),
        Command::Serve(args) => conclude(serve::serve(&args)),
        Command::List(args) => conclude(list::list(&args)),
        Command::Show(args) => conclude(show::show(&args)),
        Command::Doctor(args) => conclude(doctor::doctor(&args, &or_default())),
        Command::Inventory(args) => conclude(inventory::inventory(&args)),
        Command::Heal(args) => conclude(heal::heal(&args)),
        Command::Schema { of: SchemaOf::Suite } => conclude(print_json(&crate::suite::schema())),
        Command::Manual { folder } => conclude(manual::manual(&folder)),
        Command::Completions { shell } => {
            let mut command = command_line::parser();
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut command, "tribunal", &mut script);
            crate::output::say_verbatim(&String::from_utf8_lossy(&script));
            conclude(Ok(Ending::Valid))
        }
        Command::Member(args) => conclude(member::member(&args)),
        Command::Node { file } => node::node(&file),
        Command::Host { keep: true, .. } => {
            environments::ssh::keep_service();
            ExitCode::SUCCESS
        }
        Command::Host { links, packets, .. } => {
            let served = match packets {
                true => environments::ssh::serve_packets(),
                false => environments::ssh::serve_host(links),
            };
            conclude(served.map(|()| Ending::Valid).map_err(Failure::SetUp))
        }
        Command::Sandbox => loop {
            // It holds a network namespace and is killed in the end.
            std::thread::park();
        },
        Command::Attempt { piece } => {
            let tried = environments::docker::doctor::attempt_inside(&piece);
            match &tried {
                Ok(works) => say(works),
                Err(why) => say(why),
            }
            if tried.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Command::Agent(args) => conclude(heal::agent(&args)),
    }
}

/// The same for a command that was added after the last release.
pub(crate) fn dispatch_addition(addition: &Addition) -> ExitCode {
    conclude(match addition {
        Addition::Scenario { run, store } => scenario::scenario(run, &store.store),
        Addition::SystemSchema => print_json(&crate::system_schema::schema()),
    })
}

/// Prints one JSON document.
fn print_json(document: &serde_json::Value) -> Result<Ending, Failure> {
    crate::output::say_json(document);
    Ok(Ending::Valid)
}

#[cfg(test)]
mod backend_tests;
