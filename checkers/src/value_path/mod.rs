//! Follows the write of each counterexample through the trace of its run.
//!
//! A marker can be hidden, so nothing here says that a file or a node did not have a value, unless
//! the run shows that it would have been seen.

mod copies;
mod file_events;
mod sentence;
mod stacks;
mod steps;
#[cfg(test)]
mod tests;
mod weak_moments;
mod writes;

use checkers_core::history::History;
use checkers_core::value_path::marker::Marker;
use checkers_core::value_path::trace::{Action, FileChange, Trace, TraceEvent};
use checkers_core::value_path::{ValuePath, ValuePaths};
use checkers_core::verdict::{Judgement, Verdict};
use rustc_hash::{FxHashMap, FxHashSet};
use writes::Write;

pub use file_events::FileEvent;

/// As many as a report draws.
const PATHS_MAX: usize = 6;

/// A run with `--mark-values`.
#[derive(Clone, Copy, Debug)]
pub struct TracedRun<'a> {
    pub history: &'a History,
    pub trace: &'a Trace,
    pub nodes: &'a [String],
    /// The number that the history's key 0 has in the system. Nothing if no value was marked.
    pub first_key: Option<i64>,
}

/// A system that has never returned a marker may be unable to store one. Such a run counts only if
/// it fails after a fault, has acknowledged a write, and has returned no other value instead.
pub fn may_not_store_markers(history: &History, failed_ns: u64) -> bool {
    let run = TracedRun { history, trace: &Trace::default(), nodes: &[], first_key: Some(0) };
    let writes = writes::marked(&run);
    let mut found = history.operations().iter().filter_map(|op| run.values_found_by(*op)).flatten();
    let is_plain_loss = history.model().faults.iter().any(|it| it.began.time_ns <= failed_ns)
        && writes.values().any(|it| it.acknowledged_ns.is_some())
        && found.clone().next().is_none();
    let is_written = |value| run.marker(value).is_some_and(|it| writes.contains_key(&it));
    !(writes.is_empty() || is_plain_loss || found.any(is_written))
}

impl<'a> TracedRun<'a> {
    /// The paths of these violations, and what the run says about all of its writes. Also gives
    /// the file operations that the paths name.
    pub fn analyze(&self, judgements: &[Judgement]) -> (ValuePaths, Vec<&'a TraceEvent>) {
        let mut decisive = Vec::new();
        let writes = writes::marked(self);
        let (mut found, mut moments_ns) = (self.count_syncs(&writes), Vec::new());
        let violations = judgements.iter().filter_map(|it| match &it.verdict {
            Verdict::Invalid { evidence } => Some((&it.checker, evidence)),
            _ => None,
        });
        for (checker, evidence) in violations.take(PATHS_MAX) {
            let missed = writes::missed(self, &writes, evidence);
            let Some(mut missed) = missed.filter(|it| self.is_traced_at(it.until_ns)) else {
                moments_ns.extend(evidence.span_ns().map(|it| it.1));
                continue;
            };
            let mut journey = copies::Journey::of(self, &missed);
            // A node is right to remove a value that a later write has replaced.
            if journey.ends_with_removal() && missed.advance_to_newest(self).is_some() {
                journey = copies::Journey::of(self, &missed);
            }
            let summary = sentence::summarize(self, &missed, &journey);
            let (steps, omitted_steps) = steps::of_path(self, &missed, &journey, summary.moment_ns);
            moments_ns.push(summary.moment_ns);
            let mut stacks = self.further_stacks(summary.decisive.iter().copied(), &[]);
            stacks.extend(summary.usual_write.and_then(|it| self.stack_of_usual_write(it)));
            let mut nodes = summary.nodes.iter().map(|it| self.name(*it).to_owned());
            decisive.extend(summary.decisive);
            found.paths.push(ValuePath {
                checker: checker.clone(),
                write: missed.describe(),
                sentence: summary.sentences.join(". "),
                details: summary.details,
                node: nodes.next(),
                similar_nodes: nodes.collect(),
                other_stacks: self.further_stacks(journey.events.iter().rev().copied(), &stacks),
                decisive_stacks: stacks,
                acknowledged_ns: missed.confirmed_ns,
                steps,
                omitted_steps,
            });
        }
        found.weak_moments = weak_moments::find(self, &writes);
        found.activity = steps::around(self, &moments_ns);
        (found, decisive)
    }

    fn is_traced_at(&self, time_ns: u64) -> bool {
        self.trace.truncated_ns.is_none_or(|it| time_ns < it)
    }

    fn name(&self, node: usize) -> &str {
        self.nodes.get(node).map_or("a client", String::as_str)
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|it| it == name)
    }

    /// The node that the history names for an event.
    fn node_at(&self, index: usize) -> Option<usize> {
        self.position(self.history.text(self.history.events()[index].node?))
    }

    fn is_from_client(&self, event: &TraceEvent) -> bool {
        matches!(event.action, Action::Delivered { from } if from >= self.nodes.len())
    }

    /// A write that a later one has replaced in the meantime still counts as synced.
    fn count_syncs(&self, writes: &FxHashMap<Marker, Write>) -> ValuePaths {
        let mut synced_on = FxHashMap::<Marker, FxHashSet<usize>>::default();
        for event in &self.trace.events {
            let is_synced = match &event.action {
                Action::File { change, .. } => {
                    matches!(change, FileChange::Synced | FileChange::Survived)
                }
                // No restart can find what a file without a name has.
                Action::RemovedFile { .. } => false,
                _ => continue,
            };
            for (marker, write) in event.markers.iter().filter_map(|it| writes.get_key_value(it)) {
                let is_in_time = is_synced && Some(event.time_ns) <= write.acknowledged_ns;
                synced_on.entry(*marker).or_default().extend(is_in_time.then_some(event.node));
            }
        }
        let mut found = ValuePaths {
            synced_when_acknowledged: vec![0; self.nodes.len() + 1],
            ..ValuePaths::default()
        };
        for (marker, write) in writes {
            match synced_on.get(marker) {
                _ if !write.acknowledged_ns.is_some_and(|it| self.is_traced_at(it)) => {}
                Some(nodes) => found.synced_when_acknowledged[nodes.len()] += 1,
                None => found.unseen_writes += u64::from(!self.trace.lacks_files),
            }
        }
        found
    }
}
