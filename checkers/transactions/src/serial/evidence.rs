//! A contradiction in words: what has to be true, step by step, and the circle that it ends in.
//!
//! ```text
//!   T5 read 1 of key x as T1 left it, and T7 wrote that key, too, after that read or before T1
//!   (only the first is possible); T7 read 2 of key y ..., and both lead round in a circle
//!
//!   T5 -rw-> T7 -rw-> T5
//! ```

use super::events::{Choice, Events};
use super::problem::{NONE, Problem};
use super::refutation::{self, Refutation, Taken};
use super::{Beside, Isolation};
use crate::atom::Atom;
use crate::cycles::{Cycle, Step};
use crate::explain::{self, name};
use crate::finding::{Finding, Reason, Reasons};
use crate::graph::Dep;
use crate::lattice::{self, Anomaly, Models};
use crate::table::{KeyId, Mop, Table, TxnId};
use checkers_core::verdict::AnomalyEvidence;

/// So many steps are told; the others are counted.
const TOLD_MAX: usize = 5;

/// A choice between two ways, and what became of it.
#[derive(Clone, Debug)]
struct Statement {
    /// Who read the key; nobody if two only wrote it.
    reader: Option<TxnId>,
    /// Who had written it; nobody if it was as it was at first.
    writer: Option<TxnId>,
    /// Who wrote it, too.
    other: TxnId,
    key: KeyId,
    taken: Taken,
}

/// Something that was decided between two transactions.
#[derive(Clone, Copy, Debug)]
struct Edge {
    from: TxnId,
    to: TxnId,
    dep: Dep,
    key: KeyId,
}

/// Why there is no order that explains every read.
#[derive(Clone, Debug)]
pub(crate) struct Refuted {
    isolation: Isolation,
    statements: Vec<Statement>,
    edges: Vec<Edge>,
    circles: Vec<Vec<Step>>,
    /// The first and the last transaction that it speaks of, by their numbers in the search.
    stretch: Option<(u32, u32)>,
    /// Choices that contradict each other, if they were too many to be told.
    untold: usize,
}

impl Refuted {
    /// What was read is a circle by itself.
    pub(super) fn by_circle(events: &Events<'_>) -> Self {
        let isolation = events.isolation;
        let (statements, edges, circles) = (Vec::new(), Vec::new(), Vec::new());
        Self { isolation, statements, edges, circles, stretch: None, untold: 0 }
    }

    pub(super) fn new(events: &Events<'_>, choices: Vec<Choice>) -> Self {
        let untold = choices.len();
        match refutation::smallest(events, choices) {
            Some(refutation) => Self::told(events, &refutation),
            None => Self { untold, ..Self::by_circle(events) },
        }
    }

    fn told(events: &Events<'_>, refutation: &Refutation) -> Self {
        let problem = events.problem;
        let mut told = Self::by_circle(events);
        let mut decided: Vec<(u32, u32)> = Vec::new();
        let mut txns = Vec::new();
        for taken in &refutation.taken {
            let (Taken::Only { choice, .. } | Taken::Neither { choice } | Taken::Cases { choice }) =
                taken;
            let choice = refutation.choices[*choice];
            let ways = choice.ways(events);
            txns.extend(
                ways.iter().flat_map(|(from, to)| [*from, *to]).filter_map(|e| events.txn(e)),
            );
            told.statements.push(statement(problem, choice, taken.clone()));
            let edge = |way: usize| edge(events, choice, way, ways[way]);
            match taken {
                Taken::Only { way, .. } => {
                    told.edges.push(edge(*way));
                    decided.push(ways[*way]);
                }
                Taken::Neither { .. } => {
                    for (at, (from, to)) in ways.iter().enumerate() {
                        let last = edge(at);
                        told.edges.push(last);
                        if let Some(way) = refutation::way(events, &decided, *to, *from) {
                            told.circles.push(told.circle(events, last, &way));
                        }
                    }
                }
                Taken::Cases { .. } => {}
            }
        }
        told.stretch = txns.iter().min().copied().zip(txns.iter().max().copied());
        told
    }

    /// How many choices it rests on.
    pub(super) fn choices(&self) -> usize {
        self.statements.len().max(self.untold)
    }

    /// Where the transactions are that it speaks of.
    pub(super) fn stretch(&self) -> Option<std::ops::Range<u32>> {
        self.stretch.map(|(first, last)| first.saturating_sub(super::STRETCHES[0])..last + 1)
    }

    /// The same, where the transactions of the search are counted from another one.
    pub(super) fn moved(self, by: u32) -> Self {
        let stretch = self.stretch.map(|(first, last)| (first + by, last + by));
        Self { stretch, ..self }
    }

    /// An edge, and the way back from its end to its beginning.
    fn circle(&self, events: &Events<'_>, edge: Edge, way: &[u32]) -> Vec<Step> {
        let problem = events.problem;
        let mut steps = vec![Step { from: edge.from, dep: edge.dep }];
        let (mut last, mut takes_time) = (None, false);
        for event in way {
            let Some(txn) = events.txn(*event) else {
                takes_time = true;
                continue;
            };
            let id = problem.txns[txn as usize];
            if let Some(before) = last.replace(txn).filter(|before| *before != txn) {
                let from = problem.txns[before as usize];
                let is_source = |v: &u32| problem.versions[*v as usize].writer == before;
                let decided = self.edges.iter().find(|edge| (edge.from, edge.to) == (from, id));
                let dep = match decided {
                    _ if takes_time => Dep::Realtime,
                    _ if problem.reads.of(txn).iter().any(is_source) => Dep::Wr,
                    Some(edge) => edge.dep,
                    None => Dep::Process,
                };
                steps.push(Step { from, dep });
            }
            takes_time = false;
        }
        steps
    }

    /// The anomaly that this is: a circle of which no more is known than the promise says. Where
    /// sessions or real time are promised, it may need them.
    fn anomaly(&self) -> Anomaly {
        use Anomaly::{
            G2Item, G2ItemProcess, G2ItemRealtime, GNonadjacentItem, GNonadjacentItemProcess,
            GNonadjacentItemRealtime,
        };
        match (self.isolation.snapshots, self.isolation.beside) {
            (false, Beside::Nothing) => G2Item,
            (false, Beside::Sessions) => G2ItemProcess,
            (false, Beside::Realtime) => G2ItemRealtime,
            (true, Beside::Nothing) => GNonadjacentItem,
            (true, Beside::Sessions) => GNonadjacentItemProcess,
            (true, Beside::Realtime) => GNonadjacentItemRealtime,
        }
    }

    /// The evidence, where these models are known to be broken.
    pub(crate) fn evidence(&self, table: &Table, broken: Models) -> AnomalyEvidence {
        let anomaly = self.anomaly();
        let told = Told { table, refuted: self };
        let sentence = told.sentence();
        let headline = format!("{}: {sentence}", anomaly.name());
        let spoken_of = |statement: &Statement| {
            let Statement { reader, writer, other, .. } = *statement;
            [reader, writer, Some(other)].into_iter().flatten()
        };
        let mut txns: Vec<TxnId> = self.statements.iter().flat_map(spoken_of).collect();
        txns.extend(self.circles.iter().flatten().map(|step| step.from));
        txns.sort();
        txns.dedup();
        let keys: Vec<KeyId> = self.statements.iter().map(|statement| statement.key).collect();
        let key = keys.first().copied().filter(|first| keys.iter().all(|key| key == first));
        let finding = Finding { anomaly, key, txns, sentence, count: 1 };
        let cycle = |steps: &Vec<Step>| Cycle { anomaly, steps: steps.clone() };
        let cycles: Vec<Cycle> = self.circles.iter().map(cycle).collect();
        // The cycle may go through a predicate, which repeatable read allows.
        let anomalies = [anomaly].into_iter().filter(|_| !table.has_predicates()).collect();
        let boundary = lattice::boundary_with(anomalies, broken);
        let types = vec![anomaly.name().to_owned()];
        let mut evidence = explain::evidence(table, &told, &[finding], &cycles, types, &boundary);
        evidence.sentence = headline;
        evidence
    }
}

fn statement(problem: &Problem, choice: Choice, taken: Taken) -> Statement {
    let txn = |txn: u32| (txn != NONE).then(|| problem.txns[txn as usize]);
    let writer = |version: u32| txn(problem.versions[version as usize].writer);
    let (reader, version, other) = match choice {
        Choice::Read { reader, version, other } => (txn(reader), version, other),
        Choice::Overlap { version, other } => (None, version, other),
    };
    let key = problem.keys[problem.versions[version as usize].key as usize];
    let other = writer(other).expect("only what was there at first has no writer");
    Statement { reader, writer: writer(version), other, key, taken }
}

fn edge(events: &Events<'_>, choice: Choice, way: usize, (from, to): (u32, u32)) -> Edge {
    let problem = events.problem;
    let id = |event| problem.txns[events.txn(event).expect("an event of a transaction") as usize];
    let (version, dep) = match choice {
        Choice::Read { version, .. } => (version, if way == 0 { Dep::Rw } else { Dep::Ww }),
        Choice::Overlap { version, .. } => (version, Dep::Ww),
    };
    let key = problem.keys[problem.versions[version as usize].key as usize];
    Edge { from: id(from), to: id(to), dep, key }
}

struct Told<'a> {
    table: &'a Table,
    refuted: &'a Refuted,
}

impl Told<'_> {
    fn sentence(&self) -> String {
        let Refuted { isolation, statements, untold, .. } = self.refuted;
        let what = if isolation.snapshots { "snapshots and commits" } else { "the transactions" };
        let mut sentence = format!("no order of {what} explains the reads");
        if statements.is_empty() {
            if *untold > 0 {
                sentence.push_str(&format!(": {untold} ordering choices contradict each other"));
            }
            return sentence;
        }
        // What comes last is what it all ends in.
        let left_out = statements.len().saturating_sub(TOLD_MAX);
        let told: Vec<String> =
            statements[left_out..].iter().map(|statement| self.statement(statement)).collect();
        let before = match left_out {
            0 => String::new(),
            more => format!("after {more} similar steps, "),
        };
        format!("{sentence}: {before}{}", told.join("; "))
    }

    fn statement(&self, statement: &Statement) -> String {
        let Statement { reader, writer, other, key, taken } = statement;
        let (table, key_text) = (self.table, explain::key(self.table, *key));
        let other = name(table, *other);
        let (said, ways) = match (reader, writer) {
            (Some(reader), Some(writer)) => {
                let value = table.text(self.left(*writer, *key));
                let (reader, writer) = (name(table, *reader), name(table, *writer));
                let said = format!(
                    "{reader} read {value} of key {key_text} from {writer}, and {other} also wrote \
                     that key, either after that read or before {writer}"
                );
                (said, 2)
            }
            (Some(reader), None) => {
                let reader = name(table, *reader);
                let said = format!(
                    "{reader} read nil of key {key_text}, so {other} wrote that key after that read"
                );
                (said, 1)
            }
            (None, writer) => {
                let writer = writer.map_or_default(|writer| name(table, writer));
                let said = format!(
                    "{writer} and {other} both wrote key {key_text}, so one committed before the \
                     other began"
                );
                (said, 2)
            }
        };
        let then = match taken {
            Taken::Only { .. } if ways == 1 => "",
            Taken::Only { way: 0, .. } => " (only the first is possible)",
            Taken::Only { .. } => " (only the second is possible)",
            Taken::Neither { .. } if ways == 1 => ", which creates a cycle",
            Taken::Neither { .. } => ", and both create a cycle",
            Taken::Cases { .. } => ", and both lead to such a contradiction",
        };
        format!("{said}{then}")
    }

    /// What a transaction left behind of a key.
    fn left(&self, txn: TxnId, key: KeyId) -> Atom {
        let mut writes = self.table.mops(txn).iter().rev().filter_map(|mop| match *mop {
            Mop::Write(other, value) | Mop::Append(other, value) if other == key => Some(value),
            _ => None,
        });
        writes.next().unwrap_or(Atom::NIL)
    }

    /// Where a transaction first did this.
    fn place(&self, txn: TxnId, wanted: impl Fn(&Mop) -> bool) -> Option<u32> {
        u32::try_from(self.table.mops(txn).iter().position(wanted)?).ok()
    }
}

impl Reasons for Told<'_> {
    fn precedence(&self) -> &'static [Dep] {
        &[Dep::Wr, Dep::Ww, Dep::Rw, Dep::Process, Dep::Realtime]
    }

    fn reason(&self, from: TxnId, to: TxnId, dep: Dep) -> Option<Reason> {
        let table = self.table;
        let (key, text, from_mop, to_mop);
        if dep == Dep::Wr {
            let read = |mop: &Mop| {
                matches!(*mop, Mop::Read(key, value)
                    if value != Atom::NIL && self.left(from, key) == value)
            };
            let at = self.place(to, read)?;
            key = table.mops(to)[at as usize].key();
            let value = self.left(from, key);
            let (value_text, key_text) = (table.text(value), explain::key(table, key));
            text = format!("wrote {value_text} to key {key_text}, and {} read it", name(table, to));
            from_mop = self.place(from, |mop| *mop == Mop::Write(key, value));
            to_mop = Some(at);
        } else {
            let edges = self.refuted.edges.iter();
            let edge =
                edges.clone().find(|edge| (edge.from, edge.to, edge.dep) == (from, to, dep))?;
            key = edge.key;
            let new = self.left(to, key);
            let (new_text, key_text) = (table.text(new), explain::key(table, key));
            let later = name(table, to);
            let is_write = |mop: &Mop, value: Atom| {
                [Mop::Write(key, value), Mop::Append(key, value)].contains(mop)
            };
            let own = |mop: &Mop| match dep {
                Dep::Rw => matches!(*mop, Mop::Read(k, _) | Mop::List(k, _) if k == key),
                _ => is_write(mop, self.left(from, key)),
            };
            from_mop = self.place(from, own);
            let did = if dep == Dep::Rw { "read" } else { "wrote" };
            text = format!("{did} key {key_text} before {later} wrote {new_text}");
            to_mop = self.place(to, |mop| is_write(mop, new));
        }
        Some(Reason { key: Some(key), from_mop, to_mop, text })
    }
}
