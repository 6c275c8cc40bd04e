//! The `bank` workload: money is moved between accounts while all balances are read.
//!
//! ```text
//!   read -> {"0": 100, "1": 100}     which accounts there are is learnt from the first read
//!   transfer {"from": 0, "to": 1, "amount": 3}
//!   read -> {"0": 97, "1": 103}      whoever sees half of it sees a wrong total
//! ```
//!
//! Some transfers ask for more than most accounts have: they must be refused, or a balance falls
//! below zero. In the end, the balances are read once more, by several clients.

use crate::final_rounds::FinalRounds;
use crate::generator::{Context, Generator, Next, Rotation, Update};
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload};
use checkers::invariants::{self, Invariant};
use checkers_core::history::{Datum, Op, Outcome};
use serde_json::json;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "transfers between accounts and reads of all balances; then a final read",
    functions: &[READ, TRANSFER],
    looks: &[READ],
    checkers: &["bank"],
    questions: |_| vec![Question::Invariant(Invariant::Bank, invariants::Options::default())],
    ..Workload::new("bank", Interface::Bank, build)
};

const READ: &str = "read";
const TRANSFER: &str = "transfer";

/// How many operations are reads, in parts per million.
const READ_PPM: u32 = 400_000;

/// How many transfers are of a large amount, in parts per million.
const LARGE_PPM: u32 = 100_000;

/// The most that is moved as a rule.
const SMALL_MAX: u64 = 5;

/// The most that is moved now and then.
const LARGE_MAX: u64 = 200;

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let stream = seed.stream("workload bank");
    let operations = Bank { stream, accounts: Vec::new(), turn: Rotation::default() };
    let final_rounds = FinalRounds::new(settings, |_| read()).of_one_thing();
    Ok(settings.phases(operations, final_rounds, seed))
}

fn read() -> Op {
    Op { f: READ, key: None, value: Datum::Nil }
}

/// The generator of the main phase. Never done: limit it.
#[derive(Clone, Debug)]
struct Bank {
    stream: Stream,
    /// The accounts, in ascending order, once somebody has read them.
    accounts: Vec<i64>,
    turn: Rotation,
}

impl Bank {
    fn op(&mut self) -> Op {
        let stream = &mut self.stream;
        let accounts = self.accounts.len() as u64;
        if accounts < 2 || stream.chance_ppm(READ_PPM) {
            return read();
        }
        let payer = stream.below(accounts);
        // Any of the others.
        let paid = (payer + 1 + stream.below(accounts - 1)) % accounts;
        let [from, to] = [payer, paid].map(|at| self.accounts[at as usize]);
        let max = if stream.chance_ppm(LARGE_PPM) { LARGE_MAX } else { SMALL_MAX };
        let amount = stream.between(1, max);
        let value = Datum::from_json(json!({"from": from, "to": to, "amount": amount}));
        Op { f: TRANSFER, key: None, value }
    }
}

impl Generator for Bank {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(thread) = self.turn.take(context.free) else {
            return Next::Pending;
        };
        Next::Op { thread, op: self.op() }
    }

    fn update(&mut self, _context: &Context<'_>, update: &Update<'_>) {
        let Update::Completed { op, outcome: Outcome::Ok(Datum::Json(balances)), .. } = update
        else {
            return;
        };
        if op.f == READ && self.accounts.is_empty() {
            let names = balances.as_object().into_iter().flat_map(|balances| balances.keys());
            self.accounts = names.filter_map(|name| name.parse().ok()).collect();
            self.accounts.sort_unstable();
        }
    }
}
