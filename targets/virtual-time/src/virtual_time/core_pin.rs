//! Keeps a world on one core. The simulator, its machines and their programs take turns, and a turn
//! costs several times less when it does not wake another core.

use checkers_core::sorting::SharedSort;
use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::{Pid, gettid};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use targets_linux::sys;

const WORLDS_PER_CORE_MAX: usize = 64;

/// Pins the calling thread, and the processes that it starts, until this is dropped.
#[derive(Debug)]
pub(crate) struct CorePin {
    thread: Pid,
    allowed: CpuSet,
    /// Under `SCHED_BATCH`, a process that is woken waits until its waker blocks, which saves a
    /// tenth of the context switches.
    is_batch: bool,
    /// Its name is a place on the core, so that the worlds of all processes spread out.
    _claim: UnixDatagram,
}

impl CorePin {
    /// Nothing if the system refuses, which costs only speed.
    pub(crate) fn take() -> Option<Self> {
        let (thread, current) = (gettid(), sched_getcpu().ok()?);
        let allowed = sched_getaffinity(thread).ok()?;
        let mut cores =
            Vec::from_iter((0..CpuSet::count()).filter(|core| allowed.is_set(*core) == Ok(true)));
        cores.shared_sort_by_key(|core| *core != current);
        let mut places =
            (0..WORLDS_PER_CORE_MAX).flat_map(|at| cores.iter().map(move |it| (*it, at)));
        let (core, _claim) = places.find_map(|(core, place)| {
            let name =
                SocketAddr::from_abstract_name(format!("tribunal core {core} {place}")).ok()?;
            Some((core, UnixDatagram::bind_addr(&name).ok()?))
        })?;
        let mut only = CpuSet::new();
        only.set(core).and_then(|()| sched_setaffinity(thread, &only)).ok()?;
        let is_batch = sys::switch_policy(thread, libc::SCHED_OTHER, libc::SCHED_BATCH);
        Some(Self { thread, allowed, is_batch, _claim })
    }
}

impl Drop for CorePin {
    fn drop(&mut self) {
        let _ = sched_setaffinity(self.thread, &self.allowed);
        if self.is_batch {
            sys::switch_policy(self.thread, libc::SCHED_BATCH, libc::SCHED_OTHER);
        }
    }
}
