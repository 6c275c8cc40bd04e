//! Clocks of its own for every node: offset, rate and strobe, from its first instruction on.
//!
//! Programs ask for the time in a library that the kernel maps into every process (vdso(7)). Each
//! process may have its own copy of it, and whoever may trace a process may change that copy. Here
//! it is led to a few instructions of ours, which ask the kernel and add what the fault wants.
//!
//! ```text
//!   program --clock_gettime--> vDSO --jump--> ours: true time + ahead(true time - when it was set)
//!      |                                        ^
//!      |                                        '-- settings, from outside
//!      '--system call--> kernel --asks--> warden: the same, for who asks the kernel by himself
//!                                           '---- sets the clocks of every program that is started
//!
//!   settings   what a clock shows (pure)          memory   a process's copy, and what is changed
//!   image      the library as a file (pure)       family   the processes of a node
//!   filter     which system calls are told (pure) warden   who is told of them
//!   syncs      `sync` and `syncfs`, for disks     handover a warden for a container
//! ```
//!
//! The monotonic clocks and the wall clocks can go wrong alike, as with a bad oscillator, or the
//! wall clocks alone, as when they are set. Monotonic clocks never go back: where they would, they
//! stand still until the true time has caught up. The clocks of the machine and of other processes
//! are not touched, and what is changed dies with the process. A process whose clocks are true
//! again runs the kernel's instructions again.
//!
//! When a fault ends, a wall clock is put right at once. A monotonic clock goes on from its reading
//! at the true rate, so it may stay ahead or behind until the node is started again. That is
//! harmless only if waits follow it. Where they cannot, the monotonic clocks are left alone.
//!
//! Limits: x86-64 and arm64. Who reads the processor's counter by himself sees the true time, as do
//! time stamps of files. [`deadlines`] says which waits until an absolute time follow the node's
//! clocks.

mod deadlines;
mod family;
mod filter;
mod handover;
mod image;
mod memory;
mod settings;
mod syncs;
mod sys;
#[cfg(test)]
mod tests;
mod unnamed_files;
mod warden;

pub(crate) use unnamed_files::UNNAMED_PREFIX;

pub use deadlines::untranslated_waits;
pub(crate) use family::{open_family, open_process, thread_directory};
pub use handover::{accept_calls, note_container_command, report_calls, report_calls_later};
pub(crate) use syncs::SyncTarget;
pub use syncs::may_have_missed_syncs;
pub(crate) use warden::follow;

use family::{Process, StoppedFamily};
use memory::{Both, Layout, Memory};
use nix::libc;
use parking_lot::{Mutex, MutexGuard};
use settings::Settings;
use std::io;
use std::process::Command;
use std::sync::Arc;
use targets_core::environment::Clock;
use targets_core::node_clock::NodeClock;

/// The settings that keep the clock code of a process from being changed.
pub(crate) const ADVICE: &str = "check that the kernel parameter proc_mem.force_override is \
                                 `always`, and that the sysctl kernel.yama.ptrace_scope is 0 or 1";

/// The entry of [`untranslated_waits`] for whole nodes.
pub const UNFILTERED_CONTAINERS: &str = "containers without a seccomp filter";

/// Why clocks cannot be set on this machine.
pub fn missing() -> Option<String> {
    Layout::new().err()
}

/// Adds [`ADVICE`] to the errors that those settings cause.
fn with_advice(error: io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(libc::EIO | libc::EACCES | libc::EPERM) => {
            io::Error::new(error.kind(), format!("{error}; {ADVICE}"))
        }
        _ => error,
    }
}

/// Starts a program whose wall clock is an hour ahead, and sees that it is.
pub(crate) fn attempt() -> io::Result<()> {
    let clocks = Arc::new(NodeClocks::default());
    clocks.set(Which::Wall, &Clock { offset_ms: 3_600_000, ..Clock::default() }, None)?;
    let mut command = Command::new("true");
    follow(&mut command, Some(Arc::clone(&clocks)), None)?;
    match command.status() {
        // Where there are no programs, there is nothing to be tried.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        status => status?,
    };
    let is_bent = clocks.state().followed > 0;
    if is_bent { Ok(()) } else { Err(io::Error::from_raw_os_error(libc::EPERM)) }
}

/// Starts this program as a process that does nothing, and sets its wall clock from outside.
pub fn try_out() -> Result<(), String> {
    missing().map_or(Ok(()), Err)?;
    let failed = |error: io::Error| format!("cannot set the clock of a process: {error}");
    let program = std::env::current_exe().map_err(failed)?;
    let mut process = Command::new(program).arg("sandbox").spawn().map_err(failed)?;
    let (clocks, pid) = (NodeClocks::default(), process.id().cast_signed());
    clocks.begin();
    let ahead = Clock { offset_ms: 3_600_000, ..Clock::default() };
    let set = clocks.set(Which::Wall, &ahead, Some(pid)).map_err(failed);
    let seen_ns = clocks.ahead_ns(Which::Wall, pid);
    // It is our child, so it can be killed and waited for.
    let _ = process.kill().and_then(|()| process.wait());
    set?;
    match seen_ns {
        Some(1_000_000_000..) => Ok(()),
        _ => Err("the clock of a process was set, but it still reports the real time".to_owned()),
    }
}

/// The clocks of one node, over all its processes.
#[derive(Debug, Default)]
pub struct NodeClocks(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// What is asked of all clocks, and of the wall clocks beside that.
    asked: [Clock; 2],
    monotonic: NodeClock,
    wall: NodeClock,
    /// When they were set, on the monotonic clock.
    set_at_ns: u64,
    /// How often somebody has asked the kernel for the time by himself while a fault held.
    asked_kernel: u64,
    /// How many programs were given these clocks as they began.
    followed: u64,
    /// A kind of call whose absolute deadline the kernel has measured by the true clock.
    untranslated: Option<&'static str>,
    /// Whether the calls of any start have reached a warden.
    has_warden: bool,
    /// A call with which any start may have waited by a monotonic clock, and that the warden cannot
    /// translate.
    true_monotonic_wait: Option<&'static str>,
    /// Whether the current fault includes the monotonic clocks.
    skews_monotonic: bool,
    /// How far the monotonic clocks were left ahead instead of standing still.
    kept_ahead_ns: i64,
    /// Why a program of the node does not have these clocks.
    lost: Option<String>,
}

/// Which clocks are meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Which {
    /// The monotonic clocks, and what is asked of all clocks.
    All,
    /// The wall clocks, and what is asked of them alone.
    Wall,
}

impl NodeClocks {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    /// Lets clocks go like this from now on, in this process and in all that come from it.
    pub fn set(&self, which: Which, clock: &Clock, pid: Option<i32>) -> io::Result<()> {
        let mut state = self.state();
        if state.asked[Which::All as usize] == Clock::default() {
            state.choose_clocks();
        }
        state.asked[which as usize] = *clock;
        let set_before_ns = state.set_at_ns;
        let applied = pid.map_or(Ok(()), |pid| state.apply_to_family(pid));
        if state.set_at_ns == set_before_ns {
            state.set_now();
        }
        applied.map_err(with_advice)
    }

    /// The node is about to be started: what was made of its clocks is over, what is asked is not.
    pub fn begin(&self) {
        let mut state = self.state();
        let State { asked, has_warden, true_monotonic_wait, skews_monotonic, .. } = *state;
        *state =
            State { asked, has_warden, true_monotonic_wait, skews_monotonic, ..State::default() };
        state.set_now();
    }

    /// Gives a process that was started without [`follow`] the clocks of the node.
    pub fn apply(&self, pid: i32) -> io::Result<()> {
        let mut state = self.state();
        if state.clocks().is_none() {
            Ok(())
        } else {
            state.apply_to_family(pid).map_err(with_advice)
        }
    }

    /// How far the clocks of a process are ahead now, or want to be, as its own memory says;
    /// nothing if nobody can see it, or if a program of the node sees other clocks.
    pub fn ahead_ns(&self, which: Which, pid: i32) -> Option<i64> {
        let (which, kept_ahead_ns) = match (which, &*self.state()) {
            (_, State { lost: Some(_), .. }) => return None,
            (Which::All, state) if state.skews_monotonic => (Which::All, state.kept_ahead_ns),
            _ => (Which::Wall, 0),
        };
        let layout = Layout::new().ok()?;
        let clocks = Memory::of(&Process::new(pid).ok()?.folder, &layout).ok()?.settings().ok()?;
        let now_ns = sys::now_ns([sys::MONOTONIC, sys::WALL][which as usize]);
        Some(
            clocks.map_or(0, |clocks| clocks[which as usize].wants_ahead_ns(now_ns))
                - kept_ahead_ns,
        )
    }

    /// Calls `freeze` when no thread of the node waits for the warden. The kernel cannot freeze
    /// such a thread, but it can freeze a stopped one, and the warden gives way to a stop.
    pub fn without_held_waits<T>(&self, pid: i32, freeze: impl FnOnce() -> T) -> T {
        if self.state().clocks().is_none() {
            return freeze();
        }
        // If the processes cannot be stopped, `freeze` reports whether that matters.
        let family = Process::new(pid).and_then(|node| node.family()).unwrap_or_default();
        let _stopped =
            StoppedFamily(family.iter().filter_map(|it| it.stop_outside_of(&[]).ok()?).collect());
        family.iter().for_each(Process::wait_until_stopped);
        freeze()
    }

    /// To be called after a container's clocks were set: its filter may have been refused.
    pub fn note_missing_warden(&self) {
        if !self.state().has_warden {
            deadlines::note_untranslated(UNFILTERED_CONTAINERS);
        }
    }

    /// What there is to be said about how the node reads its clocks.
    pub fn remark(&self) -> Option<String> {
        let state = self.state();
        let asked = state.asked_kernel;
        let by_call = || format!("it read the time with direct system calls {asked} times");
        let by_true_clock = |call| format!("its deadlines in {call} follow the real clock");
        let untranslated = state.untranslated.map(by_true_clock);
        let is_wall_only = !state.skews_monotonic && state.asked[0] != Clock::default();
        let wall_only = is_wall_only.then(|| "wall clock only".to_owned());
        state.lost.clone().or(wall_only).or(untranslated).or_else(|| (asked > 0).then(by_call))
    }
}

impl State {
    /// Decides whether the next fault includes the monotonic clocks.
    fn choose_clocks(&mut self) {
        self.skews_monotonic = self.has_warden && self.true_monotonic_wait.is_none();
    }

    /// The node may have been started during a fault.
    fn add_warden(&mut self) {
        if !std::mem::replace(&mut self.has_warden, true) {
            self.choose_clocks();
            self.set_now();
        }
    }

    fn set_now(&mut self) {
        let now_ns = sys::now_ns(sys::MONOTONIC).cast_unsigned();
        let [all, wall] = &self.asked;
        let both = all.and(wall);
        let monotonic = if self.skews_monotonic { *all } else { Clock::default() };
        if let Some(call) = self.true_monotonic_wait.filter(|_| monotonic != *all) {
            deadlines::note_untranslated(call);
        }
        self.monotonic.set(&monotonic, now_ns);
        if monotonic == Clock::default() {
            self.kept_ahead_ns += self.monotonic.continue_from_reading(now_ns);
        }
        if both == Clock::default() {
            self.wall = NodeClock::default();
        }
        self.wall.set(&both, now_ns);
        self.set_at_ns = now_ns;
    }

    /// The settings of the monotonic clocks and of the wall clocks; nothing if all are true.
    fn clocks(&self) -> Option<Both> {
        let set_at_ns = self.set_at_ns.cast_signed();
        let now_ns = sys::now_ns(sys::MONOTONIC);
        // The wall clock's reading at the moment when the monotonic one was read.
        let wall_ns = sys::now_ns(sys::WALL) - (now_ns - set_at_ns);
        let ahead_ns = |clock: &NodeClock| clock.steadily_ahead_ns(self.set_at_ns);
        let monotonic = Settings::new(set_at_ns, ahead_ns(&self.monotonic), self.monotonic.asked());
        let monotonic = monotonic.monotonic(self.monotonic.read(self.set_at_ns).cast_signed());
        let wall = Settings::new(wall_ns, ahead_ns(&self.wall), self.wall.asked());
        let are_true = monotonic.is_true_from(now_ns) && wall.is_true_from(wall_ns);
        (!are_true).then_some([monotonic, wall])
    }

    /// Whether a fault asks for wrong clocks, or an earlier one has left them wrong.
    fn has_skew(&self) -> bool {
        self.asked.iter().any(|clock| *clock != Clock::default()) || self.clocks().is_some()
    }

    fn apply_to_family(&mut self, pid: i32) -> io::Result<()> {
        let layout = Layout::new().map_err(io::Error::other)?;
        let node = Process::new(pid)?;
        let family = node.family()?;
        let _stopped = self.stop_before_change(&family, &layout);
        let mut result = Ok(());
        for process in family {
            let memory = Memory::of(&process.folder, &layout);
            let applied = memory.and_then(|memory| self.apply(&process, &memory));
            // Others may end at any time.
            if process == node || !is_over(&process) {
                result = result.and(applied);
            }
        }
        result
    }

    /// Stops all processes whose clocks are about to change. The processes share one timeline, so
    /// one that kept its old rate while the others were changed would see its monotonic clock jump.
    fn stop_before_change(&self, family: &[Process], layout: &Layout) -> StoppedFamily {
        if !self.has_skew() {
            return StoppedFamily(Vec::new());
        }
        // A process that cannot be stopped here is reported when its clocks are set.
        let stop = |process: &Process| {
            let memory = Memory::of(&process.folder, layout).ok()?;
            process.stop_outside_of(&[memory.clock_code()]).ok()?
        };
        StoppedFamily(family.iter().filter_map(stop).collect())
    }

    /// Gives one process the clocks that are asked for. What is asked begins when the process is
    /// ready for it: a clock that changed its rate a moment before would jump.
    fn apply(&mut self, process: &Process, memory: &Memory<'_>) -> io::Result<()> {
        let places = memory.changed();
        match memory.is_bent()? {
            true => {
                self.set_now();
                match self.clocks() {
                    Some(clocks) => memory.set(&clocks),
                    None => process.while_still(&places, || memory.set_right()),
                }
            }
            false if self.has_skew() => process.while_still(&places, || {
                self.set_now();
                self.clocks().map_or(Ok(()), |clocks| memory.bend(&clocks))
            }),
            false => Ok(()),
        }
    }
}

/// Whether a process has ended; its parent may not have noticed.
fn is_over(process: &Process) -> bool {
    std::fs::read_to_string(process.folder.join("maps")).map_or(true, |maps| maps.is_empty())
}

/// What a clock shows to who asks the kernel; nothing for one that is left alone.
fn shown_ns(clocks: &Both, clock: i32) -> Option<i64> {
    let which = match clock {
        libc::CLOCK_MONOTONIC
        | libc::CLOCK_MONOTONIC_RAW
        | libc::CLOCK_MONOTONIC_COARSE
        | libc::CLOCK_BOOTTIME
        | libc::CLOCK_BOOTTIME_ALARM => Which::All,
        libc::CLOCK_REALTIME
        | libc::CLOCK_REALTIME_COARSE
        | libc::CLOCK_REALTIME_ALARM
        | libc::CLOCK_TAI => Which::Wall,
        _ => return None,
    };
    // A machine without a real-time clock has no alarm clocks.
    let now = nix::time::clock_gettime(clock.into()).ok()?;
    Some(clocks[which as usize].shown_ns(now.tv_sec() * 1_000_000_000 + now.tv_nsec()))
}
