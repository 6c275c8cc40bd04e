//! What a cluster is built from, and why it may not be built.

use super::names::NameFile;
use super::output::NewsDesk;
use super::process;
use std::ffi::OsString;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use targets_core::environment::NodeEvent;
use targets_core::links::NodeId;
use targets_core::seed::Seed;

/// The most nodes that a cluster can be built with: their addresses end below the clients'.
pub const NODES_MAX: u8 = 64;
const _: () = assert!(checkers_core::CLUSTER_NODES_MAX <= NODES_MAX);

/// Writes a node's file, given the node and where every node serves.
pub type NodeFile = Box<dyn Fn(NodeId, &[SocketAddr]) -> Vec<u8> + Send>;

/// What a cluster is built from, in every environment.
pub struct ClusterSpec {
    /// The number of nodes, 1 to [`NODES_MAX`].
    pub nodes: u8,
    /// The run's directory; every node gets `nodes/<node>/` in it.
    pub run_dir: PathBuf,
    /// The program of a node. It starts in the node's directory, so the path should be absolute.
    pub program: PathBuf,
    /// Its arguments, before the path of the node's file.
    pub args: Vec<OsString>,
    /// Environment variables that mark its processes as the run's.
    pub environment: Vec<(OsString, OsString)>,
    /// Writes a node's file, given where every node serves.
    pub node_file: NodeFile,
    /// Parses the lines that a node prints on its standard output.
    pub parse_status: fn(&str) -> Option<NodeEvent>,
    /// The run's seed, from which links draw.
    pub seed: Seed,
    /// For a user's system, what differs between its nodes; otherwise empty.
    pub node_specs: Vec<NodeSpec>,
}

/// What an environment has to know of one node of a user's system.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct NodeSpec {
    /// Its image, if it is a container.
    pub image: Option<String>,
    /// Its image after an upgrade.
    pub upgraded_image: Option<String>,
    /// Its image by the name and the value of the setting that selects it.
    pub images_by_setting: Vec<(String, String, String)>,
    /// The port that accepts connections once it is ready; 0 if it has none.
    pub ready_port: u16,
}

/// What an environment knows of where a node runs, for reports.
#[derive(Clone, Debug, Default)]
pub struct NodeLocation {
    pub host: String,
    /// Its image, if the environment has chosen that.
    pub image: Option<String>,
    /// The selector of its processes, if they ran before the test.
    pub service: Option<String>,
}

impl ClusterSpec {
    /// A cluster whose program takes no arguments and prints the status lines of bundled nodes.
    pub fn new(
        nodes: u8,
        run_dir: PathBuf,
        program: PathBuf,
        node_file: NodeFile,
        seed: Seed,
    ) -> Self {
        let (args, environment, parse_status) =
            (Vec::new(), Vec::new(), targets_core::node::parse_status);
        Self {
            nodes,
            run_dir,
            program,
            args,
            environment,
            node_file,
            parse_status,
            seed,
            node_specs: Vec::new(),
        }
    }

    pub fn node_ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes).map(NodeId)
    }

    pub fn node_dir(&self, node: NodeId) -> PathBuf {
        self.run_dir.join("nodes").join(node.to_string())
    }

    /// The first step of every deployment: checks the size, creates the nodes' directories, and
    /// returns the desk that collects their news.
    pub fn begin(&self) -> Result<Arc<NewsDesk>, ClusterError> {
        if self.nodes == 0 || self.nodes > NODES_MAX {
            return Err(ClusterError::Nodes { nodes: self.nodes });
        }
        for path in self.node_ids().map(|node| self.node_dir(node)) {
            std::fs::create_dir_all(&path)
                .map_err(|error| ClusterError::Directory { path, error })?;
        }
        Ok(Arc::new(NewsDesk::new(self.nodes, self.parse_status)))
    }

    /// Writes the host names of the nodes of a user's system. Bundled nodes use addresses.
    pub fn write_hosts(&self, addresses: &[SocketAddr]) -> Result<Option<NameFile>, ClusterError> {
        let hosts =
            (!self.node_specs.is_empty()).then(|| NameFile::hosts(&self.run_dir, addresses));
        hosts
            .transpose()
            .map_err(|error| ClusterError::Directory { path: self.run_dir.clone(), error })
    }

    /// Writes every node's file into its directory, and returns the contents.
    pub fn write_node_files(&self, addresses: &[SocketAddr]) -> Result<Vec<Vec<u8>>, ClusterError> {
        let write = |node| {
            let path = process::node_file(&self.node_dir(node));
            let bytes = (self.node_file)(node, addresses);
            std::fs::write(&path, &bytes)
                .map_err(|error| ClusterError::Directory { path, error })?;
            Ok(bytes)
        };
        self.node_ids().map(write).collect()
    }
}

impl fmt::Debug for ClusterSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("ClusterSpec");
        debug.field("nodes", &self.nodes).field("run_dir", &self.run_dir);
        debug.field("program", &self.program).field("args", &self.args);
        debug.field("seed", &self.seed).finish_non_exhaustive()
    }
}

/// Why a cluster could not be built.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClusterError {
    /// The number of nodes is out of range.
    #[error("{nodes} nodes: a local cluster supports 1 to {NODES_MAX}")]
    Nodes {
        /// The requested number.
        nodes: u8,
    },
    /// A directory or file of the run cannot be created.
    #[error("{}: {error}; choose another store directory", .path.display())]
    Directory {
        /// Which.
        path: PathBuf,
        /// Why.
        error: std::io::Error,
    },
    /// The operating system gives no thread or pipe.
    #[error("cannot start a controller thread: {0}; raise the process and open file limits")]
    Thread(std::io::Error),
    /// An error of the environment's own type.
    #[error(transparent)]
    Environment(Box<dyn std::error::Error + Send + Sync>),
}

impl ClusterError {
    pub fn environment(error: impl std::error::Error + Send + Sync + 'static) -> Self {
        Self::Environment(Box::new(error))
    }
}
