//! Waiting for a file lock or a System V semaphore. The kernel keeps them, so a waiter tries again,
//! without blocking, whenever another thread has run.

use super::calls::rewound;
use super::signals::Signals;
use super::state::{Awaited, Call, CallResult, Handled, NEVER, Next, Program, Wait};
use super::sys::{self, Registers};
use super::vdso;
use syscalls::Sysno;

/// For a signal, and for a lock whose holder went straight on to wait for another.
const RETRY_NS: u64 = 10_000_000;

impl Program {
    /// `flock` without `LOCK_NB`, `F_SETLKW` and `F_OFD_SETLKW`.
    pub(super) fn lock(&mut self, call: &Call, name: Sysno) -> CallResult {
        let id = call.thread;
        let thread = self.thread(id);
        let (before, was_refused) =
            (thread.registers, std::mem::take(&mut thread.was_refused_lock));
        // The kernel then does not block, and knows whether the handler wants a restart.
        if thread.may_have_signal && Signals::of(id).interrupt() {
            return Ok(Handled::NATIVELY);
        }
        if was_refused {
            return Ok(self.await_release(id, NEVER));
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

    /// `semop` and `semtimedop`.
    pub(super) fn operate_semaphores(
        &mut self,
        call: &Call,
        timeout_ns: Option<u64>,
    ) -> CallResult {
        let (id, [_, operations, count, ..]) = (call.thread, call.arguments);
        let deadline_ns = timeout_ns.map_or(NEVER, |ns| self.now_ns.saturating_add(ns));
        let thread = self.thread(id);
        let (before, was_refused) =
            (thread.registers, std::mem::take(&mut thread.was_refused_lock));
        let until_ns = thread.semaphore_deadline_ns.take().unwrap_or(deadline_ns);
        if thread.may_have_signal && Signals::of(id).interrupt() {
            return Ok(Handled::NATIVELY);
        }
        if was_refused {
            thread.semaphore_deadline_ns = Some(until_ns);
            return Ok(self.await_release(id, until_ns));
        }
        let (orig_rax, r10) = (libc::SYS_semtimedop.cast_unsigned(), vdso::ZEROES.start);
        let result = self.execute_changed(id, |it| Registers { orig_rax, r10, ..it })?;
        // A `sembuf` is a number, an operation and flags, of two bytes each.
        let may_wait = |it: &[u8]| i32::from(it[5]) << 8 & libc::IPC_NOWAIT == 0;
        if result == Some(-i64::from(libc::EAGAIN))
            && until_ns > self.now_ns
            && call.memory.read(operations, 6 * count as usize)?.chunks(6).all(may_wait)
        {
            sys::set_registers(id, &rewound(&before))?;
            let thread = self.thread(id);
            (thread.was_refused_lock, thread.semaphore_deadline_ns) = (true, Some(until_ns));
        }
        Ok(Handled::NATIVELY)
    }

    pub(super) fn await_release(&mut self, id: i32, deadline_ns: u64) -> Handled {
        self.thread(id).busy_calls = 0;
        let until_ns = deadline_ns.min(self.now_ns + RETRY_NS);
        Handled::Later(Wait { on: Awaited::Lock, until_ns }, Next::Call)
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
