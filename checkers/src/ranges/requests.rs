//! Reads the operations of a history: the accesses of single keys, and the scans.
//!
//! ```text
//!   scan [3, 6]                                            the keys 3, 4 and 5
//!   scan {"from": "a", "limit": 10, "reverse": true}       the last ten keys from "a" on
//! ```

use super::accesses::{Access, AccessesByKey};
use super::numbering::Numbering;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, EventType, History};
use checkers_core::ranges::{BATCH, DELETE, Entry, SCAN};
use serde_json::Value;
use std::ops::Range;

#[derive(Debug, thiserror::Error)]
#[error(
    "event {0}: expected a read, write, cas, delete, scan or batch, with keys that are all integers \
     or all texts; a scan takes [from, to] or a map of from, to, limit and reverse, where from is \
     the lower bound also in reverse, and returns a list of [key, value]"
)]
pub(super) struct Unsupported(usize);

/// A scan that has succeeded.
#[derive(Debug)]
pub(super) struct Scan {
    pub(super) op: Operation,
    pub(super) bounds: Range<i64>,
    pub(super) limit: Option<usize>,
    pub(super) is_reversed: bool,
    /// In the order in which it has returned them.
    pub(super) found: Vec<Entry>,
}

impl Scan {
    /// The keys that it has read. If it has reached its limit, it says nothing about the rest.
    pub(super) fn covered(&self) -> Range<i64> {
        let Range { start, end } = self.bounds;
        // A key with nil is absent, so it must not take the place of another.
        let present = self.found.iter().filter(|(_, value)| value.is_some());
        let is_full = self.limit.is_some_and(|limit| present.count() >= limit);
        let (start, end) = match self.found.last().filter(|_| is_full) {
            Some((last, _)) if self.is_reversed => (start.max(*last), end),
            Some((last, _)) => (start, end.min(last.saturating_add(1))),
            None => (start, end),
        };
        start..end.max(start)
    }
}

#[derive(Debug, Default)]
pub(super) struct Requests {
    /// Without the scans, but with the keys that they have returned.
    pub(super) keys: AccessesByKey,
    pub(super) scans: Vec<Scan>,
    pub(super) numbering: Numbering,
}

impl Requests {
    pub(super) fn of(history: &History) -> Result<Self, Unsupported> {
        Self::read(history, Numbering::default()).or_else(|of_integers| {
            let gathered = Self::read(history, Numbering::gathering_texts());
            // The reading that gets further has the type of the first keys.
            let gathered =
                gathered.map_err(|of_texts| Unsupported(of_texts.0.max(of_integers.0)))?;
            Self::read(history, gathered.numbering.with_ordered_keys())
        })
    }

    fn read(history: &History, numbering: Numbering) -> Result<Self, Unsupported> {
        let mut requests = Self { numbering, ..Self::default() };
        for &op in history.operations() {
            requests.add(history, op).ok_or(Unsupported(op.invoke_index()))?;
        }
        Ok(requests)
    }

    fn add(&mut self, history: &History, op: Operation) -> Option<()> {
        let (invoke, outcome) = (&history.events()[op.invoke_index()], op.outcome(history));
        let (f, argument) = (history.text(invoke.f), history.datum(invoke.value).to_json());
        let result = || Some(history.datum(history.events()[op.complete_index()?].value).to_json());
        let access = |reads, writes| Access { op, outcome, reads, writes, is_of_scan: false };
        let key = invoke.key.map(|key| Datum::from_json_text(history.text(key)).to_json());
        let (key, access) = match (f, key) {
            ("read" | SCAN, _) if outcome != EventType::Ok => return Some(()),
            (SCAN, None) => {
                let is_empty = history.is_empty_answer(op.complete_index()?);
                let found = if is_empty { Vec::new() } else { self.entries(&result()?)? };
                found.iter().for_each(|(key, _)| _ = self.keys.entry(*key).or_default());
                let scan = self.scan(op, &argument, found)?;
                self.scans.push(scan);
                return Some(());
            }
            (BATCH, None) => {
                // Of two writes to one key, the last one counts.
                for (key, value) in std::collections::BTreeMap::from_iter(self.entries(&argument)?)
                {
                    self.keys.entry(key).or_default().push(access(None, Some(value)));
                }
                return Some(());
            }
            ("read", Some(key)) => (key, access(Some(self.numbering.value(&result()?)), None)),
            ("write", Some(key)) => {
                (key, access(None, Some(Some(self.numbering.value(&argument)?))))
            }
            (DELETE, Some(key)) => (key, access(None, Some(None))),
            ("cas", Some(key)) => {
                let [from, to] = &argument.as_array()?[..] else { return None };
                let (from, to) = (self.numbering.value(from), self.numbering.value(to)?);
                (key, access(Some(from), Some(Some(to))))
            }
            _ => return None,
        };
        self.keys.entry(self.numbering.key(&key)?).or_default().push(access);
        Some(())
    }

    fn entries(&mut self, list: &Value) -> Option<Vec<Entry>> {
        let entry = |pair: &Value| {
            let member = |name| {
                let members = pair.as_object().filter(|members| members.len() == 2)?;
                members.iter().find(|it| it.0.eq_ignore_ascii_case(name)).map(|it| it.1)
            };
            let (key, value) = match pair.as_array().map(Vec::as_slice) {
                Some([key, value]) => (key, value),
                _ => (member("key")?, member("value")?),
            };
            Some((self.numbering.key(key)?, self.numbering.value(value)))
        };
        list.as_array()?.iter().map(entry).collect()
    }

    /// A missing bound leaves the range open. So does an empty text, and a limit below 1 is none,
    /// since Go writes those for unset fields.
    fn scan(&mut self, op: Operation, argument: &Value, found: Vec<Entry>) -> Option<Scan> {
        let mut scan =
            Scan { op, bounds: i64::MIN..i64::MAX, limit: None, is_reversed: false, found };
        let members = match argument {
            Value::Null => Vec::new(),
            Value::Array(pair) if pair.len() == 2 => ["from", "to"].into_iter().zip(pair).collect(),
            Value::Object(members) => members.iter().map(|(name, it)| (&**name, it)).collect(),
            _ => return None,
        };
        for (name, value) in members.into_iter().filter(|(_, it)| !it.is_null() && *it != "") {
            match &*name.to_ascii_lowercase() {
                "from" | "start" => scan.bounds.start = self.numbering.key(value)?,
                "to" | "end" => scan.bounds.end = self.numbering.key(value)?,
                "limit" => scan.limit = value.as_i64()?.try_into().ok().filter(|it| *it > 0),
                "reverse" => scan.is_reversed = value.as_bool()?,
                _ => return None,
            }
        }
        // Such a scan may mean either of its bounds to be the excluded one.
        (!scan.is_reversed || scan.bounds.start <= scan.bounds.end || scan.found.is_empty())
            .then_some(scan)
    }
}
