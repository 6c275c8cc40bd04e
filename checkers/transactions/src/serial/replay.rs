//! Whether an order keeps a promise, from the definition alone: transactions take place one event
//! after another, and every read is compared with what is there. It knows nothing of how the order
//! was found.

use super::events::Events;
use super::problem::NONE;
use super::{Beside, Isolation};

/// Whether this order of the events explains the history and keeps the promise. The events may have
/// been made for a stronger promise, with as many events for each transaction.
pub(super) fn explains(events: &Events<'_>, promise: Isolation, order: &[u32]) -> bool {
    let (problem, Isolation { snapshots, beside }) = (events.problem, promise);
    assert_eq!(snapshots, events.isolation.snapshots);
    let key = |version: &u32| problem.versions[*version as usize].key as usize;
    let mut held: Vec<u32> = (0..).take(problem.keys.len()).collect();
    // By key, who began and writes it, and has not committed.
    let mut writing = vec![NONE; problem.keys.len()];
    let mut has_committed = vec![false; problem.len()];
    let mut committed = 0;
    let mut last_invoked = 0;
    for event in order {
        let Some(txn) = events.txn(*event) else { continue };
        let (span, at) = (problem.spans[txn as usize], txn as usize);
        if events.begins(*event) {
            let session = problem.before[at];
            let is_in_turn =
                beside != Beside::Sessions || session == NONE || has_committed[session as usize];
            let reads = problem.reads.of(txn);
            if !is_in_turn || reads.iter().any(|version| held[key(version)] != *version) {
                return false;
            }
            last_invoked = last_invoked.max(span.begin);
            for version in problem.writes.of(txn).iter().filter(|_| snapshots) {
                if std::mem::replace(&mut writing[key(version)], txn) != NONE {
                    return false;
                }
            }
        }
        if events.commits(*event) {
            if beside == Beside::Realtime && span.end < last_invoked {
                return false;
            }
            for version in problem.writes.of(txn) {
                held[key(version)] = *version;
                writing[key(version)] = NONE;
            }
            committed += usize::from(!std::mem::replace(&mut has_committed[at], true));
        }
    }
    committed == problem.len()
}
