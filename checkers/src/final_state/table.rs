//! Lost writes of transactions that were read into a table, which has neither nodes nor phases.

use super::model::{Contents, DataModel, Effect, KeyWrites, Write, WriteOrder};
use checkers_transactions::atom::Atom;
use checkers_transactions::table::{KeyId, Mop, Table, TxnId};
use rustc_hash::FxHashMap;

/// How many acknowledged writes are missing from the last read of their key. Only reads count that
/// began after every acknowledged write of the history had completed.
pub fn count_lost_in_table(table: &Table) -> usize {
    let writes = |id: TxnId| table.mops(id).iter().any(|mop| effect(*mop).is_some());
    let acknowledged = table.txns().filter(|(id, txn)| txn.is_ok() && writes(*id));
    let Some(quiet_from) = acknowledged.filter_map(|(_, txn)| txn.complete_index()).max() else {
        return 0;
    };
    let mut keys: FxHashMap<KeyId, (Contents, KeyWrites)> = FxHashMap::default();
    let last = table.txns().filter(|(_, t)| t.is_ok() && t.invoke_index() > Some(quiet_from));
    for mop in last.flat_map(|(id, _)| table.mops(id)) {
        let found = match *mop {
            Mop::List(key, list) => {
                let elements = table.elements(key, list).iter().map(|atom| atom.id()).collect();
                Contents::elements(DataModel::Transactions, elements)
            }
            Mop::Read(_, Atom::NIL) => Contents::Empty,
            Mop::Read(_, value) => Contents::Value(value.id()),
            _ => continue,
        };
        keys.insert(mop.key(), (found, KeyWrites::default()));
    }
    if keys.is_empty() {
        return 0;
    }
    for (id, txn) in table.txns().filter(|(_, txn)| txn.is_possible()) {
        let invoke_index = txn.invoke_index().unwrap_or(0);
        let ok_index = txn.complete_index().filter(|_| txn.is_ok());
        for mop in table.mops(id) {
            if let Some(effect) = effect(*mop)
                && let Some((_, writes)) = keys.get_mut(&mop.key())
            {
                writes.all.push(Write { effect, invoke_index, ok_index, node: 0 });
            }
        }
    }
    let lost = |(found, writes): &(Contents, KeyWrites)| {
        writes.loss(DataModel::Transactions, WriteOrder::RealTime, found).count
    };
    keys.values().map(lost).sum()
}

fn effect(mop: Mop) -> Option<Effect> {
    match mop {
        Mop::Append(_, element) => Some(Effect::Insert(element.id())),
        Mop::Write(_, value) => Some(Effect::Set(value.id())),
        _ => None,
    }
}
