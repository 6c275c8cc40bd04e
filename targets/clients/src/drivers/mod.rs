//! A driver for each client protocol, and the table of them. No other file names a protocol.
//!
//! ```text
//!   config       the `[client]` table, whose keys the drivers declare
//!   connection   what a driver needs to create clients      error   why a file is refused
//!   serves       the interface that `serves` or the operations select
//!   address      the URL of a node                          transport, tls   a connection to it
//!   encoding     key prefixes and string values             request   an operation over HTTP
//!   wire         a client with one connection to each node, for binary protocols
//!   lines        the protocol of client programs and of `stdio` nodes
//!   shorthand    a driver that stands for `http`            sql     transactions in several forms
//!   unconfined   what a client may write outside of the keys of its run
//! ```
//!
//! To add a protocol, write a file with a `DRIVER` that implements [`ClientDriver`], and add its
//! name to the table below. A program that embeds Tribunal calls [`add`] instead.

mod address;
mod config;
mod connection;
mod encoding;
mod error;
mod lines;
mod literal_secrets;
mod request;
mod serves;
mod shorthand;
mod sql;
#[cfg(feature = "tls")]
mod tls;
#[cfg(not(feature = "tls"))]
#[path = "tls_missing.rs"]
mod tls;
mod transport;

pub mod unconfined;
mod wire;

pub use config::{ClientConfig, Key};
pub use connection::{Commands, Connection, login_refused};
pub use encoding::Encoding;
pub use encoding::VALUE_BYTES_MAX;
pub use error::ConfigError;
pub use http::HttpClient;
pub use http::IGNORES_IF_NONE_MATCH;
pub use http::{BODY_BYTES_MAX, Continuation, HttpProbe, Page, StorableHeaders, storable_headers};
pub use literal_secrets::remove_secret_headers;
pub use none::NAME as NO_CLIENT;
pub use program::ProgramClient;
pub use request::{LaterRequests, Operation, Source, one_or_several};
pub use serves::database_interface;
pub use sql::forms::SqlForms;
pub use stdio::{NAME as STDIO, start_relay};
pub use unconfined::Unconfined;

use super::description::Start;
use super::seat::Seat;
use std::fmt::Debug;
use std::io;
use std::net::TcpStream;
use std::sync::OnceLock;
use targets_core::client::AnyClient;
use targets_core::interfaces::Interface;

/// Declares the module of each driver and lists its `DRIVER`. `scripts/format` names these files to
/// `rustfmt`, which does not look into macros.
macro_rules! drivers {
    ($($name:ident)*) => {
        $(mod $name;)*

        const BUNDLED: &[&dyn ClientDriver] = &[$(&$name::DRIVER),*];
    };
}

drivers! {
    commands
    etcd
    http
    maelstrom
    mysql
    none
    postgres
    program
    redis
    s3
    stdio
    zookeeper
}

/// Everything that depends on the protocol with which clients reach an external system.
///
/// The clients of a driver classify errors. They answer `Outcome::Fail` only if the operation
/// certainly had no effect, and `Outcome::Info` if that is unknown. They never retry or fail over,
/// and use [`login_refused`] for an error that waiting cannot resolve.
pub trait ClientDriver: Debug + Sync {
    /// The key of `[client]` that selects this driver. Usually its value is a node's address.
    fn name(&self) -> &'static str;

    /// Every key of `[client]` that it reads, including [`Self::name`].
    fn keys(&self) -> &'static [Key];

    /// The interface that the system serves.
    ///
    /// # Errors
    /// The file asks for one that this driver does not offer.
    fn interface(&self, system: &Start, client: &ClientConfig) -> Result<Interface, ConfigError>;

    /// Creates the clients of a run. They connect when they get their first operation.
    ///
    /// # Errors
    /// Something that the file names, such as a certificate, is unusable.
    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError>;

    /// Whether a file selects this driver.
    fn is_selected(&self, _system: &Start, client: &ClientConfig) -> bool {
        client.has(self.name())
    }

    /// Replaces a shorthand with the settings that it stands for, once the file is read.
    fn expand(&self, _system: &mut Start, _client: &mut ClientConfig) {}

    /// Validates the keys together. Each has its declared type already.
    ///
    /// # Errors
    /// The first mistake. By default, operation tables such as `[client.read]` are one.
    fn check(&self, _system: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        refuse_requests(client)
    }

    /// Validates an address of [`Self::addresses`], which may need environment variables.
    ///
    /// # Errors
    /// What to write instead. The message must not contain a password.
    fn check_address(&self, _template: &str) -> Result<(), ConfigError> {
        Ok(())
    }

    /// The settings in which a node's port may follow `{ip}:`. The last port counts.
    fn addresses(&self, client: &ClientConfig) -> Vec<String> {
        client.get(self.name()).into_iter().collect()
    }

    /// The port if no address has one. Without either, it is the node's `{port}`.
    fn default_port(&self, _system: &Start, _client: &ClientConfig) -> Option<u16> {
        None
    }

    /// Whether a node that accepted this connection is ready, unless `ready` says how to tell.
    ///
    /// # Errors
    /// The connection failed, so the node is not ready.
    fn is_ready(&self, _stream: TcpStream) -> io::Result<bool> {
        Ok(true)
    }

    /// A port that identifies its servers. A role with this `port` gets [`Self::is_ready`] even if
    /// only other nodes call it.
    fn well_known_port(&self) -> Option<u16> {
        None
    }

    /// Whether its clients offer this function of the interface.
    fn has(&self, _client: &ClientConfig, _function: &str) -> bool {
        true
    }

    /// Whether [`Self::has`] also answers for the functions of [`checkers_core::watch`].
    fn supports_watches(&self) -> bool {
        false
    }

    /// Whether [`Self::has`] also answers for `delete`, `scan` and `batch`.
    fn supports_ranges(&self) -> bool {
        false
    }

    /// Whether its clients vary their transactions as the option `sql` says.
    fn varies_sql(&self) -> bool {
        false
    }

    /// The consistency model that such a system guarantees, unless `claims` names one.
    fn claim(&self, _system: &Start, _client: &ClientConfig) -> Option<&'static str> {
        None
    }

    /// Default flags of `tribunal run`, as names and values.
    fn flags(&self, _system: &Start, _client: &ClientConfig) -> Vec<(&'static str, &'static str)> {
        Vec::new()
    }

    /// What a key is called in the system under test, with `{key}` for its number. Reports show it.
    fn key_pattern(&self, client: &ClientConfig, _interface: Interface) -> Option<String> {
        client.get::<String>("key-prefix").map(|prefix| prefix + "{key}")
    }

    /// What its clients may write beside the keys that they are given and Tribunal's own tables. A
    /// cluster that outlives the run gets such a client only if the user marks it as safe. By
    /// default, nothing is known about it.
    fn unconfined_writes(&self, _client: &ClientConfig, _interface: Interface) -> Vec<Unconfined> {
        vec![Unconfined::of_client(&[self.name()], format!("the client `{}`", self.name()))]
    }

    /// Whether its clients answer the operation [`REMOVE`].
    fn removes_keys(&self, _client: &ClientConfig) -> bool {
        false
    }

    /// Whether its clients answer the operation [`LEADER`].
    fn finds_leader(&self, _client: &ClientConfig) -> bool {
        false
    }

    /// Whether its clients answer the operation [`VERSION`].
    fn finds_version(&self) -> bool {
        false
    }

    /// Whether its clients may create something once, such as tables, that they need from then on.
    fn creates_schema(&self) -> bool {
        self.starts_processes()
    }

    /// Whether even a read may change the system, for example by creating a missing table.
    fn reads_may_write(&self, _client: &ClientConfig) -> bool {
        self.creates_schema() || self.starts_processes()
    }

    /// Whether its clients are child processes, whose errors are in [`Connection::log`].
    fn starts_processes(&self) -> bool {
        false
    }
}

/// The function that makes a client remove what it has stored under a key. Without a key it is
/// about what a workload without keys has stored.
pub const REMOVE: &str = "tribunal-remove";

/// The status of the response to a `GET` of this `http://` address.
///
/// # Errors
/// It is no such address, or nothing answers in time.
pub fn status_of(address: &str, patience: std::time::Duration) -> Result<u16, String> {
    let url = url::Url::parse(address).map_err(|error| error.to_string())?;
    let sockets = url.socket_addrs(|| None).map_err(|error| error.to_string())?;
    let probe =
        HttpProbe::new(std::path::Path::new(""), &ClientConfig::default(), &StorableHeaders::new());
    let (probe, path) = (
        probe.map_err(|error| error.to_string())?,
        &url[url::Position::BeforePath..url::Position::AfterQuery],
    );
    let response =
        sockets.into_iter().find_map(|socket| probe.fetch("GET", socket, path, patience));
    Ok(response.ok_or("no response")?.status)
}

/// The function with which a client is asked whether its node leads. The result is nil if it does
/// not. Otherwise it is a rank, such as a term: of several nodes that say so, the highest leads.
pub const LEADER: &str = "tribunal-leader";

/// The function that asks a server for its version. The result is a JSON string.
pub const VERSION: &str = "tribunal-version";

static ADDED: OnceLock<&'static [&'static dyn ClientDriver]> = OnceLock::new();

/// Adds your own drivers to the table. Call it once, at the start of `main`: the nodes of a local
/// cluster are the same program, and read the system's file too.
///
/// # Panics
/// When it is called twice, or a driver's name is a key of a bundled driver.
pub fn add(drivers: &'static [&'static dyn ClientDriver]) {
    for name in drivers.iter().map(|driver| driver.name()) {
        let mut keys = BUNDLED.iter().flat_map(|driver| driver.keys());
        assert!(keys.all(|key| key.name() != name), "a bundled client has the key {name}");
    }
    assert!(ADDED.set(drivers).is_ok(), "client drivers are added once");
}

/// Every key that `[client]` may have, beside `timeout`, `safe` and the tables of operations.
pub fn key_names() -> Vec<&'static str> {
    all().flat_map(ClientDriver::keys).map(Key::name).collect()
}

/// The operations that may have a table in `[client]`.
pub fn operation_names() -> &'static [&'static str] {
    super::description::OPERATIONS
}

/// Every driver: the bundled ones, then those that were added.
pub fn all() -> impl Iterator<Item = &'static dyn ClientDriver> {
    BUNDLED.iter().chain(ADDED.get().copied().unwrap_or_default()).copied()
}

/// The one driver that a file selects.
pub fn select(
    system: &Start,
    client: &ClientConfig,
) -> Result<&'static dyn ClientDriver, ConfigError> {
    let selected: Vec<_> = all().filter(|driver| driver.is_selected(system, client)).collect();
    match selected[..] {
        [driver] => Ok(driver),
        [] if *client == ClientConfig::default() => Ok(&none::DRIVER),
        [] => Err(missing_client()),
        _ if system.speaks.is_some() => Err(ConfigError::NeedsNoClient),
        _ => {
            let names = selected.iter().map(|driver| driver.name()).collect();
            Err(ConfigError::SeveralClients { names })
        }
    }
}

pub fn of_well_known_port(port: u16) -> Option<&'static dyn ClientDriver> {
    all().find(|driver| driver.well_known_port() == Some(port))
}

/// The error of a file that selects no client.
pub fn missing_client() -> ConfigError {
    let with_keys = all().filter(|driver| !driver.keys().is_empty());
    ConfigError::NoClient { known: with_keys.map(ClientDriver::name).collect() }
}

/// The port at which clients reach a node.
pub fn port(system: &Start, client: &ClientConfig, seat: Seat<'_>) -> Result<u16, ConfigError> {
    let driver = select(system, client)?;
    let node = seat.nodes[seat.me];
    let host = format!("{}{}:", node.ip(), if node.is_ipv6() { "]" } else { "" });
    let mut port = driver.default_port(system, client).unwrap_or_else(|| seat.port());
    for address in driver.addresses(client) {
        let address = seat.fill(&address)?;
        let behind = address.split(&host).nth(1).unwrap_or_default();
        let digits = behind.split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default();
        port = digits.parse().unwrap_or(port);
    }
    Ok(port)
}

/// Refuses operation tables, for a driver that reads none.
fn refuse_requests(client: &ClientConfig) -> Result<(), ConfigError> {
    match client.requests().next() {
        Some((operation, _)) => Err(ConfigError::UnusedRequest { operation }),
        None => Ok(()),
    }
}

/// Validates the keys for TLS, which the setting `cause` turns on.
fn check_tls_keys(client: &ClientConfig, cause: &str) -> Result<(), ConfigError> {
    if !client.has("ca") {
        let hint = "needs ca = \"ca.pem\", the CA that signed the nodes' certificates";
        return Err(format!("{cause} {hint}").into());
    }
    if client.has("certificate") != client.has("key") {
        return Err("certificate and key must be set together".into());
    }
    Ok(())
}

/// How the error of a client program that cannot be started begins.
pub const PROGRAM_CANNOT_START: &str = "the client program cannot start";

#[cfg(test)]
mod tests {
    use super::all;

    #[test]
    fn a_driver_with_keys_declares_the_one_that_selects_it() {
        for driver in all().filter(|driver| !driver.keys().is_empty()) {
            assert!(driver.keys().iter().any(|key| key.name() == driver.name()), "{driver:?}");
        }
    }
}
