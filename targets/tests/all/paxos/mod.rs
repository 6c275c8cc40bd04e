//! Paxos on its own: scripts of what happens to a cluster.

use crate::scripts::play;
use crate::staged::{Scenario, Staged};
use targets_bundled::bundled::paxos::{Bug, Paxos, PaxosConfig};
use targets_core::links::NodeId;

impl Staged for Paxos {
    fn config(nodes: Vec<NodeId>, bug: Option<&str>) -> PaxosConfig {
        let bug = bug.map(|name| Bug::named(name).expect("the bug has this name"));
        PaxosConfig { bug, ..PaxosConfig::of(nodes) }
    }
}

#[test]
fn every_scenario_goes_as_written() -> std::io::Result<()> {
    play::<Scenario<Paxos>>("paxos/scripts")
}
