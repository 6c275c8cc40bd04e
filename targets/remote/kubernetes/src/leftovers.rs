//! What a run has left in a namespace, found without any file of the run.
//!
//! Faults end with their agents, and Kubernetes restarts pods. So there is nothing to undo in a
//! pod, but the Lease records how many were Ready before the first fault.

use super::bundled;
use super::kubectl::{Kubectl, KubernetesError};
use super::lease::{Lease, await_expiry};
use super::pod::{Pod, text};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The annotation with the number of Ready pods for each label selector, as JSON.
const READY_PODS: &str = "tribunal/ready-pods";

#[derive(Debug)]
#[doc(hidden)]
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
        for (selector, before) in recorded {
            let now = count_ready(self.kubectl, &selector)?;
            if now < before {
                return Ok(Some(format!("only {now} of {before} pods with {selector} are Ready")));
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

/// Removes the pods and the Lease that a killed run has left.
///
/// # Errors
/// Another run is using the namespace, or the cluster refuses.
pub fn remove_leftovers(kubectl: &Kubectl, holder: &str) -> Result<(), KubernetesError> {
    Leftovers::find(kubectl)?.remove(holder)
}

pub(super) fn ready_pods_annotation(
    kubectl: &Kubectl,
    selectors: BTreeSet<&str>,
) -> Result<Value, KubernetesError> {
    let mut counts = json!({});
    for selector in selectors {
        counts[selector] = count_ready(kubectl, selector)?.into();
    }
    Ok(json!({ READY_PODS: counts.to_string() }))
}

fn count_ready(kubectl: &Kubectl, selector: &str) -> Result<usize, KubernetesError> {
    Ok(list_pods(kubectl, selector)?.into_iter().map(Pod).filter(Pod::is_ready).count())
}

fn list_pods(kubectl: &Kubectl, selector: &str) -> Result<Vec<Value>, KubernetesError> {
    kubectl.list(&["pods", &format!("--selector={selector}")])
}
