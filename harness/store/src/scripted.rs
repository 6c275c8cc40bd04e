//! Operations that are written down: what a run's record keeps of them, and what a script plays.

use checkers_core::history::Datum;
use serde::{Deserialize, Serialize};
use targets_core::links::NodeId;
use workloads::generator::ThreadId;

/// Which part of a run an operation belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunPart {
    /// While faults come and go.
    Main,
    /// After the cluster has settled.
    FinalReads,
}

/// An operation that does not depend on what came before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScriptedOp {
    /// When, within a run.
    pub part: RunPart,
    /// When it is invoked: nanoseconds since that part began, or as soon as its thread is free.
    pub at_ns: u64,
    /// Who does it.
    pub thread: ThreadId,
    /// The node that is asked.
    pub node: NodeId,
    /// `read`, `write`, `cas`.
    pub f: String,
    /// The key.
    pub key: Option<i64>,
    /// The argument.
    pub value: serde_json::Value,
}

impl ScriptedOp {
    /// The argument.
    pub fn datum(&self) -> Datum {
        Datum::from_json(self.value.clone())
    }
}
