//! The driver of a file without `[client]`, whose system is used only by `tribunal exec`.

use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key};
use crate::description::Start;
use crate::drivers::Unconfined;
use targets_core::client::AnyClient;
use targets_core::interfaces::Interface;

pub const NAME: &str = "(none)";
pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        NAME
    }

    fn keys(&self) -> &'static [Key] {
        &[]
    }

    fn interface(&self, _: &Start, _: &ClientConfig) -> Result<Interface, ConfigError> {
        Ok(Interface::Commands)
    }

    fn has(&self, _: &ClientConfig, _: &str) -> bool {
        false
    }

    fn unconfined_writes(&self, _: &ClientConfig, _: Interface) -> Vec<Unconfined> {
        Vec::new()
    }

    fn connect(&self, _: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        Ok(Vec::new())
    }
}
