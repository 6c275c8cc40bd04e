//! A watch delivers every change from its revision on, once and in order.

use super::Anomalies;
use super::changes::Changes;
use super::operations::{Action, Operation, describe};
use super::subscriptions::{STALLED_NS, find_stalled};
use crate::history::History;
use crate::history::notes::Phase;
use crate::reason::Reason;
use crate::timeline::Timeline;
use std::collections::BTreeMap;

const DELIVERIES_PER_DISCARD_MIN: usize = 4;

pub(super) fn check<'a>(
    operations: &'a [Operation<'a>],
    changes: &Changes<'a>,
    found: &mut Anomalies,
) {
    let compactions =
        BTreeMap::from_iter(operations.iter().rev().filter_map(|it| match it.action {
            Action::Compact(revision) => Some((revision, it)),
            _ => None,
        }));
    let mut deliveries = BTreeMap::<_, &Operation<'_>>::new();
    for watch in operations {
        let (Action::Watch { from }, Operation { key, node, changes: events, .. }) =
            (watch.action, watch)
        else {
            continue;
        };
        let (Some(&(first, _)), Some(&(last, _))) = (events.first(), events.last()) else {
            continue;
        };
        let subject = format!("a watch of key {key} from revision {from}");
        let previous = deliveries.insert((watch.process, *key), watch);
        if first < from {
            let details = format!("{subject} delivered revision {first}");
            match previous.filter(|it| it.node == *node && position(it) == Some(from)) {
                Some(previous) => found.add("watch went back", &[previous, watch], details),
                None => found.add("event before the start", &[watch], details),
            }
        } else if let Some([(one, _), (next, _)]) = events.windows(2).find(|it| it[0].0 >= it[1].0)
        {
            found.add(
                "watch went back",
                &[watch],
                format!("{subject} delivered revision {next} after {one}"),
            );
        } else if let Some(((revision, change), (next, _))) =
            changes.within(key, from..=last).zip(events).find(|(known, event)| known.0 != event.0)
        {
            let details = format!(
                "{subject} skipped {} at revision {revision}, and delivered revision {next}",
                describe(change.value)
            );
            match compactions.get(&revision).filter(|it| it.invoked < watch.completed) {
                Some(it) => {
                    found.add("event lost by a compaction", &[change.witness, it, watch], details);
                }
                None => found.add("missing event", &[change.witness, watch], details),
            }
        }
    }
}

/// The revision from which a watch continues.
fn position(watch: &Operation<'_>) -> Option<i64> {
    let Action::Watch { from } = watch.action else { return None };
    Some(watch.changes.last().map_or(from, |(last, _)| last.saturating_add(1)))
}

/// A gap shows only when a later event arrives, so each watch has to reach the last change. The
/// delay of events has no bound, so one that does not is no violation.
pub(super) fn why_incomplete(
    history: &History,
    operations: &[Operation<'_>],
) -> Option<(Reason, String)> {
    if let Some(why) = find_stalled(&Timeline::of(history), operations) {
        return Some((Reason::WatchStalled, why));
    }
    let final_phase =
        history.model().phase_start(Phase::FinalReads).map_or(usize::MAX, |at| at.index);
    let (mut last_writes, mut last_watches, mut current_since) =
        (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for it in operations {
        let last_write = last_writes.entry(it.key).or_insert(i64::MIN);
        match (it.action, &it.changes[..]) {
            (Action::Write(_), [(revision, _)]) => *last_write = (*last_write).max(*revision),
            _ if it.invoked < final_phase => {}
            (Action::Get(Some((revision, _))), _) if revision >= *last_write => {
                current_since.entry((it.process, it.key, it.node)).or_insert(it.end_ns);
            }
            (Action::Watch { .. }, events) => {
                last_watches.insert((it.process, it.key), it);
                if !events.is_empty() {
                    current_since
                        .entry((it.process, it.key, it.node))
                        .and_modify(|ns| *ns = it.end_ns);
                }
            }
            _ => {}
        }
    }
    let has_stalled = |it: &Operation<'_>| {
        current_since
            .get(&(it.process, it.key, it.node))
            .is_some_and(|ns| it.start_ns > ns + STALLED_NS)
    };
    let behind = last_watches
        .into_values()
        .filter(|it| !it.is_compacted() && position(it) <= Some(last_writes[it.key]));
    if let Some(watch @ Operation { key, node, error, .. }) =
        behind.max_by_key(|it| has_stalled(it))
    {
        let reason = if has_stalled(watch) { Reason::WatchStalled } else { Reason::ReplicationLag };
        let error = if error.is_empty() {
            String::new()
        } else {
            format!(" ({})", crate::words::shortened(error, 200))
        };
        return Some((
            reason,
            format!(
                "a watch of key {key} on {node} never reached revision {}{error}",
                last_writes[key]
            ),
        ));
    }
    let is_final_read =
        |it: &&Operation<'_>| it.invoked > final_phase && matches!(it.action, Action::Get(Some(_)));
    for read in operations.iter().filter(is_final_read) {
        last_writes.remove(read.key);
    }
    if final_phase < history.len()
        && let Some((key, _)) = last_writes.iter().find(|(_, last)| **last > i64::MIN)
    {
        return Some((Reason::FinalReadsMissing, format!("key {key} has no final read")));
    }
    why_too_few_events(operations).map(|why| (Reason::TooFewOperations, why))
}

/// A store may compact by itself, but one that does so all the time could hide any loss.
fn why_too_few_events(operations: &[Operation<'_>]) -> Option<String> {
    let compactions = operations.iter().filter_map(|it| match it.action {
        Action::Compact(revision) => Some(revision),
        _ => None,
    });
    let requested = compactions.max();
    let watches = || operations.iter().filter(|it| position(it).is_some());
    let deliveries = watches().filter(|it| !it.changes.is_empty()).count();
    let discarded = watches().filter(|it| it.is_compacted() && position(it) >= requested).count();
    if deliveries == 0 {
        return Some("no watch delivered an event".to_owned());
    }
    (DELIVERIES_PER_DISCARD_MIN * discarded > deliveries).then(|| {
        format!("the store discarded the events of {discarded} watches unasked; keep more history")
    })
}
