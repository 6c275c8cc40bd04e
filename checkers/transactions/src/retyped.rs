//! A garbage read that is a written number returned as text, or the reverse: a client's mistake.

use super::atom::Atom;
use super::explain::{self, name};
use super::table::{KeyId, Mop, Table, TxnId};
use checkers_core::history::Datum;
use checkers_core::provenance::{TEXT_IS_NO_NUMBER, of_other_type};
use rustc_hash::FxHashSet;

fn writes(table: &Table) -> impl Iterator<Item = (TxnId, KeyId, Atom)> {
    table.txns().flat_map(|(id, _)| {
        table.mops(id).iter().filter_map(move |mop| match *mop {
            Mop::Write(key, value) | Mop::Append(key, value) => Some((id, key, value)),
            _ => None,
        })
    })
}

/// Names the write that explains the first read of a value that nobody wrote, if one does.
pub(super) fn hint(table: &Table) -> Option<String> {
    let written: FxHashSet<_> = writes(table).map(|(_, key, value)| (key, value)).collect();
    let mut mops = table.txns().flat_map(|(id, _)| table.mops(id));
    let (key, value) = mops.find_map(|mop| {
        let read = match mop {
            Mop::Read(_, value) => std::slice::from_ref(value),
            Mop::List(key, list) => table.elements(*key, *list),
            _ => &[],
        };
        let is_garbage =
            |value: &&Atom| **value != Atom::NIL && !written.contains(&(mop.key(), **value));
        Some((mop.key(), *read.iter().find(is_garbage)?))
    })?;
    let twin = of_other_type(&Datum::from_json_text(&table.text(value)))?.to_string();
    let (writer, ..) =
        writes(table).find(|(_, other, value)| *other == key && table.text(*value) == twin)?;
    let (writer, key) = (name(table, writer), explain::key(table, key));
    Some(format!("{writer} wrote {twin} to key {key}, {TEXT_IS_NO_NUMBER}"))
}
