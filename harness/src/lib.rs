//! Tribunal as a library: tests of distributed systems under faults, written in Rust.
//!
//! ```
//! use tribunal::{Answer, Datum, Test, Violation};
//!
//! let test = Test::new("positive", "register").check("no-negative-read", |operations| {
//!     match operations.iter().find(|it| matches!(it.answer, Answer::Ok(Datum::Int(..0)))) {
//!         Some(read) => Err(Violation::new("a read returned a negative value", [read])),
//!         None => Ok(()),
//!     }
//! });
//! # let directory = tempfile::tempdir()?;
//! # std::env::set_current_dir(&directory)?;
//! test.run("raft --faults partition --time 10s --rate 100")?.assert_valid();
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | to bring your own | call | with |
//! |---|---|---|
//! | operations | [`Test::generator`] | a [`Generator`], such as [`generator::from_fn`] |
//! | sequential specification | [`Test::model`] | a [`Model`] |
//! | property of a history | [`Test::check`] | a function of [`Operation`]s |
//! | fault | [`Test::fault`] | a [`CustomFault`] |
//! | protocol | [`Test::system`] | a [`Target`], made with the module [`protocol`] |
//!
//! [`Test::main`] runs the same test on real nodes and in hunts. `harness/examples/own_test.rs` is
//! a complete program. To step a protocol yourself, put it into a world of [`sim`], and give its
//! history to [`check`].

#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod check;
pub mod protocol;
pub mod sim;
mod test;

pub use checkers_core::history::{Datum, Op, Outcome};
pub use checkers_core::verdict::Verdict;
pub use checkers_linearizable::model::{Answer, Call, Misfit, Model};
pub use harness_config::exit::Failure;
pub use nemesis::fault::Need;
pub use nemesis::registry::{CustomFault, FaultContext, FaultResult};
pub use targets_core::links::{Endpoint, Link, NodeId};
pub use targets_core::seed::Stream;
pub use targets_core::system::Target;
pub use test::{Operation, Test, TestRun, Violation};
pub use workloads::generator::{self, Generator};

use harness_commands::cli::invocation::{Action, Invocation};
use harness_config::exit;
use harness_config::terminal::output;
use std::process::ExitCode;
use targets_bundled::catalogue;
use targets_docker::gate;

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
        let served = served.map_err(|error| Failure::SetUp(error.to_string()));
        return exit::conclude(served.map(|()| exit::Ending::Valid));
    }
    if let [_, flag, policy] = &words[..]
        && flag == targets_ssh::POLICY_FLAG
    {
        let served = targets_ssh::serve_with_policy(policy.as_ref());
        return exit::conclude(served.map(|()| exit::Ending::Valid).map_err(Failure::SetUp));
    }
    if let [_, flag, mode] = &words[..]
        && flag == targets_kubernetes::AGENT_FLAG
    {
        let served = targets_kubernetes::serve(&mode.to_string_lossy());
        return exit::conclude(served.map(|()| exit::Ending::Valid).map_err(Failure::SetUp));
    }
    if words.len() == 2 && words[1] == targets_virtual_time::virtual_time::MACHINE_FLAG {
        targets_virtual_time::virtual_time::serve_machine();
        return ExitCode::SUCCESS;
    }
    if let [_, flag, program, arguments @ ..] = &words[..]
        && flag == targets_system_file::STDIO_NODE_FLAG
    {
        let error = targets_system_file::become_stdio_node(program, arguments);
        return exit::conclude(Err(Failure::SetUp(format!(
            "cannot start {}: {error}",
            program.display()
        ))));
    }
    if words.len() == 2 && words[1] == targets_system_file::CLIENTS_FLAG {
        let served = targets_system_file::serve_clients().map_err(|error| error.to_string());
        return exit::conclude(served.map(|()| exit::Ending::Valid).map_err(Failure::SetUp));
    }
    if let [_, flag, settings, _, ..] = &words[..]
        && flag == harness_case::control::supervisor::FLAG
    {
        let served =
            harness_case::control::supervisor::main(&settings.to_string_lossy(), &words[3..]);
        return exit::conclude(
            served.map(|()| exit::Ending::Valid).map_err(|it| Failure::SetUp(it.to_string())),
        );
    }
    if words.get(1).is_some_and(|flag| flag == harness_case::control::host_ports::FLAG) {
        let served = harness_case::control::host_ports::relay().map(|()| exit::Ending::Valid);
        return exit::conclude(served.map_err(|it| Failure::SetUp(it.to_string())));
    }
    if let [_, flag, job] = &words[..]
        && flag == targets_code::protocol::FLAG
    {
        let traced = targets_code::trace(&job.to_string_lossy()).map(|()| exit::Ending::Valid);
        return exit::conclude(traced.map_err(|it| Failure::Internal(format!("tracer: {it}"))));
    }
    if let [_, flag, thread, directory] = &words[..]
        && flag == targets_code::stacks::FLAG
        && let Ok(thread) = thread.to_string_lossy().parse()
    {
        let copied = targets_code::stacks::take_snapshot(thread, directory.as_ref());
        return if copied.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE };
    }
    // A hunt starts nodes thousands of times, and building the parser takes most of a start.
    if let [_, command, file] = &words[..]
        && command == "node"
        && !file.as_encoded_bytes().starts_with(b"-")
    {
        return harness_commands::dispatch(Action::Node { file: file.into() });
    }
    // Git takes the usual code for a bad commit.
    let is_bisection = ["verify", "--bisect"].iter().all(|it| words.iter().any(|word| word == it));
    let usage = if is_bisection { harness_commands::BISECT_ABORT } else { USAGE };
    match Invocation::parse_words(words) {
        Ok(invocation) => {
            invocation.color.choose();
            invocation.preferences.choose();
            harness_commands::dispatch(invocation.command)
        }
        Err(error) => {
            // A closed pipe is the reader's choice, not our failure.
            let _ = error.print();
            ExitCode::from(if error.use_stderr() { usage } else { 0 })
        }
    }
}
