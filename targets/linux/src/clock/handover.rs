//! A warden for a container. The engine starts its first process, so that process installs the
//! filter itself, and sends the listener to an abstract socket in its network namespace.

use super::filter::filter;
use super::syncs::{SyncTarget, note_missed};
use super::sys::{calls, open_process};
use super::{NodeClocks, warden};
use crate::sys::{has_file_capabilities, leave_behind};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sched::{CloneFlags, setns};
use nix::sys::signal::SigSet;
use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use targets_core::threads;

/// How often a container looks for its controller, and how many times. The attempts are counted,
/// since the container's clocks may be skewed already.
const CONNECT_EVERY: Duration = Duration::from_millis(5);
const CONNECT_ATTEMPTS: u32 = 12_000;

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
            let is_filtered = warden::serve(&stream, clocks.clone(), disks);
            if let Some(clocks) = clocks.filter(|_| !is_filtered) {
                // The stream has ended with an exec, which has discarded the node's clocks.
                wait_for_clock_code(pid);
                // It fails if the container has ended, which the run learns anyway.
                let _ = clocks.apply(pid);
            }
        }
    })
}

/// An exec replaces the address space, then closes descriptors, and only then maps the clock code.
fn wait_for_clock_code(pid: i32) {
    let is_loading = || {
        let maps = fs::read_to_string(format!("/proc/{pid}/maps")).unwrap_or_default();
        !maps.is_empty() && !maps.contains("[vdso]")
    };
    for _ in (0..CONNECT_ATTEMPTS).take_while(|_| is_loading()) {
        std::thread::sleep(CONNECT_EVERY);
    }
}

/// Lets the controller intercept `sync` and `syncfs` of this process and its descendants. The
/// first process of a container calls it once its disks are mounted, before it starts a thread.
///
/// With `has_clocks`, it also intercepts the calls that concern clocks, and waits for the
/// controller, so that its program has the node's clocks from the start.
pub fn report_calls(has_disks: bool, has_clocks: bool) {
    let stream = match has_clocks {
        true => (0..CONNECT_ATTEMPTS)
            .find_map(|_| connect().inspect_err(|_| std::thread::sleep(CONNECT_EVERY)).ok()),
        false => has_disks.then(connect).and_then(Result::ok),
    };
    let Some(stream) = stream else { return };
    // The controller notices a connection that ends without a listener.
    let installed =
        calls::install(&filter(has_clocks, has_disks), &stream, || !may_need_new_privileges());
    if installed.is_err() && has_clocks {
        // It now ends with the exec, after which the controller has to set the clocks again.
        std::mem::forget(stream);
    }
}

/// The same for the clocks of a container that starts before its controller. A process is left
/// behind that lets every call pass until the controller takes over, so the service need not be
/// restarted.
pub fn report_calls_later() {
    let Ok((ours, theirs)) = UnixStream::pair() else { return };
    let ours = Cell::new(Some(ours));
    let stand_in = || {
        // Otherwise it would wait for ever if no filter is installed.
        drop(ours.take());
        let _ = stand_in_for_controller(&theirs);
    };
    if leave_behind(stand_in).is_ok()
        && let Some(ours) = ours.take()
    {
        // Without a filter, the controller leaves the monotonic clocks alone and says so.
        let _ = calls::install(&filter(true, false), &ours, || !may_need_new_privileges());
    }
}

fn stand_in_for_controller(gate: &UnixStream) -> io::Result<()> {
    let Some(listener) = calls::receive_descriptor(gate)? else { return Ok(()) };
    // A signal for the service's process group must not leave its calls without an answer.
    SigSet::all().thread_block()?;
    let mut tried = Instant::now();
    loop {
        let mut polled = [PollFd::new(listener.as_fd(), PollFlags::POLLIN)];
        if poll(&mut polled, CONNECT_EVERY.as_millis() as u16) == Ok(1)
            && let Some(call) = calls::next(listener.as_fd())?
        {
            calls::answer(listener.as_fd(), &call, None);
        }
        if tried.elapsed() >= CONNECT_EVERY {
            if let Ok(controller) = connect() {
                return calls::send_descriptor(&controller, listener.as_raw_fd());
            }
            tried = Instant::now();
        }
    }
}

fn connect() -> io::Result<UnixStream> {
    UnixStream::connect_addr(&address("self")?)
}

/// Whether the image has a program that a server's start may use, and that `no_new_privs` breaks.
/// Root gains nothing from a setuid program, but the user that it becomes may need the capabilities
/// of the server's file.
fn may_need_new_privileges() -> bool {
    let is_root = nix::unistd::geteuid().is_root();
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut programs = std::env::split_paths(&path).flat_map(fs::read_dir).flatten().flatten();
    programs.any(|program| match program.file_name().to_str() {
        Some("sudo" | "doas" | "gosu" | "su-exec") => {
            !is_root && fs::metadata(program.path()).is_ok_and(|it| it.mode() & libc::S_ISUID != 0)
        }
        Some("ping" | "ping4" | "ping6" | "arping" | "clockdiff") => false,
        _ => has_file_capabilities(&program.path()),
    })
}
