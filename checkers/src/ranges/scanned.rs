//! Turns scans into reads of single keys.
//!
//! A scan reads every key that its range ever had, so a work queue has quadratically many reads of
//! absent keys. Under linearizability most of them are redundant: of those that begin between the
//! same two events of a key's other accesses, the one that ends first implies the rest.

use super::accesses::{Access, AccessesByKey};
use super::requests::Scan;
use checkers_core::history::EventType;
use checkers_core::sorting::SharedSort;
use rustc_hash::FxHashSet;
use std::collections::BTreeMap;

#[derive(Debug, thiserror::Error)]
#[error("memory limit exceeded: the scans read more than {0} keys in all; raise --mem")]
pub(super) struct TooManyReads(usize);

/// Which reads of absent keys a check needs.
#[derive(Clone, Copy, Debug)]
pub(super) enum Absences {
    /// Only the linearizability of each key by itself is checked.
    Decisive,
    All {
        bytes_max: u64,
    },
}

/// Adds the reads of the scans, and orders the accesses of each key.
pub(super) fn add_reads(
    keys: &mut AccessesByKey,
    scans: &[Scan],
    absences: Absences,
) -> Result<(), TooManyReads> {
    match absences {
        Absences::Decisive => add_decisive_reads(keys, scans),
        Absences::All { bytes_max } => add_all_reads(keys, scans, bytes_max)?,
    }
    keys.values_mut().for_each(|accesses| accesses.shared_sort_by_key(Access::start));
    Ok(())
}

fn read_of(scan: &Scan, value: Option<i64>) -> Access {
    Access {
        op: scan.op,
        outcome: EventType::Ok,
        reads: Some(value),
        writes: None,
        is_of_scan: true,
    }
}

/// A key that no operation names is absent throughout, so its reads need no check.
fn add_all_reads(
    keys: &mut AccessesByKey,
    scans: &[Scan],
    bytes_max: u64,
) -> Result<(), TooManyReads> {
    // Vectors have spare room, and the checks make copies.
    let reads_max =
        usize::try_from(bytes_max / (4 * size_of::<Access>() as u64)).unwrap_or(usize::MAX);
    let mut reads = 0;
    for scan in scans {
        let found = BTreeMap::from_iter(scan.found.iter().copied());
        for (key, accesses) in keys.range_mut(scan.covered()) {
            accesses.push(read_of(scan, found.get(key).copied().flatten()));
            reads += 1;
        }
        if reads > reads_max {
            return Err(TooManyReads(reads_max));
        }
    }
    Ok(())
}

/// Sweeps over the keys, with the scans that cover the current one.
fn add_decisive_reads(keys: &mut AccessesByKey, scans: &[Scan]) {
    let mut changes = Vec::new();
    for scan in scans {
        let covered = scan.covered();
        for (key, value) in scan.found.iter().filter(|it| covered.contains(&it.0)) {
            keys.entry(*key).or_default().push(read_of(scan, *value));
        }
        if !covered.is_empty() {
            changes.extend([(covered.start, true, scan), (covered.end, false, scan)]);
        }
    }
    changes.shared_sort_by_key(|(key, ..)| *key);
    let (mut changes, mut covering) = (changes.into_iter().peekable(), BTreeMap::new());
    for (key, accesses) in keys {
        while let Some((_, begins, scan)) = changes.next_if(|it| it.0 <= *key) {
            match begins {
                true => covering.insert(scan.op.invoke_index(), read_of(scan, None)),
                false => covering.remove(&scan.op.invoke_index()),
            };
        }
        let absent = decisive_absences(accesses, &covering);
        accesses.extend(absent);
    }
}

/// `covering` has a read of the absent key for each scan, by its start.
fn decisive_absences(accesses: &[Access], covering: &BTreeMap<usize, Access>) -> Vec<Access> {
    let has_found = FxHashSet::from_iter(accesses.iter().map(Access::start));
    let mut events = Vec::from_iter(accesses.iter().flat_map(|it| [it.start(), it.end()]));
    events.extend([0, usize::MAX]);
    events.sort_unstable();
    events.dedup();
    let first_to_end = |gap: &[usize]| {
        let mut first: Option<Access> = None;
        for (start, read) in covering.range(gap[0]..gap[1]) {
            // Any other read that ends within the gap is equivalent.
            if first.is_some_and(|it| it.end() < gap[1]) {
                break;
            }
            if !has_found.contains(start) && first.is_none_or(|it| read.end() < it.end()) {
                first = Some(*read);
            }
        }
        first
    };
    events.windows(2).filter_map(first_to_end).collect()
}
