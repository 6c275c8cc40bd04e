//! What a fault does, as data. The nemesis records it in the evidence of a fault's notes, so that
//! reports need not interpret their text.

use serde::{Deserialize, Serialize};
use std::ops::Not;

/// The kinds of faults that a reader distinguishes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum FaultKind {
    /// Links between nodes are cut.
    Partition,
    /// Packets are delayed, lost or changed.
    Network,
    /// Processes are killed.
    Crash,
    /// Processes are paused.
    Pause,
    /// Nodes lose their unsynced writes.
    Power,
    /// Disks fail, or files are damaged.
    Disk,
    /// Clocks are skewed.
    Clock,
    /// Anything else.
    #[default]
    #[serde(other)]
    Other,
}

/// Part of the `asked` note. The next note repeats it if the target was only found then.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct FaultAction {
    /// Its kind.
    pub kind: FaultKind,
    /// Its description, if that differs from the text of the `asked` note.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// Its targets.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// The two sides of a complete partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sides: Option<[Vec<String>; 2]>,
    /// The directed links that any other partition cuts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub cuts: Vec<[String; 2]>,
    /// Whether its targets are down once it is installed, although it reports no process states.
    #[serde(skip_serializing_if = "Not::not")]
    pub stops_nodes: bool,
    /// Whether it acts long before its result is recorded, as a command or a graceful stop does.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_gradual: bool,
    /// Whether it changes nodes or links in steps that the history does not record.
    #[serde(skip_serializing_if = "Not::not")]
    pub has_unrecorded_steps: bool,
    /// What its target starts with afterwards.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub setting: Option<SettingChange>,
}

/// A lasting change of a node's version or of another setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingChange {
    pub name: String,
    pub from: String,
    pub to: String,
    /// All nodes that have this setting.
    pub used_by: Vec<String>,
}

impl FaultAction {
    /// Its key in a note's evidence.
    pub const KEY: &str = "fault_action";
}
