//! Weak isolation of registers whose writes are unique, decided completely: no anomaly means that
//! there is an order of commits that explains every read.
//!
//! ```text
//!   Table --> facts        who read from whom; what is wrong at sight (thin air, aborted, ...)
//!               |
//!        order: wr, and for sessions so        a cycle?  G1c: broken
//!               |
//!        visible / causal: "T9 saw T4 and still read x of T1, so T4 comes before T1"
//!               |
//!        order: wr, so and these               a cycle?  broken; none?  proved
//! ```
//!
//! Biswas and Enea (OOPSLA 2019) reduced each level to the acyclicity of such a relation; Møldrup
//! and Pavlogiannis (AWDIT, PLDI 2025) found which few edges suffice. Which writes a reader counts
//! as seen is all that tells the levels apart:
//!
//! ```text
//!   read committed         none: any order of versions that agrees with wr will do
//!   monotonic atomic view  those of transactions it has read from before (their "RC", without so)
//!   read atomic            those of every transaction it reads from    (their "RA", without so)
//!   causal                 those of its whole causal past, by reads and by sessions  (their "CC")
//! ```
//!
//! The names are the lattice's: Adya's read committed (PL-2) allows a reader to see a part of a
//! transaction and later miss another, so their "RC" is a promise of its own, the monotonic atomic
//! view of Bailis et al. (VLDB 2014). Sessions are processes, and count where the model names them.
//!
//! What ended as `info` counts if somebody read from it; its own reads are unknown and constrain
//! nothing.
//!
//! Stronger promises contain one of these ([`Rule::within`]): what breaks the level breaks them,
//! too, and that is found without an order of versions.

mod causal;
mod cycle;
mod evidence;
#[cfg(test)]
pub(crate) mod fixture;
#[cfg(test)]
mod oracle;
mod order;
#[cfg(test)]
mod tests;
mod visible;

use super::assessment::{Assessment, Status};
use super::facts::Facts;
use super::lattice::Model;
use super::options::{Options, Sources};
use super::table::{KeyId, Table};
use checkers_core::budget::Budget;
use checkers_core::reason::Reason;
use order::{Base, Order};

/// A promise that can be decided completely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Only what was committed is read, in its final form, and nobody reads from his own future.
    ReadCommitted,
    /// The same when each process's transactions come one after another.
    StrongSessionReadCommitted,
    /// Who has seen a transaction goes on to see all of it.
    MonotonicAtomicView,
    /// Who sees a transaction sees all of it.
    ReadAtomic,
    /// Who sees a transaction sees all that it saw, and all that its process did before.
    Causal,
}

impl Level {
    /// All of them, the weak ones first.
    pub const ALL: [Self; 5] = [
        Self::ReadCommitted,
        Self::StrongSessionReadCommitted,
        Self::MonotonicAtomicView,
        Self::ReadAtomic,
        Self::Causal,
    ];

    /// The level of this model, if it is one of those decided here.
    pub fn of(model: Model) -> Option<Self> {
        Self::ALL.into_iter().find(|level| level.model() == model)
    }

    /// Its name in the lattice.
    pub fn model(self) -> Model {
        match self {
            Self::ReadCommitted => Model::ReadCommitted,
            Self::StrongSessionReadCommitted => Model::StrongSessionReadCommitted,
            Self::MonotonicAtomicView => Model::MonotonicAtomicView,
            Self::ReadAtomic => Model::ReadAtomic,
            Self::Causal => Model::Causal,
        }
    }
}

/// A level, and the promise that is decided by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rule {
    level: Level,
    model: Model,
    /// Whether the transactions of a process come one after another.
    sessions: bool,
    /// Whether a transaction has to agree with its own reads: from read atomic on.
    internal: bool,
}

impl Rule {
    fn of(level: Level) -> Self {
        Self {
            level,
            model: level.model(),
            sessions: matches!(level, Level::StrongSessionReadCommitted | Level::Causal),
            internal: matches!(level, Level::ReadAtomic | Level::Causal),
        }
    }

    /// What a model contains of what can be decided here; nothing of those that are left to the
    /// order of versions. The causal consistency of Cerone, Bernardi and Gotsman (CONCUR 2015)
    /// knows no sessions. A read that cannot be repeated breaks `repeatable-read`, whose cycles
    /// count every read, as it breaks read atomic.
    pub(super) fn within(model: Model) -> Option<Self> {
        let (level, internal) = match model {
            Model::CausalCerone | Model::Prefix | Model::ParallelSnapshotIsolation => {
                (Level::Causal, true)
            }
            Model::UpdateAtomic => (Level::ReadAtomic, true),
            Model::RepeatableRead => (Level::ReadAtomic, false),
            other => return Level::of(other).map(Self::of),
        };
        Some(Self { level, model, sessions: false, internal })
    }

    pub(super) fn model(&self) -> Model {
        self.model
    }

    /// Whether the model is this level, and holds where the level does.
    pub(super) fn is_all(&self) -> bool {
        self.model == Model::CausalCerone || *self == Self::of(self.level)
    }
}

/// Who has to commit before whom, although neither read from the other: `reader` saw `before`,
/// which wrote the key, and still read the key from `after`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Later {
    before: u32,
    /// A transaction, or the initial state ([`Facts::initial`]).
    after: u32,
    reader: u32,
    key: KeyId,
}

/// Why nothing was decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Spent {
    #[error("time limit exceeded before the {0} level was decided")]
    Stopped(&'static str),
    #[error("checking the {0} level exceeds the budget of {1} bytes")]
    Bytes(&'static str, u64),
}

/// The level that is asked about, if it is the only thing asked and nothing is assumed of keys.
pub fn asked(options: &Options) -> Option<Level> {
    let level = options.only_model().and_then(Level::of);
    level.filter(|_| options.sources == Sources::default())
}

/// Whether the registers keep this promise.
pub fn check(table: &Table, level: Level, budget: &Budget<'_>) -> Assessment {
    check_rule(table, Rule::of(level), budget)
}

/// Whether the registers keep what this rule says.
pub(super) fn check_rule(table: &Table, rule: Rule, budget: &Budget<'_>) -> Assessment {
    let mut figures = vec![("transactions".to_owned(), table.counts().all().to_string())];
    // With sessions the past is found much sooner, and who keeps them keeps the rest.
    let with_sessions = Rule { sessions: true, ..rule };
    let is_slow = rule.level == Level::Causal && !rule.sessions;
    let with_sessions = is_slow.then(|| decide(table, with_sessions, budget, &mut Vec::new()));
    let decided = match with_sessions {
        Some(Ok(status)) if status.is_proved() => Ok(status),
        _ => decide(table, rule, budget, &mut figures),
    };
    let status = decided.unwrap_or_else(|it| Status::Unknown(Reason::Undecided, it.to_string()));
    Assessment { status, figures }
}

fn decide(
    table: &Table,
    rule: Rule,
    budget: &Budget<'_>,
    figures: &mut Vec<(String, String)>,
) -> Result<Status, Spent> {
    let facts = match Facts::new(table, rule.internal) {
        Ok(facts) => facts,
        Err(why) => return Ok(Status::Unknown(Reason::Undecided, why)),
    };
    if !facts.findings.is_empty() {
        return Ok(Status::broken(evidence::at_sight(&facts, rule)));
    }
    let name = rule.model.name();
    let stopped = || if budget.stopped() { Err(Spent::Stopped(name)) } else { Ok(()) };
    stopped()?;
    let base = match rule.level {
        Level::Causal if !rule.sessions => Base::chains(&facts),
        _ => Base::new(&facts, rule.sessions),
    };
    let graph = base.edges(&facts).into_graph();
    let rank = match order::order(&graph) {
        Order::Acyclic(rank) => rank,
        Order::Cyclic(left) => {
            let steps = cycle::shortest(&base, &graph, &left, None);
            return Ok(Status::broken(evidence::cycle(&facts, &base, &graph, rule, steps, &[])));
        }
    };
    stopped()?;
    let later = match rule.level {
        Level::ReadCommitted | Level::StrongSessionReadCommitted => return Ok(proved()),
        Level::MonotonicAtomicView => visible::monotonic(&facts),
        Level::ReadAtomic => visible::atomic(&facts),
        Level::Causal => causal::infer(&facts, &base, &rank, budget)?,
    };
    figures.push(("implied orders of writes".to_owned(), later.len().to_string()));
    drop(graph);
    stopped()?;
    let graph = base.edges_with(&facts, &later).into_graph();
    match order::order(&graph) {
        Order::Acyclic(_) => Ok(proved()),
        Order::Cyclic(left) => {
            let steps = cycle::shortest(&base, &graph, &left, Some(&rank));
            Ok(Status::broken(evidence::cycle(&facts, &base, &graph, rule, steps, &later)))
        }
    }
}

fn proved() -> Status {
    Status::Proved("some commit order explains every read".to_owned())
}
