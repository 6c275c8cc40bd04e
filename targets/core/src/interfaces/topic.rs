//! The `topic` interface: logs that transactions send to, and that one consumer group works
//! through. Operations are written as in Jepsen's tests of Kafka.
//!
//! | operation | argument | answer | silence |
//! |---|---|---|---|
//! | `txn` | `[["poll"], ["send", key, value], ...]` | the same steps, answered | nobody knows |
//! | `poll` of a key | `[["poll"]]` | the same step, answered | nothing happened |
//!
//! A send is answered `["send", key, [offset, value]]`, and a poll
//! `["poll", {key: [[offset, value], ...]}]`. Offsets may have gaps.
//!
//! A transaction may begin with one poll. That takes the next records of the group, or none, and
//! they count as consumed if the transaction commits. The operation `poll` is outside the group: it
//! has every record of its key that was committed before it began, and it always names the key.

use super::Value;
use checkers_core::history::Op;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// What a client asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicRequest {
    /// Do all of this, or nothing.
    Txn {
        /// Whether the next records of the group are consumed.
        polls: bool,
        /// The keys and values of new records.
        sends: Vec<(i64, i64)>,
    },
    /// All committed records of a key.
    Read {
        /// The key.
        key: i64,
    },
}

/// A record at its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicRecord {
    /// The key that it was sent to.
    pub key: i64,
    /// Where it stands.
    pub offset: u64,
    /// What it says.
    pub value: i64,
}

impl TopicRecord {
    fn placed(&self) -> Value {
        Value::List(vec![Value::Int(self.offset as i64), Value::Int(self.value)])
    }
}

impl TopicRequest {
    /// The operation that asks for this.
    pub fn op(&self) -> Op {
        let poll = || step("poll", Vec::new());
        match self {
            Self::Txn { polls, sends } => {
                let sends = sends.iter().map(|(key, value)| send(*key, Value::Int(*value)));
                let steps = polls.then(poll).into_iter().chain(sends).collect();
                Op { f: "txn", key: None, value: Value::List(steps).into() }
            }
            Self::Read { key } => {
                Op { f: "poll", key: Some(*key), value: Value::List(vec![poll()]).into() }
            }
        }
    }
}

/// The operation in the interface's own words; nothing if it has none for it.
pub fn request(op: &Op) -> Option<TopicRequest> {
    if op.f == "poll" {
        return Some(TopicRequest::Read { key: op.key? });
    }
    let steps = op.value.to_json();
    let steps = steps.as_array().filter(|_| op.f == "txn")?;
    let polls = steps.first()?[0] == "poll";
    let send = |step: &Json| step[1].as_i64().zip(step[2].as_i64()).filter(|_| step[0] == "send");
    let sends = steps[usize::from(polls)..].iter().map(send).collect::<Option<_>>()?;
    Some(TopicRequest::Txn { polls, sends })
}

/// The answer to a transaction that has committed.
pub fn committed(polled: Option<&[TopicRecord]>, sent: &[TopicRecord]) -> Value {
    let poll = polled.map(|records| {
        let mut keys: Vec<i64> = records.iter().map(|record| record.key).collect();
        keys.sort_unstable();
        keys.dedup();
        poll(&keys, records)
    });
    let sends = sent.iter().map(|record| send(record.key, record.placed()));
    Value::List(poll.into_iter().chain(sends).collect())
}

/// The answer to a read of this key.
pub fn read(key: i64, records: &[TopicRecord]) -> Value {
    Value::List(vec![poll(&[key], records)])
}

fn poll(keys: &[i64], records: &[TopicRecord]) -> Value {
    let of_key = |key: &i64| {
        let records = records.iter().filter(|record| record.key == *key);
        (key.to_string(), Value::List(records.map(TopicRecord::placed).collect()))
    };
    step("poll", vec![Value::Map(keys.iter().map(of_key).collect())])
}

fn send(key: i64, value: Value) -> Value {
    step("send", vec![Value::Int(key), value])
}

fn step(f: &'static str, mut arguments: Vec<Value>) -> Value {
    arguments.insert(0, Value::Text(f.into()));
    Value::List(arguments)
}
