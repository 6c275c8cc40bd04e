//! The settings that can differ between the nodes of one run, such as their versions.

use crate::links::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The values that steps have given to one node, by name. They apply to all its later starts.
pub type NodeSettings = BTreeMap<String, String>;

/// The environment variable that passes them to a starting node, as JSON.
pub const SETTINGS_VARIABLE: &str = "TRIBUNAL_NODE_SETTINGS";

/// Present if the node starts as its role's `upgrade` says. No name of a user has a space.
pub const UPGRADED: &str = "is upgraded";

/// Present if the node starts as `[membership]` says.
pub const REJOINED: &str = "has rejoined";

/// The nodes that are not members, if those differ from the first ones.
pub const OUTSIDERS: &str = "not members";

pub fn encode_nodes(nodes: &[NodeId]) -> String {
    serde_json::json!(nodes).to_string()
}

pub fn decode_nodes(value: &str) -> Vec<NodeId> {
    serde_json::from_str(value).unwrap_or_default()
}

/// The value of [`SETTINGS_VARIABLE`], if a node needs it.
pub fn settings_variable(settings: &NodeSettings) -> Option<String> {
    (!settings.is_empty()).then(|| serde_json::json!(settings).to_string())
}

/// When a node may return to the previous version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rollback {
    #[default]
    Never,
    /// While another node still has that version.
    WhileMixed,
    Always,
}

/// A setting that a step can change on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PerNodeSetting {
    pub name: String,
    pub values: Vec<String>,
    /// The position of the value with which all nodes begin.
    pub initial: usize,
    /// Present if the values are a path of versions, which nodes take in order.
    pub path: Option<Rollback>,
    /// The nodes whose start depends on it.
    pub nodes: Vec<NodeId>,
}
