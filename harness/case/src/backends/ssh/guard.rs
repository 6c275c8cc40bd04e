//! The guard rails of a run on hosts that others use: what is checked before, during and after it.

use super::healing::Caller;
use super::recovery::{self, Visited, VisitedHost};
use crate::backends::guard::{Guard, unhealthy_after_run};
use crate::backends::health::HealthCheck;
use crate::backends::registry;
use checkers_core::history::model::FaultSpan;
use harness_config::exit::Failure;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::RunDir;
use nemesis::catalogue::{Class, Entry};
use nemesis::ledger::Mode;
use nemesis::scenario::Roster;
use std::net::SocketAddr;
use std::sync::Arc;
use targets_core::links::NodeId;
use targets_ssh::{Host, Hosts, PowerSwitch};

#[derive(Debug)]
pub(super) struct HostGuard {
    pub(super) hosts: &'static Hosts,
    pub(super) health: Option<HealthCheck>,
    pub(super) max_down: Option<u8>,
    /// Whether the grants come from an inventory file, and are not the defaults.
    pub(super) has_grants: bool,
    /// Where clients connect in place of the nodes.
    pub(super) load_balancer: Option<SocketAddr>,
}

/// Why an existing service never gets a fault.
pub(super) fn refusal(fault: &Entry, may_corrupt: bool) -> Option<String> {
    match fault.class {
        Class::Corrupt if !may_corrupt => {
            Some("the inventory does not grant \"corrupt\" on every host".to_owned())
        }
        _ if fault.name == "wipe" => {
            Some("the data of an existing service does not belong to the run".to_owned())
        }
        _ => None,
    }
}

impl Guard for HostGuard {
    fn why_not(&self, fault: &Entry) -> Option<String> {
        self.hosts.running.as_ref()?;
        let may_corrupt = self.hosts.hosts.iter().all(|host| host.settings().may_corrupt);
        refusal(fault, may_corrupt)
    }

    fn limit(&self, roster: &mut Roster) {
        (roster.is_existing_service, roster.max_down) =
            (self.hosts.running.is_some(), self.max_down);
    }

    fn host_names(&self) -> Vec<String> {
        self.hosts.hosts.iter().map(|host| host.name.clone()).collect()
    }

    fn unused_grants(&self, faults: &[FaultSpan], commands: &[&str]) -> Option<String> {
        super::unused_grants::describe(self.hosts, faults, commands).filter(|_| self.has_grants)
    }

    fn balanced_addresses(&self) -> Option<Arc<[SocketAddr]>> {
        Some(vec![self.load_balancer?; self.hosts.hosts.len()].into())
    }

    fn begin(&self, run: &RunDir) -> Result<(), Failure> {
        let visited = Visited {
            hosts: self.hosts.hosts.iter().map(VisitedHost::of).collect(),
            health: self.health.clone(),
        };
        registry::register(
            run,
            recovery::FILE,
            &serde_json::to_vec_pretty(&visited).unwrap_or_default(),
        )
    }

    fn health_check(&self) -> Option<&HealthCheck> {
        self.health.as_ref()
    }

    fn abandon(&self, run: &RunDir) {
        if !self.hosts.hosts.iter().any(Host::is_lost) {
            recovery::forget(run);
        }
    }

    fn service_addresses(&self) -> Option<Arc<[SocketAddr]>> {
        self.hosts.running.as_ref()?;
        Some(self.balanced_addresses().unwrap_or_else(|| self.hosts.for_clients().into()))
    }

    fn finish(&self, run: &RunDir, is_healed: &mut bool) -> Vec<String> {
        let is_up = |host: &Host| {
            let is_serving =
                |service| host.survey(service).is_ok_and(|it| it.accepts && !it.is_paused);
            !host.is_lost() && self.hosts.running.as_ref().is_none_or(is_serving)
        };
        let mut nodes = (0..).map(NodeId).take(self.hosts.hosts.len());
        let may_be_off = nodes.any(|node| PowerSwitch::marker(run.path(), node).exists());
        if *is_healed && !may_be_off && self.hosts.hosts.iter().all(is_up) {
            recovery::forget(run);
            return unhealthy_after_run(self.health.as_ref()).into_iter().collect();
        }
        self.hosts.hosts.iter().for_each(Host::disconnect);
        let findings = recovery::recover(run, Mode::Undo, Caller::Run).into_iter();
        let found: Vec<String> = findings
            .filter_map(|(host, state)| {
                Some(harmless_sentence(&format!("{host}: {}", state.err()?)))
            })
            .collect();
        // Whatever else a fault does on a host ends with its agent.
        *is_healed |= found.is_empty();
        found
    }
}
