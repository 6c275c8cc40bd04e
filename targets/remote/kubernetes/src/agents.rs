//! The agents of a pod: the ephemeral containers that hold them, and what runs in those.
//!
//! An ephemeral container cannot be removed from a pod. So its main process only idles, each run
//! starts its agent there with `kubectl exec`, and later runs use the container again.

use super::kubectl::{Kubectl, KubernetesError, Process, wait_for};
use super::pod::{Instance, Pod, PodWatch, items, text};
use super::tunnel;
use serde_json::{Value, json};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};
use targets_ssh::PodAgent;

/// The first argument that makes this program a part of a pod's agent; the second says which.
pub const AGENT_FLAG: &str = "--pod-agent";

/// How long a container waits for another run before it ends.
const IDLE_FOR: Duration = Duration::from_secs(600);

/// How long a node may take to pull the image and to start a container.
pub(super) const STARTS_WITHIN: Duration = Duration::from_secs(180);

/// A user without any rights, as distroless images have it.
const NOBODY: u64 = 65532;

const IMAGE_ERRORS: [&str; 4] =
    ["ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AgentKind {
    /// Has a PID namespace of its own, so it survives kills. It also carries the clients.
    Network,
    /// Shares the PID namespace of the node's container, and ends with it.
    Processes,
}

impl AgentKind {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Network => "network",
            Self::Processes => "processes",
        }
    }

    pub(super) fn capabilities(self) -> &'static [&'static str] {
        match self {
            Self::Network => &["NET_ADMIN", "NET_RAW"],
            Self::Processes => &["SYS_PTRACE"],
        }
    }
}

/// Runs the part of an agent that the argument after [`AGENT_FLAG`] names.
///
/// # Errors
/// Why it cannot begin.
pub fn serve(mode: &str) -> Result<(), String> {
    match mode.split_once('=').unwrap_or((mode, "")) {
        ("network", _) => targets_ssh::serve_host(true),
        ("processes", _) => targets_ssh::serve_container(),
        ("tunnel", address) => tunnel::serve(address),
        ("idle", kind) => {
            let mut used = Instant::now();
            while used.elapsed() < IDLE_FOR {
                std::thread::sleep(Duration::from_secs(1));
                if targets_ssh::is_agent_running(kind == AgentKind::Processes.word()) {
                    used = Instant::now();
                }
            }
            Ok(())
        }
        _ => Err(format!("unknown mode {mode:?}: the agent image must have Tribunal's version")),
    }
}

/// A security context for a privileged agent, or one that the `restricted` standard admits.
pub(super) fn security_context(privileged: Option<AgentKind>, user: u64, group: u64) -> Value {
    match privileged {
        Some(kind) => json!({
            "runAsUser": 0, "runAsNonRoot": false, "capabilities": { "add": kind.capabilities() },
        }),
        None => json!({
            "runAsUser": user, "runAsGroup": group, "runAsNonRoot": user != 0,
            "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] },
            "seccompProfile": { "type": "RuntimeDefault" },
        }),
    }
}

pub(super) fn unprivileged_context() -> Value {
    security_context(None, NOBODY, NOBODY)
}

/// The ephemeral container of an agent. Without its capability, the one for processes runs as the
/// target's user, who may trace them unless Yama forbids it.
pub(super) fn container(
    kind: AgentKind,
    pod: &Pod,
    target: &str,
    image: &str,
    has_capability: bool,
) -> Value {
    let number = items(&pod.0["spec"]["ephemeralContainers"]).len();
    let id = |field| pod.security(target, field).unwrap_or(0);
    let mut container = json!({
        "name": format!("tribunal-{}-{number}", kind.word()),
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["tribunal", AGENT_FLAG, format!("idle={}", kind.word())],
        "securityContext": match (has_capability, kind) {
            (true, _) => security_context(Some(kind), 0, 0),
            (false, AgentKind::Network) => unprivileged_context(),
            (false, AgentKind::Processes) => security_context(None, id("runAsUser"), id("runAsGroup")),
        },
    });
    if kind == AgentKind::Processes {
        container["targetContainerName"] = target.into();
    }
    container
}

/// Adds ephemeral containers to a pod. Its uid keeps them from a successor of the same name.
pub(super) fn add(
    kubectl: &Kubectl,
    pod: &Pod,
    containers: &[Value],
    is_dry_run: bool,
) -> Result<Value, KubernetesError> {
    let all = [items(&pod.0["spec"]["ephemeralContainers"]), containers].concat();
    let body = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": pod.name(), "uid": pod.uid() },
        "spec": { "ephemeralContainers": all },
    });
    let query = if is_dry_run { "?dryRun=All" } else { "" };
    let path = kubectl.path("", &format!("pods/{}/ephemeralcontainers{query}", pod.name()));
    kubectl.send("replace", &path, &body)
}

/// Whether a container runs, or why it never will; nothing while it may still start.
pub(super) fn start_of(pod: &Pod, name: &str, image: &str) -> Option<Result<(), KubernetesError>> {
    let state = &pod.status(name)["state"];
    let failed = |state: &Value| format!("{} {}", text(&state["reason"]), text(&state["message"]));
    let waits_for = text(&state["waiting"]["reason"]);
    if state["running"].is_object() {
        Some(Ok(()))
    } else if IMAGE_ERRORS.contains(&waits_for) {
        let (image, reason) = (image.to_owned(), failed(&state["waiting"]));
        Some(Err(KubernetesError::Image { image, reason }))
    } else {
        let has_failed = state["terminated"].is_object() || waits_for.ends_with("Error");
        let state = if state["terminated"].is_object() { "terminated" } else { "waiting" };
        has_failed.then(|| {
            Err(KubernetesError::Other(format!(
                "the agent in {} did not start: {}\n{image} must have this version of `tribunal` on \
                 its PATH",
                pod.name(),
                failed(&pod.status(name)["state"][state])
            )))
        })
    }
}

/// How a run's agents get into its pods.
#[derive(Clone, Debug)]
pub(super) struct AgentSetup {
    pub(super) kubectl: Kubectl,
    pub(super) image: String,
    /// The agents that a pod gets, and whether each has its capability.
    pub(super) kinds: Vec<(AgentKind, bool)>,
}

impl AgentSetup {
    pub(super) fn has(&self, kind: AgentKind) -> bool {
        self.kinds.iter().any(|(it, _)| *it == kind)
    }

    /// The name of each kind's container in a pod, which is added unless one can be used again.
    pub(super) fn provide(
        &self,
        instance: &Instance,
        target: &str,
    ) -> Result<Vec<(AgentKind, String)>, KubernetesError> {
        let pod = Pod(self.kubectl.get(&["pod", &instance.pod])?);
        if pod.instance(target).as_ref() != Some(instance) {
            return Err(KubernetesError::Conflict(format!("{} has restarted", instance.pod)));
        }
        let (mut names, mut missing) = (Vec::new(), Vec::new());
        for (kind, has_capability) in &self.kinds {
            let mut wanted = container(*kind, &pod, target, &self.image, *has_capability);
            if *kind == AgentKind::Processes {
                // One that has joined an earlier start of the container may still seem to run.
                wanted["env"] = json!([{ "name": "TRIBUNAL_CONTAINER", "value": instance.id }]);
            }
            let is_usable = |it: &&Value| {
                ["image", "command", "securityContext", "env"]
                    .iter()
                    .all(|key| it[key] == wanted[key])
                    && pod.instance(text(&it["name"])).is_some()
            };
            let usable = items(&pod.0["spec"]["ephemeralContainers"]).iter().find(is_usable);
            names.push((*kind, text(&usable.unwrap_or(&wanted)["name"]).to_owned()));
            missing.extend(usable.is_none().then_some(wanted));
        }
        if !missing.is_empty() {
            add(&self.kubectl, &pod, &missing, false)?;
        }
        Ok(names)
    }

    /// Waits until an agent's container runs, for as long as `is_wanted` says.
    pub(super) fn await_start(
        &self,
        watch: &PodWatch,
        pod: &str,
        name: &str,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<(), KubernetesError> {
        let started = wait_for(STARTS_WITHIN, || match is_wanted() {
            true => start_of(&*watch.get(pod)?, name, &self.image),
            false => Some(Err(KubernetesError::Conflict(format!("{pod} has restarted")))),
        });
        let late = || format!("the agent in {pod} did not start within {STARTS_WITHIN:?}");
        started.unwrap_or_else(|| Err(KubernetesError::Other(late())))
    }
}

/// Starts a part of an agent in a container.
pub(super) fn exec(
    kubectl: &Kubectl,
    (pod, container): (&str, &str),
    mode: &str,
    with_errors: bool,
) -> Result<(UnixStream, Process), KubernetesError> {
    let arguments = ["exec", "-i", pod, "-c", container, "--", "tribunal", AGENT_FLAG, mode];
    kubectl.stream(&arguments, with_errors)
}

/// An agent, and the `kubectl` that leads to it.
#[derive(Debug)]
pub(super) struct Attached {
    pub(super) agent: PodAgent,
    _process: Process,
}

impl Attached {
    pub(super) fn start(
        kubectl: &Kubectl,
        (pod, container): (&str, &str),
        kind: AgentKind,
    ) -> Result<Self, KubernetesError> {
        let (wire, process) = exec(kubectl, (pod, container), kind.word(), true)?;
        let agent = PodAgent::greet(pod, wire);
        let agent = agent.map_err(|why| KubernetesError::Other(format!("{pod}: {why}")))?;
        require_same_version(&agent.ready.ready)?;
        Ok(Self { agent, _process: process })
    }
}

pub(super) fn require_same_version(of_agent: &str) -> Result<(), KubernetesError> {
    match env!("CARGO_PKG_VERSION") {
        ours if ours == of_agent => Ok(()),
        ours => Err(KubernetesError::Other(format!(
            "the agent image has version {of_agent}, but this is {ours}\nbuild the image again"
        ))),
    }
}
