//! `abort-unless`: the operator's own check that the environment is fit to go on.

use harness_config::terminal::screen::harmless;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};
use targets_clients::drivers::status_of;
use targets_core::threads;

const CHECK_EVERY: Duration = Duration::from_secs(1);
const CHECK_WITHIN: Duration = Duration::from_secs(5);

/// So many failures in a row are a breach.
const FAILURES_MAX: u32 = 3;

/// A URL that answers with 2xx, or a script that succeeds on this machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthCheck {
    text: String,
    directory: PathBuf,
}

#[derive(Debug, thiserror::Error)]
#[error("the health check `{check}` failed: {why}")]
pub(super) struct Unhealthy {
    check: String,
    why: String,
}

/// Checks until it is dropped.
#[derive(Debug)]
pub struct HealthWatch {
    _alive: Sender<()>,
}

impl HealthCheck {
    pub(super) fn new(text: String, directory: &Path) -> Result<Self, String> {
        match text.starts_with("https://") || text.trim().is_empty() {
            true => {
                Err("abort-unless: expected http://... or a command, such as curl -fs https://..."
                    .to_owned())
            }
            false => Ok(Self { text, directory: directory.to_owned() }),
        }
    }

    /// Repeats the check until it passes, for so long at most.
    pub(super) fn pass_within(&self, patience: Duration) -> Result<(), Unhealthy> {
        let began = Instant::now();
        loop {
            match self.check() {
                Err(_) if began.elapsed() < patience => std::thread::sleep(CHECK_EVERY),
                result => return result,
            }
        }
    }

    pub(super) fn watch(&self, abort: impl Fn(&str) + Send + 'static) -> HealthWatch {
        let (check, (alive, is_alive)) = (self.clone(), channel());
        threads::spawn("health", move || {
            let (mut failures, mut last) = (0, None);
            while is_alive.recv_timeout(CHECK_EVERY * u32::from(failures < FAILURES_MAX))
                == Err(RecvTimeoutError::Timeout)
            {
                if let Some(error) = last.filter(|_| failures == FAILURES_MAX) {
                    return abort(&Unhealthy::to_string(&error));
                }
                last = check.check().err();
                failures = if last.is_some() { failures + 1 } else { 0 };
            }
        });
        HealthWatch { _alive: alive }
    }

    fn check(&self) -> Result<(), Unhealthy> {
        let result = match self.text.starts_with("http://") {
            true => status_of(&self.text, CHECK_WITHIN).and_then(|status| match status {
                200..300 => Ok(()),
                _ => Err(format!("status {status}")),
            }),
            false => self.run_script().unwrap_or_else(|error| Err(error.to_string())),
        };
        // The rest of it may hold a token.
        let check = self.text.split([' ', '?']).next().unwrap_or_default();
        let check = check.split_once('@').map_or(check, |(_, rest)| rest);
        result.map_err(|why| Unhealthy { check: harmless(check), why })
    }

    fn run_script(&self) -> std::io::Result<Result<(), String>> {
        let mut command = Command::new("sh");
        command.args(["-c", &self.text]).current_dir(&self.directory).process_group(0);
        targets_linux::descriptor_limit::restore_for(&mut command);
        let mut child =
            command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let began = Instant::now();
        while began.elapsed() < CHECK_WITHIN {
            if let Some(status) = child.try_wait()? {
                return Ok(status.success().then_some(()).ok_or(status.to_string()));
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        // It has not been waited for, so the id is still its own.
        let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
        child.wait()?;
        Ok(Err(format!("it timed out after {CHECK_WITHIN:?}")))
    }
}
