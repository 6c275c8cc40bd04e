//! The `lock` interface: locks that are held for a time, each with a store that it guards.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `acquire` | who asks: a number, see below | `[token, milliseconds]` | nobody knows |
//! | `renew` | the token | the argument | nobody knows |
//! | `release` | the token | the argument | nobody knows |
//! | `write` | `[token, value]` | the argument | nobody knows |
//! | `read` | | the guarded value, nil if there is none | nothing happened |
//!
//! Whoever acquires a lock holds it for so many milliseconds from the moment *when he asked*, and
//! from every renewal on again: that is all that a client can know. A lock that somebody else holds
//! is refused at once. Whoever wants a lock asks under a number that nobody else has, and under the
//! same one again only if no answer came: the lock may be his already.
//!
//! The token is the lock's sequencer (Burrows, *The Chubby lock service*, OSDI 2006, section 2.4):
//! the guarded store refuses one that is older than the newest, if the system promises that. A
//! system of which the claim is `mutual-exclusion` promises only that no two hold a lock at once.

use checkers_core::history::{Datum, Op};
use serde::{Deserialize, Serialize};

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockRequest {
    /// Let somebody hold a lock that nobody holds.
    Acquire {
        /// The lock.
        lock: i64,
        /// Who asks.
        owner: i64,
    },
    /// Let the holder keep it for a full time again.
    Renew {
        /// The lock.
        lock: i64,
        /// What the holder was given.
        token: i64,
    },
    /// Let others have it.
    Release {
        /// The lock.
        lock: i64,
        /// What the holder was given.
        token: i64,
    },
    /// Change what the lock guards.
    Write {
        /// The lock.
        lock: i64,
        /// What the holder was given.
        token: i64,
        /// The new value.
        value: i64,
    },
    /// What the lock guards.
    Read {
        /// The lock.
        lock: i64,
    },
}

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<LockRequest> {
    let lock = op.key?;
    match (op.f, &op.value) {
        ("acquire", Datum::Int(owner)) => Some(LockRequest::Acquire { lock, owner: *owner }),
        ("renew", Datum::Int(token)) => Some(LockRequest::Renew { lock, token: *token }),
        ("release", Datum::Int(token)) => Some(LockRequest::Release { lock, token: *token }),
        ("write", Datum::Pair(token, value)) => {
            Some(LockRequest::Write { lock, token: *token, value: *value })
        }
        ("read", _) => Some(LockRequest::Read { lock }),
        _ => None,
    }
}
