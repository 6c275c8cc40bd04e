//! Clients: one method that matters.

use crate::links::NodeId;
use checkers_core::history::{Op, Outcome};
use std::fmt;
use std::pin::Pin;

/// Somebody who asks a cluster to do things, one at a time.
///
/// To call an open outcome a `Fail` is the worst mistake that a client can make: it lets the
/// checkers accuse an innocent system. `Fail` is for what certainly did not happen: nothing was
/// sent, or the system said so. A pure read that gets no answer may `Fail` too, because it changes
/// nothing.
pub trait Client: Send {
    /// Asks `node`, and waits for the answer or for the client's own time-out.
    fn invoke(&mut self, node: NodeId, op: &Op) -> impl Future<Output = Outcome> + Send;
}

/// A client whose type is known only when the program runs.
pub type AnyClient = Box<dyn DynClient>;

/// What [`AnyClient`] is made of; every client is one.
pub trait DynClient: fmt::Debug + Send {
    /// As [`Client::invoke`].
    fn invoke_boxed<'a>(
        &'a mut self,
        node: NodeId,
        op: &'a Op,
    ) -> Pin<Box<dyn Future<Output = Outcome> + Send + 'a>>;
}

impl<C: Client + fmt::Debug> DynClient for C {
    fn invoke_boxed<'a>(
        &'a mut self,
        node: NodeId,
        op: &'a Op,
    ) -> Pin<Box<dyn Future<Output = Outcome> + Send + 'a>> {
        Box::pin(self.invoke(node, op))
    }
}

impl Client for AnyClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        (**self).invoke_boxed(node, op).await
    }
}
