//! Host names of nodes: files that take the place of `/etc/hosts` and `/etc/resolv.conf`, in mount
//! namespaces that only nodes and clients have.

use crate::nursery::enter_own_mounts;
use nix::mount::{MsFlags, mount};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use targets_core::links::NodeId;

/// A file of the run, and the file of the system that it hides.
#[derive(Clone, Debug)]
pub struct NameFile {
    pub source: PathBuf,
    pub target: &'static str,
}

impl NameFile {
    /// The names of the nodes, before those that this machine knows.
    pub(crate) fn hosts(directory: &Path, addresses: &[SocketAddr]) -> io::Result<Self> {
        let line = |(node, address): (NodeId, &SocketAddr)| format!("{} {node}\n", address.ip());
        let nodes: String = (0..).map(NodeId).zip(addresses).map(line).collect();
        let known = std::fs::read_to_string("/etc/hosts").unwrap_or_default();
        let loopback =
            known.lines().filter(|line| line.starts_with("127.") || line.starts_with("::1"));
        // Nothing else can be reached from the cluster's network.
        let text = loopback.fold(nodes, |text, line| text + line + "\n") + "127.0.0.1 localhost\n";
        Self::write(directory.join("hosts"), "/etc/hosts", &text)
    }

    /// The resolver that Docker runs in each container of a user-defined network.
    pub fn docker_resolver(directory: &Path) -> io::Result<Self> {
        Self::write(
            directory.join("resolv.conf"),
            "/etc/resolv.conf",
            "nameserver 127.0.0.11\noptions ndots:0\n",
        )
    }

    fn write(source: PathBuf, target: &'static str, text: &str) -> io::Result<Self> {
        std::fs::write(&source, text)?;
        // Nodes run as any user.
        std::fs::set_permissions(&source, std::os::unix::fs::PermissionsExt::from_mode(0o644))?;
        Ok(Self { source, target })
    }

    /// Applies it to the calling thread and the processes that it starts.
    pub(crate) fn mount(&self) -> io::Result<()> {
        enter_own_mounts()?;
        Ok(mount(Some(&self.source), self.target, None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
    }
}
