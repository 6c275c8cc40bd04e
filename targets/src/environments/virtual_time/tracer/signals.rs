//! Signals: those that the machine sends, the alarm timer, and calls that wait for one. The kernel
//! keeps and delivers them.

use super::state::{Awaited, Call, CallResult, Handled, NEVER, Next, Program, Wait};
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
            blocked: set("SigBlk:"),
            ignored: set("SigIgn:") | harmless & !set("SigCgt:"),
        }
    }

    /// Whether one is pending that ends a wait.
    pub(super) fn interrupt(&self) -> bool {
        self.pending & !self.blocked & !self.ignored != 0
    }
}
