//! Histories of whole runs for unit tests: one operation after the other, with nodes and notes.

use super::history::notes::{FaultNote, FaultStep, Note, Phase};
use super::history::{Datum, Event, EventType, History, Process};

#[derive(Default)]
pub struct Builder {
    pub history: History,
    now_ns: u64,
    process: u32,
    /// The error of the next event.
    error: Option<String>,
}

impl Builder {
    pub fn at_ms(&mut self, ms: u64) {
        self.now_ns = ms * 1_000_000;
    }

    pub fn note(&mut self, note: &Note) {
        let event = note.to_event(self.now_ns, &mut self.history.symbols);
        self.history.push(event);
    }

    pub fn record(&mut self, record: &impl super::service::Record) {
        let event = record.to_event(self.now_ns, &mut self.history.symbols);
        self.history.push(event);
    }

    pub fn phase(&mut self, phase: Phase) {
        self.note(&Note::Phase(phase));
    }

    pub fn fault(&mut self, id: u32, step: FaultStep) {
        let (fault, text, seen) = ("some-fault".to_owned(), String::new(), serde_json::Value::Null);
        self.note(&Note::Fault(FaultNote { id, fault, step, text, seen }));
    }

    pub fn ok(&mut self, node: &str, f: &str, key: i64, argument: &str, result: &str) {
        self.event(EventType::Invoke, node, f, key, argument);
        self.event(EventType::Ok, node, f, key, result);
    }

    pub fn fail(&mut self, node: &str, f: &str, key: i64, argument: &str) {
        self.event(EventType::Invoke, node, f, key, argument);
        self.event(EventType::Fail, node, f, key, argument);
    }

    pub fn refuse(&mut self, node: &str, f: &str, error: &str) {
        self.event(EventType::Invoke, node, f, 0, "null");
        self.error = Some(error.to_owned());
        self.event(EventType::Fail, node, f, 0, "null");
    }

    /// An operation that stays indeterminate after a time-out of a second.
    pub fn time_out(&mut self, node: &str, f: &str, key: i64, argument: &str) {
        self.event(EventType::Invoke, node, f, key, argument);
        self.now_ns += 1_000_000_000;
        self.event(EventType::Info, node, f, key, argument);
        self.process += 1;
    }

    fn event(&mut self, kind: EventType, node: &str, f: &str, key: i64, value: &str) {
        let symbols = &mut self.history.symbols;
        let event = Event {
            time_ns: self.now_ns,
            value: symbols.compact(&Datum::from_json_text(value)),
            process: Process::client(self.process),
            f: symbols.intern(f),
            key: Some(symbols.intern_int(key)),
            node: Some(symbols.intern(node)),
            error: self.error.take().map(|error| symbols.intern(&error)),
            kind,
        };
        self.history.push(event);
    }
}
