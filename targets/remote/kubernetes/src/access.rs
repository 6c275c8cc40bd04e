//! What the user may do in a namespace, and the Role that allows everything a run needs.

use super::kubectl::{Kubectl, KubernetesError};
use serde_json::json;
use std::fmt::Write as _;

/// The label with which the owner of a namespace allows faults. Its value is `true`.
pub const OPT_IN_LABEL: &str = "tribunal/allow-faults";

/// What a group of rights is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Right {
    /// Without it there is no run.
    Run,
    /// Finding StatefulSets and Services.
    Discover,
    /// Reading logs.
    Logs,
    /// Telling a failed liveness probe from a crash.
    Events,
    /// Clients outside the cluster, without an agent.
    PortForward,
    /// Deleting pods.
    Delete,
    /// Running the agent.
    Exec,
    /// Adding the agent to existing pods.
    Ephemeral,
    /// Deploying bundled systems.
    Deploy,
    /// Removing pods within their disruption budgets.
    Evict,
    /// Reading how many pods a ReplicaSet or DaemonSet wants.
    Replicas,
}

impl Right {
    /// What it is needed for.
    pub fn purpose(self) -> &'static str {
        match self {
            Self::Run => "every run",
            Self::Discover => "StatefulSets and Services",
            Self::Logs => "logs in reports",
            Self::Events => "telling liveness probes from crashes",
            Self::PortForward => "clients without an agent",
            Self::Delete => "pod deletion",
            Self::Exec => "the agent, and commands",
            Self::Ephemeral => "the agent in existing pods",
            Self::Deploy => "bundled systems",
            Self::Evict => "respecting disruption budgets",
            Self::Replicas => "the wanted replicas of Deployments and DaemonSets",
        }
    }
}

/// The group, the resource and the verbs of each rule.
const RULES: [(Right, &str, &str, &[&str]); 15] = [
    (Right::Run, "", "namespaces", &["get"]),
    (Right::Run, "", "pods", &["get", "list", "watch"]),
    (Right::Run, "coordination.k8s.io", "leases", &["get", "create", "update", "delete"]),
    (Right::Discover, "apps", "statefulsets", &["get"]),
    (Right::Discover, "", "services", &["list"]),
    (Right::Logs, "", "pods/log", &["get"]),
    (Right::Events, "", "events", &["list"]),
    (Right::PortForward, "", "pods/portforward", &["get", "create"]),
    (Right::Delete, "", "pods", &["delete"]),
    (Right::Exec, "", "pods/exec", &["get", "create"]),
    (Right::Ephemeral, "", "pods/ephemeralcontainers", &["update"]),
    (Right::Deploy, "", "pods", &["create"]),
    (Right::Evict, "", "pods/eviction", &["create"]),
    (Right::Replicas, "apps", "replicasets", &["get"]),
    (Right::Replicas, "apps", "daemonsets", &["get"]),
];

/// The Role with every right, as YAML.
pub fn role(namespace: &str) -> String {
    let mut text = format!(
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\n\
         metadata: {{ name: tribunal, namespace: {namespace} }}\nrules:"
    );
    for (right, group, resource, verbs) in RULES {
        let (verbs, purpose) = (verbs.join(", "), right.purpose());
        write!(
            text,
            "\n- {{ apiGroups: [\"{group}\"], resources: [{resource}], verbs: [{verbs}] }} # {purpose}"
        )
        .expect("writing to a string cannot fail");
    }
    text
}

/// The rights that the user has in a namespace.
#[derive(Clone, Debug)]
pub struct Access {
    /// Each as `verb resource`.
    missing: Vec<(Right, String)>,
}

impl Access {
    /// Asks the API server.
    ///
    /// # Errors
    /// It cannot be reached.
    pub fn review(kubectl: &Kubectl) -> Result<Self, KubernetesError> {
        let wanted = RULES.iter().flat_map(|(right, group, resource, verbs)| {
            verbs.iter().map(move |verb| (*right, *group, *resource, *verb))
        });
        let reviews = wanted.clone().map(|(_, group, resource, verb)| {
            let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
            json!({
                "apiVersion": "authorization.k8s.io/v1",
                "kind": "SelfSubjectAccessReview",
                "spec": { "resourceAttributes": {
                    "namespace": kubectl.namespace(), "group": group, "resource": resource,
                    "subresource": subresource, "verb": verb,
                } },
            })
        });
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": Vec::from_iter(reviews) });
        let arguments =
            ["create", "--validate=false", "-f", "-", "-o", "jsonpath={.status.allowed} "];
        let answers = kubectl.run(&arguments, &list.to_string())?;
        let answers = String::from_utf8_lossy(&answers).into_owned();
        let mut answers = answers.split_whitespace();
        let missing = wanted.filter(|_| answers.next() != Some("true"));
        let missing =
            missing.map(|(right, _, resource, verb)| (right, format!("{verb} {resource}")));
        Ok(Self { missing: missing.collect() })
    }

    /// Every group of rights, and what is missing of it.
    pub fn all(&self) -> Vec<(Right, Option<String>)> {
        let mut rights: Vec<Right> = RULES.iter().map(|(right, ..)| *right).collect();
        rights.dedup();
        rights.into_iter().map(|right| (right, self.lacks(&[right]))).collect()
    }

    /// What is missing of these rights, if anything is.
    pub fn lacks(&self, rights: &[Right]) -> Option<String> {
        let missing = self.missing.iter().filter(|(right, _)| rights.contains(right));
        let missing: Vec<&str> = missing.map(|(_, what)| what.as_str()).collect();
        (!missing.is_empty()).then(|| format!("missing permission to {}", missing.join(", ")))
    }

    pub(super) fn require(&self, rights: &[Right]) -> Result<(), KubernetesError> {
        self.lacks(rights).map_or(Ok(()), |why| Err(KubernetesError::Forbidden(why)))
    }
}

impl Kubectl {
    /// Refuses a namespace whose owner has not allowed faults.
    ///
    /// # Errors
    /// The label is missing, or the namespace cannot be read.
    pub fn require_opt_in(&self) -> Result<(), KubernetesError> {
        let name = self.namespace();
        if self.get(&["namespace", name])?["metadata"]["labels"][OPT_IN_LABEL] == "true" {
            return Ok(());
        }
        Err(KubernetesError::Other(format!(
            "the namespace {name} has not opted in to faults\n\
             its owner can allow them with: kubectl label namespace {name} {OPT_IN_LABEL}=true"
        )))
    }
}
