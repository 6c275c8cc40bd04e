//! The `lock` workload: a few locks that all clients want, and a value behind each that only its
//! holder may change.
//!
//! ```text
//!   wants   acquire [owner] --held--> a short pause, and again
//!              | [token, milliseconds]
//!   holds   read, write [token, value], read, write, ...   renew when half of the time is over
//!              |
//!           release          also when the time was over long ago: that is what people write
//! ```
//!
//! * **Most holders work for a moment, some keep the lock for several of its times.** They renew
//!   it.
//! * **Some oversleep**: they read, stand still until their time is over, and then write as if
//!   nothing had happened. A paused client does the same. What becomes of that write is the
//!   question that fencing answers.
//! * **Some vanish** without a release, and so does everybody who loses track of an operation: the
//!   lock has to come free by itself.
//! * **Whoever got no answer to an acquire asks again under the same number**, as a client does
//!   that has reconnected.
//!
//! In the end every lock is acquired once more, and then the guarded values are read: a lock that
//! nobody can ever have again shows, and so does a value that was lost.
//!
//! What is asked depends on the claim. `mutual-exclusion` promises that no two hold a lock at once;
//! any stronger one also promises tokens that grow, and that the guarded value loses no update.

mod client;
mod last_look;

use crate::generator::{Context, Generator, Next, Rotation, Update};
use crate::keys::KeyUse;
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers::invariants::{Invariant, Options};
use checkers_core::history::Outcome;
use client::Client;
use last_look::LastLook;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "clients acquire locks, update the guarded value, renew and release; some stall or \
            never release",
    functions: &["acquire", "renew", "release", "write", "read"],
    looks: &["read"],
    checkers: &["fenced-locks"],
    options: &[WorkloadOption::KEYS],
    questions: |_| vec![Question::OfClaim(of_claim)],
    ..Workload::new("lock", Interface::Lock, build)
};

/// What a claim promises of locks.
fn of_claim(claim: &str) -> Question {
    let exclusion_only = claim == "mutual-exclusion";
    Question::Invariant(Invariant::FencedLocks, Options { exclusion_only, ..Options::default() })
}

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let locks = KeyUse::of(settings).active;
    let clients = Locks::new(locks, settings.threads, seed.stream("workload lock"));
    Ok(settings.phases(clients, LastLook::new(), seed))
}

/// The generator of the main phase. Never done: limit it. It answers `Pending` when no thread is
/// free, `WaitUntil` while nobody has anything to do.
#[derive(Clone, Debug)]
pub struct Locks {
    stream: Stream,
    clients: Vec<Client>,
    shared: Shared,
    turn: Rotation,
}

/// What all clients draw from.
#[derive(Clone, Debug)]
struct Shared {
    locks: u32,
    /// The next value to be written, and the next number to ask under: neither comes twice.
    next_value: i64,
    next_owner: i64,
}

impl Locks {
    /// So many clients that want so many locks.
    ///
    /// # Panics
    /// When there is no lock.
    pub fn new(locks: u32, clients: u32, stream: Stream) -> Self {
        assert!(locks > 0, "there is a lock to want");
        let shared = Shared { locks, next_value: 1, next_owner: 1 };
        let clients = vec![Client::default(); clients as usize];
        Self { stream, clients, shared, turn: Rotation::default() }
    }
}

impl Generator for Locks {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(position) = self.turn.position(context.free) else { return Next::Pending };
        let (before, from) = context.free.split_at(position);
        // Holders first: their time is short. Then whoever has waited longest.
        let ready = from.iter().chain(before).copied();
        let clients = &self.clients;
        let first = ready.min_by_key(|thread| clients[*thread as usize].urgency(context.now_ns));
        let thread = first.expect("a thread is free");
        let client = &mut self.clients[thread as usize];
        if client.due_ns() > context.now_ns {
            let soonest = context.free.iter().map(|t| self.clients[*t as usize].due_ns()).min();
            return Next::WaitUntil { at_ns: soonest.expect("a thread is free") };
        }
        self.turn.pass(thread);
        Next::Op { thread, op: client.act(context.now_ns, &mut self.shared, &mut self.stream) }
    }

    fn update(&mut self, context: &Context<'_>, update: &Update<'_>) {
        let Update::Completed { thread, op, outcome } = update else { return };
        let Some(client) = self.clients.get_mut(*thread as usize) else { return };
        match outcome {
            Outcome::Ok(value) => client.succeeded(context.now_ns, op, value, &mut self.stream),
            Outcome::Fail(_) => client.failed(context.now_ns, op, &mut self.stream),
            Outcome::Info(_) => client.lost_track(context.now_ns, op, &mut self.stream),
        }
    }
}

#[cfg(test)]
mod tests;
