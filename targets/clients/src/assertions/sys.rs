//! Read leases on files (fcntl(2), "Leases"): a process that opens such a file for writing waits
//! until the holder of the lease lets it go on.

use nix::libc;
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::Pid;
use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Ignored by default, unlike `SIGIO`, so it is harmless if it reaches another thread.
const WAKE_UP: Signal = Signal::SIGURG;

/// From `<fcntl.h>`; the `libc` crate does not have them for every C library.
const F_SETSIG: libc::c_int = 10;
const F_SETOWN_EX: libc::c_int = 15;
const F_OWNER_TID: libc::c_int = 0;
const DN_CREATE: libc::c_int = 4;

/// Takes a lease whose break wakes the calling thread. It fails if the file is open for writing,
/// or if its file system has no leases.
pub(super) fn lease(file: &File) -> bool {
    subscribe(file, libc::F_SETLEASE, libc::F_RDLCK)
}

/// Wakes the calling thread once, when a file is created in this directory or moved there.
pub(super) fn watch_names(directory: &File) -> bool {
    subscribe(directory, libc::F_NOTIFY, DN_CREATE)
}

/// Ends the [`wait_for_writer`] of a thread of this process.
pub(super) fn wake(thread: Pid) {
    // SAFETY: the call takes numbers only.
    unsafe {
        libc::syscall(libc::SYS_tgkill, libc::getpid(), thread.as_raw(), WAKE_UP as libc::c_int)
    };
}

fn subscribe(file: &File, command: libc::c_int, argument: libc::c_int) -> bool {
    let (file, owner) = (file.as_raw_fd(), [F_OWNER_TID, nix::unistd::gettid().as_raw()]);
    // SAFETY: `owner` has the layout of `struct f_owner_ex` and outlives the call; the other
    // arguments are numbers.
    unsafe {
        libc::fcntl(file, F_SETSIG, WAKE_UP as libc::c_int) == 0
            && libc::fcntl(file, F_SETOWN_EX, owner.as_ptr()) == 0
            && libc::fcntl(file, command, argument) == 0
    }
}

/// Whether a lease holds, with no writer waiting for it.
pub(super) fn is_leased(file: &File) -> bool {
    // SAFETY: the call takes numbers only.
    unsafe { libc::fcntl(file.as_raw_fd(), libc::F_GETLEASE) == libc::F_RDLCK }
}

/// Lets writers go on.
pub(super) fn release(file: &File) {
    // SAFETY: the call takes numbers only.
    unsafe { libc::fcntl(file.as_raw_fd(), libc::F_SETLEASE, libc::F_UNLCK) };
}

/// The directories in `/proc` of the processes whose `open` waits for the lease on this file. The
/// numbers there may be those of an outer PID namespace.
pub(super) fn waiting_writers(file: &File) -> Vec<PathBuf> {
    let (Ok(metadata), Ok(holder)) = (file.metadata(), std::fs::read_link("/proc/self")) else {
        return Vec::new();
    };
    let locks = std::fs::read_to_string("/proc/locks").unwrap_or_default();
    // `1: LEASE BREAKING READ 12 fe:00:345 0 EOF` is followed by `1: -> LEASE BREAKER WRITE 67
    // ...`.
    let inode = format!(":{}", metadata.ino());
    let is_ours = |words: &Vec<&str>| {
        matches!(words[..], [_, "LEASE", _, _, pid, id, ..]
            if Path::new(pid) == holder && id.ends_with(&inode))
    };
    let lines = locks.lines().map(|line| line.split_ascii_whitespace().collect::<Vec<_>>());
    let following = lines.skip_while(|words| !is_ours(words)).skip(1);
    let waiting = following.take_while(|words| words.get(1) == Some(&"->"));
    waiting.filter_map(|words| Some(Path::new("/proc").join(words.get(5)?))).collect()
}

/// Makes a Go program repeat the system call that it waits in: its runtime handles this signal and
/// restarts the call. Other programs ignore it.
pub(super) fn restart_system_call(process: &Path) {
    let Ok(process) = File::open(process) else { return };
    let no_details = std::ptr::null::<libc::siginfo_t>();
    // SAFETY: the call takes numbers, and a pointer that may be null.
    unsafe {
        libc::syscall(libc::SYS_pidfd_send_signal, process.as_raw_fd(), libc::SIGURG, no_details, 0)
    };
}

/// Keeps the signals of broken leases for [`wait_for_writer`] on the calling thread.
pub(super) fn hold_signals() {
    // Without this, a writer waits until the next timeout.
    let _ = SigSet::from(WAKE_UP).thread_block();
}

/// Waits until a lease of the calling thread is broken, or for this long.
pub(super) fn wait_for_writer(timeout: Duration) {
    let timeout = nix::sys::time::TimeSpec::from_duration(timeout);
    let signals = SigSet::from(WAKE_UP);
    // SAFETY: both structures outlive the call, which only reads them.
    unsafe { libc::sigtimedwait(signals.as_ref(), std::ptr::null_mut(), timeout.as_ref()) };
}
