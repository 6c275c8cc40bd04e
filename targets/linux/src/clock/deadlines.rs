//! Waits until an absolute time, measured by the node's clocks.
//!
//! A program computes a deadline from the clock that it is shown, and the kernel would compare it
//! with the true clock. The arguments of a system call cannot be changed from outside, so the
//! warden carries such calls out itself:
//!
//! | call | what the warden does |
//! |---|---|
//! | `clock_nanosleep` | answers when the node's clock shows the deadline |
//! | `futex` with `FUTEX_WAIT_BITSET` | the same, or earlier when the futex word changes |
//! | `timerfd_settime` | sets the timer to the true time at which the clock shows the deadline |
//!
//! A thread that waits for the warden takes no signals, so the warden looks for pending ones.

use super::family::Process;
use super::filter::SYS_TIME;
use super::memory::Both;
use super::settings::Settings;
use super::sys::calls::{self, Call};
use super::sys::{self, timers};
use nix::libc;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::time::{Duration, Instant};

const SECOND_NS: i64 = 1_000_000_000;

/// A deadline that is this far away by both clocks is left to the kernel.
const FAR_NS: i64 = 24 * 3600 * SECOND_NS;

/// A futex word is read more often in a young wait, since most waits are short.
const FUTEX_POLL_MIN: Duration = Duration::from_micros(50);
const FUTEX_POLL_MAX: Duration = Duration::from_millis(2);

/// A `FUTEX_WAKE` that leaves the word as it was goes unseen, so a wait ends after this long with a
/// spurious wake-up, which futex(2) allows.
const FUTEX_WAIT_MAX: Duration = Duration::from_millis(250);

const SIGNAL_POLL: Duration = Duration::from_millis(25);

/// Makes the kernel repeat the call after a stop. A thread without a pending signal would see it.
const ERESTARTNOHAND: i64 = 514;

const PRIORITY_INHERITING_FUTEX: &str = "a priority-inheriting futex";

/// What the warden answers: a result, or nothing to let the kernel carry the call out.
type Answer = Option<i64>;

/// A call whose deadline the kernel measures by the true clock.
#[derive(Debug)]
pub(super) struct Untranslated(pub(super) &'static str);

/// A process controls one run.
static UNTRANSLATED: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());

pub(super) fn note_untranslated(calls: &'static str) {
    UNTRANSLATED.lock().insert(calls);
}

/// The calls or the nodes whose deadlines have followed the true clock during a clock fault.
pub fn untranslated_waits() -> BTreeSet<&'static str> {
    UNTRANSLATED.lock().clone()
}

/// The calls that wait for the warden.
#[derive(Default)]
pub(super) struct Waits(Vec<Wait>);

struct Wait {
    call: Call,
    clock: i32,
    deadline_ns: i64,
    since: Instant,
    signals_seen_at: Instant,
    had_process_signal: bool,
    thread: Option<Process>,
}

/// Whether a call that the filter picked is one for [`Waits::begin`].
pub(super) fn has_deadline(call: &Call) -> bool {
    let readings = [
        libc::SYS_clock_gettime,
        libc::SYS_gettimeofday,
        SYS_TIME,
        libc::SYS_adjtimex,
        libc::SYS_clock_adjtime,
        libc::SYS_times,
        libc::SYS_sysinfo,
    ];
    !readings.contains(&call.number)
}

/// The name of a call whose deadline cannot be translated, if it may be on a monotonic clock.
pub(super) fn true_monotonic_wait(call: &Call) -> Option<&'static str> {
    let [_, operation, _, _, clock, _] = call.arguments.map(|it| it as i32);
    let is_on_wall_clock = operation & libc::FUTEX_CLOCK_REALTIME != 0;
    let may_be_monotonic = matches!(
        operation & libc::FUTEX_CMD_MASK,
        libc::FUTEX_LOCK_PI2 | libc::FUTEX_WAIT_REQUEUE_PI
    );
    match call.number {
        libc::SYS_futex if may_be_monotonic && !is_on_wall_clock => Some(PRIORITY_INHERITING_FUTEX),
        libc::SYS_futex_waitv if clock == libc::CLOCK_MONOTONIC => Some("futex_waitv"),
        libc::SYS_timer_settime => Some("timer_settime"),
        _ => None,
    }
}

impl Waits {
    /// Answers a call with an absolute deadline, or keeps it for [`Self::advance`].
    pub(super) fn begin(
        &mut self,
        listener: BorrowedFd<'_>,
        call: Call,
        clocks: Option<&Both>,
    ) -> Result<(), Untranslated> {
        let answer = clocks.map_or(Ok(Some(None)), |clocks| self.take(listener, call, clocks));
        match answer {
            Ok(None) => {}
            Ok(Some(answer)) => calls::answer(listener, &call, answer),
            Err(_) => calls::answer(listener, &call, None),
        }
        answer.map(drop)
    }

    /// The answer, unless the call has to wait.
    fn take(
        &mut self,
        listener: BorrowedFd<'_>,
        call: Call,
        clocks: &Both,
    ) -> Result<Option<Answer>, Untranslated> {
        let [first, second, third, fourth, ..] = call.arguments;
        let operation = second as i32;
        let (name, clock, address) = match call.number {
            libc::SYS_clock_nanosleep => ("clock_nanosleep", first as i32, third),
            libc::SYS_futex if operation & libc::FUTEX_CMD_MASK == libc::FUTEX_WAIT_BITSET => {
                let is_wall = operation & libc::FUTEX_CLOCK_REALTIME != 0;
                (
                    "futex",
                    if is_wall { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC },
                    fourth,
                )
            }
            libc::SYS_timerfd_settime => return set_timer(listener, &call, clocks).map(Some),
            libc::SYS_futex => return Err(Untranslated(PRIORITY_INHERITING_FUTEX)),
            libc::SYS_timer_settime => return Err(Untranslated("timer_settime")),
            libc::SYS_futex_waitv => return Err(Untranslated("futex_waitv")),
            _ => return Err(Untranslated("a POSIX message queue")),
        };
        let Some(settings) = skewed(clocks, clock) else { return Ok(Some(None)) };
        let time = timers::read(call.thread, address).ok_or(Untranslated(name))?;
        let Some(deadline_ns) = near_deadline(time, settings, clock) else { return Ok(Some(None)) };
        let now = Instant::now();
        let (since, signals_seen_at, had_process_signal, thread) = (now, now, false, None);
        let wait =
            Wait { call, clock, deadline_ns, since, signals_seen_at, had_process_signal, thread };
        if wait.futex_has_changed() {
            return Ok(Some(Some(-i64::from(libc::EAGAIN))));
        }
        self.0.push(wait);
        Ok(None)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Answers the calls whose wait is over, and says when to look again.
    pub(super) fn advance(
        &mut self,
        listener: BorrowedFd<'_>,
        clocks: Option<&Both>,
    ) -> Option<Duration> {
        let mut next: Option<Duration> = None;
        self.0.retain_mut(|wait| match wait.remaining(listener, clocks) {
            Ok(pause) => {
                next = Some(next.map_or(pause, |next| next.min(pause)));
                true
            }
            Err(answer) => {
                calls::answer(listener, &wait.call, answer);
                false
            }
        });
        next
    }
}

impl Wait {
    fn is_futex(&self) -> bool {
        self.call.number == libc::SYS_futex
    }

    fn futex_has_changed(&self) -> bool {
        let [address, _, expected, ..] = self.call.arguments;
        let word = || timers::read(self.call.thread, address).map(u32::from_ne_bytes);
        self.is_futex() && word() != Some(expected as u32)
    }

    /// How long nothing needs to be looked at, or the answer that ends the wait.
    fn remaining(
        &mut self,
        listener: BorrowedFd<'_>,
        clocks: Option<&Both>,
    ) -> Result<Duration, Answer> {
        let settings = clocks.and_then(|clocks| skewed(clocks, self.clock)).ok_or(None)?;
        if self.futex_has_changed() {
            return Err(Some(0));
        }
        let now_ns = sys::now_ns(self.clock.into());
        if settings.shown_ns(now_ns) >= self.deadline_ns {
            return Err(Some(if self.is_futex() { -i64::from(libc::ETIMEDOUT) } else { 0 }));
        }
        if self.signals_seen_at.elapsed() >= SIGNAL_POLL {
            self.signals_seen_at = Instant::now();
            if !calls::still_waits(listener, &self.call) {
                return Err(None);
            }
            self.interruption().map_or(Ok(()), |error| Err(Some(-error)))?;
        }
        let age = self.since.elapsed();
        match self.is_futex() {
            true if age >= FUTEX_WAIT_MAX => Err(Some(0)),
            true => Ok((age / 8).clamp(FUTEX_POLL_MIN, FUTEX_POLL_MAX)),
            false => {
                let left_ns = settings.reaches_at_ns(self.deadline_ns, now_ns) - now_ns;
                Ok(Duration::from_nanos(left_ns.unsigned_abs()).min(SIGNAL_POLL))
            }
        }
    }

    /// The error with which a signal ends the wait, if one is pending.
    fn interruption(&mut self) -> Option<i64> {
        if self.thread.is_none() {
            let thread = self.call.thread;
            self.thread = Process::new(thread).or_else(|_| Process::of_thread(thread)).ok();
        }
        let signals = self.thread.as_ref()?.signals()?;
        if signals.is_stopping {
            return Some(ERESTARTNOHAND);
        }
        // The kernel prefers the main thread. A signal that stays pending was meant for a thread
        // that waits here.
        let stays = std::mem::replace(&mut self.had_process_signal, signals.for_process);
        let is_for_it = signals.for_thread || (signals.for_process && (signals.is_main || stays));
        is_for_it.then_some(libc::EINTR.into())
    }
}

/// The settings of a clock, unless it shows the true time.
fn skewed(clocks: &Both, clock: i32) -> Option<&Settings> {
    let settings = match clock {
        libc::CLOCK_MONOTONIC | libc::CLOCK_BOOTTIME => &clocks[0],
        libc::CLOCK_REALTIME | libc::CLOCK_TAI => &clocks[1],
        _ => return None,
    };
    (!settings.is_true_from(sys::now_ns(clock.into()))).then_some(settings)
}

/// A `timespec` in nanoseconds, unless it is invalid or far away.
fn near_deadline(time: [u8; 16], settings: &Settings, clock: i32) -> Option<i64> {
    let [seconds, nanoseconds] = words(time);
    let is_valid = seconds >= 0 && (0..SECOND_NS).contains(&nanoseconds);
    let deadline_ns = seconds.checked_mul(SECOND_NS)?.checked_add(nanoseconds)?;
    let now_ns = sys::now_ns(clock.into());
    (is_valid && deadline_ns - now_ns.max(settings.shown_ns(now_ns)) < FAR_NS)
        .then_some(deadline_ns)
}

fn words(time: [u8; 16]) -> [i64; 2] {
    [0, 8].map(|at| i64::from_ne_bytes(std::array::from_fn(|byte| time[at + byte])))
}

/// Sets a timer through a copy of its descriptor.
fn set_timer(listener: BorrowedFd<'_>, call: &Call, clocks: &Both) -> Result<Answer, Untranslated> {
    let failed = || Untranslated("timerfd_settime");
    let [descriptor, flags, new, old, ..] = call.arguments;
    let thread = Process::new(call.thread).or_else(|_| Process::of_thread(call.thread));
    let process = thread.and_then(|thread| thread.open_group()).map_err(|_| failed())?;
    let timer = timers::copy_descriptor(&process, descriptor as i32).map_err(|_| failed())?;
    let info = std::fs::read_to_string(format!("/proc/self/fdinfo/{}", timer.as_raw_fd()));
    let info = info.map_err(|_| failed())?;
    let clock = info.lines().find_map(|line| line.strip_prefix("clockid:")?.trim().parse().ok());
    let Some((clock, settings)) = clock.and_then(|clock| Some((clock, skewed(clocks, clock)?)))
    else {
        return Ok(None);
    };
    let interval = timers::read(call.thread, new).ok_or_else(failed)?;
    let value = timers::read(call.thread, new.wrapping_add(16)).ok_or_else(failed)?;
    // Zero disarms the timer.
    let deadline_ns = near_deadline(value, settings, clock).filter(|deadline| *deadline > 0);
    let Some(deadline_ns) = deadline_ns.filter(|_| calls::still_waits(listener, call)) else {
        return Ok(None);
    };
    let true_ns = settings.reaches_at_ns(deadline_ns, sys::now_ns(clock.into()));
    let new = [words(interval), [true_ns / SECOND_NS, true_ns % SECOND_NS]];
    Ok(Some(match timers::set(&timer, flags as i32, new) {
        Ok(before) if old == 0 || timers::write(call.thread, old, &before) => 0,
        Ok(_) => -i64::from(libc::EFAULT),
        Err(errno) => -i64::from(errno as i32),
    }))
}
