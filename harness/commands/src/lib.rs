//! One file a command.

#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod cli;
mod compare;
mod do_steps;
mod doctor;
mod dry_run;
mod exec;
mod explain;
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
mod replay;
mod report;
mod run;
mod run_all;
mod scenario;
mod serve;
mod show;
mod shrink;
pub mod stored_hunt;
mod suite;
mod try_system;
mod verify;

pub use verify::BISECT_ABORT;

pub use run::run_with;

use crate::cli::invocation::{self, Action, SchemaFile};
use harness_config::exit::{Ending, Failure, conclude};
use harness_config::terminal::activity::Activity;
use harness_config::terminal::screen::say;
use std::process::ExitCode;

/// Does what was asked and says how it ended.
pub fn dispatch(command: Action) -> ExitCode {
    let _activity = activity_of(&command)
        .map(|text| Activity::begin(harness_config::terminal::Progress::Auto, text));
    match command {
        Action::Run(flags) => run::run(*flags),
        Action::Scenario { run, store } => conclude(scenario::scenario(&run, &store.store)),
        Action::Schema { of: SchemaFile::System } => {
            conclude(print_json(&cli::system_schema::schema()))
        }
        Action::Exec(flags) => exec::exec(*flags),
        Action::Up(flags) => exec::up(*flags),
        Action::Do(flags) => conclude(do_steps::do_steps(flags)),
        Action::Init(args) => conclude(init::init(&args)),
        Action::Try(args) => try_system::try_system(&args),
        Action::Hunt(args) => conclude(hunt::hunt(&args)),
        Action::Suite(args) => conclude(suite::suite(&args)),
        Action::Merge(args) => conclude(merge::merge(&args)),
        Action::Matrix(args) => conclude(matrix::matrix(&args)),
        Action::Replay(args) => replay::replay(&args),
        Action::Shrink(args) => conclude(shrink::shrink(&args)),
        Action::Verify(flags) => verify::verify(&flags),
        Action::Explain(flags) => conclude(explain::explain(&flags)),
        Action::Check(args) => conclude(harness_check::check(&args)),
        Action::Report(args) => conclude(report::report(&args)),
        Action::Compare(args) => conclude(compare::compare(&args)),
        Action::Export(args) => conclude(export::export(&args)),
        Action::Serve(args) => conclude(serve::serve(&args)),
        Action::List(args) => conclude(list::list(&args)),
        Action::Show(args) => conclude(show::show(&args)),
        Action::Doctor(args) => conclude(doctor::doctor(&args)),
        Action::Inventory(args) => conclude(inventory::inventory(&args)),
        Action::Heal(args) => conclude(heal::heal(&args)),
        Action::Schema { of: SchemaFile::Suite } => {
            conclude(print_json(&harness_case::suite::schema()))
        }
        Action::Manual { folder } => conclude(manual::manual(&folder)),
        Action::Completions { shell } => {
            let mut command = invocation::parser();
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut command, "tribunal", &mut script);
            harness_config::terminal::output::say_verbatim(&String::from_utf8_lossy(&script));
            conclude(Ok(Ending::Valid))
        }
        Action::Member(args) => conclude(member::member(&args)),
        Action::Node { file } => node::node(&file),
        Action::Host { keep: true, .. } => {
            targets_ssh::keep_service();
            ExitCode::SUCCESS
        }
        Action::Host { listeners: Some(port), .. } => {
            targets_ssh::print_listeners(port).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
        }
        Action::Host { links, packets, .. } => {
            let served = match packets {
                true => targets_ssh::serve_packets(),
                false => targets_ssh::serve_host(links),
            };
            conclude(served.map(|()| Ending::Valid).map_err(Failure::SetUp))
        }
        Action::Sandbox => loop {
            // It holds a network namespace and is killed in the end.
            std::thread::park();
        },
        Action::Attempt { piece } => {
            let tried = targets_docker::task::perform(&piece);
            match &tried {
                Ok(works) => say(works),
                Err(why) => say(why),
            }
            if tried.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Action::Agent(args) => conclude(heal::agent(&args)),
    }
}

/// What a command does that can take long, and reports no progress of its own.
fn activity_of(command: &Action) -> Option<&'static str> {
    Some(match command {
        Action::Check(_) | Action::Show(_) => "reading and checking",
        Action::Report(_) => "writing the report",
        Action::Compare(_) => "comparing the runs",
        Action::Merge(_) => "merging the results",
        Action::Inventory(_) => "inspecting the hosts",
        Action::Heal(_) => "looking for leftover faults",
        _ => return None,
    })
}

/// Prints one JSON document.
fn print_json(document: &serde_json::Value) -> Result<Ending, Failure> {
    harness_config::terminal::output::say_json(document);
    Ok(Ending::Valid)
}

#[cfg(test)]
mod backend_tests;
#[cfg(test)]
mod settings_tests;

#[cfg(test)]
harness_config::define_version!("test");
