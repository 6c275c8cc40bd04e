//! The environment `local`: every node is a process on this machine. No root is needed, and nothing
//! outlives the controller.
//!
//! With [`Namespaces`] each node has a network namespace, and the packet switch joins them. Where
//! namespaces are refused, [`Loopback`] runs the same processes on 127.0.0.1: they can be killed
//! and paused, but links cannot be touched.

pub mod doctor;
mod loopback;

pub use loopback::Loopback;
pub use loopback::PortError;

use super::cluster::network::Cabled;
use super::cluster::process::{Node, Place, Program};
use super::cluster::{Children, ClusterError, ClusterSpec, Deployment, Parts, RealCluster};
use crate::enclosure::Enclosed;
use crate::nursery::Nursery;
use crate::{clock, disk};
use std::os::fd::OwnedFd;
use std::sync::Arc;
use targets_core::environment::Capabilities;
use targets_core::links::NodeId;

/// What processes of this machine support if the machine allows every mechanism.
pub fn supported() -> Capabilities {
    Capabilities::ALL
}

/// Processes in network namespaces of their own, joined by the packet switch.
#[derive(Clone, Copy, Debug)]
pub struct Namespaces(());

impl Namespaces {
    /// The enclosure proves that this process may create namespaces.
    pub fn new(_: Enclosed) -> Self {
        Self(())
    }
}

impl Deployment for Namespaces {
    fn capabilities(&self) -> Capabilities {
        let (clock, disk) = (clock::missing(), disk::missing());
        Capabilities {
            clock: clock.map_or(Ok(()), Err),
            disk: disk.map_or(Ok(()), Err),
            ..supported()
        }
    }

    fn build(&self, spec: ClusterSpec) -> Result<RealCluster, ClusterError> {
        let desk = spec.begin()?;
        let Cabled { network, addresses, namespaces } = Cabled::build(&spec, None)?;
        spec.write_node_files(&addresses)?;
        let nursery = Arc::new(Nursery::open().map_err(ClusterError::Thread)?);
        nursery.show_own_processes().map_err(ClusterError::Thread)?;
        let hosts = spec.write_hosts(&addresses)?;
        if let Some(hosts) = hosts.clone() {
            // Where mounts are refused, nodes still reach each other by their addresses.
            let _ = nursery.run(move || hosts.mount());
        }
        let cluster = RealCluster::assemble(Parts {
            nodes: child_processes(&spec, &namespaces, &nursery),
            desk,
            addresses,
            network: Box::new(network),
            namespaces,
            children: Some(Children { nursery, inherits_orphans: true }),
            capabilities: self.capabilities(),
        });
        Ok(cluster.with_names(hosts))
    }

    fn runs_commands(&self) -> bool {
        true
    }

    fn upgrades_nodes(&self) -> bool {
        true
    }
}

/// A child process for each node, in its namespace if it has one.
fn child_processes(
    spec: &ClusterSpec,
    namespaces: &[Arc<OwnedFd>],
    nursery: &Arc<Nursery>,
) -> Vec<Box<dyn Place>> {
    let program = Arc::new(Program {
        path: spec.program.clone(),
        args: spec.args.clone(),
        environment: spec.environment.clone(),
    });
    let node = |id: NodeId| {
        let namespace = namespaces.get(usize::from(id.0)).cloned();
        let (program, nursery) = (Arc::clone(&program), Arc::clone(nursery));
        Box::new(Node::new(id, spec.node_dir(id), namespace, program, nursery)) as Box<dyn Place>
    };
    spec.node_ids().map(node).collect()
}
