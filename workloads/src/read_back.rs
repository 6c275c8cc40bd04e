//! How the data of each interface is read back from one node, for the checks of the final state.

use checkers::final_state::{DataModel, Key};
use checkers_core::history::notes::Phase;
use checkers_core::history::{Datum, EventType, History, Op};
use std::collections::BTreeMap;
use targets_bundled::catalogue::Interface;
use targets_core::interfaces::txn::{self, Micro};

/// What an interface stores; nothing if it has no data to read back, or if its own checker
/// already reads every node and looks for losses.
pub const fn data_model(interface: Interface) -> Option<DataModel> {
    match interface {
        Interface::Kv => Some(DataModel::Register),
        Interface::Lock => Some(DataModel::GuardedRegister),
        Interface::Consensus => Some(DataModel::Decision),
        Interface::Txn => Some(DataModel::Transactions),
        Interface::Set | Interface::Broadcast => Some(DataModel::Set),
        Interface::Counter => Some(DataModel::Counter),
        Interface::Queue => Some(DataModel::Queue),
        Interface::Log => Some(DataModel::Log),
        Interface::Bank => Some(DataModel::Bank),
        Interface::Ids | Interface::Commit | Interface::Commands | Interface::Topic => None,
    }
}

/// Builds the operations that read keys back.
#[derive(Debug)]
pub struct ReadBack {
    model: DataModel,
    /// A workload may check only transactions that read whole groups, so its own are reused.
    groups: BTreeMap<i64, Op>,
}

impl ReadBack {
    /// The reads of a run that has recorded this history so far.
    pub fn new(model: DataModel, history: &History) -> Self {
        let mut groups = BTreeMap::new();
        let start = history.model().phase_start(Phase::Settle).map_or(0, |at| at.index);
        let events = history.events()[start..].iter().rev();
        let invocations = events.filter(|event| event.kind == EventType::Invoke);
        for event in invocations.take_while(|_| model == DataModel::Transactions) {
            let op = Op { f: "txn", key: None, value: history.datum(event.value) };
            let keys = Interface::Txn.keys(None, &op.value.to_json());
            if keys.len() > 1 {
                groups.extend(keys.into_iter().map(|key| (key, op.clone())));
            }
        }
        Self { model, groups }
    }

    /// The operation that reads a key; nothing if there is none that the workload would accept.
    pub fn read(&self, key: Key) -> Option<Op> {
        let (f, value) = match self.model {
            DataModel::Transactions if self.groups.is_empty() => {
                return Some(txn::op([Micro::Read(key?)]));
            }
            DataModel::Transactions => return self.groups.get(&key?).cloned(),
            DataModel::Decision => ("learn", Datum::Nil),
            DataModel::Log => ("poll", Datum::Int(0)),
            DataModel::Queue => ("dequeue", Datum::Nil),
            _ => ("read", Datum::Nil),
        };
        Some(Op { f, key, value })
    }
}

/// The read that continues one which returned only a part of a log.
pub fn continuation(op: &Op, result: &Datum) -> Option<Op> {
    let ("poll", Datum::Int(from)) = (op.f, &op.value) else { return None };
    let last = result.to_json().as_array()?.last()?.get(0)?.as_i64()?;
    // Offsets that do not grow would be followed for ever.
    let next = last.checked_add(1).filter(|next| next > from)?;
    Some(Op { value: Datum::Int(next), ..op.clone() })
}
