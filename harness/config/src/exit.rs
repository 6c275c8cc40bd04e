//! How `tribunal` ends: errors grouped by what the caller does next, and the exit codes.
//!
//! | code | meaning |
//! |---|---|
//! | 0 | every check valid |
//! | 1 | a violation was found; dominates everything below |
//! | 2 | unknown: a budget was spent, or the run was vacuous |
//! | 3 | nothing to do |
//! | 10 | set-up failed |
//! | 11 | control was lost while the run went on, or the output cannot be written |
//! | 12 | faults may remain |
//! | 13 | interrupted: healed and saved |
//! | 64 | usage |
//! | 70 | internal error |

use crate::terminal::output::{self, tell};
use crate::terminal::shell;
use checkers_core::verdict::Verdict;
use parking_lot::{Mutex, MutexGuard};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The stores of this command's runs that may have left faults. It is global, so that no command
/// can lose exit code 12 while it turns the results of many runs into its own.
static UNHEALED_STORES: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

/// How a command ended when it did its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Nothing to complain about.
    Valid,
    /// A violation was found.
    Invalid,
    /// Nothing could be decided.
    Unknown,
    /// The user ended the run; it was healed and saved.
    Interrupted,
    /// A fault could not be undone.
    FaultsRemain,
}

impl Ending {
    /// What a verdict means for the exit code, when nothing else happened.
    pub fn of(verdict: &Verdict) -> Self {
        match verdict {
            Verdict::Valid => Self::Valid,
            Verdict::Unknown { .. } => Self::Unknown,
            Verdict::Invalid { .. } => Self::Invalid,
        }
    }

    /// The exit code.
    pub fn code(self) -> u8 {
        match self {
            Self::Valid => 0,
            Self::Invalid => 1,
            Self::Unknown => 2,
            Self::FaultsRemain => 12,
            Self::Interrupted => 13,
        }
    }

    /// The ending that has this exit code.
    pub fn of_code(code: i32) -> Option<Self> {
        let all =
            [Self::Valid, Self::Invalid, Self::Unknown, Self::FaultsRemain, Self::Interrupted];
        all.into_iter().find(|ending| i32::from(ending.code()) == code)
    }

    /// Of several endings the one that the caller must know: a violation, then faults that may
    /// remain, then an interruption, then an unknown verdict.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        let rank = |ending: Self| match ending {
            Self::Valid => 0,
            Self::Unknown => 1,
            Self::Interrupted => 2,
            Self::FaultsRemain => 3,
            Self::Invalid => 4,
        };
        if rank(other) > rank(self) { other } else { self }
    }
}

/// Why a command could not do its work.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// The command line or a file that it names is wrong: mend it and try again.
    #[error("{0}")]
    Usage(String),
    /// There is nothing that matches.
    #[error("{0}")]
    Nothing(String),
    /// The machine could not give what the run needs.
    #[error("{0}")]
    SetUp(String),
    /// The controller lost its nodes or its record while the run went on.
    #[error("{0}")]
    ControlLost(String),
    /// The user has ended the command while it prepared a run.
    #[error("interrupted before the run began")]
    Interrupted,
    /// A mistake of this program.
    #[error(
        "internal error: {0}\nthis is a bug in tribunal: please report it with the command line \
         and the run directory"
    )]
    Internal(String),
}

impl Failure {
    /// The exit code.
    pub fn code(&self) -> u8 {
        match self {
            Self::Nothing(_) => 3,
            Self::SetUp(_) => 10,
            Self::ControlLost(_) => 11,
            Self::Interrupted => Ending::Interrupted.code(),
            Self::Usage(_) => 64,
            Self::Internal(_) => 70,
        }
    }
}

/// Makes this process exit with code 12, unless it finds a violation.
pub fn note_remaining_faults(store: &Path) {
    let mut stores = unhealed_stores();
    if !stores.iter().any(|known| known == store) {
        stores.push(store.to_owned());
    }
}

/// Whether any run of this process may have left faults.
pub fn may_faults_remain() -> bool {
    !unhealed_stores().is_empty()
}

fn unhealed_stores() -> MutexGuard<'static, Vec<PathBuf>> {
    UNHEALED_STORES.lock()
}

/// Prints the error, if there is one, and gives the exit code. An output that is not complete is an
/// error too, unless there is something worse to say: a program that reads it would take what is
/// there for everything.
pub fn conclude(result: Result<Ending, Failure>) -> ExitCode {
    let result = match (result, output::lost()) {
        (Ok(Ending::Valid | Ending::Unknown), Some(why)) => {
            Err(Failure::ControlLost(format!("standard output cannot be written: {why}")))
        }
        (result, _) => result,
    };
    if let Err(failure) = &result {
        tell(&format!("tribunal: {failure}"));
    }
    for store in unhealed_stores().iter() {
        tell(&format!("faults may remain; run: tribunal heal{}", shell::store(store)));
    }
    ExitCode::from(exit_code(&result, may_faults_remain()))
}

fn exit_code(result: &Result<Ending, Failure>, may_faults_remain: bool) -> u8 {
    match (result, may_faults_remain) {
        (Ok(ending), true) => ending.merge(Ending::FaultsRemain).code(),
        (Err(_), true) => Ending::FaultsRemain.code(),
        (Ok(ending), false) => ending.code(),
        (Err(failure), false) => failure.code(),
    }
}

#[cfg(test)]
mod tests {
    use super::{Ending, Failure, exit_code};

    #[test]
    fn remaining_faults_replace_every_exit_code_but_that_of_a_violation() {
        let results = [Ok(Ending::Valid), Err(Failure::SetUp(String::new())), Ok(Ending::Invalid)];
        assert_eq!(results.each_ref().map(|it| exit_code(it, false)), [0, 10, 1]);
        assert_eq!(results.each_ref().map(|it| exit_code(it, true)), [12, 12, 1]);
    }

    #[test]
    fn a_violation_dominates_whatever_else_went_wrong() {
        use Ending::{FaultsRemain, Interrupted, Invalid, Unknown, Valid};
        for other in [Valid, Unknown, Interrupted, FaultsRemain] {
            assert_eq!(Invalid.merge(other), Invalid);
            assert_eq!(other.merge(Invalid), Invalid);
        }
        assert_eq!(Unknown.merge(Interrupted).code(), 13);
        assert_eq!(Interrupted.merge(FaultsRemain).code(), 12);
        assert_eq!(Valid.merge(Unknown).code(), 2);
    }
}
