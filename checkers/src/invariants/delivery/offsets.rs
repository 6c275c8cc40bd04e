//! An append returns the offset of its entry, so a poll has to find the entry there.

use super::super::Complaints;
use super::super::queue::{Queues, key};
use super::super::shape::Item;
use checkers_core::history::{EventType, History};
use rustc_hash::FxHashSet;

/// Complains of the entries that were polled only elsewhere, although their offsets were read too.
pub(super) fn complain(history: &History, logs: &Queues<'_>, complaints: &mut Complaints<'_>) {
    let polled =
        logs.lives().flat_map(|life| life.takes.iter().map(move |it| (life.queue, it.place)));
    let polled = FxHashSet::from_iter(polled);
    for life in logs.lives() {
        // A value that was appended twice has two offsets, and may have lost either.
        let ([append], Some(poll)) = (life.puts, life.takes.first()) else { continue };
        let response = append.op.complete_index().filter(|_| append.outcome == EventType::Ok);
        let Some(offset) =
            response.and_then(|at| Item::of(history, history.events()[at].value).int())
        else {
            continue;
        };
        let is_read = polled.contains(&(life.queue, offset))
            || logs.queues.get(&life.queue).is_some_and(|log| log.emptied.is_some());
        if is_read && life.takes.iter().all(|take| take.place != offset) {
            complaints.add(
                "unexpected",
                key(history, life.queue),
                vec![append.op, poll.op],
                || {
                    let (value, found) = (logs.show(&life), poll.place);
                    format!("{value} was found at offset {found}, but its append returned {offset}")
                },
            );
        }
    }
}
