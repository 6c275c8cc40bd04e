//! What a driver is given to create the clients of a run.

use super::config::ClientConfig;
use super::error::ConfigError;
use crate::description::Start;
use crate::seat::Seat;
use checkers_core::client_error::ErrorCode;
use std::collections::BTreeMap;
use std::path::Path;
use targets_core::address_book::AddressBook;
use targets_core::client::{AnyClient, DynClient};
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::tap::Tap;

/// The error of an operation whose SQL the user's tables need, and do not have.
#[cfg(any(feature = "mysql", feature = "postgres"))]
pub(super) fn lacks_statement(name: &str) -> String {
    ErrorCode::SetUpRefused.with(format_args!("no `{name}` in [client.statements]"))
}

/// The error text for credentials that a node rejects. A run then stops waiting for that node.
pub fn login_refused(reason: &str) -> String {
    ErrorCode::NoLogin.with(format_args!("{reason}"))
}

/// Creates clients that run these commands.
type ConnectCommands = fn(&Connection<'_>, &Commands) -> Result<Vec<AnyClient>, ConfigError>;

/// Test commands, and the service in whose container each runs.
pub type Commands = BTreeMap<String, String>;

/// The system, its nodes, and the clients that a run wants.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Connection<'a> {
    /// The directory of the system's file, where relative paths begin.
    pub folder: &'a Path,
    /// Its `[system]` table.
    pub system: &'a Start,
    /// Its `[client]` table.
    pub client: &'a ClientConfig,
    /// The interface of the workload.
    pub interface: Interface,
    /// Where the nodes are. A restart may change an address, so clients look it up to connect.
    pub book: &'a AddressBook,
    /// Timeouts.
    pub options: ClientOptions,
    /// The file for the output of clients.
    pub log: &'a Path,
    /// Where `tribunal try` wants to be shown requests and responses, without secrets.
    pub tap: Option<&'a Tap>,
    /// How many clients the run wants.
    pub count: u32,
    /// The range of `--value-size`.
    pub value_size: Option<(u32, u32)>,
    pub sql: Option<&'a super::SqlForms>,
    pub connect_commands: Option<ConnectCommands>,
    /// Views only need to know that a call has ended, and not that it had no effect.
    pub compares_views: bool,
}

impl<'a> Connection<'a> {
    /// For one client with the default options, and without a log.
    pub fn new(
        folder: &'a Path,
        system: &'a Start,
        client: &'a ClientConfig,
        interface: Interface,
        book: &'a AddressBook,
    ) -> Self {
        Self {
            folder,
            system,
            client,
            interface,
            book,
            options: ClientOptions::default(),
            log: Path::new(""),
            tap: None,
            count: 1,
            value_size: None,
            compares_views: false,
            sql: None,
            connect_commands: None,
        }
    }

    /// Creates as many clients as the run wants.
    pub fn clients<C: DynClient + 'static>(&self, mut new: impl FnMut() -> C) -> Vec<AnyClient> {
        (0..self.count).map(|_| Box::new(new()) as AnyClient).collect()
    }

    /// Fills in a node's placeholders, such as `{ip}` and `{env:NAME}`.
    ///
    /// # Errors
    /// An unknown placeholder, or a variable that is not set.
    pub fn fill(&self, text: &str, node: NodeId) -> Result<String, ConfigError> {
        Ok(Seat::new(usize::from(node.0), &self.book.all()).fill(text)?)
    }

    /// The port of a node: the one in the driver's address, or its default.
    ///
    /// # Errors
    /// As [`Self::fill`].
    pub fn port(&self, node: NodeId) -> Result<u16, ConfigError> {
        super::port(self.system, self.client, Seat::new(usize::from(node.0), &self.book.all()))
    }
}
