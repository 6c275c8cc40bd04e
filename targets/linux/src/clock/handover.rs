//! A warden for a container. The engine starts its first process, so that process installs the
//! filter itself, and sends the listener to an abstract socket in its network namespace.
//!
//! A Compose project starts before its controller. Until that listens, a forked stand-in holds the
//! listener and lets every call pass.

use super::filter::filter;
use super::syncs::{SyncTarget, note_missed};
use super::sys::{calls, open_process};
use super::{NodeClocks, warden};
use crate::sys::{has_file_capabilities, leave_behind};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sched::{CloneFlags, setns};
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use targets_core::threads;

/// How often a container looks for its controller, and how many times if it has to wait for it. The
/// attempts are counted, since the container's clocks may be skewed already.
const CONNECT_EVERY_MS: u16 = 5;
const CONNECT_ATTEMPTS: u32 = 12_000;

/// What a container does about clock faults before it runs its program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockHandover {
    /// The run has no clock faults.
    None,
    /// It waits for the controller, so that its program has the node's clocks from the start.
    AwaitController,
    /// The controller does not exist yet.
    UseStandIn,
}

/// Whether a container of this process's run has a disk that can lose power.
static HAS_DISKS: AtomicBool = AtomicBool::new(false);

/// Containers may share a network, but not their mounts.
fn address(process: &str) -> io::Result<SocketAddr> {
    let mounts = fs::metadata(format!("/proc/{process}/ns/mnt"))?.ino();
    SocketAddr::from_abstract_name(format!("tribunal-syncs-{mounts}"))
}

/// In the controller, before it mounts the disks that the container waits for. It gets `clocks` if
/// the run has clock faults.
pub fn accept_calls(pid: i32, clocks: Option<Arc<NodeClocks>>, disks: Vec<SyncTarget>) {
    let has_disks = !disks.is_empty();
    HAS_DISKS.fetch_or(has_disks, Relaxed);
    if !has_disks && clocks.is_none() {
        return;
    }
    if listen(pid, clocks, disks).is_err() && has_disks {
        note_missed();
    }
}

/// A command that the engine executes in a container does not inherit the filter.
pub fn note_container_command() {
    if HAS_DISKS.load(Relaxed) {
        note_missed();
    }
}

fn listen(pid: i32, clocks: Option<Arc<NodeClocks>>, disks: Vec<SyncTarget>) -> io::Result<()> {
    let process = open_process(pid, false)?;
    let bound = std::thread::Builder::new().spawn(move || {
        setns(File::open(format!("/proc/{pid}/ns/net"))?, CloneFlags::CLONE_NEWNET)?;
        UnixListener::bind_addr(&address(&pid.to_string())?)
    });
    let socket = bound?.join().map_err(|_| io::Error::other("a thread has died"))??;
    socket.set_nonblocking(true)?;
    threads::try_spawn("warden", move || {
        let mut polled =
            [socket.as_fd(), process.as_fd()].map(|it| PollFd::new(it, PollFlags::POLLIN));
        while poll(&mut polled, PollTimeout::NONE) == Err(Errno::EINTR) {}
        // Without a connection, the container has ended before it ran anything.
        if let Ok((stream, _)) = socket.accept() {
            drop(socket);
            warden::serve(&stream, clocks, disks);
        }
    })
}

/// Lets the controller intercept `sync` and `syncfs` of this process and its descendants. The
/// first process of a container calls it once its disks are mounted, before it starts a thread.
pub fn report_syncs() {
    report_calls(true, ClockHandover::None);
}

/// The same for the calls that concern its clocks, too.
pub fn report_calls(has_disks: bool, clocks: ClockHandover) {
    let stream = match clocks {
        ClockHandover::None if has_disks => connect(),
        ClockHandover::None => None,
        ClockHandover::AwaitController => (0..CONNECT_ATTEMPTS).find_map(|_| {
            let pause = || std::thread::sleep(Duration::from_millis(CONNECT_EVERY_MS.into()));
            connect().ok_or_else(pause).ok()
        }),
        ClockHandover::UseStandIn => connect().or_else(|| start_stand_in().ok()),
    };
    if let Some(stream) = stream {
        let filter = filter(clocks != ClockHandover::None, has_disks);
        // The controller notices a connection that ends without a listener.
        let _ = calls::install(&filter, &stream, || !may_need_new_privileges());
    }
}

fn connect() -> Option<UnixStream> {
    address("self").and_then(|address| UnixStream::connect_addr(&address)).ok()
}

/// Returns the stream on which the stand-in expects the listener.
fn start_stand_in() -> io::Result<UnixStream> {
    let (ours, theirs) = UnixStream::pair()?;
    let mut ours = Some(ours);
    leave_behind(|| {
        // Its copy of our end would keep it waiting if no filter can be installed.
        drop(ours.take());
        stand_in(&theirs);
    })?;
    ours.ok_or_else(|| io::ErrorKind::NotConnected.into())
}

/// Lets every call pass, until it can give the listener to the controller.
fn stand_in(stream: &UnixStream) {
    // A signal to the whole container must not end it, or the filtered calls would fail.
    let _ = nix::sys::signal::SigSet::all().thread_block();
    let Ok(Some(listener)) = calls::receive_descriptor(stream) else { return };
    loop {
        let mut polled = [PollFd::new(listener.as_fd(), PollFlags::POLLIN)];
        let _ = poll(&mut polled, 4 * CONNECT_EVERY_MS);
        let events = polled[0].revents().unwrap_or(PollFlags::empty());
        if events.contains(PollFlags::POLLIN) {
            if let Ok(Some(call)) = calls::next(listener.as_fd()) {
                calls::answer(listener.as_fd(), &call, None);
            }
        } else if !events.is_empty() {
            // No process has the filter any more.
            return;
        }
        if connect().is_some_and(|it| calls::send_descriptor(&it, listener.as_raw_fd()).is_ok()) {
            return;
        }
    }
}

/// Whether the image has a program that a server's start may use, and that `no_new_privs` breaks.
fn may_need_new_privileges() -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut programs = std::env::split_paths(&path).flat_map(fs::read_dir).flatten().flatten();
    programs.any(|program| match program.file_name().to_str() {
        Some("sudo" | "doas") => true,
        Some("gosu" | "su-exec") => {
            program.metadata().is_ok_and(|it| it.mode() & libc::S_ISUID != 0)
        }
        Some("ping" | "ping4" | "ping6" | "arping" | "clockdiff") => false,
        _ => has_file_capabilities(&program.path()),
    })
}
