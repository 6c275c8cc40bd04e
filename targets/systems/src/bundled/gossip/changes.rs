//! The data: changes that come to the same in whatever order they are made.
//!
//! Each node numbers its own. A node has those of another one up to some number, without gaps, so a
//! few numbers say what it has: its [`Vector`].

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use targets_core::interfaces::counter::CounterRequest;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::set::SetRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::vec_map::VecMap;

/// Up to which number the changes of each node are known.
pub(super) type Vector = VecMap<NodeId, u64>;

/// A change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// A set has one more element.
    Add {
        /// Which set.
        key: i64,
        /// The element.
        element: i64,
    },
    /// A counter has another sum.
    Count {
        /// Which counter.
        key: i64,
        /// What is added.
        by: i64,
    },
    /// A register has this value, unless it has one of a later time.
    Write {
        /// Which register.
        key: i64,
        /// The value.
        value: i64,
        /// A Lamport time: one more than that of the value that the writing node had.
        time: u64,
    },
}

/// A change with its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// Who took it.
    pub by: NodeId,
    /// Counts the changes of that node, from one.
    pub number: u64,
    /// What it is.
    pub change: Change,
}

/// What became of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Taken {
    New,
    Known,
    /// Others of that node come before it.
    TooEarly,
}

/// Everything that a node has.
#[derive(Clone, Debug, Default)]
pub(super) struct Changes {
    /// By node, in order of their numbers.
    by: VecMap<NodeId, Vec<Change>>,
    sets: BTreeMap<i64, BTreeSet<i64>>,
    counters: BTreeMap<i64, i64>,
    /// The time and the value of each register. Of two writes at one time, the greater value wins.
    registers: BTreeMap<i64, (u64, i64)>,
    /// Whether the write that came first wins instead, which is a mistake.
    pub(super) tie_keeps_own: bool,
}

impl Changes {
    /// A write that wins over every one that this node knows of.
    pub(super) fn write(&self, key: i64, value: i64) -> Change {
        let time = self.registers.get(&key).map_or(0, |(time, _)| *time) + 1;
        Change::Write { key, value, time }
    }

    /// How many there are.
    pub(super) fn count(&self) -> usize {
        self.by.values().map(Vec::len).sum()
    }

    /// The number of a node's next change.
    pub(super) fn next(&self, by: NodeId) -> u64 {
        self.by.get(&by).map_or(0, Vec::len) as u64 + 1
    }

    pub(super) fn vector(&self) -> Vector {
        self.by.iter().map(|(by, changes)| (*by, changes.len() as u64)).collect()
    }

    /// What somebody lacks who has so much, but no more than this.
    pub(super) fn lacking(&self, vector: &Vector, most: usize) -> Vec<Update> {
        let of = |(by, changes): (&NodeId, &Vec<Change>)| {
            let from = vector.get(by).copied().unwrap_or(0);
            let (by, skipped) = (*by, usize::try_from(from).unwrap_or(usize::MAX));
            let missing: Vec<Change> = changes.iter().skip(skipped).take(most).copied().collect();
            let numbered = (from + 1..).zip(missing);
            numbered.map(move |(number, change)| Update { by, number, change })
        };
        self.by.iter().flat_map(of).take(most).collect()
    }

    /// Makes a change, once. `again` makes it whenever it comes, which is a mistake.
    pub(super) fn take(&mut self, Update { by, number, change }: Update, again: bool) -> Taken {
        let next = self.next(by);
        if number > next {
            return Taken::TooEarly;
        }
        if number < next && !again {
            return Taken::Known;
        }
        if number == next {
            self.by.entry(by).or_default().push(change);
        }
        match change {
            Change::Add { key, element } => _ = self.sets.entry(key).or_default().insert(element),
            Change::Count { key, by } => {
                let sum = self.counters.entry(key).or_default();
                *sum = sum.saturating_add(by);
            }
            Change::Write { key, value, time } => {
                let held = self.registers.entry(key).or_default();
                if held.0 != time || !self.tie_keeps_own {
                    *held = (time, value).max(*held);
                }
            }
        }
        Taken::New
    }

    /// The answer to a request that changes nothing; every other one is refused.
    pub(super) fn look(&self, request: &Request) -> Reply {
        Reply::Value(match request {
            Request::Set(SetRequest::Read { key }) => {
                let elements = self.sets.get(key).into_iter().flatten();
                Value::List(elements.map(|element| Value::Int(*element)).collect())
            }
            Request::Counter(CounterRequest::Read { key }) => {
                Value::Int(self.counters.get(key).copied().unwrap_or_default())
            }
            Request::Kv(KvRequest::Read { key }) => {
                self.registers.get(key).map(|(_, value)| *value).into()
            }
            _ => return Reply::Refused("this system does not serve that".into()),
        })
    }
}
