//! The thread that is told when a node starts a program, asks the kernel for the time by itself,
//! waits until an absolute time, syncs a whole file system, or opens an unnamed file.
//!
//! ```text
//!   node   exec ---> a new program: the C library, or whatever it has instead, sets up its thread
//!                        | the kernel waits for an answer
//!                        | set the program's clocks, let it go on
//!          runs, and may ask for the time now
//! ```
//!
//! Every program makes one of the [`STARTUP_CALLS`], long before it could ask for the time. One
//! that never does has its clocks when they are set next.
//!
//! One warden goes with each start of a node, and hears all processes that come from it. It ends
//! with the last of them. Should it end before, with this program, the nodes end too.

use super::deadlines::{Untranslated, Waits, has_deadline, note_untranslated, true_monotonic_wait};
use super::family::Process;
use super::filter::{STARTUP_CALLS, SYS_OPEN, filter};
use super::memory::{Both, Layout, Memory};
use super::syncs::{self, SyncTarget};
use super::sys::calls::{self, Call};
use super::sys::{MONOTONIC, now_ns, read_sysinfo, read_ticks, read_timex, timers};
use super::{NodeClocks, Which, shown_ns, with_advice};
use crate::process_stat::ProcessStat;
use crate::sys::between_fork_and_exec;
use nix::libc;
use nix::poll::{PollFd, PollFlags, ppoll};
use std::fs::OpenOptions;
use std::io;
use std::mem::offset_of;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::process::Command;
use std::sync::{Arc, LazyLock};
use targets_core::threads;

/// The unit of times(2).
const TICK_NS: i64 = 10_000_000;

/// What times(2) gave when the monotonic clock was at zero. It is rounded up, so that the first
/// answer of a fault is not behind the kernel's last one.
static TICKS_AT_ZERO: LazyLock<i64> =
    LazyLock::new(|| read_ticks() + 1 - now_ns(MONOTONIC) / TICK_NS);

/// Gives whatever this command starts these clocks from its first instruction on, and lets its
/// `sync` and `syncfs` reach this disk.
pub(crate) fn follow(
    command: &mut Command,
    clocks: Option<Arc<NodeClocks>>,
    disk: Option<SyncTarget>,
) -> io::Result<()> {
    let has_clocks = clocks.is_some();
    if !has_clocks && disk.is_none() {
        return Ok(());
    }
    let (ours, theirs) = UnixStream::pair()?;
    let filter = filter(has_clocks, disk.is_some());
    between_fork_and_exec(command, move || match calls::install(&filter, &theirs, || true) {
        // Few programs make these calls, so a disk does without them.
        Err(_) if !has_clocks => Ok(()),
        installed => installed,
    });
    threads::try_spawn("warden", move || _ = serve(&ours, clocks, Vec::from_iter(disk)))
}

/// Receives a listener, and answers its calls until no process is left. Returns false if the stream
/// has ended without one.
pub(super) fn serve(
    stream: &UnixStream,
    clocks: Option<Arc<NodeClocks>>,
    disks: Vec<SyncTarget>,
) -> bool {
    match calls::receive_descriptor(stream) {
        Ok(Some(listener)) => {
            // The filter knows the calls of no other architecture.
            if !cfg!(any(target_arch = "x86_64", target_arch = "aarch64")) {
                syncs::note_missed();
            }
            let clocks = clocks.unwrap_or_default();
            clocks.state().add_warden();
            Warden { clocks, disks, listener: listener.into() }.watch();
            return true;
        }
        _ if disks.is_empty() => {}
        _ => syncs::note_missed(),
    }
    false
}

struct Warden {
    clocks: Arc<NodeClocks>,
    disks: Vec<SyncTarget>,
    listener: Arc<OwnedFd>,
}

impl Warden {
    fn watch(&self) {
        let mut waits = Waits::default();
        loop {
            let clocks = if waits.is_empty() { None } else { self.clocks.state().clocks() };
            let pause = waits.advance(self.listener(), clocks.as_ref());
            let mut polled = [PollFd::new(self.listener.as_fd(), PollFlags::POLLIN)];
            let found = ppoll(&mut polled, pause.map(Into::into), None);
            if !matches!(found, Ok(1..)) {
                continue;
            }
            let events = polled[0].revents().unwrap_or(PollFlags::empty());
            if !events.contains(PollFlags::POLLIN) {
                // Nobody is left who could call.
                return;
            }
            match calls::next(self.listener()) {
                Ok(Some(call)) if STARTUP_CALLS.contains(&call.number) => {
                    self.begin(&call);
                    calls::answer(self.listener(), &call, None);
                }
                Ok(Some(call)) if matches!(call.number, libc::SYS_sync | libc::SYS_syncfs) => {
                    self.sync(call);
                }
                Ok(Some(call)) if matches!(call.number, SYS_OPEN | libc::SYS_openat) => {
                    self.open_unnamed(call);
                }
                Ok(Some(call)) if has_deadline(&call) => {
                    if let Some(name) = true_monotonic_wait(&call) {
                        self.clocks.state().true_monotonic_wait = Some(name);
                    }
                    let clocks = self.clocks.state().clocks();
                    let begun = waits.begin(self.listener(), call, clocks.as_ref());
                    if let Err(Untranslated(name)) = begun {
                        self.clocks.state().untranslated = Some(name);
                        note_untranslated(name);
                    }
                }
                Ok(Some(call)) if matches!(call.number, libc::SYS_times | libc::SYS_sysinfo) => {
                    calls::answer(self.listener(), &call, self.tell_uptime(&call));
                }
                Ok(Some(call)) => calls::answer(self.listener(), &call, self.tell_time(&call)),
                Ok(None) => {}
                Err(_) => return,
            }
        }
    }

    fn listener(&self) -> BorrowedFd<'_> {
        self.listener.as_fd()
    }

    /// On another thread, so that a slow disk does not stop the node's clocks.
    fn sync(&self, call: Call) {
        let (listener, disks) = (Arc::clone(&self.listener), self.disks.clone());
        if threads::try_spawn("sync", move || syncs::perform(listener.as_fd(), &call, &disks))
            .is_err()
        {
            syncs::perform(self.listener(), &call, &self.disks);
        }
    }

    fn open_unnamed(&self, call: Call) {
        let perform = || super::unnamed_files::perform(self.listener(), &call, &self.disks);
        std::thread::scope(|scope| {
            if std::thread::Builder::new().spawn_scoped(scope, perform).is_err() {
                calls::answer(self.listener(), &call, None);
            }
        });
    }

    /// Sets the clocks of a program that has just begun. Its only thread waits for us.
    fn begin(&self, call: &Call) {
        // Running programs make this call too, and their other threads may be in the clock code.
        if call.number == libc::SYS_sched_getaffinity && !is_only_thread(call.thread) {
            return;
        }
        let mut state = self.clocks.state();
        let applied = Layout::new().map_err(io::Error::other).and_then(|layout| {
            let memory = Memory::of(&Process::new(call.thread)?.folder, &layout)?;
            state.clocks().map_or(Ok(()), |clocks| memory.bend(&clocks))
        });
        match applied {
            Ok(()) => state.followed += 1,
            // Older Go runtimes make the call in each new thread, and a program may be killed here.
            Err(_) if is_further_thread(call.thread) => {}
            Err(_) if !calls::still_waits(self.listener(), call) => {}
            Err(error) => {
                let error = with_advice(error);
                let reason = format!("one of its child programs sees the real time: {error}");
                state.lost.get_or_insert(reason);
            }
        }
    }

    /// Answers who asks the kernel for the time by himself; nothing if the kernel may do that.
    fn tell_time(&self, call: &Call) -> Option<i64> {
        let clocks = {
            let mut state = self.clocks.state();
            let clocks = state.clocks()?;
            state.asked_kernel += 1;
            clocks
        };
        let [first, second, ..] = call.arguments;
        let (clock, place, unit_ns) = match call.number {
            libc::SYS_clock_gettime => (first as i32, second, 1),
            libc::SYS_gettimeofday => (libc::CLOCK_REALTIME, first, 1000),
            libc::SYS_adjtimex => return self.tell_timex(call, first, &clocks),
            libc::SYS_clock_adjtime if first as i32 == libc::CLOCK_REALTIME => {
                return self.tell_timex(call, second, &clocks);
            }
            libc::SYS_clock_adjtime => return None,
            _ => (libc::CLOCK_REALTIME, first, 0),
        };
        let now_ns = shown_ns(&clocks, clock)?;
        let seconds = now_ns / 1_000_000_000;
        if unit_ns == 0 {
            // time(2) gives the seconds back, and stores them if it is told where.
            return match place {
                0 => Some(seconds),
                _ => self.store(call, place, &seconds.to_le_bytes()).map(|()| seconds),
            };
        }
        let rest = now_ns % 1_000_000_000 / unit_ns;
        let time = [seconds, rest].map(i64::to_le_bytes).concat();
        self.store(call, place, &time).map(|()| 0)
    }

    /// Answers `times` or `sysinfo`, whose times follow the monotonic clock.
    fn tell_uptime(&self, call: &Call) -> Option<i64> {
        let (clocks, place) = (self.clocks.state().clocks()?, call.arguments[0]);
        if clocks[Which::All as usize].is_true_from(now_ns(MONOTONIC)) {
            return None;
        }
        if call.number == libc::SYS_sysinfo {
            let uptime_ns = shown_ns(&clocks, libc::CLOCK_BOOTTIME)?.cast_unsigned();
            let mut info = read_sysinfo().ok()?;
            *info.first_chunk_mut()? = uptime_ns.div_ceil(1_000_000_000).to_ne_bytes();
            return self.store(call, place, &info).map(|()| 0);
        }
        if place != 0 {
            let used = ProcessStat::read(&process_of(call)?.folder)?;
            let [user, children] = used.user_ticks;
            let times = [user, used.cpu_ticks - user, children, used.children_cpu_ticks - children];
            self.store(call, place, times.map(u64::to_ne_bytes).as_flattened())?;
        }
        Some(*TICKS_AT_ZERO + shown_ns(&clocks, libc::CLOCK_MONOTONIC)? / TICK_NS)
    }

    /// Answers a call of the `adjtimex` family that only reads. Others go to the kernel.
    fn tell_timex(&self, call: &Call, place: u64, clocks: &Both) -> Option<i64> {
        let modes = timers::read(call.thread, place).map(u32::from_ne_bytes);
        let modes = modes.filter(|it| [0, libc::ADJ_OFFSET_SS_READ].contains(it))?;
        let (clock_state, mut timex) = read_timex(modes).ok()?;
        let status = i32::from_ne_bytes(*timex[offset_of!(libc::timex, status)..].first_chunk()?);
        let unit_ns = if status & libc::STA_NANO == 0 { 1000 } else { 1 };
        let now_ns = shown_ns(clocks, libc::CLOCK_REALTIME)?;
        let time = [now_ns / 1_000_000_000, now_ns % 1_000_000_000 / unit_ns]
            .map(i64::to_ne_bytes)
            .concat();
        timex[offset_of!(libc::timex, time)..][..time.len()].copy_from_slice(&time);
        self.store(call, place, &timex).map(|()| clock_state)
    }

    /// Stores an answer where the caller wants it. What cannot be stored is left to the kernel,
    /// which says what is wrong.
    fn store(&self, call: &Call, place: u64, bytes: &[u8]) -> Option<()> {
        let memory =
            OpenOptions::new().write(true).open(process_of(call)?.folder.join("mem")).ok()?;
        // Only now is it sure whose memory that is.
        if !calls::still_waits(self.listener(), call) {
            return None;
        }
        memory.write_all_at(bytes, place).ok()
    }
}

fn process_of(call: &Call) -> Option<Process> {
    Process::new(call.thread).or_else(|_| Process::of_thread(call.thread)).ok()
}

fn is_further_thread(thread: i32) -> bool {
    Process::new(thread).is_err() && Process::of_thread(thread).is_ok()
}

fn is_only_thread(thread: i32) -> bool {
    let threads = Process::new(thread).and_then(|it| std::fs::read_dir(it.folder.join("task")));
    threads.is_ok_and(|it| it.count() == 1)
}
