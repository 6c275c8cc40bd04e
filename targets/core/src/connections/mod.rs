//! Faults of single TCP connections. A cut link only delays a reply, because TCP sends it again;
//! these reset its connection, or stall it while the others go on.

mod call_table;
mod connection;
mod interceptor;
mod protocols;
mod responses;
mod selection;
#[cfg(test)]
mod tests;

pub use call_table::REQUEST_TIMES_MAX;
pub use connection::{Decision, TcpSegment};
pub use interceptor::Interceptor;
pub use protocols::UNNAMED;
pub use responses::ErrorResponse;
pub use selection::{ANY_PART, is_name_of, name_with_token};

use crate::links::Endpoint;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The id under which [`ConnectionEffect::Observe`] is active. No fault has it.
pub const OBSERVER_ID: u32 = u32::MAX;

/// Further variants of a call are taken for repetitions.
pub const VARIANTS_MAX: usize = 100;

/// What happens to a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ConnectionEffect {
    /// It is reset instead of carrying any data.
    Reset,
    /// The request arrives, and the connection is reset instead of carrying the reply.
    DropReply,
    /// The request arrives, and the reply waits for the end of the fault.
    HoldReply,
    /// The request never arrives, and its caller gets an HTTP error.
    RejectRequest,
    /// The request arrives, and its caller gets an HTTP error in place of the reply.
    ReplaceReply,
    /// The connection is reset instead of carrying the request.
    DropRequest,
    /// The reply is held, so that its caller can be killed before it acts on it.
    KillCaller,
    /// Nothing happens to it. Under [`OBSERVER_ID`], its calls are counted.
    Observe,
}

impl ConnectionEffect {
    /// Whether it hits a request before its delivery, and not a reply.
    pub fn hits_requests(self) -> bool {
        matches!(self, Self::RejectRequest | Self::DropRequest)
    }

    /// Whether the caller gets an HTTP error.
    pub fn is_error_response(self) -> bool {
        matches!(self, Self::RejectRequest | Self::ReplaceReply)
    }
}

/// Which replies a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Replies {
    /// Every one.
    All,
    /// Only this one, counted from 1.
    Nth(u32),
    /// One of each kind of exchange in turn, in an order that this seed decides.
    EachKind(u64),
    /// So many of the first.
    First(u32),
}

/// A fault of the connections on some links.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConnectionFault {
    /// What it does.
    pub effect: ConnectionEffect,
    /// Each from the end that replies to the end that asks.
    pub links: Vec<(Endpoint, Endpoint)>,
    /// Of the replies to matching requests.
    pub replies: Replies,
    /// Text that the request must contain, in any case.
    pub matching: String,
    /// The name of the call in reports. With one, [`Replies::Nth`] does not count repetitions.
    pub named: Option<String>,
    /// The status of an HTTP error.
    pub status: u16,
    /// Whether the reset after a lost reply is put off until the rest of a pipeline has arrived.
    pub awaits_pipeline: bool,
}

impl ConnectionFault {
    /// It has no links yet.
    pub fn new(effect: ConnectionEffect, replies: Replies) -> Self {
        Self {
            effect,
            links: Vec::new(),
            replies,
            matching: String::new(),
            named: None,
            status: 503,
            awaits_pipeline: false,
        }
    }
}

/// A connection or a thread that a fault has hit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Hit {
    /// How long before the end of the fault.
    pub age_us: u64,
    /// What happened to it.
    pub text: String,
}

/// What a fault has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hits {
    /// How often it has hit.
    pub count: u64,
    /// The first of them.
    pub first: Vec<Hit>,
    /// What an observer has seen.
    pub calls: Vec<Call>,
    /// The requests on its own links, by name.
    pub activity: BTreeMap<String, CallActivity>,
    /// Of a slowdown.
    pub slowed_functions: BTreeSet<String>,
    /// What a slowdown without a function has found: a node, a kind of thread, and its function.
    pub frequent_functions: Vec<(crate::links::NodeId, String, String)>,
}

/// What a fault has done so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InterceptionState {
    /// The caller of the first call that it has hit.
    pub first_caller: Option<Endpoint>,
    /// When it first hit. On real nodes, this is a time of the machine's monotonic clock.
    pub first_hit_ns: Option<u64>,
    /// Whether it holds a reply that its caller still waits for, or has yet to reset that caller.
    pub is_holding: bool,
}

/// The calls of one name from one endpoint to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    pub caller: Endpoint,
    pub server: Endpoint,
    pub name: String,
    /// Since the observer last began, without handshakes.
    pub count: u64,
    /// How many of those were no reads, and how many of these got the status 201, 202 or 204.
    pub writes: u64,
    pub accepted_writes: u64,
    /// False if each of its requests is known to be a read.
    pub may_write: bool,
    /// Whether one of its requests was sent before the reply to an earlier one had arrived.
    pub is_pipelined: bool,
    /// The longest time between a reply and one of its requests on the same connection.
    pub longest_pause_ms: u64,
    pub hits: BTreeMap<ConnectionEffect, u64>,
    /// The fingerprints of its requests and of its replies, since the observer last began.
    pub requests: BTreeSet<u64>,
    pub replies: BTreeSet<u64>,
    /// The digests of the words in its requests that mix letters and digits, each with the
    /// fingerprints of the replies to those requests.
    pub tokens: BTreeMap<u32, BTreeSet<u64>>,
    /// For each repetition of a request that had new tokens, those tokens.
    pub tokens_of_repetitions: Vec<Vec<u32>>,
    /// When its last request was sent that got a reply other than an HTTP server error. The clock
    /// is that of [`InterceptionState::first_hit_ns`].
    pub last_answered_ns: Option<u64>,
    /// When its first request after the hit of a fault was sent that got a reply. Server errors
    /// do not count if the clients have got one for a request from before the hit.
    pub answered_after_hit_ns: Option<u64>,
    /// When the clients sent it, up to a limit. Empty for other callers.
    pub request_times_ns: Vec<u64>,
    /// How long before the end of the observation its last new unreadable request was sent.
    pub unreadable_age_ms: Option<u64>,
}

impl Call {
    /// For a change of the clock to which they refer.
    pub fn times_mut(&mut self) -> impl Iterator<Item = &mut u64> {
        let answers = self.last_answered_ns.iter_mut().chain(&mut self.answered_after_hit_ns);
        answers.chain(&mut self.request_times_ns)
    }
}

/// How often and when a call was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallActivity {
    pub count: u64,
    pub first_ns: u64,
    pub last_ns: u64,
}

impl Hits {
    /// `first` has the age in microseconds and the text of each.
    pub fn new(count: u64, first: impl Iterator<Item = (u64, String)>) -> Self {
        let first = first.map(|(age_us, text)| Hit { age_us, text }).collect();
        Self { count, first, ..Self::default() }
    }
}
