//! Several processes on one node. The node lasts as long as all of them do, so the crash of any one
//! is seen.

use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use std::process::Command;

/// Starts the commands of these roles, and gives the node's exit code: that of the first process to
/// end, or of the last one to fail after `SIGTERM`, which is passed on.
pub(super) fn supervise(processes: Vec<(String, Command)>) -> Result<i32, String> {
    let mut running = Vec::new();
    for (role, mut command) in processes {
        let program = command.get_program().to_string_lossy().into_owned();
        let child = command.spawn().map_err(|error| format!("cannot start {program}: {error}"))?;
        running.push((Pid::from_raw(child.id().cast_signed()), role));
    }
    // Only now, since children inherit the mask.
    let signals: SigSet = [Signal::SIGCHLD, Signal::SIGTERM].into_iter().collect();
    signals.thread_block().map_err(|error| error.to_string())?;
    let (mut is_stopping, mut exit_code) = (false, 0);
    loop {
        while let Some((pid, code)) = next_exit() {
            // As process 1 of a container, this process also inherits orphans.
            let Some(at) = running.iter().position(|(known, _)| *known == pid) else { continue };
            let (_, role) = running.remove(at);
            exit_code = if code == 0 { exit_code } else { code };
            if !is_stopping {
                eprintln!("tribunal: the process of role {role} exited with code {code}");
            }
            if !is_stopping || running.is_empty() {
                return Ok(exit_code);
            }
        }
        if signals.wait() == Ok(Signal::SIGTERM) {
            is_stopping = true;
            for (pid, _) in &running {
                // It has not been waited for, so the id is still its own.
                let _ = kill(*pid, Signal::SIGTERM);
            }
        }
    }
}

/// A child that has ended, with its exit code as a shell gives it.
fn next_exit() -> Option<(Pid, i32)> {
    match waitpid(None, Some(WaitPidFlag::WNOHANG)).ok()? {
        WaitStatus::Exited(pid, code) => Some((pid, code)),
        WaitStatus::Signaled(pid, signal, _) => Some((pid, 128 + signal as i32)),
        _ => None,
    }
}
