//! Promises about what a reader sees, where cycles alone do not tell.
//!
//! ```text
//!   T1   append photo 1
//!   T2   r photo [1]     append comment 1
//!   T3   r comment [1]   r photo []             T3 sees T2, and T2 sees T1: so T3 has to see T1
//!
//!   monotonic atomic view   whose append was read, is seen by all later reads
//!   read atomic             whose append is read, is seen by all reads
//!   causal (Cerone)         ... and so is whoever they see
//!   causal                  ... and whatever one's own process did before
//!   update atomic, parallel snapshot isolation
//!                           ... and whoever appended to a key before the transaction did
//!   prefix                  ... and whoever comes before one that is seen
//! ```
//!
//! The definitions are those of Bailis et al. (VLDB 2013) and of Cerone, Bernardi and Gotsman
//! (CONCUR 2015); a list is the appends of all that are seen. Every breach is a cycle of the
//! dependencies, too, so that only components are looked at.
//!
//! Two transactions that appended to one key, and whose appends nobody read, come in one order or
//! the other. Where neither saw what the other one did, neither can be the later one: snapshot
//! isolation forbids it, and no cycle of known dependencies shows it.

use super::Append;
use super::orders::{NONE, Slot};
use super::tally::Words;
use crate::atom::Atom;
use crate::cycles::{Cycle, Step, classify};
use crate::finding::Finding;
use crate::graph::{Dep, Graph, components};
use crate::lattice::{self, Anomaly, Model, Models};
use crate::table::{KeyId, List, Mop, TxnId};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::VecDeque;

/// Transactions that are named on the way from a reader to what it missed.
const NAMED_MAX: usize = 5;

/// What breaks a promise.
#[derive(Debug)]
pub(crate) enum Breach {
    Finding(Finding),
    Cycle(Cycle),
}

impl Breach {
    /// What it is called.
    pub(crate) fn anomaly(&self) -> Anomaly {
        match self {
            Self::Finding(finding) => finding.anomaly,
            Self::Cycle(cycle) => cycle.anomaly,
        }
    }
}

/// The search took more steps than it may.
#[derive(Debug)]
pub(crate) struct Unfinished;

/// Whom a reader has to see, beside those whose appends it reads.
#[derive(Clone, Copy, Debug)]
struct Rule {
    /// Only reads after the one that saw a transaction have to see it, too.
    monotonic: bool,
    /// Whom those see that it sees.
    causes: bool,
    /// Who appended to a key before it did.
    conflicts: bool,
    /// What its process did before.
    sessions: bool,
}

impl Rule {
    fn of(model: Model) -> Option<Self> {
        let direct = Self { monotonic: false, causes: false, conflicts: false, sessions: false };
        Some(match model {
            Model::MonotonicAtomicView => Self { monotonic: true, ..direct },
            Model::ReadAtomic => direct,
            Model::UpdateAtomic => Self { conflicts: true, ..direct },
            Model::CausalCerone | Model::Prefix => Self { causes: true, ..direct },
            Model::Causal => Self { causes: true, sessions: true, ..direct },
            Model::ParallelSnapshotIsolation => Self { causes: true, conflicts: true, ..direct },
            _ => return None,
        })
    }

    fn anomaly(self) -> Anomaly {
        match self {
            Self { monotonic: true, .. } => Anomaly::GMonotonic,
            Self { causes: false, conflicts: false, .. } => Anomaly::FracturedRead,
            Self { sessions: true, .. } => Anomaly::GSingleItemProcess,
            _ => Anomaly::GSingleItem,
        }
    }
}

/// Whether nothing else breaks this model than an anomaly that the lattice names, or a breach.
pub(crate) fn is_all(model: Model) -> bool {
    let views = [
        Model::MonotonicAtomicView,
        Model::ReadAtomic,
        Model::CausalCerone,
        Model::Causal,
        Model::Prefix,
    ];
    views.contains(&model)
}

impl Append<'_> {
    /// Looks for what breaks this model although no anomaly does.
    ///
    /// # Errors
    /// When so many steps do not suffice.
    pub(crate) fn breach(
        &self,
        model: Model,
        graph: &Graph,
        steps_max: u64,
    ) -> Result<Option<Breach>, Unfinished> {
        let rule = Rule::of(model);
        let contained = lattice::contained(Models::default().with(model));
        let ordered = contained.has(Model::ConsistentView) || contained.has(Model::UpdateAtomic);
        if rule.is_none() && !ordered {
            return Ok(None);
        }
        let mut steps = steps_max;
        let previous = match rule {
            Some(Rule { sessions: true, .. }) => previous(graph),
            _ => FxHashMap::default(),
        };
        for vertices in &components(graph).list {
            let mut members: Vec<TxnId> =
                vertices.iter().filter(|at| **at < graph.txns()).map(|at| TxnId(*at)).collect();
            members.sort();
            let sources = FxHashMap::default();
            let mut views = Views { append: self, steps: &mut steps, previous: &previous, sources };
            let mut found = None;
            if let Some(rule) = rule {
                found = views.missed(rule, &members)?.map(Breach::Finding);
            }
            if found.is_none() && ordered {
                found = views.unordered(&members)?.map(Breach::Finding);
            }
            if found.is_none() && model == Model::Prefix {
                found = views.fork(graph, &members)?.map(Breach::Cycle);
            }
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }
}

struct Views<'a> {
    append: &'a Append<'a>,
    steps: &'a mut u64,
    /// By transaction, what its process did before it, where that counts.
    previous: &'a FxHashMap<TxnId, TxnId>,
    /// By transaction, whose appends it read.
    sources: FxHashMap<TxnId, Vec<TxnId>>,
}

impl Views<'_> {
    fn spend(&mut self, steps: usize) -> Result<(), Unfinished> {
        *self.steps = self.steps.checked_sub(steps as u64 + 1).ok_or(Unfinished)?;
        Ok(())
    }

    fn slot(&self, key: KeyId, element: Atom) -> Option<Slot> {
        self.append.orders.slot(key, element)
    }

    /// Who appended what a read found, without the reader itself.
    fn writers(&mut self, id: TxnId, key: KeyId, list: List) -> Result<Vec<TxnId>, Unfinished> {
        let elements = self.append.table.elements(key, list);
        self.spend(elements.len())?;
        let mut writers: Vec<TxnId> = elements
            .iter()
            .filter_map(|element| self.slot(key, *element)?.writer.possible().map(TxnId))
            .filter(|writer| *writer != id)
            .collect();
        writers.dedup();
        Ok(writers)
    }

    /// Whether a transaction read an append of another one.
    fn reads_of(&mut self, reader: TxnId, writer: TxnId) -> Result<bool, Unfinished> {
        for (key, list) in lists(self.append.table.mops(reader)) {
            if self.writers(reader, key, list)?.contains(&writer) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whom a transaction has to see by itself.
    fn sees(&mut self, rule: Rule, id: TxnId) -> Result<Vec<TxnId>, Unfinished> {
        if let Some(known) = self.sources.get(&id) {
            return Ok(known.clone());
        }
        let mut sees: Vec<TxnId> = self.previous.get(&id).copied().into_iter().collect();
        for mop in self.append.table.mops(id) {
            match *mop {
                Mop::List(key, list) => sees.extend(self.writers(id, key, list)?),
                Mop::Append(key, element) if rule.conflicts => {
                    let before = self.slot(key, element).map_or(0, |slot| slot.position);
                    let writers = self.append.orders.writers(key);
                    let before = &writers[..writers.len().min(before as usize)];
                    self.spend(before.len())?;
                    let before = before.iter().filter_map(|writer| writer.possible().map(TxnId));
                    sees.extend(before.filter(|writer| *writer != id));
                }
                _ => {}
            }
        }
        sees.sort();
        sees.dedup();
        self.sources.insert(id, sees.clone());
        Ok(sees)
    }

    /// A read that misses an append of somebody whom its transaction has to see.
    fn missed(&mut self, rule: Rule, members: &[TxnId]) -> Result<Option<Finding>, Unfinished> {
        let table = self.append.table;
        for &reader in members.iter().filter(|id| table.txn(**id).is_ok()) {
            let reads: Vec<(KeyId, List)> = lists(table.mops(reader)).collect();
            if rule.monotonic {
                let mut seen: Vec<TxnId> = Vec::new();
                for (at, (key, list)) in reads.iter().enumerate() {
                    for &writer in &seen {
                        if let Some(missed) = self.lacks(&reads[at..=at], writer)? {
                            return Ok(Some(self.told(rule, reader, missed, &[writer])));
                        }
                    }
                    seen.extend(self.writers(reader, *key, *list)?);
                    seen.sort();
                    seen.dedup();
                }
                continue;
            }
            // Breadth first, so that the way to what was missed is short.
            let mut by: FxHashMap<TxnId, TxnId> = FxHashMap::default();
            let mut queue = VecDeque::from([reader]);
            while let Some(here) = queue.pop_front() {
                if here != reader
                    && let Some(missed) = self.lacks(&reads, here)?
                {
                    let mut way = vec![here];
                    while let Some(before) = by.get(&way[way.len() - 1]).filter(|at| **at != reader)
                    {
                        way.push(*before);
                    }
                    way.reverse();
                    return Ok(Some(self.told(rule, reader, missed, &way)));
                }
                if here != reader && !rule.causes {
                    continue;
                }
                for next in self.sees(rule, here)? {
                    if next != reader
                        && members.binary_search(&next).is_ok()
                        && !by.contains_key(&next)
                    {
                        by.insert(next, here);
                        queue.push_back(next);
                    }
                }
            }
        }
        Ok(None)
    }

    /// What one of these reads lacks of what a transaction appended, if one does.
    fn lacks(
        &mut self,
        reads: &[(KeyId, List)],
        writer: TxnId,
    ) -> Result<Option<(KeyId, List, Atom)>, Unfinished> {
        let table = self.append.table;
        let mops = table.mops(writer);
        self.spend(mops.len() * reads.len())?;
        let lacking = |(key, list): &(KeyId, List)| {
            let lacks = |mop: &Mop| match *mop {
                Mop::Append(other, element) if other == *key => {
                    let last =
                        self.slot(other, element).is_some_and(|slot| !slot.writer.intermediate());
                    let held = || self.append.orders.holds(table, *key, *list, element);
                    (last && !held()).then_some((*key, *list, element))
                }
                _ => None,
            };
            mops.iter().find_map(lacks)
        };
        Ok(reads.iter().find_map(lacking))
    }

    /// The breach in words; `way` leads from whom the reader sees to whom it missed.
    fn told(
        &self,
        rule: Rule,
        reader: TxnId,
        (key, list, element): (KeyId, List, Atom),
        way: &[TxnId],
    ) -> Finding {
        let words = Words(self.append.table);
        let list = words.list(self.append.table.elements(key, list));
        let missed = way[way.len() - 1];
        let mut sentence = format!(
            "{} read key {} as {list}, without the {} of {}, ",
            words.txn(reader),
            words.key(key),
            words.element(element),
            words.txn(missed),
        );
        let saw = if rule.sessions { "follows" } else { "saw" };
        sentence.push_str(&match way {
            [_] if rule.monotonic => {
                "although it had already seen another append of that transaction".to_owned()
            }
            [one] if self.previous.get(&reader) == Some(one) => {
                "which precedes it in the same process".to_owned()
            }
            [_] => "which must be visible to it through another key".to_owned(),
            _ => {
                let names = way[..way.len() - 1].iter().take(NAMED_MAX).map(|id| words.txn(*id));
                let names = names.collect::<Vec<_>>().join(&format!(", which {saw} "));
                let more = (way.len() - 1).saturating_sub(NAMED_MAX);
                let more = if more > 0 { format!(" via {more} more") } else { String::new() };
                format!("although it {saw} {names}, which {saw} that transaction{more}")
            }
        });
        let txns = std::iter::once(reader).chain(way.iter().copied()).collect();
        Finding { anomaly: rule.anomaly(), key: Some(key), txns, sentence, count: 1 }
    }

    /// Two transactions that appended to one key unseen, and that missed each other.
    fn unordered(&mut self, members: &[TxnId]) -> Result<Option<Finding>, Unfinished> {
        let table = self.append.table;
        let mut unseen: Vec<(KeyId, TxnId)> = Vec::new();
        for &id in members.iter().filter(|id| table.txn(**id).is_ok()) {
            for mop in table.mops(id) {
                if let Mop::Append(key, element) = *mop
                    && self.slot(key, element).is_some_and(|slot| slot.position == NONE)
                {
                    unseen.push((key, id));
                }
            }
        }
        unseen.sort();
        unseen.dedup();
        for of_key in unseen.chunk_by(|one, other| one.0 == other.0) {
            for (at, &(key, one)) in of_key.iter().enumerate() {
                let reads: Vec<(KeyId, List)> = lists(table.mops(one)).collect();
                for &(_, other) in &of_key[at + 1..] {
                    let Some(missed) = self.lacks(&reads, other)? else { continue };
                    let others: Vec<(KeyId, List)> = lists(table.mops(other)).collect();
                    let Some(too) = self.lacks(&others, one)? else { continue };
                    return Ok(Some(self.blind(key, (one, missed), (other, too))));
                }
            }
        }
        Ok(None)
    }

    fn blind(
        &self,
        key: KeyId,
        (one, missed): (TxnId, (KeyId, List, Atom)),
        (other, too): (TxnId, (KeyId, List, Atom)),
    ) -> Finding {
        let words = Words(self.append.table);
        let lacked = |who: TxnId, (key, list, element): (KeyId, List, Atom)| {
            let list = words.list(self.append.table.elements(key, list));
            format!(
                "{} read key {} as {list}, without the {}",
                words.txn(who),
                words.key(key),
                words.element(element)
            )
        };
        let sentence = format!(
            "{} and {} both appended to key {}, so one must see the other; but {}, and {}",
            words.txn(one),
            words.txn(other),
            words.key(key),
            lacked(one, missed),
            lacked(other, too),
        );
        let txns = vec![one, other];
        Finding { anomaly: Anomaly::GSingleItem, key: Some(key), txns, sentence, count: 1 }
    }

    /// A cycle in which every anti-dependency follows a read: no order of commits has all snapshots
    /// as beginnings of it. A transaction's snapshot is before its commit, after all commits that
    /// it read from, and before those that it missed.
    fn fork(&mut self, graph: &Graph, members: &[TxnId]) -> Result<Option<Cycle>, Unfinished> {
        let inside = |vertex: u32| members.binary_search(&TxnId(vertex)).is_ok();
        let mut best: Option<Vec<Step>> = None;
        for &start in members {
            // Commits, and how each was come to.
            let mut by: FxHashMap<u32, (u32, Vec<Step>)> = FxHashMap::default();
            let mut queue = VecDeque::from([start.0]);
            let mut closed = false;
            while let Some(here) = queue.pop_front().filter(|_| !closed) {
                let mut arrive = |to: u32, steps: Vec<Step>| {
                    if inside(to) && !by.contains_key(&to) {
                        by.insert(to, (here, steps));
                        queue.push_back(to);
                        closed |= to == start.0;
                    }
                };
                for (to, deps) in graph.out(here) {
                    self.spend(1)?;
                    if deps.has(Dep::Ww) {
                        arrive(to, vec![Step { from: TxnId(here), dep: Dep::Ww }]);
                    }
                    // Who read its own append read what stands before it, too.
                    let wr = deps.has(Dep::Wr);
                    if wr || deps.has(Dep::Ww) && self.reads_of(TxnId(to), TxnId(here))? {
                        let dep = if wr { Dep::Wr } else { Dep::Ww };
                        let read = Step { from: TxnId(here), dep };
                        arrive(to, vec![read]);
                        let overwritten = after(graph, to);
                        self.spend(overwritten.len())?;
                        for next in overwritten {
                            arrive(next, vec![read, Step { from: TxnId(to), dep: Dep::Rw }]);
                        }
                    }
                }
            }
            if closed {
                let mut steps = Vec::new();
                let mut here = start.0;
                loop {
                    let (before, way) = &by[&here];
                    steps.splice(0..0, way.iter().copied());
                    here = *before;
                    if here == start.0 {
                        break;
                    }
                }
                if best.as_ref().is_none_or(|best| steps.len() < best.len()) {
                    best = Some(steps);
                }
            }
        }
        Ok(best.and_then(|steps| {
            let deps: Vec<Dep> = steps.iter().map(|step| step.dep).collect();
            Some(Cycle { anomaly: classify(&deps)?, steps })
        }))
    }
}

/// By transaction, the one before it in its process.
fn previous(graph: &Graph) -> FxHashMap<TxnId, TxnId> {
    let edges = (0..graph.txns()).flat_map(|from| graph.out(from).map(move |out| (from, out)));
    let sessions = edges.filter(|(_, (_, deps))| deps.has(Dep::Process));
    sessions.map(|(from, (to, _))| (TxnId(to), TxnId(from))).collect()
}

fn lists(mops: &[Mop]) -> impl Iterator<Item = (KeyId, List)> + '_ {
    mops.iter().filter_map(|mop| match *mop {
        Mop::List(key, list) => Some((key, list)),
        _ => None,
    })
}

/// Who overwrote what a transaction read, over auxiliary vertices, too.
fn after(graph: &Graph, reader: u32) -> Vec<u32> {
    let overwrites = graph.out(reader).filter(|(_, deps)| deps.has(Dep::Rw));
    let mut stack: Vec<u32> = overwrites.map(|(to, _)| to).collect();
    let (mut met, mut found) = (FxHashSet::default(), Vec::new());
    while let Some(vertex) = stack.pop() {
        if vertex < graph.txns() {
            found.extend((vertex != reader).then_some(vertex));
        } else if met.insert(vertex) {
            stack.extend_from_slice(graph.targets(vertex));
        }
    }
    found
}
