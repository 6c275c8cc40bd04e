//! The state machine: locks, the sessions that hold them, and what they guard.
//!
//! ```text
//!   session 17 --holds--> lock 3   sequencer 8        guarded value 5, written with sequencer 8
//!      |
//!      '-- lives until 12.4 s of the log's time; its lock is free a lock delay later
//! ```
//!
//! The rules of a cell, and with them its planted bug, are part of the state, so that all copies go
//! by the same ones.

use super::Bug;
use crate::machine::StateMachine;
use serde::{Deserialize, Serialize};
use targets_core::interfaces::lock::LockRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::vec_map::VecMap;

/// What a cell goes by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rules {
    /// How long a session lives after it was last heard of, and how long its client may rely on it.
    pub lease_ms: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

impl Rules {
    fn lease_ns(&self) -> u64 {
        self.lease_ms * 1_000_000
    }

    /// How long a lock stays taken after its session is over. A leader whose clock is fast by a
    /// quarter makes 80 of a lease; the rest is for writes that are on their way.
    fn delay_ns(&self) -> u64 {
        if self.bug == Some(Bug::NoLockDelay) { 0 } else { self.lease_ns() / 2 }
    }
}

/// Everything that a cell knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cell {
    rules: Rules,
    now_ns: u64,
    /// By the number under which a client asked: when its session is over.
    sessions: VecMap<i64, u64>,
    /// When the sessions that are over were forgotten last.
    forgot_ns: u64,
    locks: VecMap<i64, Lock>,
}

/// A lock, and what it guards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Lock {
    /// The session that holds it.
    holder: Option<i64>,
    /// Counts how often it was given to somebody.
    sequencer: i64,
    value: Option<i64>,
}

impl StateMachine for Cell {
    type Config = Rules;
    type State = Self;

    fn new(rules: &Rules) -> Self {
        Self { rules: *rules, ..Self::default() }
    }

    fn apply(&mut self, time_ns: u64, request: &Request) -> Reply {
        let Request::Lock(request) = request else { return self.look(request) };
        self.now_ns = time_ns;
        self.end_sessions();
        match *request {
            LockRequest::Acquire { lock, owner } => self.acquire(lock, owner),
            LockRequest::Renew { lock, token } => self.renew(lock, token),
            LockRequest::Release { lock, token } => self.release(lock, token),
            LockRequest::Write { lock, token, value } => self.write(lock, token, value),
            LockRequest::Read { lock } => self.read(lock),
        }
    }

    fn look(&self, request: &Request) -> Reply {
        match request {
            Request::Lock(LockRequest::Read { lock }) => self.read(*lock),
            _ => Reply::Refused("this system serves locks".into()),
        }
    }

    fn size(&self) -> usize {
        self.sessions.len() + self.locks.len()
    }

    fn dump(&self) -> Self {
        self.clone()
    }

    fn restore(&mut self, state: Self) {
        *self = state;
    }
}

impl Cell {
    fn has(&self, bug: Bug) -> bool {
        self.rules.bug == Some(bug)
    }

    /// When a session ends that is heard of now.
    fn lease_end(&self) -> u64 {
        self.now_ns + self.rules.lease_ns()
    }

    /// Frees what sessions held that are over.
    fn end_sessions(&mut self) {
        let (now_ns, delay_ns) = (self.now_ns, self.rules.delay_ns());
        let is_over = |until_ns: u64| until_ns + delay_ns <= now_ns;
        for lock in self.locks.values_mut() {
            let until_ns = lock.holder.and_then(|holder| self.sessions.get(&holder));
            if until_ns.is_some_and(|until_ns| is_over(*until_ns)) {
                lock.holder = None;
            }
        }
        // Who holds nothing any more is in nobody's way, and every question opens a session: they
        // are forgotten now and then, and not at every step.
        if now_ns >= self.forgot_ns + self.rules.lease_ns() {
            self.forgot_ns = now_ns;
            self.sessions.retain(|_, until_ns| !is_over(*until_ns));
        }
    }

    fn acquire(&mut self, lock: i64, owner: i64) -> Reply {
        let until_ns = self.lease_end();
        let lock = self.locks.entry(lock).or_default();
        match lock.holder {
            // Its answer was lost, and the client has come back.
            Some(holder) if holder == owner => {
                if self.rules.bug != Some(Bug::OwnGhost) {
                    self.sessions.insert(owner, until_ns);
                }
            }
            Some(_) => {
                // A session lives from its client's first question on.
                self.sessions.entry(owner).or_insert(until_ns);
                return Reply::Refused("held".into());
            }
            None => {
                if self.rules.bug == Some(Bug::GrantedAfterExpiry) {
                    self.sessions.entry(owner).or_insert(until_ns);
                } else {
                    self.sessions.insert(owner, until_ns);
                }
                lock.holder = Some(owner);
                lock.sequencer += 1;
            }
        }
        let lease_ms = Value::Int(self.rules.lease_ms as i64);
        Reply::Value(Value::List(vec![Value::Int(lock.sequencer), lease_ms]))
    }

    /// The session that holds a lock under this sequencer.
    fn holder(&self, lock: i64, token: i64) -> Option<i64> {
        let lock = self.locks.get(&lock)?;
        lock.holder.filter(|_| lock.sequencer == token)
    }

    fn renew(&mut self, lock: i64, token: i64) -> Reply {
        match self.holder(lock, token) {
            // A session that is over lives again if nobody else could have its lock so far.
            Some(holder) => _ = self.sessions.insert(holder, self.lease_end()),
            None if self.has(Bug::HolderNotTold) => {}
            None => return Reply::Refused("not held".into()),
        }
        Reply::Done
    }

    fn release(&mut self, lock: i64, token: i64) -> Reply {
        let Some(holder) = self.holder(lock, token) else {
            return Reply::Refused("not held".into());
        };
        let until_ns = self.sessions.remove(&holder);
        let is_over = until_ns.is_none_or(|until_ns| until_ns <= self.now_ns);
        if is_over && self.has(Bug::HalfReleased) {
            // The session is forgotten, and with it that a lock is to be freed when it ends.
            return Reply::Refused("session expired".into());
        }
        self.locks.entry(lock).or_default().holder = None;
        Reply::Done
    }

    /// The guarded store. A sequencer is good until the lock is given to somebody else.
    fn write(&mut self, lock: i64, token: i64, value: i64) -> Reply {
        let ignored = self.has(Bug::SequencerIgnored);
        let lock = self.locks.entry(lock).or_default();
        if token != lock.sequencer && !ignored {
            return Reply::Refused("old sequencer".into());
        }
        lock.value = Some(value);
        Reply::Done
    }

    fn read(&self, lock: i64) -> Reply {
        Reply::Value(self.locks.get(&lock).and_then(|lock| lock.value).into())
    }
}
