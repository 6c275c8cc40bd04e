//! Futexes. The tracer keeps their waiters, so that it decides who wakes, and when.

use super::state::{Awaited, Call, CallResult, Handled, Next, Program, Wait, unsupported};
use crate::virtual_time::wire::MachineError;
use nix::errno::Errno;

impl Program {
    pub(super) fn futex(&mut self, call: &Call) -> CallResult {
        let [address, flags, value, timeout, _, last] = call.arguments;
        let (flags, value) = (flags as i32, value as u32);
        let operation = flags & libc::FUTEX_CMD_MASK;
        let has_mask = matches!(operation, libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET);
        let mask = if has_mask { last as u32 } else { u32::MAX };
        if mask == 0 || !address.is_multiple_of(4) {
            return Err(Errno::EINVAL.into());
        }
        let is_of_wall =
            flags & libc::FUTEX_CLOCK_REALTIME != 0 || operation == libc::FUTEX_LOCK_PI;
        let clock = if is_of_wall { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };
        let woken = match operation {
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => {
                if call.memory.word32(address)? != value {
                    return Err(Errno::EAGAIN.into());
                }
                let until_ns =
                    self.deadline(call.memory.time_ns(timeout, 1)?, has_mask.then_some(clock));
                self.last_ticket += 1;
                let on = Awaited::Futex { address, value, mask, ticket: self.last_ticket };
                let timed_out = Next::Return(-i64::from(libc::ETIMEDOUT));
                return Ok(Handled::Later(Wait { on, until_ns }, timed_out));
            }
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => {
                self.wake_waiters(call, mask, value.max(1))?
            }
            libc::FUTEX_CMP_REQUEUE if call.memory.word32(address)? != last as u32 => {
                return Err(Errno::EAGAIN.into());
            }
            // Waiters must tolerate spurious wake-ups, so waking them stands in for moving them.
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                self.wake_waiters(call, mask, u32::MAX)?
            }
            libc::FUTEX_TRYLOCK_PI => return self.lock_inheriting(call, None),
            libc::FUTEX_LOCK_PI | libc::FUTEX_LOCK_PI2 => {
                let until_ns = self.deadline(call.memory.time_ns(timeout, 1)?, Some(clock));
                return self.lock_inheriting(call, Some(until_ns));
            }
            libc::FUTEX_UNLOCK_PI => {
                if call.memory.word32(address)? & libc::FUTEX_TID_MASK
                    != call.thread.cast_unsigned()
                {
                    return Err(Errno::EPERM.into());
                }
                call.memory.write(address, &[0; 4])?;
                0
            }
            _ => return Err(unsupported(format!("futex operation {operation}"))),
        };
        Ok(Handled::returns(woken))
    }

    fn wake_waiters(&mut self, call: &Call, mask: u32, count: u32) -> Result<u64, MachineError> {
        let mut waiters = Vec::from_iter(self.threads.iter().filter_map(|(id, thread)| {
            let Awaited::Futex { address, mask: wanted, ticket, .. } = thread.wait.as_ref()?.on
            else {
                return None;
            };
            (thread.pid == call.pid && address == call.arguments[0] && wanted & mask != 0)
                .then_some((ticket, *id))
        }));
        waiters.sort_unstable();
        waiters.truncate(count as usize);
        waiters.iter().for_each(|(_, id)| self.thread(*id).wake_with(Next::Return(0)));
        if call.arguments[1] as i32 & libc::FUTEX_PRIVATE_FLAG == 0 && self.processes.len() > 1 {
            // Shared memory has another address in each process, but its waiters see the change.
            self.settle()?;
        }
        Ok(waiters.len() as u64)
    }

    /// A priority-inheritance mutex. Threads have no priorities, so a waiter only tries again.
    fn lock_inheriting(&mut self, call: &Call, until_ns: Option<u64>) -> CallResult {
        let (address, id) = (call.arguments[0], call.thread.cast_unsigned());
        let word = call.memory.word32(address)?;
        match (word & libc::FUTEX_TID_MASK, until_ns) {
            (0, _) => call.memory.write(address, &(word | id).to_le_bytes())?,
            (owner, _) if owner == id => return Err(Errno::EDEADLK.into()),
            (_, None) => return Err(Errno::EAGAIN.into()),
            (_, Some(ns)) if ns <= self.now_ns => return Err(Errno::ETIMEDOUT.into()),
            (_, Some(ns)) => return Ok(self.await_release(call.thread, ns)),
        }
        Ok(Handled::returns(0))
    }
}
