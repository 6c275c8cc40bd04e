//! Nodes in the pods of one Kubernetes namespace, reached through the user's `kubectl`.
//!
//! ```text
//!   kubectl    commands and streams          access     rights and the Role
//!   lease      one run at a time             pod        a pod's JSON, and a watch of pods
//!   agents     ephemeral containers          tunnel     many connections over one `kubectl exec`
//!   relay      a stable local address for each node's clients
//!   workload   pods that exist already       follower   one of them through kills and replacements
//!   bundled    pods that a run creates       node       a pod as a node of a cluster
//!   admission  what Pod Security allows      shared     the state that a run's threads share
//!   selector   the pods that `runs` names    container  the container that faults hit
//!   replicas   Ready and wanted pods         deletion   eviction, or else plain deletion
//!   probes     restarts by the kubelet       logs       a container's output, with its gaps
//!   leftovers  what a killed run has left
//! ```
//!
//! The agents are those of SSH hosts, with the same lease: every fault ends when they do.

#![allow(missing_docs, reason = "for items that are not public API")]

mod access;
mod admission;
mod agents;
mod bundled;
mod container;
mod deletion;
mod follower;
mod kubectl;
mod lease;
mod leftovers;
mod logs;
mod node;
mod pod;
mod probes;
mod relay;
mod replicas;
mod selector;
mod shared;
mod tunnel;
mod workload;

pub use access::{Access, OPT_IN_LABEL, Right, role};
pub use admission::check_admission;
pub use agents::{AGENT_FLAG, serve};
pub use bundled::BundledPods;
pub use deletion::Deletion;
pub use kubectl::{IN_CLUSTER, Kubectl, KubernetesError};
pub use leftovers::Leftovers;

pub use selector::{PodSelector, SelectedPod, SelectionOptions};
pub use workload::{Workload, WorkloadSpec, granted};

use targets_core::environment::Capabilities;
use targets_linux::cluster::process::NO_PACE;

/// What pods support if everything is allowed.
pub fn supported() -> Capabilities {
    Capabilities {
        disk: Err("pods write to their own volumes, and Tribunal mounts nothing there".to_owned()),
        pace: Err(NO_PACE.to_owned()),
        ..Capabilities::ALL
    }
}
