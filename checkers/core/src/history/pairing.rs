//! Invocations and their completions as operations.
//!
//! ```text
//!   index   0 invoke p1   1 invoke p2   2 ok p1   3 info p2      4 invoke p3
//!           operation 0-2               operation 1-3 (info)     operation 4 (no completion)
//! ```
//!
//! One rule book, [`Processes`], serves whoever reads events that others wrote and whoever
//! pairs events that were checked before. The nemesis is not bound by it: its events are notes.

use super::{Event, EventType, History, Process, Symbol};
use rustc_hash::FxHashMap;

/// An invocation and its completion, by the indices of their events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation {
    pub(super) invoke: u32,
    pub(super) complete: u32,
    /// Kept here because the completion is far from the invocation: to look there for each
    /// operation costs more than everything else that is done with it.
    pub(super) outcome: EventType,
    /// The same is true of its function.
    pub(super) f: Symbol,
}

/// No completion. No event has this index: [`Processes::step`] refuses to go so far.
pub(super) const NONE: u32 = u32::MAX;

impl Operation {
    /// The index of the invocation.
    #[inline]
    pub fn invoke_index(self) -> usize {
        self.invoke as usize
    }

    /// The index of the completion, if there is one. An `info` is one, too.
    #[inline]
    pub fn complete_index(self) -> Option<usize> {
        (self.complete != NONE).then_some(self.complete as usize)
    }

    /// `ok`, `fail` or `info`; an operation without completion counts as `info`. The history is the
    /// one that the operation is of.
    #[inline]
    pub fn outcome(self, _history: &History) -> EventType {
        self.outcome
    }

    /// Its function.
    #[inline]
    pub fn f(self) -> Symbol {
        self.f
    }
}

/// The operations of the clients, in order of invocation.
///
/// # Panics
/// When the history breaks the rules of [`Processes`]. What [`super::jsonl::read`] gives never
/// does.
pub fn operations(history: &History) -> Vec<Operation> {
    history.operations().to_vec()
}

/// Processes up to this number have their place in a table, the few beyond in a map: a history is
/// free to call its processes what it wants, and must not make us allocate for that.
const TABLE_MAX: usize = 1 << 16;

/// What each process is doing: at most one operation at a time, and nothing any more after an
/// `info`.
#[derive(Clone, Debug, Default)]
pub struct Processes {
    /// By process number.
    table: Vec<State>,
    /// Of the others.
    beyond: FxHashMap<Process, State>,
}

#[derive(Clone, Copy, Debug, Default)]
enum State {
    #[default]
    Free,
    Open {
        invoked: usize,
        f: Symbol,
    },
    Gone,
}

/// What an event does to its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Nothing: it is the nemesis that speaks.
    Note,
    /// An operation begins.
    Invoked,
    /// The operation ends that began with this tag.
    Completed {
        /// The tag that was given with the invocation.
        invoked: usize,
    },
}

/// How an event breaks the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Misfit {
    /// Two operations of one process at once.
    #[error("expected a completion, since the process has an operation open")]
    StillOpen,
    /// A completion out of nothing.
    #[error("expected an invoke, since the process has no operation open")]
    NothingOpen,
    /// A process that lost track of an operation acts again.
    #[error(
        "expected no further events from this process after its `info`; its worker needs a new \
         process number"
    )]
    Gone,
    /// The completion is of another function than the invocation.
    #[error("expected the same f as in the invocation")]
    OtherFunction,
}

impl Processes {
    /// Takes the next event. `tag` is given back when the operation that begins here completes.
    ///
    /// # Errors
    /// When the event cannot follow on what its process did before; it then counts as not having
    /// been.
    #[inline(always)]
    pub fn step(&mut self, event: &Event, tag: usize) -> Result<Step, Misfit> {
        if event.process == Process::NEMESIS {
            return Ok(Step::Note);
        }
        let state = self.state(event.process);
        match (*state, event.kind) {
            (State::Gone, _) => Err(Misfit::Gone),
            (State::Open { .. }, EventType::Invoke) => Err(Misfit::StillOpen),
            (State::Free, EventType::Invoke) => {
                *state = State::Open { invoked: tag, f: event.f };
                Ok(Step::Invoked)
            }
            (State::Free, _) => Err(Misfit::NothingOpen),
            (State::Open { f, .. }, _) if f != event.f => Err(Misfit::OtherFunction),
            (State::Open { invoked, .. }, kind) => {
                *state = if kind == EventType::Info { State::Gone } else { State::Free };
                Ok(Step::Completed { invoked })
            }
        }
    }

    /// As [`Self::step`], for a history that was checked before.
    ///
    /// # Panics
    /// When the event breaks the rules.
    #[inline]
    pub(crate) fn follow(&mut self, index: usize, event: &Event, tag: usize) -> Step {
        match self.step(event, tag) {
            Ok(step) => step,
            Err(misfit) => panic!("event {index} of process {}: {misfit}", event.process),
        }
    }

    /// The function of the operation that this process has open.
    pub(super) fn open_function(&self, process: Process) -> Option<Symbol> {
        match self.known(process)? {
            State::Open { f, .. } => Some(*f),
            State::Free | State::Gone => None,
        }
    }

    /// Whether this process lost track of an operation.
    pub(super) fn is_gone(&self, process: Process) -> bool {
        matches!(self.known(process), Some(State::Gone))
    }

    fn known(&self, process: Process) -> Option<&State> {
        let in_table = process.number().and_then(|number| self.table.get(number as usize));
        in_table.or_else(|| self.beyond.get(&process))
    }

    #[inline]
    fn state(&mut self, process: Process) -> &mut State {
        let number = process.number().map_or(usize::MAX, |number| number as usize);
        if number >= TABLE_MAX {
            return self.beyond.entry(process).or_default();
        }
        if number >= self.table.len() {
            self.table.resize(number + 1, State::Free);
        }
        &mut self.table[number]
    }
}
