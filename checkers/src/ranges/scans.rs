//! The rules for scans and reads that need no search.

use super::accesses::{Access, AccessesByKey};
use super::requests::{Requests, Scan};
use super::{Violation, WRONG_SCAN};
use checkers_core::history::notes::Phase;
use checkers_core::history::{EventType, History};
use checkers_core::ranges::Entry;
use checkers_core::words::quoted;
use rustc_hash::FxHashSet;

/// How much of a key or a value a sentence quotes.
const CHARS_MAX: usize = 80;

/// A scan returns only keys of its range, each once and in its order, up to its limit.
pub(super) fn misplaced_key(Requests { scans, numbering, .. }: &Requests) -> Option<Violation> {
    let name_of = |key: i64| quoted(&numbering.recorded_key(key).to_string(), CHARS_MAX);
    scans.iter().find_map(|Scan { op, bounds, limit, is_reversed, found }| {
        let outside = found.iter().find(|(key, _)| !bounds.contains(key));
        let is_misordered =
            |it: &&[Entry]| if *is_reversed { it[0].0 <= it[1].0 } else { it[0].0 >= it[1].0 };
        let (name, what) = match (outside, found.windows(2).find(is_misordered)) {
            (Some((key, _)), _) => ("scan-bounds", format!("key {}", name_of(*key))),
            (_, Some(pair)) => (
                "scan-order",
                format!("key {} after key {}", name_of(pair[1].0), name_of(pair[0].0)),
            ),
            _ => {
                let limit = limit.filter(|limit| found.len() > *limit)?;
                ("scan-bounds", format!("{} keys, although its limit is {limit}", found.len()))
            }
        };
        let from = (bounds.start > i64::MIN).then(|| format!(" from {}", name_of(bounds.start)));
        let to = (bounds.end < i64::MAX).then(|| format!(" to below {}", name_of(bounds.end)));
        let [from, to] = [from, to].map(Option::unwrap_or_default);
        let sentence = format!("a scan of the keys{from}{to} returned {what}");
        Some(Violation { name, invocations: vec![op.invoke_index()], sentence })
    })
}

/// However weak the consistency model is, a key holds only what was written to it.
pub(super) fn unwritten_value(history: &History, requests: &Requests) -> Option<Violation> {
    let Requests { keys, numbering, .. } = requests;
    keys.iter().find_map(|(key, accesses)| {
        let possible = accesses.iter().filter(|it| it.outcome != EventType::Fail);
        let written = FxHashSet::from_iter(possible.filter_map(|it| it.writes?));
        accesses.iter().filter(|it| it.outcome == EventType::Ok).find_map(|read| {
            let (value, f) =
                (read.reads?.filter(|it| !written.contains(it))?, history.text(read.op.f()));
            let [value, key] =
                [numbering.recorded_value(Some(value)), numbering.recorded_key(*key)]
                    .map(|it| quoted(&it.to_string(), CHARS_MAX));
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
