//! Faults that let a node shut down by itself.

use super::{FaultType, Feature, Hunted, Mechanism};
use crate::fault::Need;

const fn rolling(name: &'static str, feature: Feature, about: &'static str) -> FaultType {
    FaultType {
        needs: &[Need::Process],
        feature: Some(feature),
        observed_by: "the exit of the process",
        undone_by: "the node is started again and reports that it is ready",
        ..FaultType::with_mechanism(name, about, Mechanism::Shutdown { is_rolling: true })
    }
}

pub(super) const STOP: FaultType = FaultType {
    mechanism: Mechanism::Shutdown { is_rolling: false },
    hunted: Hunted::Never,
    ..rolling("stop", Feature::GracefulStop, "Shuts a node down gracefully and restarts it later.")
};

pub(super) const RESTART: FaultType = rolling(
    "restart",
    Feature::GracefulStop,
    "Shuts a node down gracefully and restarts it at once.",
);

pub(super) const UPGRADE: FaultType = rolling(
    "upgrade",
    Feature::Upgrade,
    "Restarts the nodes one at a time with the second version of their role.",
);

pub(super) const DELETE: FaultType = FaultType {
    needs: &[],
    hunted: Hunted::Never,
    undone_by: "its controller replaces the pod, which becomes ready",
    ..rolling("delete", Feature::Deletion, "Deletes a pod and waits for its replacement.")
};
