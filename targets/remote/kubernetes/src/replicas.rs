//! The pods of one controller, and how many of those that it wants are not Ready.

use super::kubectl::{Kubectl, KubernetesError};
use super::pod::Pod;

/// The kinds of controllers that say how many pods they want, and where.
const WANTED_AT: [(&str, &str); 3] = [
    ("StatefulSet", "/spec/replicas"),
    ("ReplicaSet", "/spec/replicas"),
    ("DaemonSet", "/status/desiredNumberScheduled"),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Replicas {
    kind: String,
    name: String,
    /// An operator may own different sorts of pods, which their containers tell apart.
    containers: Option<Vec<String>>,
    pub(super) wanted: usize,
}

impl Replicas {
    /// Those of the controllers of `selected`. If a controller cannot be read, it is taken to want
    /// the pods that it has among `all`.
    pub(super) fn of(
        kubectl: &Kubectl,
        selected: &[Pod],
        all: &[Pod],
    ) -> Result<Vec<Self>, KubernetesError> {
        let mut found: Vec<Self> = Vec::new();
        for pod in selected {
            let is_new = !found.iter().any(|it| it.includes(pod));
            let Some((kind, name)) = pod.controller().filter(|_| is_new) else { continue };
            let pointer = WANTED_AT.iter().find(|(it, _)| *it == kind).map(|(_, at)| *at);
            let declared = match pointer.map(|at| (at, kubectl.get(&[&kind.to_lowercase(), name])))
            {
                Some((at, Ok(controller))) => {
                    controller.pointer(at).and_then(serde_json::Value::as_u64)
                }
                Some((_, Err(KubernetesError::Forbidden(_) | KubernetesError::NotFound(_))))
                | None => None,
                Some((_, Err(error))) => return Err(error),
            };
            let containers = pointer.is_none().then(|| pod.container_names());
            let replicas = Self { kind: kind.into(), name: name.into(), containers, wanted: 0 };
            let existing = all.iter().filter(|it| replicas.includes(it) && !it.has_ended()).count();
            found.push(Self { wanted: declared.map_or(existing, |it| it as usize), ..replicas });
        }
        Ok(found)
    }

    pub(super) fn includes(&self, pod: &Pod) -> bool {
        pod.controller() == Some((&self.kind, &self.name))
            && self.containers.as_ref().is_none_or(|it| *it == pod.container_names())
    }

    /// Whether a replacement may have another name than the pod that it replaces.
    pub(super) fn may_rename(&self) -> bool {
        self.kind != "StatefulSet"
    }

    /// How many of the wanted pods are missing from these, or not Ready.
    pub(super) fn down<'a>(&self, pods: impl IntoIterator<Item = &'a Pod>) -> usize {
        let ready = pods.into_iter().filter(|pod| self.includes(pod) && pod.is_ready());
        self.wanted.saturating_sub(ready.count())
    }
}

impl std::fmt::Display for Replicas {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the {} {}", self.kind, self.name)
    }
}
