//! The state of every node and link over the time of a run, as far as the history records it.

use crate::effects::Effects;
use crate::happenings::{Fault, Happenings};
use crate::operations::{Operations, Outcome};
use crate::{RunContext, RunFacts, text};
use checkers_core::history::model::ClockJump;
use checkers_core::history::notes::Phase;
use checkers_core::sorting::SharedSort;

/// A history from another tool may name any number of nodes.
const NODES_MAX: usize = checkers_core::CLUSTER_NODES_MAX as usize;

/// Deaths that get a span of their own.
const DEATHS_MAX: usize = 200;

/// A fault is recorded once it is confirmed, which is up to so long after it began to act.
pub(crate) const CONFIRMATION_NS: u64 = 250_000_000;

/// What a node is doing. The later variant hides the earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    Up,
    Leader,
    Paused,
    Down,
    Crashed,
    /// Not a member of the cluster.
    Outside,
}

impl State {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Leader => "leader",
            Self::Paused => "paused",
            Self::Down => "down",
            Self::Crashed => "crashed",
            Self::Outside => "non-member",
        }
    }
}

/// A time in which a node is in one state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    pub(crate) start_ns: u64,
    pub(crate) end_ns: u64,
    pub(crate) state: State,
}

/// A fault that was in force, or may have been.
#[derive(Debug)]
pub(crate) struct Injected<'a> {
    pub(crate) fault: &'a Fault,
    pub(crate) effects: Effects,
    pub(crate) start_ns: u64,
    pub(crate) end_ns: u64,
}

impl Injected<'_> {
    pub(crate) fn overlaps(&self, start_ns: u64, end_ns: u64) -> bool {
        self.start_ns <= end_ns && start_ns <= self.end_ns
    }

    /// `fault 3 (partition-leader): cut n1 | n2 n3`
    pub(crate) fn describe(&self) -> String {
        format!("fault {} ({}): {}", self.fault.id, self.fault.name, self.effects.summary)
    }
}

#[derive(Debug)]
pub(crate) struct Cluster<'a> {
    pub(crate) nodes: Vec<String>,
    /// In order of their start.
    pub(crate) faults: Vec<Injected<'a>>,
    /// By node; they may overlap.
    pub(crate) spans: Vec<Vec<Span>>,
    pub(crate) knows_leaders: bool,
    pub(crate) clock_jumps: &'a [ClockJump],
}

impl<'a> Cluster<'a> {
    pub(crate) fn of(
        facts: &RunFacts,
        context: &RunContext,
        operations: &Operations<'_>,
        happenings: &'a Happenings,
    ) -> Self {
        let nodes = node_names(facts, context, operations, happenings);
        let faults = happenings.faults.iter().filter_map(|fault| {
            let (start_ns, end_ns) = fault.window(operations.end_ns)?;
            Some(Injected { fault, effects: Effects::of(fault, &nodes), start_ns, end_ns })
        });
        let mut cluster = Self {
            faults: faults.collect(),
            spans: vec![Vec::new(); nodes.len()],
            nodes,
            clock_jumps: &happenings.clock_jumps,
            knows_leaders: !happenings.leaders.is_empty(),
        };
        for Injected { effects, start_ns, end_ns, .. } in &cluster.faults {
            for (nodes, state) in [(&effects.down, State::Down), (&effects.paused, State::Paused)] {
                for node in nodes {
                    cluster.spans[*node].push(Span { start_ns: *start_ns, end_ns: *end_ns, state });
                }
            }
        }
        cluster.add_crashes(operations, happenings);
        cluster.add_outsiders(operations);
        cluster.add_leaders(operations.end_ns, happenings);
        cluster
    }

    /// Earlier releases did not record when a node was back, so any sign of life counts.
    fn add_crashes(&mut self, operations: &Operations<'_>, happenings: &Happenings) {
        let settled_ns = happenings.phase_start(Phase::Settle);
        for death in happenings.deaths.iter().take(DEATHS_MAX) {
            let Some(node) = self.position(&death.node) else { continue };
            let (start_ns, symbol) = (death.time_ns, operations.history.symbols.get(&death.node));
            let first = operations.rows.partition_point(|row| row.invoke_ns < start_ns);
            let served = operations.rows[first..].iter().find(|row| {
                row.outcome == Outcome::Ok && operations.invocation(row).node == symbol
            });
            let restarts = self.faults.iter().filter(|it| it.effects.down.contains(&node));
            let signs = restarts.map(|it| it.end_ns).chain(served.map(|row| row.complete_ns));
            let end_ns =
                signs.chain(death.back_ns.or(settled_ns)).filter(|ns| *ns > start_ns).min();
            let end_ns = end_ns.unwrap_or(operations.end_ns);
            self.spans[node].push(Span { start_ns, end_ns, state: State::Crashed });
        }
    }

    fn add_outsiders(&mut self, operations: &Operations<'_>) {
        let mut ends_ns = vec![operations.end_ns; self.nodes.len()];
        for (at, name, is_member) in operations.history.model().memberships.iter().rev() {
            let Some(node) = self.position(name) else { continue };
            let end_ns = std::mem::replace(&mut ends_ns[node], at.time_ns);
            let span = Span { start_ns: at.time_ns, end_ns, state: State::Outside };
            self.spans[node].extend((!is_member).then_some(span));
        }
    }

    /// A node leads until another one does, or until it goes down.
    fn add_leaders(&mut self, run_end_ns: u64, happenings: &Happenings) {
        let outages: Vec<Vec<u64>> = self
            .spans
            .iter()
            .map(|spans| {
                let down = spans.iter().filter(|span| span.state >= State::Down);
                let mut starts: Vec<u64> = down.map(|span| span.start_ns).collect();
                starts.sort_unstable();
                starts
            })
            .collect();
        let ends = happenings.leaders.iter().skip(1).map(|leader| leader.time_ns);
        for (leader, next_ns) in happenings.leaders.iter().zip(ends.chain([run_end_ns])) {
            let Some(node) = self.position(&leader.node) else { continue };
            let (start_ns, outages) = (leader.time_ns, &outages[node]);
            let outage_ns = outages.get(outages.partition_point(|ns| *ns < start_ns));
            let end_ns = outage_ns.map_or(next_ns, |ns| next_ns.min(ns.saturating_sub(1)));
            let end_ns = end_ns.max(start_ns);
            self.spans[node].push(Span { start_ns, end_ns, state: State::Leader });
        }
    }

    pub(crate) fn position(&self, name: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node == name)
    }

    /// Every state that a node is in at this time: a leader may be paused.
    pub(crate) fn states_at(&self, node: usize, time_ns: u64) -> Vec<State> {
        let spans = self.spans[node].iter();
        let spans = spans.filter(|span| (span.start_ns..=span.end_ns).contains(&time_ns));
        let mut states: Vec<State> = spans.map(|span| span.state).collect();
        states.sort_unstable();
        states.dedup();
        states
    }

    /// How far faults have set the clock of a node ahead at this time, unless that is zero.
    pub(crate) fn clock_offset(&self, node: usize, time_ns: u64) -> Option<String> {
        let mut jumps = self.clock_jumps.iter().filter(|it| it.node == self.nodes[node]);
        let last = jumps.rfind(|it| it.time_ns <= time_ns)?;
        (last.to_ms != 0).then(|| last.describe_offset())
    }

    pub(crate) fn active_at(&self, time_ns: u64) -> impl Iterator<Item = &Injected<'a>> {
        self.faults.iter().filter(move |fault| fault.overlaps(time_ns, time_ns))
    }

    pub(crate) fn is_cut(&self, from: usize, to: usize, time_ns: u64) -> bool {
        self.active_at(time_ns).any(|fault| fault.effects.cuts.contains(&(from, to)))
    }
}

/// The names that the run gives, or else those that the history mentions.
fn node_names(
    facts: &RunFacts,
    context: &RunContext,
    operations: &Operations<'_>,
    happenings: &Happenings,
) -> Vec<String> {
    let mut names: Vec<String> = context.nodes.iter().map(|it| text::bounded(it, 40)).collect();
    if names.is_empty() {
        let mut symbols = Vec::new();
        for node in operations.rows.iter().filter_map(|row| operations.invocation(row).node) {
            if symbols.len() < NODES_MAX && !symbols.contains(&node) {
                symbols.push(node);
            }
        }
        names.extend(symbols.iter().map(|node| text::bounded(operations.history.text(*node), 40)));
        names.extend(happenings.leaders.iter().map(|leader| leader.node.clone()));
        names.extend(happenings.deaths.iter().map(|death| death.node.clone()));
        let numbered: Vec<String> = (1..=facts.nodes).map(|number| format!("n{number}")).collect();
        if names.iter().all(|name| numbered.contains(name)) {
            names = numbered;
        }
        names.shared_sort_by(|a, b| (a.len(), a).cmp(&(b.len(), b)));
        names.dedup();
    }
    names.truncate(NODES_MAX);
    names
}
