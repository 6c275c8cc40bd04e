//! Signals: those that the machine sends, the alarm timer, and calls that wait for one. The kernel
//! keeps and delivers them.

use super::state::{Awaited, Call, CallResult, Handled, NEVER, Next, Program, Wait};
use super::sys::{self, Registers};
use crate::environments::virtual_time::wire::MachineError;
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
        const ERESTARTSYS: i64 = 512;
        let (before, orig_rax) = (self.thread(id).registers, libc::SYS_getpid.cast_unsigned());
        if self.execute_changed(id, |it| Registers { orig_rax, ..it })?.is_some() {
            sys::set_registers(id, &Registers { rax: (-ERESTARTSYS).cast_unsigned(), ..before })?;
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
        if Signals::of(call.thread).pending & wanted != 0 {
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

/// The signals of a thread, one bit each.
pub(super) struct Signals {
    pending: u64,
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
