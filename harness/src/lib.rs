//! The controller and the command line.
//!
//! ```text
//!   cli        flags            request   what they ask for, checked
//!   commands   one file each    exit      how they end
//!   trial      from a request to a verdict and a report
//!   cluster    a bundled target, started and serving
//!   runner     a run            judge     from a history to a verdict
//!                               watch     the same while it is recorded
//!   claim      what can be held against a run
//!   spec       the typed specification of a run          executor   runs many of them
//!   hunt       many simulated runs                       real_hunt  the same on real nodes
//!   backends   one for each value of `--on`              compat     released interfaces
//!   system_file   somebody's own system, described by a file     greeting   does it answer?
//!   store      a run's folder   screen    what a person reads on the terminal
//!   output     standard output and standard error         shell   commands as they are printed
//! ```
//!
//! This is a library so that a program of yours can be `tribunal` with systems of your own
//! ([`main_with`]), and so that benchmarks and tests can reach the runner.

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod backends;
mod build_id;
pub mod case;
mod checks;
mod claim;
pub mod cli;
pub mod cli_check;
mod cli_examples;
mod cli_functions;
pub mod cli_hunt;
pub mod cli_services;
pub mod cli_values;
pub mod cluster;
mod cluster_steps;
pub mod colour;
mod command_line;
pub mod commands;
mod compat;
mod describe;
mod executor;
pub mod exit;
pub mod export;
mod extra_options;
mod fault_coverage;
pub mod greeting;
pub mod history_file;
pub mod hunt;
mod inert;
mod injected;
mod jepsen_values;
pub mod judge;
mod leader_faults;
mod log_excerpts;
pub mod needs;
mod node_logs;
pub mod origin;
pub mod output;
pub mod panics;
pub mod progress;
mod real_hunt;
mod recovery;
mod report_page;
pub mod request;
mod run_checks;
pub mod runner;
mod scenario_option;
pub mod screen;
pub mod scripted;
pub mod shard;
pub mod shell;
pub mod shrink;
mod signals;
mod spec;
pub mod store;
pub mod suggest;
pub mod suite;
pub mod system_file;
mod system_schema;
mod test_data;
pub mod testing;
mod toml_error;
pub mod trial;
pub mod watch;

pub use backends::docker::antithesis;
pub use backends::ssh::inventory;
#[doc(hidden)]
pub use command_line::parser;
pub use compat::raft_options;

use command_line::{Addition, Invocation};
use std::process::ExitCode;
use targets::catalogue::{self, Target};
use targets::environments::docker::gate;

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
    if let Some(addition) = Addition::parse(&words) {
        return commands::dispatch_addition(&addition);
    }
    match Invocation::parse(words) {
        Ok(invocation) => {
            invocation.color.choose();
            commands::dispatch(invocation)
        }
        Err(error) => {
            // A closed pipe is the reader's choice, not our failure.
            let _ = error.print();
            ExitCode::from(if error.use_stderr() { USAGE } else { 0 })
        }
    }
}
