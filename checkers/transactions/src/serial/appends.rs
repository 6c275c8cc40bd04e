//! Lists as versions: what a transaction read of a list is what the last of those left behind whose
//! elements it saw.
//!
//! ```text
//!   T4 read [1 2 5]     1 by T1, 2 by T3, 5 by T2:   T4 read from T2, and T1, T3, T2 came in turn
//!   T7 appended 6       nobody read it:              T7 came after T2
//! ```
//!
//! So lists say themselves in which order they were written, but for what nobody read.

use crate::atom::Atom;
use crate::facts::{Facts, Seen};
use crate::table::{KeyId, Mop, Stored, Table};
use rustc_hash::{FxHashMap, FxHashSet};

/// Who read from whom, and who came before whom: transactions by their rows.
pub(super) struct Appends<'a> {
    pub(super) facts: Facts<'a>,
    pub(super) known: Vec<(u32, u32)>,
}

impl<'a> Appends<'a> {
    /// Nothing if reads contradict each other, or nobody knows who appended what was read.
    pub(super) fn new(table: &'a Table) -> Option<Self> {
        let mut writers: FxHashMap<(KeyId, Atom), u32> = FxHashMap::default();
        for (id, _) in table.txns().filter(|(_, txn)| txn.is_possible()) {
            for mop in table.mops(id) {
                if let Mop::Append(key, element) = *mop
                    && writers.insert((key, element), id.0).is_some()
                {
                    return None;
                }
            }
        }
        // Whose element of a key was read, and who happened for that reason alone.
        let mut read: FxHashSet<(KeyId, u32)> = FxHashSet::default();
        let mut happened: FxHashSet<u32> = FxHashSet::default();
        let (mut known, mut last) = (Vec::new(), vec![None; table.key_count()]);
        for key in (0..).map(KeyId).take(table.key_count()) {
            for element in table.spine(key) {
                let writer = *writers.get(&(key, *element))?;
                read.insert((key, writer));
                happened.insert(writer);
                let before: Option<u32> = last[key.index()].replace(writer);
                known.extend(before.filter(|before| *before != writer).map(|one| (one, writer)));
            }
        }
        for (id, _) in table.txns().filter(|(id, txn)| txn.is_ok() || happened.contains(&id.0)) {
            for mop in table.mops(id) {
                if let Mop::Append(key, _) = *mop
                    && let Some(last) = last[key.index()]
                    && !read.contains(&(key, id.0))
                {
                    known.push((last, id.0));
                }
            }
        }
        let mut is_odd = false;
        let initial = u32::try_from(table.len()).ok()?;
        let mut own: FxHashMap<KeyId, usize> = FxHashMap::default();
        let facts = Facts::gathered(table, |id, reads, writes| {
            own.clear();
            for mop in table.mops(id) {
                match *mop {
                    Mop::Append(key, _) => {
                        writes.push(key);
                        *own.entry(key).or_default() += 1;
                    }
                    Mop::List(key, list) if table.txn(id).is_ok() => {
                        let own = own.get(&key).copied().unwrap_or_default();
                        let length = match list.stored() {
                            Stored::Prefix(length) => length.checked_sub(own),
                            Stored::Odd(_) => None,
                        };
                        is_odd |= length.is_none();
                        let source = length.and_then(|length| length.checked_sub(1));
                        let source = source.map(|last| writers[&(key, table.spine(key)[last])]);
                        is_odd |= source == Some(id.0);
                        reads.push(Seen { key, source: source.unwrap_or(initial) });
                    }
                    _ => {}
                }
            }
        });
        (!is_odd).then_some(Self { facts, known })
    }
}

/// Whether the transactions are about lists.
pub(super) fn are_in(table: &Table) -> bool {
    let of_lists = |mop: &Mop| matches!(mop, Mop::Append(..) | Mop::List(..));
    table.txns().any(|(id, _)| table.mops(id).iter().any(of_lists))
}
