//! What environments report about the process of a node.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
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

/// How a process ended, as its environment saw it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Death {
    /// What checks decide by.
    pub exit: Exit,
    /// The same for people: `exit code 1`.
    pub how: String,
    /// What the environment knows about the cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// An excerpt of its last output.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<String>,
    /// Whether a breakpoint may have caused it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_tracer_suspected: bool,
    /// Whether the node was being removed from the cluster, or was joining it again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_outside_cluster: bool,
    /// If a liveness probe has ended it, how long that can have taken.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probe_failed_for_s: Option<u64>,
}

impl Death {
    /// An end without a cause or a log.
    pub fn new(exit: Exit, how: impl Into<String>) -> Self {
        Self {
            exit,
            how: how.into(),
            cause: None,
            log: Vec::new(),
            is_tracer_suspected: false,
            is_outside_cluster: false,
            probe_failed_for_s: None,
        }
    }

    /// The process has exited.
    pub fn with_code(code: i32) -> Self {
        Self::new(Exit::from_code(code), format!("exit code {code}"))
    }

    /// A signal has ended the process.
    pub fn by_signal(signal: i32) -> Self {
        Self::new(Exit::Signal(signal), format!("signal {signal}"))
    }

    /// The process was killed with SIGKILL.
    pub fn killed() -> Self {
        Self::by_signal(9)
    }

    /// The environment cannot learn the status, and knows only `how`.
    pub fn without_status(how: impl Into<String>) -> Self {
        Self::new(Exit::Unknown, how)
    }

    /// Only the connection to the node's host is known to be gone.
    pub fn contact_lost(why: impl Into<String>) -> Self {
        Self::new(Exit::Lost, "contact lost").because(why)
    }

    /// The last death of a node that no fault has stopped, if it stays down.
    pub fn not_restarted() -> Self {
        Self::new(Exit::NotRestarted, "could not be started again")
    }

    /// The same with its cause.
    #[must_use]
    pub fn because(self, cause: impl Into<String>) -> Self {
        Self { cause: Some(cause.into()), ..self }
    }
}

impl std::fmt::Display for Death {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.how)?;
        self.cause.iter().try_for_each(|cause| write!(f, ": {cause}"))
    }
}

/// What became of a node, other than its death.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeStatus {
    /// It serves again after it had exited by itself.
    ReadyAgain,
    /// Something other than the run has started it.
    RestartedBySupervisor,
    /// It is not a member of the cluster. A spare node begins so.
    LeftCluster,
    JoinedCluster,
}
