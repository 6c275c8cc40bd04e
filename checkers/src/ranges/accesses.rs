//! What each operation does to each of its keys, and histories that are made of such parts.

use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, Event, EventType, History};
use checkers_core::ranges::{RangeRequest, SCAN, entries};
use checkers_core::sorting::SharedSort;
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

#[derive(Debug, thiserror::Error)]
#[error(
    "event {0}: expected a read, write, cas, delete, scan or batch, with integer keys and values"
)]
pub(crate) struct Unsupported(usize);

pub(crate) fn by_key(history: &History) -> Result<AccessesByKey, Unsupported> {
    let (mut keys, mut scans) = (AccessesByKey::new(), Vec::new());
    for &op in history.operations() {
        let (invoke, outcome) = (&history.events()[op.invoke_index()], op.outcome(history));
        let (f, unsupported) = (history.text(invoke.f), Unsupported(op.invoke_index()));
        let result = || op.complete_index().map(|at| history.datum(history.events()[at].value));
        let access = |reads, writes| Access { op, outcome, reads, writes, is_of_scan: f == SCAN };
        let mut add = |key, access| keys.entry(key).or_default().push(access);
        let key = invoke.key.and_then(|key| history.text(key).parse().ok());
        match (RangeRequest::of_event(history, invoke), key) {
            _ if outcome != EventType::Ok && matches!(f, "read" | SCAN) => {}
            (Some(RangeRequest::Scan(from, to)), _) => {
                let found =
                    BTreeMap::from_iter(result().as_ref().and_then(entries).ok_or(unsupported)?);
                found.keys().for_each(|key| _ = keys.entry(*key).or_default());
                scans.push((access(None, None), from..to.max(from), found));
            }
            (Some(update), _) => {
                update
                    .changes()
                    .into_iter()
                    .for_each(|(key, value)| add(key, access(None, Some(value))));
            }
            (None, Some(key)) => match (f, history.datum(invoke.value), result()) {
                ("read", _, Some(Datum::Nil)) => add(key, access(Some(None), None)),
                ("read", _, Some(Datum::Int(value))) => add(key, access(Some(Some(value)), None)),
                ("write", Datum::Int(value), _) => add(key, access(None, Some(Some(value)))),
                ("cas", Datum::Pair(from, to), _) => {
                    add(key, access(Some(Some(from)), Some(Some(to))));
                }
                _ => return Err(unsupported),
            },
            (None, None) => return Err(unsupported),
        }
    }
    // A key that no operation names is absent throughout, so its reads need no check.
    for (scan, range, found) in scans {
        for (key, accesses) in keys.range_mut(range) {
            accesses.push(Access { reads: Some(found.get(key).copied().flatten()), ..scan });
        }
    }
    keys.values_mut().for_each(|accesses| accesses.shared_sort_by_key(Access::start));
    Ok(keys)
}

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
