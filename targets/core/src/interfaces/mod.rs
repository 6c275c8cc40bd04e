//! What a system can be asked: one file for each interface, with its requests, its answers, and
//! what each answer and what silence mean for the operation.
//!
//! ```text
//!   Op --Interface::request--> Request ---> system ---> Reply --Request::answer--> ok, fail, info
//!                                 '----------- silence -------Request::silence---> fail or info
//! ```
//!
//! Clients of real and of simulated nodes read an answer with the same code. A system that speaks
//! [`Request`] and [`Reply`] serves an interface by answering its requests: [`crate::service`].

pub mod bank;
pub mod broadcast;
pub mod commands;
pub mod commit;
pub mod consensus;
pub mod counter;
pub mod ids;
pub mod kv;
pub mod lock;
pub mod log;
pub mod queue;
pub mod set;
pub mod topic;
pub mod txn;

use crate::environment::MemberChange;
use crate::links::NodeId;
use bank::BankRequest;
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::ranges::RangeRequest;
use commit::CommitRequest;
use consensus::ConsensusRequest;
use counter::CounterRequest;
use ids::IdsRequest;
use kv::KvRequest;
use lock::LockRequest;
use log::LogRequest;
use queue::QueueRequest;
use serde::{Deserialize, Serialize};
use set::SetRequest;
use std::borrow::Cow;
use topic::TopicRequest;
use txn::{Micro, TxnRequest};

/// What a system can be asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interface {
    /// Read, write and compare-and-set per key.
    Kv,
    /// One value is decided for each key.
    Consensus,
    /// Locks that are held for a time, and what they guard.
    Lock,
    /// Transactions on registers and lists.
    Txn,
    /// Sets that elements are added to.
    Set,
    /// Numbers that are added to.
    Counter,
    /// Queues.
    Queue,
    /// Append-only logs.
    Log,
    /// Numbers that nobody else is given.
    Ids,
    /// Accounts that money is moved between.
    Bank,
    /// Transactions that every node takes part in.
    Commit,
    /// Programs that judge the system by themselves.
    Commands,
    /// Logs that transactions send to, and that a consumer group works through.
    Topic,
    /// Messages that reach every node.
    Broadcast,
}

/// What an answer means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The operation is over.
    Settled(Outcome),
    /// Nothing was done; that node should be asked.
    Elsewhere(NodeId),
}

/// What a client asks, in the words of the interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Through `kv`.
    Kv(KvRequest),
    /// Through `consensus`.
    Consensus(ConsensusRequest),
    /// Through `lock`.
    Lock(LockRequest),
    /// Through `txn`.
    Txn(TxnRequest),
    /// Through `set`.
    Set(SetRequest),
    /// Through `counter`.
    Counter(CounterRequest),
    /// Through `queue`.
    Queue(QueueRequest),
    /// Through `log`.
    Log(LogRequest),
    /// Through `ids`.
    Ids(IdsRequest),
    /// Through `bank`.
    Bank(BankRequest),
    /// Through `commit`.
    Commit(CommitRequest),
    /// For another set of members.
    Members(MemberChange),
    /// Through `topic`.
    Topic(TopicRequest),
    /// A delete, scan or batch, which only the clients of databases send.
    Range(RangeRequest),
}

impl Interface {
    /// All of them.
    pub const ALL: [Self; 14] = [
        Self::Kv,
        Self::Consensus,
        Self::Lock,
        Self::Txn,
        Self::Set,
        Self::Counter,
        Self::Queue,
        Self::Log,
        Self::Ids,
        Self::Bank,
        Self::Commit,
        Self::Commands,
        Self::Topic,
        Self::Broadcast,
    ];

    /// Its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kv => "kv",
            Self::Consensus => "consensus",
            Self::Lock => "lock",
            Self::Txn => "txn",
            Self::Set => "set",
            Self::Counter => "counter",
            Self::Queue => "queue",
            Self::Log => "log",
            Self::Ids => "ids",
            Self::Bank => "bank",
            Self::Commit => "commit",
            Self::Commands => "commands",
            Self::Topic => "topic",
            Self::Broadcast => "broadcast",
        }
    }

    /// The operation as a request of this interface; nothing if the interface has none for it.
    pub fn request(self, op: &Op) -> Option<Request> {
        match self {
            Self::Kv => kv::request(op).map(Request::Kv),
            Self::Consensus => consensus::request(op).map(Request::Consensus),
            Self::Lock => lock::request(op).map(Request::Lock),
            Self::Txn => txn::request(op).map(Request::Txn),
            Self::Set => set::request(op).map(Request::Set),
            Self::Counter => counter::request(op).map(Request::Counter),
            Self::Queue => queue::request(op).map(Request::Queue),
            Self::Log => log::request(op).map(Request::Log),
            Self::Ids => ids::request(op).map(Request::Ids),
            Self::Bank => bank::request(op).map(Request::Bank),
            Self::Commit => commit::request(op).map(Request::Commit),
            Self::Topic => topic::request(op).map(Request::Topic),
            Self::Broadcast => broadcast::request(op).map(Request::Set),
            // No node is asked: a program runs.
            Self::Commands => None,
        }
    }

    /// The same for a store that may also have deletes, scans and batches.
    pub fn request_or_range(self, op: &Op) -> Option<Request> {
        let range = || RangeRequest::of(op).filter(|_| self == Self::Kv);
        self.request(op).or_else(|| range().map(Request::Range))
    }

    /// Shows every key that an operation is about, with the values that belong to it, and puts
    /// another key in its place. The keys of a transaction stand in its argument.
    pub fn rename_keys(
        self,
        key: &mut Option<i64>,
        argument: &mut serde_json::Value,
        rename: &mut dyn FnMut(i64, &mut serde_json::Value) -> i64,
    ) {
        match (self, key) {
            (_, Some(key)) => *key = rename(*key, argument),
            (Self::Txn | Self::Topic, None) => txn::rename(argument, rename),
            // The bounds of a scan, or the entries of its result or of a batch.
            (Self::Kv, None) => {
                for part in argument.as_array_mut().into_iter().flatten() {
                    let key = if part.is_array() { part.get_mut(0) } else { Some(part) };
                    if let Some((number, key)) = key.and_then(|it| Some((it.as_i64()?, it))) {
                        *key = rename(number, &mut serde_json::Value::Null).into();
                    }
                }
            }
            (_, None) => {}
        }
    }

    /// The keys that an operation is about, in the order in which it names them.
    pub fn keys(self, key: Option<i64>, argument: &serde_json::Value) -> Vec<i64> {
        let mut keys = Vec::new();
        self.rename_keys(&mut key.clone(), &mut argument.clone(), &mut |key, _| {
            keys.push(key);
            key
        });
        keys
    }
}

impl Request {
    /// Whether it changes nothing, so that nobody needs to know whether it was done.
    pub fn only_looks(&self) -> bool {
        match self {
            Self::Kv(request) => matches!(request, KvRequest::Read { .. }),
            Self::Consensus(request) => matches!(request, ConsensusRequest::Learn { .. }),
            Self::Lock(request) => matches!(request, LockRequest::Read { .. }),
            Self::Txn(TxnRequest(steps)) => steps.iter().all(|step| matches!(step, Micro::Read(_))),
            Self::Set(request) => matches!(request, SetRequest::Read { .. }),
            Self::Counter(request) => matches!(request, CounterRequest::Read { .. }),
            Self::Log(request) => matches!(request, LogRequest::Poll { .. }),
            Self::Bank(request) => matches!(request, BankRequest::Read),
            Self::Commit(request) => matches!(request, CommitRequest::Outcome { .. }),
            Self::Topic(request) => matches!(request, TopicRequest::Read { .. }),
            Self::Range(request) => matches!(request, RangeRequest::Scan(..)),
            // An id that nobody was shown is of no use to anybody, but a queue has lost a value.
            Self::Ids(IdsRequest) | Self::Queue(_) | Self::Members(_) => false,
        }
    }

    /// An upper bound of its size on the wire: variable-length integers take up to ten bytes each,
    /// and a request has at most three of them, a step of a transaction two.
    pub fn bytes_max(&self) -> usize {
        match self {
            Self::Txn(TxnRequest(steps)) => 14 + 21 * steps.len(),
            Self::Topic(TopicRequest::Txn { sends, .. }) => 14 + 20 * sends.len(),
            Self::Range(RangeRequest::Batch(entries)) => 14 + 21 * entries.len(),
            _ => 34,
        }
    }

    /// What it means that no answer came although the request was sent.
    pub fn silence(&self, why: impl Into<Cow<'static, str>>) -> Outcome {
        if self.only_looks() { Outcome::Fail(why.into()) } else { Outcome::Info(why.into()) }
    }

    /// What an answer means for the operation that was asked for in this way.
    pub fn answer(&self, op: &Op, reply: Reply) -> Answer {
        match reply {
            Reply::Elsewhere(node) => Answer::Elsewhere(node),
            reply => Answer::Settled(self.outcome(op, reply)),
        }
    }

    /// The same for a client that does not follow a redirect.
    pub fn outcome(&self, op: &Op, reply: Reply) -> Outcome {
        match reply {
            Reply::Done => Outcome::Ok(op.value.clone()),
            Reply::Value(value) => Outcome::Ok(value.into()),
            Reply::Refused(why) => Outcome::Fail(why),
            Reply::Elsewhere(_) => self.silence("redirected"),
            Reply::Unknown => self.silence("unknown"),
        }
    }
}

/// What a client is answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// It was done, and the operation's argument says all there is to say.
    Done,
    /// It was done, with this result.
    Value(Value),
    /// It was certainly not done, and will not be.
    Refused(Cow<'static, str>),
    /// Nothing was done; that node should be asked.
    Elsewhere(NodeId),
    /// It may or may not happen: the node lost track of the request.
    Unknown,
}

impl Reply {
    /// Nothing was done because this node does not lead; whoever does is asked next, if known.
    pub fn not_leader(hint: Option<NodeId>) -> Self {
        hint.map_or(Self::Refused("not the leader".into()), Self::Elsewhere)
    }
}

/// The result of an operation as it stands in the history.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Value {
    /// Nothing.
    #[default]
    Nil,
    /// A number.
    Int(i64),
    /// A word.
    Text(Cow<'static, str>),
    /// Several values in order.
    List(Vec<Value>),
    /// Values by names.
    Map(Vec<(String, Value)>),
}

impl From<Value> for serde_json::Value {
    fn from(value: Value) -> Self {
        match value {
            Value::Nil => Self::Null,
            Value::Int(number) => number.into(),
            Value::Text(text) => text.into(),
            Value::List(values) => values.into_iter().map(Self::from).collect(),
            Value::Map(values) => {
                values.into_iter().map(|(name, value)| (name, Self::from(value))).collect()
            }
        }
    }
}

impl From<Value> for Datum {
    fn from(value: Value) -> Self {
        match value {
            Value::Nil => Self::Nil,
            Value::Int(number) => Self::Int(number),
            other => Self::from_json(other.into()),
        }
    }
}

impl From<Option<i64>> for Value {
    fn from(number: Option<i64>) -> Self {
        number.map_or(Self::Nil, Self::Int)
    }
}
