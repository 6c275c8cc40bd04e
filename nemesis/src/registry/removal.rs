//! The membership change of a user's system.

use super::{FaultType, Feature, Mechanism};
use crate::fault::Need;

pub(super) const REMOVE_MEMBER: FaultType = FaultType {
    needs: &[Need::Process],
    feature: Some(Feature::Membership),
    // The others must be a majority even if the node exits before its removal is complete.
    min_nodes: 3,
    includes: &["kill-one"],
    is_script: true,
    observed_by: "the success of `leave`, and the exit of the process",
    undone_by: "`join` succeeds, and the node starts and reports that it is ready",
    ..FaultType::with_mechanism(
        "remove-member",
        "Removes a node from the cluster, empties its data and adds it again.",
        Mechanism::Removal,
    )
};
