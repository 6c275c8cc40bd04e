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

mod api;
mod compat;

pub use api::*;

use harness_case::cli::invocation::{Action, Invocation};
use std::process::ExitCode;
use targets_docker::gate;
use targets_systems::catalogue::{self, Target};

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
        && flag == targets_docker::copies::FLAG
    {
        let served = targets_docker::copies::serve(&sources.to_string_lossy());
        let served = served.map_err(|error| exit::Failure::SetUp(error.to_string()));
        return exit::conclude(served.map(|()| exit::Ending::Valid));
    }
    if let [_, flag, policy] = &words[..]
        && flag == targets_ssh::POLICY_FLAG
    {
        let served = targets_ssh::serve_with_policy(policy.as_ref());
        return exit::conclude(served.map(|()| exit::Ending::Valid).map_err(exit::Failure::SetUp));
    }
    if let [_, flag, mode] = &words[..]
        && flag == targets_kubernetes::AGENT_FLAG
    {
        let served = targets_kubernetes::serve(&mode.to_string_lossy());
        return exit::conclude(served.map(|()| exit::Ending::Valid).map_err(exit::Failure::SetUp));
    }
    if words.len() == 2 && words[1] == targets_tracer::virtual_time::MACHINE_FLAG {
        targets_tracer::virtual_time::serve_machine();
        return ExitCode::SUCCESS;
    }
    if words.len() == 2 && words[1] == targets::external::CLIENTS_FLAG {
        let served = targets::external::serve_clients().map_err(|error| error.to_string());
        return exit::conclude(served.map(|()| exit::Ending::Valid).map_err(exit::Failure::SetUp));
    }
    if let [_, flag, settings, _, ..] = &words[..]
        && flag == harness_control::supervisor::FLAG
    {
        let served = harness_control::supervisor::main(&settings.to_string_lossy(), &words[3..]);
        return exit::conclude(
            served.map(|()| exit::Ending::Valid).map_err(|it| exit::Failure::SetUp(it.to_string())),
        );
    }
    if words.get(1).is_some_and(|flag| flag == harness_control::host_ports::FLAG) {
        let served = harness_control::host_ports::relay().map(|()| exit::Ending::Valid);
        return exit::conclude(served.map_err(|it| exit::Failure::SetUp(it.to_string())));
    }
    if let [_, flag, job] = &words[..]
        && flag == targets_code::protocol::FLAG
    {
        let traced = targets_code::trace(&job.to_string_lossy()).map(|()| exit::Ending::Valid);
        return exit::conclude(
            traced.map_err(|it| exit::Failure::Internal(format!("tracer: {it}"))),
        );
    }
    // A hunt starts nodes thousands of times, and building the parser takes most of a start.
    if let [_, command, file] = &words[..]
        && command == "node"
        && !file.as_encoded_bytes().starts_with(b"-")
    {
        return harness_commands::dispatch(Action::Node { file: file.into() }, None);
    }
    match Invocation::parse_words(words) {
        Ok(invocation) => {
            invocation.color.choose();
            invocation.preferences.choose();
            harness_commands::dispatch(invocation.command, invocation.environment)
        }
        Err(error) => {
            // A closed pipe is the reader's choice, not our failure.
            let _ = error.print();
            ExitCode::from(if error.use_stderr() { USAGE } else { 0 })
        }
    }
}
