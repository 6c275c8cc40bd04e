//! The kubelet's probes: how long they take to fail, and whether one has ended a container.

use super::kubectl::Kubectl;
use super::pod::{Pod, text};
use serde_json::Value;
use std::time::Duration;

/// The probes whose failure restarts a container.
const RESTARTING: [&str; 2] = ["livenessProbe", "startupProbe"];

/// The longest time from the first failure of a probe until the container is killed.
pub(super) fn seconds_until_kill(pod: &Pod, container: &str) -> u64 {
    let grace = |of: &Value| of["terminationGracePeriodSeconds"].as_u64();
    let until_killed = |probe: &Value| {
        let (failures, period, timeout) = timing(probe)?;
        let grace = grace(probe).or(grace(&pod.0["spec"])).unwrap_or(30);
        Some(failures.saturating_mul(period.max(timeout)).saturating_add(grace))
    };
    let probes = RESTARTING.iter().map(|probe| &pod.container(container)[probe]);
    probes.filter_map(until_killed).max().unwrap_or(0)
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
    use super::{Duration, Pod, may_fail_within, seconds_until_kill};

    fn pod() -> Pod {
        Pod(serde_json::json!({ "spec": {
            "terminationGracePeriodSeconds": 4,
            "containers": [{ "name": "db", "livenessProbe": { "periodSeconds": 2 } }],
        } }))
    }

    #[test]
    fn a_kill_follows_all_failures_and_the_grace_period() {
        assert_eq!(seconds_until_kill(&pod(), "db"), 10);
    }

    #[test]
    fn a_short_pause_fails_no_probe() {
        assert!(!may_fail_within(&pod(), Duration::from_secs(4)));
        assert!(may_fail_within(&pod(), Duration::from_secs(5)));
    }
}
