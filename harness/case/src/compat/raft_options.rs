//! The configuration of the bundled Raft as a typed value. Other code asks
//! [`System::configure`](targets_core::system::System::configure), which serves every system.

use super::request::Request;
use harness_config::exit::Failure;
use targets::raft::{Bug, RaftConfig};
use targets_core::system::Setup;
use targets_systems::catalogue::{Interface, PlantedBug};

/// The options that Raft's configuration has.
const OPTIONS: [&str; 4] = ["reads", "election-timeout", "heartbeat", "snapshot-every"];

/// The configuration of every node of a Raft cluster.
///
/// # Errors
/// The bug or an option is not one of Raft's, or a value is invalid.
pub fn raft_config(
    nodes: u8,
    bug: Option<&PlantedBug>,
    options: &[(&'static str, String)],
) -> Result<RaftConfig, Failure> {
    let bug = bug.map(|bug| bug.name);
    if let Some(name) = bug.filter(|name| Bug::named(name).is_none()) {
        return Err(Failure::Internal(format!("bug {name} cannot be planted in Raft")));
    }
    if let Some((name, _)) = options.iter().find(|(name, _)| !OPTIONS.contains(name)) {
        return Err(Failure::Internal(format!("Raft has no option {name}")));
    }
    RaftConfig::configured(&Setup { nodes, bug, options, interface: Interface::Kv })
        .map_err(|error| Failure::Usage(format!("{error}\nsee: tribunal show raft")))
}

impl Request {
    /// How the nodes are set up, if the target is the bundled Raft. This was a field before
    /// [`Request::config`] replaced it.
    pub fn raft(&self) -> Option<RaftConfig> {
        // A system file may use the same name.
        if self.target.name != "raft" || self.target.system.is_a_program() {
            return None;
        }
        raft_config(self.args.nodes, self.bug, &self.options).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::raft_config;
    use crate::cli::{Cli, Command};
    use crate::compat::request::Request;
    use clap::Parser;
    use harness_config::exit::Failure;
    use targets::raft::Reads;

    fn request(line: &str) -> Request {
        let Command::Run(args) = Cli::parse_from(line.split(' ')).command else { panic!("{line}") };
        Request::new(*args).unwrap()
    }

    #[test]
    fn a_request_for_raft_has_its_typed_configuration() {
        let line = "tribunal run raft --on sim --nodes 3 --set reads=lease --set heartbeat=20";
        let config = request(line).raft().unwrap();
        assert_eq!((config.voters.len(), config.reads, config.heartbeat_ms), (3, Reads::Lease, 20));
        assert!(request("tribunal run multipaxos --on sim").raft().is_none());
    }

    #[test]
    fn invalid_options_are_refused() {
        let set = |name, value: &str| raft_config(3, None, &[(name, value.to_owned())]);
        assert!(matches!(set("heartbeat", "0"), Err(Failure::Usage(_))));
        assert!(matches!(set("reads", "quorum"), Err(Failure::Usage(_))));
        assert!(matches!(set("colour", "red"), Err(Failure::Internal(_))));
    }
}
