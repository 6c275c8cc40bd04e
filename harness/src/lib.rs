//! The controller and the command line.
//!
//! ```text
//!   cli, suite --> config --> case --> run --> verdict      search    many cases, and shrinking
//!                   settings   valid    |         |         commands  one module for each
//!                                   backends    store       compat    released interfaces
//! ```
//!
//! This is a library so that a program of yours can be `tribunal` with systems of your own
//! ([`main_with`]), and so that benchmarks and tests can reach the runner.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod compat;

pub mod case {
    //! A case: everything that decides a run.

    pub use crate::compat::case::{Case, from_words, of_record};
    pub(crate) use harness_case::case::{CaseDraft, TestCase};
    pub use harness_case::case::{Part, RunPart, ScriptedOp};
}

pub mod commands {
    //! The commands of the program.

    pub use crate::compat::commands::execute;
    pub(crate) use harness_commands::{dispatch, run_with};
}

#[doc(inline)]
pub use {
    harness_case::{cli, suite},
    harness_config::exit,
    harness_store as store,
};

pub use backends::ssh::inventory;
#[doc(hidden)]
pub use cli::invocation::parser;
pub use cli::{check as cli_check, hunt as cli_hunt};
pub use compat::{
    antithesis, cli_values, cluster, greeting, hunt, judge, needs, raft_options, request, runner,
    services as cli_services, shrink, system_file, testing, trial,
};
pub use run::panics;
pub use search::shard;
pub use store::{export, history_file, origin, scripted};
pub use terminal::{colour, output, progress, screen, shell, suggest};
pub use verdict::watch;

use cli::invocation::{Action, Invocation};
use harness_case::backends;
use harness_config::{config, control, terminal};
use harness_run::{run, verdict};
use harness_search as search;
use std::process::ExitCode;
use targets::catalogue::{self, Target};
use targets::environments::docker::gate;

harness_config::define_version!(env!("TRIBUNAL_BUILD_COMMIT"));

/// What a shell expects of wrong usage; clap's own 2 means "unknown" here.
const USAGE: u8 = 64;

/// The whole program, with these systems beside the bundled ones. It reads the command line of its
/// process, and starts its own file again for every node of a local cluster: call it from `main`
/// and do nothing else there.
///
/// # Panics
/// When a system has the name of a bundled one.
pub fn main_with(own: &'static [Target]) -> ExitCode {
    catalogue::add(own);
    let words: Vec<_> = std::env::args_os().collect();
    if let [_, flag, arguments @ ..] = &words[..]
        && flag == gate::FLAG
    {
        output::tell(&format!("tribunal: the service cannot start: {}", gate::pass(arguments)));
        return ExitCode::FAILURE;
    }
    if let [_, flag, sources] = &words[..]
        && flag == targets::environments::docker::copies::FLAG
    {
        let served = targets::environments::docker::copies::serve(&sources.to_string_lossy());
        let served = served.map_err(|error| exit::Failure::SetUp(error.to_string()));
        return exit::conclude(served.map(|()| exit::Ending::Valid));
    }
    if let [_, flag, policy] = &words[..]
        && flag == targets::environments::ssh::POLICY_FLAG
    {
        let served = targets::environments::ssh::serve_with_policy(policy.as_ref());
        return exit::conclude(served.map(|()| exit::Ending::Valid).map_err(exit::Failure::SetUp));
    }
    if let [_, flag, mode] = &words[..]
        && flag == targets::environments::kubernetes::AGENT_FLAG
    {
        let served = targets::environments::kubernetes::serve(&mode.to_string_lossy());
        return exit::conclude(served.map(|()| exit::Ending::Valid).map_err(exit::Failure::SetUp));
    }
    if words.len() == 2 && words[1] == targets::environments::virtual_time::MACHINE_FLAG {
        targets::environments::virtual_time::serve_machine();
        return ExitCode::SUCCESS;
    }
    if words.len() == 2 && words[1] == targets::external::CLIENTS_FLAG {
        let served = targets::external::serve_clients().map_err(|error| error.to_string());
        return exit::conclude(served.map(|()| exit::Ending::Valid).map_err(exit::Failure::SetUp));
    }
    if let [_, flag, settings, _, ..] = &words[..]
        && flag == control::supervisor::FLAG
    {
        let served = control::supervisor::main(&settings.to_string_lossy(), &words[3..]);
        return exit::conclude(
            served.map(|()| exit::Ending::Valid).map_err(|it| exit::Failure::SetUp(it.to_string())),
        );
    }
    if words.get(1).is_some_and(|flag| flag == control::host_ports::FLAG) {
        let served = control::host_ports::relay().map(|()| exit::Ending::Valid);
        return exit::conclude(served.map_err(|it| exit::Failure::SetUp(it.to_string())));
    }
    if let [_, flag, job] = &words[..]
        && flag == targets::environments::code::protocol::FLAG
    {
        let traced = targets::environments::code::trace(&job.to_string_lossy())
            .map(|()| exit::Ending::Valid);
        return exit::conclude(
            traced.map_err(|it| exit::Failure::Internal(format!("tracer: {it}"))),
        );
    }
    // A hunt starts nodes thousands of times, and building the parser takes most of a start.
    if let [_, command, file] = &words[..]
        && command == "node"
        && !file.as_encoded_bytes().starts_with(b"-")
    {
        return commands::dispatch(Action::Node { file: file.into() }, None);
    }
    match Invocation::parse_words(words) {
        Ok(invocation) => {
            invocation.color.choose();
            invocation.preferences.choose();
            commands::dispatch(invocation.command, invocation.environment)
        }
        Err(error) => {
            // A closed pipe is the reader's choice, not our failure.
            let _ = error.print();
            ExitCode::from(if error.use_stderr() { USAGE } else { 0 })
        }
    }
}
