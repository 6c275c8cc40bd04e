//! What the log has to know of what it replicates.
//!
//! ```text
//!   StateMachine --- every one is ---> Replicated <--- a map of registers (`super::registers`)
//!                                          |
//!                                     Replica<M>: the log
//! ```
//!
//! A new system writes a [`StateMachine`] and never sees this module. The trait exists because the
//! first state machine has requests, answers and records of its own, which programs still use.

use super::{RaftConfig, Replica};
use crate::machine::StateMachine;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::fmt::Debug;
use targets_core::environment::MemberChange;
use targets_core::interfaces::kv::KvResponse;
use targets_core::interfaces::{Reply, Request};
use targets_core::service::Serves;

/// A state machine as the log drives it.
pub trait Replicated: Clone + Debug + Send + 'static {
    /// How every node is set up, the log included.
    type Config: AsRef<RaftConfig> + Clone + Debug + Send + 'static;
    /// What clients ask.
    type Request: Clone + Debug + Serialize + DeserializeOwned + Send + 'static;
    /// What clients are answered. The log itself answers in the words of `kv`.
    type Response: From<KvResponse> + Clone + Debug + Serialize + DeserializeOwned + Send + 'static;
    /// A question that changes nothing.
    type Query: Clone + Debug + Send + 'static;
    /// What a client's command is in the log.
    type Command: Logged;
    /// The data as a snapshot holds it.
    type State: Clone + Debug + Serialize + DeserializeOwned + Send + 'static;

    /// Its state before the first entry.
    fn new(config: &Self::Config) -> Self;

    /// What a request is to the log.
    fn sort(request: Self::Request) -> Asked<Self::Query, Self::Command>;

    /// Does what an entry says, at this time of the log.
    fn apply(&mut self, time_ns: u64, command: &Self::Command) -> Self::Response;

    /// Answers a question.
    fn look(&self, query: &Self::Query) -> Self::Response;

    /// As [`StateMachine::decide_early`].
    ///
    /// # Errors
    /// The answer to a command that need not be proposed.
    fn decide_early(&self, command: Self::Command) -> Result<Self::Command, Self::Response>;

    /// How many keys or elements a snapshot would hold.
    fn size(&self) -> usize;

    /// The data, and the log's time.
    fn dump(&self, time_ns: u64) -> Self::State;

    /// Replaces the data, and says what the log's time was.
    fn restore(&mut self, state: Self::State) -> u64;
}

/// What a request is to the log.
#[derive(Clone, Debug)]
pub enum Asked<Q, C> {
    /// It changes nothing, and nothing is written for it.
    Look(Q),
    /// It becomes an entry.
    Write(C),
    /// It changes who votes.
    Members(MemberChange),
}

/// A client's command as it stands in the log.
pub trait Logged:
    Clone + Debug + PartialEq + Eq + Serialize + DeserializeOwned + Send + 'static
{
    /// An upper bound of its size on the wire.
    fn bytes_max(&self) -> usize;

    /// The log's time when it was proposed.
    fn time_ns(&self) -> u64 {
        0
    }

    /// Notes the log's time when it is proposed.
    fn set_time_ns(&mut self, time_ns: u64) {
        let _ = time_ns;
    }
}

/// Something with the log's time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timed<T> {
    /// The log's time in nanoseconds.
    pub time_ns: u64,
    /// What was done, or held, then.
    pub what: T,
}

impl Logged for Timed<Request> {
    fn bytes_max(&self) -> usize {
        // The time is an integer of up to ten bytes.
        10 + self.what.bytes_max()
    }

    fn time_ns(&self) -> u64 {
        self.time_ns
    }

    fn set_time_ns(&mut self, time_ns: u64) {
        self.time_ns = time_ns;
    }
}

/// How a node of a system on this log is set up: the log, and what its state machine wants to know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaConfig<C> {
    /// The log.
    pub log: RaftConfig,
    /// The state machine.
    pub machine: C,
}

impl<C> AsRef<RaftConfig> for ReplicaConfig<C> {
    fn as_ref(&self) -> &RaftConfig {
        &self.log
    }
}

impl<M: StateMachine> Replicated for M {
    type Config = ReplicaConfig<M::Config>;
    type Request = Request;
    type Response = Reply;
    type Query = Request;
    type Command = Timed<Request>;
    type State = Timed<M::State>;

    fn new(config: &Self::Config) -> Self {
        M::new(&config.machine)
    }

    fn sort(request: Request) -> Asked<Request, Timed<Request>> {
        match request {
            Request::Members(change) => Asked::Members(change),
            request if request.only_looks() => Asked::Look(request),
            what => Asked::Write(Timed { time_ns: 0, what }),
        }
    }

    fn apply(&mut self, time_ns: u64, command: &Timed<Request>) -> Reply {
        StateMachine::apply(self, time_ns, &command.what)
    }

    fn look(&self, query: &Request) -> Reply {
        StateMachine::look(self, query)
    }

    fn decide_early(&self, command: Timed<Request>) -> Result<Timed<Request>, Reply> {
        let Timed { time_ns, what } = command;
        StateMachine::decide_early(self, what).map(|what| Timed { time_ns, what })
    }

    fn size(&self) -> usize {
        StateMachine::size(self)
    }

    fn dump(&self, time_ns: u64) -> Timed<M::State> {
        Timed { time_ns, what: StateMachine::dump(self) }
    }

    fn restore(&mut self, state: Timed<M::State>) -> u64 {
        StateMachine::restore(self, state.what);
        state.time_ns
    }
}

impl<M: StateMachine> Serves for Replica<M> {
    const MEMBERS_CHANGE: bool = true;

    fn describe(&self) -> String {
        self.summary()
    }
}
