//! Serializability and snapshot isolation, decided: a history of registers or of lists keeps its
//! promise if an order of all transactions explains every read, and here that order is found or
//! refuted.
//!
//! ```text
//!   Table --> problem   who read what from whom
//!               |
//!             events    one or two a transaction, and what is known of their order
//!               |
//!             first     an order that agrees with all that is known
//!               |
//!             solver    mends it where a read does not fit     (order, successions)
//!               |  |
//!               |  '--> an order        checked by replay
//!               '-----> a contradiction checked by refutation, made small, and told by evidence
//! ```
//!
//! Which of two writers of a key came first is nowhere said, so that the question is one of choices
//! (a polygraph: Papadimitriou, JACM 1979), and NP-complete. Histories are kind: nearly everything
//! happened in the order of time, and one choice decides the next. What a budget does not suffice
//! for is unknown.
//!
//! A contradiction between a few transactions is one of all: where a search over all takes long,
//! short stretches of the history are looked at by themselves, which also makes evidence short.

mod appends;
mod events;
mod evidence;
mod first;
mod lists;
mod order;
mod problem;
mod refutation;
mod replay;
mod solver;
mod successions;
#[cfg(test)]
mod tests;

use super::facts::Facts;
use super::lattice::Model;
use super::predicate::Exact;
use super::table::Table;
use checkers_core::budget::Budget;
use events::Events;
pub(super) use evidence::Refuted;
use problem::Problem;
use solver::{Ended, Solver};
use std::ops::Range;

/// So many contradictions are met before short stretches are looked at.
const CONFLICTS_FIRST: u64 = 300;

/// A search that checks this many versions during [`CONFLICTS_FIRST`] conflicts is not stalled. A
/// valid history has conflicts in proportion to its length, so their number alone says nothing.
const PROGRESS_VERSIONS_MIN: usize = 4096;

/// How many transactions those have.
const STRETCHES: [u32; 3] = [64, 512, 4096];

/// A refutation with more choices than this is worth a look for a smaller one.
const CHOICES_FEW: usize = 4;

/// So many events are looked at to find out which other promises are broken, too: about a second.
const LOOKS_ASIDE: u64 = 5_000_000;

/// The searches for a G-update may together go over about this many transactions.
const UPDATE_TXNS_MAX: usize = 2_000_000;

/// What has to be kept beside what was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Beside {
    Nothing,
    Sessions,
    Realtime,
}

/// A promise that is decided here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Isolation {
    /// Whether a transaction may see an older state than the one that it writes to.
    snapshots: bool,
    beside: Beside,
}

impl Isolation {
    /// What a model promises of registers, if it can be decided here.
    pub(super) fn of(model: Model) -> Option<Self> {
        let (snapshots, beside) = match model {
            Model::Serializable | Model::ViewSerializable | Model::OneCopySerializable => {
                (false, Beside::Nothing)
            }
            Model::StrongSessionSerializable | Model::SessionSerializable => {
                (false, Beside::Sessions)
            }
            Model::StrictSerializable => (false, Beside::Realtime),
            Model::SnapshotIsolation => (true, Beside::Nothing),
            Model::StrongSessionSnapshotIsolation => (true, Beside::Sessions),
            Model::StrongSnapshotIsolation => (true, Beside::Realtime),
            _ => return None,
        };
        Some(Self { snapshots, beside })
    }

    /// Whether it says something of real time.
    pub(super) fn is_about_time(self) -> bool {
        self.beside == Beside::Realtime
    }

    /// Whether what keeps this promise keeps the other one, too.
    fn contains(self, other: Self) -> bool {
        self.snapshots <= other.snapshots && self.beside >= other.beside
    }

    /// How an order that keeps it proves it, in words.
    pub(super) fn proof(self) -> String {
        let respects = match self.beside {
            Beside::Nothing => "every dependency",
            Beside::Sessions => "process order",
            Beside::Realtime => "real time",
        };
        match self.snapshots {
            false => format!("a serial order that respects {respects} explains every read"),
            true => format!(
                "an order of snapshots and commits that respects {respects} explains every read"
            ),
        }
    }
}

/// What was decided.
#[derive(Clone, Debug)]
pub(super) enum Decided {
    /// There is an order that explains every read, and it was replayed.
    Kept,
    /// There is none.
    Broken(Box<Refuted>),
    /// Nobody knows, and why.
    Unknown(String),
}

/// A history whose promises are decided one after another.
#[derive(Debug)]
pub(super) struct Serial {
    problem: Problem,
    kept: Vec<Isolation>,
    broken: Vec<Isolation>,
    /// What the budget did not suffice for. To ask again would spend it again.
    unknown: Vec<Isolation>,
    /// Where something was wrong.
    wrong: Vec<Range<u32>>,
    /// Whether all reads are known, so that an order which explains them is a proof.
    is_whole: bool,
}

impl Serial {
    /// Nothing if the history cannot be judged so: writes that are not unique, or reads that are
    /// wrong at sight.
    pub(super) fn new(table: &Table) -> Option<Self> {
        let mut is_whole = true;
        let problem = if !table.closed.init.is_empty() || !table.closed.predicates.is_empty() {
            let exact = Exact::new(table)?;
            is_whole = exact.is_whole;
            Problem::new(table, &exact.facts, &exact.known)
        } else if appends::are_in(table) {
            let appends = appends::Appends::new(table)?;
            Problem::new(table, &appends.facts, &appends.known)
        } else {
            let facts = Facts::new(table, true).ok().filter(|facts| facts.findings.is_empty())?;
            Problem::new(table, &facts, &[])
        };
        let (kept, broken, unknown) = (Vec::new(), Vec::new(), Vec::new());
        Some(Self { problem, kept, broken, unknown, wrong: Vec::new(), is_whole })
    }

    /// Whether an order that is found is a proof.
    pub(super) fn proves(&self) -> bool {
        self.is_whole
    }

    /// Whether a promise is known to be broken, without an account of why; what that would take
    /// long to find out is not known.
    pub(super) fn is_broken(&mut self, isolation: Isolation, budget: &Budget<'_>) -> bool {
        let configurations_max = budget.configurations_max.min(LOOKS_ASIDE);
        let budget = &Budget { configurations_max, ..*budget };
        self.broken.iter().any(|broken| isolation.contains(*broken))
            || !self.unknown.contains(&isolation)
                && matches!(self.decide(isolation, budget), Decided::Broken(_))
    }

    /// Looks for a contradiction between the transactions that write and at most one that only
    /// reads. A group of readers that cannot be serialized with the writers is bisected.
    pub(super) fn refute_updates(&mut self, budget: &Budget<'_>) -> Option<Refuted> {
        let serializable = Isolation { snapshots: false, beside: Beside::Nothing };
        if !self.is_broken(serializable, budget) {
            return None;
        }
        let configurations_max = budget.configurations_max.min(LOOKS_ASIDE);
        let budget = &Budget { configurations_max, ..*budget };
        let problem = &self.problem;
        let is_reader = |txn: &u32| problem.writes.of(*txn).is_empty();
        let readers: Vec<u32> = (0..problem::count(problem.len())).filter(is_reader).collect();
        let mut groups = vec![&readers[..], &[]];
        for _ in 0..(UPDATE_TXNS_MAX / problem.len().max(1)).max(1) {
            let group = groups.pop().filter(|_| !budget.stopped())?;
            match decide(&problem.with_readers(group), serializable, budget) {
                Decided::Broken(refuted) if group.len() <= 1 => return Some(*refuted),
                Decided::Broken(_) => {
                    let (first, second) = group.split_at(group.len() / 2);
                    groups.extend([second, first]);
                }
                Decided::Kept => {}
                Decided::Unknown(_) => return None,
            }
        }
        None
    }

    /// Whether a promise is kept.
    pub(super) fn decide(&mut self, isolation: Isolation, budget: &Budget<'_>) -> Decided {
        if self.kept.iter().any(|kept| kept.contains(isolation)) {
            return Decided::Kept;
        }
        // Where nothing is known of real time, the order of each process is what leads to an order
        // of all, and that one keeps the weaker promise, too.
        let by_process = Isolation { beside: Beside::Sessions, ..isolation };
        if isolation.beside == Beside::Nothing
            && !self.problem.is_timed
            && !self.broken.contains(&by_process)
            && matches!(self.decide(by_process, budget), Decided::Kept)
        {
            return Decided::Kept;
        }
        // What breaks a strong promise may break a weaker one, too.
        let wrong = self.wrong.iter().cloned();
        let known = wrong.filter_map(|txns| in_stretches(&self.problem, isolation, txns, budget));
        let decided = match known.min_by_key(Refuted::choices) {
            Some(refuted) => Decided::Broken(Box::new(refuted)),
            None => decide(&self.problem, isolation, budget),
        };
        match &decided {
            Decided::Kept => self.kept.push(isolation),
            Decided::Broken(refuted) => {
                self.broken.push(isolation);
                self.wrong.extend(refuted.stretch().filter(|txns| !self.wrong.contains(txns)));
            }
            Decided::Unknown(_) => self.unknown.push(isolation),
        }
        decided
    }
}

fn decide(problem: &Problem, isolation: Isolation, budget: &Budget<'_>) -> Decided {
    let mut in_time = None;
    if let Some((strict, order)) = real_time_order(problem, isolation) {
        // Most systems keep real time without promising it. As fixed edges it costs far less than
        // as hints, and an order that is found this way is replayed against the promise itself.
        let mut solver = Solver::new(&strict, order.clone());
        if run_until_stalled(&mut solver, budget) == Ended::Explained
            && replay::explains(&strict, isolation, solver.order().all())
        {
            return Decided::Kept;
        }
        in_time = Some(order);
    }
    let events = Events::new(problem, isolation);
    let Some(mut solver) = solver_from(&events, in_time) else {
        return Decided::Broken(Box::new(Refuted::by_circle(&events)));
    };
    let mut ended = run_until_stalled(&mut solver, budget);
    let in_all_stretches =
        || in_stretches(problem, isolation, 0..problem::count(problem.len()), budget);
    let took_long = solver.conflicts() >= CONFLICTS_FIRST;
    let has_stalled = took_long && matches!(ended, Ended::GivenUp | Ended::Spent);
    if has_stalled {
        if let Some(refuted) = in_all_stretches() {
            return Decided::Broken(Box::new(refuted));
        }
        if ended == Ended::GivenUp {
            ended = solver.run(u64::MAX, budget);
        }
    }
    match ended {
        Ended::Explained if replay::explains(&events, isolation, solver.order().all()) => {
            Decided::Kept
        }
        Ended::Explained => Decided::Unknown(
            "the order found does not explain every read, which is a bug in this checker"
                .to_owned(),
        ),
        Ended::Contradicted(choices) => {
            let refuted = Refuted::new(&events, choices);
            let around = refuted.stretch().filter(|_| refuted.choices() > CHOICES_FEW);
            let smaller = around.and_then(|txns| in_stretches(problem, isolation, txns, budget));
            let smaller = smaller.filter(|smaller| smaller.choices() < refuted.choices());
            let refuted = smaller.unwrap_or(refuted);
            // The first contradiction of a long history need not be the easiest one to read.
            let looks_further = took_long && !has_stalled && refuted.choices() > CHOICES_FEW;
            let smaller = looks_further.then(in_all_stretches).flatten();
            let smaller = smaller.filter(|smaller| smaller.choices() < refuted.choices());
            Decided::Broken(Box::new(smaller.unwrap_or(refuted)))
        }
        Ended::GivenUp | Ended::Spent if budget.stopped() => Decided::Unknown(
            "time limit exceeded before an order of all transactions was found".to_owned(),
        ),
        Ended::GivenUp | Ended::Spent => Decided::Unknown(format!(
            "the search for an order of all transactions exceeded its budget of {} steps",
            budget.configurations_max
        )),
    }
}

/// Searches until there is an answer, or conflicts no longer lead forward through the history.
fn run_until_stalled(solver: &mut Solver<'_>, budget: &Budget<'_>) -> Ended {
    loop {
        let unchecked = solver.unchecked_versions();
        let ended = solver.run(solver.conflicts() + CONFLICTS_FIRST, budget);
        let progress = unchecked.saturating_sub(solver.unchecked_versions());
        // Dropping hints takes back every conclusion, so it gets dearer as the search goes on.
        let is_stalled = progress < PROGRESS_VERSIONS_MIN || solver.hint_drops() >= CONFLICTS_FIRST;
        if ended != Ended::GivenUp || is_stalled {
            return ended;
        }
    }
}

/// For a promise without real time: the events with it, and a first order of them if there is one.
fn real_time_order(problem: &Problem, isolation: Isolation) -> Option<(Events<'_>, Vec<u32>)> {
    if isolation.is_about_time() || !problem.is_timed {
        return None;
    }
    let strict = Events::new(problem, Isolation { beside: Beside::Realtime, ..isolation });
    let order = first::order(&strict)?;
    Some((strict, order))
}

/// A search that begins as near to real time as can be; nothing if what is known goes round in a
/// circle.
fn solver<'a>(events: &'a Events<'a>) -> Option<Solver<'a>> {
    let in_time = real_time_order(events.problem, events.isolation).map(|(_, order)| order);
    solver_from(events, in_time)
}

/// As [`solver`], given the result of [`real_time_order`].
fn solver_from<'a>(events: &'a Events<'a>, in_time: Option<Vec<u32>>) -> Option<Solver<'a>> {
    // Sessions are a part of real time only where processes do one thing at a time.
    let in_time = in_time.filter(|order| agrees(events, order));
    let first = in_time.or_else(|| first::order(events))?;
    Some(Solver::new(events, first))
}

/// Whether an order agrees with all that is known.
fn agrees(events: &Events<'_>, order: &[u32]) -> bool {
    let mut place = vec![0; order.len()];
    for (at, event) in (0_u32..).zip(order) {
        place[*event as usize] = at;
    }
    let is_later = |event: u32, after: &u32| place[*after as usize] > place[event as usize];
    (0..events.count).all(|event| events.after.of(event).iter().all(|after| is_later(event, after)))
}

/// Looks for a contradiction between few transactions that completed one after another.
fn in_stretches(
    problem: &Problem,
    isolation: Isolation,
    txns: Range<u32>,
    budget: &Budget<'_>,
) -> Option<Refuted> {
    for size in STRETCHES {
        let mut best: Option<Refuted> = None;
        for start in txns.clone().step_by(size as usize / 2) {
            let end = (start + size).min(problem::count(problem.len()));
            let part = problem.part(start..end);
            let events = Events::new(&part, isolation);
            let ended = solver(&events).map(|mut solver| solver.run(CONFLICTS_FIRST, budget));
            if let Some(Ended::Contradicted(choices)) = ended {
                let refuted = Refuted::new(&events, choices).moved(start);
                let is_smaller =
                    |best: &Refuted| refuted.choices() > 0 && refuted.choices() < best.choices();
                if best.as_ref().is_none_or(is_smaller) {
                    best = Some(refuted);
                }
                if best.as_ref().is_some_and(|best| (1..=CHOICES_FEW).contains(&best.choices())) {
                    return best;
                }
            }
            if budget.stopped() {
                return best;
            }
        }
        if best.is_some() {
            return best;
        }
    }
    None
}
