//! A warden for a container. The engine starts its first process, so that process installs the
//! filter itself, and sends the listener to an abstract socket in its network namespace.

use super::filter::filter;
use super::syncs::{SyncTarget, note_missed};
use super::sys::{calls, open_process};
use super::warden;
use crate::sys::has_file_capabilities;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sched::{CloneFlags, setns};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use targets_core::threads;

/// Whether a container of this process's run has a disk that can lose power.
static HAS_DISKS: AtomicBool = AtomicBool::new(false);

/// Containers may share a network, but not their mounts.
fn address(process: &str) -> io::Result<SocketAddr> {
    let mounts = fs::metadata(format!("/proc/{process}/ns/mnt"))?.ino();
    SocketAddr::from_abstract_name(format!("tribunal-syncs-{mounts}"))
}

/// In the controller, before it mounts the disks that the container waits for.
pub fn accept_syncs(pid: i32, disks: Vec<SyncTarget>) {
    HAS_DISKS.fetch_or(!disks.is_empty(), Relaxed);
    if !disks.is_empty() && listen(pid, disks).is_err() {
        note_missed();
    }
}

/// A command that the engine executes in a container does not inherit the filter.
pub fn note_container_command() {
    if HAS_DISKS.load(Relaxed) {
        note_missed();
    }
}

fn listen(pid: i32, disks: Vec<SyncTarget>) -> io::Result<()> {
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
            warden::serve(&stream, None, disks);
        }
    })
}

/// Lets the controller intercept `sync` and `syncfs` of this process and its descendants. The
/// first process of a container calls it once its disks are mounted, before it starts a thread.
pub fn report_syncs() {
    if let Ok(stream) = address("self").and_then(|address| UnixStream::connect_addr(&address)) {
        // The controller notices a connection that ends without a listener.
        let _ = calls::install(&filter(false, true), &stream, || !may_need_new_privileges());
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
