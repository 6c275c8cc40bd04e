//! Nodes that speak the protocol of client programs themselves, so that a library needs no server.
//!
//! ```text
//!   clients --TCP--> relay --standard input--> node
//!                      ^---standard output-----'
//! ```
//!
//! The relay runs beside the node, so clients reach it like any server, under the same faults.

mod relay;

pub use relay::start_relay;

use super::encoding::{self, Encoding};
use super::lines::{Heard, read_line, request_line};
use super::serves::by_operations;
use super::transport::connect;
use super::wire::{Wire, is_quiet};
use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key};
use crate::answer::silence;
use crate::description::Start;
use checkers_core::history::{Op, Outcome};
use std::net::SocketAddr;
use targets_core::address_book::AddressBook;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::tap::Tap;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, timeout_at};

/// The key of `[client]` that selects this driver.
pub const NAME: &str = "stdio";

/// It is not `{port}`, which a replicated library needs for its peers.
const RELAY_PORT: u16 = 7411;

const KEYS: &[Key] = &[
    Key::new::<bool>(NAME),
    Key::new::<Vec<String>>("functions"),
    super::config::RETRY,
    encoding::KEY_PREFIX,
    encoding::VALUES,
    encoding::VALUE_SIZE,
];

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        NAME
    }

    fn keys(&self) -> &'static [Key] {
        KEYS
    }

    fn check(&self, _: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        if client.get(NAME) != Some(true) {
            return Err("[client] stdio: expected true; remove it to use another client".into());
        }
        super::refuse_requests(client)
    }

    fn interface(&self, system: &Start, client: &ClientConfig) -> Result<Interface, ConfigError> {
        by_operations(system, |f| self.has(client, f))
    }

    fn supports_ranges(&self) -> bool {
        true
    }

    fn has(&self, client: &ClientConfig, function: &str) -> bool {
        super::program::DRIVER.has(client, function)
    }

    fn flags(&self, _: &Start, _: &ClientConfig) -> Vec<(&'static str, &'static str)> {
        // Without a power failure, a library that never syncs would pass.
        vec![("faults", "mixed,power")]
    }

    fn default_port(&self, _: &Start, _: &ClientConfig) -> Option<u16> {
        Some(RELAY_PORT)
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let Connection { interface, book, options, tap, .. } = *connection;
        Ok(connection.clients(|| StdioClient {
            interface,
            encoding: Encoding::of_run(connection),
            book: book.clone(),
            options,
            tap: tap.cloned(),
            connections: (0..book.nodes()).map(|_| None).collect(),
        }))
    }
}

#[derive(Debug)]
struct StdioClient {
    interface: Interface,
    encoding: Encoding,
    book: AddressBook,
    options: ClientOptions,
    tap: Option<Tap>,
    /// By node. One whose response is overdue is dropped.
    connections: Vec<Option<Wire>>,
}

impl StdioClient {
    async fn take_connection(
        &mut self,
        node: usize,
        deadline: Instant,
    ) -> Result<Wire, &'static str> {
        if let Some(kept) = self.connections[node].take().take_if(is_quiet) {
            return Ok(kept);
        }
        let address = SocketAddr::new(self.book.all()[node].ip(), RELAY_PORT);
        let deadline = deadline.min(Instant::now() + self.options.connect_timeout);
        Ok(Wire::new(Box::new(connect(address, deadline).await?)))
    }
}

impl Client for StdioClient {
    async fn invoke(&mut self, node: NodeId, op: &Op) -> Outcome {
        let (node, deadline) = (usize::from(node.0), Instant::now() + self.options.op_timeout);
        let mut connection = match self.take_connection(node, deadline).await {
            Ok(connection) => connection,
            Err(why) => return Outcome::Fail(why.into()),
        };
        // The relay adds an id that is unique among all clients.
        let request = request_line(None, op, &self.encoding);
        let exchange = async {
            connection.write_all(&request).await.ok()?;
            Heard::parse(&read_line(&mut connection).await?)
        };
        let response = match timeout_at(deadline, exchange).await {
            Ok(Some(response)) => response,
            Ok(None) => return silence(self.interface, op, "connection closed".to_owned()),
            Err(_) => return silence(self.interface, op, "timeout".to_owned()),
        };
        if let Some(tap) = &self.tap {
            let sent = request_line(response.id(), op, &self.encoding);
            tap.note(
                String::from_utf8_lossy(sent.trim_ascii_end()).into_owned(),
                response.line.clone(),
            );
        }
        self.connections[node] = Some(connection);
        response.into_outcome(self.interface, op, &self.encoding, false)
    }
}
