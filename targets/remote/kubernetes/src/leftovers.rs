//! What a run has left in a namespace, found without any file of the run.
//!
//! Faults end with their agents, and Kubernetes restarts pods. So there is nothing to undo in a
//! pod, but the Lease records how many were Ready before the first fault.

use super::bundled;
use super::kubectl::{Kubectl, KubernetesError};
use super::lease::{Lease, await_expiry};
use super::pod::{Pod, text};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The annotation with the number of Ready pods for each workload, as JSON.
const READY_PODS: &str = "tribunal/ready-pods";

#[derive(Debug)]
pub struct Leftovers<'a> {
    kubectl: &'a Kubectl,
    expired_lease: Option<Value>,
    bundled_pods: usize,
}

impl<'a> Leftovers<'a> {
    /// Changes nothing, and fails if a run is still renewing the Lease.
    pub fn find(kubectl: &'a Kubectl) -> Result<Self, KubernetesError> {
        let expired_lease = match await_expiry(kubectl) {
            Err(KubernetesError::NotFound(_)) => None,
            lease => Some(lease?),
        };
        let bundled_pods = list_pods(kubectl, &bundled::selector())?.len();
        Ok(Self { kubectl, expired_lease, bundled_pods })
    }

    /// What [`Self::remove`] would remove.
    pub fn describe(&self) -> Vec<String> {
        let holder = self.expired_lease.iter().map(|it| text(&it["spec"]["holderIdentity"]));
        let pods = (self.bundled_pods > 0).then(|| format!("{} pods", self.bundled_pods));
        holder.map(|holder| format!("the Lease of {holder}")).chain(pods).collect()
    }

    /// Describes a workload that has fewer Ready pods than before the run.
    pub fn degraded_workload(&self) -> Result<Option<String>, KubernetesError> {
        let Some(lease) = &self.expired_lease else { return Ok(None) };
        let recorded = lease["metadata"]["annotations"][READY_PODS].as_str().unwrap_or("{}");
        let recorded: BTreeMap<String, usize> =
            serde_json::from_str(recorded).map_err(|error| {
                KubernetesError::Other(format!("{READY_PODS} of the Lease: {error}"))
            })?;
        let pods = list_pods(self.kubectl, "")?;
        for (workload, before) in recorded {
            let now = count_ready(&pods, &workload);
            if now < before {
                return Ok(Some(format!("only {now} of {before} pods of {workload} are Ready")));
            }
        }
        Ok(None)
    }

    /// Fails if a run has taken the namespace in the meantime.
    pub fn remove(self, holder: &str) -> Result<(), KubernetesError> {
        if self.expired_lease.is_none() && self.bundled_pods == 0 {
            return Ok(());
        }
        let lease = Lease::acquire_with(self.kubectl, holder, &json!({}), self.expired_lease)?;
        if self.bundled_pods > 0 {
            bundled::delete_pods(self.kubectl)?;
        }
        lease.release()
    }
}

pub(super) fn ready_pods_annotation(
    kubectl: &Kubectl,
    names: &[&str],
) -> Result<Value, KubernetesError> {
    let (pods, mut counts) = (list_pods(kubectl, "")?, json!({}));
    for workload in pods.iter().filter(|pod| names.contains(&pod.name())).map(workload_of) {
        counts[workload.as_str()] = count_ready(&pods, &workload).into();
    }
    Ok(json!({ READY_PODS: counts.to_string() }))
}

/// A replacement has the same controller, but may have another name and other labels.
fn workload_of(pod: &Pod) -> String {
    let (kind, name) = pod.controller().unwrap_or(("Pod", pod.name()));
    format!("{kind}/{name}")
}

fn count_ready(pods: &[Pod], workload: &str) -> usize {
    pods.iter().filter(|pod| pod.is_ready() && workload_of(pod) == workload).count()
}

fn list_pods(kubectl: &Kubectl, selector: &str) -> Result<Vec<Pod>, KubernetesError> {
    let pods = kubectl.list(&["pods", &format!("--selector={selector}")])?;
    Ok(pods.into_iter().map(Pod).collect())
}
