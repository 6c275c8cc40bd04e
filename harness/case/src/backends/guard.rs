//! The guard rails of an environment that others use: the checks before, during and after a run.

use super::health::{HealthCheck, HealthWatch};
use checkers_core::history::model::FaultSpan;
use harness_config::exit::Failure;
use harness_store::RunDir;
use nemesis::catalogue::Entry;
use nemesis::scenario::Roster;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// How long the health check may still fail after the last fault is healed.
const HEALTHY_AGAIN_WITHIN: Duration = Duration::from_secs(30);
const HEALTHY_AFTER_HEAL_WITHIN: Duration = Duration::from_secs(10);

/// What was looked at, and its state: an error if it is not known to be healthy.
pub(crate) type Finding = (String, Result<String, String>);

pub trait Guard: std::fmt::Debug + Send + Sync {
    /// Why a fault that the environment supports is not allowed.
    fn why_not(&self, fault: &Entry) -> Option<String>;

    /// Tells the nemesis its limits.
    fn limit(&self, roster: &mut Roster);

    /// The load balancer, once for each node, if clients use one.
    fn balanced_addresses(&self) -> Option<Arc<[SocketAddr]>>;

    /// Where clients reach a service that outlives the run.
    fn service_addresses(&self) -> Option<Arc<[SocketAddr]>>;

    fn health_check(&self) -> Option<&HealthCheck>;

    /// Writes down how `heal` finds the environment, before any fault.
    fn begin(&self, run: &RunDir) -> Result<(), Failure>;

    /// The run has failed before its first fault.
    fn abandon(&self, run: &RunDir);

    /// Makes sure that the environment is as it was, and gives what is wrong.
    fn finish(&self, run: &RunDir, is_healed: &mut bool) -> Vec<String>;

    /// The host of each node, if the user has named the hosts.
    fn host_names(&self) -> Vec<String> {
        Vec::new()
    }

    /// Says which faults the user has allowed and the run has not injected. `commands` are the
    /// names of the faults in the system's file.
    fn unused_grants(&self, _faults: &[FaultSpan], _commands: &[&str]) -> Option<String> {
        None
    }

    /// What happened in the environment that the reader should know.
    fn notes(&self) -> Vec<String> {
        Vec::new()
    }
}

impl dyn Guard {
    /// Runs the health check, if there is one, until the result is dropped.
    pub fn watch_health(&self, abort: impl Fn(&str) + Send + 'static) -> Option<HealthWatch> {
        Some(self.health_check()?.watch(abort))
    }
}

/// Refuses a run in an environment that is unhealthy already.
pub(super) fn require_healthy(check: Option<&HealthCheck>) -> Result<(), Failure> {
    let health = check.into_iter().try_for_each(|check| check.pass_within(Duration::ZERO));
    health.map_err(|error| Failure::SetUp(format!("before the run, {error}")))
}

/// The result of the health check after `heal`.
pub(super) fn health_finding(check: &HealthCheck) -> Finding {
    let passed = check.pass_within(HEALTHY_AFTER_HEAL_WITHIN).map(|()| "passed".to_owned());
    ("abort-unless".to_owned(), passed.map_err(|error| error.to_string()))
}

/// Why the environment is unhealthy after a run, if it is.
pub(super) fn unhealthy_after_run(check: Option<&HealthCheck>) -> Option<String> {
    let error = check?.pass_within(HEALTHY_AGAIN_WITHIN).err()?;
    Some(format!("after the run, {error}"))
}
