//! Coming back to the hosts of a run that has not seen them healed: after the run, or by
//! `tribunal heal`.

use super::healing::{Caller, HostToHeal, heal_hosts};
use super::inventory::Inventory;
use crate::backends::guard::{Finding, health_finding};
use crate::backends::health::HealthCheck;
use crate::backends::registry;
use harness_store::RunDir;
use nemesis::ledger::Mode;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use targets_core::links::NodeId;
use targets_ssh::{Grants, Host, HostSettings, HostSpec, PowerSwitch};

/// In a run's directory for as long as its hosts are not known to be healed.
pub(super) const FILE: &str = "hosts.json";

/// All that it takes to reach them again, whatever has become of the inventory.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Visited {
    pub(super) hosts: Vec<VisitedHost>,
    pub(super) health: Option<HealthCheck>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct VisitedHost {
    name: String,
    address: IpAddr,
    port: u16,
    settings: HostSettings,
}

/// Undoes what the run has left on its hosts, and sees whether their services are up.
pub(super) fn recover(run: &RunDir, mode: Mode, caller: Caller) -> Vec<Finding> {
    let visited = match Visited::read(run) {
        Ok(visited) => visited,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Vec::new(),
        Err(error) => return vec![(FILE.to_owned(), Err(error.to_string()))],
    };
    let mut findings = heal_hosts(&visited.hosts_to_heal(run), mode, caller);
    findings.extend(visited.health.as_ref().map(health_finding));
    if mode == Mode::Undo && findings.iter().all(|(_, state)| state.is_ok()) {
        forget(run);
    }
    findings
}

/// Undoes what the hosts themselves have recorded, whichever run it was.
pub(super) fn heal_inventory(inventory: Inventory, mode: Mode) -> Vec<Finding> {
    // If a run has cut the power of all hosts, only its own files say so.
    let runs = registry::registered_runs().unwrap_or_default();
    let ended = runs.iter().filter(|run| !registry::is_active(run));
    let hosts_of = |run| Some(Visited::read(run).ok()?.hosts_to_heal(run));
    let known = Vec::from_iter(ended.filter_map(hosts_of).flatten());
    let hosts = inventory.hosts.into_iter().map(|wanted| {
        let mut same = known.iter().filter(|it| it.wanted.settings.power == wanted.settings.power);
        let power_marker = same.find_map(|it| it.power_marker.clone());
        HostToHeal { wanted: HostSpec { grants: Grants::NONE, ..wanted }, power_marker }
    });
    let mut findings = heal_hosts(&Vec::from_iter(hosts), mode, Caller::Heal);
    findings.extend(inventory.health.as_ref().map(health_finding));
    findings
}

pub(super) fn forget(run: &RunDir) {
    registry::unregister(run, FILE);
}

impl Visited {
    fn read(run: &RunDir) -> std::io::Result<Self> {
        Ok(serde_json::from_slice(&std::fs::read(run.file(FILE))?)?)
    }

    fn hosts_to_heal(&self, run: &RunDir) -> Vec<HostToHeal> {
        let markers = (0..=u8::MAX).map(|node| PowerSwitch::marker(run.path(), NodeId(node)));
        let hosts = self.hosts.iter().zip(markers).map(|(host, marker)| HostToHeal {
            wanted: HostSpec {
                name: host.name.clone(),
                address: Some(host.address),
                port: host.port,
                grants: Grants::NONE,
                never: Vec::new(),
                settings: host.settings.clone(),
            },
            power_marker: Some(marker).filter(|it| it.exists()),
        });
        hosts.collect()
    }
}

impl VisitedHost {
    pub(super) fn of(host: &Host) -> Self {
        let mut settings = host.settings().clone();
        // `heal` may run in another directory. JSON can only hold a path that is text.
        settings.transport_directory =
            std::env::current_dir().ok().filter(|it| it.to_str().is_some());
        Self { name: host.name.clone(), address: host.address, port: host.port, settings }
    }
}
