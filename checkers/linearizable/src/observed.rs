//! Whether any result depends on what was written. If none does, a system that stores nothing
//! would pass.

use super::semantics::{FailedCas, NilRead};
use super::{Object, Semantics};
use checkers_core::history::{Event, EventType, History, Process, Symbol, Symbols, Value};
use rustc_hash::{FxHashMap, FxHashSet};

const NO_READ: &str = "vacuous: no operation observed a key after it was written, so any system \
                       would pass; record successful reads, such as final reads";

const ONLY_NIL: &str = "vacuous: every read of a written key returned nil, which is treated as \
                        unconstrained; if nil means that the key is absent, pass --nil-read found";

/// What the events so far have observed of an object.
#[derive(Debug)]
pub struct Observed {
    object: Object,
    nil_read: NilRead,
    failed_cas: FailedCas,
    written: FxHashSet<Option<Symbol>>,
    /// The key of each open operation, which its completion need not repeat.
    open: FxHashMap<Process, Option<Symbol>>,
    why_vacuous: Option<&'static str>,
}

impl Observed {
    /// Before the first event.
    pub fn new(object: Object, semantics: &Semantics) -> Self {
        Self {
            object,
            nil_read: semantics.nil_read,
            failed_cas: semantics.failed_cas,
            written: FxHashSet::default(),
            open: FxHashMap::default(),
            why_vacuous: Some(NO_READ),
        }
    }

    /// After a whole history, which is read only up to its first observation.
    pub fn of(history: &History, object: Object, semantics: &Semantics) -> Self {
        let mut observed = Self::new(object, semantics);
        for (index, event) in history.events().iter().enumerate() {
            observed.observe(event, history.leaves_open(index), &history.symbols);
            if observed.why_vacuous.is_none() {
                break;
            }
        }
        observed
    }

    /// Takes the next event into account. `lacks_result` says that its nil is no recorded result.
    #[inline]
    pub fn observe(&mut self, event: &Event, lacks_result: bool, symbols: &Symbols) {
        if self.why_vacuous.is_none() || event.process == Process::NEMESIS {
            return;
        }
        let f = symbols.text(event.f);
        let is_read = matches!(f, "read" | "get" | "contains" | "count" | "learn");
        if event.kind == EventType::Invoke {
            self.open.insert(event.process, event.key);
            if !is_read && !matches!(f, "dequeue" | "pop" | "poll") {
                self.written.insert(event.key);
            }
            return;
        }
        if !self.open.remove(&event.process).is_some_and(|key| self.written.contains(&key)) {
            return;
        }
        let is_nil = event.value == Value::Nil;
        let is_unconstrained = lacks_result || self.nil_read == NilRead::Unconstrained;
        self.why_vacuous = match (event.kind, f) {
            (EventType::Ok, _) if is_read && is_nil && is_unconstrained => Some(ONLY_NIL),
            // The offset depends on the earlier appends.
            (EventType::Ok, "append" | "send") if self.object == Object::Log && !is_nil => None,
            (EventType::Ok, _) if !BLIND_WRITES.contains(&f) => None,
            (EventType::Fail, "cas") if self.failed_cas == FailedCas::FoundAnother => None,
            _ => self.why_vacuous,
        };
    }

    /// Why the events so far observe nothing, if they do not.
    pub fn why_vacuous(&self) -> Option<&'static str> {
        self.why_vacuous
    }
}

/// Functions whose success says nothing about the state.
const BLIND_WRITES: [&str; 15] = [
    "transfer",
    "write",
    "put",
    "append",
    "send",
    "delete",
    "add",
    "remove",
    "enqueue",
    "push",
    "insert",
    "increment",
    "inc",
    "decrement",
    "dec",
];
