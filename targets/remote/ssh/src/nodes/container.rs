//! The processes of a container, as an agent in the same PID namespace pauses and kills them.
//!
//! The kernel drops SIGSTOP and SIGKILL for process 1 of the sender's own namespace, so both faults
//! use ptrace. A tracee is released when the thread that traces it ends, so a pause cannot outlive
//! the agent.

use super::discovery::{all_processes, is_alive};
use super::keeper::{self, Keeper, KeeperOrder};
use nix::errno::Errno;
use nix::sys::signal::Signal;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use targets_core::environment::Death;
use targets_core::environment::{Clock, EnvironmentError, ProcessSeen};
use targets_linux::clock::Which;
use targets_linux::cluster::output::NewsDesk;
use targets_linux::cluster::process::Place;
use targets_linux::sys;

const STOPS_WITHIN: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub(super) enum ContainerError {
    #[error(
        "the agent sees no process of the container; the container runtime must support \
         `targetContainerName`"
    )]
    NoProcess,
    #[error(
        "the agent may not trace process {0} ({1}): allow SYS_PTRACE, or set `runAsUser` in the \
         pod's security context"
    )]
    Trace(i32, Errno),
    #[error("a thread did not stop within {STOPS_WITHIN:?}")]
    Timeout,
    #[error("{0}")]
    Other(String),
}

/// The default has no process.
#[derive(Debug, Default)]
pub(super) struct Container {
    /// The runtime's id, which is part of the container's control group.
    id: String,
    /// The thread that keeps it paused, until the sender is dropped.
    tracer: Option<(Sender<()>, JoinHandle<()>)>,
    /// Sets the clock, and resets it when this agent ends.
    clock_keeper: RefCell<Option<Keeper>>,
    /// What is requested of all clocks, and of the wall clock alone.
    clocks: [Clock; 2],
}

impl Container {
    /// Also makes sure that its processes can be traced, which does not stop them.
    pub(super) fn find(id: &str) -> Result<Self, ContainerError> {
        let pid = main_process(id)?;
        trace_briefly(pid, false)?;
        Ok(Self { id: id.to_owned(), ..Self::default() })
    }

    pub(super) fn pids(&self) -> Vec<i32> {
        processes(&self.id)
    }

    fn release(&mut self) {
        if let Some((keep_paused, thread)) = self.tracer.take() {
            drop(keep_paused);
            let _ = thread.join();
        }
    }

    fn ask_clock_keeper(&self, order: &KeeperOrder) -> Result<Option<i64>, ContainerError> {
        let other = |error: std::io::Error| ContainerError::Other(error.to_string());
        let mut keeper = self.clock_keeper.borrow_mut();
        let keeper = match &mut *keeper {
            Some(keeper) => keeper,
            None => keeper.insert(Keeper::start(false).map_err(other)?),
        };
        keeper.ask(order).map_err(ContainerError::Other)
    }
}

/// In ascending order.
fn processes(id: &str) -> Vec<i32> {
    let is_member = |pid: &i32| {
        let groups = fs::read_to_string(format!("/proc/{pid}/cgroup")).unwrap_or_default();
        !id.is_empty() && groups.contains(id)
    };
    BTreeSet::from_iter(all_processes().filter(is_member)).into_iter().collect()
}

fn main_process(id: &str) -> Result<i32, ContainerError> {
    processes(id).first().copied().ok_or(ContainerError::NoProcess)
}

/// Traces a process from a thread that ends at once. With `kills`, that end kills the process.
fn trace_briefly(pid: i32, kills: bool) -> Result<(), ContainerError> {
    let traced = std::thread::spawn(move || {
        // The kernel releases a tracee a moment after its last tracer has been joined.
        let attempts = (0..20).map(|attempt| {
            std::thread::sleep(Duration::from_millis(attempt));
            sys::seize(pid, kills)
        });
        attempts.into_iter().find(|result| *result != Err(Errno::EPERM))
    });
    let result = traced.join().ok().flatten().unwrap_or(Err(Errno::EPERM));
    result.map_err(|errno| ContainerError::Trace(pid, errno))
}

/// Stops every thread, until no new one appears. Nothing waits for them: that would discard a
/// signal that a thread is about to handle.
fn stop_all(id: &str) -> Result<(), ContainerError> {
    let (began, mut seized) = (Instant::now(), BTreeSet::new());
    loop {
        let mut is_running = false;
        for pid in processes(id) {
            let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
            for thread in threads.filter_map(|it| it.file_name().to_str()?.parse::<i32>().ok()) {
                if !seized.contains(&thread) {
                    match sys::seize(thread, false).and_then(|()| sys::interrupt(thread)) {
                        Ok(()) => _ = seized.insert(thread),
                        Err(_) if !is_alive(thread) => continue,
                        Err(errno) => return Err(ContainerError::Trace(thread, errno)),
                    }
                    is_running = true;
                }
                is_running |= is_alive(thread) && super::discovery::state_of(thread) != Some('t');
            }
        }
        if !is_running {
            return Ok(());
        }
        if began.elapsed() > STOPS_WITHIN {
            return Err(ContainerError::Timeout);
        }
        std::thread::sleep(Duration::from_millis(1));
    }
}

fn failed(what: &str) -> impl Fn(ContainerError) -> EnvironmentError {
    let what = format!("{what} the container");
    move |error| EnvironmentError::Failed { what: what.clone(), reason: error.to_string() }
}

impl Place for Container {
    fn generation(&self) -> u64 {
        0
    }

    /// The kubelet starts containers.
    fn start(&mut self, _: &Arc<NewsDesk>) -> Result<ProcessSeen, EnvironmentError> {
        Ok(ProcessSeen::Started { pid: main_process(&self.id).map_err(failed("find"))? })
    }

    /// Unless the pod shares one PID namespace, the agent dies too and never answers.
    fn kill(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        let pids = self.pids();
        keeper::signal(&pids, Signal::SIGKILL)
            .map_err(ContainerError::Other)
            .map_err(failed("kill"))?;
        self.release();
        if pids.contains(&1) {
            trace_briefly(1, true).map_err(failed("kill"))?;
        }
        let began = Instant::now();
        while !self.pids().is_empty() || pids.contains(&1) {
            if began.elapsed() > STOPS_WITHIN {
                return Err(failed("kill")(ContainerError::Timeout));
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        Ok(ProcessSeen::Gone(Death::killed()))
    }

    fn terminate(&mut self) -> Result<(), EnvironmentError> {
        let pid = main_process(&self.id).map_err(failed("stop"))?;
        keeper::signal(&[pid], Signal::SIGTERM)
            .map_err(ContainerError::Other)
            .map_err(failed("stop"))
    }

    fn wipe(&mut self) -> Result<(), EnvironmentError> {
        Err(failed("wipe")(ContainerError::Other("the run does not own its data".to_owned())))
    }

    fn pause(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        let pid = main_process(&self.id).map_err(failed("pause"))?;
        if self.tracer.is_none() {
            let (id, (keep_paused, released), (report, stopped)) =
                (self.id.clone(), channel::<()>(), channel());
            let thread = std::thread::spawn(move || {
                let result = stop_all(&id);
                let is_stopped = result.is_ok();
                if report.send(result).is_ok() && is_stopped {
                    let _ = released.recv();
                }
            });
            stopped.recv().unwrap_or(Err(ContainerError::Timeout)).map_err(failed("pause"))?;
            self.tracer = Some((keep_paused, thread));
        }
        Ok(ProcessSeen::Stopped { pid })
    }

    fn resume(&mut self) -> Result<ProcessSeen, EnvironmentError> {
        self.release();
        Ok(ProcessSeen::Started { pid: main_process(&self.id).map_err(failed("resume"))? })
    }

    /// The controller learns it from the pod's status.
    fn death(&mut self) -> Option<Death> {
        None
    }

    /// Only the wall clock is skewed: a monotonic clock could not be set back afterwards.
    fn set_clock(&mut self, which: Which, clock: &Clock) -> Result<(), EnvironmentError> {
        let before = std::mem::replace(&mut self.clocks[which as usize], *clock);
        if before == *clock && *clock == Clock::default() {
            return Ok(());
        }
        let clock = self.clocks[0].and(&self.clocks[1]);
        main_process(&self.id)
            .and_then(|pid| self.ask_clock_keeper(&KeeperOrder::SetClock { pid, clock }))
            .map(drop)
            .map_err(failed("set the clock of"))
    }

    fn clock_ahead_ns(&self, _: Which) -> Option<i64> {
        self.ask_clock_keeper(&KeeperOrder::ClockAhead { pid: main_process(&self.id).ok()? })
            .ok()?
    }

    fn let_go(&mut self) {
        self.release();
        drop(self.clock_keeper.take());
    }
}
