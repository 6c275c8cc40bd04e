//! The limit of open files. A controller holds descriptors for all nodes and clients, so it takes
//! the hard limit. The user's programs get the original one: some use `select`, and all should
//! behave as they do without Tribunal.

use crate::sys::between_fork_and_exec;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use std::process::Command;
use std::sync::OnceLock;

/// The soft and the hard limit with which this process began, if it has raised the former.
static ORIGINAL: OnceLock<(u64, u64)> = OnceLock::new();

/// Raises this process's soft limit to its hard limit.
pub fn raise() {
    if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE)
        && soft < hard
    {
        ORIGINAL.get_or_init(|| (soft, hard));
        // With the old limit, a shortage is still reported as ours.
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}

/// Gives the process of this command the limit with which this one began.
pub fn restore_for(command: &mut Command) {
    if let Some(&(soft, hard)) = ORIGINAL.get() {
        between_fork_and_exec(command, move || Ok(setrlimit(Resource::RLIMIT_NOFILE, soft, hard)?));
    }
}

/// How many files this process may open now.
pub(crate) fn current() -> u64 {
    getrlimit(Resource::RLIMIT_NOFILE).map_or(0, |(soft, _)| soft)
}
