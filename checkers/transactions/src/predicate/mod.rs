//! Closed predicates: inserts, deletes, and reads of everything that matches.
//!
//! ```text
//!   rp ["=",2] -> {x: 2}       x was 2; and of every other key a version that does not match
//!
//!   key y, versions 1 and 2:   2 would have been there, so that the read saw 1   (wrp from its
//!                              writer; rwp to whoever wrote 2)
//! ```
//!
//! The universe is closed: what there is at first is said (`init`), and every later version is
//! written by a transaction of the history. So what a predicate does *not* return says which
//! version it saw, if only one version does not match (Elle's closed-predicate; the version sets
//! are Adya's, 1999). A `count` says it only if it counts all that could match, or none.
//!
//! Beyond Elle: a key that is written more than once has no known order, only a first version, and
//! nothing more is assumed; values that nobody wrote, that only failed transactions wrote or that
//! were overwritten before they committed, are anomalies; a transaction must see its own writes;
//! what is returned must match.

mod exact;
mod reads;
mod reasons;
mod replay;
mod universe;

#[cfg(test)]
mod tests;

pub use super::table::Closed;
pub(super) use exact::Exact;
pub(super) use replay::replay;

use super::atom::Atom;
use super::finding::Inferred;
use super::graph::{Dep, Edges};
use super::register::each_before_each;
use super::table::{KeyId, Mop, Table, TxnId};
use super::tally::{self, Tally};
use reads::Reads;
use rustc_hash::FxHashMap;
use universe::Universe;

/// So many pairs of a predicate read and a key are looked at: some seconds at most.
const PAIRS_MAX: u64 = 20_000_000;

/// The versions of a history, for whoever asks why an edge is there.
#[derive(Debug)]
pub struct Predicates<'a> {
    table: &'a Table,
    universe: Universe,
}

/// Infers the dependencies, and finds what is wrong without a cycle.
pub fn infer(table: &Table) -> (Inferred, Predicates<'_>) {
    let universe = Universe::of(table);
    let mut edges = Edges::new(table.len());
    for key in universe.keys() {
        for (_, writer) in &key.changes {
            if let Some(init) = key.init {
                edges.add(init.0, writer.0, Dep::Ww);
            }
        }
    }
    let mut tally = Tally::keeping(tally::KEPT_USUALLY);
    let mut reads = Reads::new(table, &universe, &mut edges, &mut tally);
    reads.items();
    reads.predicates();
    let Reads { of_first, unclear, unjudged, skipped, .. } = reads;
    for (key, mut readers) in of_first {
        let mut writers: Vec<_> =
            universe.key(key).changes.iter().map(|(_, writer)| *writer).collect();
        writers.sort();
        readers.sort();
        readers.dedup();
        each_before_each(&readers, &writers, Dep::Rw, &mut edges);
    }
    let gaps = gaps(&universe, unclear, skipped);
    let inferred = Inferred { edges, findings: tally.finish(), gaps, unjudged };
    (inferred, Predicates { table, universe })
}

fn gaps(universe: &Universe, unclear: u64, skipped: u64) -> Vec<String> {
    let unordered = universe.keys().filter(|key| key.changes.len() > 1).count();
    let counted = [
        (unordered as u64, "keys were written more than once, in an unknown order"),
        (unclear, "cases in which a read may have seen one of several versions"),
        (skipped, "predicate reads were not checked, because there are too many keys"),
    ];
    let counted = counted.into_iter().filter(|(count, _)| *count > 0);
    counted.map(|(count, what)| format!("{count} {what}")).collect()
}

/// The writes of a transaction before a micro-operation, the last one of each key.
fn own_writes(table: &Table, txn: TxnId, before: usize) -> FxHashMap<KeyId, Atom> {
    let mops = &table.mops(txn)[..before];
    let writes = mops.iter().filter_map(|mop| match *mop {
        Mop::Write(key, value) => Some((key, value)),
        _ => None,
    });
    writes.collect()
}
