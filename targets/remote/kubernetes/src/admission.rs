//! Whether Pod Security and webhooks admit the agents, found out with dry runs.

use super::agents::{self, AgentKind};
use super::bundled;
use super::kubectl::{Kubectl, KubernetesError};
use super::pod::Pod;

/// Tries whether a container with the capabilities of each agent is admitted. Nothing is changed.
pub fn check_admission(
    kubectl: &Kubectl,
    image: &str,
) -> Vec<(String, Result<(), KubernetesError>)> {
    let pods = kubectl.list(&["pods"]).unwrap_or_default();
    let pod = pods.into_iter().map(Pod).find(|pod| pod.refusal().is_none());
    let check = |kind: AgentKind| match &pod {
        Some(pod) => {
            let container = agents::container(kind, pod, &pod.default_container(), image, true);
            agents::add(kubectl, pod, &[container], true).map(drop)
        }
        None => {
            let pod = bundled::manifest("tribunal-doctor", image, Some(kind));
            kubectl.send("create", &kubectl.path("", "pods?dryRun=All"), &pod).map(drop)
        }
    };
    [AgentKind::Network, AgentKind::Processes]
        .map(|it| (it.capabilities().join(" and "), check(it)))
        .into()
}
