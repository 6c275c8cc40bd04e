//! A lock service: coarse locks that sessions hold, on a replicated log.
//!
//! After Mike Burrows, *The Chubby lock service for loosely-coupled distributed systems* (OSDI
//! 2006, "the paper").
//!
//! ```text
//!   client --acquire, renew--> leader --log--> [cell]  sessions, locks, sequencers
//!      '----- write [sequencer, value] ------> [cell]  the guarded store, which compares it
//! ```
//!
//! It claims `fenced` locks. No two clients hold one at once, as long as clocks neither jump nor
//! run at rates more than a quarter off. Every holder gets a greater sequencer than the one before,
//! and the store refuses older ones, whatever clocks do: who works longer than its time changes
//! nothing.
//!
//! A session lives for a lease after it was last heard of. Its lock stays taken for another half of
//! that, the lock delay (section 2.4 of the paper): that is what absorbs clocks of different rates.
//!
//! SHORTCUTS: a session holds one lock; no events, no cache, no waiting for a lock; the guarded
//! store lies in the cell itself, so it knows the newest sequencer at once.

mod catalogue;
mod cell;
#[cfg(test)]
mod tests;

pub use catalogue::TARGET;
pub use cell::{Cell, Rules};

use crate::bundled::raft::Replica;
use crate::named::named;

/// A node of a cell.
pub type Chubby = Replica<Cell>;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// A lock is given to a client on what is left of its session's lease.
        GrantedAfterExpiry = "granted-after-expiry",
        /// A client that comes back takes its former session's lock for its own.
        OwnGhost = "own-ghost",
        /// A renewal is acknowledged although somebody else has the lock.
        HolderNotTold = "holder-not-told",
        /// A lock is free in the moment when its session is over.
        NoLockDelay = "no-lock-delay",
        /// The store does not compare sequencers.
        SequencerIgnored = "sequencer-ignored",
        /// A late release forgets the session and keeps the lock.
        HalfReleased = "half-released",
    }
}
