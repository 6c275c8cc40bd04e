//! The client of the `kv` interface, for nodes that answer with [`kv::KvResponse`] whatever form
//! their requests have: [`RemoteClient`] with the language of that interface.

// The former name, for programs that were written with it.
#[doc(no_inline)]
pub use crate::remote_client::ClientOptions as KvClientOptions;

use crate::client::Client;
use crate::interfaces::Answer;
use crate::interfaces::kv::{self, KvRequest};
use crate::links::NodeId;
use crate::node::wire;
use crate::remote_client::{Language, RemoteClient};
use checkers_core::history::{Op, Outcome};
use serde::Serialize;
use std::fmt;
use std::marker::PhantomData;
use std::net::SocketAddr;
use std::sync::Arc;

/// A client that asks one thing at a time.
#[derive(Debug)]
pub struct KvClient<R> {
    client: RemoteClient,
    requests: PhantomData<fn() -> R>,
}

impl<R: Serialize + Send + Sync + 'static> KvClient<R> {
    /// A client of these nodes, which are asked in their own requests; nothing is connected yet.
    pub fn new(
        addresses: Arc<[SocketAddr]>,
        options: KvClientOptions,
        request: fn(KvRequest) -> R,
    ) -> Self {
        let client = RemoteClient::new(addresses, options, Arc::new(Wrapped { request }));
        Self { client, requests: PhantomData }
    }
}

impl<R: Send + Sync> Client for KvClient<R> {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        if kv::request(op).is_none() {
            return Outcome::Fail("kv has no such operation".into());
        }
        self.client.invoke(node, op).await
    }
}

/// Requests of the interface in the form that a system wants.
struct Wrapped<R> {
    request: fn(KvRequest) -> R,
}

impl<R> fmt::Debug for Wrapped<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Wrapped")
    }
}

impl<R: Serialize> Language for Wrapped<R> {
    fn request(&self, op: &Op) -> Option<Vec<u8>> {
        kv::request(op).map(|request| wire::encoded(&(self.request)(request)))
    }

    fn answer(&self, op: &Op, response: &[u8]) -> Option<Answer> {
        kv::answer(op, wire::decode(response)?)
    }

    fn lost(&self, op: &Op, why: &'static str) -> Outcome {
        kv::request(op).map_or(Outcome::Info(why.into()), |request| kv::open(request, why))
    }
}

#[cfg(test)]
mod tests;
