//! What each operation does to each of its keys, and histories that are made of such parts.

use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, Event, EventType, History};
use serde_json::Value;
use std::collections::BTreeMap;

/// A read that has succeeded, or any update. An absent key has no value.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Access {
    pub(crate) op: Operation,
    pub(crate) outcome: EventType,
    /// A compare-and-set has both.
    pub(crate) reads: Option<Option<i64>>,
    pub(crate) writes: Option<Option<i64>>,
    pub(crate) is_of_scan: bool,
}

impl Access {
    pub(super) fn start(&self) -> usize {
        self.op.invoke_index()
    }

    /// An indeterminate update may take effect at any later time.
    pub(super) fn end(&self) -> usize {
        self.op.complete_index().filter(|_| self.outcome != EventType::Info).unwrap_or(usize::MAX)
    }

    pub(super) fn may_delete(&self) -> bool {
        self.writes == Some(None) && self.outcome != EventType::Fail
    }

    /// What it writes, for the checkers that need each write to have a value of its own.
    pub(super) fn unique_value(&self) -> Option<Value> {
        Some(
            self.writes?
                .map_or_else(|| format!("deleted by event {}", self.start()).into(), Value::from),
        )
    }
}

/// In the order of their invocations.
pub(crate) type AccessesByKey = BTreeMap<i64, Vec<Access>>;

/// An operation with the times and the outcome of the one that it is a part of.
pub(super) struct Part {
    pub(super) op: Operation,
    pub(super) f: &'static str,
    pub(super) argument: Value,
    pub(super) result: Value,
}

/// A history of parts, and the original index of each of its events.
pub(super) fn project(original: &History, parts: &[Part]) -> (History, Vec<usize>) {
    let mut moments = Vec::new();
    for (number, Part { op, .. }) in parts.iter().enumerate() {
        moments.push((op.invoke_index(), number));
        moments.extend(op.complete_index().map(|index| (index, number)));
    }
    moments.sort_unstable();
    let mut history = History::new();
    for &(index, number) in &moments {
        let (event, part) = (original.events()[index], &parts[number]);
        let value = if event.kind == EventType::Ok { &part.result } else { &part.argument };
        let (value, f) =
            (history.compact(&Datum::from_json(value.clone())), history.symbols.intern(part.f));
        let node = event.node.map(|it| history.symbols.intern(original.text(it)));
        history.push(Event { f, value, node, key: None, error: None, ..event });
    }
    (history, moments.into_iter().map(|(index, _)| index).collect())
}
