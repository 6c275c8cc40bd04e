//! One view: the answers of every node to some reads. It says which reads to repeat, until each
//! has given the same answer twice, on all replicas and as in an earlier view, or time is up.
//!
//! A value that keeps changing on every node of a quiet system varies by itself, and is left out.
//! A shape that keeps changing, such as the length of a list, means that the system is not quiet.

use super::answers::{Exclusions, Mismatch, Variation, mismatches, variations};
use crate::history::Op;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const MS: u64 = 1_000_000;

/// A system is quiet once no write has been sent, and no shape has changed, for so long.
const QUIET_AFTER_NS: u64 = 1000 * MS;

/// So many changes on each node show that a value varies by itself.
const CHANGES_MIN: u32 = 2;

/// Answers that still change get at least this long, which suffices for a value in seconds.
const CHANGING_WAIT_NS: u64 = 5000 * MS;

/// The pause between attempts doubles from the first of these up to the second.
const PAUSES_NS: (u64, u64) = (2 * MS, 250 * MS);

/// While nothing improves, only so many of the open reads are repeated.
const SAMPLED_READS_MAX: usize = 16;

#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    Value(Value),
    /// All errors are equal, since their texts may name the node.
    Error(String),
    Timeout,
}

/// The answer of one node to one read.
#[derive(Clone, Debug)]
pub struct Reply {
    /// The invocation in the history.
    pub index: usize,
    pub answer: Answer,
}

/// What the views of a run have learned about its answers.
#[derive(Debug, Default)]
pub struct Knowledge {
    pub exclusions: Exclusions,
    /// The exclusions that the user has not declared, in words.
    pub left_out: BTreeSet<String>,
    /// The nodes that have answered a read.
    answering: BTreeSet<usize>,
    /// Those that did not answer in the first view, although another node did.
    silent_at_first: BTreeSet<usize>,
    /// For each variation of an operation, how often each node has shown it while it was quiet.
    changes: BTreeMap<(&'static str, Variation), BTreeMap<usize, u32>>,
}

impl Knowledge {
    pub fn new(declared: Exclusions) -> Self {
        Self { exclusions: declared, ..Self::default() }
    }

    /// Whether a node refuses reads by design, as far as the run has shown.
    pub fn is_standby(&self, node: usize) -> bool {
        self.silent_at_first.contains(&node) && !self.answering.contains(&node)
    }

    pub fn leave_out(&mut self, of: &str, variation: Variation) {
        let text = match &variation {
            Variation::Order => format!("the order in the answer of {of}"),
            Variation::Field(pointer) if pointer.is_empty() => format!("the answer of {of}"),
            Variation::Field(pointer) => format!("{pointer} of {of}"),
        };
        if self.exclusions.add(of, variation) {
            self.left_out.insert(text);
        }
    }

    pub fn are_equal(&self, operation: &str, one: &Answer, other: &Answer) -> bool {
        match (one, other) {
            (Answer::Value(one), Answer::Value(other)) => {
                one == other
                    || self.exclusions.apply(operation, one)
                        == self.exclusions.apply(operation, other)
            }
            (Answer::Value(_), _) | (_, Answer::Value(_)) => false,
            _ => true,
        }
    }

    /// Empty unless both are values.
    pub fn mismatches(&self, operation: &str, one: &Answer, other: &Answer) -> Vec<Mismatch> {
        let (Answer::Value(one), Answer::Value(other)) = (one, other) else { return Vec::new() };
        mismatches(&self.exclusions.apply(operation, one), &self.exclusions.apply(operation, other))
    }
}

#[derive(Clone, Debug, Default)]
struct Cell {
    latest: Option<Reply>,
    /// Whether the reply before the latest one had the same answer.
    is_repeated: bool,
    changed_ns: u64,
}

/// What a view is compared with.
#[derive(Clone, Copy, Debug, Default)]
pub struct Expected<'a> {
    pub replicas_agree: bool,
    /// A view with the same reads and nodes.
    pub earlier: Option<&'a View>,
}

/// What a view needs next, or how it has ended. Nodes are positions in the cluster.
#[derive(Debug)]
pub enum Progress {
    /// Send these reads to every node, after this pause.
    Read {
        reads: Vec<usize>,
        pause_ns: u64,
    },
    Agreed,
    /// Two replicas, or one node in the earlier view and in this one.
    Different {
        read: usize,
        sides: [(usize, Reply); 2],
    },
    StillChanging {
        read: usize,
        node: usize,
    },
    TimedOut {
        read: usize,
        node: usize,
    },
    /// It has answered none of the reads.
    Silent {
        node: usize,
        last: Option<Reply>,
    },
}

#[derive(Clone, Debug)]
pub struct View {
    /// The first one is repeated with any other, to show that a node serves.
    pub reads: Vec<Op>,
    pub nodes: Vec<usize>,
    /// By read and by position in `nodes`.
    cells: Vec<Vec<Cell>>,
    began_ns: u64,
    deadline_ns: u64,
    /// When a write was last sent, or a shape last changed.
    disturbed_ns: u64,
    /// When a read last came to agree.
    improved_ns: u64,
    attempts: u32,
    open_before: usize,
    asked: Vec<usize>,
}

impl View {
    /// `written_ns` is when the last write ended.
    pub fn new(reads: Vec<Op>, nodes: Vec<usize>, written_ns: u64, wait_ns: (u64, u64)) -> Self {
        Self {
            cells: vec![vec![Cell::default(); nodes.len()]; reads.len()],
            reads,
            nodes,
            began_ns: wait_ns.0,
            deadline_ns: wait_ns.1,
            disturbed_ns: written_ns,
            improved_ns: 0,
            attempts: 0,
            open_before: usize::MAX,
            asked: Vec::new(),
        }
    }

    pub fn began_ns(&self) -> u64 {
        self.began_ns
    }

    pub fn wait_ns(&self) -> u64 {
        self.deadline_ns - self.began_ns
    }

    pub fn reply(&self, read: usize, node: usize) -> Option<&Reply> {
        self.cells[read][self.nodes.iter().position(|it| *it == node)?].latest.as_ref()
    }

    /// The same with only these reads.
    #[must_use]
    pub fn restricted_to(&self, reads: &[usize]) -> Self {
        let cells = reads.iter().map(|read| self.cells[*read].clone()).collect();
        Self {
            cells,
            reads: reads.iter().map(|it| self.reads[*it].clone()).collect(),
            ..self.clone()
        }
    }

    pub fn observe(
        &mut self,
        (read, node): (usize, usize),
        reply: Reply,
        now_ns: u64,
        known: &mut Knowledge,
    ) {
        let Some(position) = self.nodes.iter().position(|it| *it == node) else { return };
        if matches!(reply.answer, Answer::Value(_)) {
            known.answering.insert(node);
        }
        let (f, answer) = (self.reads[read].f, reply.answer.clone());
        let cell = &mut self.cells[read][position];
        let Some(Reply { answer: before, .. }) = cell.latest.replace(reply) else { return };
        cell.is_repeated = known.are_equal(f, &before, &answer);
        if cell.is_repeated {
            return;
        }
        cell.changed_ns = now_ns;
        let varied = match [&before, &answer] {
            [Answer::Value(one), Answer::Value(other)] => {
                let of = &known.exclusions;
                variations(&of.apply(f, one), &of.apply(f, other), of.is_unordered(f))
            }
            _ => None,
        };
        match varied {
            None => self.disturbed_ns = now_ns,
            Some(varied) if now_ns >= self.disturbed_ns + QUIET_AFTER_NS => {
                varied.into_iter().for_each(|it| self.count_change(f, it, node, known));
            }
            Some(_) => {}
        }
    }

    fn count_change(&self, f: &'static str, what: Variation, node: usize, known: &mut Knowledge) {
        let nodes = Vec::from_iter(self.compared(known).map(|it| it.1));
        let counts = known.changes.entry((f, what.clone())).or_default();
        *counts.entry(node).or_default() += 1;
        if nodes.iter().all(|node| counts.get(node) >= Some(&CHANGES_MIN)) {
            known.leave_out(f, what);
        }
    }

    /// The positions and the numbers of the nodes that have to agree.
    fn compared(&self, known: &Knowledge) -> impl Iterator<Item = (usize, usize)> {
        self.nodes.iter().copied().enumerate().filter(|(_, node)| !known.is_standby(*node))
    }

    fn has_value(&self, read: usize, position: usize) -> bool {
        let latest = self.cells[read][position].latest.as_ref();
        latest.is_some_and(|it| matches!(it.answer, Answer::Value(_)))
    }

    /// A node that has answered none of these reads.
    fn silent_node(&self, reads: &[usize], known: &Knowledge) -> Option<(usize, usize)> {
        self.compared(known).find(|(at, _)| reads.iter().all(|read| !self.has_value(*read, *at)))
    }

    fn disagreement(
        &self,
        read: usize,
        expected: Expected<'_>,
        known: &Knowledge,
    ) -> Option<[(usize, Reply); 2]> {
        let latest =
            |(at, node): (usize, usize)| Some((node, self.cells[read][at].latest.as_ref()?));
        let replies = Vec::from_iter(self.compared(known).filter_map(latest));
        let of_earlier = replies.iter().filter_map(|&(node, reply)| {
            Some([(node, expected.earlier?.reply(read, node)?), (node, reply)])
        });
        let of_replicas = replies.iter().filter(|_| expected.replicas_agree);
        let mut pairs = of_earlier.chain(of_replicas.map(|other| [replies[0], *other]));
        let f = self.reads[read].f;
        let pair = pairs.find(|[one, other]| !known.are_equal(f, &one.1.answer, &other.1.answer));
        Some(pair?.map(|(node, reply)| (node, reply.clone())))
    }

    pub fn next(&mut self, now_ns: u64, expected: Expected<'_>, known: &Knowledge) -> Progress {
        let all = Vec::from_iter(0..self.reads.len());
        let is_silent = self.silent_node(&all, known).is_some();
        let is_open = |read: &usize| {
            is_silent && *read == 0
                || self.compared(known).any(|(at, _)| !self.cells[*read][at].is_repeated)
                || self.disagreement(*read, expected, known).is_some()
        };
        let mut open = Vec::from_iter(all.iter().copied().filter(is_open));
        if open.is_empty() {
            return Progress::Agreed;
        }
        self.attempts += 1;
        let has_improved = open.len() < std::mem::replace(&mut self.open_before, open.len());
        if has_improved && self.attempts > 3 {
            self.improved_ns = now_ns;
        }
        if self.attempts > 2 && !has_improved {
            // Other open reads may have an answer that is long out of date.
            let current = Vec::from_iter(self.asked.iter().copied().filter(|it| open.contains(it)));
            if now_ns >= self.deadline_ns
                && let Some(end) = self.conclude(&current, now_ns, expected, known)
            {
                return end;
            }
            let mut operations = BTreeSet::new();
            open.retain(|read| operations.insert(self.reads[*read].f));
            open.truncate(SAMPLED_READS_MAX);
        }
        if open[0] != 0 {
            open.insert(0, 0);
        }
        self.asked.clone_from(&open);
        let doublings = self.attempts.checked_sub(3);
        let pause_ns = doublings.map_or(0, |it| (PAUSES_NS.0 << it.min(10)).min(PAUSES_NS.1));
        Progress::Read { reads: open, pause_ns }
    }

    /// Nothing if it is too early to say that changing answers will never stop.
    fn conclude(
        &self,
        reads: &[usize],
        now_ns: u64,
        expected: Expected<'_>,
        known: &Knowledge,
    ) -> Option<Progress> {
        if let Some((at, node)) = self.silent_node(&self.asked, known) {
            return Some(Progress::Silent { node, last: self.cells[0][at].latest.clone() });
        }
        let halfway_ns = self.began_ns.midpoint(now_ns);
        let changing_node = |read: usize| {
            let is_changing = |it: &Cell| it.changed_ns > halfway_ns || !it.is_repeated;
            self.compared(known).find(|(at, _)| is_changing(&self.cells[read][*at]))
        };
        // A node that is still catching up has some answers that happen to be steady.
        let is_quiet = self.disturbed_ns.max(self.improved_ns) <= halfway_ns;
        let steady =
            reads.iter().copied().filter(|read| is_quiet && changing_node(*read).is_none());
        let mut timed_out = None;
        for (read, sides) in
            steady.filter_map(|it| Some((it, self.disagreement(it, expected, known)?)))
        {
            match sides.iter().find(|(_, reply)| reply.answer == Answer::Timeout) {
                Some((node, _)) => timed_out = Some(Progress::TimedOut { read, node: *node }),
                None => return Some(Progress::Different { read, sides }),
            }
        }
        let changing = reads.iter().find_map(|read| Some((*read, changing_node(*read)?.1)));
        let changing = changing.filter(|_| now_ns >= self.began_ns + CHANGING_WAIT_NS);
        timed_out.or(changing.map(|(read, node)| Progress::StillChanging { read, node }))
    }

    /// Learns from the view before any write. A field in which the nodes differ even then
    /// describes the node, and not the data. Returns a read that every serving node has answered.
    pub fn learn_from_baseline(&self, known: &mut Knowledge) -> Option<Op> {
        if !known.answering.is_empty() {
            let silent = self.nodes.iter().filter(|node| !known.answering.contains(node));
            known.silent_at_first = silent.copied().collect();
        }
        for (read, cells) in self.reads.iter().zip(&self.cells) {
            let answers =
                Vec::from_iter(cells.iter().flat_map(|it| &it.latest).map(|it| &it.answer));
            let pairs = answers.iter().map(|other| known.mismatches(read.f, answers[0], other));
            for field in Vec::from_iter(pairs.flatten().filter(Mismatch::is_plain_field)) {
                known.leave_out(read.f, Variation::Field(field.pointer()));
                for answer in &answers {
                    if let Answer::Value(answer) = answer
                        && let Some(value) = answer.pointer(&field.pointer())
                    {
                        known.exclusions.add_node_value(field.pointer(), value.clone());
                    }
                }
            }
        }
        let is_served = |read: &usize| self.compared(known).all(|it| self.has_value(*read, it.0));
        (0..self.reads.len()).find(is_served).map(|read| self.reads[read].clone())
    }
}
