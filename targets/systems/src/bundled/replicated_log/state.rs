//! What the committed commands of a partition have come to: the same on every copy.

use super::Bug;
use super::command::{Applied, Command, Number};
use super::coordinator::Coordinator;
use super::records::Records;
use crate::machine::Store;

/// The state of a partition.
#[derive(Clone, Debug)]
pub(super) struct State {
    /// Plain logs and queues.
    pub(super) store: Store,
    /// It stays empty in all partitions but one.
    pub(super) coordinator: Coordinator,
    records: Records,
    partitions: Number,
    bug: Option<Bug>,
}

impl State {
    pub(super) fn new(partitions: Number, bug: Option<Bug>) -> Self {
        let coordinator = Coordinator::new(partitions);
        Self { store: Store::default(), coordinator, records: Records::default(), partitions, bug }
    }

    /// Goes back to the state before the first command.
    pub(super) fn clear(&mut self) {
        *self = Self::new(self.partitions, self.bug);
    }

    /// Does a command of the batch at this index.
    pub(super) fn apply(&mut self, index: u64, command: &Command) -> Applied {
        let Self { store, coordinator, records, bug, .. } = self;
        match command {
            Command::Client(request) => return Applied::Client(store.apply(request)),
            Command::Begin { txn, partitions, member } => {
                coordinator.begin(index, *txn, partitions.clone());
                return Applied::Begun(member.map(|id| coordinator.assignment(index, id)));
            }
            Command::Commit(txn, consumed) => {
                return coordinator.commit(*txn, consumed.as_ref(), *bug);
            }
            Command::Send(txn, key, value) => return records.send(*txn, *key, *value, *bug),
            Command::Consume(from) => return records.consume(*from, *bug),
            Command::Read { key, until } => return records.read(*key, *until, *bug),
            Command::Abort(txn) => _ = coordinator.decide(*txn, false),
            Command::Forget(txn) => coordinator.forget(*txn),
            Command::Expel(member) => coordinator.expel(*member),
            Command::Marker { txn, commits } => records.mark(*txn, *commits, *bug),
        }
        Applied::Done
    }
}
