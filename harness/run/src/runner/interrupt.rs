//! Ctrl-C, and what it means: once ends the run, heals, saves and analyses; twice skips the
//! analysis; three times gives up at once and leaves the undoing to the kernel and to `tribunal
//! heal`.
//!
//! SIGTERM means the same. So does SIGHUP, the closed terminal, but only once: a terminal closes
//! once, however many signals the shell and the kernel send for it. Under nohup(1) it means
//! nothing.

use harness_case::backends::signals::heard;
use harness_config::exit::Failure;
use harness_config::terminal::output::tell;
use harness_config::terminal::shell;
use nix::sys::signal::{self, SigmaskHow, sigprocmask};
use procfs::FromRead;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

/// Signals closer together than this are one request.
const ONE_REQUEST: Duration = Duration::from_millis(500);

/// How often the user asked to stop.
#[derive(Clone, Debug)]
pub struct Interrupts {
    count: Arc<AtomicU32>,
    stop: watch::Sender<bool>,
    breach: Arc<OnceLock<String>>,
    /// While it has a receiver, a signal goes there and interrupts nothing.
    expected: watch::Sender<()>,
}

impl Interrupts {
    /// As [`Self::listen`], with the failure of a command.
    pub fn for_command() -> Result<Self, Failure> {
        Self::listen()
            .map_err(|error| Failure::SetUp(format!("cannot install signal handlers: {error}")))
    }

    /// Keeps the signals back until [`Interrupts::listen`] is called. Process 1 of a namespace, as
    /// which a controller begins, would otherwise never hear of those that come before.
    pub fn hold_back() {
        // Without it a very early Ctrl-C is lost, and the user presses it again.
        let _ = sigprocmask(SigmaskHow::SIG_BLOCK, Some(&heard()), None);
    }

    /// Listens on a thread of its own, so that nothing else has to.
    pub fn listen() -> std::io::Result<Self> {
        Self::listen_beside("")
    }

    /// The same for a run in this folder that may leave faults behind when it is given up.
    pub fn listen_in(run: &Path) -> std::io::Result<Self> {
        let command = format!("tribunal heal --check {}", shell::path(run));
        Self::listen_beside(&format!("; to list remaining faults: {command}"))
    }

    /// `left` is said when the user gives up.
    fn listen_beside(left: &str) -> std::io::Result<Self> {
        let (count, stop, breach, expected) = Default::default();
        let interrupts = Self { count, stop, breach, expected };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        let signals = {
            let _inside = runtime.enter();
            Signals {
                interrupt: signal(SignalKind::interrupt())?,
                terminate: signal(SignalKind::terminate())?,
                hangup: match ignores_hangup() {
                    true => None,
                    false => Some(signal(SignalKind::hangup())?),
                },
            }
        };
        sigprocmask(SigmaskHow::SIG_UNBLOCK, Some(&heard()), None)?;
        let (shared, left) = (interrupts.clone(), left.to_owned());
        std::thread::Builder::new()
            .name("signals".into())
            .spawn(move || runtime.block_on(watch_signals(signals, &shared, &left)))?;
        Ok(interrupts)
    }

    /// Waits for a signal that is the regular end of a phase, and so no interruption.
    pub(super) async fn expect_signal(&self) {
        let _ = self.expected.subscribe().changed().await;
    }

    /// Ends the run as Ctrl-C does, because a guard rail is breached.
    pub(crate) fn abort(&self, why: &str) {
        if self.breach.set(why.to_owned()).is_ok() {
            self.count.fetch_max(1, Ordering::Relaxed);
            self.stop.send_replace(true);
            tell(&format!("\ntribunal: stopping, healing and saving: {why}"));
        }
    }

    /// Why the run was aborted, if it was.
    pub(crate) fn breach(&self) -> Option<&str> {
        self.breach.get().map(String::as_str)
    }

    /// Turns true when the run shall end.
    pub fn stop(&self) -> watch::Receiver<bool> {
        self.stop.subscribe()
    }

    /// Whether the run shall end.
    pub fn interrupted(&self) -> bool {
        self.count.load(Ordering::Relaxed) >= 1
    }

    /// Whether the analysis shall be skipped too.
    pub fn impatient(&self) -> bool {
        self.count.load(Ordering::Relaxed) >= 2
    }
}

/// Whether whoever started this process wants it to outlive the terminal, as nohup(1) does.
fn ignores_hangup() -> bool {
    let status = procfs::process::Status::from_file("/proc/self/status");
    // Bit 0 is signal 1.
    status.is_ok_and(|it| it.sigign & 1 << (signal::SIGHUP as u32 - 1) != 0)
}

/// What is listened to.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Option<Signal>,
}

impl Signals {
    /// Waits for the next one that means something.
    async fn next(&mut self) {
        let Self { interrupt, terminate, hangup } = self;
        let closed = async {
            match hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = closed => self.hangup = None,
        }
    }
}

async fn watch_signals(mut signals: Signals, interrupts: &Interrupts, left: &str) {
    let mut last: Option<Instant> = None;
    loop {
        signals.next().await;
        // Who signals a process and then its group, as timeout(1) does, means it once.
        if last.is_some_and(|last| last.elapsed() < ONE_REQUEST) {
            continue;
        }
        last = Some(Instant::now());
        if interrupts.expected.send(()).is_ok() {
            tell("\ntribunal: healing and checking the cluster; press Ctrl-C again to stop sooner");
            continue;
        }
        let before = interrupts.count.fetch_add(1, Ordering::Relaxed);
        interrupts.stop.send_replace(true);
        match before {
            0 => tell("\ntribunal: stopping: healing, saving and checking the history so far"),
            1 => tell("\ntribunal: healing and saving; the history will not be checked"),
            _ => {
                tell(&format!("\ntribunal: aborting{left}"));
                std::process::exit(13);
            }
        }
    }
}
