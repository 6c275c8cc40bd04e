//! The client library: asks one server or a majority of several, and says what came of it.
//!
//! ```text
//!   acquire   Set to all      yes from a majority, in time  -> [token, milliseconds]
//!                             anything else                 -> Delete to all; refused
//!   renew     Extend to all   yes from a majority           -> done
//!   release   Delete to all   answers of a majority         -> done
//! ```
//!
//! As Redlock does it (redis.io, "Distributed Locks with Redis"). Clients of the harness do not run
//! code of a system, so each node runs the library for those who ask it.

use super::message::{Answer, CallId, Command};
use crate::parts::quorum::majority;
use targets_core::interfaces::lock::LockRequest;
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;
use targets_core::vec_map::VecMap;

/// What the library is doing for somebody.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) id: RequestId,
    pub(super) request: LockRequest,
    /// The holder's number: a new one for an acquire.
    pub(super) token: i64,
    pub(super) began_ns: u64,
    pub(super) servers: Vec<NodeId>,
    answers: VecMap<NodeId, Answer>,
}

/// How a call stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// Answers are missing.
    Open,
    /// A majority has done it.
    Done,
    /// No majority will.
    Refused,
    /// The guarded value.
    Value(Option<i64>),
}

impl Call {
    pub(super) fn new(
        (id, request): (RequestId, LockRequest),
        token: i64,
        began_ns: u64,
        servers: Vec<NodeId>,
    ) -> Self {
        Self { id, request, token, began_ns, servers, answers: VecMap::new() }
    }

    /// What every server is told.
    pub(super) fn command(&self, expires: bool) -> Command {
        let token = self.token;
        match self.request {
            LockRequest::Acquire { lock, .. } => Command::Set { lock, token, expires },
            LockRequest::Renew { lock, .. } => Command::Extend { lock, token },
            LockRequest::Release { lock, .. } => Command::Delete { lock, token },
            LockRequest::Write { lock, value, .. } => Command::Write { lock, value },
            LockRequest::Read { lock } => Command::Read { lock },
        }
    }

    /// A server has answered, perhaps once more.
    pub(super) fn hear(&mut self, from: NodeId, answer: Answer) {
        self.answers.insert(from, answer);
    }

    /// What the answers so far come to.
    pub(super) fn standing(&self) -> Standing {
        let majority = majority(self.servers.len());
        let count = |wanted: Answer| self.answers.values().filter(|a| **a == wanted).count();
        let (yes, no) = (count(Answer::Yes), count(Answer::No));
        let value = self.answers.values().find_map(|answer| match answer {
            Answer::Value(value) => Some(*value),
            _ => None,
        });
        match (value, self.request) {
            (Some(value), _) => Standing::Value(value),
            // Whoever releases wants to be rid of it, and does not care where it was held.
            (_, LockRequest::Release { .. }) if yes + no >= majority => Standing::Done,
            _ if yes >= majority => Standing::Done,
            _ if no > self.servers.len() - majority => Standing::Refused,
            _ => Standing::Open,
        }
    }
}

/// The calls of a node that are under way.
#[derive(Clone, Debug, Default)]
pub(super) struct Calls {
    open: VecMap<CallId, Call>,
}

impl Calls {
    pub(super) fn begin(&mut self, number: CallId, call: Call) {
        self.open.insert(number, call);
    }

    pub(super) fn get(&mut self, number: CallId) -> Option<&mut Call> {
        self.open.get_mut(&number)
    }

    pub(super) fn end(&mut self, number: CallId) -> Option<Call> {
        self.open.remove(&number)
    }

    /// Those that began before this time.
    pub(super) fn before(&self, time_ns: u64) -> Vec<CallId> {
        let old = self.open.iter().filter(|(_, call)| call.began_ns <= time_ns);
        old.map(|(number, _)| *number).collect()
    }
}
