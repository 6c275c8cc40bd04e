//! The system calls that stop a thread, and who handles each.

use super::descriptors::is_writable;
use super::file_status::StatusBuffer;
use super::memory::{Memory, SECOND_NS};
use super::signals::Signals;
use super::state::{
    Awaited, Call, CallError, CallResult, Handled, NEVER, Next, Program, RANDOM_BYTES_MAX, Wait,
    unsupported,
};
use super::{identity, policy, sys};
use crate::virtual_time::wire::DATA_DIRECTORY;
use nix::errno::Errno;
use std::fs::File;
use std::path::PathBuf;
use syscalls::Sysno;

/// A real sleep is late by the kernel's timer slack, and loops rely on that to make progress.
const SLACK_NS: u64 = 50_000;
/// Go's monitor thread sleeps for 20 µs at a time, which would be a quarter of all stops.
const SLEEP_NS_MIN: u64 = 200_000;
const YIELD_NS: u64 = 10_000;

/// The code segment of a 64-bit program.
const USER_CS: u64 = 0x33;

impl Program {
    pub(super) fn handle_call(&mut self, id: i32) -> CallResult {
        let thread = self.thread(id);
        let (pid, it) = (thread.pid, thread.registers);
        let arguments = [it.rdi, it.rsi, it.rdx, it.r10, it.r8, it.r9];
        let (call, [a, b, c, ..]) =
            (Call { thread: id, pid, arguments, memory: Memory(id) }, arguments);
        let memory = call.memory;
        if it.cs != USER_CS {
            return Err(unsupported("32-bit code"));
        }
        // Programs probe for calls that are newer than this list, and do without them.
        let Some(name) = Sysno::new(it.orig_rax as usize) else {
            return self.refuse(&format!("system call {}", it.orig_rax), Errno::ENOSYS);
        };
        let zeroes = |address, length| memory.write(address, &vec![0; length]);
        let written = match name {
            Sysno::futex => return self.futex(&call),
            Sysno::semop => return self.operate_semaphores(&call, None),
            Sysno::semtimedop => return self.operate_semaphores(&call, memory.time_ns(it.r10, 1)?),
            Sysno::sendmmsg => return self.transfer_datagrams(&call, Sysno::sendmsg),
            Sysno::recvmmsg => return self.transfer_datagrams(&call, Sysno::recvmsg),
            Sysno::pread64 | Sysno::preadv if self.disk.does.corrupt_ppm == 0 => {
                return Ok(Handled::NATIVELY);
            }
            Sysno::read
            | Sysno::readv
            | Sysno::pread64
            | Sysno::preadv
            | Sysno::recvfrom
            | Sysno::recvmsg => {
                return self.read(&call, name);
            }
            Sysno::write
            | Sysno::writev
            | Sysno::pwrite64
            | Sysno::pwritev
            | Sysno::sendto
            | Sysno::sendmsg => {
                return self.write(&call, name, 0);
            }
            Sysno::preadv2 | Sysno::pwritev2 => return self.transfer_with_flags(&call, name),
            Sysno::epoll_wait => return self.epoll_wait(&call),
            Sysno::poll => return self.poll(&call, name),
            Sysno::select => return self.select(&call, 1000),
            Sysno::epoll_pwait | Sysno::ppoll | Sysno::pselect6 => {
                let (handled, mask) = match name {
                    Sysno::epoll_pwait => (self.epoll_wait(&call)?, it.r8),
                    Sysno::ppoll => (self.poll(&call, name)?, it.r10),
                    _ => (self.select(&call, 1)?, if it.r9 == 0 { 0 } else { memory.word(it.r9)? }),
                };
                return self.with_signal_mask(&call, mask, handled);
            }

            Sysno::clock_gettime => memory.write_time(b, self.read_clock(&call, a as i32)?, 1),
            Sysno::clock_getres => {
                self.read_clock(&call, a as i32).and_then(|_| memory.write_time(b, 1, 1))
            }
            Sysno::sched_rr_get_interval => memory.write_time(b, YIELD_NS, 1),
            Sysno::gettimeofday => {
                memory.write_time(a, self.clock_ns(libc::CLOCK_REALTIME), 1000).and(zeroes(b, 8))
            }
            Sysno::time => {
                let seconds = self.clock_ns(libc::CLOCK_REALTIME) / SECOND_NS;
                memory.write_words(a, &[seconds])?;
                return Ok(Handled::returns(seconds));
            }
            Sysno::times => {
                let used_ns = self.read_clock(&call, libc::CLOCK_PROCESS_CPUTIME_ID)?;
                memory.write_words(a, &[used_ns / 10_000_000, 0, 0, 0])?;
                return Ok(Handled::returns(self.clock_ns(libc::CLOCK_MONOTONIC) / 10_000_000));
            }
            Sysno::nanosleep => {
                let length_ns = memory.time_ns(a, 1)?;
                self.thread(id).remainder =
                    length_ns.map(|ns| (b, self.now_ns.saturating_add(ns), 1));
                return Ok(sleep(self.deadline(length_ns.map(|ns| ns.max(SLEEP_NS_MIN)), None)));
            }
            Sysno::clock_nanosleep => {
                self.read_clock(&call, a as i32)?;
                let clock = (b as i32 & libc::TIMER_ABSTIME != 0).then_some(a as i32);
                let until_ns = self.deadline(memory.time_ns(c, 1)?, clock);
                self.thread(id).remainder =
                    clock.is_none().then_some((it.r10, until_ns - SLACK_NS, 1));
                return Ok(sleep(until_ns));
            }
            Sysno::sched_yield => return Ok(sleep(self.now_ns + YIELD_NS)),
            Sysno::pause => return Ok(sleep(NEVER)),
            Sysno::alarm => {
                let (left_ns, _) = self.set_alarm(pid, u64::from(a as u32) * SECOND_NS, 0);
                return Ok(Handled::returns(left_ns.div_ceil(SECOND_NS)));
            }
            Sysno::setitimer | Sysno::getitimer if a as u32 > libc::ITIMER_PROF as u32 => {
                Err(Errno::EINVAL)
            }
            Sysno::setitimer => {
                let [interval_ns, after_ns] = [b, b + 16].map(|at| memory.time_ns(at, 1000));
                let (interval_ns, after_ns) = (interval_ns?.unwrap_or(0), after_ns?.unwrap_or(0));
                let (left_ns, interval_ns) = match a as i32 {
                    libc::ITIMER_REAL => self.set_alarm(pid, after_ns, interval_ns),
                    _ if after_ns == 0 => (0, 0),
                    _ => return Err(unsupported("a timer of CPU time")),
                };
                memory.write_interval(c, (left_ns, interval_ns), 1000)
            }
            Sysno::getitimer => {
                let alarm = self.alarms.get(&pid).filter(|_| a as i32 == libc::ITIMER_REAL);
                let (due_ns, interval_ns) = alarm.copied().unwrap_or_default();
                memory.write_interval(b, (due_ns.saturating_sub(self.now_ns), interval_ns), 1000)
            }
            Sysno::adjtimex | Sysno::clock_adjtime => {
                let address = if name == Sysno::adjtimex { a } else { b };
                if memory.word32(address)? != 0 {
                    return self.refuse(name.name(), Errno::EPERM);
                }
                // The clock is synchronized, and has no error.
                zeroes(address, size_of::<libc::timex>())?;
                let time = address + std::mem::offset_of!(libc::timex, time) as u64;
                memory.write_time(time, self.clock_ns(libc::CLOCK_REALTIME), 1000)
            }

            Sysno::signalfd => return self.set_signal_descriptor(&call, 0),
            Sysno::signalfd4 => return self.set_signal_descriptor(&call, it.r10),
            Sysno::rt_sigsuspend => {
                let wanted = !memory.word(a)? & !Signals::of(id).ignored;
                return self.await_signal(&call, wanted, None);
            }
            Sysno::rt_sigtimedwait => {
                return self.await_signal(&call, memory.word(a)?, memory.time_ns(c, 1)?);
            }
            // Ruby asks for this timer to repeat its own signals, and works without it.
            Sysno::timer_create if b != 0 && memory.word(b + 8)? as i32 == libc::SIGVTALRM => {
                return self.refuse("timers with SIGVTALRM", Errno::ENOSYS);
            }
            Sysno::timer_create => return self.create_posix_timer(&call),
            Sysno::timer_delete => return self.delete_posix_timer(&call),
            Sysno::timer_getoverrun => return self.timer_overruns(&call),
            Sysno::timerfd_create => return self.create_timer_descriptor(&call),
            Sysno::timer_settime | Sysno::timerfd_settime => {
                return self.set_timer(&call, name == Sysno::timer_settime);
            }
            Sysno::timer_gettime | Sysno::timerfd_gettime => {
                return self.get_timer(&call, name == Sysno::timer_gettime, b);
            }

            Sysno::getrandom if c as u32 > libc::GRND_INSECURE | libc::GRND_NONBLOCK => {
                Err(Errno::EINVAL)
            }
            Sysno::getrandom => {
                let length = b.min(RANDOM_BYTES_MAX);
                memory.write(a, &self.random_bytes(length as usize))?;
                return Ok(Handled::returns(length));
            }
            Sysno::getrusage => self.write_usage(&call),
            // The uptime, three loads, total and free memory, six more sizes, and their unit.
            Sysno::sysinfo => {
                memory.write_words(a, &[1, 0, 0, 0, 8 << 30, 4 << 30, 0, 0, 0, 0, 1, 0, 0, 1])
            }
            Sysno::getcpu => zeroes(a, 4).and(zeroes(b, 4)),
            Sysno::sched_getaffinity if b == 0 || !b.is_multiple_of(8) => Err(Errno::EINVAL),
            Sysno::sched_getaffinity => {
                memory.write_words(c, &[1])?;
                return Ok(Handled::returns(8));
            }
            Sysno::sched_setaffinity
            | Sysno::sched_setscheduler
            | Sysno::sched_setparam
            | Sysno::ioprio_get
            | Sysno::ioprio_set => Ok(()),
            // Every thread of glibc tries it, and no program can tell.
            Sysno::rseq => Err(Errno::ENOSYS),

            Sysno::ioctl => return identity::query_interface(&call),
            Sysno::socket => return self.create_socket(&call),
            Sysno::bind => return self.bind(&call),
            Sysno::connect => return self.connect(&call),
            Sysno::accept | Sysno::accept4 => return self.accept(&call),
            Sysno::getsockname => return self.tell_address(&call, false),
            Sysno::getpeername => return self.tell_address(&call, true),
            Sysno::getsockopt => return self.socket_option(&call),
            Sysno::setsockopt => return self.set_socket_option(&call),

            Sysno::wait4 | Sysno::waitid => return self.wait_for_child(&call, name),
            Sysno::kill | Sysno::rt_sigqueueinfo => {
                return self.signal_others(&call, a as i32, b as i32, false);
            }
            Sysno::tkill => return self.signal_others(&call, a as i32, b as i32, true),
            Sysno::tgkill | Sysno::rt_tgsigqueueinfo => {
                return self.signal_others(&call, b as i32, c as i32, true);
            }
            Sysno::execve | Sysno::execveat if id != pid => {
                return Err(unsupported("execve outside the main thread"));
            }
            Sysno::exit if id == pid && self.thread_count(pid) > 1 => {
                let wait = Wait { on: Awaited::LastThread, until_ns: NEVER };
                return Ok(Handled::Later(wait, Next::Call));
            }
            Sysno::execve | Sysno::execveat | Sysno::exit | Sysno::exit_group => {
                return Ok(Handled::NATIVELY);
            }
            _ => return self.handle_file_call(&call, name),
        };
        written.map(|()| Handled::returns(0)).map_err(CallError::from)
    }

    fn handle_file_call(&mut self, call: &Call, name: Sysno) -> CallResult {
        const HERE: i32 = libc::AT_FDCWD;
        let [a, b, c, d, e, _] = call.arguments;
        let (base, other_base, path) = (a as i32, c as i32, |address| call.memory.path(address));
        match name {
            Sysno::open => self.open(call, HERE, a, b),
            Sysno::openat => self.open(call, base, b, c),
            Sysno::creat => self.open(call, HERE, a, (libc::O_CREAT | libc::O_TRUNC) as u64),
            Sysno::mkdir | Sysno::mknod => self.create_name(call, HERE, &path(a)?),
            Sysno::mkdirat | Sysno::mknodat => self.create_name(call, base, &path(b)?),
            Sysno::link | Sysno::symlink => self.create_name(call, HERE, &path(b)?),
            Sysno::linkat => self.create_name(call, other_base, &path(d)?),
            Sysno::symlinkat => self.create_name(call, b as i32, &path(c)?),
            Sysno::unlink | Sysno::rmdir => self.remove(call, (HERE, a), name == Sysno::rmdir),
            Sysno::unlinkat => self.remove(call, (base, b), c as i32 & libc::AT_REMOVEDIR != 0),
            Sysno::rename => self.rename(call, [(HERE, a), (HERE, b)], 0),
            Sysno::renameat => self.rename(call, [(base, b), (other_base, d)], 0),
            Sysno::renameat2 => self.rename(call, [(base, b), (other_base, d)], e),
            // The kernel refuses these, and knows which error comes first.
            Sysno::truncate | Sysno::ftruncate if b.cast_signed() < 0 => Ok(Handled::NATIVELY),
            Sysno::ftruncate | Sysno::fallocate if !is_writable(&self.copy(call, a)?)? => {
                Ok(Handled::NATIVELY)
            }
            Sysno::ftruncate => self.truncate(call, &self.copy(call, a)?, b),
            Sysno::truncate => {
                let directory = PathBuf::from(format!("/proc/{}/cwd", call.thread));
                self.truncate(call, &File::open(directory.join(path(a)?))?, b)
            }
            Sysno::flock | Sysno::fcntl => self.lock(call, name),
            Sysno::fstat => self.tell_status(call, 0, StatusBuffer::Stat(b)),
            Sysno::stat | Sysno::lstat => self.tell_status(call, a, StatusBuffer::Stat(b)),
            Sysno::newfstatat => self.tell_status(call, b, StatusBuffer::Stat(c)),
            Sysno::statx => self.tell_status(call, b, StatusBuffer::Statx(e)),
            Sysno::mmap => self.map_shared(call),
            Sysno::fallocate => self.allocate(call),
            Sysno::fsync | Sysno::fdatasync => self.sync_file(call),
            // These promise nothing about durability, but they can fail.
            Sysno::sync_file_range => Ok(Handled::NATIVELY),
            Sysno::msync if c as i32 & libc::MS_SYNC == 0 => Ok(Handled::NATIVELY),
            Sysno::msync => self.sync_mapping(call),
            Sysno::syncfs => self.sync_disk(call, Some(a)),
            Sysno::sync => self.sync_disk(call, None),
            Sysno::inotify_add_watch => {
                // The disk keeps a removed file for a power failure, by moving it.
                if path(b)?.starts_with(DATA_DIRECTORY) {
                    self.note_refusal("exact inotify events in {data}");
                }
                Ok(Handled::NATIVELY)
            }
            Sysno::sendfile => self.send_file(call),
            Sysno::io_setup => self.create_io_context(call),
            Sysno::io_destroy => self.destroy_io_context(call),
            Sysno::io_submit => self.submit_io(call),
            Sysno::io_getevents => self.await_io(call),
            // No request is ever under way.
            Sysno::io_cancel => Err(Errno::EINVAL.into()),
            _ if let Some(errno) = policy::refusal_of(name) => self.refuse(name.name(), errno),
            _ => Err(unsupported(format!("the system call {name}"))),
        }
    }

    /// When a wait ends. Its time is relative, or else a reading of this clock.
    pub(super) fn deadline(&self, time_ns: Option<u64>, clock: Option<i32>) -> u64 {
        let until_ns = match (time_ns, clock) {
            (None, _) => NEVER,
            (Some(ns), None) => self.now_ns.saturating_add(ns),
            (Some(ns), Some(clock)) => ns.saturating_sub(self.clock_base_ns(clock)),
        };
        until_ns.saturating_add(SLACK_NS)
    }

    /// Asks the kernel without blocking, and again after the next exit if no child has ended.
    fn wait_for_child(&mut self, call: &Call, name: Sysno) -> CallResult {
        let (id, no_hang, is_waitid) = (call.thread, libc::WNOHANG as u64, name == Sysno::waitid);
        let [_, _, c, d, e, _] = call.arguments;
        let (options, usage) = if is_waitid { (d, e) } else { (c, d) };
        if options & no_hang != 0 && usage == 0 {
            return Ok(Handled::NATIVELY);
        }
        let result = self.execute_changed(id, |it| match is_waitid {
            true => sys::Registers { r10: options | no_hang, ..it },
            false => sys::Registers { rdx: options | no_hang, ..it },
        })?;
        // `waitid` returns 0 in any case, and puts a signal's number first if a child has ended.
        let has_ended = result != Some(0) || is_waitid && call.memory.word32(c) != Ok(0);
        if has_ended || options & no_hang != 0 {
            let _ = call.memory.write(usage, &[0; size_of::<libc::rusage>()]);
            return Ok(Handled::NATIVELY);
        }
        Ok(Handled::Later(Wait { on: Awaited::ChildExit, until_ns: NEVER }, Next::RepeatWait))
    }
}

/// The registers with which a thread that stands in a system call skips it, and makes it again.
pub(super) fn rewound(registers: &sys::Registers) -> sys::Registers {
    const SYSCALL_BYTES: u64 = 2;
    let (rip, rax) = (registers.rip - SYSCALL_BYTES, registers.orig_rax);
    sys::Registers { rip, rax, orig_rax: u64::MAX, ..*registers }
}

fn sleep(until_ns: u64) -> Handled {
    Handled::Later(Wait { on: Awaited::Time, until_ns }, Next::Return(0))
}
