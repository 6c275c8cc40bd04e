//! Removes a pod: through the eviction API, which respects disruption budgets, wherever possible.

use super::access::{Access, Right};
use super::kubectl::{Kubectl, KubernetesError};
use super::pod::{Instance, items};
use super::selector::SelectedPod;
use serde_json::json;
use std::time::{Duration, Instant};

/// A budget's status lags behind a pod that has just become Ready.
const RETRY_FOR: Duration = Duration::from_secs(3);
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// How a run removes pods.
#[derive(Clone, Debug)]
pub struct Deletion {
    /// Why pods are deleted directly, if they are.
    lacks_eviction: Option<String>,
}

impl Deletion {
    /// Chooses eviction if the API server offers it and the user may use it.
    ///
    /// # Errors
    /// The API server cannot be reached.
    pub fn choose(kubectl: &Kubectl, access: &Access) -> Result<Self, KubernetesError> {
        if let Some(why) = access.lacks(&[Right::Evict]) {
            let why = format!("{why}; apply the Role that `tribunal doctor` prints");
            return Ok(Self { lacks_eviction: Some(why) });
        }
        let api = kubectl.json(&["get", "--raw", "/api/v1"], "")?;
        let is_offered = items(&api["resources"]).iter().any(|it| it["name"] == "pods/eviction");
        let lacks_eviction = (!is_offered).then(|| "the API server has no eviction API".to_owned());
        Ok(Self { lacks_eviction })
    }

    /// What the user should know before any of these pods is removed.
    pub fn warnings<'a>(&self, pods: impl IntoIterator<Item = &'a SelectedPod>) -> Vec<String> {
        let budgets = self.lacks_eviction.iter();
        let budgets =
            budgets.map(|why| format!("`delete` cannot respect disruption budgets: {why}"));
        let mut paths: Vec<&str> =
            pods.into_iter().flat_map(|pod| &pod.empty_dirs).map(String::as_str).collect();
        paths.sort_unstable();
        paths.dedup();
        let volumes = (!paths.is_empty())
            .then(|| format!("`delete` erases a pod's emptyDir data in {}", paths.join(", ")));
        budgets.chain(volumes).collect()
    }

    pub(super) fn right(&self) -> Right {
        if self.lacks_eviction.is_some() { Right::Delete } else { Right::Evict }
    }

    /// Its uid protects a successor of the same name. A refusal is retried while `may_retry`.
    pub(super) fn remove(
        &self,
        kubectl: &Kubectl,
        Instance { pod, uid, .. }: &Instance,
        may_retry: &dyn Fn() -> bool,
    ) -> Result<(), KubernetesError> {
        let path = kubectl.path("", &format!("pods/{pod}"));
        let options =
            json!({ "apiVersion": "v1", "kind": "DeleteOptions", "preconditions": { "uid": uid } });
        if self.lacks_eviction.is_some() {
            let arguments = ["delete", "-f", "-", "--raw", &path];
            return kubectl.run(&arguments, &options.to_string()).map(drop);
        }
        let eviction = json!({
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": { "name": pod, "namespace": kubectl.namespace() },
            "deleteOptions": options,
        });
        let began = Instant::now();
        loop {
            let result = kubectl.send("create", &format!("{path}/eviction"), &eviction).map(drop);
            if !matches!(result, Err(KubernetesError::Budget(_))) || began.elapsed() > RETRY_FOR {
                return result;
            }
            std::thread::sleep(RETRY_EVERY);
            if !may_retry() {
                return result;
            }
        }
    }
}
