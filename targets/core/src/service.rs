//! What a protocol has to say to be put on trial in the simulated world: how a client's operation
//! is asked of it, and what its answers mean.
//!
//! ```text
//!   Op --request--> P::Request ..... P::Response --answer--> Settled(outcome) | Elsewhere(node)
//!    '---------------- nothing comes back -------- lost ---> fail or info
//! ```
//!
//! [`Protocol`] is all that it takes to run; this is all that it takes to be tested.
//!
//! A client is a session: it remembers the newest place of the system's history that it has seen,
//! until the outcome of an operation is `info`. Whoever acts in its place then is another process
//! in the history of the run, and begins a new session.

pub use crate::interfaces::Answer;

use crate::environment::MemberChange;
use crate::interfaces::{Interface, Reply, Request};
use crate::protocol::Protocol;
use crate::replica_history::Position;
use checkers_core::history::{Datum, Op, Outcome};

/// A protocol that clients can use.
pub trait Service: Protocol {
    /// The operation in the protocol's own words; nothing if it has none for it.
    fn request(op: &Op) -> Option<Self::Request>;

    /// What an answer to the operation means.
    fn answer(op: &Op, response: Self::Response) -> Answer;

    /// What it means that no answer came although the request was sent: `Fail` only if the
    /// operation changes nothing.
    fn lost(op: &Op, why: &'static str) -> Outcome;

    /// As [`Service::request`], for a protocol that serves several interfaces: the same function
    /// may ask for something else through another one.
    fn request_through(interface: Interface, op: &Op) -> Option<Self::Request> {
        let _ = interface;
        Self::request(op)
    }

    /// As [`Service::answer`], for a protocol that serves several interfaces.
    fn answer_through(interface: Interface, op: &Op, response: Self::Response) -> Answer {
        let _ = interface;
        Self::answer(op, response)
    }

    /// As [`Service::lost`], for a protocol that serves several interfaces.
    fn lost_through(interface: Interface, op: &Op, why: &'static str) -> Outcome {
        let _ = interface;
        Self::lost(op, why)
    }

    /// As [`Service::request_through`], for a protocol whose nodes may lag behind: the newest place
    /// of its history that the client has seen goes with the request.
    fn request_in(session: &Position, interface: Interface, op: &Op) -> Option<Self::Request> {
        let _ = session;
        Self::request_through(interface, op)
    }

    /// The client has heard this, and remembers how far it has seen.
    fn remember(session: &mut Position, response: &Self::Response) {
        let _ = (session, response);
    }

    /// How another set of members is asked for; nothing if the protocol's members never change.
    fn member_request(change: MemberChange) -> Option<Self::Request> {
        let _ = change;
        None
    }

    /// What the answer to [`Service::member_request`] means: `Ok` if the change has been made.
    fn member_answer(response: Self::Response) -> Answer {
        let _ = response;
        Answer::Settled(Outcome::Info("the members of this protocol do not change".into()))
    }

    /// The node's state in a few words, for a trace: `leader, term 3, log 17@2, committed 16`.
    fn describe(&self) -> String {
        String::new()
    }
}

/// A system that speaks the common requests and replies. Everything that a client has to know of
/// it follows from the interface.
pub trait Serves: Protocol<Request = Request, Response = Reply> {
    /// Whether its members can be changed, by [`Request::Members`].
    const MEMBERS_CHANGE: bool = false;

    /// The node's state in a few words, for a trace: `leader, ballot 3, chosen 17`.
    fn describe(&self) -> String {
        String::new()
    }
}

impl<P: Serves> Service for P {
    fn request(op: &Op) -> Option<Request> {
        Self::request_through(Interface::Kv, op)
    }

    fn answer(op: &Op, reply: Reply) -> Answer {
        Self::answer_through(Interface::Kv, op, reply)
    }

    fn lost(op: &Op, why: &'static str) -> Outcome {
        Self::lost_through(Interface::Kv, op, why)
    }

    fn request_through(interface: Interface, op: &Op) -> Option<Request> {
        interface.request(op)
    }

    fn answer_through(interface: Interface, op: &Op, reply: Reply) -> Answer {
        match interface.request(op) {
            Some(request) => request.answer(op, reply),
            None => Answer::Settled(Outcome::Info("answered what nobody asked".into())),
        }
    }

    fn lost_through(interface: Interface, op: &Op, why: &'static str) -> Outcome {
        interface.request(op).map_or(Outcome::Info(why.into()), |request| request.silence(why))
    }

    fn member_request(change: MemberChange) -> Option<Request> {
        P::MEMBERS_CHANGE.then_some(Request::Members(change))
    }

    fn member_answer(reply: Reply) -> Answer {
        Answer::Settled(match reply {
            Reply::Done | Reply::Value(_) => Outcome::Ok(Datum::Nil),
            Reply::Refused(why) => Outcome::Fail(why),
            Reply::Elsewhere(node) => return Answer::Elsewhere(node),
            Reply::Unknown => Outcome::Info("unknown".into()),
        })
    }

    fn describe(&self) -> String {
        Serves::describe(self)
    }
}
