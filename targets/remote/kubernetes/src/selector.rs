//! The value of `runs` that names pods: `statefulset:db`, or `selector:app=db container:server`.

use super::container;
use super::kubectl::{Kubectl, KubernetesError};
use super::pod::{Pod, items, text};
use super::replicas::Replicas;
use serde_json::Value;
use std::time::{Duration, Instant};

/// How long pods may take to be Ready before a run, as right after another one.
const READY_WITHIN: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Which pods are the nodes of a role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodSelector {
    source: Source,
    container: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Source {
    StatefulSet(String),
    Labels(String),
}

/// A pod that was selected as a node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SelectedPod {
    /// Its name.
    pub name: String,
    /// The container that faults hit.
    pub container: String,
    /// Whether a controller replaces it after a deletion.
    pub has_owner: bool,
    /// Whether that container has a liveness probe.
    pub has_liveness_probe: bool,
    /// The pods of its controller.
    pub(super) replicas: Option<Replicas>,
    /// False in a workload that had unready pods before the run, such as standbys.
    pub(super) must_be_ready: bool,
    /// The port of the clients' Service, and the port of this pod that it stands for.
    pub(super) service_port: Option<(u16, u16)>,
    pub(super) empty_dirs: Vec<String>,
    /// The label selector that finds it and its replacements; empty for all pods.
    pub(super) labels: String,
}

impl SelectedPod {
    /// Where a connection to this port of the node leads in the pod.
    pub(super) fn own_port(&self, port: u16) -> u16 {
        self.service_port.filter(|(of_service, _)| *of_service == port).map_or(port, |it| it.1)
    }
}

/// What a run knows about the pods of a role.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct SelectionOptions {
    /// The ports that identify the system's container, the clients' port first.
    pub ports: Vec<u16>,
    /// The clients' host and port, which may be those of a Service.
    pub service: Option<(String, u16)>,
    /// Whether that host is also the name of this role, so that clients use all of its pods.
    pub is_service_a_role: bool,
    /// How many pods may be missing or unready.
    pub unready_max: usize,
}

/// The pods of a selector at one moment.
struct Survey {
    pods: Vec<Pod>,
    replicas: Vec<Replicas>,
    /// How many pods are down, and the same in words, for each controller that lacks any.
    down: Vec<(usize, String)>,
}

impl PodSelector {
    /// Nothing if the text is not about pods; an error if it is and makes no sense.
    pub fn parse(runs: &str) -> Option<Result<Self, String>> {
        let (pods, container) = match runs.rsplit_once(" container:") {
            Some((pods, container)) => (pods.trim(), Some(container.trim())),
            None => (runs.trim(), None),
        };
        let (source, is_valid) = match pods.split_once(':')? {
            ("statefulset", name) => (Source::StatefulSet(name.to_owned()), is_name(name)),
            // An empty selector would match every pod.
            ("selector", labels) => (Source::Labels(labels.to_owned()), !labels.trim().is_empty()),
            _ => return None,
        };
        Some(match is_valid && container.is_none_or(is_name) {
            true => Ok(Self { source, container: container.map(str::to_owned) }),
            false => Err(format!(
                "runs = {runs:?}: expected statefulset:NAME or selector:LABELS, optionally followed \
                 by container:NAME"
            )),
        })
    }

    /// Its pods, in the order of their names.
    ///
    /// # Errors
    /// There are none, or one of them must not get faults.
    pub fn select(&self, kubectl: &Kubectl) -> Result<Vec<SelectedPod>, KubernetesError> {
        self.select_with(kubectl, &SelectionOptions::default())
    }

    /// As [`Self::select`], for a role with these ports.
    ///
    /// # Errors
    /// Also if too few pods are Ready, or if it is unclear which container faults should hit.
    pub fn select_with(
        &self,
        kubectl: &Kubectl,
        options: &SelectionOptions,
    ) -> Result<Vec<SelectedPod>, KubernetesError> {
        let labels = match &self.source {
            Source::Labels(labels) => labels.clone(),
            Source::StatefulSet(name) => match kubectl.get(&["statefulset", name]) {
                Err(KubernetesError::NotFound(why)) => {
                    return Err(KubernetesError::NotFound(format!("{why}\n{}", hint(kubectl))));
                }
                set => label_selector(&set?["spec"]["selector"]),
            },
        };
        let survey = self.await_ready(kubectl, &labels, options.unready_max)?;
        let target = service_target(kubectl, options, &survey.pods)?;
        let accept = |pod: &Pod| {
            let service_port =
                target.as_ref().and_then(|(port, target)| Some((*port, pod.port(target)?)));
            let mut selected = SelectedPod {
                name: pod.name().to_owned(),
                container: String::new(),
                has_owner: pod.controller().is_some(),
                has_liveness_probe: false,
                replicas: survey.replicas.iter().find(|it| it.includes(pod)).cloned(),
                must_be_ready: survey.pods.iter().all(Pod::is_ready),
                service_port,
                empty_dirs: pod.empty_dirs(),
                labels: match self.source {
                    Source::StatefulSet(_) => labels.clone(),
                    // A replacement may lack labels such as `role=primary`.
                    Source::Labels(_) => String::new(),
                },
            };
            let ports: Vec<u16> = options.ports.iter().map(|it| selected.own_port(*it)).collect();
            selected.container = self.container_of(pod, &ports)?;
            selected.has_liveness_probe =
                pod.container(&selected.container)["livenessProbe"].is_object();
            Ok(selected)
        };
        survey.pods.iter().map(accept).collect()
    }

    /// A degraded workload must not be taken for a smaller, healthy one.
    fn await_ready(
        &self,
        kubectl: &Kubectl,
        labels: &str,
        unready_max: usize,
    ) -> Result<Survey, KubernetesError> {
        let began = Instant::now();
        loop {
            let survey = self.survey(kubectl, labels)?;
            let down: usize = survey.down.iter().map(|(count, _)| count).sum();
            if down <= unready_max {
                return Ok(survey);
            }
            if began.elapsed() > READY_WITHIN {
                let reasons: Vec<String> = survey.down.into_iter().map(|(_, why)| why).collect();
                return Err(KubernetesError::Other(format!(
                    "{}\nwait until all pods are Ready; if some never are, set `max-down` above \
                     {down} in the cluster file",
                    reasons.join("; ")
                )));
            }
            std::thread::sleep(LOOK_EVERY);
        }
    }

    fn survey(&self, kubectl: &Kubectl, labels: &str) -> Result<Survey, KubernetesError> {
        let list = |labels: &str| -> Result<Vec<Pod>, KubernetesError> {
            let pods = kubectl.list(&["pods", &format!("--selector={labels}")])?;
            Ok(pods.into_iter().map(Pod).filter(|pod| !pod.has_ended()).collect())
        };
        let mut pods = list(labels)?;
        let all = match &self.source {
            Source::StatefulSet(name) => {
                // The pods of another workload may have the same labels.
                pods.retain(|pod| pod.controller() == Some(("StatefulSet", name)));
                pods.clone()
            }
            // The labels may select only some pods of a controller.
            Source::Labels(_) => list("")?,
        };
        let replicas = Replicas::of(kubectl, &pods, &all)?;
        pods.retain(|pod| !pod.is_terminating());
        if pods.is_empty() {
            let why = format!("no running pod matches {labels}\n{}", hint(kubectl));
            return Err(KubernetesError::NotFound(why));
        }
        if let Some(why) = pods.iter().find_map(Pod::refusal) {
            let why = format!("{why}\nsuch pods are not supported: correct `runs`");
            return Err(KubernetesError::Other(why));
        }
        pods.sort_by(|a, b| (a.name().len(), a.name()).cmp(&(b.name().len(), b.name())));
        let of_controllers = replicas.iter().map(|it| {
            let (down, wanted) = (it.down(&all), it.wanted);
            (down, format!("{it} has {} of {wanted} pods Ready", wanted - down))
        });
        let single = pods.iter().filter(|pod| pod.controller().is_none() && !pod.is_ready());
        let single = single.map(|pod| (1, format!("the pod {} is not Ready", pod.name())));
        let down = of_controllers.filter(|(down, _)| *down > 0).chain(single).collect();
        Ok(Survey { pods, replicas, down })
    }

    fn container_of(&self, pod: &Pod, ports: &[u16]) -> Result<String, KubernetesError> {
        match &self.container {
            None => container::choose(pod, ports),
            Some(name) if pod.container(name).is_null() => Err(KubernetesError::Other(format!(
                "the pod {} has no container {name}, only {}: correct `runs`",
                pod.name(),
                pod.container_names().join(", ")
            ))),
            Some(name) => Ok(name.clone()),
        }
    }
}

/// The clients' port and its `targetPort`, if their host is a Service that leads to these pods.
fn service_target(
    kubectl: &Kubectl,
    options: &SelectionOptions,
    pods: &[Pod],
) -> Result<Option<(u16, Value)>, KubernetesError> {
    let Some((host, port)) = &options.service else { return Ok(None) };
    let services = match kubectl.list(&["services"]) {
        Err(KubernetesError::Forbidden(_)) if options.is_service_a_role => return Ok(None),
        services => services?,
    };
    let is_named = |it: &&Value| host.split('.').next() == it["metadata"]["name"].as_str();
    let spec = services.iter().find(is_named).map_or(&Value::Null, |it| &it["spec"]);
    let Some(entry) = items(&spec["ports"]).iter().find(|entry| entry["port"] == *port) else {
        return Ok(None);
    };
    if options.is_service_a_role && !pods.iter().all(|pod| pod.has_labels(&spec["selector"])) {
        return Err(KubernetesError::Other(format!(
            "the clients' host {host} is both a role and a Service, and they have different \
             pods\nrename the role, and use the name that you mean as the host"
        )));
    }
    Ok(Some((*port, entry["targetPort"].clone())))
}

fn hint(kubectl: &Kubectl) -> String {
    let namespace = kubectl.namespace();
    format!("correct `runs`; to see the pods: kubectl -n {namespace} get pods --show-labels")
}

/// A name of an object, which no command takes for a flag.
fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c))
}

/// A `LabelSelector` of the API in the syntax of `--selector`.
fn label_selector(selector: &Value) -> String {
    let labels = selector["matchLabels"].as_object().into_iter().flatten();
    let labels = labels.map(|(key, value)| format!("{key}={}", text(value)));
    let expressions = items(&selector["matchExpressions"]).iter().map(|expression| {
        let key = text(&expression["key"]);
        let values = items(&expression["values"]).iter().map(text).collect::<Vec<_>>().join(",");
        match text(&expression["operator"]) {
            "In" => format!("{key} in ({values})"),
            "NotIn" => format!("{key} notin ({values})"),
            "DoesNotExist" => format!("!{key}"),
            _ => key.to_owned(),
        }
    });
    labels.chain(expressions).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::{PodSelector, Source, label_selector};

    #[test]
    fn runs_names_a_statefulset_or_labels_and_never_every_pod() {
        let selector = PodSelector::parse("selector:a.io/x=1,tier in (db) container:server");
        let source = Source::Labels("a.io/x=1,tier in (db)".to_owned());
        assert_eq!(
            selector,
            Some(Ok(PodSelector { source, container: Some("server".to_owned()) }))
        );
        assert_eq!(PodSelector::parse("container:etcd"), None);
        for wrong in ["selector:", "selector: ", "statefulset:--all", "statefulset:db container:"] {
            assert!(matches!(PodSelector::parse(wrong), Some(Err(_))), "{wrong}");
        }
    }

    #[test]
    fn the_selector_of_a_statefulset_keeps_its_expressions() {
        let selector = serde_json::json!({
            "matchLabels": { "app": "db" },
            "matchExpressions": [
                { "key": "tier", "operator": "NotIn", "values": ["a", "b"] },
                { "key": "old", "operator": "DoesNotExist" },
            ],
        });
        assert_eq!(label_selector(&selector), "app=db,tier notin (a,b),!old");
    }
}
