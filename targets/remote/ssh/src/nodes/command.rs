//! Commands that the agent runs on its host, with a time limit and a limit on their output.

use nix::sys::signal::{SigSet, Signal, killpg};
use nix::unistd::Pid;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io::{self, Read};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use targets_core::threads;
use targets_linux::cluster::CommandError;
use targets_linux::sys;

/// So much of the end of a command's output is kept: that of a log is the longest.
pub(super) const OUTPUT_BYTES_MAX: usize = targets_core::inspection::OUTPUT_BYTES_MAX;

/// Less than the controller waits for an answer.
const SCRIPT_WITHIN: Duration = Duration::from_secs(35);

/// How long output may still come after a command has ended. A daemon keeps the pipe open.
const OUTPUT_WITHIN: Duration = Duration::from_millis(200);

/// A script that did not succeed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{script}`: {why}: {last_line}")]
pub(super) struct ScriptError {
    script: String,
    why: CommandError,
    last_line: String,
}

/// Runs a script of `sh`, and gives what it printed.
pub(super) fn run_script(script: &str) -> Result<String, ScriptError> {
    let (result, output) = run(Command::new("sh").args(["-c", script]), SCRIPT_WITHIN);
    let last_line = output.trim_end().lines().last().unwrap_or("no output").to_owned();
    result.map(|()| output).map_err(|why| ScriptError { script: script.to_owned(), why, last_line })
}

/// What makes a command of a script run as root.
pub(super) fn sudo() -> &'static str {
    if nix::unistd::geteuid().is_root() { "" } else { "sudo -n " }
}

/// Gives why the command failed, if it did, and the end of its output on both streams.
pub fn run(command: &mut Command, timeout: Duration) -> (Result<(), CommandError>, String) {
    let output = Arc::new(Mutex::new(VecDeque::new()));
    let program = command.get_program().to_string_lossy().into_owned();
    let result = wait_for(command, timeout, Arc::clone(&output));
    let result = result.unwrap_or_else(|error| {
        Err(CommandError::NotRun(format!("cannot run {program}: {error}")))
    });
    let mut output = output.lock();
    (result, String::from_utf8_lossy(output.make_contiguous()).into_owned())
}

fn wait_for(
    command: &mut Command,
    timeout: Duration,
    output: Arc<Mutex<VecDeque<u8>>>,
) -> io::Result<Result<(), CommandError>> {
    let (mut reader, writer) = io::pipe()?;
    command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer).process_group(0);
    // The keeper holds signals back, and a service that it starts must not.
    sys::between_fork_and_exec(command, || Ok(SigSet::all().thread_unblock()?));
    let child = command.spawn();
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let (mut child, (done, is_done)) = (child?, std::sync::mpsc::channel::<()>());
    threads::try_spawn("output", move || {
        let (_done, mut buffer) = (done, [0; 8192]);
        while let Ok(length @ 1..) = reader.read(&mut buffer) {
            let mut output = output.lock();
            output.extend(&buffer[..length]);
            let excess = output.len().saturating_sub(OUTPUT_BYTES_MAX);
            output.drain(..excess);
        }
    })?;
    let began = Instant::now();
    let status = loop {
        if let Some(status) = child.try_wait()? {
            break status;
        }
        if began.elapsed() > timeout {
            // It has not been waited for, so the id is still its own. What sudo runs may stay.
            let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGTERM);
            threads::try_spawn("command", move || drop(child.wait()))?;
            return Ok(Err(CommandError::TimedOut(timeout)));
        }
        std::thread::sleep(Duration::from_millis(3));
    };
    let _ = is_done.recv_timeout(OUTPUT_WITHIN);
    Ok(CommandError::check(status))
}
