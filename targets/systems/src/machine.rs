//! The state machine that replicated logs drive: everything that can be asked of one copy of the
//! data, through every interface that one copy can serve.
//!
//! ```text
//!   log: request, request, ... --apply--> state, one reply each       the same on every node
//!                                  look--> reply, the state stays     for requests that only look
//! ```
//!
//! It is plain data: it can be cloned, compared, and written into a snapshot. It sees no clock; a
//! log that serves locks says what time it is with every entry.

mod lock_queues;

pub use lock_queues::LockQueues;

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Debug;
use targets_core::interfaces::counter::CounterRequest;
use targets_core::interfaces::ids::IdsRequest;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::log::{LogRequest, POLL_MAX};
use targets_core::interfaces::queue::QueueRequest;
use targets_core::interfaces::set::SetRequest;
use targets_core::interfaces::txn::{Micro, TxnRequest};
use targets_core::interfaces::{Reply, Request, Value};

/// A state machine that a replicated log drives. It is deterministic: copies that are set up alike
/// and apply the same requests at the same times of the log are equal.
///
/// On Raft, a state machine is most of a system: `systems::raft` says how to make one of it.
pub trait StateMachine: Clone + Debug + Send + 'static {
    /// What it has to know, the same on every node.
    type Config: Clone + Debug + Send + 'static;
    /// Its data as a snapshot holds them.
    type State: Clone + Debug + Serialize + DeserializeOwned + Send + 'static;

    /// Its state before the first entry.
    fn new(config: &Self::Config) -> Self;

    /// Does what is asked, and says what its client is answered. `time_ns` is the log's time: it
    /// begins at zero, never goes back, and its seconds are no shorter than those of the leaders'
    /// clocks.
    fn apply(&mut self, time_ns: u64, request: &Request) -> Reply;

    /// The answer to a request that changes nothing ([`Request::only_looks`]). No entry is written
    /// for it, and it has no time.
    fn look(&self, request: &Request) -> Reply;

    /// How many keys or elements a snapshot would hold. Logs take no snapshots that are too large.
    fn size(&self) -> usize;

    /// The data for a snapshot.
    fn dump(&self) -> Self::State;

    /// Replaces the data by those of a snapshot.
    fn restore(&mut self, state: Self::State);

    /// The request that a leader would put into the log if it decided before the entry is applied
    /// what the request does: a race between check and use, for systems that plant it.
    ///
    /// # Errors
    /// The answer to a request that would not be proposed at all.
    fn decide_early(&self, request: Request) -> Result<Request, Reply> {
        Ok(request)
    }
}

/// The data of one copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Store(Box<Data>);

/// It is in a box because every message and record is as large as the snapshot that it may hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Data {
    registers: BTreeMap<i64, i64>,
    lists: BTreeMap<i64, Vec<i64>>,
    sets: BTreeMap<i64, BTreeSet<i64>>,
    counters: BTreeMap<i64, i64>,
    queues: BTreeMap<i64, VecDeque<i64>>,
    logs: BTreeMap<i64, Vec<i64>>,
    locks: LockQueues,
    last_id: i64,
}

impl Store {
    /// Does what is asked, and says what its client is answered.
    pub fn apply(&mut self, request: &Request) -> Reply {
        match request {
            Request::Kv(KvRequest::Write { key, value }) => {
                self.0.registers.insert(*key, *value);
                Reply::Done
            }
            Request::Kv(KvRequest::Cas { key, from, to }) => match self.0.registers.get_mut(key) {
                Some(value) if value == from => {
                    *value = *to;
                    Reply::Done
                }
                _ => Reply::Refused("mismatch".into()),
            },
            Request::Txn(TxnRequest(steps)) => {
                Reply::Value(Value::List(steps.iter().map(|step| self.step(*step)).collect()))
            }
            Request::Set(SetRequest::Add { key, element }) => {
                self.0.sets.entry(*key).or_default().insert(*element);
                Reply::Done
            }
            Request::Counter(CounterRequest::Add { key, by }) => {
                let sum = self.0.counters.entry(*key).or_default();
                *sum = sum.saturating_add(*by);
                Reply::Done
            }
            Request::Queue(QueueRequest::Enqueue { key, value }) => {
                self.0.queues.entry(*key).or_default().push_back(*value);
                Reply::Done
            }
            Request::Queue(QueueRequest::Dequeue { key }) => {
                let first = self.0.queues.get_mut(key).and_then(VecDeque::pop_front);
                Reply::Value(first.into())
            }
            Request::Log(LogRequest::Append { key, value }) => {
                let log = self.0.logs.entry(*key).or_default();
                log.push(*value);
                Reply::Value(Value::Int(log.len() as i64 - 1))
            }
            Request::Lock(request) => self.0.locks.apply(request),
            Request::Ids(IdsRequest) => {
                self.0.last_id += 1;
                Reply::Value(Value::Int(self.0.last_id))
            }
            other => self.look(other),
        }
    }

    /// The answer to a request that changes nothing. Every other one is refused.
    pub fn look(&self, request: &Request) -> Reply {
        Reply::Value(match request {
            Request::Kv(KvRequest::Read { key }) => self.0.registers.get(key).copied().into(),
            Request::Txn(TxnRequest(steps)) if request.only_looks() => {
                Value::List(steps.iter().map(|step| step.done(self.read(step.key()))).collect())
            }
            Request::Set(SetRequest::Read { key }) => {
                let elements = self.0.sets.get(key).into_iter().flatten();
                Value::List(elements.map(|element| Value::Int(*element)).collect())
            }
            Request::Counter(CounterRequest::Read { key }) => {
                Value::Int(self.0.counters.get(key).copied().unwrap_or_default())
            }
            Request::Log(LogRequest::Poll { key, from }) => {
                let log = self.0.logs.get(key).map_or(&[][..], Vec::as_slice);
                let begin = usize::try_from(*from).unwrap_or_default().min(log.len());
                let next = log[begin..].iter().take(POLL_MAX).zip(begin as i64..);
                let entry = |(value, offset): (&i64, i64)| {
                    Value::List(vec![Value::Int(offset), Value::Int(*value)])
                };
                Value::List(next.map(entry).collect())
            }
            _ => return Reply::Refused("this system does not serve that".into()),
        })
    }

    /// Who wants which lock.
    pub fn locks(&self) -> &LockQueues {
        &self.0.locks
    }

    /// What these keys hold, as registers and as lists.
    pub fn part(&self, keys: impl Iterator<Item = i64>) -> Self {
        let mut part = Self::default();
        for key in keys {
            part.0.registers.extend(self.0.registers.get(&key).map(|value| (key, *value)));
            part.0.lists.extend(self.0.lists.get(&key).map(|list| (key, list.clone())));
        }
        part
    }

    /// Takes away what some keys hold, as registers and as lists.
    pub fn split_off(&mut self, is_taken: impl Fn(i64) -> bool) -> Self {
        let registers = self.0.registers.extract_if(.., |key, _| is_taken(*key)).collect();
        let lists = self.0.lists.extract_if(.., |key, _| is_taken(*key)).collect();
        Self(Box::new(Data { registers, lists, ..Data::default() }))
    }

    /// Puts such a part in the place of what its keys held.
    pub fn absorb(&mut self, part: Self) {
        self.0.registers.extend(part.0.registers);
        self.0.lists.extend(part.0.lists);
    }

    fn step(&mut self, step: Micro) -> Value {
        match step {
            Micro::Read(key) => return step.done(self.read(key)),
            Micro::Write(key, value) => _ = self.0.registers.insert(key, value),
            Micro::Append(key, value) => self.0.lists.entry(key).or_default().push(value),
        }
        step.done(Value::Nil)
    }

    /// What a transaction reads: a key is a register or a list, as it was used.
    fn read(&self, key: i64) -> Value {
        match self.0.lists.get(&key) {
            Some(list) => Value::List(list.iter().map(|value| Value::Int(*value)).collect()),
            None => self.0.registers.get(&key).copied().into(),
        }
    }
}

impl StateMachine for Store {
    type Config = ();
    type State = Self;

    fn new(_: &()) -> Self {
        Self::default()
    }

    fn apply(&mut self, _: u64, request: &Request) -> Reply {
        Self::apply(self, request)
    }

    fn look(&self, request: &Request) -> Reply {
        Self::look(self, request)
    }

    fn size(&self) -> usize {
        let lists = self.0.lists.values().chain(self.0.logs.values()).map(Vec::len);
        let sets = self.0.sets.values().map(BTreeSet::len);
        let queues = self.0.queues.values().map(VecDeque::len);
        let elements: usize = lists.chain(sets).chain(queues).sum();
        self.0.registers.len() + self.0.counters.len() + self.0.locks.size() + elements
    }

    fn dump(&self) -> Self {
        self.clone()
    }

    fn restore(&mut self, state: Self) {
        *self = state;
    }

    fn decide_early(&self, request: Request) -> Result<Request, Reply> {
        match request {
            Request::Kv(KvRequest::Cas { key, from, to }) => {
                if self.0.registers.get(&key) == Some(&from) {
                    Ok(Request::Kv(KvRequest::Write { key, value: to }))
                } else {
                    Err(Reply::Refused("mismatch".into()))
                }
            }
            other => Ok(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Store;
    use checkers_core::history::{Datum, Op, Outcome};
    use targets_core::interfaces::{Answer, Interface, Reply};

    /// What a client is answered, as it stands in the history.
    fn ask(store: &mut Store, interface: Interface, f: &'static str, value: &str) -> String {
        let op = Op { f, key: Some(7), value: Datum::from_json_text(value) };
        let request = interface.request(&op).expect("the interface has it");
        let reply = store.apply(&request);
        let looked = request.only_looks().then(|| store.look(&request));
        assert!(looked.is_none_or(|looked| looked == reply), "looking changes nothing");
        match request.answer(&op, reply) {
            Answer::Settled(Outcome::Ok(value)) => value.to_json().to_string(),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn each_interface_answers_as_its_page_says() {
        use Interface::{Counter, Ids, Kv, Log, Queue, Set, Txn};
        let store = &mut Store::default();
        let script = [
            (Kv, "read", "null", "null"),
            (Kv, "write", "5", "5"),
            (Kv, "cas", "[5, 6]", "[5,6]"),
            (Kv, "read", "null", "6"),
            (Set, "read", "null", "[]"),
            (Set, "add", "3", "3"),
            (Set, "read", "null", "[3]"),
            (Counter, "add", "-4", "-4"),
            (Counter, "read", "null", "-4"),
            (Queue, "dequeue", "null", "null"),
            (Queue, "enqueue", "1", "1"),
            (Queue, "enqueue", "2", "2"),
            (Queue, "dequeue", "null", "1"),
            (Log, "append", "9", "0"),
            (Log, "append", "8", "1"),
            (Log, "poll", "1", "[[1,8]]"),
            (Log, "poll", "2", "[]"),
            (Ids, "generate", "null", "1"),
            (Ids, "generate", "null", "2"),
            (Txn, "txn", r#"[["r", 1, null]]"#, r#"[["r",1,null]]"#),
            (
                Txn,
                "txn",
                r#"[["append", 1, 4], ["r", 1, null], ["w", 2, 3], ["r", 2, null]]"#,
                r#"[["append",1,4],["r",1,[4]],["w",2,3],["r",2,3]]"#,
            ),
        ];
        for (interface, f, value, answer) in script {
            assert_eq!(ask(store, interface, f, value), answer, "{f} {value}");
        }
        let generate = Op { f: "generate", key: None, value: Datum::Nil };
        let request = Ids.request(&generate).expect("the interface has it");
        assert!(matches!(store.look(&request), Reply::Refused(_)), "looking gives no id away");
    }
}
