//! A driver whose key stands for `http` and its requests.

use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key, http};
use crate::description::Start;
use targets_core::client::AnyClient;
use targets_core::interfaces::Interface;

#[derive(Debug)]
pub(super) struct Shorthand {
    pub(super) key: &'static [Key; 1],
    /// Keeps what the file says itself.
    pub(super) add_defaults: fn(&mut Start, &mut ClientConfig),
}

impl Shorthand {
    /// The table for the HTTP driver, for a file that was not expanded when it was read.
    fn expanded(&self, system: &Start, client: &ClientConfig) -> ClientConfig {
        let mut client = client.clone();
        self.expand(&mut system.clone(), &mut client);
        client
    }
}

impl ClientDriver for Shorthand {
    fn name(&self) -> &'static str {
        self.key[0].name()
    }

    fn keys(&self) -> &'static [Key] {
        self.key
    }

    fn expand(&self, system: &mut Start, client: &mut ClientConfig) {
        client.rename(self.name(), http::DRIVER.name());
        (self.add_defaults)(system, client);
    }

    fn check(&self, system: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        http::DRIVER.check(system, &self.expanded(system, client))
    }

    fn interface(&self, system: &Start, client: &ClientConfig) -> Result<Interface, ConfigError> {
        http::DRIVER.interface(system, &self.expanded(system, client))
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let client = &self.expanded(connection.system, connection.client);
        http::DRIVER.connect(&Connection { client, ..*connection })
    }
}
