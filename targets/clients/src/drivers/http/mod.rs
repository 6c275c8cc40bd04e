//! A client that asks by HTTP, as a table says.
//!
//! ```text
//!   exchange   a request and its response      headers     `[client.headers]`
//!   readiness  the request of `ready`          signing     AWS Signature Version 4
//!   sequence   the requests of one operation
//!   conditions conditional writes          login, sessions   logging in, and doing so again
//!   etcd_gateway, etcd_watch   the requests to etcd that no table can describe
//!   etcd_grpc, etcd_messages   the same requests over gRPC
//! ```
//!
//! One connection to each node, one request at a time, nothing sent twice: a library that repeats a
//! request by itself would let a write take effect when its client has given it up. Only a node of
//! the cluster is asked, also when an answer says to ask elsewhere.

mod conditions;
mod etcd_gateway;
mod etcd_grpc;
mod etcd_messages;
mod etcd_watch;
mod exchange;
mod headers;
mod login;
mod readiness;
mod sequence;
mod sessions;
mod signing;

pub use conditions::IGNORES_IF_NONE_MATCH;
pub use exchange::BODY_BYTES_MAX;
pub(super) use headers::is_public as is_public_header;
pub use headers::{StorableHeaders, storable_headers};
pub use readiness::{HttpProbe, Page};
pub use sequence::Continuation;

use super::address::NodeUrl;
use super::encoding::{self, Encoding};
use super::request::Operation;
use super::serves::by_operations;
use super::tls::Tls;
use super::{
    ClientConfig, ClientDriver, ConfigError, Connection, Key, LEADER, REMOVE, check_tls_keys,
};
use crate::answer::{Meaning, Table, oversized, silence};
use crate::description::{Start, without_password};
use crate::drivers::Unconfined;
use crate::seat::Seat;
use crate::template::{self, Escape};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD as BASE64;
use bytes::Bytes;
use checkers_core::client_error::{ErrorCode, TOO_LONG};
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::ranges::{self, DELETE, SCAN};
use checkers_core::watch;
use etcd_messages::Decoder;
use exchange::{BodyEnd, Failed, Protocol, Response, Sender, Target};
use http_body_util::Full;
use hyper::header::HeaderMap;
use login::Login;
use parking_lot::Mutex;
use sequence::{Saved, Stage};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use targets_core::address_book::AddressBook;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::secrets::mask;
use targets_core::tap::Tap;
use tokio::time::{Instant, timeout_at};

/// The statuses that send the same request elsewhere (RFC 9110, sections 15.4.8 and 15.4.9).
const ELSEWHERE: [u16; 2] = [307, 308];

const KEYS: &[Key] = &[
    Key::new::<String>("http"),
    Key::secret::<headers::Templates>("headers"),
    Key::new::<String>("ca"),
    Key::new::<String>("server-name"),
    Key::new::<String>("certificate"),
    Key::new::<String>("key"),
    login::KEY,
    signing::KEY,
    signing::CREATE_BUCKET,
    super::config::RETRY,
    encoding::KEY_PREFIX,
    encoding::VALUES,
    encoding::VALUE_SIZE,
];

/// The read of etcd's gateway, by which etcd is known however its table was written.
pub(super) const ETCD_READ: &str = "POST /v3/kv/range";
pub(super) const OBJECT_READ: &str = "GET /{key}";

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "http"
    }

    fn keys(&self) -> &'static [Key] {
        KEYS
    }

    fn check(&self, _: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        let http: String = client.get("http").unwrap_or_default();
        let origin = Vec::from_iter(http.split('/').take(3)).join("/");
        if without_password(&origin) != origin {
            return Err(ConfigError::LiteralPassword { key: address_key(client) });
        }
        if is_etcd(client) && client.request(DELETE).is_some() {
            return Err("[client.delete] is built in for etcd; list it in `functions`".into());
        }
        Login::declared(client)?;
        if is_encrypted(client) {
            check_tls_keys(client, "https")?;
        } else if !http.starts_with("http://") {
            return Err(format!("http = {http:?}: expected http://... or https://...").into());
        } else if client.has("ca") || client.has("certificate") {
            return Err("ca and certificate apply only to https://...".into());
        }
        client.check_requests()
    }

    fn interface(&self, system: &Start, client: &ClientConfig) -> Result<Interface, ConfigError> {
        by_operations(system, |f| self.has(client, f))
    }

    fn supports_ranges(&self) -> bool {
        true
    }

    fn has(&self, client: &ClientConfig, function: &str) -> bool {
        if ranges::FUNCTIONS.contains(&function) {
            let is_built_in =
                is_etcd(client) || function == DELETE && signing::stores_objects(client);
            return client.request(function).is_some() || is_built_in && client.allows(function);
        }
        if watch::FUNCTIONS.contains(&function) {
            return self.finds_leader(client) && etcd_gateway::offers(client, function);
        }
        client.request(function).is_some()
    }

    fn supports_watches(&self) -> bool {
        true
    }

    fn key_pattern(&self, client: &ClientConfig, _: Interface) -> Option<String> {
        let key = format!("{}{{key}}", Encoding::of(client).prefix(""));
        let read = client.request("read").or(client.requests().next().map(|(_, it)| it))?;
        // The query may hold a token.
        let path = read.parts().ok()?.1.split('?').next().filter(|path| path.contains("{key}"));
        let is_etcd = read.body.as_ref().is_some_and(|body| body.contains("{encode:k{key}}"));
        Some(path.unwrap_or(if is_etcd { "k{key}" } else { "{key}" }).replace("{key}", &key))
    }

    fn removes_keys(&self, client: &ClientConfig) -> bool {
        self.finds_leader(client) || signing::stores_objects(client)
    }

    fn finds_leader(&self, client: &ClientConfig) -> bool {
        is_etcd(client)
    }

    fn reads_may_write(&self, client: &ClientConfig) -> bool {
        client.get(signing::CREATE_BUCKET.name()) == Some(true)
    }

    fn default_port(&self, _: &Start, client: &ClientConfig) -> Option<u16> {
        Some(if is_encrypted(client) { 443 } else { 80 })
    }

    fn unconfined_writes(&self, client: &ClientConfig, interface: Interface) -> Vec<Unconfined> {
        [super::unconfined::of_requests(client, interface), Login::unconfined(client)].concat()
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let plan = Arc::new(Plan::new(connection)?);
        Ok(connection.clients(|| HttpClient::new(Arc::clone(&plan), connection.options)))
    }
}

fn is_etcd(client: &ClientConfig) -> bool {
    client.request("read").is_some_and(|read| read.send == ETCD_READ)
}

/// The key that the file has for the address, before shorthands were expanded.
fn address_key(client: &ClientConfig) -> &'static str {
    if is_etcd(client) { "etcd" } else { "http" }
}

fn is_encrypted(client: &ClientConfig) -> bool {
    client.get::<String>("http").is_some_and(|http| http.starts_with("https://"))
}

fn tls_of(folder: &Path, client: &ClientConfig) -> Result<Option<Tls>, ConfigError> {
    Ok(is_encrypted(client).then(|| Tls::new(folder, client)).transpose()?)
}

/// What all clients of a run share.
#[derive(Debug)]
struct Plan {
    interface: Interface,
    sequences: Vec<(&'static str, Vec<Stage>)>,
    encoding: Encoding,
    headers: HeaderMap,
    login: Option<Login>,
    rejecting_statuses: Vec<u16>,
    sessions: Vec<sessions::SharedSession>,
    is_etcd: bool,
    /// Empty until a node has answered in either protocol.
    uses_grpc: OnceLock<bool>,
    signer: Option<signing::Signer>,
    /// Whether it is an object store that claims conditional writes.
    creates_conditionally: bool,
    seen: Mutex<conditions::Seen>,
    /// Where the nodes are; only the port at which each is asked stands below.
    book: AddressBook,
    /// The port, and the path before every request's.
    nodes: Vec<(u16, String)>,
    /// How connections are encrypted, if they are.
    tls: Option<Tls>,
    /// Who wants to read along.
    tap: Option<Tap>,
}

impl Plan {
    fn new(connection: &Connection<'_>) -> Result<Self, ConfigError> {
        let Connection { folder, client, interface, book, tap, .. } = *connection;
        // The names of a user's own operations mean nothing.
        if let Some(cas) =
            client.operations().get("cas").filter(|_| interface != Interface::Commands)
        {
            cas.check_comparison().map_err(|error| error.within("[client.cas]"))?;
        }
        let read = client.operations().get("read");
        let sequences =
            client.operations().iter().map(|(f, it)| Ok((*f, Stage::all_of(it, read)?)));
        let sequences = sequences.collect::<Result<_, String>>()?;
        let headers = headers::resolve(client)?;
        let base = client.get::<String>("http").ok_or("[client] has no http")?;
        let addresses = book.all();
        let node = |me| address(client, &base, Seat::new(me, &addresses));
        let nodes = (0..addresses.len()).map(node).collect::<Result<_, _>>()?;
        let (book, tls) = (book.clone(), tls_of(folder, client)?);
        let (encoding, tap) = (Encoding::of_run(connection), tap.cloned());
        let login = Login::declared(client)?.or_else(|| Login::of_etcd(client, &addresses));
        let may_use_grpc = is_etcd(client) && (login.is_some() || client.has("certificate"));
        Ok(Self {
            login,
            rejecting_statuses: login::rejecting_statuses(client),
            sessions: addresses.iter().map(|_| Arc::default()).collect(),
            is_etcd: is_etcd(client),
            uses_grpc: if may_use_grpc { OnceLock::new() } else { false.into() },
            interface,
            sequences,
            encoding,
            headers,
            signer: signing::Signer::of(client)?,
            creates_conditionally: signing::stores_objects(client)
                && client.request("cas").is_some(),
            seen: Mutex::default(),
            book,
            nodes,
            tls,
            tap,
        })
    }

    fn stages(&self, f: &str) -> Option<&[Stage]> {
        self.sequences.iter().find(|(name, _)| *name == f).map(|(_, stages)| &stages[..])
    }

    /// One request of an operation. Saved values come from the system, so they are escaped.
    fn fill<'a>(&self, operation: &'a Operation, op: &Op, saved: &Saved) -> Option<Message<'a>> {
        let fill = |text: &str, escape| self.fill_text(text, op, saved, escape);
        let (method, path) = operation.request.parts().ok()?;
        let body = operation.request.body.as_deref().unwrap_or_default();
        let body = fill(body, template::escape_in_body(body))?;
        let path = fill(path, template::escape_for_url)?;
        let header = |(name, value): (&String, &String)| {
            Some((name.parse().ok()?, fill(value, str::to_owned)?.parse().ok()?))
        };
        let headers = operation.headers.iter().map(header).collect::<Option<_>>()?;
        Some(Message { method, path, headers, body: body.into() })
    }

    fn fill_text(&self, text: &str, op: &Op, saved: &Saved, escape: Escape) -> Option<String> {
        let plain = |json: &serde_json::Value| {
            json.as_str().map_or_else(|| json.to_string(), str::to_owned)
        };
        let key = |key: i64| format!("{}{key}", self.encoding.prefix(""));
        let place = |name: &str, argument: Option<&str>| match (name, &op.value) {
            ("key", _) => op.key.map(key),
            ("from", Datum::Pair(from, _)) if op.f == SCAN => Some(key(*from)),
            ("to", Datum::Pair(_, to)) if op.f == SCAN => Some(key(*to)),
            ("last", Datum::Pair(_, to)) if op.f == SCAN => Some(key(to.saturating_sub(1))),
            ("value", value) => {
                let value = self.encoding.argument(op.f, value.to_json());
                value.pointer(argument.unwrap_or_default()).map(plain)
            }
            ("from", Datum::Pair(from, _)) => Some(self.encoding.value(*from)),
            ("to", Datum::Pair(_, to)) => Some(self.encoding.value(*to)),
            ("version", _) => saved.get(sequence::VERSION).map(|it| escape(it)),
            ("saved", _) => sequence::saved_value(saved, argument?).map(|it| escape(&it)),
            ("encode", _) => {
                Some(BASE64.encode(self.fill_text(argument?, op, saved, str::to_owned)?))
            }
            _ => headers::environment(name, argument),
        };
        template::fill(text, &[], &place).ok()
    }

    /// The node and path that a response redirects to, if it does.
    fn redirect(&self, from: &Target, response: &Response) -> Option<Target> {
        if !ELSEWHERE.contains(&response.status) {
            return None;
        }
        let nodes: Vec<_> = (0..self.nodes.len()).map(|node| self.address(node)).collect();
        response.redirect(from, &nodes, self.tls.is_some(), &self.headers)
    }

    fn target(&self, node: usize, path: &str) -> Target {
        let path = format!("{}{path}", self.nodes[node].1);
        Target {
            node,
            path: if self.signer.is_some() { signing::canonical_path(&path) } else { path },
        }
    }

    /// Where a node is asked now.
    fn address(&self, node: usize) -> SocketAddr {
        let found = self.book.find(NodeId(node as u8)).expect("there is a port for each node");
        SocketAddr::new(found.ip(), self.nodes[node].0)
    }
}

/// Where a node is asked: its port, and the beginning of every path.
fn address(
    client: &ClientConfig,
    base: &str,
    seat: Seat<'_>,
) -> Result<(u16, String), ConfigError> {
    let wrong =
        |what: &str| format!("{} = {:?}: {what}", address_key(client), without_password(base));
    let url = NodeUrl::of(base, &["http", "https"], seat);
    let url = url.map_err(|error| wrong(&error.to_string()))?;
    match (url.user(), url.password()) {
        (None, None) => {}
        _ if !is_etcd(client) => {
            return Err(wrong("credentials belong in [client.headers] or [client.login]").into());
        }
        (Some(_), Some(_)) => {}
        _ => return Err(wrong("the user or the password is missing or empty").into()),
    }
    if url.url.query().is_some() {
        return Err(wrong("a query string belongs in `send`").into());
    }
    Ok((url.socket(80).port(), url.url.path().trim_end_matches('/').to_owned()))
}

/// A request, with its path below a node's prefix.
struct Message<'a> {
    method: &'a str,
    path: String,
    /// Beside those of every request.
    headers: HeaderMap,
    body: Bytes,
}

/// A client that asks one thing at a time.
#[derive(Debug)]
pub struct HttpClient {
    plan: Arc<Plan>,
    options: ClientOptions,
    connections: Vec<Option<Sender>>,
    subscription: Option<etcd_watch::Subscription>,
}

impl HttpClient {
    fn new(plan: Arc<Plan>, options: ClientOptions) -> Self {
        let connections = plan.nodes.iter().map(|_| None).collect();
        Self { plan, options, connections, subscription: None }
    }

    /// The request for a message, and the decoder of its responses if it is a gRPC call.
    async fn build_request(
        &mut self,
        message: &Message<'_>,
        session: &HeaderMap,
        Target { node, path }: &Target,
        deadline: Instant,
    ) -> Result<(hyper::Request<Full<Bytes>>, Option<Decoder>), Failed> {
        let mut headers = self.plan.headers.clone();
        headers.extend(session.clone());
        headers.extend(message.headers.clone());
        if let Some(call) = self.grpc_call(message, (*node, deadline)).await? {
            return Ok((self.grpc_request(&call, *node, &headers)?, Some(call.decode)));
        }
        let to = (self.plan.address(*node), path.as_str());
        let mut request = exchange::request(message.method, to, &headers, message.body.clone())?;
        if let Some(signer) = &self.plan.signer {
            signer
                .sign(&mut request, &message.body)
                .ok_or(Failed::NotSent("the request cannot be signed"))?;
        }
        Ok((request, None))
    }

    async fn send_once(
        &mut self,
        message: &Message<'_>,
        session: &HeaderMap,
        target: &Target,
        deadline: Instant,
    ) -> Result<Response, Failed> {
        let (request, decoder) = self.build_request(message, session, target, deadline).await?;
        let to = (target.node, deadline);
        if let Some(decoder) = decoder {
            let response = self.round_trip(request, Protocol::Http2, to).await?;
            return etcd_grpc::to_gateway_response(response, decoder);
        }
        let response = self.round_trip(request, Protocol::Http1, to).await?;
        if response.status == 200 && message.path.starts_with("/v3/") {
            self.plan.uses_grpc.get_or_init(|| false);
        }
        Ok(response)
    }

    async fn round_trip(
        &mut self,
        request: hyper::Request<Full<Bytes>>,
        protocol: Protocol,
        (node, deadline): (usize, Instant),
    ) -> Result<Response, Failed> {
        let mut connection = self.connected(node, protocol, deadline).await?;
        // A connection on which an answer is still to come is dropped here.
        let response = timeout_at(deadline, exchange::send(&mut connection, request)).await;
        let response = response.map_err(|_| Failed::Open("timeout"))??;
        self.connections[node] = (response.end == BodyEnd::Declared).then_some(connection);
        Ok(response)
    }

    fn show_exchange(&self, message: &Message<'_>, target: &Target, response: &Response) {
        if let Some(tap) = &self.plan.tap {
            let (path, sent) = (mask(&target.path), String::from_utf8_lossy(&message.body));
            let heard = format!("{} {}", response.status, String::from_utf8_lossy(&response.body));
            tap.note(format!("{} {path} {sent}", message.method), mask(&heard).into_owned());
        }
    }

    /// The connection to a node, opened if need be.
    async fn connected(
        &mut self,
        node: usize,
        protocol: Protocol,
        deadline: Instant,
    ) -> Result<Sender, Failed> {
        if let Some(mut connection) = self.connections[node].take()
            && connection.can_send(protocol).await
        {
            return Ok(connection);
        }
        let until = deadline.min(Instant::now() + self.options.connect_timeout);
        exchange::open(self.plan.address(node), self.plan.tls.as_ref(), protocol, (until, deadline))
            .await
    }
}

impl Plan {
    /// What the response of the server at `address` means.
    async fn outcome(
        &self,
        (table, op): (&Table, &Op),
        (response, address): (&Response, SocketAddr),
        saved: &Saved,
        options: ClientOptions,
    ) -> Outcome {
        let heard = response.heard();
        if self.rejecting_statuses.contains(&response.status)
            && matches!(table.meaning(heard), Meaning::Open)
        {
            let why = ErrorCode::Unauthorized.with(login::reason(response));
            return silence(self.interface, op, why);
        }
        if response.end == BodyEnd::Oversized {
            return match table.meaning(heard) {
                Meaning::Done(_) | Meaning::Unreadable => {
                    oversized(self.interface, op, &String::from_utf8_lossy(heard.body))
                }
                _ => silence(self.interface, op, TOO_LONG.to_owned()),
            };
        }
        let decode = |mut text: String| {
            if (self.interface, op.f) == (Interface::Kv, SCAN)
                && let Ok(mut entries) = crate::exact_json::parse(&text)
            {
                self.encoding.decode_entries(&mut entries);
                text = entries.to_string();
            }
            self.encoding.decode(&text).into_owned()
        };
        let mut outcome = table.outcome_with(
            self.interface,
            op,
            heard,
            &sequence::look_up(response, saved),
            &decode,
        );
        // Without a declared length, only the server's survival shows that the body is complete.
        if matches!(&outcome, Outcome::Fail(error) | Outcome::Info(error)
            if ErrorCode::of(error) == ErrorCode::Unreadable)
            && response.may_be_truncated()
            && !exchange::is_alive(address, options.connect_timeout).await
        {
            return silence(self.interface, op, "malformed response".to_owned());
        }
        crate::answer::add_retry_after(&mut outcome, response.retry_after_seconds());
        outcome
    }
}

impl Client for HttpClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let (node, deadline) = (usize::from(node.0), Instant::now() + self.options.op_timeout);
        if op.f == LEADER {
            return self.etcd_status(node, deadline).await;
        }
        let is_built_in = self.plan.interface == Interface::Kv && self.plan.stages(op.f).is_none();
        if (op.f == REMOVE || op.f == DELETE && is_built_in) && self.plan.signer.is_some() {
            return self.delete_object(node, op, deadline).await;
        }
        if op.f == REMOVE {
            return self.remove_from_etcd(node, op, deadline).await;
        }
        if is_built_in && (watch::FUNCTIONS.contains(&op.f) || ranges::FUNCTIONS.contains(&op.f)) {
            return self.invoke_with_revisions(node, op, deadline).await;
        }
        self.perform_with_conditions(node, op, deadline).await
    }
}

#[cfg(test)]
mod tests;
