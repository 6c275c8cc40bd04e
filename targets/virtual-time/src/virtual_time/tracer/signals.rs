//! Signals: those that the machine sends, the alarm timer, and calls that wait for one. The kernel
//! keeps and delivers them.

use super::state::{
    Awaited, Call, CallResult, Handled, NEVER, Next, Program, Thread, Wait, unsupported,
};
use super::sys::{self, Registers};
use crate::virtual_time::wire::MachineError;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs;

impl Program {
    /// A negative id is a process group. One that has ended is ignored.
    pub(super) fn send_signal(
        &mut self,
        pids: impl IntoIterator<Item = i32>,
        signal: Signal,
    ) -> Result<(), MachineError> {
        for pid in pids {
            let _ = kill(Pid::from_raw(pid), signal);
            self.may_have_signals = true;
        }
        self.settle()
    }

    /// A call that sends a signal to a thread, or to the processes that `kill` would choose.
    pub(super) fn signal_others(
        &mut self,
        call: &Call,
        target: i32,
        signal: i32,
        is_thread: bool,
    ) -> CallResult {
        match signal {
            0 => return Ok(Handled::NATIVELY),
            libc::SIGSTOP => return Err(unsupported("SIGSTOP")),
            _ => self.execute_call(call.thread)?,
        };
        // Looking for signals is slow, so only their receivers are looked at.
        match self.threads.get_mut(&target).filter(|_| signal != libc::SIGKILL) {
            Some(thread) if is_thread => {
                let (pid, signals) = (thread.pid, Signals::of(target));
                thread.interrupt(&signals);
                self.announce_signals(pid, signals.pending);
            }
            Some(&mut Thread { pid, .. }) => self.interrupt_process(pid),
            None => {
                self.may_have_signals = true;
                self.settle()?;
            }
        }
        Ok(Handled::NATIVELY)
    }

    /// As on Linux, a signal for a process interrupts only the first thread that accepts it.
    pub(super) fn interrupt_process(&mut self, pid: i32) {
        let (mut taken, mut pending) = (0, 0);
        for (id, thread) in self.threads.iter_mut().filter(|(_, it)| it.pid == pid) {
            let signals = Signals::of(*id).without(taken);
            if !matches!(thread.wait, Some(Wait { on: Awaited::LastThread, .. })) {
                taken |= signals.pending & !signals.masked_by(thread.signal_mask).blocked;
            }
            pending |= signals.pending;
            thread.interrupt(&signals);
        }
        self.announce_signals(pid, pending);
    }

    /// Sets a process's `ITIMER_REAL`, and gives what was left of it and its interval.
    pub(super) fn set_alarm(&mut self, pid: i32, after_ns: u64, interval_ns: u64) -> (u64, u64) {
        let before = match after_ns {
            0 => self.alarms.remove(&pid),
            _ => self.alarms.insert(pid, (self.now_ns.saturating_add(after_ns), interval_ns)),
        };
        before.map_or((0, 0), |(due_ns, interval)| (due_ns.saturating_sub(self.now_ns), interval))
    }

    pub(super) fn ring_alarms(&mut self) -> Result<(), MachineError> {
        let now_ns = self.now_ns;
        let due: Vec<_> = self.alarms.extract_if(.., |_, (due_ns, _)| *due_ns <= now_ns).collect();
        for (pid, (_, interval_ns)) in due {
            self.set_alarm(pid, interval_ns, interval_ns);
            self.send_signal([pid], Signal::SIGALRM)?;
        }
        Ok(())
    }

    /// Applies the signal mask at this address to the wait of `ppoll`, `pselect` or `epoll_pwait`.
    pub(super) fn with_signal_mask(
        &mut self,
        call: &Call,
        address: u64,
        handled: Handled,
    ) -> CallResult {
        if address == 0 || !matches!(handled, Handled::Later(..) | Handled::Now(Next::Return(0))) {
            return Ok(handled);
        }
        let mask = Some(call.memory.word(address)?);
        self.thread(call.thread).signal_mask = mask;
        if !Signals::of(call.thread).masked_by(mask).interrupt() {
            return Ok(handled);
        }
        // This runs the handler under that mask, and unlike the call itself, reads no real time.
        let orig_rax = libc::SYS_rt_sigsuspend.cast_unsigned();
        self.execute_changed(call.thread, |it| Registers { orig_rax, rdi: address, rsi: 8, ..it })?;
        Ok(Handled::NATIVELY)
    }

    /// Ends a blocked call so that the kernel restarts it only for a handler with `SA_RESTART`.
    pub(super) fn interrupt_call(&mut self, id: i32) -> Result<(), MachineError> {
        let (before, orig_rax) = (self.thread(id).registers, libc::SYS_getpid.cast_unsigned());
        if self.execute_changed(id, |it| Registers { orig_rax, ..it })?.is_some() {
            sys::set_registers(id, &interrupted(&before))?;
            self.thread(id).next = Next::Resume(0);
        }
        Ok(())
    }

    /// Lets a call through once one of these signals is pending, since it then does not block.
    pub(super) fn await_signal(
        &mut self,
        call: &Call,
        wanted: u64,
        timeout_ns: Option<u64>,
    ) -> CallResult {
        let signals = Signals::of(call.thread);
        let is_suspended =
            self.thread(call.thread).registers.orig_rax.cast_signed() == libc::SYS_rt_sigsuspend;
        if signals.pending & wanted != 0 || !is_suspended && signals.interrupt() {
            return Ok(Handled::NATIVELY);
        }
        let deadline_ns = timeout_ns.map_or(NEVER, |ns| self.now_ns.saturating_add(ns));
        let until_ns = *self.thread(call.thread).deadline_ns.get_or_insert(deadline_ns);
        if until_ns <= self.now_ns {
            return Err(Errno::EAGAIN.into());
        }
        Ok(Handled::Later(Wait { on: Awaited::Signal, until_ns }, Next::Call))
    }
}

/// With these, the kernel restarts a call only after a handler with `SA_RESTART`.
pub(super) fn interrupted(registers: &Registers) -> Registers {
    const ERESTARTSYS: i64 = 512;
    Registers { rax: (-ERESTARTSYS).cast_unsigned(), ..*registers }
}

impl Thread {
    /// Ends its wait if it has one of these signals. If it does not wait, its next wait is checked.
    pub(super) fn interrupt(&mut self, signals: &Signals) {
        let is_interrupted = signals.masked_by(self.signal_mask).interrupt();
        let next = match self.wait.as_ref().map(|wait| (&wait.on, wait.until_ns)) {
            Some((Awaited::ChildExit, _)) => self.next,
            Some((Awaited::Signal, _)) => {
                self.may_have_signal = false;
                return self.wake_with(self.next);
            }
            Some((Awaited::Descriptors { .. }, _)) if self.signal_mask.is_some() => Next::Call,
            Some((Awaited::Descriptors { .. }, _)) if self.transferred > 0 => {
                Next::Return(self.transferred.cast_signed())
            }
            Some(
                (Awaited::Descriptors { is_restarted: true, .. } | Awaited::Input { .. }, _)
                | (Awaited::Futex { .. }, NEVER),
            ) => Next::Restart,
            Some((
                Awaited::Descriptors { .. }
                | Awaited::Time
                | Awaited::Futex { .. }
                | Awaited::Completions,
                _,
            )) => Next::Return(-i64::from(libc::EINTR)),
            _ => {
                self.may_have_signal |= is_interrupted;
                return;
            }
        };
        self.may_have_signal = false;
        if is_interrupted {
            self.wake_with(next);
        }
    }
}

/// The signals of a thread, one bit each.
#[derive(Clone, Copy)]
pub(super) struct Signals {
    pub(super) pending: u64,
    /// Those of them that were sent to this very thread.
    directed: u64,
    blocked: u64,
    pub(super) ignored: u64,
}

impl Signals {
    pub(super) fn of(id: i32) -> Self {
        let status = fs::read_to_string(format!("/proc/{id}/status")).unwrap_or_default();
        let set = |name: &str| {
            let digits = status.lines().find_map(|line| line.strip_prefix(name));
            digits.and_then(|it| u64::from_str_radix(it.trim(), 16).ok()).unwrap_or(0)
        };
        // A traced thread is also sent the signals that it ignores.
        let harmless = [libc::SIGCHLD, libc::SIGCONT, libc::SIGURG, libc::SIGWINCH];
        let harmless = harmless.iter().fold(0, |all, signal| all | 1 << (signal - 1));
        Self {
            pending: set("SigPnd:") | set("ShdPnd:"),
            directed: set("SigPnd:"),
            blocked: set("SigBlk:"),
            ignored: set("SigIgn:") | harmless & !set("SigCgt:"),
        }
    }

    pub(super) fn masked_by(self, mask: Option<u64>) -> Self {
        Self { blocked: mask.unwrap_or(self.blocked), ..self }
    }

    /// Leaves out these signals, unless they were sent to this very thread.
    pub(super) fn without(self, signals: u64) -> Self {
        Self { pending: self.pending & !signals | self.directed, ..self }
    }

    pub(super) fn is_pending(&self, signal: i32) -> bool {
        self.pending >> (signal - 1) & 1 == 1
    }

    /// Linux prefers the main thread for the signals of a process, so others may not expect them.
    pub(super) fn is_meant_for(&self, is_main_thread: bool) -> bool {
        Self { pending: if is_main_thread { self.pending } else { self.directed }, ..*self }
            .interrupt()
    }

    /// Whether one is pending that ends a wait.
    pub(super) fn interrupt(&self) -> bool {
        self.pending & !self.blocked & !self.ignored != 0
    }
}
