//! How far the keys and their watchers have come.

use crate::generator::{ThreadId, Update};
use checkers_core::client_error::ErrorCode;
use checkers_core::history::{Datum, Op, Outcome};
use checkers_core::watch::{COMPACT, DELETE, PUT, WATCH};
use std::collections::BTreeMap;

#[derive(Clone, Copy)]
pub(super) struct Cursor {
    pub(super) key: i64,
    pub(super) from: i64,
}

impl Cursor {
    pub(super) fn watch(self) -> Op {
        Op { f: WATCH, key: Some(self.key), value: Datum::Int(self.from) }
    }
}

#[derive(Default)]
pub(super) struct Cursors {
    /// A thread watches one key at a time.
    pub(super) by_thread: BTreeMap<ThreadId, Cursor>,
    /// The newest acknowledged revision of each key.
    pub(super) newest: BTreeMap<i64, i64>,
    /// The newest revision at which a compaction was requested.
    pub(super) compacted: i64,
    /// By thread: whether its last poll got no further.
    is_stuck: BTreeMap<ThreadId, bool>,
}

impl Cursors {
    /// Returns the position of the change that an update acknowledges, if any.
    pub(super) fn observe(&mut self, update: &Update<'_>) -> Option<Cursor> {
        if let Update::Invoked { op: Op { f: COMPACT, value: Datum::Int(revision), .. }, .. } =
            update
        {
            self.compacted = self.compacted.max(*revision);
        }
        let Update::Completed { thread, op, outcome } = update else { return None };
        let key = op.key?;
        match (op.f, &op.value, outcome) {
            (PUT | DELETE, _, Outcome::Ok(Datum::Int(revision))) => {
                let newest = self.newest.entry(key).or_insert(*revision);
                *newest = (*newest).max(*revision);
                return Some(Cursor { key, from: *revision });
            }
            (WATCH, Datum::Int(from), _) => {
                let next = self.resume_from(key, *from, outcome);
                self.is_stuck.insert(*thread, next.is_none());
                self.by_thread.insert(*thread, Cursor { key, from: next.unwrap_or(*from) });
            }
            _ => {}
        }
        None
    }

    /// Whether a thread's last poll delivered nothing, although its key has a newer change.
    pub(super) fn is_waiting(&self, thread: ThreadId) -> bool {
        let is_behind = |cursor: &Cursor| self.newest.get(&cursor.key) >= Some(&cursor.from);
        self.is_stuck.get(&thread) == Some(&true)
            && self.by_thread.get(&thread).is_some_and(is_behind)
    }

    fn resume_from(&self, key: i64, from: i64, outcome: &Outcome) -> Option<i64> {
        match outcome {
            Outcome::Ok(events) => events.to_json().as_array()?.last()?[0].as_i64()?.checked_add(1),
            Outcome::Fail(error) if ErrorCode::of(error) == ErrorCode::Compacted => {
                match from < self.compacted {
                    true => Some(self.compacted),
                    // The store compacts by itself.
                    false => self.newest.get(&key)?.checked_add(1),
                }
            }
            _ => None,
        }
    }
}
