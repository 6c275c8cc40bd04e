//! Clusters of real processes, under the names of earlier releases. New code uses a
//! [`Deployment`] and a [`ClusterSpec`].

pub use crate::environments::cluster::{
    ClientsNetwork, NODE_PORT, NODES_MAX, NodeFile, RealCluster as Local,
};
pub use crate::environments::docker::doctor::attempt_inside;
pub use crate::environments::linux::{enclosure, refusal};
pub use crate::environments::ssh::{keep_service, serve_host, serve_packets};

pub mod doctor {
    //! Which mechanisms of the environment `local` this machine allows.

    pub use crate::environments::docker::doctor::attempt_inside;
    pub use crate::environments::local::doctor::{Finding, State, beside, examine};
}

use enclosure::Enclosed;
use refusal::Refused;
use std::error::Error;
use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use targets_core::environment::NodeEvent;
use targets_core::links::{Endpoint, NodeId};
use targets_core::seed::Seed;
use targets_docker::Prepared;
use targets_docker::bridge::BridgeError;
use targets_docker::compose::Services;
use targets_docker::engine::EngineError;
use targets_linux::cluster::{ClusterError, ClusterSpec, Deployment};
use targets_linux::local::{Loopback, Namespaces, PortError};
use targets_linux::namespace::NamespaceError;
use targets_ssh::deployment::HostError;
use targets_ssh::{Grants, Hosts};

/// How nodes are joined.
#[derive(Clone, Copy, Debug)]
pub enum Fabric {
    /// By the packet switch. Needs the enclosure.
    Namespaces(Enclosed),
    /// By the packet switch, too; every node is a container in the network of its sandbox.
    Containers(&'static Prepared),
    /// By a bridge of the machine, from which the packet switch takes links when a fault wants
    /// them: the nodes are services of somebody's compose file.
    Services(&'static Services),
    /// By the loopback interface; links cannot be touched.
    Loopback,
    /// By the network of somebody's hosts.
    Hosts(&'static Hosts),
}

impl Fabric {
    /// The deployment that this stands for.
    pub fn deployment(self) -> Arc<dyn Deployment> {
        match self {
            Self::Namespaces(enclosed) => Arc::new(Namespaces::new(enclosed)),
            Self::Containers(prepared) => Arc::new(prepared),
            Self::Services(services) => Arc::new(services),
            Self::Loopback => Arc::new(Loopback::new()),
            Self::Hosts(hosts) => Arc::new(hosts),
        }
    }

    /// Why clocks of nodes cannot be set in a cluster of this kind; nothing if they can.
    pub fn lacks_clocks(self) -> Option<String> {
        self.deployment().capabilities().clock.err()
    }

    /// Why nodes of such a cluster cannot be slowed down; nothing if they can.
    pub fn lacks_pace(self) -> Option<String> {
        self.deployment().capabilities().pace.err()
    }

    /// Why nodes of such a cluster cannot have disks that fail; nothing if they can.
    pub fn lacks_disks(self) -> Option<String> {
        self.deployment().capabilities().disk.err()
    }

    /// What may be done to the nodes: on this machine everything.
    pub fn grants(self) -> Grants {
        match self {
            Self::Hosts(hosts) => hosts.grants(),
            _ => Grants { links: true, ..Grants::PROCESSES },
        }
    }

    /// Why links of such a cluster cannot be touched; nothing if they can.
    pub fn lacks_links(self) -> Option<String> {
        self.deployment().capabilities().links.err()
    }
}

/// What a cluster is built from.
pub struct LocalSpec {
    /// The number of nodes, 1 to [`NODES_MAX`].
    pub nodes: u8,
    /// The run's folder; every node gets `nodes/<node>/` in it.
    pub run_dir: PathBuf,
    /// The program of a node. It is started in the node's folder, so the path should be absolute.
    pub program: PathBuf,
    /// Its arguments, before the path of the node's file.
    pub args: Vec<OsString>,
    /// Environment variables that mark its processes as the run's.
    pub environment: Vec<(OsString, OsString)>,
    /// Writes a node's file, given where every node serves.
    pub node_file: NodeFile,
    /// Understands the lines that a node prints on its standard output.
    pub parse_status: fn(&str) -> Option<NodeEvent>,
    /// The run's seed, from which links draw.
    pub seed: Seed,
    /// How nodes are joined.
    pub fabric: Fabric,
}

impl fmt::Debug for LocalSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("LocalSpec");
        debug.field("nodes", &self.nodes).field("run_dir", &self.run_dir);
        debug.field("program", &self.program).field("args", &self.args);
        debug.field("seed", &self.seed).field("fabric", &self.fabric).finish_non_exhaustive()
    }
}

impl targets_linux::compat::BuildFrom<LocalSpec> for Local {
    type Error = BuildError;

    fn build_from(spec: LocalSpec) -> Result<Self, BuildError> {
        let mut cluster =
            ClusterSpec::new(spec.nodes, spec.run_dir, spec.program, spec.node_file, spec.seed);
        cluster.args = spec.args;
        cluster.environment = spec.environment;
        cluster.parse_status = spec.parse_status;
        spec.fabric.deployment().build(cluster).map_err(released_error)
    }
}

/// Why a cluster could not be built.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// The machine does not grant it: build with [`Fabric::Loopback`] instead, and say so.
    #[error(transparent)]
    Refused(#[from] Refused),
    /// The specification asks for what cannot be.
    #[error("{nodes} nodes: a local cluster supports 1 to {NODES_MAX}")]
    Nodes {
        /// What was asked.
        nodes: u8,
    },
    /// A folder or file of the run cannot be made.
    #[error("{}: {error}; choose another store directory", .path.display())]
    Folder {
        /// Which.
        path: PathBuf,
        /// Why.
        error: std::io::Error,
    },
    /// No port is free on the loopback interface.
    #[error(
        "cannot allocate a port on 127.0.0.1 for {node}: {error}; stop programs that hold many \
         ports"
    )]
    Port {
        /// For which node.
        node: NodeId,
        /// Why.
        error: std::io::Error,
    },
    /// A socket for probes cannot be opened.
    #[error("the probe socket of {endpoint}: {error}")]
    ProbeSocket {
        /// Whose.
        endpoint: Endpoint,
        /// Why.
        error: std::io::Error,
    },
    /// Links of somebody else's network cannot be taken.
    #[error("the bridge {bridge}: {why}; see `tribunal doctor --on docker`")]
    Bridge {
        /// Its interface.
        bridge: String,
        /// Why.
        why: String,
    },
    /// A host cannot take its part.
    #[error("the host {name}: {why}")]
    Host {
        /// What the user calls it.
        name: String,
        /// Why.
        why: String,
    },
    /// The engine refuses a container.
    #[error(transparent)]
    Engine(#[from] EngineError),
    /// The system gives no thread or pipe.
    #[error("cannot start a controller thread: {0}; raise the process and open file limits")]
    Thread(std::io::Error),
}

fn released_error(error: ClusterError) -> BuildError {
    match error {
        ClusterError::Nodes { nodes } => BuildError::Nodes { nodes },
        ClusterError::Directory { path, error } => BuildError::Folder { path, error },
        ClusterError::Thread(error) => BuildError::Thread(error),
        ClusterError::Environment(error) => released_environment_error(error)
            .unwrap_or_else(|other| BuildError::Thread(std::io::Error::other(other))),
        other => BuildError::Thread(std::io::Error::other(other)),
    }
}

type AnyError = Box<dyn Error + Send + Sync>;

fn released_environment_error(error: AnyError) -> Result<BuildError, AnyError> {
    fn convert<E: Error + 'static>(
        error: AnyError,
        into: impl FnOnce(E) -> BuildError,
    ) -> Result<BuildError, AnyError> {
        error.downcast().map(|error| into(*error))
    }
    let of_namespace = |error| match error {
        NamespaceError::Refused(refused) => BuildError::Refused(refused),
        NamespaceError::ProbeSocket { endpoint, error } => {
            BuildError::ProbeSocket { endpoint, error }
        }
        NamespaceError::Thread(error) => BuildError::Thread(error),
    };
    convert(error, of_namespace)
        .or_else(|e| convert(e, BuildError::Engine))
        .or_else(|e| convert(e, |PortError { node, error }| BuildError::Port { node, error }))
        .or_else(|e| convert(e, |BridgeError { bridge, why }| BuildError::Bridge { bridge, why }))
        .or_else(|e| convert(e, |HostError { name, why }| BuildError::Host { name, why }))
}
