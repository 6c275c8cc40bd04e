//! One fault of a run, from its request to its end.
//!
//! ```text
//!   asked ----> installed | indeterminate ----> [heal-failed] ----> healed
//!          \--> skipped
//!   began       applied                         undos               ended
//! ```

use super::{Exit, Moment};
use crate::history::fault_action::FaultAction;
use crate::history::format_1::fault_text;
use crate::reason::Reason;
use serde::Deserialize;
use serde_json::Value;

/// Whether a fault took effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Effect {
    /// It was requested, and has no result.
    #[default]
    Unanswered,
    Installed,
    Skipped,
    Indeterminate,
}

impl Effect {
    pub fn word(self) -> &'static str {
        match self {
            Self::Unanswered => "no result",
            Self::Installed => "observed",
            Self::Skipped => "skipped",
            Self::Indeterminate => "not observed",
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct FaultSpan {
    pub id: u32,
    pub name: String,
    pub began: Moment,
    /// A step that cannot be started is skipped without a request.
    pub is_requested: bool,
    pub request: Request,
    /// With the targets that it has found. Releases before 0.2.0 recorded none.
    pub action: Option<FaultAction>,
    pub applied: Option<Moment>,
    pub effect: Effect,
    /// Why it had no effect.
    pub reason: Option<Reason>,
    /// Whether it was skipped because the cluster had nothing for it, such as a leader.
    pub is_left_out: bool,
    /// Whether it hit a random node, because no leader was known.
    pub has_missed_leader: bool,
    /// Whether its confirmation was withdrawn later.
    pub is_refuted: bool,
    /// The nodes that it was seen to kill, and to pause.
    pub killed: Vec<String>,
    pub paused: Vec<String>,
    /// How each killed node ended. It may have exited by itself just before.
    pub exits: Vec<(String, Exit)>,
    /// The packets of the system on its links: all of them, and those between nodes.
    pub packets: Option<u64>,
    pub packets_between_nodes: Option<u64>,
    /// Its result in words, the observation that contradicts it, and all evidence, for display.
    pub result: String,
    pub contradiction: Option<String>,
    pub evidence: Value,
    pub undos: Vec<Undo>,
    /// When it was healed or skipped.
    pub ended: Option<Moment>,
}

impl FaultSpan {
    /// What it did to these nodes, for display. Without a record, its texts have to say that.
    pub fn described_action(&self, nodes: &[String]) -> FaultAction {
        let described = || fault_text::action(&self.request.text, &self.result, nodes);
        self.action.clone().unwrap_or_else(described)
    }

    /// See [`FaultAction::is_gradual`].
    pub fn is_gradual(&self) -> bool {
        let described = || fault_text::is_gradual(&self.name, &self.request.text, &self.result);
        self.action.as_ref().map_or_else(described, |action| action.is_gradual)
    }

    /// See [`FaultAction::sides`].
    pub fn sides(&self) -> Option<[Vec<String>; 2]> {
        let described = || fault_text::sides(&self.request.text);
        self.action.as_ref().map_or_else(described, |action| action.sides.clone())
    }

    /// The last attempt to undo it, if that has failed.
    pub fn failed_undo(&self) -> Option<&Undo> {
        self.undos.last().filter(|undo| !undo.is_healed)
    }

    pub fn heal(&self) -> Option<&Undo> {
        self.undos.last().filter(|undo| undo.is_healed)
    }
}

/// What was asked of a fault.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Request {
    #[serde(skip)]
    pub text: String,
    #[serde(rename = "fault_action")]
    pub action: Option<FaultAction>,
    /// The step of a random schedule that it belongs to.
    pub schedule: Option<String>,
    /// The planned fault whose place it takes.
    pub replaces: Option<u32>,
    /// The fault whose step injects it too.
    pub part_of: Option<u32>,
    /// The step of a scenario that injects it again.
    pub step: Option<String>,
    pub window_ms: Option<[u64; 2]>,
    pub length_ms: Option<u64>,
    pub delay_ms: Option<u64>,
    /// A `Fault` and a `FiredTrigger`, whose crate depends on this one.
    pub does: Value,
    pub trigger: Value,
}

/// One attempt to undo a fault.
#[derive(Clone, Debug)]
pub struct Undo {
    pub at: Moment,
    pub is_healed: bool,
    pub text: String,
    /// The nodes that did not become ready again.
    pub not_serving: Vec<String>,
    /// Whether what is left can keep the system from serving.
    pub hinders: bool,
    pub keeps_crashing: bool,
    pub has_restart_command_failed: bool,
    /// How long the fault lasted until its undo began.
    pub held_ms: Option<u64>,
    /// How late it ended, and whether an earlier step caused that.
    pub late_ms: Option<u64>,
    pub has_waited_for_earlier_step: bool,
    /// When the fault hit a connection or a thread, and how.
    pub hits: Vec<(u64, String)>,
    pub slowed_functions: Vec<String>,
    /// What `slow-code` has found: the number of a node, a kind of thread, and its function.
    pub frequent_functions: Option<Vec<(u8, String, String)>>,
}
