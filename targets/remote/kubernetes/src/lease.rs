//! One run at a time in a namespace: it holds a Lease, and another run takes over an expired one.

use super::kubectl::{Kubectl, KubernetesError};
use parking_lot::Mutex;
use serde_json::{Value, json};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use targets_core::threads;

const GROUP: &str = "coordination.k8s.io";
const NAME: &str = "leases/tribunal";

const RENEW_EVERY: Duration = Duration::from_secs(4);
const EXPIRES_AFTER: Duration = Duration::from_secs(15);

#[derive(Debug)]
pub(super) struct Lease {
    kubectl: Kubectl,
    /// As the API server last returned it; nothing once it is released.
    object: Arc<Mutex<Option<Value>>>,
    /// Why the run no longer holds it.
    lost: Arc<OnceLock<String>>,
    _alive: Sender<()>,
}

impl Lease {
    pub(super) fn acquire(kubectl: &Kubectl, holder: &str) -> Result<Self, KubernetesError> {
        Self::acquire_with(kubectl, holder, &json!({}), None)
    }

    /// The same with annotations. `expired` is a result of [`await_expiry`], which is taken over
    /// without another wait.
    pub(super) fn acquire_with(
        kubectl: &Kubectl,
        holder: &str,
        annotations: &Value,
        expired: Option<Value>,
    ) -> Result<Self, KubernetesError> {
        let mut wanted = json!({
            "apiVersion": format!("{GROUP}/v1"),
            "kind": "Lease",
            "metadata": { "name": "tribunal", "annotations": annotations },
            "spec": {
                "holderIdentity": holder,
                "leaseDurationSeconds": EXPIRES_AFTER.as_secs(),
                "acquireTime": now(),
                "renewTime": now(),
            },
        });
        let object = match kubectl.send("create", &kubectl.path(GROUP, "leases"), &wanted) {
            Err(KubernetesError::Conflict(_)) => {
                let mut expired = expired.map_or_else(|| await_expiry(kubectl), Ok)?;
                wanted["metadata"] = expired["metadata"].take();
                wanted["metadata"]["annotations"] = annotations.clone();
                wanted["spec"]["renewTime"] = now();
                kubectl.send("replace", &kubectl.path(GROUP, NAME), &wanted)?
            }
            created => created?,
        };
        let (object, lost) = (Arc::new(Mutex::new(Some(object))), Arc::new(OnceLock::new()));
        let (alive, is_alive) = channel();
        let (shared, why_lost, api) = (Arc::clone(&object), Arc::clone(&lost), kubectl.clone());
        threads::spawn("lease", move || {
            let mut renewed = Instant::now();
            while is_alive.recv_timeout(RENEW_EVERY) == Err(RecvTimeoutError::Timeout) {
                match renew(&api, &shared) {
                    Ok(()) => renewed = Instant::now(),
                    Err(error) if renewed.elapsed() > EXPIRES_AFTER => {
                        return drop(why_lost.set(error.reason()));
                    }
                    Err(_) => {}
                }
            }
        });
        Ok(Self { kubectl: kubectl.clone(), object, lost, _alive: alive })
    }

    /// Why the cluster is out of the run's control, if it is.
    pub(super) fn lost(&self) -> Option<&str> {
        self.lost.get().map(String::as_str)
    }

    /// Stops renewing it, and leaves it in the namespace.
    pub(super) fn let_expire(&self) {
        *self.object.lock() = None;
    }

    pub(super) fn release(&self) -> Result<(), KubernetesError> {
        let held = self.object.lock().take();
        match (held, self.lost()) {
            (_, Some(why)) => Err(KubernetesError::Other(why.to_owned())),
            (None, None) => Ok(()),
            (Some(_), None) => self
                .kubectl
                .run(&["delete", "--raw", &self.kubectl.path(GROUP, NAME)], "")
                .map(drop),
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        // If this fails, it expires.
        let _ = self.release();
    }
}

fn now() -> Value {
    jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S%.6fZ").to_string().into()
}

fn has_same_holder(one: &Value, other: &Value) -> bool {
    ["holderIdentity", "acquireTime"].iter().all(|key| one["spec"][key] == other["spec"][key])
}

/// Its resource version makes this fail if another run has taken over.
fn renew(kubectl: &Kubectl, object: &Mutex<Option<Value>>) -> Result<(), KubernetesError> {
    if let Some(object) = &mut *object.lock() {
        let path = kubectl.path(GROUP, NAME);
        let replace = |mut lease: Value| {
            lease["spec"]["renewTime"] = now();
            kubectl.send("replace", &path, &lease)
        };
        *object = replace(object.clone()).or_else(|error| {
            // A renewal whose reply was lost has changed the version too.
            let current = kubectl.json(&["get", "--raw", &path], "").ok();
            current.filter(|it| has_same_holder(it, object)).map_or(Err(error), replace)
        })?;
    }
    Ok(())
}

/// Gives the Lease once it has not been renewed for its duration. The holder's clock may be wrong,
/// so only a renewal that is long past is taken at its word.
pub(super) fn await_expiry(kubectl: &Kubectl) -> Result<Value, KubernetesError> {
    let read = || kubectl.json(&["get", "--raw", &kubectl.path(GROUP, NAME)], "");
    let (first, began) = (read()?, Instant::now());
    let renewed = first["spec"]["renewTime"].as_str().and_then(|it| it.parse().ok());
    let is_ancient =
        renewed.is_some_and(|it| jiff::Timestamp::now().duration_since(it).as_mins() > 10);
    while !is_ancient && began.elapsed() < EXPIRES_AFTER {
        std::thread::sleep(RENEW_EVERY / 2);
        let spec = read()?["spec"].take();
        if spec != first["spec"] {
            let text = |field: &str| spec[field].as_str().unwrap_or("unknown");
            return Err(KubernetesError::Other(format!(
                "another run is using the namespace {}: {}, since {}\nwait until it has ended",
                kubectl.namespace(),
                text("holderIdentity"),
                text("acquireTime")
            )));
        }
    }
    Ok(first)
}
