//! The driver for PostgreSQL and servers with its wire protocol.
//!
//! ```text
//!   client    carries out operations                   readiness   whether a server serves
//!   address   where a database is, and who asks        session     a connection, and what is said
//!   errors    what an error says of the operation      stream      the bytes, bounded
//!   schema    the tables                               rows        the values in results
//! ```
//!
//! Without the feature `postgres` its keys are still known, so that a file is refused with the
//! true reason.

#[cfg(feature = "postgres")]
mod address;
#[cfg(feature = "postgres")]
mod client;
#[cfg(feature = "postgres")]
mod errors;
mod readiness;
#[cfg(feature = "postgres")]
mod rows;
#[cfg(feature = "postgres")]
mod schema;
#[cfg(feature = "postgres")]
mod session;
#[cfg(all(test, feature = "postgres"))]
mod session_tests;
#[cfg(feature = "postgres")]
mod stream;

use super::sql::replacements;
use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key, database_interface};
use crate::description::{Isolation, Start};
use crate::drivers::Unconfined;
use std::io;
use std::net::TcpStream;
use targets_core::client::AnyClient;
use targets_core::interfaces::Interface;

/// The port of PostgreSQL.
const PORT: u16 = 5432;

#[cfg(not(feature = "postgres"))]
const MISSING: &str = "postgres: this binary was built without PostgreSQL support; rebuild it with \
                       the default features";

const KEYS: &[Key] = &[
    Key::url("postgres"),
    Key::new::<Isolation>("isolation"),
    replacements::KEY,
    Key::new::<String>("ca"),
    Key::new::<String>("server-name"),
    Key::new::<String>("certificate"),
    Key::new::<String>("key"),
];

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "postgres"
    }

    fn keys(&self) -> &'static [Key] {
        KEYS
    }

    fn interface(&self, system: &Start, _: &ClientConfig) -> Result<Interface, ConfigError> {
        database_interface(system, &[Interface::Txn, Interface::Kv, Interface::Bank])
    }

    fn default_port(&self, _: &Start, _: &ClientConfig) -> Option<u16> {
        Some(PORT)
    }

    fn key_pattern(&self, _: &ClientConfig, _: Interface) -> Option<String> {
        Some("tribunal_keys WHERE key = {key}".to_owned())
    }

    fn supports_ranges(&self) -> bool {
        true
    }

    fn has(&self, client: &ClientConfig, function: &str) -> bool {
        client.allows(function) && replacements::Replacements::of(client).supports(function)
    }

    fn removes_keys(&self, _: &ClientConfig) -> bool {
        true
    }

    fn varies_sql(&self) -> bool {
        true
    }

    fn creates_schema(&self) -> bool {
        true
    }

    fn finds_version(&self) -> bool {
        true
    }

    fn finds_leader(&self, _: &ClientConfig) -> bool {
        true
    }

    fn well_known_port(&self) -> Option<u16> {
        Some(PORT)
    }

    fn is_ready(&self, stream: TcpStream) -> io::Result<bool> {
        readiness::lets_in(stream)
    }

    fn claim(&self, system: &Start, client: &ClientConfig) -> Option<&'static str> {
        let serves_txns = matches!(self.interface(system, client), Ok(Interface::Txn));
        serves_txns.then(|| isolation(client).promise())
    }

    #[cfg(feature = "postgres")]
    fn check(&self, _: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        // A mistake in the address is reported by `check_address`.
        let template: String = client.get(self.name()).unwrap_or_default();
        if address::Address::check(&template).is_ok_and(|mode| mode.is_encrypted(client)) {
            super::check_tls_keys(client, "sslmode")?;
        }
        replacements::Replacements::of(client).check()?;
        super::refuse_requests(client)
    }

    #[cfg(feature = "postgres")]
    fn check_address(&self, template: &str) -> Result<(), ConfigError> {
        Ok(address::Address::check(template).map(drop)?)
    }

    #[cfg(feature = "postgres")]
    fn unconfined_writes(&self, client: &ClientConfig, interface: Interface) -> Vec<Unconfined> {
        replacements::Replacements::of(client).unconfined(interface)
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let template = connection.client.get(self.name()).unwrap_or_default();
        client::clients(template, isolation(connection.client), connection)
    }

    #[cfg(not(feature = "postgres"))]
    fn check_address(&self, _: &str) -> Result<(), ConfigError> {
        Err(MISSING.into())
    }

    #[cfg(not(feature = "postgres"))]
    fn connect(&self, _: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        Err(MISSING.into())
    }
}

fn isolation(client: &ClientConfig) -> Isolation {
    client.get("isolation").unwrap_or_default()
}
