//! What an inventory and a system's file say about one host.

use super::{PowerSwitch, Running};
use serde::{Deserialize, Serialize};

/// Where the installed agent reads its policy by default.
pub const DEFAULT_POLICY: &str = "/etc/tribunal/policy.toml";

/// The first argument that makes this program an agent with a policy, whose path is the second.
pub const POLICY_FLAG: &str = "--agent-with-policy";

/// How a host is reached, and what a run does there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]

pub struct HostSettings {
    /// A command that runs its further arguments on the host, in place of SSH.
    pub transport: Option<Vec<String>>,
    /// Where that command runs, if not in the current directory.
    #[serde(default)]
    pub transport_directory: Option<std::path::PathBuf>,
    /// Options of `ssh`, beside those of the user's configuration.
    pub ssh_options: Vec<String>,
    /// The installed agent and its policy, in place of a copy of this program.
    pub agent: Option<(String, String)>,
    /// The ports of the service; by default those on which it listens.
    pub ports: Vec<u16>,
    /// The path of the service's log, or a command that prints it.
    pub logs: Option<String>,
    /// The service on this host, if it runs already.
    pub service: Option<Running>,
    /// Whether packets of such a service may be corrupted.
    pub may_corrupt: bool,
    /// Whether commands of the system's file may run beside such a service.
    pub may_run_commands: bool,
    /// Present if the run may cut the host's power.
    #[serde(default)]
    pub power: Option<PowerSwitch>,
    /// This program for hosts of the other architecture, and the version that it has to print.
    #[serde(default)]
    pub other_binary: Option<(std::path::PathBuf, String)>,
}
