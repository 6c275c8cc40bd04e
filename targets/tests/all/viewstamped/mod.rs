//! Viewstamped Replication on its own: scripts of what happens to a cluster.

use crate::scripts::play;
use crate::staged::{Scenario, Staged};
use targets_bundled::bundled::viewstamped::{Bug, Config, Viewstamped};
use targets_core::links::NodeId;

impl Staged for Viewstamped {
    fn config(nodes: Vec<NodeId>, bug: Option<&str>) -> Config {
        let bug = bug.map(|name| Bug::named(name).expect("the bug has this name"));
        Config { nodes, election_timeout_ms: 250, heartbeat_ms: 50, snapshot_every: 2000, bug }
    }
}

#[test]
fn every_scenario_goes_as_written() -> std::io::Result<()> {
    play::<Scenario<Viewstamped>>("viewstamped/scripts")
}
