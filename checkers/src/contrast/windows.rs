//! The spans of time that the events of a run mark out. None depends on the outcome of a write.

use super::{EventKind, Relevance, Write};
use checkers_core::fault_names::display_name;
use checkers_core::history::model::{FaultSpan, RunModel};
use checkers_core::words::{quoted, seconds};
use std::collections::BTreeMap;

const NAME_CHARS_MAX: usize = 40;

#[derive(Debug)]
pub(super) struct Window {
    /// They follow "came".
    pub(super) words: String,
    pub(super) relevance: Relevance,
    /// By their starts and by their ends.
    spans: Vec<(u64, u64)>,
    /// The position of its kind of event, and that of the occurrence for each span.
    occurrences: Option<(usize, Vec<usize>)>,
}

impl Window {
    fn of_cluster(words: String, mut spans: Vec<(u64, u64)>) -> Self {
        spans.sort_unstable();
        spans.dedup_by(|later, first| {
            let overlaps = later.0 <= first.1;
            first.1 = if overlaps { first.1.max(later.1) } else { first.1 };
            overlaps
        });
        Self { words, relevance: Relevance::Cluster, spans, occurrences: None }
    }

    pub(super) fn overlaps(&self, write: &Write) -> bool {
        let first = self.spans.partition_point(|it| it.1 < write.invoked_ns);
        self.spans.get(first).is_some_and(|it| it.0 <= write.acknowledged_ns)
    }

    /// The kind and the occurrence that mark out the span around this time.
    pub(super) fn occurrence_near(&self, time_ns: u64) -> Option<(usize, usize)> {
        let (kind, occurrences) = self.occurrences.as_ref()?;
        let position = self.spans.partition_point(|it| it.0 <= time_ns).saturating_sub(1);
        Some((*kind, *occurrences.get(position)?))
    }
}

pub(super) fn all(model: &RunModel, nodes: &[String], kinds: &[EventKind]) -> Vec<Window> {
    let mut windows = of_clock_jumps(model);
    windows.extend(of_faults(model).into_iter().chain(of_leaders(model)));
    let crashes = crashes(model, nodes);
    for (position, kind) in kinds.iter().enumerate() {
        windows.extend(of_kind((position, kind), None, &crashes));
        for (node, name) in nodes.iter().enumerate().filter(|_| nodes.len() > 1) {
            windows.extend(of_kind((position, kind), Some((node, name)), &crashes));
        }
    }
    windows
}

/// When each node has lost its memory, in order.
fn crashes(model: &RunModel, nodes: &[String]) -> Vec<(u64, usize)> {
    let by_faults = model.observed_faults().flat_map(|fault| {
        let stopped = fault.action.iter().filter(|it| it.stops_nodes).flat_map(|it| &it.nodes);
        let time_ns = fault.applied.unwrap_or(fault.began).time_ns;
        fault.killed.iter().chain(stopped).map(move |node| (time_ns, node))
    });
    let all = by_faults.chain(model.exits.iter().map(|it| (it.at.time_ns, &it.node)));
    let position = |name: &String| nodes.iter().position(|it| it == name);
    let mut all =
        Vec::from_iter(all.filter_map(|(time_ns, name)| Some((time_ns, position(name)?))));
    all.sort_unstable();
    all
}

fn of_kind(
    (position, kind): (usize, &EventKind),
    node: Option<(usize, &String)>,
    crashes: &[(u64, usize)],
) -> Vec<Window> {
    let is_on_node = |other: usize| node.is_none_or(|it| it.0 == other);
    let own = kind.occurrences.iter().enumerate().filter(|(_, it)| is_on_node(it.1));
    let own = Vec::from_iter(own.map(|(occurrence, it)| (it.0, occurrence)));
    let Some(&(first_ns, first)) = own.first() else { return Vec::new() };
    let place = node.map_or_default(|it| format!(" on {}", quoted(it.1, NAME_CHARS_MAX)));
    let name = format!("{}{place}", kind.name);
    let window = |words, spans, occurrences| Window {
        words,
        relevance: kind.relevance,
        spans,
        occurrences: Some((position, occurrences)),
    };
    let last_before_crashes = crashes.iter().filter(|it| is_on_node(it.1)).filter_map(|crash| {
        let (time_ns, occurrence) = *own[..own.partition_point(|it| it.0 <= crash.0)].last()?;
        Some(((time_ns, crash.0), occurrence))
    });
    let (spans, occurrences): (Vec<_>, Vec<_>) = last_before_crashes.unzip();
    let before = spans.last().zip(occurrences.last()).map(|(span, occurrence)| {
        let words = format!("before the {name} at {}", seconds(span.0));
        window(words, vec![(0, span.0)], vec![*occurrence])
    });
    let after_last = window(format!("between the last {name} and a crash"), spans, occurrences);
    // An event of the setup precedes every write.
    let after_first = (first_ns > 0).then(|| {
        window(format!("after the first {name}"), vec![(first_ns, u64::MAX)], vec![first])
    });
    [after_last].into_iter().chain(after_first).chain(before).collect()
}

fn of_faults(model: &RunModel) -> Vec<Window> {
    let name = |fault: &FaultSpan| quoted(display_name(&fault.name), NAME_CHARS_MAX);
    let (mut windows, mut by_name) = (Vec::new(), BTreeMap::<String, Vec<(u64, u64)>>::new());
    let starts_ns = Vec::from_iter(model.observed_faults().map(|it| it.began.time_ns));
    for fault in model.observed_faults() {
        let title = format!("fault {} ({})", fault.id, name(fault));
        let (start_ns, end_ns) =
            (fault.began.time_ns, fault.ended.map_or(u64::MAX, |it| it.time_ns));
        let next_ns = starts_ns.get(starts_ns.partition_point(|it| *it <= end_ns));
        let since = |edge: &str, from_ns| match next_ns {
            Some(&ns) => {
                (format!("between the {edge} of {title} and the next fault"), (from_ns, ns))
            }
            None => (format!("after the {edge} of {title}"), (from_ns, u64::MAX)),
        };
        let spans = [
            (format!("before {title}"), (0, start_ns)),
            (format!("during {title}"), (start_ns, end_ns)),
            since("end", end_ns),
            since("start", start_ns),
        ];
        windows.extend(spans.map(|(words, span)| Window::of_cluster(words, vec![span])));
        by_name.entry(name(fault)).or_default().push((start_ns, end_ns));
    }
    let repeated = by_name.into_iter().filter(|it| it.1.len() > 1);
    windows.extend(
        repeated.map(|(name, spans)| Window::of_cluster(format!("during a fault {name}"), spans)),
    );
    windows
}

fn of_clock_jumps(model: &RunModel) -> Vec<Window> {
    let (mut windows, mut next_ns) = (Vec::new(), BTreeMap::new());
    for jump in model.clock_jumps.iter().rev() {
        let end_ns = next_ns.insert(&jump.node, jump.time_ns);
        let (node, change) = (quoted(&jump.node, NAME_CHARS_MAX), jump.describe_change());
        let end = end_ns.map_or("", |_| ", and before its next jump");
        let words =
            format!("after the clock of {node} was {change} at {}{end}", seconds(jump.time_ns));
        windows.push(Window::of_cluster(words, vec![(jump.time_ns, end_ns.unwrap_or(u64::MAX))]));
    }
    windows
}

fn of_leaders(model: &RunModel) -> impl Iterator<Item = Window> {
    let ends_ns = model.leaders.iter().skip(1).map(|it| it.at.time_ns).chain([u64::MAX]);
    model.leaders.iter().zip(ends_ns).map(|(leader, end_ns)| {
        let node = quoted(&leader.node, NAME_CHARS_MAX);
        let words = format!("while {node} was the last known leader, in term {}", leader.term);
        Window::of_cluster(words, vec![(leader.at.time_ns, end_ns)])
    })
}
