//! The history: an append-only sequence of events, and the tables of names that they share.
//!
//! ```text
//!   Op      what a client is asked to do          (no process, no time yet)
//!   Outcome what came back                        ok(value) | fail(error) | info(error)
//!   Event   a row of the record                   48 bytes, names interned
//!   History all rows, and the symbols they name
//! ```
//!
//! Vocabulary and meaning are Jepsen's: a process has at most one operation open; `ok` means that
//! it happened, `fail` that it certainly did not, `info` that nobody knows. Rows instead of
//! columns: checkers and reports always want a whole event, and 48 bytes stay under the budget of
//! 64.

pub mod absent;
pub mod activity;
pub mod assumptions;
mod balances;
mod clients;
pub mod completed;
mod edit;
mod edn;
mod event;
pub mod fault_action;
pub mod fault_facts;
pub mod fields;
pub mod format_1;
pub mod import;
pub mod independent;
pub mod jsonl;
pub mod model;
mod nil;
mod node_facts;
pub mod notes;
mod op;
mod outcome;
mod paired;
pub mod pairing;
mod quote;
mod remark;
pub mod rename;
mod symbols;
pub mod trace;

pub use event::{Event, EventType, Process, Value};
use event::{NOTHING, Shape};
pub use nil::NilAnswer;
pub use op::{Datum, Op, Outcome};
use std::sync::OnceLock;
pub use symbols::{Symbol, Symbols};

/// Every event of a run in the order in which it was recorded, with the names that they share.
///
/// An event's `index` is its position here.
#[derive(Clone, Debug, Default)]
pub struct History {
    events: Vec<Event>,
    /// The names behind the [`Symbol`]s of the events.
    pub symbols: Symbols,
    /// The `ok` events that say in so many words that their value is nil, by index, ascending.
    nils: Vec<u32>,
    /// What the other nil answers mean in the format of the file.
    usual_nil: NilAnswer,
    /// Those that the file marks as meaning something else, by index, ascending.
    nil_exceptions: Vec<(u32, NilAnswer)>,
    /// Whether a read that does not say in so many words that it found nil found something unknown.
    unsaid_is_unknown: bool,
    /// The first event that its file marks as part of a final read.
    final_from: Option<u32>,
    /// The recorded client of each process that an import has made to pair its events.
    clients: rustc_hash::FxHashMap<Process, Process>,
    #[doc(hidden)]
    pub assumptions: assumptions::Assumptions,
    /// What follows from all events, noted while they were read or once somebody has asked.
    paired: OnceLock<paired::Paired>,
    model: OnceLock<Box<model::RunModel>>,
}

impl History {
    /// An empty history.
    pub fn new() -> Self {
        Self::default()
    }

    /// Appends an event whose symbols come from [`History::symbols`]; gives its index.
    #[inline]
    pub fn push(&mut self, event: Event) -> usize {
        self.paired.take();
        self.events.push(event);
        if event.process == Process::NEMESIS {
            self.add_last_note_to_model();
        }
        self.events.len() - 1
    }

    /// The events in the order of recording.
    #[inline]
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// The number of events.
    #[inline]
    pub fn len(&self) -> usize {
        self.events.len()
    }

    /// Whether nothing was recorded.
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Whether this `ok` says in so many words that its value is nil. In a row, that and saying
    /// nothing of a value are both [`Value::Nil`].
    #[inline]
    pub fn says_nil(&self, index: usize) -> bool {
        u32::try_from(index).is_ok_and(|index| self.nils.binary_search(&index).is_ok())
    }

    /// From now on a read whose `ok` has no value says nothing of what it found, and only one that
    /// says nil in so many words found nil. Else both are the same to whoever judges.
    pub fn take_unsaid_for_unknown(&mut self) {
        self.unsaid_is_unknown = true;
    }

    /// The opposite of [`History::take_unsaid_for_unknown`], as it is at first.
    pub fn take_unsaid_for_nil(&mut self) {
        self.unsaid_is_unknown = false;
    }

    /// Whether this `ok` of a read leaves open what was found.
    #[inline]
    #[doc(hidden)]
    pub fn leaves_open(&self, index: usize) -> bool {
        self.unsaid_is_unknown && self.events[index].value == Value::Nil && !self.says_nil(index)
    }

    /// The first event that the file marks as part of a final read, as Maelstrom does with
    /// `:final? true`; a run of our own has a phase for them instead.
    pub fn final_reads_from(&self) -> Option<usize> {
        self.final_from.map(|index| index as usize)
    }

    /// Marks the event at which the final reads begin.
    pub fn mark_final_reads_from(&mut self, index: usize) {
        self.final_from = u32::try_from(index).ok();
    }

    /// Makes the compact form of a value, interning what does not fit into the row.
    pub fn compact(&mut self, datum: &Datum) -> Value {
        self.symbols.compact(datum)
    }

    /// The value in full, as somebody outside would write it.
    pub fn datum(&self, value: Value) -> Datum {
        self.symbols.datum(value)
    }

    /// The text behind a symbol.
    #[inline]
    pub fn text(&self, symbol: Symbol) -> &str {
        self.symbols.text(symbol)
    }
}
