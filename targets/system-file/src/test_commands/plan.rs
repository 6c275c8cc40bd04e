//! Executes test commands: collects their assertions, and kills those that time out.

use super::output::{Output, complaint};
use super::scratch::Scratch;
use checkers_core::assertions::Finding;
use checkers_core::history::{Datum, Outcome};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};
use targets_clients::assertions::late;
use targets_core::interfaces::commands::When;
use targets_core::threads;
use targets_docker::commands::{Ended, Execution};
use targets_docker::engine::{Engine, EngineError};
use targets_docker::inside::ContainerView;
use targets_linux::cluster::log;

/// How long the processes of a command may take to die.
const KILLED_WITHIN: Duration = Duration::from_secs(20);
const KILL_EVERY: Duration = Duration::from_millis(50);

/// Of how many finished commands the background processes are still listened to.
const BACKGROUND_MAX: usize = 32;

/// How a command ended, and what it printed.
type Finished = (Result<Ended, EngineError>, Output);

/// What all clients of a run share.
#[derive(Debug)]
pub(super) struct Plan {
    engine: Engine,
    /// The container and the program of each command.
    programs: BTreeMap<String, (String, String)>,
    /// Where what they print is kept.
    log: PathBuf,
    /// Commands that ended and left processes behind, which may still assert.
    background: Mutex<Vec<Scratch>>,
    /// A command timed out and could not be killed.
    has_survivor: AtomicBool,
}

impl Plan {
    pub(super) fn new(
        engine: Engine,
        programs: BTreeMap<String, (String, String)>,
        log: PathBuf,
    ) -> Self {
        let (background, has_survivor) = Default::default();
        Self { engine, programs, log, background, has_survivor }
    }

    /// Runs a command until it ends, or kills it after `timeout`.
    pub(super) fn run(&self, command: &str, timeout: Duration) -> Outcome {
        let Some((container, program)) = self.programs.get(command) else {
            return Outcome::Fail(format!("there is no command {command}").into());
        };
        let runs_alone = matches!(When::of(command), Some(When::Eventually | When::Finally));
        if runs_alone && self.has_survivor.load(Ordering::Relaxed) {
            return Outcome::Fail("a command that timed out could not be killed".into());
        }
        let not_running = || Outcome::Fail("its container is not running".into());
        let view = ContainerView::of(&self.engine, container);
        let scratch = match view.and_then(|view| Scratch::create(view, command)) {
            Ok(scratch) => scratch,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return not_running(),
            Err(error) => {
                return Outcome::Fail(format!("cannot create its assertion file: {error}").into());
            }
        };
        let execution =
            match Execution::create(&self.engine, container, program, &scratch.environment) {
                Ok(Some(execution)) => execution,
                Ok(None) => return not_running(),
                Err(error) => return Outcome::Fail(error.to_string().into()),
            };
        let finished = self.start(command, execution.clone());
        let (code, output) = match finished.recv_timeout(timeout) {
            Ok((Ok(Ended::Exited(code)), output)) => (Ok(code), Some(output)),
            Ok((Ok(_), output)) => {
                (Err("its container was stopped while it ran".into()), Some(output))
            }
            Ok((Err(error), output)) => (Err(error.to_string()), Some(output)),
            Err(_) => (Err("timeout".into()), self.kill(&execution, &scratch, &finished)),
        };
        let (last_line, mut findings) = output.map_or_default(|mut it| it.finish());
        findings.extend(self.retire(scratch));
        let mut failures: Vec<&str> = findings.iter().filter_map(Finding::failure).collect();
        failures.dedup();
        self.report(findings.iter().filter(|finding| finding.failure().is_none()));
        match code {
            Ok(0) if failures.is_empty() => Outcome::Ok(Datum::Int(0)),
            Err(why) if failures.is_empty() => Outcome::Info(why.into()),
            // An assertion has failed, whatever became of the command.
            code => Outcome::Ok(complaint(code.ok(), &failures, &last_line)),
        }
    }

    fn start(&self, command: &str, execution: Execution) -> Receiver<Finished> {
        let log = Some(log::open(&self.log));
        let (mut output, (sender, finished)) = (Output::new(command, log), channel());
        threads::spawn("command", move || {
            let ended = execution.run(&mut output);
            // The receiver is gone if the command has timed out.
            drop(sender.send((ended, output)));
        });
        finished
    }

    /// Kills a command with its descendants: left running, it would disturb commands that have to
    /// run alone. The engine has no request for that.
    fn kill(
        &self,
        execution: &Execution,
        scratch: &Scratch,
        finished: &Receiver<Finished>,
    ) -> Option<Output> {
        let deadline = Instant::now() + KILLED_WITHIN;
        let (mut output, mut has_ended) = (None, false);
        while Instant::now() < deadline {
            // A command that is still starting has no process yet, so its end is waited for, too.
            let any_left = scratch.container.kill(scratch.marker(), execution.pid());
            if has_ended && !any_left {
                return output;
            }
            match finished.recv_timeout(KILL_EVERY) {
                Ok((_, printed)) => (output, has_ended) = (Some(printed), true),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    has_ended = true;
                    std::thread::sleep(KILL_EVERY);
                }
            }
        }
        self.has_survivor.store(true, Ordering::Relaxed);
        output
    }

    /// The findings of a command that is over.
    fn retire(&self, scratch: Scratch) -> Vec<Finding> {
        if !scratch.has_processes() {
            return scratch.finish();
        }
        let findings = scratch.take();
        let mut background = self.background.lock();
        if background.len() >= BACKGROUND_MAX {
            for over in background.extract_if(.., |scratch| !scratch.has_processes()) {
                self.report(&over.finish());
            }
        }
        if background.len() >= BACKGROUND_MAX {
            // The first one may be a server that a `first_` command started.
            self.report(&background.remove(1).finish());
        }
        background.push(scratch);
        findings
    }

    fn report<'a>(&self, findings: impl IntoIterator<Item = &'a Finding>) {
        for finding in findings {
            late::report(&self.log, finding);
        }
    }
}

impl Drop for Plan {
    fn drop(&mut self) {
        let background = self.background.get_mut();
        for scratch in std::mem::take(background) {
            self.report(&scratch.finish());
        }
    }
}
