//! Which nodes are slowed down. A throttle uses the same signals as a pause and a change of
//! clocks, so it is lifted for those, and does not apply to a node that is paused.

use super::RealCluster;
use super::throttle::Throttle;
use std::time::Duration;
use targets_core::environment::EnvironmentError;
use targets_core::links::NodeId;

/// How fast one node may run.
#[derive(Debug, Default)]
pub(super) struct Pace {
    /// For how long it is stopped at a time. Zero lets it run freely.
    stop: Duration,
    is_running: bool,
    pub(super) throttle: Option<Throttle>,
}

impl RealCluster {
    pub(super) fn slow_down(
        &mut self,
        node: NodeId,
        stop: Duration,
    ) -> Result<(), EnvironmentError> {
        if let Err(reason) = self.capabilities.pace.clone() {
            return Err(EnvironmentError::Unsupported { what: "slowing a node down", reason });
        }
        self.paces.entry(node).or_default().stop = stop;
        self.restart_throttle(node)?;
        match self.paces.get(&node).and_then(|it| it.throttle.as_ref()) {
            Some(throttle) if !throttle.takes_effect() => Err(failure(node, "it does not stop")),
            _ => Ok(()),
        }
    }

    /// To be called before a node is paused or killed, and after it has started or resumed.
    pub(super) fn set_running(&mut self, node: NodeId, is_running: bool) {
        self.paces.entry(node).or_default().is_running = is_running;
        // It fails for a node that has just died, which is reported as such.
        let _ = self.restart_throttle(node);
    }

    pub(super) fn without_throttle<T>(
        &mut self,
        node: NodeId,
        act: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let was_running = self.paces.get(&node).is_some_and(|it| it.is_running);
        self.set_running(node, false);
        let result = act(self);
        self.set_running(node, was_running);
        result
    }

    fn restart_throttle(&mut self, node: NodeId) -> Result<(), EnvironmentError> {
        let pid = self.node(node)?.local_process();
        let pace = self.paces.entry(node).or_default();
        pace.throttle = None;
        if let Some(pid) = pid.filter(|_| pace.is_running && !pace.stop.is_zero()) {
            self.code.detach(node);
            let throttle = Throttle::start(pid, pace.stop);
            pace.throttle = Some(throttle.map_err(|error| failure(node, &error.to_string()))?);
        }
        Ok(())
    }
}

fn failure(node: NodeId, reason: &str) -> EnvironmentError {
    EnvironmentError::Failed { what: format!("slowing {node} down"), reason: reason.to_owned() }
}
