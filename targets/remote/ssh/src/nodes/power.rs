//! The commands that cut and restore the power of a host. They run on the controller's machine.

use super::command;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use targets_core::links::NodeId;
use targets_linux::cluster::CommandError;

pub const NO_POWER: &str = "nodes write to their host's real disk, and Tribunal mounts nothing \
    there; a power failure needs the grant \"power\" on every host";

const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Differs after every boot, and is the same for all containers of a kernel.
pub(crate) const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PowerSwitch {
    pub off: String,
    pub on: String,
    /// Where the commands run.
    pub directory: PathBuf,
    /// For the host to go down, and for it to return.
    pub timeout: Duration,
}

#[derive(Debug, thiserror::Error)]
pub enum PowerError {
    #[error("the restart command has failed: {0}")]
    RestartCommand(String),
    #[error("`{script}` failed ({why}): {output:.200}")]
    Command { script: String, why: CommandError, output: String },
    #[error("the power failure cannot be recorded for `tribunal heal`: {0}")]
    NotRecorded(#[from] std::io::Error),
    #[error("the host still responds after `{0}`")]
    StillOn(String),
    #[error("it did not reboot, so `{0}` does not cut its power")]
    NotRebooted(String),
    #[error("its node ended before the host did, so `{0}` is a shutdown and no power failure")]
    ShutDown(String),
    #[error(
        "an unsynced write survived `{0}` twice, so that command syncs the disks or is too slow; \
         cut the power from outside the host"
    )]
    LosesNothing(String),
    #[error("the write that the power failure should lose has failed: {0}")]
    NotMarked(String),
    #[error("it did not return within {timeout:?}; restore it with `{on}` (the last error: {why})")]
    NotReturned { timeout: Duration, on: String, why: String },
    #[error("after its reboot: {0}")]
    NotResumed(String),
}

impl PowerSwitch {
    /// The file in a run's directory that exists while the host of this node may be without power.
    pub fn marker(run: &Path, node: NodeId) -> PathBuf {
        run.join(format!("{node}.powered-off"))
    }

    pub(crate) fn turn_off(&self) -> Result<(), PowerError> {
        self.run(&self.off)
    }

    /// Restores the power, and repeats `reach` until it succeeds. The command is repeated while it
    /// fails, as it does for a machine that is still stopping, or that runs already.
    pub fn turn_on<T>(&self, reach: impl Fn() -> Result<T, String>) -> Result<T, PowerError> {
        let (began, mut result) = (Instant::now(), self.run(&self.on));
        loop {
            let unreachable = match reach() {
                Ok(reached) => return Ok(reached),
                Err(why) => why,
            };
            if began.elapsed() > self.timeout {
                let why = result.map_or_else(|error| error.to_string(), |()| unreachable);
                let (timeout, on) = (self.timeout, self.on.clone());
                return Err(PowerError::NotReturned { timeout, on, why });
            }
            std::thread::sleep(RETRY_PAUSE);
            result = result.or_else(|_| self.run(&self.on));
        }
    }

    fn run(&self, script: &str) -> Result<(), PowerError> {
        let mut shell = Command::new("sh");
        shell.args(["-c", script]).current_dir(&self.directory);
        let (result, output) = command::run(&mut shell, self.timeout);
        let output = output.trim_end().lines().last().unwrap_or("no output").to_owned();
        result.map_err(|why| PowerError::Command { script: script.to_owned(), why, output })
    }
}
