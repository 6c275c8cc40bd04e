//! How the processes of a run ended, unless a fault ended them.

use super::Moment;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exit {
    Code(i32),
    Signal(i32),
    /// The environment cannot learn the status.
    Unknown,
    /// Only the connection to its host is known to be gone.
    Lost,
    /// Its supervisor killed it because of a fault, or had started it during a kill.
    Replaced,
    /// The run has given up starting it.
    NotRestarted,
}

impl Exit {
    /// Shells and container engines report signal N as the exit code 128 + N.
    pub fn from_code(code: i32) -> Self {
        if (129..160).contains(&code) { Self::Signal(code - 128) } else { Self::Code(code) }
    }

    /// Whether it is SIGILL, SIGABRT, SIGBUS, SIGFPE or SIGSEGV, which no request to stop explains.
    pub fn is_program_error(self) -> bool {
        matches!(self, Self::Signal(4 | 6 | 7 | 8 | 11))
    }

    /// Whether it is SIGILL, SIGFPE or SIGSEGV. Unlike these, SIGABRT is how a program stops on
    /// purpose, and SIGBUS is how a mapped file reports an I/O error.
    pub fn is_accident(self) -> bool {
        matches!(self, Self::Signal(4 | 8 | 11))
    }
}

#[derive(Clone, Debug)]
pub struct ProcessExit {
    pub at: Moment,
    pub node: String,
    pub exit: Exit,
    /// The exit as its environment has described it, and the cause that this has added.
    pub status: String,
    pub cause: Option<String>,
    /// An excerpt of its last output.
    pub log: Vec<String>,
    /// Whether a breakpoint may have caused it.
    pub is_tracer_suspected: bool,
    /// Whether the node was being removed from the cluster, or was joining it again.
    pub is_outside_cluster: bool,
    /// If a liveness probe has ended it, how long that can have taken.
    pub probe_failed_for_s: Option<u64>,
    /// When the node next reported anything, such as being ready.
    pub back: Option<Moment>,
}

impl ProcessExit {
    pub fn describe(&self) -> String {
        let with_cause = |cause| format!("{}: {cause}", self.status);
        self.cause.as_ref().map_or_else(|| self.status.clone(), with_cause)
    }
}
