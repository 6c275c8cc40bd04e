//! The kubelet's probes: how long they take to fail, and whether a fault may have failed one.

use super::kubectl::Kubectl;
use super::pod::{Pod, text};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use targets_core::links::NodeId;

/// The probes whose failure restarts a container.
const RESTARTING: [&str; 2] = ["livenessProbe", "startupProbe"];

/// For the system to recover from a fault, and for the pod's status to arrive.
const RECOVERY: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FaultKind {
    Links,
    /// From a kill, stop, deletion or pause until the node serves again.
    Process(NodeId),
    Clock(NodeId),
    Command(NodeId),
}

/// When faults were last in effect. Those of all nodes count, since a probe may need a quorum.
#[derive(Debug, Default)]
pub(super) struct FaultActivity {
    active: BTreeSet<FaultKind>,
    last_end: Option<Instant>,
}

impl FaultActivity {
    pub(super) fn set(&mut self, kind: FaultKind, is_active: bool, now: Instant) {
        if is_active {
            self.active.insert(kind);
        } else if self.active.remove(&kind) {
            self.last_end = Some(now);
        }
    }

    /// Whether a fault was recent enough to explain that a probe has just ended this container.
    pub(super) fn explains_restart(&self, pod: &Pod, container: &str, now: Instant) -> bool {
        let grace = |of: &Value| of["terminationGracePeriodSeconds"].as_u64();
        let until_killed = |probe: &Value| {
            let (failures, period, timeout) = timing(probe)?;
            let grace = grace(probe).or(grace(&pod.0["spec"])).unwrap_or(30);
            Some(failures.saturating_mul(period.max(timeout)).saturating_add(grace))
        };
        let probes = RESTARTING.iter().map(|probe| &pod.container(container)[probe]);
        let window = Duration::from_secs(probes.filter_map(until_killed).max().unwrap_or(0));
        !self.active.is_empty()
            || self.last_end.is_some_and(|end| now - end <= window.saturating_add(RECOVERY))
    }
}

/// The failure threshold, and the period and timeout in seconds, with the API's defaults.
fn timing(probe: &Value) -> Option<(u64, u64, u64)> {
    let get = |field: &str, default| probe[field].as_u64().unwrap_or(default);
    probe
        .is_object()
        .then(|| (get("failureThreshold", 3), get("periodSeconds", 10), get("timeoutSeconds", 1)))
}

/// Whether a pause of this length can have failed any probe of the pod.
pub(super) fn may_fail_within(pod: &Pod, pause: Duration) -> bool {
    let probes = pod.containers().flat_map(|it| [&it["readinessProbe"], &it["livenessProbe"]]);
    probes.filter_map(timing).any(|(failures, period, timeout)| {
        failures.saturating_sub(1).saturating_mul(period).saturating_add(timeout) <= pause.as_secs()
    })
}

/// Whether the kubelet has ended the last start of this container because of its own probe.
pub(super) fn has_killed(kubectl: &Kubectl, pod: &Pod, container: &str) -> bool {
    let Some(ended) = pod.termination(container) else { return false };
    let filter = format!("--field-selector=involvedObject.uid={},reason=Killing", pod.uid());
    let is_cause = |event: &Value| {
        let message = text(&event["message"]).to_lowercase();
        message.contains(&format!("container {container} failed"))
            && message.contains("probe")
            && text(&event["lastTimestamp"]) >= text(&ended["startedAt"])
    };
    RESTARTING.iter().any(|probe| pod.container(container)[probe].is_object())
        && kubectl.list(&["events", &filter]).is_ok_and(|it| it.iter().any(is_cause))
}

#[cfg(test)]
mod tests {
    use super::{FaultActivity, FaultKind, Pod, may_fail_within};
    use std::time::{Duration, Instant};

    fn pod() -> Pod {
        Pod(serde_json::json!({ "spec": {
            "terminationGracePeriodSeconds": 4,
            "containers": [{ "name": "db", "livenessProbe": { "periodSeconds": 2 } }],
        } }))
    }

    #[test]
    fn only_a_recent_fault_explains_a_restart() {
        let (mut faults, start) = (FaultActivity::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        faults.set(FaultKind::Links, false, at(0));
        assert!(!faults.explains_restart(&pod(), "db", at(1)));
        faults.set(FaultKind::Links, true, at(1));
        assert!(faults.explains_restart(&pod(), "db", at(99)));
        faults.set(FaultKind::Links, false, at(100));
        assert!(faults.explains_restart(&pod(), "db", at(125)));
        assert!(!faults.explains_restart(&pod(), "db", at(126)));
    }

    #[test]
    fn a_short_pause_fails_no_probe() {
        assert!(!may_fail_within(&pod(), Duration::from_secs(4)));
        assert!(may_fail_within(&pod(), Duration::from_secs(5)));
    }
}
