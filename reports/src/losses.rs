//! Lost writes, summarised by the node that acknowledged them and the fault that goes with them.

use crate::cluster::{CONFIRMATION_NS, Cluster, Injected, State};
use crate::effects::Kind;
use crate::text;
use checkers_core::history::History;
use checkers_core::sorting::SharedSort;
use std::collections::BTreeMap;

const GROUPS_MAX: usize = 6;

/// How a fault lies to the time at which a write was acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Circumstance {
    /// The fault at this position had cut links of the node.
    WhileCut(usize),
    /// It was the next to take the node down or to cut it off.
    Before(usize),
    /// It was the last to hit the node, which had lost the leadership since.
    Deposed(usize),
    Unexplained,
}

/// A sentence for each of the largest groups, and one for the rest.
pub(crate) fn summarise(history: &History, lost: &[usize], cluster: &Cluster<'_>) -> Vec<String> {
    // By node, the faults that could lose its writes.
    let threats: Vec<Vec<usize>> = (0..cluster.nodes.len())
        .map(|node| {
            let hits = |at: &usize| {
                let effects = &cluster.faults[*at].effects;
                effects.down.contains(&node)
                    || effects.paused.contains(&node)
                    || cut_peers(&cluster.faults[*at], node) > 0
            };
            (0..cluster.faults.len()).filter(hits).collect()
        })
        .collect();
    let mut groups: BTreeMap<(&str, Circumstance), (u64, u64, u64)> = BTreeMap::new();
    for event in lost.iter().filter_map(|index| history.events().get(*index)) {
        let (name, time_ns) = (event.node.map_or("a node", |it| history.text(it)), event.time_ns);
        let circumstance = cluster.position(name).map_or(Circumstance::Unexplained, |node| {
            circumstance(cluster, &threats[node], node, time_ns)
        });
        let group = groups.entry((name, circumstance)).or_insert((0, time_ns, time_ns));
        *group = (group.0 + 1, group.1.min(time_ns), group.2.max(time_ns));
    }
    let mut groups = Vec::from_iter(groups);
    groups.shared_sort_by_key(|(_, (count, first_ns, _))| (std::cmp::Reverse(*count), *first_ns));
    let rest: u64 = groups.iter().skip(GROUPS_MAX).map(|(_, (count, ..))| count).sum();
    let sentences = groups.into_iter().take(GROUPS_MAX).map(|((name, circumstance), group)| {
        let (count, first_ns, last_ns) = group;
        let (first, last) = (text::moment(first_ns), text::moment(last_ns));
        let (writes, when) = match count {
            1 => ("write", format!("at {first}")),
            _ if first == last => ("writes", format!("at {first}")),
            _ => ("writes", format!("between {first} and {last}")),
        };
        let (count, why) = (text::count(count), describe(cluster, name, circumstance, first_ns));
        format!("{count} {writes} acknowledged by {} {when}{why}", text::bounded(name, 40))
    });
    sentences.chain((rest > 0).then(|| format!("{} more", text::count(rest)))).collect()
}

/// How many nodes this one could not send to.
fn cut_peers(fault: &Injected<'_>, node: usize) -> usize {
    fault.effects.cuts.iter().filter(|(from, _)| *from == node).count()
}

fn circumstance(
    cluster: &Cluster<'_>,
    threats: &[usize],
    node: usize,
    time_ns: u64,
) -> Circumstance {
    let later = threats.iter().copied().filter(|at| cluster.faults[*at].end_ns >= time_ns);
    let has_begun = |at: &usize| cluster.faults[*at].start_ns <= time_ns + CONFIRMATION_NS;
    let begun = later.clone().take_while(has_begun);
    // The majority side of a partition is not what loses writes.
    let is_cut_off = |at: &usize| 2 * cut_peers(&cluster.faults[*at], node) >= cluster.nodes.len();
    let can_lose = |at: &usize| cluster.faults[*at].effects.cuts.is_empty() || is_cut_off(at);
    let cut = begun.clone().find(is_cut_off).map(Circumstance::WhileCut);
    let any_cut = || begun.clone().find(|at| !can_lose(at)).map(Circumstance::WhileCut);
    let leads = |node| cluster.states_at(node, time_ns).contains(&State::Leader);
    let deposed = || {
        let last =
            threats.iter().rfind(|at| cluster.faults[**at].end_ns < time_ns && can_lose(at))?;
        let led = cluster.states_at(node, cluster.faults[*last].start_ns).contains(&State::Leader);
        let is_replaced =
            led && (0..cluster.nodes.len()).any(|other| other != node && leads(other));
        is_replaced.then_some(Circumstance::Deposed(*last))
    };
    cut.or_else(deposed)
        .or_else(|| later.clone().find(can_lose).map(Circumstance::Before))
        .or_else(any_cut)
        .unwrap_or(Circumstance::Unexplained)
}

fn describe(
    cluster: &Cluster<'_>,
    name: &str,
    circumstance: Circumstance,
    first_ns: u64,
) -> String {
    let (Circumstance::WhileCut(at) | Circumstance::Before(at) | Circumstance::Deposed(at)) =
        circumstance
    else {
        return String::new();
    };
    let fault = &cluster.faults[at];
    let peers = cluster.position(name).map_or(0, |node| cut_peers(fault, node));
    let others = cluster.nodes.len() - 1;
    let what = match fault.effects.kind {
        _ if peers == others && peers > 0 => "it was isolated".to_owned(),
        _ if peers > 0 => format!("it was cut off from {peers} of {others} nodes"),
        Kind::Power => "it lost power".to_owned(),
        Kind::Pause => "it was paused".to_owned(),
        Kind::Crash => "it was killed".to_owned(),
        _ => "it was stopped".to_owned(),
    };
    let when = match circumstance {
        Circumstance::WhileCut(_) => "while".to_owned(),
        Circumstance::Deposed(_) => "as a deposed leader after".to_owned(),
        _ => format!("up to {} before", text::duration(fault.start_ns.saturating_sub(first_ns))),
    };
    format!(", {when} {what} (fault {})", fault.fault.id)
}
