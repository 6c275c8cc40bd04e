//! `[cluster] reuse-setup`: later runs of a search start from a copy of the data after the setup.

use crate::prepared_data::CacheEntry;
use crate::shortcuts::Shortcuts;
use harness_case::TestCase;
use harness_config::exit::Failure;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use targets_core::environment::{Environment, EnvironmentError};
use targets_core::links::NodeId;

pub(crate) struct SetupCache {
    entry: CacheEntry,
    /// Those that start before the setup.
    nodes: Vec<NodeId>,
    directories: Vec<PathBuf>,
}

impl SetupCache {
    /// Nothing unless the system's file allows it, and this run shares a cache with others.
    pub(crate) fn new(
        case: &TestCase,
        nodes: Vec<NodeId>,
        data_of: impl Fn(&NodeId) -> PathBuf,
    ) -> Option<Self> {
        case.system.configuration.filter(|it| it.description.cluster.reuse_setup)?;
        let mut key = DefaultHasher::new();
        (case.config.to_string(), case.spec.nodes).hash(&mut key);
        let entry = CacheEntry::new(Shortcuts::of_this_process().data_cache?, key.finish());
        Some(Self { entry, directories: nodes.iter().map(data_of).collect(), nodes })
    }

    /// Returns the nodes whose data it has restored: all of them, or none.
    pub(crate) fn restore(&self) -> Result<&[NodeId], Failure> {
        if !self.entry.exists() {
            return Ok(&[]);
        }
        let failed = |error| Failure::SetUp(format!("cannot copy the data of the setup: {error}"));
        self.entry.restore(&self.directories).map_err(failed)?;
        Ok(&self.nodes)
    }

    /// The nodes are paused, so that the copy is what a crash of all of them would leave.
    pub(crate) fn store(&self, cluster: &mut dyn Environment) -> Result<(), EnvironmentError> {
        self.nodes.iter().try_for_each(|it| cluster.pause(*it).map(drop))?;
        // Without an entry, the next run only takes longer.
        let _ = self.entry.store(&self.directories, true);
        self.nodes.iter().try_for_each(|it| cluster.resume(*it).map(drop))
    }
}
