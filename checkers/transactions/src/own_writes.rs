//! Reads that miss an earlier write of their own transaction.
//!
//! Elle reports them as `internal`, together with reads that cannot be repeated, and so only from
//! read atomic on. Read committed allows the latter, but not the former.

use super::atom::Atom;
use super::explain::{self, name};
use super::finding::Finding;
use super::lattice::Anomaly;
use super::table::{KeyId, Mop, Table, TxnId};
use super::tally::{self, Tally};
use rustc_hash::FxHashSet;

/// The reads of registers and lists that miss a write of their own transaction.
pub(super) fn missed(table: &Table) -> Vec<Finding> {
    let mut tally = Tally::keeping(tally::KEPT_USUALLY);
    // By key: the last transaction that wrote it, and what that transaction must read.
    let mut written: Vec<(Option<TxnId>, Vec<Atom>)> = vec![(None, Vec::new()); table.key_count()];
    for (id, _) in table.txns().filter(|(_, txn)| txn.is_ok()) {
        for mop in table.mops(id) {
            let key = mop.key();
            let (writer, own) = &mut written[key.index()];
            let missed = match *mop {
                Mop::Write(_, value) | Mop::Append(_, value) => {
                    if writer.replace(id) != Some(id) || matches!(mop, Mop::Write(..)) {
                        own.clear();
                    }
                    own.push(value);
                    None
                }
                Mop::Read(_, value) if *writer == Some(id) => first_absent(own, &[value]),
                Mop::List(_, list) if *writer == Some(id) => {
                    first_absent(own, table.elements(key, list))
                }
                _ => None,
            };
            if let Some(value) = missed {
                tally.add(table, Anomaly::Internal, Some(key), &[id], || {
                    let (txn, key) = (name(table, id), explain::key(table, key));
                    format!("{txn} read key {key} without its own write of {}", table.text(value))
                });
                break;
            }
        }
    }
    tally.finish()
}

fn first_absent(own: &[Atom], read: &[Atom]) -> Option<Atom> {
    if read.ends_with(own) {
        return None;
    }
    let read: FxHashSet<Atom> = read.iter().copied().collect();
    own.iter().copied().find(|value| !read.contains(value))
}

/// Of the findings on a history with predicates, those about a read that misses an own write.
pub(super) fn among(table: &Table, findings: &[Finding]) -> Vec<Finding> {
    let writes_first = |txn: TxnId, key: KeyId| {
        matches!(table.mops(txn).iter().find(|mop| mop.key() == key), Some(Mop::Write(..)))
    };
    let misses = |finding: &&Finding| match (finding.anomaly, finding.key, finding.txns.first()) {
        (Anomaly::Internal, Some(key), Some(txn)) => writes_first(*txn, key),
        _ => false,
    };
    findings.iter().filter(misses).cloned().collect()
}
