//! Runs one thread at a time, chosen by the seed, until all of them wait.

use super::calls::rewound;
use super::descriptors::readiness;
use super::memory::Memory;
use super::signals::{Signals, interrupted};
use super::state::{Awaited, CallError, FileProgress, Handled, NEVER, Next, Program, Wait};
use super::sys::{self, Registers};
use super::{datagrams, policy};
use crate::virtual_time::wire::{Content, MachineError, Report, Step};
use nix::unistd::{Pid, getsid};
use std::io::{ErrorKind, Write};
use syscalls::Sysno;

/// A program's clock may get so far ahead of the simulator's before a step ends.
const STEP_NS_MAX: u64 = 500_000;

/// A call takes this long, and longer in a thread that never waits, so that a loop that watches the
/// clock ends soon.
const CALL_NS: u64 = 250;
const CALL_NS_MAX: u64 = 500_000;
const CALLS_PER_DOUBLING: u64 = 500;

/// A thread is preempted after at most so many calls.
const SLICE_CALLS_MAX: u64 = 48;

/// While other threads can run, descriptors are polled before one in so many slices.
const SLICES_PER_POLL: u64 = 4;

/// These stop only in case a file is removed or a lock is busy. They take no time and switch no
/// thread, unless a slice has so many of them that it must be a busy loop.
const FREE_CALLS: [i64; 5] =
    [libc::SYS_fstat, libc::SYS_newfstatat, libc::SYS_statx, libc::SYS_flock, libc::SYS_fcntl];
const SLICE_FREE_CALLS_MAX: u32 = 10_000;

/// Only some of their arguments make these stop.
const MOSTLY_NATIVE: [i64; 6] = [
    libc::SYS_newfstatat,
    libc::SYS_statx,
    libc::SYS_flock,
    libc::SYS_fcntl,
    libc::SYS_mmap,
    libc::SYS_ioctl,
];

const RDTSC: [u8; 2] = [0x0f, 0x31];
const RDTSCP: [u8; 3] = [0x0f, 0x01, 0xf9];

impl Program {
    pub(super) fn run_step(&mut self, step: Step) -> Result<Report, MachineError> {
        (self.now_ns, self.wall_ahead_ns) = (self.now_ns.max(step.now_ns), step.wall_ahead_ns);
        self.watches_files = step.watches_files;
        self.connections.now_ns = self.now_ns;
        // Not the later time of the machine: no client has seen any effect of this step yet.
        self.disk.log.now_ns = step.now_ns;
        self.clock_page.set_bases(|clock| self.clock_base_ns(clock));
        step.actions.into_iter().try_for_each(|action| self.act(action))?;
        self.streams.iter_mut().for_each(|streams| streams.pending.extend(&step.stdin));
        for segment in step.segments {
            match &segment.content {
                Content::Datagram(bytes) => {
                    _ = datagrams::deliver(segment.from, segment.to, bytes)?;
                }
                _ => self.connections.receive(segment)?,
            }
        }
        let is_exchanged = !step.is_paused && self.run_threads(step.now_ns + STEP_NS_MAX)?;
        if let (Some(_), Some(streams)) = (&self.report.end, &self.streams) {
            // Why a program could not start is written before its writes are trapped.
            let mut early = [0; 1024];
            let length = nix::unistd::read(&streams.outputs[1].0, &mut early).unwrap_or(0);
            self.report.stderr.extend(&early[..length]);
            self.kill_everything()?;
        }
        if !is_exchanged {
            self.connections.exchange(&mut self.report.segments)?;
        }
        Ok(Report { until_ns: self.now_ns, ..std::mem::take(&mut self.report) })
    }

    /// Says whether the connections were looked at after the last thread ran.
    fn run_threads(&mut self, horizon_ns: u64) -> Result<bool, MachineError> {
        let mut is_exchanged = false;
        loop {
            self.feed_stdin()?;
            self.ring_alarms()?;
            self.expire_timers()?;
            if self.report.end.is_some() {
                return Ok(false);
            }
            let ready = self.ready_threads()?;
            if ready.is_empty() {
                is_exchanged &= !self.connections.send_probes(self.now_ns);
                if !std::mem::replace(&mut is_exchanged, true)
                    && self.connections.exchange(&mut self.report.segments)?
                {
                    continue;
                }
                let waits = self.threads.values().flat_map(|it| &it.wait).map(|it| it.until_ns);
                let alarms = self.alarms.values().map(|(due_ns, _)| *due_ns);
                let may_go_on = !std::mem::take(&mut self.has_held) && self.report.is_silent();
                match waits
                    .chain(alarms)
                    .chain(self.next_timer_ns())
                    .chain(self.connections.next_probe_ns())
                    .min()
                    .filter(|ns| *ns != NEVER)
                {
                    // Short sleeps are frequent, and each step costs two context switches.
                    Some(ns) if ns <= horizon_ns && may_go_on => self.now_ns = ns,
                    wake_ns => {
                        self.report.wake_ns = wake_ns;
                        return Ok(true);
                    }
                }
            } else if self.now_ns > horizon_ns {
                (self.report.wake_ns, self.has_held) = (Some(self.now_ns), false);
                return Ok(false);
            } else {
                let chosen = self.schedule.below(ready.len() as u64);
                self.run_slice(ready[chosen as usize])?;
                self.retry_locks(ready[chosen as usize]);
                is_exchanged = false;
            }
        }
    }

    fn feed_stdin(&mut self) -> Result<(), MachineError> {
        let Some(streams) = &mut self.streams else { return Ok(()) };
        // The pipe is empty while a thread waits for it, so bypassing it keeps the order, and
        // saves polling it before every slice.
        for (id, thread) in &mut self.threads {
            if streams.pending.is_empty() {
                break;
            }
            if let Some(Wait { on: Awaited::Input { address, length }, .. }) = thread.wait {
                let length = length.min(streams.pending.len());
                let bytes = &streams.pending.make_contiguous()[..length];
                thread.wake_with(Next::Return(match Memory(*id).write(address, bytes) {
                    Ok(()) => streams.pending.drain(..length).len() as i64,
                    Err(errno) => -(errno as i64),
                }));
            }
        }
        if streams.pending.is_empty() {
            return Ok(());
        }
        match streams.stdin.write(streams.pending.make_contiguous()) {
            Ok(written) => drop(streams.pending.drain(..written)),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) if error.kind() == ErrorKind::BrokenPipe => streams.pending.clear(),
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    /// Ends the waits that are over.
    fn ready_threads(&mut self) -> Result<Vec<i32>, MachineError> {
        fn copies(wait: &Wait) -> &[(std::os::fd::OwnedFd, nix::poll::PollFlags)] {
            if let Awaited::Descriptors { copies, .. } = &wait.on { copies } else { &[] }
        }
        for thread in self.threads.values_mut() {
            thread.wait.take_if(|wait| wait.until_ns <= self.now_ns);
        }
        let is_idle = self.threads.values().all(|thread| thread.wait.is_some());
        if is_idle || self.schedule.below(SLICES_PER_POLL) == 0 {
            let waits = self.threads.values().flat_map(|thread| &thread.wait);
            let mut events = readiness(waits.flat_map(copies))?.into_iter();
            for thread in self.threads.values_mut() {
                thread.wait.take_if(|wait| {
                    let own = events.by_ref().take(copies(wait).len());
                    own.filter(|it| !it.is_empty()).count() > 0
                });
            }
        }
        Ok(self.threads.iter().filter(|(_, it)| it.wait.is_none()).map(|(id, _)| *id).collect())
    }

    fn run_slice(&mut self, id: i32) -> Result<(), MachineError> {
        let calls_max = self.stalls.as_ref().map_or(SLICE_CALLS_MAX, |it| it.slice_calls_max);
        let mut calls_left = self.schedule.between(1, calls_max);
        let mut free_calls = 0;
        while let Some(thread) = self.threads.get_mut(&id).filter(|it| it.wait.is_none()) {
            let (registers, mut signal) = (thread.registers, 0);
            match thread.next {
                Next::Call
                    if free_calls < SLICE_FREE_CALLS_MAX
                        && FREE_CALLS.contains(&registers.orig_rax.cast_signed()) =>
                {
                    free_calls += 1;
                    self.decide_call(id)?;
                    continue;
                }
                Next::Call if calls_left == 0 => break,
                Next::Call => {
                    calls_left -= u64::from(self.charge_call(id));
                    self.decide_call(id)?;
                    continue;
                }
                Next::Resume(pending) => signal = pending,
                Next::Restart if Signals::of(id).is_meant_for(id == thread.pid) => {
                    self.interrupt_call(id)?;
                    continue;
                }
                Next::Restart => sys::set_registers(id, &rewound(&registers))?,
                Next::RepeatWait => {
                    let signals = Signals::of(id).without(1 << (libc::SIGCHLD - 1));
                    let ends = signals.is_meant_for(id == thread.pid);
                    sys::set_registers(
                        id,
                        &if ends { interrupted(&registers) } else { rewound(&registers) },
                    )?;
                }
                Next::Return(result) => {
                    if let Some((address, until_ns, unit_ns)) =
                        thread.remainder.filter(|_| result < 0)
                    {
                        let _ = Memory(id).write_time(
                            address,
                            until_ns.saturating_sub(self.now_ns),
                            unit_ns,
                        );
                    }
                    let (rax, orig_rax) = (result.cast_unsigned(), u64::MAX);
                    sys::set_registers(id, &Registers { rax, orig_rax, ..registers })?;
                }
            }
            (thread.deadline_ns, thread.file_progress) = (None, FileProgress::Begun);
            (thread.transferred, thread.signal_mask, thread.remainder) = Default::default();
            thread.may_have_signal = false;
            self.publish_clocks(id);
            self.grant_calls(id, calls_left);
            match self.stalls.as_ref().is_some_and(|it| it.stops_native_calls) {
                true => sys::resume_until_any_call(id, signal)?,
                false => sys::resume(id, signal)?,
            }
            let status = self.await_stop(id)?;
            self.spend(id, self.clock_page.elapsed_ns());
            let calls = self.collect_calls(id);
            (0..calls).for_each(|_| self.take_time_of_call(id));
            calls_left -= calls;
            match status {
                Some(status) if status >> 8 == sys::CALL_STOP => {
                    if self.handle_call_stop(id)? {
                        let Some(left) = calls_left.checked_sub(1) else { break };
                        calls_left = left;
                    }
                }
                Some(status) => self.handle_stop(id, status)?,
                None => self.settle()?,
            }
        }
        Ok(())
    }

    /// Lets a call take its time. Opening a file is free: how many a runtime tries depends on the
    /// machine, and must not shift the schedule.
    fn charge_call(&mut self, id: i32) -> bool {
        let thread = self.thread(id);
        if Sysno::new(thread.registers.orig_rax as usize) == Some(Sysno::openat) {
            return false;
        }
        self.take_time_of_call(id);
        true
    }

    fn take_time_of_call(&mut self, id: i32) {
        let thread = self.thread(id);
        thread.busy_calls += 1;
        let doublings = (thread.busy_calls / CALLS_PER_DOUBLING).min(20);
        self.spend(id, (CALL_NS << doublings).min(CALL_NS_MAX));
    }

    fn decide_call(&mut self, id: i32) -> Result<(), MachineError> {
        let (wait, next) = match self.handle_call(id) {
            Ok(Handled::Now(next)) => (None, next),
            Ok(Handled::Later(wait, next)) => (Some(wait), next),
            Err(CallError::Errno(errno)) => (None, Next::Return(-(errno as i64))),
            Err(CallError::Machine(error)) => return Err(error),
        };
        if let Some(thread) = self.threads.get_mut(&id) {
            if wait
                .as_ref()
                .is_some_and(|it| matches!(it.on, Awaited::Time | Awaited::Futex { .. }))
            {
                thread.busy_calls = 0;
            }
            (thread.wait, thread.next) = (wait, next);
            if thread.may_have_signal && thread.wait.is_some() {
                thread.interrupt(&Signals::of(id));
            }
        }
        Ok(())
    }

    fn handle_stop(&mut self, id: i32, status: i32) -> Result<(), MachineError> {
        let thread = self.thread(id);
        (thread.registers, thread.next) = (sys::registers(id)?, Next::Resume(0));
        match status >> 16 {
            libc::PTRACE_EVENT_SECCOMP => {
                thread.next = Next::Call;
                let thread = &self.threads[&id];
                self.in_process.note_stop(thread.pid, &thread.registers);
                self.consider_stall(id);
            }
            libc::PTRACE_EVENT_EXEC => self.after_exec(id)?,
            0 => self.handle_signal(id, libc::WSTOPSIG(status))?,
            event => {
                let (pid, child) = (thread.pid, sys::new_thread(id)?);
                if event == libc::PTRACE_EVENT_VFORK {
                    thread.wait = Some(Wait { on: Awaited::Vfork(child), until_ns: NEVER });
                }
                self.adopt(child, pid)?;
            }
        }
        Ok(())
    }

    /// Says whether the thread is about to make a call that the kernel answers.
    fn handle_call_stop(&mut self, id: i32) -> Result<bool, MachineError> {
        let (registers, thread) = (sys::registers(id)?, self.thread(id));
        (thread.registers, thread.next) = (registers, Next::Resume(0));
        let is_entry = registers.rax.cast_signed() == -i64::from(libc::ENOSYS);
        let is_native = is_entry
            && (policy::native_calls().contains(&(registers.orig_rax as u32))
                || MOSTLY_NATIVE.contains(&registers.orig_rax.cast_signed()));
        if is_native {
            self.consider_stall(id);
        }
        Ok(is_native)
    }

    fn consider_stall(&mut self, id: i32) {
        let Some(stalls) = &mut self.stalls else { return };
        let Registers { orig_rax, rsp, .. } = self.threads[&id].registers;
        // A command, such as an invariant, is not under test.
        let is_command = !self.commands.is_empty()
            && getsid(Some(Pid::from_raw(id)))
                .is_ok_and(|it| self.commands.contains_key(&it.as_raw()));
        if !is_command && let Some(length_ms) = stalls.draw_ms((orig_rax, rsp % 4096), self.now_ns)
        {
            let call = Sysno::new(orig_rax as usize).map_or("a system call", |it| it.name());
            self.report.stalls.push(format!("thread {id} stalls for {length_ms} ms before {call}"));
            let until_ns = self.now_ns + length_ms * 1_000_000;
            self.thread(id).wait = Some(Wait { on: Awaited::Stall, until_ns });
        }
    }

    /// Reading the time-stamp counter traps, and gets the virtual time. Other signals pass.
    fn handle_signal(&mut self, id: i32, signal: i32) -> Result<(), MachineError> {
        let mut registers = self.thread(id).registers;
        let code = (signal == libc::SIGSEGV).then(|| Memory(id).read_up_to(registers.rip, 3).ok());
        let code = code.flatten().unwrap_or_default();
        if code == RDTSCP {
            (registers.rip, registers.rcx) = (registers.rip + 3, 0);
        } else if code.starts_with(&RDTSC) {
            registers.rip += 2;
        } else {
            self.thread(id).next = Next::Resume(signal);
            return Ok(());
        }
        self.charge_call(id);
        let ticks = self.clock_ns(libc::CLOCK_MONOTONIC);
        (registers.rax, registers.rdx) = (ticks & u64::from(u32::MAX), ticks >> 32);
        // Other threads get a turn, or a loop on the counter could wait for them forever.
        self.thread(id).wait = Some(Wait { on: Awaited::Sync, until_ns: self.now_ns });
        Ok(sys::set_registers(id, &registers)?)
    }
}
