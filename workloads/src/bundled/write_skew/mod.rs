//! The `write-skew` workload: a long transaction and a short one that each read what the other
//! writes, with many others between them.
//!
//! ```text
//!   long     r y ... r 0 r 0 r 0 r 0 r 0 r 0 r 0 ... w x     may not commit: it saw y before
//!   short          r x  w y                                 the short one wrote it, who saw x
//!   others             r 0 r 0 r 0 r 0 r 0 r 0 ...          end; nobody may forget the short one
//! ```
//!
//! A system has to remember a transaction until all that ran beside it have ended. Some have room
//! for a limited number, and what they do without it is seldom tested: random transactions are all
//! about as long. Nothing is timed here. The long transaction reads a key so often that enough
//! others end meanwhile, which is learnt from round to round.

use crate::generator::{Context, Generator, Next, Rotation, ThreadId, Update};
use crate::question::Question;
use crate::txns;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::history::{Op, Outcome};
use checkers_transactions::Kind;
use targets_bundled::catalogue::Interface;
use targets_core::interfaces::txn::{self, Micro};
use targets_core::seed::Seed;

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "a long and a short transaction that each read what the other writes, with many in \
            between",
    functions: &["txn"],
    looks: &["txn"],
    checkers: &["transactions"],
    options: &[WorkloadOption {
        name: "between",
        takes: "a number",
        default: "100",
        about: "Transactions that complete between the end of the short one and the end of the \
                long one.",
    }],
    questions: |_| vec![Question::Transactions(Kind::ListAppend)],
    ..Workload::new("write-skew", Interface::Txn, build)
};

/// The key that all others read. It is written once.
const COMMON: i64 = 0;

/// The fewest and the most reads with which a long transaction passes its time.
const READS: (u32, u32) = (16, 2048);

/// After so many long transactions beside which nobody else came to his end, the system is one that
/// does a transaction at one moment, however long it is.
const IN_VAIN_MAX: u32 = 5;

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let between = settings.number("between", 100)?;
    let (stage, turn) = (Stage::Fresh, Rotation::default());
    let skews = Skews { between, reads: READS.0, in_vain: 0, round: 0, element: 2, stage, turn };
    Ok(settings.phases(skews, txns::final_reads(|key| txn::op([Micro::Read(key)])), seed))
}

/// Never done: limit it.
#[derive(Clone, Debug)]
struct Skews {
    /// So many others end between the short transaction and the end of the long one.
    between: u32,
    /// So often the next long transaction reads the common key.
    reads: u32,
    /// So many of the last ones were too short for anybody else.
    in_vain: u32,
    /// Which two keys it is about.
    round: i64,
    /// What the next short transaction writes: nothing is written twice, as nobody could tell which
    /// of them was read.
    element: i64,
    stage: Stage,
    turn: Rotation,
}

/// How far a round has come, with the thread that takes it further.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The keys are to be written for the first time: one that is missing cannot be told from
    /// others that are.
    Fresh,
    Writing(ThreadId),
    /// The long transaction is to begin.
    Ready,
    /// It runs, and so many others have ended.
    Long {
        long: ThreadId,
        ended: u32,
    },
    /// The short one runs, too.
    Both {
        long: ThreadId,
        short: ThreadId,
    },
    /// It has ended, and after it so many others.
    Between {
        long: ThreadId,
        ended: u32,
    },
    /// Somebody has to look at what has become of the keys.
    Over,
}

impl Skews {
    /// What a thread does now, and how far that brings the round.
    fn step(&self, thread: ThreadId, threads: u32) -> (Stage, Op) {
        let (x, y) = (2 * self.round + 1, 2 * self.round + 2);
        let first = |key| Micro::Append(key, 1);
        let both = [Micro::Read(x), Micro::Read(y)];
        match self.stage {
            Stage::Fresh if self.round == 0 => {
                (Stage::Writing(thread), txn::op([first(COMMON), first(x), first(y)]))
            }
            Stage::Fresh => (Stage::Writing(thread), txn::op([first(x), first(y)])),
            Stage::Ready => {
                let waits = (0..self.reads).map(|_| Micro::Read(COMMON));
                let steps = [Micro::Read(y)].into_iter().chain(waits).chain([Micro::Append(x, 2)]);
                (Stage::Long { long: thread, ended: 0 }, txn::op(steps))
            }
            // By now the long one has read.
            Stage::Long { long, ended } if ended >= threads => (
                Stage::Both { long, short: thread },
                txn::op([both[0], Micro::Append(y, self.element)]),
            ),
            Stage::Over => (Stage::Fresh, txn::op(both)),
            stage => (stage, txn::op([Micro::Read(COMMON)])),
        }
    }

    /// The long transaction has ended after so many others: the next one is as long as it has to
    /// be, and somewhat longer.
    fn learn(&mut self, ended: u32) {
        self.in_vain = if ended == 0 { self.in_vain + 1 } else { 0 };
        if self.in_vain >= IN_VAIN_MAX {
            self.reads = READS.0;
            return;
        }
        let wanted = u64::from(self.reads) * u64::from(self.between) * 3 / 2;
        let reads = wanted / u64::from(ended.max(1));
        let (fewest, most) = (READS.0.max(self.reads / 2), READS.1.min(self.reads * 4));
        self.reads = u32::try_from(reads).unwrap_or(most).clamp(fewest, most);
    }
}

impl Generator for Skews {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(thread) = self.turn.take(context.free) else {
            return Next::Pending;
        };
        let threads = u32::try_from(context.threads.len()).unwrap_or(u32::MAX);
        let (stage, op) = self.step(thread, threads);
        if self.stage == Stage::Over {
            (self.round, self.element) = (self.round + 1, 2);
        }
        if matches!(stage, Stage::Both { .. }) && stage != self.stage {
            self.element += 1;
        }
        self.stage = stage;
        Next::Op { thread, op }
    }

    fn update(&mut self, _context: &Context<'_>, update: &Update<'_>) {
        let Update::Completed { thread, outcome, .. } = *update else { return };
        let is_ok = matches!(outcome, Outcome::Ok(_));
        self.stage = match self.stage {
            Stage::Writing(writer) if writer == thread => {
                if is_ok {
                    Stage::Ready
                } else {
                    Stage::Over
                }
            }
            // It was too short for the other one.
            Stage::Long { long, .. } | Stage::Both { long, .. } if long == thread => {
                self.learn(0);
                Stage::Over
            }
            Stage::Between { long, ended } if long == thread => {
                self.learn(ended);
                Stage::Over
            }
            Stage::Long { long, ended } => Stage::Long { long, ended: ended + 1 },
            Stage::Between { long, ended } => Stage::Between { long, ended: ended + 1 },
            Stage::Both { long, short } if short == thread => match is_ok {
                true => Stage::Between { long, ended: 0 },
                false => Stage::Long { long, ended: 0 },
            },
            stage => stage,
        };
    }
}
