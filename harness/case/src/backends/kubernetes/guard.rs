//! The guard rails of a run in a namespace, and the cleanup after one that was killed.

use super::cluster_file::ClusterFile;
use super::holder;
use crate::backends::guard::{Finding, Guard, health_finding, unhealthy_after_run};
use crate::backends::health::HealthCheck;
use crate::backends::registry;
use harness_config::exit::Failure;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::harmless_sentence;
use harness_store::RunDir;
use nemesis::catalogue::{Class, Entry};
use nemesis::ledger::Mode;
use nemesis::scenario::Roster;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use targets_kubernetes::{BundledPods, Kubectl, KubernetesError, Leftovers, Workload};

/// In a run's directory for as long as the namespace may hold its Lease or its pods.
pub(super) const FILE: &str = "namespace.json";

/// How long `heal` waits for Kubernetes to restart pods.
const READY_WITHIN: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) enum Pods {
    Existing(Arc<Workload>),
    Bundled(BundledPods),
}

#[derive(Debug)]
pub(super) struct NamespaceGuard {
    pub(super) file: ClusterFile,
    pub(super) pods: Pods,
    /// Whether the run has ended with pods that its faults left down.
    pub(super) is_degraded: AtomicBool,
}

/// Writes down the namespace, before anything is created there.
pub(super) fn remember(run: &RunDir, kubectl: &Kubectl) -> Result<(), Failure> {
    registry::register(
        run,
        FILE,
        &serde_json::to_vec(kubectl).expect("two strings can be serialized"),
    )
}

pub(super) fn forget(run: &RunDir) {
    registry::unregister(run, FILE);
}

pub(super) fn recover(run: &RunDir, mode: Mode) -> Option<Finding> {
    let kubectl: Kubectl = match serde_json::from_slice(&std::fs::read(run.file(FILE)).ok()?) {
        Ok(kubectl) => kubectl,
        Err(error) => return Some((FILE.to_owned(), Err(error.to_string()))),
    };
    let state = heal_namespace(&kubectl, mode).map_err(|error| error.reason());
    if mode == Mode::Undo && state.is_ok() {
        forget(run);
    }
    Some((kubectl.to_string(), state))
}

pub(super) fn heal_cluster(file: &ClusterFile, mode: Mode) -> Vec<Finding> {
    // A misspelled namespace has no leftovers either.
    let state = file.kubectl.require_opt_in().and_then(|()| heal_namespace(&file.kubectl, mode));
    let namespace = (file.kubectl.to_string(), state.map_err(|error| error.reason()));
    [namespace].into_iter().chain(file.health.as_ref().map(health_finding)).collect()
}

fn heal_namespace(kubectl: &Kubectl, mode: Mode) -> Result<String, KubernetesError> {
    tell(&harmless_sentence(&format!("checking whether a run still uses {kubectl}")));
    let (leftovers, began) = (Leftovers::find(kubectl)?, Instant::now());
    while let Some(state) = leftovers.degraded_workload()? {
        if mode == Mode::Check || began.elapsed() > READY_WITHIN {
            let hint = "if that is intended, delete the Lease `tribunal`";
            return Err(KubernetesError::Other(format!("{state}; {hint}")));
        }
        tell(&format!("waiting: {}", harmless_sentence(&state)));
        std::thread::sleep(LOOK_EVERY);
    }
    match (leftovers.describe().join(" and "), mode) {
        (found, _) if found.is_empty() => Ok("has no Lease and no pods of a run".to_owned()),
        (found, Mode::Check) => Err(KubernetesError::Other(format!("still has {found}"))),
        (found, Mode::Undo) => leftovers.remove(&holder()).map(|()| format!("removed {found}")),
    }
}

impl NamespaceGuard {
    /// Leaves the namespace as it was.
    pub(super) fn leave(&self, run: &RunDir) {
        let degraded = self.workload().filter(|_| self.is_degraded.load(Ordering::Relaxed));
        if let Some(workload) = degraded {
            workload.leave_lease();
        }
        let left = match &self.pods {
            Pods::Existing(workload) => workload.release(),
            Pods::Bundled(pods) => pods.remove(),
        };
        match left {
            Ok(()) if degraded.is_some() => {}
            Ok(()) => forget(run),
            Err(error) => tell(&format!(
                "tribunal: cannot clean up {}: {}\nto try again: tribunal heal",
                self.file.kubectl,
                harmless_sentence(&error.reason())
            )),
        }
    }

    fn workload(&self) -> Option<&Workload> {
        match &self.pods {
            Pods::Existing(workload) => Some(workload),
            Pods::Bundled(_) => None,
        }
    }
}

/// Why a fault is never injected into pods, or into those that existed before the run.
pub(super) fn refusal(fault: &Entry, is_existing: bool) -> Option<&'static str> {
    Some(match (fault.class, is_existing) {
        (Class::Clients | Class::Answers, _) => "faults do not affect the clients of pods",
        (Class::Corrupt, true) => "corrupted packets could damage the data of existing pods",
        (Class::Wipe, true) => "the data of existing pods does not belong to the run",
        (Class::Script | Class::Rejoin, true) => "the kubelet restarts containers too slowly",
        _ => return None,
    })
}

impl Guard for NamespaceGuard {
    fn why_not(&self, fault: &Entry) -> Option<String> {
        refusal(fault, self.workload().is_some()).map(String::from)
    }

    fn limit(&self, roster: &mut Roster) {
        let pods = self.workload().map(|_| roster.labels.len());
        roster.max_down = pods.map(|pods| self.file.max_down_of(pods)).or(self.file.max_down);
        (roster.is_existing_service, roster.spares_clients) = (pods.is_some(), true);
    }

    fn balanced_addresses(&self) -> Option<Arc<[SocketAddr]>> {
        let workload = self.workload()?;
        Some(vec![workload.balanced_address()?; workload.client_addresses().len()].into())
    }

    fn service_addresses(&self) -> Option<Arc<[SocketAddr]>> {
        self.balanced_addresses().or_else(|| Some(self.workload()?.client_addresses().into()))
    }

    fn health_check(&self) -> Option<&HealthCheck> {
        self.file.health.as_ref()
    }

    fn begin(&self, _: &RunDir) -> Result<(), Failure> {
        Ok(())
    }

    fn abandon(&self, _: &RunDir) {}

    fn finish(&self, _: &RunDir, is_healed: &mut bool) -> Vec<String> {
        let problems = self.workload().map_or_default(Workload::problems);
        // Whatever a fault does in a pod ends with its agent.
        *is_healed |= problems.is_empty();
        self.is_degraded.store(!*is_healed, Ordering::Relaxed);
        let problems = problems.iter().map(|problem| harmless_sentence(problem));
        problems.chain(unhealthy_after_run(self.health_check())).collect()
    }

    fn notes(&self) -> Vec<String> {
        self.workload().map_or_default(Workload::notes)
    }
}
