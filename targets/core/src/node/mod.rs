//! The driver that steps a protocol on a real machine.
//!
//! ```text
//!               +--------------------------- node ---------------------------+
//!   peers  ---> | incoming -> inboxes -> driver (owns the protocol) -> peers  | ---> peers
//!   clients <-> |                          |        |                         |
//!               |                          |        +-> status -> stdout      | ---> controller
//!               |                          +-> turn -> wal -> fdatasync       |
//!               +-------------------------------------------------------------+
//!
//!   turn, wire, wal/format           pure
//!   live                             the protocol, as the driver sees it
//!   driver, incoming, peers, wal     the rim: tokio on one thread, TCP, files
//!   call                             the other end of a client's connection
//!   in_process                       nodes on threads, for tests
//! ```
//!
//! The contract with the protocol is the order of effects (`crate::protocol`); how it is kept is
//! told in `turn`. What survives a crash is told in `wal`, what travels in `wire`.
//!
//! A node stops, and says why in one line, whenever its disk or its address cannot be had. It never
//! goes on after a failed write.

pub mod call;
mod driver;
mod event_log;
mod in_process;
mod incoming;
mod live;
mod peers;
mod sockets;
mod status;
mod turn;
mod wal;
pub mod wire;

pub use driver::drive;
pub use in_process::InProcessNode;
pub use status::{NOTES_PER_SECOND_MAX, Status, StatusSink, parse_status};
pub(crate) use turn::HELD_FLUSH_AFTER_NS;
pub use wal::{DiskProbe, DiskStep, WalError};

use crate::links::NodeId;
use crate::protocol::Protocol;
use crate::seed::Seed;
use serde::{Deserialize, Serialize};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::time::Duration;
use tokio::sync::oneshot;

/// The environment variable of a node whose disk loses what was not synced when the power fails.
/// Planted bugs that forget to sync then need nothing that stands in for that.
pub const LOSES_POWER: &str = "TRIBUNAL_LOSES_POWER";

/// The environment variable of a node whose disk is mounted over its folder a moment after it has
/// begun: see [`await_disk`].
pub const DISK_COMES: &str = "TRIBUNAL_DISK_COMES";

/// Set for a container whose controller wants to intercept the calls that concern its clocks.
pub const HAS_CLOCK_FAULTS: &str = "TRIBUNAL_HAS_CLOCK_FAULTS";

/// What a disk that can fail is called in the table of mounts.
pub const DISK_SOURCE: &str = "tribunal";

/// How long a node waits for its disk.
const DISK_WAIT: Duration = Duration::from_secs(20);

/// Waits for the disk of this node, if [`DISK_COMES`] says that there will be one. To be called
/// before the node looks at any file.
///
/// # Errors
/// When it has not come for a long time.
pub fn await_disk(file: &Path) -> Result<(), NodeError> {
    if std::env::var_os(DISK_COMES).is_none() {
        return Ok(());
    }
    let refuse = |reason: String| NodeError::Config { path: file.to_owned(), reason };
    let folder = file.parent().unwrap_or(Path::new("/"));
    let (over, source) = (format!(" {} ", folder.display()), format!(" - fuse {DISK_SOURCE} "));
    // Milliseconds are counted, because the controller may set this process's clocks meanwhile.
    let mut looks = 0..DISK_WAIT.as_millis();
    let is_there = || {
        let mounts = std::fs::read_to_string("/proc/self/mountinfo")?;
        Ok(mounts.lines().any(|line| line.contains(&over) && line.contains(&source)))
    };
    while !is_there().map_err(|error: io::Error| refuse(error.to_string()))? {
        if looks.next().is_none() {
            return Err(refuse("its disk was not mounted".to_owned()));
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    // The working directory is still what lies below.
    std::env::set_current_dir(folder).map_err(|error| refuse(error.to_string()))
}

/// The most nodes of a cluster.
pub const NODES_MAX: usize = 64;

/// How a node is set up: the file that `tribunal node FILE` reads, as JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeConfig {
    /// Which node this is.
    pub me: NodeId,
    /// The address of every node, this one included; peers and clients use the same one.
    pub nodes: Vec<SocketAddr>,
    /// Where the node keeps what must survive it. Created if need be.
    pub data_dir: PathBuf,
    /// The seed of the run.
    pub seed: Seed,
    /// The name of the protocol, for whoever picks its type.
    pub protocol: String,
    /// The configuration of the protocol, in the form that it reads.
    #[serde(default)]
    pub options: serde_json::Value,
}

impl NodeConfig {
    /// Reads a configuration file.
    ///
    /// # Errors
    /// [`NodeError::Config`], which names the file and what is wrong with it.
    pub fn read(path: &Path) -> Result<Self, NodeError> {
        let refuse = |reason: String| NodeError::Config { path: path.to_owned(), reason };
        let bytes = std::fs::read(path).map_err(|error| refuse(error.to_string()))?;
        let config: Self =
            serde_json::from_slice(&bytes).map_err(|error| refuse(error.to_string()))?;
        config.check().map_err(refuse)?;
        Ok(config)
    }

    fn check(&self) -> Result<(), String> {
        let nodes = self.nodes.len();
        if nodes > NODES_MAX {
            return Err(format!("{nodes} nodes; the maximum is {NODES_MAX}"));
        }
        if usize::from(self.me.0) >= nodes {
            return Err(format!("node {} is not one of the {nodes} nodes", self.me));
        }
        Ok(())
    }
}

/// Why a node ended. The caller prints it and exits with code 1.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The configuration cannot be used.
    #[error("cannot use the configuration {path}: {reason}")]
    Config {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// The address cannot be had.
    #[error(
        "cannot listen on {address}: {source}; stop the process using it, or choose another port"
    )]
    Listen {
        /// The address.
        address: SocketAddr,
        /// What the system said.
        source: io::Error,
    },
    /// The disk cannot be used, or not any more.
    #[error(transparent)]
    Disk(#[from] WalError),
    /// The system gave no thread or no event queue.
    #[error("cannot run: {0}; raise the thread and open file limits")]
    Runtime(#[source] io::Error),
}

/// What a node is connected to besides the network.
pub struct Wiring {
    /// Where its status lines go.
    pub status: StatusSink,
    /// Who watches its disk.
    pub disk_probe: Option<DiskProbe>,
    /// A message stops the node in good order; so does the loss of the sender.
    pub stop: oneshot::Receiver<()>,
}

impl std::fmt::Debug for Wiring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let probed = self.disk_probe.is_some();
        f.debug_struct("Wiring").field("disk_probe", &probed).finish_non_exhaustive()
    }
}

/// Runs a node in this process, on the calling thread, with its status on standard output, until it
/// cannot go on. This is what `tribunal node` does once it knows the protocol's type.
///
/// # Errors
/// Whatever ended the node.
pub fn run<P: Protocol>(config: NodeConfig, protocol_config: P::Config) -> Result<(), NodeError> {
    let status = status::standard_output().map_err(NodeError::Runtime)?;
    // Nobody stops a node in good order here: its process is killed.
    let (_never, stop) = oneshot::channel();
    let wiring = Wiring { status, disk_probe: None, stop };
    let log = event_log::EventLog::standard_error();
    // In a box, so that the runtime is built once for all protocols.
    let life: Pin<Box<dyn Future<Output = _>>> =
        Box::pin(driver::drive_with_log::<P>(config, protocol_config, wiring, log));
    runtime()?.block_on(life)
}

/// One thread for everything, and one more for the disk.
fn runtime() -> Result<tokio::runtime::Runtime, NodeError> {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_all().max_blocking_threads(1).build().map_err(NodeError::Runtime)
}

#[cfg(test)]
mod tests {
    use super::{NodeConfig, NodeError};
    use crate::links::NodeId;
    use crate::seed::Seed;

    fn config() -> NodeConfig {
        NodeConfig {
            me: NodeId(1),
            nodes: vec!["10.0.0.1:70".parse().unwrap(), "10.0.0.2:70".parse().unwrap()],
            data_dir: "data/n2".into(),
            seed: Seed(7),
            protocol: "raft".into(),
            options: serde_json::json!({ "reads": "lease" }),
        }
    }

    fn read(text: &str) -> Result<NodeConfig, NodeError> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        NodeConfig::read(file.path())
    }

    #[test]
    fn a_configuration_survives_its_file() {
        let config = config();
        assert_eq!(read(&serde_json::to_string(&config).unwrap()).unwrap(), config);
    }

    #[test]
    fn a_configuration_that_cannot_be_used_says_what_is_wrong() {
        let wrong = |change: fn(&mut NodeConfig)| {
            let mut config = config();
            change(&mut config);
            read(&serde_json::to_string(&config).unwrap()).unwrap_err().to_string()
        };
        assert!(
            wrong(|config| config.me = NodeId(2)).ends_with("node n3 is not one of the 2 nodes")
        );
        let many = wrong(|config| config.nodes = vec![config.nodes[0]; 65]);
        assert!(many.ends_with("65 nodes; the maximum is 64"));
        assert!(read("{}").unwrap_err().to_string().contains("missing field `me`"));
    }
}
