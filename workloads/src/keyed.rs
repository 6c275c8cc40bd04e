//! Operations on keys that are used for a while each: the main phase of most workloads.
//!
//! A workload says what is done on a key, from what it remembers of it, and what it learns from an
//! answer. Everything else is the same for all: which key, which thread, when a key is used up
//! ([`crate::keys`]).

use crate::generator::{Context, Generator, Next, Rotation, Update};
use crate::keys::{KeyUse, Keys};
use crate::workload::{Settings, SettingsError};
use checkers_core::history::{Datum, Op, Outcome};
use targets_core::seed::Stream;

/// A generator that is never done: limit it. It answers `Pending` when no thread is free, an
/// operation otherwise. `T` is what is remembered of a key, `S` how the workload was set up.
#[derive(Clone, Debug)]
pub struct Keyed<T, S = ()> {
    setup: S,
    stream: Stream,
    keys: Keys<T>,
    turn: Rotation,
    act: Act<T, S>,
    learn: fn(&mut T, &Op, &Datum),
}

/// The next operation on a key.
pub type Act<T, S> = fn(&S, i64, &mut T, &mut Stream) -> Op;

impl<T: Default, S> Keyed<T, S> {
    /// A generator with its own stream of the seed.
    ///
    /// # Panics
    /// When the usage asks for no keys, no operations or an empty range.
    pub fn new(setup: S, usage: KeyUse, mut stream: Stream, act: Act<T, S>) -> Self {
        let keys = Keys::new(usage, &mut stream);
        Self { setup, stream, keys, turn: Rotation::default(), act, learn: |_, _, _| {} }
    }

    pub(crate) fn with_distribution(self, settings: &Settings) -> Result<Self, SettingsError> {
        Ok(Self { keys: self.keys.with_distribution(settings)?, ..self })
    }

    /// Only for registers.
    pub(crate) fn with_write_once_keys(self, settings: &Settings) -> Self {
        Self { keys: self.keys.with_write_once_keys(settings), ..self }
    }

    /// The same, which learns from what was answered: the operation and its result.
    #[must_use]
    pub fn learning(self, learn: fn(&mut T, &Op, &Datum)) -> Self {
        Self { learn, ..self }
    }
}

impl<T: Default + Send, S: Send> Generator for Keyed<T, S> {
    fn next(&mut self, context: &Context<'_>) -> Next {
        let Some(thread) = self.turn.take(context.free) else {
            return Next::Pending;
        };
        if let key @ Some(_) = self.keys.next_write_once_key() {
            return Next::Op { thread, op: Op { f: "write", key, value: Datum::Int(1) } };
        }
        let (act, setup) = (self.act, &self.setup);
        let act = |key, memory: &mut T, stream: &mut Stream| act(setup, key, memory, stream);
        Next::Op { thread, op: self.keys.with_any(&mut self.stream, act) }
    }

    fn update(&mut self, _context: &Context<'_>, update: &Update<'_>) {
        let Update::Completed { op, outcome: Outcome::Ok(result), .. } = update else {
            return;
        };
        if let Some(memory) = op.key.and_then(|key| self.keys.memory_of(key)) {
            (self.learn)(memory, op, result);
        }
    }
}
