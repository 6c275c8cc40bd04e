//! What a world has to know of its protocol beside how it is stepped: [`Service`] as a value.

use crate::environment::MemberChange;
use crate::interfaces::Interface;
use crate::links::NodeId;
use crate::protocol::Protocol;
use crate::replica_history::Position;
use crate::service::{Answer, Service};
use checkers_core::history::{Op, Outcome};

/// How clients speak with a protocol. Each function is that of [`Service`] with a similar name.
pub(super) struct Speech<P: Protocol> {
    /// A node with the records that its disk holds. The disk keeps them.
    pub(super) recover: fn(NodeId, &P::Config, Vec<&P::Record>) -> P,
    pub(super) request: fn(&Position, Interface, &Op) -> Option<P::Request>,
    pub(super) answer: fn(Interface, &Op, P::Response) -> Answer,
    pub(super) lost: fn(Interface, &Op, &'static str) -> Outcome,
    pub(super) remember: fn(&mut Position, &P::Response),
    pub(super) member_request: fn(MemberChange) -> Option<P::Request>,
    pub(super) member_answer: fn(P::Response) -> Answer,
    pub(super) describe: fn(&P) -> String,
    pub(super) encoded_size: fn(&P::Message) -> usize,
    /// A timer's name, for a trace.
    pub(super) timer: fn(&P, P::Timer) -> String,
}

impl<P: Service> Speech<P> {
    /// That of a protocol whose type is known.
    pub(super) fn of_service() -> Self {
        Self {
            recover: |me, config, records| {
                P::recover(me, config.clone(), records.into_iter().cloned().collect())
            },
            request: P::request_in,
            answer: P::answer_through,
            lost: P::lost_through,
            remember: P::remember,
            member_request: P::member_request,
            member_answer: P::member_answer,
            describe: P::describe,
            encoded_size,
            timer: |_, timer| format!("{timer:?}"),
        }
    }
}

/// The size of a message between real nodes, in bytes.
pub(super) fn encoded_size<M: serde::Serialize>(message: &M) -> usize {
    postcard::serialized_size(message).unwrap_or(0)
}
