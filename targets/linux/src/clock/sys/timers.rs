//! The memory and the timers of another process.

use nix::errno::Errno;
use nix::libc;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};

/// A `struct itimerspec` of x86-64: the interval and the deadline, as seconds and nanoseconds.
pub(crate) type TimerSetting = [[i64; 2]; 2];

fn remote(address: u64, length: usize) -> libc::iovec {
    libc::iovec { iov_base: std::ptr::without_provenance_mut(address as usize), iov_len: length }
}

/// Reads from the memory of a thread.
pub(crate) fn read<const N: usize>(thread: i32, address: u64) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    let local = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: N };
    // SAFETY: the kernel writes at most `N` bytes to `bytes`, and checks the other address.
    let read = unsafe { libc::process_vm_readv(thread, &local, 1, &remote(address, N), 1, 0) };
    (usize::try_from(read) == Ok(N)).then_some(bytes)
}

/// Writes to the memory of a thread, and says whether that worked.
pub(crate) fn write(thread: i32, address: u64, setting: &TimerSetting) -> bool {
    let length = size_of::<TimerSetting>();
    let local = libc::iovec { iov_base: setting.as_ptr().cast_mut().cast(), iov_len: length };
    let remote = remote(address, length);
    // SAFETY: the kernel only reads `setting`, and checks the other address.
    let written = unsafe { libc::process_vm_writev(thread, &local, 1, &remote, 1, 0) };
    usize::try_from(written) == Ok(length)
}

/// Duplicates a descriptor of a process (pidfd_getfd(2)).
pub(crate) fn copy_descriptor(process: &OwnedFd, descriptor: i32) -> Result<OwnedFd, Errno> {
    // SAFETY: the call takes numbers only; the descriptor that it returns is new.
    unsafe {
        let copy = libc::syscall(libc::SYS_pidfd_getfd, process.as_raw_fd(), descriptor, 0);
        Errno::result(copy).map(|copy| OwnedFd::from_raw_fd(copy as i32))
    }
}

/// Sets a timer, and returns its former setting.
pub(crate) fn set(timer: &OwnedFd, flags: i32, new: TimerSetting) -> Result<TimerSetting, Errno> {
    let mut old = TimerSetting::default();
    let (number, timer) = (libc::SYS_timerfd_settime, timer.as_raw_fd());
    // SAFETY: both arrays have the size of the structure, and outlive the call.
    let result = unsafe { libc::syscall(number, timer, flags, new.as_ptr(), old.as_mut_ptr()) };
    Errno::result(result).map(|_| old)
}
