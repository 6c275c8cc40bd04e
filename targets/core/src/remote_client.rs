//! The client of real nodes, for every system and every interface.
//!
//! It knows no types: a [`Language`] turns an operation into a request, and says what an answer and
//! what silence mean. A connection that cannot be opened, or nothing sent, is `fail`.
//!
//! One connection to each node is kept open, and replaced after an outcome that it left open. A
//! hint is followed within the operation's own deadline: whoever gives one has done nothing.
//!
//! A node that is down refuses at once, so a caller without a pause of his own fails thousands of
//! operations a second against it: the pause is the generator's business.

use crate::address_book::AddressBook;
use crate::client::Client;
use crate::interfaces::{Answer, Interface};
use crate::links::NodeId;
use crate::node::call::{CallError, Connection};
use crate::node::wire;
use crate::replica_history::Position;
use crate::service::Service;
use checkers_core::history::{Op, Outcome};
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long to wait, and how often to be sent on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientOptions {
    /// For a whole operation, redirects included.
    pub op_timeout: Duration,
    /// For opening a connection.
    pub connect_timeout: Duration,
    /// Hints that are followed in one operation.
    pub redirects_max: u32,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            op_timeout: Duration::from_secs(1),
            connect_timeout: Duration::from_millis(250),
            redirects_max: 2,
        }
    }
}

/// How operations are put to a system, and what its answers mean, as bytes on a connection.
pub trait Language: fmt::Debug + Send + Sync {
    /// The operation as a request; nothing if the system has none for it.
    fn request(&self, op: &Op) -> Option<Vec<u8>>;

    /// What an answer to the operation means; nothing if it is none.
    fn answer(&self, op: &Op, response: &[u8]) -> Option<Answer>;

    /// What it means that no answer came although the request was sent.
    fn lost(&self, op: &Op, why: &'static str) -> Outcome;

    /// As [`Language::request`], of a client that has seen so much.
    fn request_in(&self, session: &Position, op: &Op) -> Option<Vec<u8>> {
        let _ = session;
        self.request(op)
    }

    /// As [`Language::answer`], of a client that remembers what it has seen.
    fn answer_in(&self, session: &mut Position, op: &Op, response: &[u8]) -> Option<Answer> {
        let _ = session;
        self.answer(op, response)
    }
}

/// The language of a protocol's clients who ask through one of its interfaces.
pub struct Through<P> {
    interface: Interface,
    protocol: PhantomData<fn() -> P>,
}

impl<P> Through<P> {
    /// For clients who ask through this interface.
    pub fn new(interface: Interface) -> Self {
        Self { interface, protocol: PhantomData }
    }
}

impl<P> fmt::Debug for Through<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Through").field(&self.interface).finish()
    }
}

impl<P: Service> Language for Through<P> {
    fn request(&self, op: &Op) -> Option<Vec<u8>> {
        let request = P::request_through(self.interface, op)?;
        Some(wire::encoded(&request))
    }

    fn answer(&self, op: &Op, response: &[u8]) -> Option<Answer> {
        wire::decode(response).map(|response| P::answer_through(self.interface, op, response))
    }

    fn lost(&self, op: &Op, why: &'static str) -> Outcome {
        P::lost_through(self.interface, op, why)
    }

    fn request_in(&self, session: &Position, op: &Op) -> Option<Vec<u8>> {
        let request = P::request_in(session, self.interface, op)?;
        Some(wire::encoded(&request))
    }

    fn answer_in(&self, session: &mut Position, op: &Op, response: &[u8]) -> Option<Answer> {
        let response = wire::decode(response)?;
        P::remember(session, &response);
        Some(P::answer_through(self.interface, op, response))
    }
}

/// How long a client goes straight to where the node that it asks has sent it. Long enough to spare
/// a busy client most of these ways, and too short for a client of ordinary rate to notice: it asks
/// its own node each time, and so finds one that wrongly believes to lead.
const HINT_FRESH: Duration = Duration::from_millis(50);

/// A client that asks one thing at a time. Its sockets are created by the thread that polls it, and
/// so belong to that thread's network namespace.
#[derive(Debug)]
pub struct RemoteClient {
    addresses: AddressBook,
    options: ClientOptions,
    language: Arc<dyn Language>,
    pub(crate) connections: Vec<Option<Connection>>,
    /// Where the last operation was answered, if another node was asked first: that node, the one
    /// that answered, and until when this counts.
    pub(crate) sent_on: Option<(NodeId, NodeId, Instant)>,
    /// The newest place of the system's history that it has seen.
    session: Position,
}

impl RemoteClient {
    /// A client of these nodes; nothing is connected yet.
    pub fn new(
        addresses: impl Into<AddressBook>,
        options: ClientOptions,
        language: Arc<dyn Language>,
    ) -> Self {
        let addresses = addresses.into();
        let connections = (0..addresses.nodes()).map(|_| None).collect();
        let session = Position::default();
        Self { addresses, options, language, connections, sent_on: None, session }
    }

    /// Asks and follows hints. `Err` if there is no answer that says what happened.
    async fn ask(&mut self, first: NodeId, op: &Op, request: &[u8]) -> Result<Outcome, CallError> {
        let now = Instant::now();
        let deadline = now + self.options.op_timeout;
        // Taken out: whatever goes wrong there, the next operation begins at its own node.
        let hint = self.sent_on.take().filter(|(from, _, until)| *from == first && now < *until);
        let (mut node, until) =
            hint.map_or((first, now + HINT_FRESH), |(_, to, until)| (to, until));
        let mut redirects = 0;
        loop {
            match self.call(node, op, request, deadline).await? {
                Answer::Settled(outcome) => {
                    if node != first && !matches!(outcome, Outcome::Info(_)) {
                        self.sent_on = Some((first, node, until));
                    }
                    return Ok(outcome);
                }
                Answer::Elsewhere(_) if redirects == self.options.redirects_max => {
                    return Err(CallError::NotSent("too many redirects"));
                }
                Answer::Elsewhere(other) => node = other,
            }
            redirects += 1;
        }
    }

    async fn call(
        &mut self,
        node: NodeId,
        op: &Op,
        request: &[u8],
        deadline: Instant,
    ) -> Result<Answer, CallError> {
        let at = usize::from(node.0);
        let Some(address) = self.addresses.find(node) else {
            return Err(CallError::NotSent("sent to a node that does not exist"));
        };
        let mut connection = match self.connections[at].take().filter(Connection::is_alive) {
            Some(connection) => connection,
            None => {
                let left = deadline.saturating_duration_since(Instant::now());
                Connection::open(address, self.options.connect_timeout.min(left)).await?
            }
        };
        // Out of its place while it is used: should this future be dropped, or the call fail,
        // nobody meets a connection on which an old answer is still to come.
        let response = connection.exchange(request, deadline).await?;
        let answer = self.language.answer_in(&mut self.session, op, &response);
        let answer = answer.ok_or(CallError::Open("bad answer"))?;
        if !matches!(answer, Answer::Settled(Outcome::Info(_))) {
            self.connections[at] = Some(connection);
        }
        Ok(answer)
    }
}

impl Client for RemoteClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let Some(request) = self.language.request_in(&self.session, op) else {
            return Outcome::Fail("the target has no such operation".into());
        };
        let outcome = match self.ask(node, op, &request).await {
            Ok(outcome) => outcome,
            Err(CallError::NotSent(why)) => Outcome::Fail(why.into()),
            Err(CallError::Open(why)) => self.language.lost(op, why),
        };
        if matches!(outcome, Outcome::Info(_)) {
            self.session = Position::default();
        }
        outcome
    }
}

#[cfg(test)]
mod tests;
