//! Clusters whose nodes are on hosts, joined by the hosts' own network.

use super::nodes::reboot::HostPower;
use super::nodes::{self, Remote};
use super::{Host, Hosts, NO_POWER, PowerSwitch};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use targets_core::environment::{Capabilities, Crossing, EnvironmentError, LinkCounters, LinkSeen};
use targets_core::links::{Endpoint, LinkMatrix, NodeId};
use targets_linux::cluster::network::Network;
use targets_linux::cluster::process::{NO_PACE, Place};
use targets_linux::cluster::{
    ClusterError, ClusterSpec, Deployment, NodeLocation, Parts, RealCluster,
};

/// What hosts support if the inventory grants everything.
pub fn supported() -> Capabilities {
    Capabilities {
        disk: Err("nodes use real disks, whose only fault is a plain power failure".to_owned()),
        has_plain_power_failures: true,
        pace: Err(NO_PACE.to_owned()),
        ..Capabilities::ALL
    }
}

/// Those of them that these grants leave.
pub fn granted(grants: super::Grants, has_power: bool) -> Capabilities {
    let granted = |is_granted: bool, name: &str| match is_granted {
        true => Ok(()),
        false => Err(format!("the inventory does not grant \"{name}\" on every host")),
    };
    Capabilities {
        process: granted(grants.kill, "kill"),
        pause: granted(grants.pause, "pause"),
        links: granted(grants.links, "links"),
        clock: granted(grants.clock, "clock"),
        disk: if has_power { supported().disk } else { Err(NO_POWER.to_owned()) },
        has_plain_power_failures: has_power,
        ..supported()
    }
}

/// A host cannot take its part.
#[derive(Debug, thiserror::Error)]
#[error("the host {name}: {why}")]
pub struct HostError {
    pub name: String,
    pub why: String,
}

impl Deployment for &'static Hosts {
    fn capabilities(&self) -> Capabilities {
        let has_power = self.hosts.iter().all(|host| host.settings.power.is_some());
        Capabilities {
            links: self.lacks_links().map_or(Ok(()), Err),
            clock: self.lacks_clocks().map_or(Ok(()), Err),
            ..granted(self.grants(), has_power)
        }
    }

    fn build(&self, spec: ClusterSpec) -> Result<RealCluster, ClusterError> {
        let desk = spec.begin()?;
        let among_hosts: Vec<SocketAddr> =
            self.hosts.iter().map(|host| (host.address, host.port).into()).collect();
        let files = spec.write_node_files(&among_hosts)?;
        let open = |(id, host): (NodeId, &Host)| match host.line.attach(
            id,
            Arc::clone(&desk),
            spec.node_dir(id).join("stderr.log"),
        ) {
            true => Ok(Arc::clone(&host.line)),
            false => {
                let why = "it is already part of the run".to_owned();
                Err(ClusterError::environment(HostError { name: host.name.clone(), why }))
            }
        };
        let lines = (0..).map(NodeId).zip(&self.hosts).map(open);
        let lines = lines.collect::<Result<Vec<_>, _>>()?;
        let remote = |id: NodeId| {
            let line = Arc::clone(&lines[usize::from(id.0)]);
            let file = String::from_utf8_lossy(&files[usize::from(id.0)]).into_owned();
            let part = self.part(id, file, spec.seed);
            let hosts: &'static Hosts = self;
            let marker = PowerSwitch::marker(&spec.run_dir, id);
            let power = HostPower::of(&hosts.hosts[usize::from(id.0)], &hosts.hosts, marker);
            Box::new(Remote::new(line, part, power)) as Box<dyn Place>
        };
        Ok(RealCluster::assemble(Parts {
            nodes: spec.node_ids().map(remote).collect(),
            network: Box::new(nodes::Network::new(lines, self).map_err(ClusterError::Thread)?),
            desk,
            addresses: self.for_clients(),
            namespaces: Vec::new(),
            children: None,
            capabilities: self.capabilities(),
        }))
    }

    fn locate_nodes(&self) -> Vec<NodeLocation> {
        let locate = |host: &Host| NodeLocation {
            host: format!("{} ({})", host.name, host.address),
            image: None,
            service: self
                .running
                .as_ref()
                .map(|it| host.settings.service.as_ref().unwrap_or(it).process.clone()),
        };
        self.hosts.iter().map(locate).collect()
    }

    fn outlives_run(&self) -> bool {
        self.running.is_some()
    }

    fn runs_commands(&self) -> bool {
        true
    }

    fn upgrades_nodes(&self) -> bool {
        self.running.is_none()
    }

    fn translates_deadlines(&self) -> bool {
        self.running.is_none()
    }
}

impl Network for nodes::Network {
    fn set(&mut self, matrix: &LinkMatrix) -> Result<(), EnvironmentError> {
        self.set(matrix)
            .map_err(|reason| EnvironmentError::Failed { what: "setting links".into(), reason })
    }

    fn probe(&mut self, count: u32, wait: Duration) -> Result<Vec<LinkSeen>, EnvironmentError> {
        self.probe(count, wait)
            .map_err(|reason| EnvironmentError::Failed { what: "probing links".into(), reason })
    }

    fn counters(&self, from: Endpoint, to: Endpoint) -> LinkCounters {
        self.counters(from, to)
    }

    fn follow_addresses(&mut self) {
        // It is tried again, and a host that does not answer is reported as lost.
        let _ = Self::follow_addresses(self);
    }

    fn take_crossings(&mut self) -> Vec<Crossing> {
        Self::take_crossings(self)
    }

    fn service_packets(&self, from: Endpoint, to: Endpoint) -> Option<u64> {
        Some(self.service_packets(from, to))
    }
}
