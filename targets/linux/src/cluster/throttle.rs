//! Starves a node of CPU time, by stopping its processes for most of each short period. Unlike a
//! limit of a control group this needs no privileges, and also delays a node that is mostly idle.

use crate::clock::open_family;
use crate::process_stat::{ProcessStat, signal_in_order};
use crate::sys::signal_process;
use nix::sys::signal::Signal;
use parking_lot::Mutex;
use std::convert::Infallible;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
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
    /// See [`Self::cpu_share`].
    share: Arc<Mutex<Option<f64>>>,
}

impl Throttle {
    /// Stops this process and its descendants for `stop` at a time.
    pub(super) fn start(pid: i32, stop: Duration) -> io::Result<Self> {
        let (keep_going, ended) = channel();
        let (family, share, began) = (open_family(pid)?, Arc::default(), Instant::now());
        let seen_stopped = Duration::ZERO;
        let cycle =
            Cycle { pid, family, stop, ended, began, seen_stopped, share: Arc::clone(&share) };
        let thread =
            std::thread::Builder::new().name("throttle".into()).spawn(|| cycle.repeat())?;
        Ok(Self { keep_going: Some(keep_going), thread: Some(thread), began, share })
    }

    /// The part of the time in which the node could run; nothing if it was never seen stopped.
    pub(super) fn cpu_share(&self) -> Option<f64> {
        *self.share.lock()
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
    began: Instant,
    /// For how long the kernel has shown the first process as stopped.
    seen_stopped: Duration,
    share: Arc<Mutex<Option<f64>>>,
}

impl Cycle {
    fn repeat(mut self) {
        let mut searched = Instant::now();
        for turns in 0_u64.. {
            self.signal_all(Signal::SIGSTOP);
            let stopped = Instant::now();
            // The search takes its time while the node does not run.
            if searched.elapsed() > SEARCH_EVERY {
                self.add_new_processes();
                searched = Instant::now();
            }
            let goes_on = self.keep_stopped(stopped, turns == 0);
            self.signal_all(Signal::SIGCONT);
            if !goes_on || !self.wait((self.stop / STOPPED_PER_RUNNING).max(TURN_MIN)) {
                return;
            }
            self.publish_share();
        }
    }

    /// Only whole cycles give the true share, but the first may last longer than a fault can wait.
    fn publish_share(&self) {
        let share = 1.0 - self.seen_stopped.div_duration_f64(self.began.elapsed());
        *self.share.lock() = (!self.seen_stopped.is_zero()).then_some(share);
    }

    fn keep_stopped(&mut self, since: Instant, is_first: bool) -> bool {
        let mut counted = since;
        while let Some(left) = self.stop.checked_sub(counted - since).filter(|it| !it.is_zero()) {
            if !self.wait(left.min(MEASURED_FOR / 2)) {
                return false;
            }
            let state = self.family.first().and_then(|(_, directory)| ProcessStat::read(directory));
            let before = std::mem::replace(&mut counted, Instant::now());
            if state.is_some_and(|it| matches!(it.state, 'T' | 't')) {
                self.seen_stopped += counted - before;
            }
            if is_first {
                self.publish_share();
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

    /// A signal fails only for a process that has ended.
    fn signal_all(&self, signal: Signal) {
        let send = |(process, _): &&(OwnedFd, _)| {
            Ok::<_, Infallible>(signal_process(process.as_fd(), signal).is_ok())
        };
        let Ok(()) = signal_in_order(&self.family, signal, |it| it.1.clone(), send);
    }

    /// Says whether the throttle is still wanted.
    fn wait(&self, time: Duration) -> bool {
        self.ended.recv_timeout(time) == Err(RecvTimeoutError::Timeout)
    }
}
