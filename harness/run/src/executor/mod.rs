//! Executes a case in a child process, for commands that make many runs.

mod child_process;
mod cost;
pub mod outcome;

pub use child_process::{execute, execute_words};
pub use cost::Cost;

use crate::shortcuts::Shortcuts;
use harness_case::backends::Selection;
use harness_config::exit::{Ending, Failure};
use harness_store::RunDir;
use outcome::TriedCase;
use std::path::{Path, PathBuf};

/// What the caller wants of a run besides its outcome.
#[derive(Clone, Copy, Debug)]
pub enum Output<'a> {
    /// The run in a store that no other run uses meanwhile, and what it prints in a file there.
    Logged { store: &'a Path, log: &'static str },
    /// The same for a search.
    Searched { store: &'a Path, log: &'static str, shortcuts: &'a Shortcuts },
    /// The run in the store of its specification, and what it prints on this terminal.
    Terminal,
}

/// A run that came to an ending.
#[derive(Debug)]
pub struct Execution {
    pub ending: Ending,
    /// Nothing if the run was not checked, or its verdict was not captured.
    pub tried: Option<TriedCase>,
    /// Where it is stored, with [`Output::Logged`].
    pub run: Option<RunDir>,
    /// The last lines that it printed, with [`Output::Logged`].
    pub last_lines: Vec<String>,
    pub cost: Cost,
}

/// Why a run came to no ending.
#[derive(Debug, thiserror::Error)]
pub enum ExecutionError {
    #[error(transparent)]
    Refused(#[from] Failure),
    #[error("{}: {error}", path.display())]
    Log { path: PathBuf, error: std::io::Error },
    #[error("the run cannot be started: {0}")]
    Spawn(std::io::Error),
    #[error(
        "the run ended with {}{}",
        code.map_or("a signal".to_owned(), |code| format!("exit code {code}")),
        last_lines.iter().map(|line| format!("\n  {line}")).collect::<String>()
    )]
    Exited { code: Option<i32>, last_lines: Vec<String> },
}

impl From<ExecutionError> for Failure {
    fn from(error: ExecutionError) -> Self {
        match error {
            ExecutionError::Refused(failure) => failure,
            ExecutionError::Exited { .. } => Self::ControlLost(error.to_string()),
            ExecutionError::Log { .. } | ExecutionError::Spawn(_) => Self::SetUp(error.to_string()),
        }
    }
}

/// How many runs can go on at once in an environment. Real nodes that compete for CPUs miss their
/// time-outs, and hosts take part in one run at a time.
pub fn parallelism(environment: &Selection) -> usize {
    match environment.is_simulated() {
        true => std::thread::available_parallelism().map_or(1, usize::from),
        false => 1,
    }
}
