//! Users' systems as they were released: adapters to [`crate::external`], where client drivers
//! declare the keys of `[client]`.

pub mod description;

pub use crate::external::clients::{
    CommandClient, HttpClient, NOT_TRUSTED, ProgramClient, is_for_good,
};
pub use crate::external::{PROTOCOL, Workload, answer, diagnosis, run, template};

use crate::external::{ExternalSystem, SystemConfig};
use description::Description;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use targets_core::address_book::AddressBook;
use targets_core::client::AnyClient;
use targets_core::interfaces::Interface;
use targets_core::node::{NodeConfig, NodeError};
use targets_core::remote_client::Language;
use targets_core::simulation::Simulation;
use targets_core::system::{ClientSeat, Draw, Setup, SetupError, SimulationSpec, System};

/// What nodes and clients are told. [`SystemConfig`] succeeds it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Configuration {
    /// The folder of the description: relative paths begin there.
    pub folder: PathBuf,
    /// What stands in it.
    pub description: Description,
}

impl From<Configuration> for SystemConfig {
    fn from(configuration: Configuration) -> Self {
        Self::new(configuration.folder, configuration.description.into())
    }
}

/// Fails if the file has a key that was not released.
impl TryFrom<&SystemConfig> for Configuration {
    type Error = serde_json::Error;

    // Inline, so that the deserializer is compiled only where it is used.
    #[inline]
    fn try_from(config: &SystemConfig) -> Result<Self, Self::Error> {
        let description = Description::deserialize(serde_json::to_value(&config.description)?)?;
        Ok(Self { folder: config.folder.clone(), description })
    }
}

impl Configuration {
    /// As [`SystemConfig::new`].
    pub fn new(folder: PathBuf, description: Description) -> Self {
        let expanded = SystemConfig::new(folder, description.into());
        Self::try_from(&expanded).expect("released keys expand to released keys")
    }

    /// As [`SystemConfig::check`].
    ///
    /// # Errors
    /// The first mistake, with what to do.
    pub fn check(&self) -> Result<(), String> {
        SystemConfig::from(self.clone()).check().map_err(|error| error.to_string())
    }

    /// As [`SystemConfig::port`].
    pub fn port(&self) -> Option<u16> {
        SystemConfig::from(self.clone()).port()
    }

    /// As [`SystemConfig::variables`].
    pub fn variables(&self) -> Vec<String> {
        SystemConfig::from(self.clone()).variables()
    }
}

/// A system that a file describes. [`ExternalSystem`] succeeds it.
#[derive(Debug)]
pub struct OwnSystem(pub Configuration);

/// Implements methods by calling those of the successor.
macro_rules! forward {
    ($(fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> $result {
            ExternalSystem::new(self.0.clone().into()).$name($($argument),*)
        })*
    };
}

impl System for OwnSystem {
    forward! {
        fn survives() -> &'static [&'static str];
        fn configure(setup: &Setup<'_>) -> Result<Value, SetupError>;
        fn election_ms(config: &Value) -> u64;
        fn draw(draw: &Draw<'_>) -> Vec<(&'static str, String)>;
        fn relies_on_clocks(option: &dyn Fn(&str) -> Option<String>) -> bool;
        fn changes_members() -> bool;
        fn language(interface: Interface) -> Box<dyn Language>;
        fn run(file: &Path, config: NodeConfig) -> Result<(), NodeError>;
        fn simulate(spec: SimulationSpec) -> Result<Box<dyn Simulation>, serde_json::Error>;
        fn is_a_program() -> bool;
        fn beside(book: AddressBook) -> Option<Box<dyn FnOnce() + Send>>;
        fn has(f: &str) -> bool;
        fn followers(seat: &ClientSeat<'_>, book: &AddressBook, count: u32)
            -> Result<Vec<AnyClient>, String>;
    }
}

#[cfg(test)]
mod tests {
    use super::description::{Ask, Description};
    use super::{Configuration, SystemConfig};
    use serde_json::json;

    #[test]
    fn every_released_key_survives_the_successor() {
        let mut client = json!({
            "http": "h", "program": ["p"], "postgres": "q", "redis": "r", "zookeeper": "z",
            "sync": true, "etcd": "e", "isolation": "read-committed", "functions": ["f"],
            "shared": true, "commands": {"c": "s"}, "ca": "a", "server-name": "n",
            "certificate": "c", "key": "k", "timeout": "1s", "headers": {"a": "b"},
        });
        for operation in Ask::OPERATIONS {
            client[operation] = json!({"send": "GET /"});
        }
        let file = json!({"system": {"name": "kv"}, "client": client});
        let description: Description = serde_json::from_value(file).unwrap();
        let released = Configuration { folder: "/".into(), description };
        let successor = SystemConfig::from(released.clone());
        assert_eq!(json!(successor), json!(released));
        assert_eq!(Configuration::try_from(&successor).unwrap(), released);
    }
}
