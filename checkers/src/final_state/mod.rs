//! The state that a run ends in: whether it has every acknowledged write (durability), and whether
//! all nodes agree on it (convergence).
//!
//! ```text
//!   history --update--> FinalState --pending_reads--> the runner reads again, and updates
//!                           '--------durability, convergence--> judgements
//! ```
//!
//! The runner and the checkers use the same analysis, so reading stops exactly when a verdict can
//! be given. A difference is a violation only if reads that began after the deadline still show
//! it; until then the system may just be slow.

mod backlog;
mod convergence;
mod durability;
mod model;
mod recording;
mod rejoin;
mod table;
#[cfg(test)]
mod tests;
mod transfers;

pub use backlog::may_be_lag;
pub use checkers_core::history::model::EVERY_NODE_NOTE;
pub use model::{DataModel, WriteOrder};
pub use table::count_lost_in_table;

use checkers_core::history::notes::Phase;
use checkers_core::history::{History, Process, Symbol};
use model::{Contents, KeyWrites, Loss};
use rustc_hash::FxHashMap;
use std::collections::BTreeMap;

/// A node whose reads of a key fail so often in a row does not serve that key.
const FAILURES_MAX: u8 = 3;

/// While a node answers nothing, it is tried with so many keys. One would not do: a node may serve
/// only a part of them.
const PROBED_KEYS_MAX: usize = 32;

/// The key of an object; `None` where the workload has a single one.
pub type Key = Option<i64>;

/// What the final state is checked against.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Requirements {
    /// What the operations mean.
    pub model: DataModel,
    /// When one write to a register must replace another.
    pub write_order: WriteOrder,
    /// Whether the consistency model forbids stale reads, so that a missing write is lost at once.
    pub reads_are_current: bool,
    /// How long after the first final read the nodes may still lag.
    pub deadline_ms: u64,
    /// A read that takes this long to fail has timed out.
    pub timeout_ms: u64,
    /// The names of the nodes, in the order that [`FinalState::pending_reads`] refers to.
    pub nodes: Vec<String>,
    /// Whether reading goes on while writes are missing.
    pub awaits_durability: bool,
    /// Whether reading goes on while nodes differ.
    pub awaits_convergence: bool,
    /// How long reading goes on for a node that has stopped serving, if that exceeds the deadline.
    pub rejoin_ms: u64,
    /// The nodes that need not answer. What they do answer is checked.
    pub excused_nodes: Vec<String>,
}

impl Requirements {
    /// Both checks, without a deadline.
    pub fn new(model: DataModel) -> Self {
        Self {
            model,
            write_order: WriteOrder::RealTime,
            reads_are_current: false,
            deadline_ms: 0,
            timeout_ms: u64::MAX,
            nodes: Vec::new(),
            awaits_durability: true,
            awaits_convergence: true,
            rejoin_ms: 0,
            excused_nodes: Vec::new(),
        }
    }
}

/// What a history says so far about the end of its run.
#[derive(Debug)]
pub struct FinalState {
    requirements: Requirements,
    keys: BTreeMap<Key, KeyState>,
    nodes: Vec<NodeState>,
    node_numbers: FxHashMap<Option<Symbol>, usize>,
    /// The index of the invocation of each open operation.
    open: FxHashMap<Process, usize>,
    /// The first event that has not been looked at.
    cursor: usize,
    has_had_faults: bool,
    has_baseline: bool,
    /// Reads that begin at this event or later show the final state.
    final_from: Option<usize>,
    first_read_ns: Option<u64>,
    /// When the phase of final reads began.
    final_phase_ns: Option<u64>,
    /// When a read last showed a write that had been missing.
    last_arrival_ns: Option<u64>,
}

#[derive(Debug, Default)]
struct KeyState {
    writes: KeyWrites,
    /// By node.
    replicas: Vec<Replica>,
}

/// One key on one node.
#[derive(Debug, Default)]
struct Replica {
    last_read: Option<Observation>,
    /// The fewest writes that a read lacked; counted only once the contents have changed.
    fewest_missing: Option<usize>,
    /// Failed reads since the last successful one.
    failures: u8,
    /// Of a log that is being read: the entries so far, and the offset that comes next.
    partial: Option<(Vec<i64>, i64)>,
}

#[derive(Debug)]
struct Observation {
    contents: Contents,
    invoke_index: usize,
    invoke_ns: u64,
}

#[derive(Debug, Default)]
struct NodeState {
    name: String,
    has_served_at_start: bool,
    has_answered: bool,
    /// Whether its last final read timed out.
    times_out: bool,
    last_error: Option<Symbol>,
    /// The invocations of its first and last failed final reads, with their times.
    failed_reads: Option<[(usize, u64); 2]>,
}

impl KeyState {
    /// The last read of each node that serves the key.
    fn observations(&self) -> impl Iterator<Item = (usize, &Observation)> + Clone {
        let reads = self.replicas.iter().map(|replica| replica.last_read.as_ref());
        reads.enumerate().filter_map(|(node, read)| Some((node, read?)))
    }

    fn has_diverged(&self) -> bool {
        let mut contents = self.observations().map(|(_, read)| &read.contents);
        contents.next().is_some_and(|first| contents.any(|other| other != first))
    }
}

impl FinalState {
    /// The state of a history, which may go on.
    pub fn of(history: &History, requirements: Requirements) -> Self {
        let baseline = crate::roll_call::RollCall::baseline(history);
        let named = |name: &String| NodeState {
            name: name.clone(),
            has_served_at_start: baseline.as_ref().is_some_and(|it| it.serving.contains(name)),
            ..NodeState::default()
        };
        let mut state = Self {
            nodes: requirements.nodes.iter().map(named).collect(),
            requirements,
            keys: BTreeMap::new(),
            node_numbers: FxHashMap::default(),
            open: FxHashMap::default(),
            cursor: 0,
            has_had_faults: false,
            has_baseline: baseline.is_some(),
            final_from: history.final_reads_from(),
            first_read_ns: None,
            final_phase_ns: None,
            last_arrival_ns: None,
        };
        state.update(history);
        state
    }

    /// Whether a history says which of its reads are the final ones.
    pub fn is_marked_in(history: &History) -> bool {
        history.final_reads_from().is_some()
            || history.model().phase_start(Phase::FinalReads).is_some()
    }

    /// Every key that may have been written, on every node; the newest keys first.
    pub fn all_reads(&self) -> Vec<(Key, usize)> {
        let nodes = self.requirements.nodes.len();
        self.written().rev().flat_map(|(key, _)| (0..nodes).map(move |node| (key, node))).collect()
    }

    /// The reads, as key and node, that could still change a verdict.
    pub fn pending_reads(&self, now_ns: u64) -> Vec<(Key, usize)> {
        let Requirements { awaits_convergence, nodes, .. } = &self.requirements;
        let has_time = self.deadline_ns().is_none_or(|deadline_ns| now_ns < deadline_ns);
        let awaits_nodes = *awaits_convergence && has_time || self.awaits_rejoin();
        let missing = if awaits_nodes { self.missing_nodes() } else { vec![] };
        let mut reads = Vec::new();
        for (place, (key, state)) in self.written().rev().enumerate() {
            let is_unread = has_time && state.observations().next().is_none();
            let is_open = is_unread || self.is_undecided(state);
            let is_wanted = |node: &usize| {
                let is_skipped = state.replicas.get(*node).is_none_or(|replica| {
                    replica.last_read.is_none() && replica.failures < FAILURES_MAX
                });
                is_open
                    || *awaits_convergence && is_skipped && self.nodes[*node].has_answered
                    || place < PROBED_KEYS_MAX && missing.contains(node)
            };
            reads.extend((0..nodes.len()).filter(is_wanted).map(|node| (key, node)));
        }
        reads
    }

    fn written(&self) -> impl DoubleEndedIterator<Item = (Key, &KeyState)> {
        let keys = self.keys.iter().map(|(key, state)| (*key, state));
        keys.filter(|(_, state)| !state.writes.all.is_empty())
    }

    /// Whether a key looks wrong, and may yet turn out to be only slow.
    fn is_undecided(&self, key: &KeyState) -> bool {
        let Requirements { awaits_durability, awaits_convergence, reads_are_current, .. } =
            self.requirements;
        let is_wrong = awaits_convergence && key.has_diverged()
            || awaits_durability && !reads_are_current && self.loss(key).is_some();
        let deadline_ns = self.deadline_ns().unwrap_or(u64::MAX);
        is_wrong && key.observations().any(|(_, read)| read.invoke_ns < deadline_ns)
    }

    fn is_overdue(&self, read: &Observation) -> bool {
        self.overdue_ns().is_some_and(|overdue_ns| read.invoke_ns >= overdue_ns)
    }

    /// The acknowledged writes that no node has.
    fn loss(&self, key: &KeyState) -> Option<Loss> {
        let Requirements { model, write_order, .. } = self.requirements;
        let mut contents: Vec<&Contents> = key.observations().map(|(_, r)| &r.contents).collect();
        contents.dedup();
        let losses = contents.iter().map(|found| key.writes.loss(model, write_order, found));
        losses.reduce(|all, one| all.intersect(&one)).filter(|loss| loss.count > 0)
    }

    /// The nodes that should answer final reads and do not. Refusing is not suspect in itself,
    /// because replicas of many systems do, unless fewer nodes serve than did at the start.
    fn missing_nodes(&self) -> Vec<usize> {
        let has_shrunk = self.has_fewer_serving_nodes();
        let is_missing =
            |node: &NodeState| !self.is_accounted_for(node) && (node.times_out || has_shrunk);
        (0..self.nodes.len()).filter(|node| is_missing(&self.nodes[*node])).collect()
    }

    fn has_fewer_serving_nodes(&self) -> bool {
        let expected = self.nodes.iter().filter(|node| node.has_served_at_start).count();
        self.nodes.iter().filter(|node| self.is_accounted_for(node)).count() < expected
    }

    fn is_accounted_for(&self, node: &NodeState) -> bool {
        node.has_answered || self.requirements.excused_nodes.contains(&node.name)
    }

    /// Why nothing can be said about the final state, if that is so.
    fn unread(&self) -> Option<String> {
        if self.final_from.is_none() {
            return Some("the run ended before its final reads".to_owned());
        }
        let acknowledged = || self.written().filter(|(_, key)| key.writes.acknowledged() > 0);
        let unread = acknowledged().filter(|(_, key)| key.observations().next().is_none()).count();
        let all = acknowledged().count();
        (unread > 0).then(|| {
            format!("no node answered a final read for {unread} of {all} keys ({UNREAD_ADVICE})")
        })
    }
}

const UNREAD_ADVICE: &str = "see the logs of the nodes, or increase --settle";

/// ` of key 7`, or nothing.
fn of_key(key: Key) -> String {
    key.map_or_default(|key| format!(" of key {key}"))
}
