//! All the `unsafe` of the tracer: system calls that no safe wrapper covers.
//!
//! Sources: ptrace(2), seccomp(2), pidfd_getfd(2), process_vm_readv(2).

use nix::errno::Errno;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::unistd::ForkResult;
use std::ffi::{c_int, c_long, c_uint};
use std::fs::File;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::sync::atomic::AtomicU64;

pub(super) type Registers = libc::user_regs_struct;

/// The child's id in the parent, and nothing in the child.
pub(super) fn fork() -> Result<Option<i32>, Errno> {
    // SAFETY: a machine never starts a thread, so the child inherits no lock that is held.
    Ok(match unsafe { nix::unistd::fork() }? {
        ForkResult::Parent { child } => Some(child.as_raw()),
        ForkResult::Child => None,
    })
}

/// A request whose data is a number, not an address.
fn request(request: c_uint, thread: i32, data: c_long) -> Result<(), Errno> {
    // SAFETY: the callers' requests access no memory of this process.
    Errno::result(unsafe { libc::syscall(libc::SYS_ptrace, request, thread, 0_i64, data) })
        .map(drop)
}

pub(super) fn trace_me() -> Result<(), Errno> {
    request(libc::PTRACE_TRACEME as c_uint, 0, 0)
}

/// Also traces its descendants, and kills them all when this process ends.
pub(super) fn trace_everything(thread: i32) -> Result<(), Errno> {
    let options = libc::PTRACE_O_TRACESECCOMP
        | libc::PTRACE_O_TRACESYSGOOD
        | libc::PTRACE_O_TRACECLONE
        | libc::PTRACE_O_TRACEFORK
        | libc::PTRACE_O_TRACEVFORK
        | libc::PTRACE_O_TRACEEXEC
        | libc::PTRACE_O_EXITKILL;
    request(libc::PTRACE_SETOPTIONS as c_uint, thread, options.into())
}

pub(super) fn resume(thread: i32, signal: c_int) -> Result<(), Errno> {
    request(libc::PTRACE_CONT as c_uint, thread, signal.into())
}

/// The signal of a stop at the entry or the exit of a system call.
pub(super) const CALL_STOP: c_int = libc::SIGTRAP | 0x80;

/// The thread also stops around the calls that the filter lets through.
pub(super) fn resume_until_any_call(thread: i32, signal: c_int) -> Result<(), Errno> {
    request(libc::PTRACE_SYSCALL as c_uint, thread, signal.into())
}

/// Resumes a thread inside a system call until that returns.
pub(super) fn finish_call(thread: i32) -> Result<(), Errno> {
    request(libc::PTRACE_SYSCALL as c_uint, thread, 0)
}

/// Ends the tracing of a stopped thread, which then stops before its next instruction.
pub(super) fn detach_stopped(pid: i32, thread: i32) -> Result<(), Errno> {
    // SAFETY: it takes only numbers.
    Errno::result(unsafe { libc::syscall(libc::SYS_tgkill, pid, thread, libc::SIGSTOP) })?;
    request(libc::PTRACE_DETACH as c_uint, thread, 0)
}

pub(super) fn is_thread_of(pid: i32, thread: i32) -> bool {
    // SAFETY: it takes only numbers, and signal 0 is not sent.
    unsafe { libc::syscall(libc::SYS_tgkill, pid, thread, 0) == 0 }
}

pub(super) fn registers(thread: i32) -> Result<Registers, Errno> {
    // SAFETY: all fields are integers, and the kernel writes exactly one such structure.
    unsafe {
        let mut registers: Registers = std::mem::zeroed();
        Errno::result(libc::ptrace(libc::PTRACE_GETREGS, thread, 0_i64, &raw mut registers))?;
        Ok(registers)
    }
}

pub(super) fn set_registers(thread: i32, registers: &Registers) -> Result<(), Errno> {
    let registers = std::ptr::from_ref(registers);
    // SAFETY: the kernel only reads the structure.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_SETREGS, thread, 0_i64, registers) }).map(drop)
}

/// The id of the thread that this one has just created.
pub(super) fn new_thread(thread: i32) -> Result<i32, Errno> {
    let mut id = 0_u64;
    // SAFETY: the kernel writes one unsigned long.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_GETEVENTMSG, thread, 0_i64, &raw mut id) })?;
    Ok(id as i32)
}

/// A thread that has stopped or ended, and its raw status. `nix` rejects real-time signals.
pub(super) fn wait_for_any() -> Result<(i32, c_int), Errno> {
    let mut status = 0;
    // SAFETY: the kernel writes one integer.
    let thread = Errno::result(unsafe { libc::waitpid(-1, &raw mut status, libc::__WALL) })?;
    Ok((thread, status))
}

fn own(descriptor: c_long) -> Result<OwnedFd, Errno> {
    // SAFETY: the callers pass the result of a call that has just opened the descriptor.
    Errno::result(descriptor).map(|it| unsafe { OwnedFd::from_raw_fd(it as c_int) })
}

pub(super) fn open_process(pid: i32) -> Result<OwnedFd, Errno> {
    // SAFETY: it takes only numbers.
    own(unsafe { libc::syscall(libc::SYS_pidfd_open, pid, 0) })
}

/// A duplicate of another process's descriptor.
pub(super) fn copy_descriptor(process: &OwnedFd, descriptor: c_int) -> Result<OwnedFd, Errno> {
    // SAFETY: it takes only numbers.
    own(unsafe { libc::syscall(libc::SYS_pidfd_getfd, process.as_raw_fd(), descriptor, 0) })
}

/// Interrupts this process's waits once a second.
pub(super) fn start_ticking() -> Result<(), Errno> {
    extern "C" fn ignore(_: c_int) {}
    let action = SigAction::new(SigHandler::Handler(ignore), SaFlags::empty(), SigSet::empty());
    let second = libc::timeval { tv_sec: 1, tv_usec: 0 };
    let timer = libc::itimerval { it_interval: second, it_value: second };
    // SAFETY: the handler does nothing, and the kernel only reads the timer.
    unsafe {
        sigaction(Signal::SIGALRM, &action)?;
        let none = std::ptr::null_mut::<libc::itimerval>();
        Errno::result(libc::syscall(libc::SYS_setitimer, libc::ITIMER_REAL, &raw const timer, none))
            .map(drop)
    }
}

/// Closes all but the standard streams of a child that is about to `exec`.
pub(super) fn close_other_descriptors() {
    // SAFETY: the caller uses no descriptor above 2 afterwards, and drops none.
    unsafe { libc::syscall(libc::SYS_close_range, 3, c_uint::MAX, 0) };
}

/// Makes `rdtsc` trap in this process and its descendants. Afterwards, reading the real time ends
/// this process.
pub(super) fn trap_time_stamp_counter() -> Result<(), Errno> {
    // SAFETY: it takes only numbers.
    Errno::result(unsafe { libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV, 0, 0, 0) }).map(drop)
}

/// Removes inherited state that differs between runs or shells.
pub(super) fn forget_origin() -> Result<(), Errno> {
    // SAFETY: these calls take only numbers.
    unsafe {
        for signal in 1..=libc::SIGRTMAX() {
            libc::signal(signal, libc::SIG_DFL);
        }
        Errno::result(libc::personality(libc::ADDR_NO_RANDOMIZE as u64))?;
    }
    SigSet::empty().thread_set_mask()
}

/// Lets these system calls through, and stops the thread for its tracer at every other.
pub(super) fn trap_calls_except(allowed: &[u32]) -> Result<(), Errno> {
    const X86_64: u32 = 0xc000_003e;
    let instruction = |code: u32, k, jt, jf| libc::sock_filter { code: code as u16, jt, jf, k };
    let load = |offset| instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset, 0, 0);
    let equals = |value, jt, jf| instruction(libc::BPF_JMP | libc::BPF_JEQ, value, jt, jf);
    let give = |action| instruction(libc::BPF_RET, action, 0, 0);
    let mut filter = vec![load(4), equals(X86_64, 1, 0), give(libc::SECCOMP_RET_TRACE), load(0)];
    // These pass if they come from `in_process.s` or its trampolines.
    let inspected = [
        libc::SYS_read,
        libc::SYS_write,
        libc::SYS_readv,
        libc::SYS_writev,
        libc::SYS_recvfrom,
        libc::SYS_sendto,
        libc::SYS_getsockopt,
    ];
    let page = instruction(libc::BPF_ALU | libc::BPF_AND, !(PAGE_BYTES as u32 - 1), 0, 0);
    let is_at = |it: u64| {
        [
            load(12),
            equals((it >> 32) as u32, 0, 4),
            load(8),
            page,
            equals(it as u32, 0, 1),
            give(libc::SECCOMP_RET_ALLOW),
        ]
    };
    let by_address = IN_PROCESS_ADDRESSES.map(is_at).concat();
    for call in inspected {
        filter.push(equals(call as u32, 0, by_address.len() as u8 + 1));
        filter.extend(by_address.iter().chain(&[give(libc::SECCOMP_RET_TRACE)]));
    }
    // The most frequent stops need not pass the whole list.
    let frequent = [libc::SYS_futex, libc::SYS_nanosleep];
    for call in frequent {
        filter.extend([equals(call as u32, 0, 1), give(libc::SECCOMP_RET_TRACE)]);
    }
    // These stop only for some values of one argument. A test jumps to `trace`, or over it.
    let has_bits =
        |bits: c_int, jt, jf| instruction(libc::BPF_JMP | libc::BPF_JSET, bits as u32, jt, jf);
    let (trace, allow) = (give(libc::SECCOMP_RET_TRACE), give(libc::SECCOMP_RET_ALLOW));
    let waits = [equals(libc::F_SETLKW as u32, 1, 0), equals(libc::F_OFD_SETLKW as u32, 0, 1)];
    let queries: [_; 4] = std::array::from_fn(|at| {
        equals(INTERFACE_QUERIES[at] as u32, 3 - at as u8, (at == 3).into())
    });
    let conditional: [(_, u32, &[_]); 4] = [
        (libc::SYS_ioctl, 1, &queries),
        // Only a shared mapping can change a file.
        (libc::SYS_mmap, 3, &[has_bits(libc::MAP_SHARED, 0, 1)]),
        (libc::SYS_flock, 1, &[has_bits(libc::LOCK_NB | libc::LOCK_UN, 1, 0)]),
        (libc::SYS_fcntl, 1, &waits),
    ];
    for (call, argument, tests) in conditional {
        filter.extend([equals(call as u32, 0, tests.len() as u8 + 3), load(16 + 8 * argument)]);
        filter.extend(tests.iter().chain(&[trace, allow]));
    }
    for call in allowed {
        filter.extend([equals(*call, 0, 1), give(libc::SECCOMP_RET_ALLOW)]);
    }
    // An `epoll_wait` whose timeout, the fourth argument, is zero does not block.
    let [plain, masked] = [libc::SYS_epoll_wait, libc::SYS_epoll_pwait].map(|call| call as u32);
    filter.extend([equals(plain, 1, 0), equals(masked, 0, 3), load(40), equals(0, 0, 1)]);
    filter.extend([give(libc::SECCOMP_RET_ALLOW), give(libc::SECCOMP_RET_TRACE)]);
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    nix::sys::prctl::set_no_new_privs()?;
    let mode = libc::SECCOMP_SET_MODE_FILTER;
    // SAFETY: the kernel copies the program, which lives until this returns.
    Errno::result(unsafe { libc::syscall(libc::SYS_seccomp, mode, 0, &raw const program) })
        .map(drop)
}

/// Ends a forked child without the parent's exit handlers.
pub(super) fn exit_now(code: c_int) -> ! {
    // SAFETY: it only ends the process.
    unsafe { libc::_exit(code) }
}

/// Maps a file for as long as this process lives. Other processes write to it too.
pub(super) fn map_shared(file: &File, bytes: usize) -> Result<&'static [AtomicU64], Errno> {
    let (rights, anywhere) = (libc::PROT_READ | libc::PROT_WRITE, std::ptr::null_mut());
    // SAFETY: the mapping is new, aligned, and never removed, and only atomics access it.
    unsafe {
        match libc::mmap(anywhere, bytes, rights, libc::MAP_SHARED, file.as_raw_fd(), 0) {
            libc::MAP_FAILED => Err(Errno::last()),
            address => Ok(std::slice::from_raw_parts(address.cast(), bytes / 8)),
        }
    }
}

/// `nix` drops the events that it does not know, such as `POLLRDHUP`.
pub(super) fn poll_now(entries: &mut [libc::pollfd]) -> Result<c_int, Errno> {
    // SAFETY: the kernel accesses exactly this slice.
    Errno::result(unsafe { libc::poll(entries.as_mut_ptr(), entries.len() as libc::nfds_t, 0) })
}

/// Disarms a timer descriptor, and stores two numbers as its interval.
pub(super) fn tag_timer(timer: &OwnedFd, (id, clock): (i64, i32)) -> Result<(), Errno> {
    let times = [id, clock.into(), 0, 0];
    // SAFETY: the kernel only reads the four words of an `itimerspec`.
    Errno::result(unsafe {
        libc::syscall(libc::SYS_timerfd_settime, timer.as_raw_fd(), 0, times.as_ptr(), 0_i64)
    })
    .map(drop)
}

pub(super) fn timer_tag(timer: &OwnedFd) -> Result<(i64, i32), Errno> {
    let mut times = [0_i64; 4];
    // SAFETY: the kernel writes the four words of an `itimerspec`.
    Errno::result(unsafe {
        libc::syscall(libc::SYS_timerfd_gettime, timer.as_raw_fd(), times.as_mut_ptr())
    })?;
    Ok((times[0], times[1] as i32))
}

pub(super) fn set_expirations(timer: &OwnedFd, count: u64) -> Result<(), Errno> {
    const TFD_IOC_SET_TICKS: c_long = 0x4008_5400;
    // SAFETY: the kernel only reads the count.
    Errno::result(unsafe {
        libc::syscall(libc::SYS_ioctl, timer.as_raw_fd(), TFD_IOC_SET_TICKS, &raw const count)
    })
    .map(drop)
}

/// A receiver that has ended is ignored.
pub(super) fn send_timer_signal(
    (pid, thread): (i32, Option<i32>),
    signal: c_int,
    timer: i32,
    value: u64,
) {
    let mut info = [0; size_of::<libc::siginfo_t>() / 4];
    info[..8].copy_from_slice(&[
        signal,
        0,
        libc::SI_TIMER,
        0,
        timer,
        0,
        value as i32,
        (value >> 32) as i32,
    ]);
    // SAFETY: the kernel only reads one `siginfo_t`.
    unsafe {
        match thread {
            Some(thread) => {
                libc::syscall(libc::SYS_rt_tgsigqueueinfo, pid, thread, signal, info.as_ptr())
            }
            None => libc::syscall(libc::SYS_rt_sigqueueinfo, pid, signal, info.as_ptr()),
        }
    };
}

/// The `ioctl` requests about interfaces that a Unix socket does not answer.
const INTERFACE_QUERIES: [u64; 4] =
    [libc::SIOCGIFADDR, libc::SIOCGIFDSTADDR, libc::SIOCGIFBRDADDR, libc::SIOCGIFNETMASK];

pub(super) fn query_interface(
    socket: &impl AsRawFd,
    query: u64,
    request: &mut [u8],
) -> Result<(), Errno> {
    assert!(INTERFACE_QUERIES.contains(&query) && request.len() == size_of::<libc::ifreq>());
    // SAFETY: these queries access one `ifreq`, and follow no pointer in it.
    Errno::result(unsafe {
        libc::syscall(libc::SYS_ioctl, socket.as_raw_fd(), query, request.as_mut_ptr())
    })
    .map(drop)
}

/// Lets this process read the real time for a moment.
pub(super) fn with_real_time<T>(work: impl FnOnce() -> T) -> Result<T, Errno> {
    // SAFETY: it takes only numbers.
    Errno::result(unsafe { libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_ENABLE, 0, 0, 0) })?;
    let result = work();
    trap_time_stamp_counter().map(|()| result)
}

pub(super) const PAGE_BYTES: usize = 4096;

/// Programs have `in_process.s` within a jump of a fixed executable, of a position-independent one,
/// and of their libraries.
pub(super) const IN_PROCESS_ADDRESSES: [u64; 3] = [0x10_0000, 0x5555_5000_0000, 0x7fff_f900_0000];
pub(super) const IN_PROCESS_BYTES: usize = 384;
/// Where its list of futexes begins in its second page.
pub(super) const WAITERS_WORD: usize = 12;

std::arch::global_asm!(
    include_str!("in_process.s"),
    page = const PAGE_BYTES,
    bytes = const IN_PROCESS_BYTES,
    waiters = const WAITERS_WORD,
);

pub(super) fn in_process_code() -> &'static [u8] {
    // SAFETY: the assembler pads the constant to this length.
    unsafe extern "C" {
        safe static tribunal_in_process: [u8; IN_PROCESS_BYTES];
    }
    &tribunal_in_process
}
