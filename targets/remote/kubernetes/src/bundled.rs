//! Pods that a run creates for a bundled system. Each is a host whose agent starts the node, as
//! over SSH, so a kill does not wait for the kubelet and the node keeps its address.

use super::access::{Access, Right};
use super::agents::{self, AGENT_FLAG, AgentKind, STARTS_WITHIN};
use super::kubectl::{Kubectl, KubernetesError, Process, wait_for};
use super::lease::Lease;
use super::pod::PodWatch;
use super::relay::{Relay, Route};
use super::tunnel::Tunnel;
use serde_json::{Value, json};
use std::sync::Arc;
use targets_core::threads;
use targets_linux::cluster::NODE_PORT;
use targets_ssh::{Grants, Host, HostSpec, Hosts};

const LABEL: (&str, &str) = ("tribunal/created-for", "bundled-system");
const CONTAINER: &str = "node";

/// The pod of one node. It ends by itself some minutes after its agent.
pub(super) fn manifest(name: &str, image: &str, privileged: Option<AgentKind>) -> Value {
    let security = match privileged {
        Some(_) => agents::security_context(privileged, 0, 0),
        None => agents::unprivileged_context(),
    };
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": name, "labels": { LABEL.0: LABEL.1 } },
        "spec": {
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 1,
            "automountServiceAccountToken": false,
            "containers": [{
                "name": CONTAINER,
                "image": image,
                "imagePullPolicy": "IfNotPresent",
                "command": ["tribunal", AGENT_FLAG, "idle=network"],
                "env": [{ "name": "HOME", "value": "/data" }],
                "securityContext": security,
                "volumeMounts": [{ "name": "data", "mountPath": "/data" }],
            }],
            "volumes": [{ "name": "data", "emptyDir": {} }],
        },
    })
}

pub(super) fn selector() -> String {
    format!("{}={}", LABEL.0, LABEL.1)
}

/// Only for whoever holds the Lease.
pub(super) fn delete_pods(kubectl: &Kubectl) -> Result<(), KubernetesError> {
    kubectl.run(&["delete", "pods", &format!("--selector={}", selector())], "").map(drop)
}

/// The ways to one pod: for its agent, and for clients.
type Connection = (Process, Relay);

/// The pods of a bundled system, with their agents attached.
#[derive(Debug)]
pub struct BundledPods {
    kubectl: Kubectl,
    lease: Lease,
    hosts: &'static Hosts,
    _connections: Vec<Connection>,
}

impl BundledPods {
    /// Creates a pod for each node. If that fails, none stays.
    ///
    /// # Errors
    /// What is in the way.
    pub fn deploy(
        kubectl: &Kubectl,
        image: &str,
        nodes: u8,
        grants: Grants,
        holder: &str,
    ) -> Result<Self, KubernetesError> {
        Access::review(kubectl)?.require(&[
            Right::Run,
            Right::Deploy,
            Right::Delete,
            Right::Exec,
        ])?;
        kubectl.require_opt_in()?;
        let lease = Lease::acquire(kubectl, holder)?;
        delete_pods(kubectl)?;
        let started =
            start(kubectl, image, nodes, grants).inspect_err(|_| drop(delete_pods(kubectl)));
        let (hosts, connections) = started?.into_iter().unzip();
        let hosts = Box::leak(Box::new(Hosts { hosts, tag: holder.to_owned(), running: None }));
        Ok(Self { kubectl: kubectl.clone(), lease, hosts, _connections: connections })
    }

    /// The pods as hosts, on which a cluster is deployed.
    pub fn hosts(&self) -> &'static Hosts {
        self.hosts
    }

    /// Deletes the pods, and lets another run have the namespace.
    ///
    /// # Errors
    /// They may remain.
    pub fn remove(&self) -> Result<(), KubernetesError> {
        self.hosts.hosts.iter().for_each(Host::disconnect);
        if let Some(why) = self.lease.lost() {
            return Err(KubernetesError::Unreachable(why.to_owned()));
        }
        delete_pods(&self.kubectl)?;
        self.lease.release()
    }
}

fn start(
    kubectl: &Kubectl,
    image: &str,
    nodes: u8,
    grants: Grants,
) -> Result<Vec<(Host, Connection)>, KubernetesError> {
    let watch = PodWatch::start(kubectl, &selector())?;
    let create = |name: &str, privileged| {
        kubectl.send("create", &kubectl.path("", "pods"), &manifest(name, image, privileged))
    };
    let start_one = |number: u8| {
        let name = format!("tribunal-n{number}");
        let refusal = match create(&name, grants.links.then_some(AgentKind::Network)) {
            Err(error @ KubernetesError::Admission(_)) => {
                create(&name, None).map(|_| Some(error))?
            }
            created => created.map(|_| None)?,
        };
        let running = wait_for(STARTS_WITHIN, || {
            let pod = watch.get(&name)?;
            agents::start_of(&pod, CONTAINER, image)?.map(|()| pod.address()).transpose()
        });
        let late = format!("{name} did not start in time\nsee: kubectl get events");
        let address = running.unwrap_or(Err(KubernetesError::Other(late)))?;
        let other = |why: String| KubernetesError::Other(format!("{name}: {why}"));
        let exec =
            |mode: &str, with_errors| agents::exec(kubectl, (&name, CONTAINER), mode, with_errors);
        let route = Arc::new(match kubectl.is_in_cluster() {
            true => Route::Direct(address),
            false => {
                let (wire, process) = exec(&format!("tunnel={address}"), false)?;
                let tunnel = Tunnel::open(wire).map_err(|error| other(error.to_string()))?;
                Route::Tunnel { tunnel, _process: process }
            }
        });
        let relay = Relay::start(&[NODE_PORT], Arc::new(move |port| Some((route.clone(), port))))?;
        let (wire, process) = exec(AgentKind::Network.word(), true)?;
        let (address, never) = (Some(address), Vec::new());
        let wanted = HostSpec {
            name: name.clone(),
            address,
            port: NODE_PORT,
            grants,
            never,
            settings: Default::default(),
        };
        let mut host =
            Host::new(&wanted, wire, Some((relay.address, NODE_PORT).into())).map_err(other)?;
        agents::require_same_version(&host.ready.ready)?;
        host.ready.lacks_links = refusal.map(|error| error.reason()).or(host.ready.lacks_links);
        Ok((host, (process, relay)))
    };
    threads::at_once((1..=nodes).collect(), start_one).into_iter().collect()
}
