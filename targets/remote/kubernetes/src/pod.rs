//! A pod as the API describes it, and a watch that keeps the pods of a selector current.

use super::kubectl::{Kubectl, KubernetesError, Process};
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::BufReader;
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use targets_core::threads;
use targets_linux::cluster::NodeLocation;

/// Mount points whose contents no system expects to keep.
const SCRATCH_PATHS: [&str; 5] = ["/tmp", "/var/tmp", "/run", "/var/run", "/dev/shm"];

#[derive(Clone, Debug)]
pub(super) struct Pod(pub(super) Value);

/// One start of one container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Instance {
    pub(super) pod: String,
    pub(super) uid: String,
    /// Without the runtime's prefix.
    pub(super) id: String,
    pub(super) restarts: u64,
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or_default(Vec::as_slice)
}

fn named<'a>(list: &'a Value, name: &str) -> &'a Value {
    items(list).iter().find(|item| item["name"] == name).unwrap_or(&Value::Null)
}

impl Pod {
    pub(super) fn name(&self) -> &str {
        text(&self.0["metadata"]["name"])
    }

    pub(super) fn uid(&self) -> &str {
        text(&self.0["metadata"]["uid"])
    }

    pub(super) fn is_terminating(&self) -> bool {
        !self.0["metadata"]["deletionTimestamp"].is_null()
    }

    pub(super) fn has_ended(&self) -> bool {
        ["Succeeded", "Failed"].contains(&text(&self.0["status"]["phase"]))
    }

    /// Those of IPv4 come first. It has none once it has ended, because they may be another pod's.
    pub(super) fn addresses(&self) -> Vec<IpAddr> {
        let listed = items(&self.0["status"]["podIPs"]).iter().filter(|_| !self.has_ended());
        let mut addresses =
            Vec::from_iter(listed.filter_map(|it| text(&it["ip"]).parse::<IpAddr>().ok()));
        addresses.sort_by_key(IpAddr::is_ipv6);
        addresses
    }

    pub(super) fn address(&self) -> Option<IpAddr> {
        self.addresses().first().copied()
    }

    /// Whether Services and disruption budgets count it as available.
    pub(super) fn is_ready(&self) -> bool {
        let is_ready = |it: &Value| it["type"] == "Ready" && it["status"] == "True";
        !self.is_terminating() && items(&self.0["status"]["conditions"]).iter().any(is_ready)
    }

    /// The kind and the name of what would replace it.
    pub(super) fn controller(&self) -> Option<(&str, &str)> {
        let owners = items(&self.0["metadata"]["ownerReferences"]);
        let owner = owners.iter().find(|it| it["controller"] == true)?;
        Some((text(&owner["kind"]), text(&owner["name"])))
    }

    /// Whether it has all of these labels; false if there are none.
    pub(super) fn has_labels(&self, labels: &Value) -> bool {
        let labels = labels.as_object().filter(|labels| !labels.is_empty());
        labels.is_some_and(|it| it.iter().all(|(key, is)| self.0["metadata"]["labels"][key] == *is))
    }

    /// Why faults in it could reach more than the pod.
    pub(super) fn refusal(&self) -> Option<String> {
        let shared =
            ["hostNetwork", "hostPID"].into_iter().find(|it| self.0["spec"][it] == true)?;
        Some(format!("the pod {} uses {shared}, so a fault could hit its whole node", self.name()))
    }

    pub(super) fn annotated_container(&self) -> Option<&str> {
        self.0["metadata"]["annotations"]["kubectl.kubernetes.io/default-container"].as_str()
    }

    pub(super) fn default_container(&self) -> String {
        let first = text(&self.0["spec"]["containers"][0]["name"]);
        self.annotated_container().unwrap_or(first).to_owned()
    }

    /// Its long-running containers. A native sidecar is an init container that always restarts.
    pub(super) fn containers(&self) -> impl Iterator<Item = &Value> {
        let sidecars = items(&self.0["spec"]["initContainers"]).iter();
        let sidecars = sidecars.filter(|it| it["restartPolicy"] == "Always");
        items(&self.0["spec"]["containers"]).iter().chain(sidecars)
    }

    pub(super) fn container_names(&self) -> Vec<String> {
        self.containers().map(|it| text(&it["name"]).to_owned()).collect()
    }

    pub(super) fn container(&self, name: &str) -> &Value {
        self.containers().find(|it| it["name"] == name).unwrap_or(&Value::Null)
    }

    /// The number that a Service's `targetPort`, which may be a name, has in this pod.
    pub(super) fn port(&self, target: &Value) -> Option<u16> {
        let mut ports = self.containers().flat_map(|it| items(&it["ports"]));
        let named = || ports.find(|it| it["name"] == *target)?["containerPort"].as_u64();
        u16::try_from(target.as_u64().or_else(named)?).ok()
    }

    /// Where its containers may keep data that is deleted with the pod.
    pub(super) fn empty_dirs(&self) -> Vec<String> {
        let volume = |mount: &Value| named(&self.0["spec"]["volumes"], text(&mount["name"]));
        let is_scratch =
            |path: &str| SCRATCH_PATHS.iter().any(|it| Path::new(path).starts_with(it));
        let mounts = self.containers().flat_map(|it| items(&it["volumeMounts"]));
        let mounts =
            mounts.filter(|it| volume(it)["emptyDir"].is_object() && it["readOnly"] != true);
        let paths = mounts.map(|mount| text(&mount["mountPath"]));
        paths.filter(|path| !is_scratch(path)).map(str::to_owned).collect()
    }

    /// The status of a container of any kind.
    pub(super) fn status(&self, name: &str) -> &Value {
        let lists = ["containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses"];
        let mut statuses = lists.iter().map(|list| named(&self.0["status"][list], name));
        statuses.find(|status| !status.is_null()).unwrap_or(&Value::Null)
    }

    /// The container, if it is running.
    pub(super) fn instance(&self, container: &str) -> Option<Instance> {
        let status =
            Some(self.status(container)).filter(|it| it["state"]["running"].is_object())?;
        Some(Instance {
            pod: self.name().to_owned(),
            uid: self.uid().to_owned(),
            id: text(&status["containerID"]).rsplit('/').next()?.to_owned(),
            restarts: status["restartCount"].as_u64()?,
        })
    }

    /// The pod with its Kubernetes node, and the image that a container really runs.
    pub(super) fn location(&self, container: &str) -> NodeLocation {
        let status = self.status(container);
        let digest = text(&status["imageID"]).rsplit(['@', '/']).next().unwrap_or_default();
        NodeLocation {
            host: format!("pod {} ({})", self.name(), text(&self.0["spec"]["nodeName"])),
            image: status["image"].as_str().map(|name| format!("{name} ({digest:.19})")),
            service: None,
        }
    }

    /// How a container last ended.
    pub(super) fn termination(&self, container: &str) -> Option<&Value> {
        let status = self.status(container);
        [&status["state"]["terminated"], &status["lastState"]["terminated"]]
            .into_iter()
            .find(|it| it.is_object())
    }

    /// A field of a container's security context, or else of the pod's.
    pub(super) fn security(&self, container: &str, field: &str) -> Option<u64> {
        let own = self.container(container)["securityContext"][field].as_u64();
        own.or(self.0["spec"]["securityContext"][field].as_u64())
    }
}

/// The pods of one label selector, by name. Once a pod leaves it, those of the whole namespace.
#[derive(Debug)]
pub(super) struct PodWatch(Mutex<Watched>);

#[derive(Debug, Default)]
struct Watched {
    pods: BTreeMap<String, Arc<Pod>>,
    /// Kept here, so that dropping the watch ends it.
    kubectl: Option<Process>,
}

impl PodWatch {
    pub(super) fn start(kubectl: &Kubectl, labels: &str) -> Result<Arc<Self>, KubernetesError> {
        let mut selector = format!("--selector={labels}");
        let watch = Arc::new(Self(Mutex::default()));
        watch.refresh(kubectl, &selector)?;
        let (weak, kubectl) = (Arc::downgrade(&watch), kubectl.clone());
        // The API server ends every watch after a while. The Lease notices if it is gone.
        threads::spawn("watch", move || {
            while Self::follow(&weak, &kubectl, &mut selector).is_some() {
                std::thread::sleep(Duration::from_millis(500));
                let _ = weak.upgrade().map(|watch| watch.refresh(&kubectl, &selector));
            }
        });
        Ok(watch)
    }

    fn refresh(&self, kubectl: &Kubectl, selector: &str) -> Result<(), KubernetesError> {
        let pods = kubectl.list(&["pods", selector])?.into_iter().map(Pod);
        let pods = pods.map(|pod| (pod.name().to_owned(), Arc::new(pod))).collect();
        self.lock().pods = pods;
        Ok(())
    }

    /// Applies events until the stream ends. Nothing once the watch is dropped.
    fn follow(watch: &Weak<Self>, kubectl: &Kubectl, selector: &mut String) -> Option<()> {
        watch.upgrade()?;
        let arguments =
            ["get", "pods", selector.as_str(), "--watch", "--output-watch-events", "-o", "json"];
        let Ok((stream, process)) = kubectl.stream(&arguments, false) else { return Some(()) };
        watch.upgrade()?.lock().kubectl = Some(process);
        let events =
            serde_json::Deserializer::from_reader(BufReader::new(stream)).into_iter::<Value>();
        for mut event in events.map_while(Result::ok) {
            let (pod, watch) = (Pod(event["object"].take()), watch.upgrade()?);
            match text(&event["type"]) {
                "ADDED" | "MODIFIED" => {
                    _ = watch.lock().pods.insert(pod.name().to_owned(), pod.into());
                }
                // A watch also reports a pod as deleted when its labels no longer match.
                "DELETED" if !pod.is_terminating() && Self::exists(kubectl, &pod) => {
                    "--selector=".clone_into(selector);
                    break;
                }
                "DELETED" => _ = watch.lock().pods.remove(pod.name()),
                _ => break,
            }
        }
        Some(())
    }

    fn exists(kubectl: &Kubectl, pod: &Pod) -> bool {
        let found =
            kubectl.list(&["pods", &format!("--field-selector=metadata.name={}", pod.name())]);
        found.is_ok_and(|pods| pods.into_iter().any(|it| Pod(it).uid() == pod.uid()))
    }

    pub(super) fn get(&self, name: &str) -> Option<Arc<Pod>> {
        self.lock().pods.get(name).cloned()
    }

    pub(super) fn all(&self) -> Vec<Arc<Pod>> {
        self.lock().pods.values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, Watched> {
        self.0.lock()
    }
}
