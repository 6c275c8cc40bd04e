//! Starves a node of CPU time, by stopping its processes for most of each short period. Unlike a
//! limit of a control group this needs no privileges, and also delays a node that is mostly idle.

use crate::clock::open_family;
use crate::process_stat::{ProcessStat, wait_for_stop};
use crate::sys::signal_process;
use nix::sys::signal::Signal;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// A node is stopped so many times as long as it runs.
const STOPPED_PER_RUNNING: u32 = 10;
/// A shorter turn would be over before the node has woken up.
const TURN_MIN: Duration = Duration::from_micros(200);
/// How often new processes of the node are looked for.
const SEARCH_EVERY: Duration = Duration::from_millis(250);
/// How long the effect is measured before it is reported, and how long it may take to show.
const MEASURED_FOR: Duration = Duration::from_millis(100);
const SEEN_WITHIN: Duration = Duration::from_secs(2);

/// Dropped, it lets the node run freely.
#[derive(Debug)]
pub(super) struct Throttle {
    keep_going: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
    began: Instant,
    /// For how long the kernel has shown the first process as stopped.
    seen_stopped: Arc<Mutex<Duration>>,
}

impl Throttle {
    /// Stops this process and its descendants for `stop` at a time.
    pub(super) fn start(pid: i32, stop: Duration) -> io::Result<Self> {
        let (keep_going, ended) = channel();
        let (family, seen_stopped) = (open_family(pid)?, Arc::default());
        let cycle = Cycle { pid, family, stop, ended, seen_stopped: Arc::clone(&seen_stopped) };
        let began = Instant::now();
        let thread =
            std::thread::Builder::new().name("throttle".into()).spawn(|| cycle.repeat())?;
        Ok(Self { keep_going: Some(keep_going), thread: Some(thread), began, seen_stopped })
    }

    /// The part of the time in which the node could run; nothing if it was never seen stopped.
    pub(super) fn cpu_share(&self) -> Option<f64> {
        let stopped = *self.seen_stopped.lock().unwrap_or_else(PoisonError::into_inner);
        (!stopped.is_zero()).then(|| 1.0 - stopped.div_duration_f64(self.began.elapsed()))
    }

    /// Waits for a first measurement, and says whether it shows an effect.
    pub(super) fn takes_effect(&self) -> bool {
        std::thread::sleep(MEASURED_FOR);
        while self.cpu_share().is_none() && self.began.elapsed() < SEEN_WITHIN {
            std::thread::sleep(MEASURED_FOR / 10);
        }
        self.cpu_share().is_some()
    }
}

impl Drop for Throttle {
    fn drop(&mut self) {
        self.keep_going = None;
        // A panic has been reported by its own message.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

struct Cycle {
    pid: i32,
    /// The descriptor of each process and its directory in `/proc`, beginning with the first.
    family: Vec<(OwnedFd, PathBuf)>,
    stop: Duration,
    ended: Receiver<()>,
    seen_stopped: Arc<Mutex<Duration>>,
}

impl Cycle {
    fn repeat(mut self) {
        let mut searched = Instant::now();
        loop {
            self.stop_all();
            let stopped = Instant::now();
            // The search takes its time while the node does not run.
            if searched.elapsed() > SEARCH_EVERY {
                self.add_new_processes();
                searched = Instant::now();
            }
            let goes_on = self.keep_stopped(stopped);
            self.continue_all();
            if !goes_on || !self.wait((self.stop / STOPPED_PER_RUNNING).max(TURN_MIN)) {
                return;
            }
        }
    }

    fn keep_stopped(&self, since: Instant) -> bool {
        let mut counted = since;
        while let Some(left) = self.stop.checked_sub(counted - since).filter(|it| !it.is_zero()) {
            if !self.wait(left.min(MEASURED_FOR / 2)) {
                return false;
            }
            let state = self.family.first().and_then(|(_, directory)| ProcessStat::read(directory));
            let before = std::mem::replace(&mut counted, Instant::now());
            if state.is_some_and(|it| matches!(it.state, 'T' | 't')) {
                *self.seen_stopped.lock().unwrap_or_else(PoisonError::into_inner) +=
                    counted - before;
            }
        }
        true
    }

    fn add_new_processes(&mut self) {
        // Once the first process has gone, its id may be that of a stranger.
        let is_there = |(it, _): &(OwnedFd, _)| signal_process(it.as_fd(), Signal::SIGSTOP).is_ok();
        let found = open_family(self.pid).unwrap_or_default();
        if self.family.first().is_some_and(is_there) {
            self.family.retain(is_there);
            let is_new = |new: &(_, PathBuf)| self.family.iter().all(|known| known.1 != new.1);
            let new = Vec::from_iter(found.into_iter().filter(is_new));
            self.family.extend(new);
        }
    }

    /// See [`wait_for_stop`] for the order. A signal fails only for a process that has ended.
    fn stop_all(&self) {
        for (position, (process, directory)) in self.family.iter().enumerate() {
            let may_be_parent = position + 1 < self.family.len();
            if signal_process(process.as_fd(), Signal::SIGSTOP).is_ok() && may_be_parent {
                wait_for_stop(directory);
            }
        }
    }

    fn continue_all(&self) {
        for (process, _) in self.family.iter().rev() {
            let _ = signal_process(process.as_fd(), Signal::SIGCONT);
        }
    }

    /// Says whether the throttle is still wanted.
    fn wait(&self, time: Duration) -> bool {
        self.ended.recv_timeout(time) == Err(RecvTimeoutError::Timeout)
    }
}
