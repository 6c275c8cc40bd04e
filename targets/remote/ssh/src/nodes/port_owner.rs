//! Finds the processes that listen on a port. Only root can see the sockets of another user's
//! process, so the agent asks a copy of itself through `sudo` when it finds none.

use super::command::{ScriptError, run_script, sudo};
use super::discovery::{self, DiscoveryError};
use std::io::{self, Write};

/// Marks the lines of [`print_listeners`], among which `sudo` may print warnings.
const LINE_PREFIX: &str = "listener ";

/// The processes that listen on a TCP port, if they are one process tree.
pub(super) fn listening_on(port: u16) -> Result<Vec<i32>, DiscoveryError> {
    let stopped = || DiscoveryError::Stopped(format!("a server on port {port}"));
    let mut pids = discovery::visible_listeners(port).ok_or_else(stopped)?;
    if pids.is_empty() {
        pids = ask_root(port).map_err(|source| DiscoveryError::SudoFailed { port, source })?;
    }
    match discovery::one_tree(&format!("on port {port}"), pids) {
        // The server may have exited during the search.
        Err(error) if error.is_down() => Err(match discovery::visible_listeners(port) {
            None => stopped(),
            Some(_) => DiscoveryError::Hidden(port),
        }),
        found => found,
    }
}

/// Uses the program that link and clock faults run through `sudo`, so one rule covers all three.
fn ask_root(port: u16) -> Result<Vec<i32>, ScriptError> {
    let program = std::env::current_exe().ok().filter(|_| !sudo().is_empty());
    let Some(program) = program.as_ref().and_then(|it| shlex::try_quote(it.to_str()?).ok()) else {
        return Ok(Vec::new());
    };
    let output = run_script(&format!("{}{program} host --listeners {port}", sudo()))?;
    Ok(output.lines().filter_map(|line| line.strip_prefix(LINE_PREFIX)?.parse().ok()).collect())
}

/// `tribunal host --listeners`: the other side of that question. It only reads `/proc`.
pub fn print_listeners(port: u16) -> io::Result<()> {
    let pids = discovery::visible_listeners(port).unwrap_or_default();
    pids.iter().try_for_each(|pid| writeln!(io::stdout(), "{LINE_PREFIX}{pid}"))
}
