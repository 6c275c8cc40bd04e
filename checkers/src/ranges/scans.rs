//! The rules for scans and reads that need no search.

use super::accesses::{Access, AccessesByKey};
use super::{Violation, WRONG_SCAN};
use checkers_core::history::notes::Phase;
use checkers_core::history::{EventType, History};
use checkers_core::ranges::{RangeRequest, entries};
use rustc_hash::FxHashSet;

/// A scan returns only keys of its range, each once and in ascending order.
pub(super) fn misplaced_key(history: &History) -> Option<Violation> {
    history.operations().iter().filter(|op| op.outcome(history) == EventType::Ok).find_map(|op| {
        let request = RangeRequest::of_event(history, &history.events()[op.invoke_index()])?;
        let RangeRequest::Scan(from, to) = request else { return None };
        let found = entries(&history.datum(history.events()[op.complete_index()?].value))?;
        let outside = found.iter().find(|(key, _)| !(from..to).contains(key));
        let (name, what) = match (outside, found.windows(2).find(|it| it[0].0 >= it[1].0)) {
            (Some((key, _)), _) => ("scan-bounds", format!("key {key}")),
            (_, pair) => ("scan-order", format!("key {} after key {}", pair?[1].0, pair?[0].0)),
        };
        let sentence = format!("a scan of the keys from {from} to below {to} returned {what}");
        Some(Violation { name, invocations: vec![op.invoke_index()], sentence })
    })
}

/// However weak the consistency model is, a key holds only what was written to it.
pub(super) fn unwritten_value(history: &History, keys: &AccessesByKey) -> Option<Violation> {
    keys.iter().find_map(|(key, accesses)| {
        let possible = accesses.iter().filter(|it| it.outcome != EventType::Fail);
        let written = FxHashSet::from_iter(possible.filter_map(|it| it.writes?));
        accesses.iter().filter(|it| it.outcome == EventType::Ok).find_map(|read| {
            let (value, f) =
                (read.reads?.filter(|it| !written.contains(it))?, history.text(read.op.f()));
            let sentence =
                format!("a {f} found {value} in key {key}, which no write has stored there");
            Some(Violation { name: "phantom", invocations: vec![read.start()], sentence })
        })
    })
}

/// A weak model lets a scan miss anything for a while. But once the writes are over, it has to
/// agree with the reads of its node before and after it.
pub(super) fn wrong_final_scan(history: &History, keys: &AccessesByKey) -> Option<Violation> {
    let settled = history.model().phase_start(Phase::Settle)?.index;
    keys.iter().find_map(|(key, accesses)| {
        let last = &accesses[accesses.partition_point(|it| it.start() < settled)..];
        let sentence = format!(
            "a final scan disagrees about key {key} with the reads of its node before and after it"
        );
        let invocations = scan_between_equal_reads(history, last)?;
        Some(Violation { name: WRONG_SCAN, invocations, sentence })
    })
}

/// Whether reads show that a node had what one of its scans missed. Otherwise, a wrong scan may be
/// just the only witness of a lost write or of a stale replica.
pub(super) fn are_to_blame(history: &History, keys: &AccessesByKey) -> bool {
    let mut between_writes = keys.values().flat_map(|all| all.split(|it| it.writes.is_some()));
    between_writes.any(|it| scan_between_equal_reads(history, it).is_some())
}

/// If all but the scans are reads of one value: a scan that differs, with two reads of its node.
fn scan_between_equal_reads(history: &History, accesses: &[Access]) -> Option<Vec<usize>> {
    let node = |access: &Access| history.events()[access.start()].node;
    let reads = accesses.iter().filter(|it| !it.is_of_scan);
    let value = reads.clone().next()?.reads;
    reads.clone().all(|it| it.writes.is_none() && it.reads == value).then_some(())?;
    accesses.iter().filter(|it| it.reads != value).find_map(|scan| {
        let mut own = reads.clone().filter(|it| node(it) == node(scan));
        let before = own.find(|it| it.end() < scan.start())?;
        let after = own.find(|it| it.start() > scan.end())?;
        Some(vec![before.start(), scan.start(), after.start()])
    })
}
