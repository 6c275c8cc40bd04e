//! Contacts a killed or paused node directly, where the history cannot show that it is down: a load
//! balancer, a proxy or a client program may turn to another node.

use checkers_core::history::History;
use checkers_core::history::notes::{FaultNote, FaultStep, Note};
use checkers_core::still_answering::{self, Doubts, Identity, Probe};
use harness_case::TestCase;
use harness_case::backends::guard::Guard;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;
use targets_core::links::NodeId;
use targets_linux::cluster::{Deployment, RealCluster};
use targets_system_file::NodeProbe;

pub(super) struct VictimProbes {
    probe: NodeProbe,
    /// The nodes that need a probe, by name.
    nodes: BTreeMap<String, NodeId>,
    /// Whether nothing but the nodes can answer an operation.
    is_self_contained: bool,
    /// Whether supervisors, tunnels or a service mesh may be involved.
    is_remote: bool,
    /// Whether the user has named the processes, which the run did not start.
    is_existing_service: bool,
    /// The nodes whose agents have confirmed that faults hit their servers.
    confirmed: Mutex<BTreeSet<NodeId>>,
    results: Mutex<BTreeMap<(u32, NodeId), Probe>>,
}

impl VictimProbes {
    /// Nothing for a bundled system, whose process is known, and for test commands.
    pub(super) fn new(
        case: &TestCase,
        guard: Option<&dyn Guard>,
        deployment: &dyn Deployment,
        cluster: &RealCluster,
        log: PathBuf,
    ) -> Option<Arc<Self>> {
        let config =
            case.description().filter(|_| case.is_exec() || !case.workload.runs_test_commands)?;
        let is_program = config.description.driver().ok()?.starts_processes();
        let is_balanced = guard.and_then(Guard::balanced_addresses).is_some();
        let is_indirect = |node: &NodeId| {
            is_program || case.is_exec() || is_balanced || node.0 >= case.client_nodes()
        };
        let nodes = case.node_names().into_iter().zip((0..).map(NodeId));
        let probes = Arc::new(Self {
            probe: NodeProbe::new(&config, case.workload.interface, cluster, log),
            nodes: nodes.filter(|(_, node)| is_indirect(node)).collect(),
            is_self_contained: is_program
                && !case.is_exec()
                && !is_balanced
                && deployment.unlisted_services().is_empty(),
            is_remote: guard.is_some(),
            is_existing_service: guard.is_some() && deployment.outlives_run(),
            confirmed: Mutex::default(),
            results: Mutex::default(),
        });
        // Before any fault, because a pod's agent dies with its container.
        for node in probes.nodes.values().copied().filter(|_| probes.is_remote) {
            let this = Arc::clone(&probes);
            targets_core::threads::spawn("probe", move || this.ask_agent(node));
        }
        Some(probes)
    }

    fn ask_agent(&self, node: NodeId) {
        if self.identity(node) != Identity::Confirmed && self.probe.owns_port(node) {
            self.confirmed.lock().insert(node);
        }
    }

    fn identity(&self, node: NodeId) -> Identity {
        if self.confirmed.lock().contains(&node) {
            Identity::Confirmed
        } else if self.is_existing_service && self.probe.port(node).is_some() {
            Identity::Doubtful
        } else {
            Identity::Assumed
        }
    }

    /// Probes the victims of a fault that was just installed, in the background.
    pub(super) fn observe(self: &Arc<Self>, note: &Note) {
        let Note::Fault(note @ FaultNote { step: FaultStep::Installed, .. }) = note else { return };
        let (id, installed) = (note.id, Instant::now());
        let stops_all =
            self.is_self_contained && still_answering::victims(note).count() == self.nodes.len();
        for (name, is_paused) in still_answering::victims(note) {
            let Some(node) = self.nodes.get(name).copied() else { continue };
            let this = Arc::clone(self);
            targets_core::threads::spawn("probe", move || {
                let result = match this.probe.contact(node, is_paused, this.is_remote, installed) {
                    Probe::Silent | Probe::Inconclusive if stops_all => Probe::Unnecessary,
                    result => result,
                };
                let mut results = this.results.lock();
                results.insert((id, node), result);
                drop(results);
                this.ask_agent(node);
            });
        }
    }

    pub(super) fn doubts(&self, history: &History) -> Doubts {
        let results = self.results.lock();
        let probe = |id, name: &str| match self.nodes.get(name) {
            Some(node) => results.get(&(id, *node)).copied().unwrap_or(Probe::Inconclusive),
            None => Probe::Unnecessary,
        };
        still_answering::check(history, &probe, &|name| {
            self.nodes.get(name).map_or(Identity::Assumed, |node| self.identity(*node))
        })
    }
}
