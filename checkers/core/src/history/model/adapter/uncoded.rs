//! The reasons of messages that have no code: warnings that a release stored, and the errors and
//! deaths of nodes, which format 1 stores as text. The writers of those use these constants.

use super::{CONTACT_LOST, KILLED_AGAIN, KILLED_BY_PROBE, RESTART_FAILED};
use crate::reason::Reason;

const PREFIXES: [(&str, Reason); 5] = [
    (CONTACT_LOST, Reason::ContactLost),
    (KILLED_AGAIN, Reason::SupervisorRestart),
    (KILLED_BY_PROBE, Reason::SupervisorRestart),
    ("the run was stopped early", Reason::StoppedEarly),
    ("the violation is repeatable", Reason::Repeatable),
];

impl Reason {
    /// The reason of a message that was recorded without a code.
    pub fn of_uncoded(message: &str) -> Self {
        match PREFIXES.iter().find(|(prefix, _)| message.starts_with(prefix)) {
            Some((_, reason)) => *reason,
            None if message.contains(RESTART_FAILED) => Self::RestartFailed,
            None => Self::Other,
        }
    }
}

/// Whether the text of a node's death says that it exited with code 0.
pub fn is_clean_exit(how: &str) -> bool {
    how.ends_with("exit code 0")
}
