//! Collects the assertions of the Antithesis SDKs from a run's nodes.

pub use super::service_assertions::{MOUNT_POINT, services_without_output};
pub use targets_clients::assertions::variables;

use super::{SystemConfig, service_assertions};
use checkers_core::assertions::Finding;
use spool::Collector;
use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use targets_clients::assertions::{late, records, spool};
use targets_core::links::NodeId;
use targets_core::simulation::ProgramOutput;

/// Collects the assertions of a run's nodes, from before they start until the run ends.
#[derive(Debug)]
pub struct Assertions {
    collectors: Vec<Collector>,
}

impl Assertions {
    /// Starts to collect. `directory` gives the directory of each of the nodes.
    ///
    /// # Errors
    /// A file cannot be created, or the Docker engine does not answer.
    pub fn start(
        system: &SystemConfig,
        nodes: u8,
        directory: impl Fn(NodeId) -> PathBuf,
    ) -> io::Result<Self> {
        let of_node = |node: NodeId| {
            let directory = directory(node);
            std::fs::create_dir_all(&directory)?;
            Collector::in_directory(&node.to_string(), File::open(directory)?)
        };
        let collectors = match &system.description.system.compose {
            Some(file) => service_assertions::collect(&system.folder.join(file))?,
            None => (0..nodes).map(NodeId).map(of_node).collect::<io::Result<_>>()?,
        };
        Ok(Self { collectors })
    }

    /// The findings of a simulated run, and the hashes of its satisfied assertions.
    pub fn of_simulation(output: &ProgramOutput) -> (Vec<Finding>, BTreeSet<u32>) {
        let (mut all, mut satisfied) = (Vec::new(), BTreeSet::new());
        let nodes = (0..output.logs.len() as u8).map(|it| NodeId(it).to_string());
        for (source, bytes) in nodes.chain(["clients".to_owned()]).zip(&output.assertions) {
            let mut findings = records::Findings::new(&source);
            String::from_utf8_lossy(bytes).lines().for_each(|line| _ = findings.read_line(line));
            all.extend(findings.take());
            satisfied.extend(findings.satisfied.lock().iter().copied());
        }
        (all, satisfied)
    }

    /// Hashes of the `Sometimes` and `Reachable` assertions that any node has satisfied so far.
    pub fn satisfied(&self) -> BTreeSet<u32> {
        self.collectors.iter().flat_map(|it| it.satisfied.lock().clone()).collect()
    }

    /// What the nodes reported, and what the clients with this log did.
    pub fn finish(self, clients_log: &Path) -> Vec<Finding> {
        let of_nodes = self.collectors.into_iter().flat_map(Collector::finish);
        of_nodes.chain(late::take(clients_log)).collect()
    }
}
