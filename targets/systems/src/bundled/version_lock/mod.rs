//! Optimistic locking: nobody is kept out. Whoever wants to change a value reads its version, and
//! writes only if that is still the same.
//!
//! After H. T. Kung and John T. Robinson, *On Optimistic Methods for Concurrency Control* (ACM
//! TODS, 1981), on a replicated log. It is what etcd's users are told to do instead of relying on a
//! lock.
//!
//! ```text
//!   acquire          -> [version 4, 0 ms]        good for no time at all: it is no promise
//!   write [4, value]    the version is 4         done, and the version is 5
//!                       it is another one        refused: begin again
//! ```
//!
//! It claims `versioned` locks: no update is lost, whatever clocks, pauses and delays do. The price
//! is work that is thrown away when several want the same lock.

mod catalogue;
#[cfg(test)]
mod tests;

pub use catalogue::TARGET;

use crate::bundled::raft::Replica;
use crate::machine::StateMachine;
use crate::named::named;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets_core::interfaces::lock::LockRequest;
use targets_core::interfaces::{Reply, Request, Value};

/// A node.
pub type VersionLock = Replica<Versions>;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// A version is compared when a write is proposed, not when it is applied.
        ComparedAtProposal = "compared-at-proposal",
        /// A snapshot keeps the values and not how often they were changed.
        VersionsStartAgain = "versions-start-again",
    }
}

/// Stands for the version that a value has, whichever it is. Only [`Bug::ComparedAtProposal`]
/// writes so.
const ANY_VERSION: i64 = -1;

/// Values with the number of their changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Versioned(BTreeMap<i64, (i64, i64)>);

/// The state machine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Versions {
    values: Versioned,
    /// [`Bug::VersionsStartAgain`].
    starts_again: bool,
}

impl Versions {
    /// How often the value of a lock was changed.
    fn version(&self, lock: i64) -> i64 {
        self.values.0.get(&lock).map_or(0, |(version, _)| *version)
    }
}

impl StateMachine for Versions {
    /// Whether versions start again, which is a mistake.
    type Config = bool;
    type State = Versioned;

    fn new(starts_again: &bool) -> Self {
        Self { starts_again: *starts_again, ..Self::default() }
    }

    fn apply(&mut self, _: u64, request: &Request) -> Reply {
        match *request {
            Request::Lock(LockRequest::Acquire { lock, .. }) => {
                Reply::Value(Value::List(vec![Value::Int(self.version(lock)), Value::Int(0)]))
            }
            Request::Lock(LockRequest::Write { lock, token, value }) => {
                let version = self.version(lock);
                if token != version && token != ANY_VERSION {
                    return Reply::Refused("changed".into());
                }
                self.values.0.insert(lock, (version + 1, value));
                Reply::Done
            }
            Request::Lock(LockRequest::Renew { lock, token }) if token != self.version(lock) => {
                Reply::Refused("changed".into())
            }
            // Nobody holds anything, so there is nothing to keep or to give back.
            Request::Lock(LockRequest::Renew { .. } | LockRequest::Release { .. }) => Reply::Done,
            _ => self.look(request),
        }
    }

    fn look(&self, request: &Request) -> Reply {
        match request {
            Request::Lock(LockRequest::Read { lock }) => {
                Reply::Value(self.values.0.get(lock).map(|(_, value)| *value).into())
            }
            _ => Reply::Refused("this system serves locks".into()),
        }
    }

    fn size(&self) -> usize {
        self.values.0.len()
    }

    fn dump(&self) -> Versioned {
        self.values.clone()
    }

    fn restore(&mut self, state: Versioned) {
        self.values = state;
        if self.starts_again {
            self.values.0.values_mut().for_each(|(version, _)| *version = 0);
        }
    }

    fn decide_early(&self, request: Request) -> Result<Request, Reply> {
        match request {
            Request::Lock(LockRequest::Write { lock, token, value }) => {
                if token != self.version(lock) {
                    return Err(Reply::Refused("changed".into()));
                }
                Ok(Request::Lock(LockRequest::Write { lock, token: ANY_VERSION, value }))
            }
            other => Ok(other),
        }
    }
}
