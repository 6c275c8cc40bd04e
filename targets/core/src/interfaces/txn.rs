//! The `txn` interface: transactions of several reads and writes, on registers and on lists.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `txn` | `[["r", 1, null], ["w", 1, 7], ["append", 2, 5]]` | with what was read | nobody knows |
//!
//! Of a transaction that only reads, silence means that nothing happened. A key is a register or a
//! list, as it is used; one that was never used reads as nil.

use super::Value;
use checkers_core::history::Op;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// One step of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Micro {
    /// What a key holds.
    Read(i64),
    /// Set a register.
    Write(i64, i64),
    /// Add to the end of a list.
    Append(i64, i64),
}

impl Micro {
    /// The key that it is about.
    pub fn key(self) -> i64 {
        let (Self::Read(key) | Self::Write(key, _) | Self::Append(key, _)) = self;
        key
    }

    /// The step as it stands in an answer: a read with what it found.
    pub fn done(self, found: Value) -> Value {
        let (f, key, value) = match self {
            Self::Read(key) => ("r", key, found),
            Self::Write(key, value) => ("w", key, Value::Int(value)),
            Self::Append(key, value) => ("append", key, Value::Int(value)),
        };
        Value::List(vec![Value::Text(f.into()), Value::Int(key), value])
    }
}

/// What a client asks: its steps, in order, as if nobody else were there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TxnRequest(pub Vec<Micro>);

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<TxnRequest> {
    let steps = op.value.to_json();
    let steps = steps.as_array().filter(|_| op.f == "txn")?;
    steps.iter().map(step).collect::<Option<_>>().map(TxnRequest)
}

/// The operation that asks for these steps.
pub fn op(steps: impl IntoIterator<Item = Micro>) -> Op {
    let steps = steps.into_iter().map(|step| step.done(Value::Nil)).collect();
    Op { f: "txn", key: None, value: Value::List(steps).into() }
}

/// Shows every key of an operation's argument, with what stands beside it, and puts another key in
/// its place.
pub(super) fn rename(steps: &mut Json, rename: &mut dyn FnMut(i64, &mut Json) -> i64) {
    for step in steps.as_array_mut().into_iter().flatten() {
        let Some([_, key, value]) = step.as_array_mut().map(Vec::as_mut_slice) else { continue };
        if let Some(known) = key.as_i64() {
            *key = rename(known, value).into();
        }
    }
}

fn step(step: &Json) -> Option<Micro> {
    let [f, key, value] = step.as_array()?.as_slice() else { return None };
    let key = key.as_i64()?;
    match f.as_str()? {
        "r" => Some(Micro::Read(key)),
        "w" => Some(Micro::Write(key, value.as_i64()?)),
        "append" => Some(Micro::Append(key, value.as_i64()?)),
        _ => None,
    }
}
