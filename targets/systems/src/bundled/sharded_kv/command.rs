//! What the logs of the groups hold, and what they answer.

use crate::bundled::raft::Logged;
use crate::machine::{StateMachine as _, Store};
use serde::{Deserialize, Serialize};
use targets_core::interfaces::kv::KvResponse;
use targets_core::interfaces::txn::Micro;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;

/// Where a slot is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slot {
    /// The group that has it.
    pub group: u8,
    /// How often it has moved: of two answers, the one with more moves is newer.
    pub moves: u64,
}

/// Names a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TxnId {
    /// Its coordinator.
    pub node: NodeId,
    /// The coordinator's number for it.
    pub number: u64,
}

/// What a group is asked for. All but the first may be asked again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// A client's request about keys of this group alone.
    Run(Request),
    /// Lock the keys of these steps, and say what they read.
    Prepare {
        /// The transaction.
        txn: TxnId,
        /// The group that knows what becomes of it.
        anchor: u8,
        /// The steps.
        steps: Vec<Micro>,
    },
    /// To the anchor: this is to become of a transaction, unless something was decided before.
    Decide {
        /// The transaction.
        txn: TxnId,
        /// Whether it is committed.
        commit: bool,
    },
    /// Do what was prepared or forget it, and let the keys go.
    Finish {
        /// The transaction.
        txn: TxnId,
        /// Whether it is committed.
        commit: bool,
    },
    /// To the anchor: nobody will ask for a transaction any more.
    Forget(TxnId),
    /// Serve these slots no more: another group gets them.
    Give {
        /// The slots.
        slots: Vec<u8>,
        /// The group.
        to: u8,
        /// What they hold, if that is not to be looked up now. That is a mistake.
        copied: Option<Store>,
    },
    /// Serve these slots from now on.
    Take {
        /// The slots, with the number of this move.
        slots: Vec<(u8, u64)>,
        /// What they hold.
        data: Store,
    },
    /// The other group has these slots: what was kept of them may go.
    Given {
        /// The slots, with the number of the move.
        slots: Vec<(u8, u64)>,
        /// Whether the slots come back instead. That is a mistake.
        back: bool,
    },
}

impl Logged for Command {
    fn bytes_max(&self) -> usize {
        match self {
            Self::Run(request) => 1 + request.bytes_max(),
            Self::Prepare { steps, .. } => 40 + 21 * steps.len(),
            Self::Give { copied: Some(data), .. } | Self::Take { data, .. } => {
                40 + 11 * super::SLOTS + 21 * data.size()
            }
            Self::Give { .. } | Self::Given { .. } => 40 + 11 * super::SLOTS,
            Self::Decide { .. } | Self::Finish { .. } | Self::Forget(_) => 24,
        }
    }
}

/// What a group answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// In the words of the interfaces.
    Reply(Reply),
    /// Nothing was done: a slot is elsewhere.
    Moved(u8, Slot),
    /// What was decided of a transaction.
    Decided(bool),
}

impl From<KvResponse> for Outcome {
    fn from(response: KvResponse) -> Self {
        Self::Reply(response.into())
    }
}
