//! Being told of the system calls of other processes before they happen (seccomp(2), "user-space
//! notification").

use nix::libc;
use std::io;
use std::mem::{size_of, zeroed};
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;

/// An instruction of a filter.
pub(crate) type Instruction = libc::sock_filter;

/// Room for the message that carries one descriptor.
const DESCRIPTOR_SPACE: usize = 64;

/// A system call that waits for an answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    id: u64,
    /// The thread that makes it.
    pub(crate) thread: i32,
    /// The number of the system call.
    pub(crate) number: i64,
    pub(crate) arguments: [u64; 6],
}

/// Lets a filter decide on every system call of this thread and of all that come from it, and gives
/// whoever hears the other end of the socket the descriptor that tells of them. To be called
/// between fork and exec: it makes system calls only.
///
/// Without `CAP_SYS_ADMIN` a filter needs `no_new_privs`, which is set if `may_restrict` agrees.
pub(crate) fn install(
    filter: &[Instruction],
    to: &UnixStream,
    may_restrict: impl FnOnce() -> bool,
) -> io::Result<()> {
    let listener = match new_listener(filter) {
        Err(error) if error.raw_os_error() == Some(libc::EACCES) && may_restrict() => {
            nix::sys::prctl::set_no_new_privs()?;
            new_listener(filter)
        }
        listener => listener,
    };
    send_descriptor(to, listener?)
}

fn new_listener(filter: &[Instruction]) -> io::Result<RawFd> {
    let program = libc::sock_fprog {
        len: u16::try_from(filter.len()).unwrap_or(u16::MAX),
        filter: filter.as_ptr().cast_mut(),
    };
    let told = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    // A call that is being answered should not be broken off by a signal; older kernels do that.
    let flags = [told | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, told];
    let mut installed = Err(io::ErrorKind::Unsupported.into());
    for flags in flags {
        // SAFETY: the program and its instructions outlive the call, which only reads them.
        let listener = unsafe {
            libc::syscall(
                libc::SYS_seccomp,
                libc::SECCOMP_SET_MODE_FILTER,
                flags,
                &raw const program,
            )
        };
        installed = match RawFd::try_from(listener) {
            Ok(listener) if listener >= 0 => Ok(listener),
            _ => Err(io::Error::last_os_error()),
        };
        if installed.is_ok() {
            break;
        }
    }
    installed
}

pub(crate) fn send_descriptor(to: &UnixStream, descriptor: RawFd) -> io::Result<()> {
    let mut byte = [0_u8; 1];
    let mut part = libc::iovec { iov_base: byte.as_mut_ptr().cast(), iov_len: 1 };
    let mut space = [0_u64; DESCRIPTOR_SPACE / 8];
    // SAFETY: a header is numbers and pointers, and all may be zero. The space is aligned for a
    // control message and has room for one with a descriptor; everything outlives the call.
    let sent = unsafe {
        let mut message: libc::msghdr = zeroed();
        message.msg_iov = &raw mut part;
        message.msg_iovlen = 1;
        message.msg_control = space.as_mut_ptr().cast();
        message.msg_controllen = libc::CMSG_SPACE(size_of::<RawFd>() as u32) as _;
        let control = libc::CMSG_FIRSTHDR(&raw const message);
        (*control).cmsg_level = libc::SOL_SOCKET;
        (*control).cmsg_type = libc::SCM_RIGHTS;
        (*control).cmsg_len = libc::CMSG_LEN(size_of::<RawFd>() as u32) as _;
        libc::CMSG_DATA(control).cast::<RawFd>().write_unaligned(descriptor);
        libc::sendmsg(to.as_raw_fd(), &raw const message, 0)
    };
    if sent == 1 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Waits for the descriptor that [`install`] sends; nothing if the other end is gone.
pub(crate) fn receive_descriptor(from: &UnixStream) -> io::Result<Option<OwnedFd>> {
    let mut byte = [0_u8; 1];
    let mut part = libc::iovec { iov_base: byte.as_mut_ptr().cast(), iov_len: 1 };
    let mut space = [0_u64; DESCRIPTOR_SPACE / 8];
    // SAFETY: as above; a descriptor that arrives belongs to nobody else.
    unsafe {
        let mut message: libc::msghdr = zeroed();
        message.msg_iov = &raw mut part;
        message.msg_iovlen = 1;
        message.msg_control = space.as_mut_ptr().cast();
        message.msg_controllen = DESCRIPTOR_SPACE as _;
        let received = libc::recvmsg(from.as_raw_fd(), &raw mut message, libc::MSG_CMSG_CLOEXEC);
        if received < 0 {
            return Err(io::Error::last_os_error());
        }
        let control = libc::CMSG_FIRSTHDR(&raw const message);
        if control.is_null() || (*control).cmsg_type != libc::SCM_RIGHTS {
            return Ok(None);
        }
        let descriptor = libc::CMSG_DATA(control).cast::<RawFd>().read_unaligned();
        Ok(Some(OwnedFd::from_raw_fd(descriptor)))
    }
}

/// The next call that waits; nothing if who made it is gone already.
pub(crate) fn next(listener: BorrowedFd<'_>) -> io::Result<Option<Call>> {
    // SAFETY: the kernel wants zeros and fills them in; the structure outlives the call.
    let (result, call) = unsafe {
        let mut call: libc::seccomp_notif = zeroed();
        let request = libc::SECCOMP_IOCTL_NOTIF_RECV;
        (libc::ioctl(listener.as_raw_fd(), request, &raw mut call), call)
    };
    if result < 0 {
        let error = io::Error::last_os_error();
        return match error.raw_os_error() {
            Some(libc::ENOENT | libc::EINTR) => Ok(None),
            _ => Err(error),
        };
    }
    Ok(Some(Call {
        id: call.id,
        thread: call.pid.cast_signed(),
        number: call.data.nr.into(),
        arguments: call.data.args,
    }))
}

/// Whether who made the call still waits: his number may have gone to another process otherwise.
pub(crate) fn still_waits(listener: BorrowedFd<'_>, call: &Call) -> bool {
    let mut id = call.id;
    // SAFETY: the kernel reads a number that outlives the call.
    let valid = unsafe {
        libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_ID_VALID, &raw mut id)
    };
    valid == 0
}

/// Gives a call its result, or lets the kernel carry it out.
pub(crate) fn answer(listener: BorrowedFd<'_>, call: &Call, result: Option<i64>) {
    let flags = if result.is_none() { libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32 } else { 0 };
    let mut answer =
        libc::seccomp_notif_resp { id: call.id, val: result.unwrap_or(0), error: 0, flags };
    // SAFETY: the structure outlives the call. Who is gone needs no answer.
    unsafe {
        libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut answer);
    }
}

/// Gives the caller a copy of a descriptor, and returns its number there.
pub(crate) fn add_descriptor(
    listener: BorrowedFd<'_>,
    call: &Call,
    file: &impl AsRawFd,
    flags: i32,
) -> io::Result<i32> {
    let (srcfd, newfd_flags) = (file.as_raw_fd().cast_unsigned(), flags.cast_unsigned());
    let request = libc::seccomp_notif_addfd { id: call.id, flags: 0, srcfd, newfd: 0, newfd_flags };
    // SAFETY: the structure outlives the call.
    let number = unsafe {
        libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_ADDFD, &raw const request)
    };
    Ok(nix::errno::Errno::result(number)?)
}

/// Gives this thread a descriptor table of its own, with only the standard streams and `kept`.
pub(crate) fn close_all_but(kept: BorrowedFd<'_>) -> io::Result<()> {
    let kept = kept.as_raw_fd().cast_unsigned();
    for (first, last) in [(kept + 1, u32::MAX), (3, kept.saturating_sub(1))] {
        if first <= last {
            // SAFETY: the table is unshared first, so other threads keep their descriptors.
            let result = unsafe {
                libc::syscall(libc::SYS_close_range, first, last, libc::CLOSE_RANGE_UNSHARE)
            };
            nix::errno::Errno::result(result)?;
        }
    }
    Ok(())
}
