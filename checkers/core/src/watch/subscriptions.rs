//! A subscription that stalls and is then replaced, as after a crash, would leave no trace in the
//! final phase.

use super::operations::{Action, Operation};
use crate::timeline::Timeline;
use std::collections::BTreeMap;

/// A watch that gets no further for so long, on a node that has the change, has stalled.
pub(super) const STALLED_NS: u64 = 5_000_000_000;

/// The first polls of a subscription may come back before its events do.
const EMPTY_POLLS_MIN: u32 = 3;

/// Polls that delivered nothing, although their node had served a change that they were due.
struct Silence<'a> {
    from: i64,
    since_ns: u64,
    polls: u32,
    last: &'a Operation<'a>,
}

/// Describes a subscription that was stalled when it ended. Time under faults does not count.
pub(super) fn find_stalled(timeline: &Timeline, operations: &[Operation<'_>]) -> Option<String> {
    let mut served = BTreeMap::<(&str, &str), i64>::new();
    let mut silences = BTreeMap::<(Option<u32>, &str), Silence<'_>>::new();
    let describe = |Silence { from, since_ns, polls, last }: Silence<'_>| {
        let silent_ns = timeline.fault_free_ns((since_ns, last.start_ns));
        (polls >= EMPTY_POLLS_MIN && silent_ns > STALLED_NS).then(|| {
            let (Operation { key, node, .. }, length) = (last, crate::words::seconds(silent_ns));
            format!(
                "a watch of key {key} on {node} from revision {from} delivered nothing for \
                 {length} without faults, although that node had newer changes"
            )
        })
    };
    for it in operations {
        let newest = served.entry((it.node, it.key)).or_insert(i64::MIN);
        *newest = it.changes.iter().map(|(revision, _)| *revision).fold(*newest, i64::max);
        let Action::Watch { from } = it.action else { continue };
        let mut silence = silences.remove(&(it.process, it.node));
        let ended =
            silence.take_if(|old| !it.is_ok() || (old.last.key, old.from) != (it.key, from));
        if let why @ Some(_) = ended.and_then(describe) {
            return why;
        }
        if it.is_ok() && it.changes.is_empty() && *newest >= from {
            let (since_ns, polls) =
                silence.map_or((it.end_ns, 1), |old| (old.since_ns, old.polls + 1));
            silences.insert((it.process, it.node), Silence { from, since_ns, polls, last: it });
        }
    }
    silences.into_values().find_map(describe)
}
