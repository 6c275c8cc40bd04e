//! What the scheduler tells a thread that makes calls [in its process](super::in_process).

use super::in_process::{InProcess, READS, WRITES};
use super::state::{Awaited, Next, Program};
use super::sys::WAITERS_WORD;
use std::sync::atomic::Ordering::Relaxed;

impl Program {
    /// Lets a thread that is about to be resumed make so many calls without a stop.
    pub(super) fn grant_calls(&mut self, id: i32, calls: u64) {
        let (pid, InProcess { words, waiters, granted_calls, .. }) =
            (self.threads[&id].pid, &mut self.in_process);
        waiters.clear();
        waiters.extend(self.threads.iter().filter_map(|(id, it)| match it.wait.as_ref()?.on {
            Awaited::Futex { address, ticket, .. } if it.pid == pid => Some((ticket, *id, address)),
            _ => None,
        }));
        waiters.sort_unstable();
        let addresses = waiters.iter().map(|it| it.2).chain([0]);
        words[WAITERS_WORD..].iter().zip(addresses).for_each(|(word, it)| word.store(it, Relaxed));
        // A stall may come before any call.
        let is_allowed = self.stalls.is_none() && WAITERS_WORD + waiters.len() < words.len();
        *granted_calls = if is_allowed { calls } else { 0 };
        let reads = if self.connections.has_unread_error() { 0 } else { READS };
        words
            .iter()
            .zip([*granted_calls, WRITES | reads, 0])
            .for_each(|(word, it)| word.store(it, Relaxed));
    }

    /// Carries out the wake-ups of those calls, and returns how many calls it has made.
    pub(super) fn collect_calls(&mut self, id: i32) -> u64 {
        let InProcess { words, waiters, granted_calls, .. } = &self.in_process;
        for ((_, waiter, _), word) in waiters.iter().zip(&words[WAITERS_WORD..]) {
            if word.load(Relaxed) & 1 == 1
                && let Some(thread) = self.threads.get_mut(waiter)
            {
                thread.wake_with(Next::Return(0));
            }
        }
        let Some(thread) = self.threads.get_mut(&id) else { return 0 };
        if words[2].load(Relaxed) & WRITES != 0 {
            thread.busy_calls = 0;
        }
        granted_calls.saturating_sub(words[0].load(Relaxed))
    }
}
