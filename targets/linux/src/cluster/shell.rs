//! Commands on a node, beside its own processes: in its network and with its files. They are lists
//! of words, and no shell of the operating system reads them.

use super::shared_memory::SharedMemory;
use crate::clock::{SyncTarget, follow};
use crate::nursery::Nursery;
use crate::sys;
use nix::sched::{CloneFlags, setns};
use nix::sys::signal::{SigSet, Signal, killpg};
use nix::unistd::Pid;
use parking_lot::Mutex;
use std::ffi::OsString;
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use targets_core::inspection::OUTPUT_BYTES_MAX;

const POLL_EVERY: Duration = Duration::from_millis(5);

/// The name of `{shared}`, beside the directories of the nodes. No node has a dot in its name.
pub const SHARED_DIRECTORY: &str = ".shared";

#[derive(Clone, Debug)]
pub struct NodeCommand {
    pub words: Vec<String>,
    pub environment: Vec<(String, String)>,
    /// The directory of the system's file, where it runs if the node has that.
    pub directory: PathBuf,
    pub timeout: Duration,
}

/// Why a command on a node did not succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub enum CommandError {
    #[error("exit code {0}")]
    Code(i64),
    #[error("signal {0}")]
    Signal(i32),
    #[error("timed out after {0:?}")]
    TimedOut(Duration),
    #[error("interrupted")]
    Interrupted,
    /// It could not be started, or its end was not seen.
    #[error("{0}")]
    NotRun(String),
}

impl CommandError {
    pub fn not_run(why: impl std::fmt::Display) -> Self {
        Self::NotRun(why.to_string())
    }

    /// The result of a command that has ended with this status.
    pub fn check(status: std::process::ExitStatus) -> Result<(), Self> {
        match status.code() {
            Some(0) => Ok(()),
            Some(code) => Err(Self::Code(code.into())),
            None => Err(Self::Signal(status.signal().unwrap_or(0))),
        }
    }
}

impl NodeCommand {
    /// Polls until `poll` has the result, the timeout passes, or the command is `cancelled`.
    pub fn await_result(
        &self,
        cancelled: &dyn Fn() -> bool,
        mut poll: impl FnMut() -> Option<Result<(), CommandError>>,
    ) -> Result<Result<(), CommandError>, CommandError> {
        let began = Instant::now();
        loop {
            match poll() {
                Some(result) => return Ok(result),
                None if cancelled() => return Err(CommandError::Interrupted),
                None if began.elapsed() > self.timeout => {
                    return Err(CommandError::TimedOut(self.timeout));
                }
                None => std::thread::sleep(POLL_EVERY),
            }
        }
    }
}

/// What an agent can confirm about a port of its node.
#[derive(Clone, Copy, Debug, serde::Serialize, serde::Deserialize)]
pub enum PortCheck {
    /// The processes that faults hit listen on it, or killing them has closed it.
    Owned,
    /// It accepts a connection and then ignores it, as a paused server does.
    Unresponsive,
}

/// Runs commands on one node.
pub trait NodeShell: std::fmt::Debug + Send + Sync {
    /// Waits for the command. Gives why it failed, if it did, and what it printed.
    fn run(
        &self,
        command: &NodeCommand,
        cancelled: &dyn Fn() -> bool,
    ) -> (Result<(), CommandError>, String);

    /// What `{data}` stands for there.
    fn data_directory(&self) -> String;

    /// As [`Self::run`], for a node that is stopped.
    fn run_offline(
        &self,
        command: &NodeCommand,
        cancelled: &dyn Fn() -> bool,
    ) -> (Result<(), CommandError>, String) {
        self.run(command, cancelled)
    }

    /// What `{shared}` stands for there.
    fn shared_directory(&self) -> String {
        let data = PathBuf::from(self.data_directory());
        data.parent()
            .unwrap_or(&data)
            .with_file_name(SHARED_DIRECTORY)
            .to_string_lossy()
            .into_owned()
    }

    /// Replaces that directory with an archive, if the node has only a copy of it.
    fn import_shared(&self, _archive: &str) -> Result<(), String> {
        Ok(())
    }

    /// The archive of such a copy.
    fn export_shared(&self) -> Result<String, String> {
        Ok(String::new())
    }

    /// Where the nodes are as seen from there, if clients reach them at other addresses.
    fn addresses(&self) -> Option<Vec<std::net::SocketAddr>> {
        None
    }

    /// Leaves the undo of a fault with a node that would outlive a dead controller. An empty one
    /// withdraws it.
    fn promise_undo(&self, _fault: &str, _undo: Vec<String>) -> Result<(), String> {
        Ok(())
    }

    /// False also if the node has no agent, or that cannot tell.
    fn confirms(&self, _port: u16, _check: PortCheck) -> bool {
        false
    }

    /// The node's container, if that outlives the run.
    fn lasting_container(&self) -> Option<String> {
        None
    }
}

/// The end of a command's output, shared with the thread that reads it.
#[derive(Clone, Debug, Default)]
pub struct OutputTail(Arc<Mutex<Vec<u8>>>);

impl OutputTail {
    pub fn text(&self) -> String {
        let bytes = self.0.lock();
        String::from_utf8_lossy(&bytes[bytes.len().saturating_sub(OUTPUT_BYTES_MAX)..]).into_owned()
    }
}

impl Write for OutputTail {
    fn write(&mut self, more: &[u8]) -> io::Result<usize> {
        let mut bytes = self.0.lock();
        bytes.extend_from_slice(more);
        if bytes.len() > 2 * OUTPUT_BYTES_MAX {
            let excess = bytes.len() - OUTPUT_BYTES_MAX;
            bytes.drain(..excess);
        }
        Ok(more.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Child processes in the network and the mounts of a local node.
#[derive(Debug)]
pub(super) struct LocalShell {
    pub(super) directory: PathBuf,
    pub(super) network: Option<Arc<OwnedFd>>,
    pub(super) disk: Option<SyncTarget>,
    pub(super) memory: Option<Arc<SharedMemory>>,
    /// Nodes end with the nursery, so a command must not keep it.
    pub(super) nursery: Weak<Nursery>,
    /// Marks processes as the run's.
    pub(super) environment: Vec<(OsString, OsString)>,
}

impl LocalShell {
    fn execute(
        &self,
        wanted: &NodeCommand,
        cancelled: &dyn Fn() -> bool,
        mut output: OutputTail,
    ) -> Result<(), CommandError> {
        let (program, arguments) =
            wanted.words.split_first().ok_or_else(|| CommandError::not_run("no command given"))?;
        let failed = |error: io::Error| {
            targets_core::shortage::note(&error, "starting a command");
            CommandError::NotRun(format!("cannot start {program}: {error}"))
        };
        let path =
            if program.contains('/') { wanted.directory.join(program) } else { program.into() };
        let (mut reader, writer) = io::pipe().map_err(failed)?;
        let mut command = Command::new(path);
        command.args(arguments).current_dir(&wanted.directory).process_group(0);
        command.envs(self.environment.clone()).envs(wanted.environment.clone());
        command.stdin(Stdio::null()).stdout(writer.try_clone().map_err(failed)?).stderr(writer);
        self.memory.iter().try_for_each(|it| it.share_with(&mut command)).map_err(failed)?;
        let network = self.network.clone();
        sys::between_fork_and_exec(&mut command, move || {
            network.iter().try_for_each(|network| setns(network, CloneFlags::CLONE_NEWNET))?;
            sys::drop_capabilities();
            nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?;
            Ok(SigSet::all().thread_unblock()?)
        });
        follow(&mut command, None, self.disk.clone()).map_err(failed)?;
        crate::descriptor_limit::restore_for(&mut command);
        let nursery = self
            .nursery
            .upgrade()
            .ok_or_else(|| CommandError::not_run("the cluster has shut down"))?;
        let mut child = nursery.run(move || command.spawn()).flatten().map_err(failed)?;
        drop(nursery);
        let copy = move || drop(io::copy(&mut reader, &mut output));
        let copying = super::log::Copying::spawn("command", copy);
        let ended = wanted.await_result(cancelled, || match child.try_wait() {
            Ok(status) => status.map(CommandError::check),
            Err(error) => Some(Err(CommandError::not_run(error))),
        });
        if ended.is_err() {
            // It has not been waited for, so the id is still its own.
            let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
            let _ = child.wait();
        }
        copying.map_err(failed)?.drain();
        ended?
    }
}

impl NodeShell for LocalShell {
    fn run(
        &self,
        command: &NodeCommand,
        cancelled: &dyn Fn() -> bool,
    ) -> (Result<(), CommandError>, String) {
        let output = OutputTail::default();
        (self.execute(command, cancelled, output.clone()), output.text())
    }

    fn data_directory(&self) -> String {
        self.directory.join("data").to_string_lossy().into_owned()
    }
}
