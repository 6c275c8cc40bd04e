//! The driver for nodes that speak Maelstrom's protocol. `speaks` in `[system]` selects it.

use super::{ClientConfig, ClientDriver, ConfigError, Connection, Key};
use crate::description::{Speaks, Start};
use crate::maelstrom::{MaelstromClient, Plan};
use crate::workload::Workload;
use std::sync::Arc;
use targets_core::client::AnyClient;
use targets_core::interfaces::Interface;

pub(super) const DRIVER: Driver = Driver;

#[derive(Debug)]
pub(super) struct Driver;

impl ClientDriver for Driver {
    fn name(&self) -> &'static str {
        "maelstrom"
    }

    fn keys(&self) -> &'static [Key] {
        &[]
    }

    fn is_selected(&self, system: &Start, _: &ClientConfig) -> bool {
        system.speaks == Some(Speaks::Maelstrom)
    }

    fn check(&self, _: &Start, client: &ClientConfig) -> Result<(), ConfigError> {
        client.check_requests()
    }

    fn interface(&self, system: &Start, _: &ClientConfig) -> Result<Interface, ConfigError> {
        Ok(workload(system)?.1)
    }

    fn claim(&self, system: &Start, _: &ClientConfig) -> Option<&'static str> {
        workload(system).ok()?.0.is_eventual().then_some("eventual")
    }

    fn flags(&self, system: &Start, _: &ClientConfig) -> Vec<(&'static str, &'static str)> {
        // Maelstrom only partitions, so its nodes need not keep anything on disk.
        let mut flags = vec![("faults", "partition")];
        let serves = system.serves.as_deref().unwrap_or_default();
        if serves == "txn-rw-register" {
            flags.push(("workload", "rw-register"));
        }
        if ["counter", "pn-counter", "g-counter"].contains(&serves) {
            // Its counters have no keys.
            flags.extend([("keys", "1"), ("ops-per-key", "1000000..1000000")]);
        }
        if serves == "g-counter" {
            flags.push(("set", "deltas=positive"));
        }
        flags
    }

    fn connect(&self, connection: &Connection<'_>) -> Result<Vec<AnyClient>, ConfigError> {
        let Connection { system, interface, book, options, tap, log, .. } = *connection;
        let serves = (workload(system)?.0, interface);
        let plan = Arc::new(Plan::new(system, serves, book.clone(), tap.cloned(), log.to_owned()));
        Ok(connection.clients(|| MaelstromClient::new(Arc::clone(&plan), options)))
    }
}

fn workload(system: &Start) -> Result<(Workload, Interface), ConfigError> {
    Workload::named(system.serves.as_deref()).ok_or_else(|| ConfigError::UnknownInterface {
        name: system.serves.clone().unwrap_or_default(),
        known: Workload::ALL.map(|(name, ..)| name).into(),
    })
}
