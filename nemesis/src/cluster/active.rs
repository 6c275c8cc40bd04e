//! The contract between the cluster and a fault of any kind.

use super::{Cluster, Observation};
use crate::ledger::LedgerError;
use serde_json::Value;
use targets_core::environment::FaultFacts;
use targets_core::environment::{MemberChange, Reason};
use targets_core::links::NodeId;

/// A fault from its request until it is healed. `cluster[id]` is its entry in the list.
pub(crate) trait ActiveFault: Send {
    /// Announces the fault with `seen`, writes its undo to the ledger, and begins it.
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip>;

    /// Follows its effect. It is called in every poll while the entry has a [`Turn`].
    fn observe(&mut self, _cluster: &mut Cluster, _id: u32) -> Result<(), Skip> {
        Ok(())
    }

    /// Undoes what only it knows of; the cluster then restores its links, machines and nodes. It is
    /// called again while its observation is unconfirmed, and by the final heal.
    fn undo(&mut self, _cluster: &mut Cluster, _id: u32) -> Result<Option<Observation>, Skip> {
        Ok(None)
    }

    /// Follows an undo that the system has to agree to, in every poll.
    fn observe_undo(&mut self, _cluster: &mut Cluster, _id: u32) -> Remains {
        Remains::default()
    }

    /// What it has done, for its last report.
    fn conclude(&mut self, _cluster: &mut Cluster, _id: u32) -> Option<String> {
        None
    }

    /// Takes the system's answer to a change of members, and says whether it had asked for it.
    fn hear_answer(&mut self, _cluster: &mut Cluster, _id: u32, _answer: &Answer) -> bool {
        false
    }

    /// When it needs a poll although no node has news.
    fn wake_ms(&self, _cluster: &Cluster, _id: u32) -> Option<u64> {
        None
    }
}

pub(crate) type Answer = (MemberChange, Result<(), String>);

/// What a fault does beside its layers and its nodes, as far as others have to allow for it.
#[derive(PartialEq)]
pub(crate) enum Effect {
    /// These nodes cannot take part while it holds.
    KeepsAway(Vec<NodeId>),
    /// The hosts of its nodes have no power.
    PowerOff,
    /// The node has lost its data, and may refuse to start.
    Wiped(NodeId),
    /// The node's disk misbehaves while the fault holds.
    FaultyDisk(NodeId),
    /// A file operation of the node has failed, so its exit belongs to the fault.
    FailedOperation(NodeId),
    ShuttingDown(NodeId),
    /// The node's first start as a new member, which need not survive a crash.
    Joining(NodeId),
    /// The system may have to let nodes vote again, which has a deadline of its own.
    FewerVoters,
    /// It has set clocks later than planned.
    LateClocks,
    /// It has hit a random node because no leader was known.
    MissedLeader,
    /// The environment intercepts connections or threads under its id.
    Interception,
    /// Whatever a user's command does.
    Command,
    /// A user's commands change the members.
    Removal,
    /// A command works on the files of this stopped node, which must not start meanwhile.
    OfflineCommand(NodeId),
    /// Its command has failed, and is repeated.
    Retrying {
        since_ms: u64,
    },
    Procedure,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Stage {
    /// It waits for a leader to be known, or for others to leave room for it.
    Waiting,
    /// It must not be interrupted, so it watches its own window until it holds or has finished.
    SelfPaced,
    /// It is undone when its window ends.
    #[default]
    Holding,
    Undoing,
    /// It could not be undone.
    Failed,
}

/// When a fault is observed within a poll.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Turn {
    Revival,
    Script,
    Shutdown,
    /// For any fault that needs no particular place.
    Regular,
    Command,
    Removal,
    Aim,
}

impl Turn {
    /// Faults with these turns get a poll every few milliseconds.
    pub(super) const POLLED: [Self; 4] =
        [Self::Shutdown, Self::Regular, Self::Command, Self::Removal];
}

/// Who has asked for a fault.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The plan, whose faults may take other nodes or be left out.
    Plan,
    /// A step that was drawn for `--faults`.
    DrawnStep,
    /// A step that has to happen as it is written.
    #[default]
    Step,
    /// The fault with this id.
    PartOf(u32),
    /// The procedure with this id, which alone may heal it.
    Procedure(u32),
}

/// How far the system is from having undone a fault.
#[derive(Default)]
pub(crate) struct Remains {
    /// What is left, in words. It hinders no client.
    pub(crate) left: Vec<String>,
    pub(crate) reason: Option<String>,
}

/// Why a fault is not applied.
pub(crate) struct Skip {
    pub(crate) text: String,
    pub(crate) seen: Value,
}

impl Skip {
    pub(crate) fn new(reason: Reason, text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            seen: FaultFacts { reason: Some(reason), ..FaultFacts::default() }.to_evidence(),
        }
    }

    /// For a fault that the cluster has nothing for. Unlike other skips, this does not make a run
    /// vacuous in which another fault was observed.
    pub(crate) fn left_out(reason: Reason, text: impl Into<String>) -> Self {
        Self { text: text.into(), seen: FaultFacts::omission(reason).to_evidence() }
    }

    pub(crate) fn without_reason(text: impl Into<String>) -> Self {
        Self { text: text.into(), seen: Value::Null }
    }
}

impl From<LedgerError> for Skip {
    fn from(error: LedgerError) -> Self {
        Self::new(Reason::NotInjected, format!("not tried: {error}"))
    }
}
