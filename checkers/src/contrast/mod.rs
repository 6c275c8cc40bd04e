//! Finds the recorded event that best separates lost writes from kept ones, or failing runs from
//! passing ones. A contrast is a lead for a reader, and never decides a verdict.

mod chance;
#[cfg(test)]
mod tests;
mod windows;

use chance::Outcomes;
use checkers_core::history::History;
use checkers_core::words::quoted;
use std::collections::{BTreeMap, BTreeSet};
use windows::Window;

/// The most tests of a write against a window. The least specific windows are left out.
const TESTS_MAX: usize = 100_000_000;

/// Among events that separate about equally well, the first in this order is named.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Relevance {
    /// The path of a lost write names it.
    Decisive,
    /// A fault, a clock jump or a change of leader.
    Cluster,
    /// A sync of a file that has held values, and then any other operation on one.
    Sync,
    File,
    LogLine,
    OtherFile,
}

/// A kind of file operation or log line.
#[derive(Clone, Debug)]
pub struct EventKind {
    /// As a sentence names it.
    pub name: String,
    pub relevance: Relevance,
    /// The times and the nodes of all its occurrences, in order.
    pub occurrences: Vec<(u64, usize)>,
}

#[derive(Debug)]
pub struct WriteContrast {
    pub sentence: String,
    /// The position of the kind that it names, and that of the occurrence.
    pub occurrence: Option<(usize, usize)>,
}

/// An acknowledged write.
#[derive(Clone, Copy, Debug)]
struct Write {
    invoked_ns: u64,
    acknowledged_ns: u64,
    node: Option<usize>,
}

/// The nodes to which a write was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Any,
    Only(usize),
    Except(usize),
}

impl Scope {
    fn includes(self, node: Option<usize>) -> bool {
        match self {
            Self::Any => true,
            Self::Only(only) => node == Some(only),
            Self::Except(other) => node.is_some_and(|it| it != other),
        }
    }
}

/// The writes of a window and a scope.
struct Candidate<'a> {
    window: &'a Window,
    scope: Scope,
    /// How many lost ones it has, and how many kept ones.
    counts: [usize; 2],
    /// Equal for candidates with the same writes.
    checksum: u64,
}

/// `writes` has the indices of the invocations and completions of the lost ones, and of the kept.
pub fn of_writes(
    history: &History,
    nodes: &[String],
    writes: &[Vec<(usize, usize)>; 2],
    kinds: &[EventKind],
) -> Option<WriteContrast> {
    let write = |&(invocation, completion): &(usize, usize)| {
        let [invoked, completed] = [invocation, completion].map(|it| &history.events()[it]);
        let node =
            invoked.node.and_then(|name| nodes.iter().position(|it| it == history.text(name)));
        Write { invoked_ns: invoked.time_ns, acknowledged_ns: completed.time_ns, node }
    };
    let writes = writes.each_ref().map(|it| Vec::from_iter(it.iter().map(write)));
    let outcomes = Outcomes { bad: writes[0].len(), good: writes[1].len() };
    let first_lost_ns = writes[0].iter().map(|it| it.acknowledged_ns).min()?;
    let mut windows = windows::all(history.model(), nodes, kinds);
    windows.sort_by_key(|it| it.relevance);
    windows.truncate(TESTS_MAX / (outcomes.bad + outcomes.good));
    let candidates = Vec::from_iter(windows.iter().flat_map(|it| count(it, &writes, nodes.len())));
    let sizes =
        BTreeMap::from_iter(candidates.iter().map(|it| (it.checksum, it.counts[0] + it.counts[1])));
    let kept_max = outcomes.good_inside_max(sizes.into_values().collect())?;
    let separating =
        candidates.iter().filter(|it| it.counts[0] == outcomes.bad && it.counts[1] <= kept_max);
    // Writes that overlap an event may fall on either side of it.
    let tolerated = separating.clone().map(|it| it.counts[1]).min()? + outcomes.bad.div_ceil(4);
    let best = separating
        .filter(|it| it.counts[1] <= tolerated)
        .min_by_key(|it| (it.window.relevance, it.counts[1], it.scope))?;
    let target = match best.scope {
        Scope::Any => String::new(),
        Scope::Only(node) => format!("to {} ", quoted(&nodes[node], 40)),
        Scope::Except(node) => format!("to nodes other than {} ", quoted(&nodes[node], 40)),
    };
    let what = format!("came {target}{}", best.window.words);
    Some(WriteContrast {
        sentence: outcomes.sentence(["lost", "write", "kept"], &what, best.counts[1]),
        occurrence: best.window.occurrence_near(first_lost_ns),
    })
}

/// The candidates of a window, one for each scope.
fn count<'a>(window: &'a Window, writes: &[Vec<Write>; 2], nodes: usize) -> Vec<Candidate<'a>> {
    let mut by_node = BTreeMap::<Option<usize>, ([usize; 2], u64)>::new();
    for (outcome, writes) in writes.iter().enumerate() {
        for (position, write) in (1_u64..).zip(writes).filter(|it| window.overlaps(it.1)) {
            let (counts, checksum) = by_node.entry(write.node).or_default();
            counts[outcome] += 1;
            let number = (2 * position + outcome as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            *checksum = checksum.wrapping_add((number ^ number >> 29).wrapping_mul(number));
        }
    }
    let of_nodes =
        (0..nodes).filter(|_| nodes > 1).flat_map(|it| [Scope::Only(it), Scope::Except(it)]);
    let candidates = [Scope::Any].into_iter().chain(of_nodes).map(|scope| {
        let mut candidate = Candidate { window, scope, counts: [0; 2], checksum: 0 };
        for (_, (counts, checksum)) in by_node.iter().filter(|it| scope.includes(*it.0)) {
            candidate.counts = [0, 1].map(|it| candidate.counts[it] + counts[it]);
            candidate.checksum = candidate.checksum.wrapping_add(*checksum);
        }
        candidate
    });
    candidates.collect()
}

/// Each run of one scenario comes with whether it has failed, and with the names of its events.
pub fn of_runs(runs: &[(bool, BTreeSet<String>)]) -> Option<String> {
    let bad = runs.iter().filter(|it| it.0).count();
    let outcomes = Outcomes { bad, good: runs.len() - bad };
    let mut runs_with = BTreeMap::<&str, Vec<usize>>::new();
    for (position, (_, events)) in runs.iter().enumerate() {
        events.iter().for_each(|it| runs_with.entry(it).or_default().push(position));
    }
    let sizes = BTreeSet::from_iter(runs_with.values()).into_iter().map(Vec::len);
    let passing_max = outcomes.good_inside_max(sizes.collect())?;
    let (event, with_it) = runs_with
        .iter()
        .filter(|(_, with_it)| with_it.iter().filter(|it| runs[**it].0).count() == bad)
        .min_by_key(|(_, with_it)| with_it.len())?;
    let (passing, what) = (with_it.len() - bad, format!("had `{}`", quoted(event, 100)));
    (passing <= passing_max)
        .then(|| outcomes.sentence(["failing", "run", "passing"], &what, passing))
}
