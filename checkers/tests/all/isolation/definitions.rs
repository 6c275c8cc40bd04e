//! What isolation levels are, word by word: every order of a few transactions is tried.
//!
//! ```text
//!   arbitration   one order of all transactions that took effect
//!   visibility    for each transaction, the earlier ones that it sees
//!
//!   read atomic        a read finds what the seen ones left behind, in the order of arbitration
//!   update atomic      ... and of two that write one key, the later one sees the earlier one
//!   causal (Cerone)    ... and whoever is seen by somebody that is seen, is seen
//!   causal             ... and whatever the same session did before, is seen
//!   parallel snapshot  both of these
//!   prefix             ... and whatever comes before somebody that is seen, is seen
//!   snapshot           prefix, and of two that write one key, the later one sees the earlier one
//!   serializable       everything earlier is seen
//! ```
//!
//! These are the axioms of Cerone, Bernardi and Gotsman (CONCUR 2015). Read committed and the
//! monotonic atomic view are older and speak of single reads: only what was committed is read, in
//! its final form; and once an effect of a transaction was seen, all later reads see all of its
//! effects (Bailis et al., VLDB 2013).
//!
//! A list is the appends of everybody that is seen. One thing is added to the axioms: all reads of
//! a list agree on one order, so that each is how the order begins, with the reader's own appends,
//! too. Every model of the lattice contains Adya's read uncommitted, and that has one order of the
//! versions of each key.

use checkers_transactions::lattice::Model;

/// How a transaction ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Ok,
    Info,
    Fail,
}

/// A step of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// A write of a register, or an append to a list.
    Write(usize, u32),
    /// What was read: of a register at most one value.
    Read(usize, Vec<u32>),
}

#[derive(Clone, Debug)]
pub(crate) struct Txn {
    /// Those of one session come one after another. Nothing comes after an `info`.
    pub(crate) session: usize,
    pub(crate) end: End,
    pub(crate) steps: Vec<Step>,
}

/// The models that are defined here.
pub(crate) const MODELS: [Model; 10] = [
    Model::ReadCommitted,
    Model::MonotonicAtomicView,
    Model::ReadAtomic,
    Model::UpdateAtomic,
    Model::CausalCerone,
    Model::Causal,
    Model::ParallelSnapshotIsolation,
    Model::Prefix,
    Model::SnapshotIsolation,
    Model::Serializable,
];

/// A history, and whether its keys are lists.
pub(crate) struct History<'a> {
    txns: &'a [Txn],
    lists: bool,
    /// By transaction and key, what was written.
    writes: Vec<Vec<Vec<u32>>>,
}

/// Those that took effect so far, in the order of arbitration, each with whom it sees: a bit for
/// each place.
type Placed = Vec<(usize, u32)>;

impl<'a> History<'a> {
    pub(crate) fn new(txns: &'a [Txn], lists: bool, keys: usize) -> Self {
        let written = |txn: &Txn| {
            let mut written = vec![Vec::new(); keys];
            for step in &txn.steps {
                if let Step::Write(key, value) = step {
                    written[*key].push(*value);
                }
            }
            written
        };
        Self { txns, lists, writes: txns.iter().map(written).collect() }
    }

    /// Whether some order explains every read.
    pub(crate) fn keeps(&self, model: Model) -> bool {
        let undecided: Vec<usize> =
            (0..self.txns.len()).filter(|txn| self.txns[*txn].end == End::Info).collect();
        // What nobody heard of happened or did not.
        (0..1_u32 << undecided.len()).any(|chosen| {
            let happened = |txn: &usize| match undecided.iter().position(|other| other == txn) {
                Some(at) => chosen & 1 << at != 0,
                None => self.txns[*txn].end == End::Ok,
            };
            let left: Vec<usize> = (0..self.txns.len()).filter(happened).collect();
            self.order(model, &left, &mut Vec::new())
        })
    }

    fn order(&self, model: Model, left: &[usize], placed: &mut Placed) -> bool {
        if left.is_empty() {
            return true;
        }
        // These speak of single reads, or of everything that is earlier.
        use Model::{MonotonicAtomicView, ReadCommitted, Serializable};
        let everybody = (1_u32 << placed.len()) - 1;
        let all = matches!(model, ReadCommitted | MonotonicAtomicView | Serializable);
        let first = if all { everybody } else { 0 };
        left.iter().any(|&next| {
            let rest: Vec<usize> = left.iter().copied().filter(|other| *other != next).collect();
            (first..=everybody).any(|seen| {
                if !self.allows(model, next, seen, placed) {
                    return false;
                }
                placed.push((next, seen));
                let found = self.order(model, &rest, placed);
                placed.pop();
                found
            })
        })
    }

    fn writes(&self, txn: usize, key: usize) -> &[u32] {
        &self.writes[txn][key]
    }

    fn conflict(&self, one: usize, other: usize) -> bool {
        let both = self.writes[one].iter().zip(&self.writes[other]);
        both.into_iter().any(|(one, other)| !one.is_empty() && !other.is_empty())
    }

    /// Whether a transaction may come next and see these.
    fn allows(&self, model: Model, txn: usize, seen: u32, placed: &Placed) -> bool {
        use Model::*;
        if matches!(model, ReadCommitted | MonotonicAtomicView) {
            return self.reads_are_committed(model, txn, placed);
        }
        let sees = |at: usize| seen & 1 << at != 0;
        let places = || 0..placed.len();
        let axioms = match model {
            ReadAtomic | Serializable => true,
            UpdateAtomic => self.sees_what_it_overwrites(txn, seen, placed),
            CausalCerone => places().filter(|at| sees(*at)).all(|at| placed[at].1 & !seen == 0),
            Causal => {
                self.sees_its_session(txn, seen, placed)
                    && places().filter(|at| sees(*at)).all(|at| placed[at].1 & !seen == 0)
            }
            ParallelSnapshotIsolation => {
                self.sees_what_it_overwrites(txn, seen, placed)
                    && places().filter(|at| sees(*at)).all(|at| placed[at].1 & !seen == 0)
            }
            Prefix => seen & (seen + 1) == 0,
            SnapshotIsolation => {
                seen & (seen + 1) == 0 && self.sees_what_it_overwrites(txn, seen, placed)
            }
            other => panic!("{} is not defined here", other.name()),
        };
        axioms && self.reads_what_it_sees(txn, seen, placed)
    }

    fn sees_its_session(&self, txn: usize, seen: u32, placed: &Placed) -> bool {
        let session = self.txns[txn].session;
        let before = |other: &usize| {
            self.txns[*other].session == session && self.txns[*other].end == End::Ok
        };
        (0..txn).filter(before).all(|other| {
            let place = placed.iter().position(|(placed, _)| *placed == other);
            place.is_some_and(|at| seen & 1 << at != 0)
        })
    }

    fn sees_what_it_overwrites(&self, txn: usize, seen: u32, placed: &Placed) -> bool {
        let missed = placed.iter().enumerate().filter(|(at, _)| seen & 1 << at == 0);
        missed.into_iter().all(|(_, (other, _))| !self.conflict(txn, *other))
    }

    /// Whether each read finds what those that are seen left behind, and then the transaction's own
    /// steps.
    fn reads_what_it_sees(&self, txn: usize, seen: u32, placed: &Placed) -> bool {
        let mut own: Vec<(usize, u32)> = Vec::new();
        for step in &self.txns[txn].steps {
            match step {
                Step::Write(key, value) => own.push((*key, *value)),
                Step::Read(..) if self.txns[txn].end != End::Ok => {}
                Step::Read(key, found) => {
                    let mut held = Vec::new();
                    let mut missed = false;
                    for (at, (other, _)) in placed.iter().enumerate() {
                        let writes = self.writes(*other, *key);
                        if seen & 1 << at != 0 {
                            if missed && self.lists && !writes.is_empty() {
                                return false;
                            }
                            held.extend(writes);
                        } else {
                            missed |= !writes.is_empty();
                        }
                    }
                    let before = held.len();
                    held.extend(own.iter().filter(|(other, _)| other == key).map(|(_, v)| *v));
                    if missed && self.lists && held.len() > before {
                        return false;
                    }
                    if !self.lists {
                        held.drain(..held.len().saturating_sub(1));
                    }
                    if held != *found {
                        return false;
                    }
                }
            }
        }
        true
    }

    /// Whether each read finds the transaction's own writes, or else a committed version; and
    /// nothing of what it saw before is missing, if the view has to be monotonic.
    fn reads_are_committed(&self, model: Model, txn: usize, placed: &Placed) -> bool {
        let Txn { end, steps, .. } = &self.txns[txn];
        if *end != End::Ok {
            return true;
        }
        let mut own: Vec<(usize, u32)> = Vec::new();
        // By place, whose effects were seen.
        let mut seen = vec![false; placed.len()];
        for step in steps {
            let (key, found) = match step {
                Step::Write(key, value) => {
                    own.push((*key, *value));
                    continue;
                }
                Step::Read(key, found) => (*key, found),
            };
            let mine: Vec<u32> =
                own.iter().filter(|(other, _)| *other == key).map(|(_, value)| *value).collect();
            let required = if self.lists { &mine[..] } else { &mine[mine.len().max(1) - 1..] };
            if !required.iter().all(|value| found.contains(value)) {
                return false;
            }
            // So many of the transactions before left their version of the key.
            let versions = (0..=placed.len()).filter(|count| {
                let mut held: Vec<u32> = Vec::new();
                for (other, _) in &placed[..*count] {
                    held.extend(self.writes(*other, key));
                }
                if !self.lists {
                    held.drain(..held.len().saturating_sub(1));
                }
                held == *found
                    || *count == placed.len() && self.lists && {
                        (1..=mine.len()).any(|so_far| {
                            found.len() == held.len() + so_far
                                && found.starts_with(&held)
                                && found.ends_with(&mine[..so_far])
                        })
                    }
            });
            let own_value = !self.lists && found.first().is_some_and(|value| mine.contains(value));
            let latest = if own_value { Some(placed.len()) } else { versions.max() };
            let Some(latest) = latest else { return false };
            let missing = (latest..placed.len())
                .any(|at| seen[at] && !self.writes(placed[at].0, key).is_empty());
            if model == Model::MonotonicAtomicView && missing {
                return false;
            }
            for (at, (other, _)) in placed.iter().enumerate() {
                let writes = self.writes(*other, key);
                seen[at] |= writes.iter().any(|value| found.contains(value));
            }
        }
        true
    }
}
