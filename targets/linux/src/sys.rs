//! System calls that no safe wrapper covers: all the `unsafe` of this environment.
//!
//! Everything else (namespaces, signals, waiting, plain sockets) goes through `nix` and the
//! standard library. Sources: packet(7), capabilities(7), fork(2), Linux
//! `include/uapi/linux/if_packet.h`.

use nix::errno::Errno;
use nix::sys::signal::Signal;
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socket};
use nix::sys::wait::waitpid;
use nix::unistd::{ForkResult, Pid};
use rustix::thread::{
    CapabilitySet, capabilities, configure_capability_in_ambient_set, set_capabilities,
};
use std::ffi::c_int;
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::Command;

/// Asked of a port's receive buffer. The system grants an ordinary user less (`net.core.rmem_max`).
const RECEIVE_BUFFER_BYTES: c_int = 16 << 20;

/// What root may still do as a node: read and write files of others, since a node may live in a
/// folder of somebody else, give files away, and become another user. Databases refuse to run as
/// root, and their start scripts change to a user of their own; containers allow the same.
const CAPABILITIES_KEPT: [c_int; 5] = [
    0, /* CAP_CHOWN */
    1, /* CAP_DAC_OVERRIDE */
    2, /* CAP_DAC_READ_SEARCH */
    6, /* CAP_SETGID */
    7, /* CAP_SETUID */
];

/// The namespace that this one was made in.
///
/// # Errors
/// There is none that we may see.
pub(crate) fn parent_namespace(of: &File) -> Result<File, Errno> {
    // SAFETY: the request takes no argument, and what it returns is a new descriptor or an error.
    unsafe {
        let parent = Errno::result(libc::ioctl(of.as_raw_fd(), libc::NS_GET_PARENT))?;
        Ok(File::from_raw_fd(parent))
    }
}

/// Lets a shared descriptor stand for another file, for all its holders at once.
pub(crate) fn replace_descriptor(shared: &OwnedFd, file: &OwnedFd) -> Result<(), Errno> {
    // SAFETY: both are open, and `shared` stays open throughout.
    Errno::result(unsafe { libc::dup3(file.as_raw_fd(), shared.as_raw_fd(), libc::O_CLOEXEC) })
        .map(drop)
}

/// The status of a process that its parent has waited for. Linux keeps it since 6.15.
pub(super) fn wait_status_of(process: BorrowedFd<'_>) -> Option<c_int> {
    let wanted = u64::from(libc::PIDFD_INFO_EXIT);
    // SAFETY: the struct holds only integers, and the request encodes its size.
    unsafe {
        let mut info: libc::pidfd_info = std::mem::zeroed();
        info.mask = wanted;
        let result = libc::ioctl(process.as_raw_fd(), libc::PIDFD_GET_INFO, &raw mut info);
        (result == 0 && info.mask & wanted != 0).then_some(info.exit_code)
    }
}

/// Forks a process that has one thread.
///
/// # Errors
/// What fork(2) says.
pub(crate) fn fork() -> Result<ForkResult, Errno> {
    let threads = std::fs::read_dir("/proc/self/task").map_or(1, Iterator::count);
    assert_eq!(threads, 1, "a process forks before it starts threads");
    // SAFETY: there is no other thread, so no lock can be left held in the child's copy.
    unsafe { nix::unistd::fork() }
}

/// Leaves a process behind that does this work and is nobody's child here.
///
/// # Errors
/// What fork(2) and wait(2) say.
pub fn leave_behind(work: impl FnOnce()) -> Result<(), Errno> {
    match fork()? {
        ForkResult::Parent { child } => waitpid(child, None).map(drop),
        ForkResult::Child => {
            if let Ok(ForkResult::Child) = fork() {
                work();
            }
            exit_now(0)
        }
    }
}

/// It needs no `/proc`, which may be that of another namespace.
pub(crate) fn is_thread_of(process: i32, thread: i32) -> bool {
    // SAFETY: signal 0 is not sent; the call only looks the thread up.
    let result = Errno::result(unsafe { libc::syscall(libc::SYS_tgkill, process, thread, 0) });
    matches!(result, Ok(_) | Err(Errno::EPERM))
}

/// Signals a process through its descriptor, which cannot come to mean another process.
pub(crate) fn signal_process(process: BorrowedFd<'_>, signal: Signal) -> Result<(), Errno> {
    let (descriptor, no_details) = (process.as_raw_fd(), std::ptr::null::<libc::siginfo_t>());
    // SAFETY: the call reads no memory if it gets no details.
    let result = unsafe {
        libc::syscall(libc::SYS_pidfd_send_signal, descriptor, signal as c_int, no_details, 0)
    };
    Errno::result(result).map(drop)
}

/// Ends this process at once: no destructor runs, no buffer is flushed a second time.
pub fn exit_now(code: i32) -> ! {
    // SAFETY: `_exit` takes any number and never returns.
    unsafe { libc::_exit(code) }
}

/// Runs `prepare` in the child between fork and exec.
///
/// `prepare` must do nothing but system calls: other threads of the parent may have held locks, of
/// the allocator too, when it forked.
pub fn between_fork_and_exec(
    command: &mut Command,
    prepare: impl FnMut() -> io::Result<()> + Send + Sync + 'static,
) {
    // SAFETY: the callers (`process::prepare_child`, `shell::LocalShell`, `clock::warden::follow`,
    // `descriptor_limit::restore_for`, `SharedMemory::share_with`, the tracers and `disk::stacks`)
    // make only system calls.
    unsafe {
        command.pre_exec(prepare);
    }
}

/// An ordinary user has this capability in the run's namespace, but would lose it with `exec`. Many
/// systems then allow only the tracing of descendants.
pub(crate) fn keep_ptrace_capability() -> io::Result<()> {
    let mut sets = capabilities(None)?;
    sets.inheritable |= CapabilitySet::SYS_PTRACE;
    set_capabilities(None, sets)?;
    Ok(configure_capability_in_ambient_set(CapabilitySet::SYS_PTRACE, true)?)
}

/// Takes from what the next exec grants to root all rights but [`CAPABILITIES_KEPT`]. For an
/// ordinary user exec grants nothing anyway, and the refusal to touch the bounding set changes
/// nothing.
pub fn drop_capabilities() {
    for capability in (0..64).filter(|one| !CAPABILITIES_KEPT.contains(one)) {
        // SAFETY: this prctl takes one number and touches no memory; numbers that the kernel does
        // not know are answered with EINVAL.
        unsafe { libc::prctl(libc::PR_CAPBSET_DROP, capability, 0, 0, 0) };
    }
}

/// A packet socket that hears one interface, with offloads intact: every packet carries a
/// `virtio_net_hdr`, so that a large segment crosses in one piece, its checksum not yet computed.
///
/// # Errors
/// Which step failed, and what the system said.
pub(crate) fn packet_socket(interface_index: c_int) -> Result<OwnedFd, (&'static str, Errno)> {
    socket_for_packets(interface_index, libc::ETH_P_ALL, false)
}

/// The same, and it also hears what others send through the interface.
pub(crate) fn two_way_packet_socket(
    interface_index: c_int,
) -> Result<OwnedFd, (&'static str, Errno)> {
    socket_for_packets(interface_index, libc::ETH_P_ALL, true)
}

/// A packet socket for one protocol. Unlike those, it does not get what an ingress rule forwards.
pub(crate) fn protocol_socket(
    interface_index: c_int,
    protocol: c_int,
) -> Result<OwnedFd, (&'static str, Errno)> {
    socket_for_packets(interface_index, protocol, false)
}

/// A packet socket that sends through one interface, and hears nothing.
///
/// # Errors
/// Which step failed, and what the system said.
pub(crate) fn deaf_packet_socket(interface_index: c_int) -> Result<OwnedFd, (&'static str, Errno)> {
    socket_for_packets(interface_index, 0, false)
}

fn socket_for_packets(
    interface_index: c_int,
    protocol: c_int,
    hears_outgoing: bool,
) -> Result<OwnedFd, (&'static str, Errno)> {
    let fd = socket(
        AddressFamily::Packet,
        SockType::Raw,
        SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK,
        None,
    )
    .map_err(|errno| ("opening it", errno))?;
    set(&fd, libc::SOL_PACKET, libc::PACKET_VNET_HDR, 1)
        .map_err(|errno| ("setting PACKET_VNET_HDR", errno))?;
    set(&fd, libc::SOL_PACKET, libc::PACKET_IGNORE_OUTGOING, (!hears_outgoing).into())
        .map_err(|errno| ("setting PACKET_IGNORE_OUTGOING (Linux 4.20)", errno))?;
    enlarge_receive_buffer(&fd).map_err(|errno| ("setting its buffer", errno))?;
    bind_to_interface(&fd, interface_index, protocol).map_err(|errno| ("binding it", errno))?;
    Ok(fd)
}

/// A packet socket that hears every interface in both directions, from the network header on, with
/// the time at which each packet passed.
pub(crate) fn stamping_packet_socket() -> Result<OwnedFd, Errno> {
    let (flags, protocol) = (SockFlag::SOCK_CLOEXEC, nix::sys::socket::SockProtocol::EthAll);
    let fd = socket(AddressFamily::Packet, SockType::Datagram, flags, protocol)?;
    set(&fd, libc::SOL_SOCKET, libc::SO_TIMESTAMPNS, 1)?;
    enlarge_receive_buffer(&fd)?;
    Ok(fd)
}

/// An ordinary user may not force a large buffer, but may ask for what the system allows.
fn enlarge_receive_buffer(socket: &OwnedFd) -> Result<(), Errno> {
    set(socket, libc::SOL_SOCKET, libc::SO_RCVBUFFORCE, RECEIVE_BUFFER_BYTES)
        .or_else(|_| set(socket, libc::SOL_SOCKET, libc::SO_RCVBUF, RECEIVE_BUFFER_BYTES))
}

/// Unlike an `Instant`, it can be compared with the times that other processes report.
pub fn monotonic_ns() -> u64 {
    let now = nix::time::ClockId::CLOCK_MONOTONIC.now().expect("every Linux has this clock");
    std::time::Duration::from(now).as_nanos() as u64
}

/// Packets that the kernel dropped because the port's buffer was full, since the last call.
pub(crate) fn packets_overflowed(socket: BorrowedFd<'_>) -> u32 {
    let mut stats = libc::tpacket_stats { tp_packets: 0, tp_drops: 0 };
    let mut length = size_of::<libc::tpacket_stats>() as libc::socklen_t;
    // SAFETY: `stats` and `length` are live, and `length` is the size of `stats`.
    let result = unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::SOL_PACKET,
            libc::PACKET_STATISTICS,
            (&raw mut stats).cast(),
            &raw mut length,
        )
    };
    if result == 0 { stats.tp_drops } else { 0 }
}

/// The most packets that one system call moves.
pub(crate) const BURST_MAX: usize = 64;

/// Packets that were taken from a port by one system call.
pub(crate) struct Burst {
    /// The packets, each at the beginning of its own part.
    buffer: Vec<u8>,
    packet_bytes_max: usize,
    /// The length of each packet; nothing if it was longer than its part.
    lengths: Vec<Option<usize>>,
}

impl Burst {
    /// Room for a burst of packets, each of which is at most so long.
    pub(crate) fn new(packet_bytes_max: usize) -> Self {
        let buffer = vec![0; packet_bytes_max * BURST_MAX];
        Self { buffer, packet_bytes_max, lengths: Vec::with_capacity(BURST_MAX) }
    }

    /// Takes what waits in a socket, in its order, without waiting for more.
    pub(crate) fn receive(&mut self, socket: BorrowedFd<'_>) {
        let mut parts: [libc::iovec; BURST_MAX] = NO_PARTS;
        let mut headers: [libc::mmsghdr; BURST_MAX] = NO_HEADERS;
        let chunks = self.buffer.chunks_exact_mut(self.packet_bytes_max);
        for ((part, header), chunk) in parts.iter_mut().zip(&mut headers).zip(chunks) {
            *part = libc::iovec { iov_base: chunk.as_mut_ptr().cast(), iov_len: chunk.len() };
            header.msg_hdr.msg_iov = part;
            header.msg_hdr.msg_iovlen = 1;
        }
        // SAFETY: every header points to one part, every part to a piece of the buffer of its own;
        // all of them outlive the call, and nothing else reads or writes them meanwhile.
        let received = unsafe {
            libc::recvmmsg(
                socket.as_raw_fd(),
                headers.as_mut_ptr(),
                BURST_MAX as u32,
                libc::MSG_DONTWAIT,
                std::ptr::null_mut(),
            )
        };
        self.lengths.clear();
        let received = usize::try_from(received).unwrap_or_default();
        self.lengths.extend(headers[..received].iter().map(|header| {
            let is_whole = header.msg_hdr.msg_flags & libc::MSG_TRUNC == 0;
            is_whole.then_some(header.msg_len as usize)
        }));
    }

    /// The packets in their order; nothing for one that was too long.
    pub(crate) fn packets(&self) -> impl Iterator<Item = Option<&[u8]>> {
        let chunks = self.buffer.chunks_exact(self.packet_bytes_max);
        self.lengths.iter().zip(chunks).map(|(length, chunk)| Some(&chunk[..(*length)?]))
    }
}

/// Sends packets in their order, at most [`BURST_MAX`], and says how many of them the system did
/// not take.
pub(crate) fn send_packets(socket: BorrowedFd<'_>, packets: &[&[u8]]) -> u32 {
    assert!(packets.len() <= BURST_MAX, "a burst is bounded");
    let mut parts: [libc::iovec; BURST_MAX] = NO_PARTS;
    let mut headers: [libc::mmsghdr; BURST_MAX] = NO_HEADERS;
    for ((part, header), packet) in parts.iter_mut().zip(&mut headers).zip(packets) {
        // The system only reads what it is to send.
        let iov_base = packet.as_ptr().cast_mut().cast();
        *part = libc::iovec { iov_base, iov_len: packet.len() };
        header.msg_hdr.msg_iov = part;
        header.msg_hdr.msg_iovlen = 1;
    }
    let (mut next, mut refused) = (0, 0);
    while next < packets.len() {
        // SAFETY: every header up to the number of packets points to one part, and every part to a
        // packet; all of them outlive the call.
        let sent = unsafe {
            libc::sendmmsg(
                socket.as_raw_fd(),
                headers[next..].as_mut_ptr(),
                (packets.len() - next) as u32,
                libc::MSG_DONTWAIT,
            )
        };
        // An error is told only if it hit the first packet, which is then left out.
        match usize::try_from(sent) {
            Ok(sent) if sent > 0 => next += sent,
            _ => (next, refused) = (next + 1, refused + 1),
        }
    }
    refused
}

const NO_PARTS: [libc::iovec; BURST_MAX] =
    [libc::iovec { iov_base: std::ptr::null_mut(), iov_len: 0 }; BURST_MAX];

// SAFETY: a header is numbers and pointers, and all of them may be zero.
const NO_HEADERS: [libc::mmsghdr; BURST_MAX] = unsafe { std::mem::zeroed() };

/// The session of a process, which may be dead but not yet waited for.
pub(crate) fn session_of(pid: Pid) -> Option<Pid> {
    nix::unistd::getsid(Some(pid)).ok()
}

fn set(fd: &OwnedFd, level: c_int, option: c_int, value: c_int) -> Result<(), Errno> {
    // SAFETY: `value` is live for the call and its size is given.
    let result = unsafe {
        libc::setsockopt(
            fd.as_raw_fd(),
            level,
            option,
            (&raw const value).cast(),
            size_of::<c_int>() as libc::socklen_t,
        )
    };
    Errno::result(result).map(drop)
}

fn bind_to_interface(fd: &OwnedFd, interface_index: c_int, protocol: c_int) -> Result<(), Errno> {
    let address = libc::sockaddr_ll {
        sll_family: libc::AF_PACKET as u16,
        sll_protocol: (protocol as u16).to_be(),
        sll_ifindex: interface_index,
        sll_hatype: 0,
        sll_pkttype: 0,
        sll_halen: 0,
        sll_addr: [0; 8],
    };
    // SAFETY: `address` is a whole `sockaddr_ll`, live for the call, and its size is given.
    let result = unsafe {
        libc::bind(
            fd.as_raw_fd(),
            (&raw const address).cast(),
            size_of::<libc::sockaddr_ll>() as libc::socklen_t,
        )
    };
    Errno::result(result).map(drop)
}

/// Traces a thread without stopping it. With `kills`, it dies when the calling thread ends.
pub fn seize(thread: i32, kills: bool) -> Result<(), Errno> {
    request_trace(libc::PTRACE_SEIZE, thread, if kills { libc::PTRACE_O_EXITKILL } else { 0 })
}

/// Stops a thread that the calling one traces.
pub fn interrupt(thread: i32) -> Result<(), Errno> {
    request_trace(libc::PTRACE_INTERRUPT, thread, 0)
}

fn request_trace(request: impl Into<i64>, thread: i32, options: c_int) -> Result<(), Errno> {
    let arguments = (request.into(), i64::from(thread), i64::from(options));
    // SAFETY: neither of the two requests reads or writes memory of this process.
    Errno::result(unsafe {
        libc::syscall(libc::SYS_ptrace, arguments.0, arguments.1, 0_i64, arguments.2)
    })
    .map(drop)
}

/// Changes a thread's scheduling policy if it is `from`, and says whether it has.
pub fn switch_policy(thread: Pid, from: i32, to: i32) -> bool {
    let (thread, priority) = (thread.as_raw(), 0_i32);
    // SAFETY: the kernel only reads the priority, which is all of its `sched_param`.
    unsafe {
        libc::syscall(libc::SYS_sched_getscheduler, thread) == i64::from(from)
            && libc::syscall(libc::SYS_sched_setscheduler, thread, to, &raw const priority) == 0
    }
}

/// Gives the calling thread its own descriptor table, with only the standard streams. It must not
/// use or drop a descriptor that was opened before, or hand a new one to another thread.
pub(crate) fn leave_descriptor_table() -> Result<(), Errno> {
    // SAFETY: it takes only numbers, and the other threads keep their descriptors.
    Errno::result(unsafe {
        libc::syscall(libc::SYS_close_range, 3, u32::MAX, libc::CLOSE_RANGE_UNSHARE)
    })
    .map(drop)
}

pub(crate) fn is_own_thread(thread: i32) -> bool {
    // SAFETY: it takes only numbers, and signal 0 is not sent.
    unsafe { libc::syscall(libc::SYS_tgkill, std::process::id(), thread, 0) == 0 }
}

pub(crate) fn has_file_capabilities(path: &std::path::Path) -> bool {
    // SAFETY: both strings outlive the call, which writes nothing for a size of 0.
    let size = nix::NixPath::with_nix_path(path, |path| unsafe {
        libc::getxattr(path.as_ptr(), c"security.capability".as_ptr(), std::ptr::null_mut(), 0)
    });
    size.is_ok_and(|size| size > 0)
}
