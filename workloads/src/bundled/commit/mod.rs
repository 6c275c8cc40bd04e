//! The `commit` workload: transactions that every node takes part in, and that all decide alike.
//!
//! ```text
//!   transaction 7    vote  vote  decide  outcome  outcome  decide  outcome ...     in the end
//!                    yes   no    by one  of whoever is asked       by another      by every node
//! ```
//!
//! * **Some nodes are told to vote no**, so that there is something to agree on. Nodes that are
//!   told nothing vote yes.
//! * **Several may ask for the decision of one transaction**, and different nodes: two coordinators
//!   at a time must not decide twice.
//! * **In the end every node is asked to decide each transaction**, or to say how it was decided. A
//!   node that decided alone shows to nobody else, and none is left that never heard of one.
//!
//! The transaction is also the key of each operation, so that a run in which one of them is never
//! decided is told from one in which nobody answers.

use crate::final_rounds::FinalRounds;
use crate::generator::{Context, Generator, Next, Rotation};
use crate::keys::{KeyUse, Keys};
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload};
use checkers::invariants::{self, Invariant};
use checkers_core::history::{Datum, Op};
use serde_json::json;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "transactions across all nodes, some of which vote no; then queries every node for each \
            decision",
    functions: &[VOTE, DECIDE, OUTCOME],
    looks: &[DECIDE],
    checkers: &["atomic-commit"],
    questions: |_| {
        vec![Question::Invariant(Invariant::AtomicCommit, invariants::Options::default())]
    },
    ..Workload::new("commit", Interface::Commit, build)
};

const VOTE: &str = "vote";
const DECIDE: &str = "decide";
const OUTCOME: &str = "outcome";

/// Nodes that are told how to vote before a transaction is decided, at most.
const VOTES: u32 = 2;

/// How many of them are told to vote no, in parts per million.
const NO_PPM: u32 = 150_000;

/// Once a transaction was to be decided: how often somebody else wants it decided, too, instead of
/// asking what was decided. In parts per million.
const DECIDE_AGAIN_PPM: u32 = 200_000;

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let active = settings.keys_active.unwrap_or((settings.threads / 2).max(2));
    let usage = KeyUse { active, ops_min: 6, ops_max: 14 };
    let mut stream = seed.stream("workload commit");
    let transactions = Keys::new(usage, &mut stream);
    let operations = Commit { stream, transactions, turn: Rotation::default() };
    let final_rounds = FinalRounds::new(settings, decide);
    Ok(settings.phases(operations, final_rounds, seed))
}

fn decide(txn: i64) -> Op {
    Op { f: DECIDE, key: Some(txn), value: Datum::Int(txn) }
}

/// The generator of the main phase. Never done: limit it.
#[derive(Clone, Debug)]
struct Commit {
    stream: Stream,
    /// The transactions under way, and how many operations each of them has had.
    transactions: Keys<u32>,
    turn: Rotation,
}

/// The next operation on a transaction.
fn op(txn: i64, operations: &mut u32, stream: &mut Stream) -> Op {
    let number = *operations;
    *operations += 1;
    if number < VOTES {
        let word = if stream.chance_ppm(NO_PPM) { "no" } else { "yes" };
        return Op { f: VOTE, key: Some(txn), value: Datum::from_json(json!([txn, word])) };
    }
    if number == VOTES || stream.chance_ppm(DECIDE_AGAIN_PPM) {
        return decide(txn);
    }
    Op { f: OUTCOME, key: Some(txn), value: Datum::Int(txn) }
}

impl Generator for Commit {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(thread) = self.turn.take(context.free) else {
            return Next::Pending;
        };
        Next::Op { thread, op: self.transactions.with_any(&mut self.stream, op) }
    }
}
