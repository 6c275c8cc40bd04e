//! The driver for MySQL, MariaDB and servers with their wire protocol.
//!
//! Without the feature `mysql` its keys are still known, so that a file is refused with the true
//! reason.

#[cfg(feature = "mysql")]
mod client;
#[cfg(feature = "mysql")]
mod errors;
#[cfg(feature = "mysql")]
mod session;

use super::sql::replacements;
use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key, database_interface};
use crate::description::{Isolation, Start};
use crate::drivers::Unconfined;
use targets_core::client::AnyClient;
use targets_core::interfaces::Interface;

const PORT: u16 = 3306;

#[cfg(not(feature = "mysql"))]
const MISSING: &str =
    "mysql: this binary was built without MySQL support; rebuild it with the default features";

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "mysql"
    }

    fn keys(&self) -> &'static [Key] {
        const { &[Key::url("mysql"), Key::new::<Isolation>("isolation"), replacements::KEY] }
    }

    fn check(&self, _: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        if let Some(key) =
            ["ca", "certificate", "key", "server-name"].iter().find(|it| client.has(it))
        {
            super::check_tls_keys(client, key)?;
        }
        replacements::Replacements::of(client).check()?;
        super::refuse_requests(client)
    }

    fn interface(&self, system: &Start, _: &ClientConfig) -> Result<Interface, ConfigError> {
        database_interface(system, &[Interface::Txn, Interface::Kv, Interface::Bank])
    }

    fn default_port(&self, _: &Start, _: &ClientConfig) -> Option<u16> {
        Some(PORT)
    }

    fn key_pattern(&self, _: &ClientConfig, _: Interface) -> Option<String> {
        Some("tribunal_keys WHERE k = {key}".to_owned())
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

    /// Under InnoDB's `REPEATABLE READ`, writes see rows that are newer than the snapshot
    /// (<https://dev.mysql.com/doc/refman/8.4/en/innodb-consistent-read.html>), so it is neither
    /// snapshot isolation nor Adya's repeatable read.
    fn claim(&self, system: &Start, client: &ClientConfig) -> Option<&'static str> {
        let serves_txns = matches!(self.interface(system, client), Ok(Interface::Txn));
        serves_txns.then(|| match client.get("isolation").unwrap_or_default() {
            Isolation::Serializable => "serializable",
            Isolation::RepeatableRead | Isolation::ReadCommitted => "read-committed",
        })
    }

    #[cfg(feature = "mysql")]
    fn check_address(&self, template: &str) -> Result<(), ConfigError> {
        Ok(client::options(
            mysql_async::OptsBuilder::default(),
            template,
            0,
            &[([127, 0, 0, 1], PORT).into()],
        )
        .map(drop)?)
    }

    #[cfg(feature = "mysql")]
    fn unconfined_writes(&self, client: &ClientConfig, interface: Interface) -> Vec<Unconfined> {
        replacements::Replacements::of(client).unconfined(interface)
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        client::clients(connection)
    }

    #[cfg(not(feature = "mysql"))]
    fn check_address(&self, _: &str) -> Result<(), ConfigError> {
        Err(MISSING.into())
    }

    #[cfg(not(feature = "mysql"))]
    fn connect(&self, _: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        Err(MISSING.into())
    }
}
