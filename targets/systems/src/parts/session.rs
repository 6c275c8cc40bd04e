//! Sessions: a client remembers the newest place of the history that it has seen, and every request
//! names it. So a node that lags behind can tell that it must not answer.
//!
//! ```text
//!   client, has seen 7   --read, seen 7--> node at 5     asks the client to go elsewhere
//!                        --read, seen 7--> node at 9     answers, and the client has seen 9
//! ```

use crate::parts::history::Position;
use checkers_core::history::{Op, Outcome};
use serde::{Deserialize, Serialize};
use targets_core::interfaces::{Answer, Interface, Reply, Request};

/// What a client asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Asked {
    /// The newest place that the client has seen.
    pub seen: Position,
    /// What it wants.
    pub request: Request,
}

/// What a client is answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Told {
    /// An answer, and up to which place it has seen the history now.
    Reply(Position, Reply),
    /// What the client has seen is lost, and nothing was done: its session is over.
    SessionLost,
}

impl Asked {
    /// An operation of a client that has seen so much.
    pub(crate) fn of(seen: Position, interface: Interface, op: &Op) -> Option<Self> {
        interface.request(op).map(|request| Self { seen, request })
    }
}

impl Told {
    /// What it means for the operation.
    pub(crate) fn answer(self, interface: Interface, op: &Op) -> Answer {
        match (self, interface.request(op)) {
            (Self::Reply(_, reply), Some(request)) => request.answer(op, reply),
            // Nothing was done, but whoever goes on must not be taken for the same session.
            (Self::SessionLost, _) => Answer::Settled(Outcome::Info("session lost".into())),
            (_, None) => Answer::Settled(Outcome::Info("answered what nobody asked".into())),
        }
    }
}

/// The part of [`targets_core::service::Service`] that all protocols with sessions have in common.
macro_rules! serves_sessions {
    () => {
        fn request(op: &checkers_core::history::Op) -> Option<Asked> {
            Self::request_through(targets_core::interfaces::Interface::Kv, op)
        }

        fn answer(op: &checkers_core::history::Op, told: Told) -> targets_core::interfaces::Answer {
            Self::answer_through(targets_core::interfaces::Interface::Kv, op, told)
        }

        fn lost(
            op: &checkers_core::history::Op,
            why: &'static str,
        ) -> checkers_core::history::Outcome {
            Self::lost_through(targets_core::interfaces::Interface::Kv, op, why)
        }

        fn request_through(
            interface: targets_core::interfaces::Interface,
            op: &checkers_core::history::Op,
        ) -> Option<Asked> {
            Asked::of(Position::default(), interface, op)
        }

        fn answer_through(
            interface: targets_core::interfaces::Interface,
            op: &checkers_core::history::Op,
            told: Told,
        ) -> targets_core::interfaces::Answer {
            told.answer(interface, op)
        }

        fn lost_through(
            interface: targets_core::interfaces::Interface,
            op: &checkers_core::history::Op,
            why: &'static str,
        ) -> checkers_core::history::Outcome {
            let request = interface.request(op);
            request.map_or(checkers_core::history::Outcome::Info(why.into()), |asked| {
                asked.silence(why)
            })
        }

        fn request_in(
            session: &Position,
            interface: targets_core::interfaces::Interface,
            op: &checkers_core::history::Op,
        ) -> Option<Asked> {
            Asked::of(*session, interface, op)
        }

        fn remember(session: &mut Position, told: &Told) {
            if let Told::Reply(seen, _) = told {
                *session = *seen;
            }
        }
    };
}

pub(crate) use serves_sessions;
