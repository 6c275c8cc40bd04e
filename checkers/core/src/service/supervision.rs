//! The nodes that rely on a supervisor, and what they depend on.

use super::Record;
use crate::history::model::FaultSpan;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Supervised {
    pub nodes: Vec<String>,
    /// For each, the nodes that it was seen to depend on. If none is known, any node may be one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub dependencies: BTreeMap<String, Vec<String>>,
}

impl Record for Supervised {
    const NAME: &str = "supervised";
}

impl Supervised {
    /// Whether a fault may involve this node or one that it depends on.
    pub(crate) fn may_hinder(&self, fault: &FaultSpan, node: &String) -> bool {
        let action = fault.request.action.as_ref();
        let local = action
            .filter(|it| it.sides.is_none() && it.cuts.is_empty() && !it.has_unrecorded_steps);
        local.zip(self.dependencies.get(node)).is_none_or(|(action, others)| {
            action.nodes.is_empty()
                || action.nodes.iter().any(|it| it == node || others.contains(it))
        })
    }
}
