//! Waiting for a file lock. The kernel keeps the locks and a release is not trapped, so a waiter
//! tries again, without blocking, whenever another thread has run.

use super::calls::rewound;
use super::signals::Signals;
use super::state::{Awaited, Call, CallResult, Handled, Next, Program, Wait};
use super::sys::{self, Registers};
use syscalls::Sysno;

/// For a signal, and for a lock whose holder went straight on to wait for another.
const RETRY_NS: u64 = 10_000_000;

impl Program {
    /// `flock` without `LOCK_NB`, `F_SETLKW` and `F_OFD_SETLKW`.
    pub(super) fn lock(&mut self, call: &Call, name: Sysno) -> CallResult {
        let (id, until_ns) = (call.thread, self.now_ns + RETRY_NS);
        let thread = self.thread(id);
        let (before, was_refused) =
            (thread.registers, std::mem::take(&mut thread.was_refused_lock));
        // The kernel then does not block, and knows whether the handler wants a restart.
        if thread.may_have_signal && Signals::of(id).interrupt() {
            return Ok(Handled::NATIVELY);
        }
        if was_refused {
            thread.busy_calls = 0;
            return Ok(Handled::Later(Wait { on: Awaited::Lock, until_ns }, Next::Call));
        }
        let command = match (name, call.arguments[1] as i32) {
            (Sysno::flock, operation) => operation | libc::LOCK_NB,
            (_, libc::F_SETLKW) => libc::F_SETLK,
            _ => libc::F_OFD_SETLK,
        };
        let result = self.execute_changed(id, |it| Registers { rsi: command as u64, ..it })?;
        if result == Some(-i64::from(libc::EAGAIN)) {
            // It makes the call again, and waits at its entry, where a signal can interrupt it.
            sys::set_registers(id, &rewound(&before))?;
            self.thread(id).was_refused_lock = true;
        }
        Ok(Handled::NATIVELY)
    }

    /// After a slice of this thread. Waiters do not wake each other, or they would never rest.
    pub(super) fn retry_locks(&mut self, id: i32) {
        let is_for_lock = |wait: &Wait| matches!(wait.on, Awaited::Lock);
        let ran = self.threads.get(&id);
        if !ran.is_some_and(|it| it.was_refused_lock || it.wait.as_ref().is_some_and(is_for_lock)) {
            for thread in self.threads.values_mut() {
                thread.wait.take_if(|wait| is_for_lock(wait));
            }
        }
    }
}
