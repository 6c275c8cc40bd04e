//! The first state machine of this log: a map of registers with requests, answers and records of
//! its own. Programs that were written with it go on to work, and tests look into it.

use super::machine::Applied;
use super::message::{LogBody, LogCommand, LogEntry, LogMessage, LogRecord, LogSnapshot};
use super::replicated::{Asked, Logged, Replicated};
use super::{RaftConfig, Replica};
use checkers_core::history::{Datum, Op, Outcome};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets_core::environment::MemberChange;
use targets_core::interfaces::kv::{self, KvRequest, KvResponse};
use targets_core::links::NodeId;
use targets_core::service::{Answer, Service};

/// Keys and values.
type Registers = BTreeMap<i64, i64>;
/// Keys and values in ascending order.
type Dump = Vec<(i64, i64)>;

/// A node of a Raft cluster that serves registers.
pub type Raft = Replica<Registers>;
/// Keys and values after some entry of the log.
pub type Machine = Applied<Registers>;
/// What an entry does when it is applied.
pub type Command = LogCommand<KvRequest>;
/// An entry of the log.
pub type Entry = LogEntry<KvRequest>;
/// A message between nodes.
pub type RaftMessage = LogMessage<KvRequest, Dump>;
/// What a message says.
pub type Body = LogBody<KvRequest, Dump>;
/// What a node writes to disk.
pub type RaftRecord = LogRecord<KvRequest, Dump>;
/// The effects of all entries up to an index.
pub type Snapshot = LogSnapshot<Dump>;

/// What a client asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RaftRequest {
    /// An operation of the `kv` interface.
    Kv(KvRequest),
    /// Let a node vote that does not yet. `Done` when it does, `Refused` if another change is under
    /// way or the node does not catch up.
    AddServer(NodeId),
    /// Let a node not vote any more.
    RemoveServer(NodeId),
}

impl Machine {
    /// The value of a key.
    pub fn get(&self, key: i64) -> Option<i64> {
        self.state().get(&key).copied()
    }
}

impl Logged for KvRequest {
    fn bytes_max(&self) -> usize {
        // A tag and three integers of variable length.
        31
    }
}

impl AsRef<Self> for RaftConfig {
    fn as_ref(&self) -> &Self {
        self
    }
}

impl Replicated for Registers {
    type Config = RaftConfig;
    type Request = RaftRequest;
    type Response = KvResponse;
    type Query = i64;
    type Command = KvRequest;
    type State = Dump;

    fn new(_: &RaftConfig) -> Self {
        Self::new()
    }

    fn sort(request: RaftRequest) -> Asked<i64, KvRequest> {
        match request {
            RaftRequest::Kv(KvRequest::Read { key }) => Asked::Look(key),
            RaftRequest::Kv(request) => Asked::Write(request),
            RaftRequest::AddServer(node) => Asked::Members(MemberChange::Add(node)),
            RaftRequest::RemoveServer(node) => Asked::Members(MemberChange::Remove(node)),
        }
    }

    fn apply(&mut self, _: u64, command: &KvRequest) -> KvResponse {
        match *command {
            KvRequest::Read { key } => return self.look(&key),
            KvRequest::Write { key, value } => _ = self.insert(key, value),
            KvRequest::Cas { key, from, to } => match self.get_mut(&key) {
                Some(value) if *value == from => *value = to,
                _ => return KvResponse::Mismatch,
            },
        }
        KvResponse::Done
    }

    fn look(&self, key: &i64) -> KvResponse {
        KvResponse::Value(self.get(key).copied())
    }

    fn decide_early(&self, command: KvRequest) -> Result<KvRequest, KvResponse> {
        match command {
            KvRequest::Cas { key, from, to } if self.get(&key) == Some(&from) => {
                Ok(KvRequest::Write { key, value: to })
            }
            KvRequest::Cas { .. } => Err(KvResponse::Mismatch),
            other => Ok(other),
        }
    }

    fn size(&self) -> usize {
        self.len()
    }

    fn dump(&self, _: u64) -> Dump {
        self.iter().map(|(key, value)| (*key, *value)).collect()
    }

    fn restore(&mut self, state: Dump) -> u64 {
        *self = state.into_iter().collect();
        0
    }
}

impl Service for Raft {
    fn request(op: &Op) -> Option<RaftRequest> {
        kv::request(op).map(RaftRequest::Kv)
    }

    fn answer(op: &Op, response: KvResponse) -> Answer {
        let unasked = || Answer::Settled(Outcome::Info("answered what nobody asked".into()));
        kv::answer(op, response).unwrap_or_else(unasked)
    }

    fn lost(op: &Op, why: &'static str) -> Outcome {
        kv::request(op).map_or(Outcome::Info(why.into()), |request| kv::open(request, why))
    }

    fn member_request(change: MemberChange) -> Option<RaftRequest> {
        Some(match change {
            MemberChange::Add(node) => RaftRequest::AddServer(node),
            MemberChange::Remove(node) => RaftRequest::RemoveServer(node),
        })
    }

    fn member_answer(response: KvResponse) -> Answer {
        Answer::Settled(match response {
            KvResponse::Done => Outcome::Ok(Datum::Nil),
            KvResponse::NotLeader { hint: Some(leader) } => return Answer::Elsewhere(leader),
            KvResponse::NotLeader { hint: None } => Outcome::Fail("not the leader".into()),
            KvResponse::Refused => Outcome::Fail("refused".into()),
            KvResponse::Unknown | KvResponse::Mismatch | KvResponse::Value(_) => {
                Outcome::Info("unknown".into())
            }
        })
    }

    fn describe(&self) -> String {
        self.summary()
    }
}
