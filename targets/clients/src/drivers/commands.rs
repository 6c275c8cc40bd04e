//! The settings of test commands. Whoever knows their containers supplies the clients.

use super::{ClientConfig, ClientDriver, Commands, ConfigError, Connection, Key};
use crate::description::Start;
use targets_core::client::AnyClient;
use targets_core::interfaces::Interface;
use targets_core::interfaces::commands::{RUN, When};

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "commands"
    }

    fn keys(&self) -> &'static [Key] {
        const { &[Key::new::<Commands>("commands")] }
    }

    fn check(&self, system: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        if system.compose.is_none() {
            let hint = "[client.commands] run in Compose services; set compose = \"...\"";
            return Err(hint.into());
        }
        let commands: Commands = client.get(self.name()).unwrap_or_default();
        match commands.keys().find(|command| When::of(command).is_none()) {
            Some(command) => Err(ConfigError::Invalid(format!(
                "[client.commands] {command:?}: the name needs a prefix that determines when it \
                 runs, as in main/parallel_driver_write"
            ))),
            None => Ok(()),
        }
    }

    fn interface(&self, _: &Start, _: &ClientConfig) -> Result<Interface, ConfigError> {
        Ok(Interface::Commands)
    }

    fn has(&self, _: &ClientConfig, function: &str) -> bool {
        function == RUN
    }

    /// Only the commands know where such a system listens; port 0 is not waited for.
    fn default_port(&self, system: &Start, _: &ClientConfig) -> Option<u16> {
        system.ready.is_none().then_some(0)
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let connect = connection.connect_commands.ok_or("test commands cannot run here")?;
        connect(connection, &connection.client.get(self.name()).unwrap_or_default())
    }
}
