//! The `register` workload: many keys, each read, written and compared-and-set for a while. How
//! long a key is used says [`crate::keys`].
//!
//! * **Every written value is unique on its key**: a counter. Any stale read shows, because no
//!   other write can explain its value, and the check is cheap.
//! * **A compare-and-set begins from a value that was seen**: the newest that was acknowledged or
//!   read, so that many succeed; sometimes an older one, that must not match. Before any is known a
//!   write takes its place.
//!
//! Shortcut: what a key is believed to hold is the newest value that was acknowledged or read.
//! Another may have been written meanwhile; then a compare-and-set fails, which tests as much. With
//! five threads to a key a quarter to a third succeed.

pub use crate::final_reads::{FinalReads, FinalReadsOptions};
pub use crate::workload::Weights;

use crate::final_rounds::FinalRounds;
use crate::generator::{Context, Generator, Next, Update};
use crate::keyed::Keyed;
use crate::keys::KeyUse;
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::history::{Datum, Op};
use checkers_linearizable::Object;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "reads, writes and compare-and-sets on a rotating set of keys; then a final read of \
            each",
    functions: &[READ, WRITE, CAS],
    looks: &[READ],
    checkers: &["linearizable"],
    options: &[
        WorkloadOption::KEYS,
        WorkloadOption::OPS_PER_KEY,
        WorkloadOption::DISTRIBUTION,
        WorkloadOption {
            name: "mix",
            takes: "READ,WRITE,CAS",
            default: "2,1,1",
            about: "Relative weights of reads, writes and compare-and-sets.",
        },
    ],
    questions: |_| vec![Question::Linearizable(Object::CasRegister)],
    ..Workload::new("register", Interface::Kv, build)
};

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let Weights { read, write, cas } = settings.weights;
    for (f, weight) in [(READ, read), (WRITE, write), (CAS, cas)] {
        if weight == 0 {
            return Err(SettingsError::Weight { f });
        }
    }
    let KeyUse { active, ops_min, ops_max } = KeyUse::of(settings);
    let cas = if settings.unserved.contains(&CAS) { 0 } else { cas };
    let options = RegisterOptions {
        keys_active: active,
        ops_per_key_min: ops_min,
        ops_per_key_max: ops_max,
        weights: Weights { read, write, cas },
    };
    let operations = Register::new(options, seed.stream("workload register"))
        .0
        .with_distribution(settings)?
        .with_write_once_keys(settings);
    if settings.eventual {
        // Whether the nodes agree shows only if several of them are asked.
        let read = |key| Op { f: READ, key: Some(key), value: Datum::Nil };
        return Ok(settings.phases(operations, FinalRounds::new(settings, read), seed));
    }
    Ok(settings.phases(operations, FinalReads::new(FinalReadsOptions::default()), seed))
}

/// The function that reads a key.
pub const READ: &str = "read";
/// The function that sets a key.
pub const WRITE: &str = "write";
/// The function that sets a key if it holds a given value.
pub const CAS: &str = "cas";

/// How many values of a key are remembered, for a compare-and-set from an older one.
const KNOWN_MAX: usize = 8;

/// How many compare-and-sets begin from any remembered value instead of the last, in parts per
/// million.
const CAS_FROM_OLDER_PPM: u32 = 125_000;

/// How the keys are used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegisterOptions {
    /// How many keys are in use at once; at least one.
    pub keys_active: u32,
    /// The fewest operations on a key before it is used up; at least one.
    pub ops_per_key_min: u32,
    /// The most operations on a key.
    pub ops_per_key_max: u32,
    /// How often each function is drawn.
    pub weights: Weights,
}

/// The generator of the main phase. Never done: limit it. It answers `Pending` when no thread is
/// free, an operation otherwise.
#[derive(Clone, Debug)]
pub struct Register(Keyed<Values, Weights>);

/// What is known of the values of a key.
#[derive(Clone, Debug)]
struct Values {
    /// The next value to be written, counting from one.
    next: i64,
    /// The newest values that were acknowledged or read, in a ring.
    known: [i64; KNOWN_MAX],
    known_count: usize,
}

impl Default for Values {
    fn default() -> Self {
        Self { next: 1, known: [0; KNOWN_MAX], known_count: 0 }
    }
}

impl Register {
    /// A generator with its own stream of the seed.
    ///
    /// # Panics
    /// When the options ask for no keys, no operations, an empty range or no function.
    pub fn new(options: RegisterOptions, stream: Stream) -> Self {
        let RegisterOptions { keys_active, ops_per_key_min, ops_per_key_max, weights } = options;
        let Weights { read, write, cas } = weights;
        assert!(read > 0 || write > 0 || cas > 0, "one function is drawn at least");
        let usage =
            KeyUse { active: keys_active, ops_min: ops_per_key_min, ops_max: ops_per_key_max };
        Self(Keyed::new(weights, usage, stream, op).learning(learn))
    }
}

/// The next operation on a key.
fn op(weights: &Weights, key: i64, values: &mut Values, stream: &mut Stream) -> Op {
    let Weights { read, write, cas } = *weights;
    let total = u64::from(read) + u64::from(write) + u64::from(cas);
    let point = stream.below(total);
    let key = Some(key);
    if point < u64::from(read) {
        return Op { f: READ, key, value: Datum::Nil };
    }
    let value = values.next;
    values.next += 1;
    if point >= u64::from(read) + u64::from(write)
        && let Some(from) = values.cas_from(stream)
    {
        return Op { f: CAS, key, value: Datum::Pair(from, value) };
    }
    Op { f: WRITE, key, value: Datum::Int(value) }
}

impl Values {
    /// The value that a compare-and-set begins from, if any is known.
    fn cas_from(&self, stream: &mut Stream) -> Option<i64> {
        let last = self.known_count.checked_sub(1)?;
        if stream.chance_ppm(CAS_FROM_OLDER_PPM) {
            let remembered = self.known_count.min(KNOWN_MAX);
            return stream.pick(&self.known[..remembered]).copied();
        }
        Some(self.known[last % KNOWN_MAX])
    }

    /// The key holds this, or held it. Values count up, and completions come late: what is not
    /// newer than the last is taken for an old one. What was never written is for the checkers to
    /// judge; it would stay the newest for ever.
    fn learn(&mut self, value: i64) {
        let last = self.known_count.checked_sub(1).map(|last| self.known[last % KNOWN_MAX]);
        if last.is_some_and(|last| value <= last) || value >= self.next {
            return;
        }
        self.known[self.known_count % KNOWN_MAX] = value;
        self.known_count += 1;
    }
}

fn learn(values: &mut Values, op: &Op, result: &Datum) {
    let value = match (op.f, &op.value, result) {
        (READ, _, Datum::Int(value)) => *value,
        (WRITE, Datum::Int(value), _) | (CAS, Datum::Pair(_, value), _) => *value,
        _ => return,
    };
    values.learn(value);
}

impl Generator for Register {
    fn next(&mut self, context: &Context<'_>) -> Next {
        self.0.next(context)
    }

    fn update(&mut self, context: &Context<'_>, update: &Update<'_>) {
        self.0.update(context, update);
    }
}
