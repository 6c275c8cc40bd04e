//! Final rounds: every key is looked at until that succeeds once, and then by everybody else.
//!
//! For systems whose nodes may answer differently. Clients ask different nodes, so twice as many
//! clients as nodes reach all of them, if they choose their nodes as usual.
//!
//! ```text
//!   final reads   one look at each key, by whoever is free       must succeed
//!   thread 0      0 1 2 3 4 5 6 7 8                              as long as there is time
//!   thread 1      3 4 5 6 7 8 0 1 2                              each begins elsewhere, so the
//!   thread 2      6 7 8 0 1 2 3 4 5                              second look at a key comes soon
//! ```

use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::generator::{Context, Generator, Next, ThreadId, Update};
use crate::workload::Settings;
use checkers_core::history::Op;

/// The generator of final rounds. `Done` when every thread that takes part has looked at every key.
#[derive(Clone, Debug)]
pub struct FinalRounds {
    first: FinalReads,
    look: fn(i64) -> Op,
    /// Keys below this were used.
    keys: i64,
    /// The threads that take part: those below this.
    threads: ThreadId,
    /// By thread: how many keys it has looked at.
    looked: Vec<i64>,
}

impl FinalRounds {
    /// Rounds over the keys that it is yet to learn of, looked at in this way.
    pub fn new(settings: &Settings, look: fn(i64) -> Op) -> Self {
        let threads = settings.threads.min(2 * u32::from(settings.nodes));
        Self {
            first: FinalReads::new(FinalReadsOptions::default()).looking(look),
            look,
            keys: 0,
            threads,
            looked: vec![0; threads as usize],
        }
    }

    /// The same, for operations whose arguments name their keys.
    pub(crate) fn of_transactions(self) -> Self {
        Self { first: crate::txns::final_reads(self.look), ..self }
    }

    /// The same, for operations without keys: there is one thing to look at.
    #[must_use]
    pub fn of_one_thing(self) -> Self {
        Self { first: self.first.of(|_| 1), keys: 1, ..self }
    }
}

impl Generator for FinalRounds {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let next = self.first.next(context);
        if next != Next::Done {
            return next;
        }
        if self.looked.iter().all(|looked| *looked == self.keys) {
            return Next::Done;
        }
        let has_more = |thread: &&ThreadId| {
            self.looked.get(**thread as usize).is_some_and(|looked| *looked < self.keys)
        };
        let Some(&thread) = context.free.iter().find(has_more) else {
            return Next::Pending;
        };
        let looked = &mut self.looked[thread as usize];
        let begin = self.keys * i64::from(thread) / i64::from(self.threads);
        let key = (begin + *looked) % self.keys;
        *looked += 1;
        Next::Op { thread, op: (self.look)(key) }
    }

    fn update(&mut self, context: &Context<'_>, update: &Update<'_>) {
        self.first.update(context, update);
        self.keys = self.keys.max(self.first.unread_keys());
    }
}
