//! Timer descriptors and POSIX timers, in virtual time.
//!
//! A program gets a real timer descriptor that is never armed, and the tracer sets its count of
//! expirations. The tracer keeps no copy, which would outlive `close` in an epoll set. It
//! recognizes the descriptor by a tag in its unused interval.

use super::descriptors::readiness;
use super::state::{Call, CallError, CallResult, Handled, Program, unsupported};
use super::sys;
use super::timer_table::{Target, Timer};
use crate::virtual_time::wire::MachineError;
use nix::errno::Errno;
use nix::poll::PollFlags;
use std::os::fd::OwnedFd;

impl Program {
    pub(super) fn create_timer_descriptor(&mut self, call: &Call) -> CallResult {
        if let Some(descriptor @ 0..) = self.execute_call(call.thread)? {
            self.timers.last_id += 1;
            let tag = (self.timers.last_id, call.arguments[0] as i32);
            sys::tag_timer(&self.copy(call, descriptor.cast_unsigned())?, tag)
                .map_err(MachineError::from)?;
        }
        Ok(Handled::NATIVELY)
    }

    pub(super) fn create_posix_timer(&mut self, call: &Call) -> CallResult {
        let ([clock, event, out, ..], id) = (call.arguments, self.timers.last_id + 1);
        // A `sigevent` begins with the value, the signal, how to notify, and the thread.
        let event = match event {
            0 => vec![id.cast_unsigned(), libc::SIGALRM as u64, 0],
            _ => call.memory.words(event, 3)?,
        };
        let (value, number) = (event[0], event[1] as i32);
        let target = match (event[1] >> 32) as i32 {
            libc::SIGEV_NONE => Target::Nobody,
            _ if !(1..=libc::SIGRTMAX()).contains(&number) => return Err(Errno::EINVAL.into()),
            how => Target::Signal {
                number,
                value,
                thread: (how == libc::SIGEV_THREAD_ID).then_some(event[2] as i32),
            },
        };
        if self.clock_base_ns(clock as i32) == 0 {
            return Err(unsupported("a timer of CPU time"));
        }
        call.memory.write(out, &(id as i32).to_le_bytes())?;
        self.timers.last_id = id;
        self.timers.store(id, Timer::new(call.pid, target, clock as i32));
        Ok(Handled::returns(0))
    }

    /// The timer of a call's first argument.
    fn find_timer(&self, call: &Call, is_posix: bool) -> Result<(i64, Timer), CallError> {
        let number = call.arguments[0] as i32;
        if is_posix {
            let timer = self
                .timers
                .by_id
                .get(&number.into())
                .filter(|it| it.is_posix() && it.pid == call.pid);
            return Ok((number.into(), *timer.ok_or(Errno::EINVAL)?));
        }
        let (id, clock) = sys::timer_tag(&self.copy(call, call.arguments[0])?)?;
        let disarmed = Timer::new(call.pid, Target::Descriptor(number), clock);
        Ok((id, self.timers.by_id.get(&id).copied().unwrap_or(disarmed)))
    }

    pub(super) fn delete_posix_timer(&mut self, call: &Call) -> CallResult {
        self.timers.by_id.remove(&self.find_timer(call, true)?.0);
        Ok(Handled::returns(0))
    }

    pub(super) fn timer_overruns(&self, call: &Call) -> CallResult {
        Ok(Handled::returns(self.find_timer(call, true)?.1.expirations.saturating_sub(1)))
    }

    /// Writes its interval and its remaining time to this address.
    pub(super) fn get_timer(&self, call: &Call, is_posix: bool, address: u64) -> CallResult {
        let (_, timer) = self.find_timer(call, is_posix)?;
        let left_ns = self.due_ns(&timer).map_or(0, |ns| ns.saturating_sub(self.now_ns).max(1));
        call.memory.write_interval(address, (left_ns, timer.interval_ns), 1)?;
        Ok(Handled::returns(0))
    }

    pub(super) fn set_timer(&mut self, call: &Call, is_posix: bool) -> CallResult {
        let ([descriptor, flags, new, old, ..], (id, timer)) =
            (call.arguments, self.find_timer(call, is_posix)?);
        let interval_ns = call.memory.time_ns(new, 1)?.ok_or(Errno::EFAULT)?;
        let due = match call.memory.time_ns(new + 16, 1)?.unwrap_or(0) {
            0 => None,
            ns if flags as i32 & libc::TIMER_ABSTIME != 0 => Some((timer.clock, ns)),
            ns => Some((
                libc::CLOCK_MONOTONIC,
                self.clock_ns(libc::CLOCK_MONOTONIC).saturating_add(ns),
            )),
        };
        let result = self.get_timer(call, is_posix, old)?;
        if !is_posix {
            // This also discards the unread expirations.
            sys::tag_timer(&self.copy(call, descriptor)?, (id, timer.clock))?;
            if flags as i32 & libc::TFD_TIMER_CANCEL_ON_SET != 0 {
                self.note_refusal("TFD_TIMER_CANCEL_ON_SET");
            }
        }
        self.timers.store(id, Timer { due, interval_ns, expirations: 0, ..timer });
        self.expire_timers()?;
        Ok(result)
    }

    fn due_ns(&self, timer: &Timer) -> Option<u64> {
        timer.due.map(|(clock, ns)| ns.saturating_sub(self.clock_base_ns(clock)))
    }

    pub(super) fn next_timer_ns(&self) -> Option<u64> {
        self.timers.by_id.values().filter_map(|it| self.due_ns(it)).min()
    }

    pub(super) fn expire_timers(&mut self) -> Result<(), MachineError> {
        let is_due = |(id, timer): (&i64, &Timer)| {
            let (clock, due_ns) = timer.due?;
            Some((*id, *timer, self.clock_ns(clock).checked_sub(due_ns)?))
        };
        for (id, mut timer, late_ns) in Vec::from_iter(self.timers.by_id.iter().filter_map(is_due))
        {
            let count = 1 + late_ns.checked_div(timer.interval_ns).unwrap_or(0);
            let periodic = timer.due.filter(|_| timer.interval_ns > 0);
            timer.due = periodic.map(|(clock, ns)| {
                (clock, ns.saturating_add(count.saturating_mul(timer.interval_ns)))
            });
            match timer.target {
                Target::Descriptor(number) => {
                    self.add_expirations((id, number), &mut timer, count)?;
                }
                Target::Signal { number, value, thread } => {
                    // As in Linux, a timer has at most one signal pending.
                    let is_pending =
                        super::signals::Signals::of(thread.unwrap_or(timer.pid)).is_pending(number);
                    if is_pending && timer.expirations > 0 {
                        timer.expirations += count;
                        self.note_refusal("si_overrun of a timer's signal");
                    } else {
                        timer.expirations = count;
                        sys::send_timer_signal((timer.pid, thread), number, id as i32, value);
                        self.may_have_signals = true;
                    }
                }
                Target::Nobody => {}
            }
            self.timers.store(id, timer);
        }
        if self.may_have_signals { self.settle() } else { Ok(()) }
    }

    fn add_expirations(
        &self,
        (id, number): (i64, i32),
        timer: &mut Timer,
        count: u64,
    ) -> Result<(), MachineError> {
        let Some((pid, number, copy)) = self.find_descriptor(id, (timer.pid, number)) else {
            timer.due = None;
            return Ok(());
        };
        let polled = [(copy, PollFlags::POLLIN)];
        let unread = if readiness(polled.iter())?[0].is_empty() { 0 } else { timer.expirations };
        (timer.pid, timer.target, timer.expirations) =
            (pid, Target::Descriptor(number), unread + count);
        sys::set_expirations(&polled[0].0, timer.expirations)
            .map_err(MachineError::refused("virtual timers (CONFIG_CHECKPOINT_RESTORE)"))
    }

    /// It may have been duplicated or inherited, and closed where it was last seen.
    fn find_descriptor(&self, id: i64, last_seen: (i32, i32)) -> Option<(i32, i32, OwnedFd)> {
        let all = self.processes.keys().flat_map(|pid| {
            let entries =
                std::fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
            entries.filter_map(|it| Some((*pid, it.file_name().to_str()?.parse().ok()?)))
        });
        [last_seen].into_iter().chain(all).find_map(|(pid, number)| {
            let copy = sys::copy_descriptor(self.processes.get(&pid)?, number).ok()?;
            (sys::timer_tag(&copy).ok()?.0 == id).then_some((pid, number, copy))
        })
    }
}
