//! The operations of a history with revisions.

use super::{COMPACT, DELETE, GET, GRANT, KEEP_ALIVE, PUT, REVISION, WATCH};
use crate::client_error::ErrorCode;
use crate::history::{EventType, History};
use serde::Deserialize;

/// A revision, and the value of a key at that revision.
pub(super) type Version = (i64, Option<i64>);

/// Results are absent unless the operation succeeded.
#[derive(Clone, Copy)]
pub(super) enum Action {
    /// A put, or without a value a delete.
    Write(Option<i64>),
    Get(Option<Version>),
    Watch {
        from: i64,
    },
    Revision(Option<i64>),
    Compact(i64),
    /// An acknowledged grant or renewal.
    Lease {
        id: i64,
        seconds: i64,
    },
}

pub(super) struct Operation<'a> {
    pub(super) action: Action,
    /// What it made or delivered.
    pub(super) changes: Vec<Version>,
    pub(super) key: &'a str,
    pub(super) node: &'a str,
    pub(super) process: Option<u32>,
    pub(super) outcome: EventType,
    pub(super) error: &'a str,
    /// The indices of its events; both are the invocation if it has no completion.
    pub(super) invoked: usize,
    pub(super) completed: usize,
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
}

impl Operation<'_> {
    pub(super) fn is_ok(&self) -> bool {
        self.outcome == EventType::Ok
    }

    pub(super) fn is_compacted(&self) -> bool {
        ErrorCode::of(self.error) == ErrorCode::Compacted
    }
}

/// Names the first successful result that has the wrong shape, as one from a file may.
pub(super) fn find_malformed(history: &History) -> Option<String> {
    let events = history.events().iter().enumerate();
    events.filter(|(_, event)| event.kind == EventType::Ok).find_map(|(index, event)| {
        let (f, result) = (history.text(event.f), history.datum(event.value).to_json());
        let expected = match f {
            _ if result.is_null() => return None,
            PUT | DELETE | REVISION if !result.is_i64() => "a revision",
            GET if Version::deserialize(&result).is_err() => "[revision, value]",
            WATCH if Vec::<Version>::deserialize(&result).is_err() => "a list of [revision, value]",
            _ => return None,
        };
        let found = crate::words::quoted(&result.to_string(), 60);
        Some(format!("the {f} at event {index} returned {found}; expected {expected}, in integers"))
    })
}

/// In order of invocation.
pub(super) fn parse(history: &History) -> Vec<Operation<'_>> {
    let text = |symbol: Option<_>| symbol.map_or("", |it| history.text(it));
    let parsed = history.operations().iter().filter_map(|operation| {
        let (invoked, outcome) = (operation.invoke_index(), operation.outcome(history));
        let completed = operation.complete_index().unwrap_or(invoked);
        let (start, end) = (&history.events()[invoked], &history.events()[completed]);
        let argument = history.datum(start.value).to_json().as_i64();
        let result = if outcome == EventType::Ok {
            history.datum(end.value).to_json()
        } else {
            serde_json::Value::Null
        };
        let action = match history.text(start.f) {
            PUT | DELETE => Action::Write(argument),
            GET => Action::Get(Version::deserialize(&result).ok()),
            WATCH => Action::Watch { from: argument? },
            REVISION => Action::Revision(result.as_i64()),
            COMPACT => Action::Compact(argument?),
            GRANT => Action::Lease { id: result.as_i64()?, seconds: argument? },
            KEEP_ALIVE => Action::Lease { id: argument?, seconds: result.as_i64()? },
            _ => return None,
        };
        let changes = match action {
            Action::Write(value) => Vec::from_iter(result.as_i64().map(|at| (at, value))),
            Action::Watch { .. } => Vec::deserialize(&result).unwrap_or_default(),
            _ => Vec::new(),
        };
        Some(Operation {
            action,
            changes,
            key: text(start.key),
            node: text(start.node),
            process: start.process.number(),
            outcome,
            error: text(end.error),
            invoked,
            completed,
            start_ns: start.time_ns,
            end_ns: end.time_ns,
        })
    });
    parsed.collect()
}

/// Whether all keys share one sequence of revisions.
pub(super) fn share_revisions(operations: &[Operation<'_>]) -> bool {
    operations.iter().any(|it| matches!(it.action, Action::Revision(_)))
}

pub(super) fn describe(value: Option<i64>) -> String {
    value.map_or("a delete".to_owned(), |value| format!("the put of {value}"))
}
