//! What a file says of one event, before any rule was asked.

use super::names::Names;
use crate::history::edn::{Fault, Place};
use crate::history::jsonl::fast::Plain;
use crate::history::{Datum, EventType, NOTHING, NilAnswer, Process, Shape, Symbol, Symbols};

/// The greatest time that a file can say stands for never.
pub(super) const NEVER_NS: u64 = i64::MAX as u64;

/// Something that was read, and where.
#[derive(Clone, Copy, Debug)]
pub(super) struct At<T> {
    pub(super) is: T,
    pub(super) place: Place,
}

/// What the file says of one event.
#[derive(Debug)]
pub(super) struct Draft {
    pub(super) place: Place,
    pub(super) kind: Option<At<EventType>>,
    pub(super) process: Option<At<Process>>,
    pub(super) f: Option<Symbol>,
    pub(super) time_ns: Option<At<u64>>,
    pub(super) index: Option<At<u64>>,
    pub(super) key: Option<Symbol>,
    pub(super) node: Option<Symbol>,
    pub(super) error: Option<Symbol>,
    /// Whether it is marked as part of a final read.
    pub(super) is_final: bool,
    /// Whether it is marked as having its key in its value.
    pub(super) is_independent: bool,
    /// What a nil value means, if the file says so.
    pub(super) nil: Option<NilAnswer>,
    pub(super) value: At<Shape>,
    /// The value's JSON text, where its shape says so.
    pub(super) value_text: String,
    pub(super) extra: Option<Box<Extra>>,
}

impl Draft {
    pub(super) fn new() -> Self {
        let place = Place { line: 1, column: 1 };
        Self {
            place,
            kind: None,
            process: None,
            f: None,
            time_ns: None,
            index: None,
            key: None,
            node: None,
            error: None,
            is_final: false,
            is_independent: false,
            nil: None,
            value: At { is: NOTHING, place },
            value_text: String::new(),
            extra: None,
        }
    }

    /// Nothing is known yet of the event that begins here.
    pub(super) fn begin(&mut self, place: Place) {
        let value_text = std::mem::take(&mut self.value_text);
        *self = Self { place, value: At { is: NOTHING, place }, value_text, ..Self::new() };
    }

    /// What an event says that is written plainly, and its length; its place is known already.
    pub(super) fn take(
        &mut self,
        event: &Plain,
        value_text: &[u8],
        names: &mut Names,
    ) -> Option<usize> {
        if event.value == Shape::Text {
            let value = std::str::from_utf8(value_text).ok()?;
            self.value_text.clear();
            self.value_text.push_str(value);
        }
        let process = match event.process.and_then(Process::number) {
            Some(number) => Some(names.number(number)?),
            None => event.process,
        };
        let Place { line, column } = self.place;
        let place = |start: u32| Place { line, column: column + start as usize };
        let starts = event.starts;
        self.index = event.index.map(|is| At { is, place: place(starts.index) });
        self.time_ns = event.time_ns.map(|is| At { is, place: place(starts.time) });
        self.process = process.map(|is| At { is, place: place(starts.process) });
        self.kind = event.kind.map(|is| At { is, place: place(starts.kind) });
        self.value = At { is: event.value, place: place(starts.value) };
        (self.f, self.key, self.node, self.error) = (event.f, event.key, event.node, event.error);
        Some(event.length as usize)
    }

    /// The value as JSON text.
    pub(super) fn value_as_text(&self, symbols: &Symbols) -> String {
        match self.value.is {
            Shape::Small(value) => symbols.datum(value).to_json().to_string(),
            Shape::Text => self.value_text.clone(),
        }
    }

    /// The fields that an event has no place for, with their JSON text.
    pub(super) fn other_fields(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        self.extra.iter().flat_map(|extra| {
            let others = extra.others.iter().map(|(name, text)| (&**name, text.as_deref()));
            others.chain(extra.operands.iter().map(|(name, text)| (&**name, Some(&**text))))
        })
    }

    /// The value in full.
    pub(super) fn value_json(&self, symbols: &Symbols) -> serde_json::Value {
        match self.value.is {
            Shape::Small(value) => symbols.datum(value).to_json(),
            Shape::Text => Datum::from_json_text(&self.value_text).to_json(),
        }
    }
}

/// What an event has no place for, as JSON text. Operations in one piece consist of it.
#[derive(Debug, Default)]
pub(super) struct Extra {
    pub(super) start: Option<String>,
    pub(super) end: Option<String>,
    pub(super) input: Option<String>,
    pub(super) output: Option<String>,
    pub(super) client: Option<String>,
    pub(super) operation: Option<String>,
    /// All other fields, by name, without the text of a collection that nothing reads. Some say
    /// how it ended.
    pub(super) others: Vec<(String, Option<String>)>,
    /// The first six with their names, unless the maps are known to be whole operations.
    pub(super) operands: Vec<(String, String)>,
    /// The type is none of an event: it may be what the operation does.
    pub(super) fault: Option<Box<Fault>>,
}
