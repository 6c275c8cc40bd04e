//! The operations of a key-value store beyond those of a register.
//!
//! ```text
//!   delete of key 3
//!   scan [3, 6] -> [[3, 17], [5, 12]]      the keys 3, 4 and 5, in order
//!   batch [[3, 18], [5, null]]             atomically writes 3 and deletes 5
//! ```

pub use crate::watch::DELETE;

use crate::history::{Datum, Event, History, Op};

/// The name of the check of scans and batches.
pub const CHECKER: &str = "ranges";
/// The claim that a scan reads all of its keys at one instant.
pub const ATOMIC_SCANS: &str = "atomic-scans";
/// Lists the keys of a range, with their values.
pub const SCAN: &str = "scan";
/// Writes and deletes several keys atomically.
pub const BATCH: &str = "batch";
/// A store may have any of them.
pub const FUNCTIONS: [&str; 3] = [DELETE, SCAN, BATCH];

/// A key, with its value unless it is deleted.
pub type Entry = (i64, Option<i64>);

/// A request of the workload `ranges`, other than those of a register.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum RangeRequest {
    /// It succeeds whether or not the key exists.
    Delete(i64),
    /// From the first key up to the second, which is excluded.
    Scan(i64, i64),
    /// Its keys ascend.
    Batch(Vec<Entry>),
}

impl RangeRequest {
    /// Nothing for any other operation.
    pub fn of(op: &Op) -> Option<Self> {
        Self::parse(op.f, op.key, &op.value)
    }

    /// The same for a recorded invocation.
    pub fn of_event(history: &History, event: &Event) -> Option<Self> {
        let f = Some(history.text(event.f)).filter(|f| FUNCTIONS.contains(f))?;
        let key = event.key.and_then(|key| history.text(key).parse().ok());
        Self::parse(f, key, &history.datum(event.value))
    }

    fn parse(f: &str, key: Option<i64>, argument: &Datum) -> Option<Self> {
        match (f, key, argument) {
            (DELETE, Some(key), Datum::Nil) => Some(Self::Delete(key)),
            (SCAN, None, Datum::Pair(from, to)) => Some(Self::Scan(*from, *to)),
            (BATCH, None, _) => {
                entries(argument).filter(|it| it.is_sorted_by(|a, b| a.0 < b.0)).map(Self::Batch)
            }
            _ => None,
        }
    }

    /// The operation that asks for it.
    pub fn op(&self) -> Op {
        match self {
            Self::Delete(key) => Op { f: DELETE, key: Some(*key), value: Datum::Nil },
            Self::Scan(from, to) => Op { f: SCAN, key: None, value: Datum::Pair(*from, *to) },
            Self::Batch(entries) => {
                Op { f: BATCH, key: None, value: Datum::from_json(serde_json::json!(entries)) }
            }
        }
    }

    /// What it writes and deletes.
    pub fn changes(&self) -> Vec<Entry> {
        match self {
            Self::Delete(key) => vec![(*key, None)],
            Self::Scan(..) => Vec::new(),
            Self::Batch(entries) => entries.clone(),
        }
    }
}

/// The argument of a batch, or the result of a scan.
pub fn entries(list: &Datum) -> Option<Vec<Entry>> {
    let Datum::Json(json) = list else { return None };
    serde::Deserialize::deserialize(&**json).ok()
}
