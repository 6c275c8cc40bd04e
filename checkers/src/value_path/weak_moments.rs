//! The moments at which an acknowledged write has the fewest synced copies.

use super::TracedRun;
use super::writes::{REPLACING_FUNCTIONS, Write};
use crate::recovery::Probes;
use checkers_core::history::Process;
use checkers_core::service::Record;
use checkers_core::value_path::WeakMoment;
use checkers_core::value_path::marker::Marker;
use checkers_core::value_path::trace::{Action, FileChange};
use rustc_hash::{FxHashMap, FxHashSet};

const MOMENTS_MAX: usize = 64;

/// One for each file and kind of change, the weakest first.
pub(super) fn find(run: &TracedRun<'_>, writes: &FxHashMap<Marker, Write>) -> Vec<WeakMoment> {
    let mut ordered = Vec::from_iter(writes);
    ordered.sort_by_key(|it| (it.1.key, it.1.invocation));
    let replaced_ns = FxHashMap::from_iter(ordered.windows(2).filter_map(|pair| {
        let next = run.history.events()[pair[1].1.invocation];
        let replaces = REPLACING_FUNCTIONS.contains(&run.history.text(next.f));
        (replaces && pair[0].1.key == pair[1].1.key).then_some((pair[0].0, next.time_ns))
    }));
    let (mut synced, mut moments) =
        (FxHashMap::<_, FxHashSet<_>>::default(), Vec::<WeakMoment>::new());
    // Probes replace values too, and the history does not have them.
    let last_operation = run.history.events().iter().rfind(|it| it.process != Process::NEMESIS);
    let is_probed = Probes::all_in(run.history).next().is_some();
    let until_ns = last_operation.filter(|_| is_probed).map_or(u64::MAX, |it| it.time_ns);
    for event in run.trace.events.iter().filter(|it| it.time_ns <= until_ns) {
        let Action::File { inode, path, change } = &event.action else { continue };
        let is_loss = matches!(change, FileChange::Lost(_));
        let counts = event.markers.iter().filter_map(|marker| {
            let copies = synced.entry(marker).or_default();
            copies.retain(|it| !is_loss || *it != (event.node, inode));
            let count = copies.len();
            copies.extend((*change == FileChange::Synced).then_some((event.node, inode)));
            let acknowledged_ns = writes.get(marker)?.acknowledged_ns?;
            let is_current = replaced_ns.get(marker).is_none_or(|it| event.time_ns < *it);
            (is_current && (is_loss || acknowledged_ns < event.time_ns)).then_some(count)
        });
        let Some(synced_copies) = counts.min() else { continue };
        if let Some(known) = moments.iter_mut().find(|it| (&it.path, &it.change) == (path, change))
        {
            known.synced_copies = known.synced_copies.min(synced_copies);
            known.nodes.extend((!known.nodes.contains(&event.node)).then_some(event.node));
        } else if moments.len() < MOMENTS_MAX {
            moments.push(WeakMoment {
                synced_copies,
                nodes: vec![event.node],
                path: path.clone(),
                change: change.clone(),
            });
        }
    }
    moments.sort_by_key(|it| (it.synced_copies, !matches!(it.change, FileChange::Lost(_))));
    moments
}
