//! Queues for locks, as people build them from ZooKeeper's sequential nodes: whoever wants a lock
//! gets a number, and the least number holds it.
//!
//! ```text
//!   lock 3     8 of owner 17     11 of owner 5     12 of owner 40
//!              holds it          is next
//! ```
//!
//! Nothing here knows what time it is. The numbers of owners that are gone have to be taken away by
//! somebody who does.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use targets_core::interfaces::lock::LockRequest;
use targets_core::interfaces::{Reply, Value};
use targets_core::vec_map::VecMap;

/// All locks, with what they guard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockQueues {
    /// The latest number, of whatever lock.
    latest: i64,
    locks: VecMap<i64, Lock>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Lock {
    /// Who wants it, by number.
    owners: BTreeMap<i64, i64>,
    value: Option<i64>,
}

impl LockQueues {
    /// Does what is asked. Whoever wants a lock is answered with a number, which need not be the
    /// first one.
    pub fn apply(&mut self, request: &LockRequest) -> Reply {
        match *request {
            LockRequest::Acquire { lock, owner } => {
                let number = self.number_of(lock, owner).unwrap_or_else(|| {
                    self.latest += 1;
                    self.locks.entry(lock).or_default().owners.insert(self.latest, owner);
                    self.latest
                });
                Reply::Value(Value::Int(number))
            }
            LockRequest::Release { lock, token } => {
                let owners = self.locks.get_mut(&lock).map(|lock| &mut lock.owners);
                match owners.and_then(|owners| owners.remove(&token)) {
                    Some(_) => Reply::Done,
                    None => Reply::Refused("not held".into()),
                }
            }
            LockRequest::Renew { lock, token } if self.holder(lock) == Some(token) => Reply::Done,
            LockRequest::Renew { .. } => Reply::Refused("not held".into()),
            LockRequest::Write { lock, token, value } => {
                if self.holder(lock) != Some(token) {
                    return Reply::Refused("not held".into());
                }
                self.locks.entry(lock).or_default().value = Some(value);
                Reply::Done
            }
            LockRequest::Read { lock } => {
                Reply::Value(self.locks.get(&lock).and_then(|lock| lock.value).into())
            }
        }
    }

    /// The number that holds a lock.
    pub fn holder(&self, lock: i64) -> Option<i64> {
        self.locks.get(&lock)?.owners.keys().next().copied()
    }

    /// The number of somebody who wants a lock.
    pub fn number_of(&self, lock: i64, owner: i64) -> Option<i64> {
        let owners = &self.locks.get(&lock)?.owners;
        owners.iter().find(|(_, known)| **known == owner).map(|(number, _)| *number)
    }

    /// All numbers, each with its lock.
    pub fn numbers<'a>(&'a self) -> impl Iterator<Item = (i64, i64)> {
        let numbers = |(lock, queue): (&i64, &'a Lock)| {
            let lock = *lock;
            queue.owners.keys().map(move |number| (lock, *number))
        };
        self.locks.iter().flat_map(numbers)
    }

    /// How much a snapshot holds of them.
    pub fn size(&self) -> usize {
        self.locks.values().map(|lock| 1 + lock.owners.len()).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::LockQueues;
    use checkers_core::history::{Datum, Op};
    use targets_core::interfaces::{Interface, Reply, Value};

    #[test]
    fn the_least_number_holds_a_lock_and_writes_what_it_guards() {
        let mut queues = LockQueues::default();
        let mut ask = |f, value: &str| {
            let op = Op { f, key: Some(3), value: Datum::from_json_text(value) };
            let Some(targets_core::interfaces::Request::Lock(request)) =
                Interface::Lock.request(&op)
            else {
                panic!("the interface has it")
            };
            match queues.apply(&request) {
                Reply::Value(Value::Int(number)) => number.to_string(),
                Reply::Value(_) => "nothing".to_owned(),
                Reply::Done => "done".to_owned(),
                _ => "refused".to_owned(),
            }
        };
        let script = [
            ("acquire", "17", "1"),
            ("acquire", "5", "2"),
            ("acquire", "17", "1"),
            ("read", "null", "nothing"),
            ("write", "[2, 9]", "refused"),
            ("write", "[1, 8]", "done"),
            ("renew", "2", "refused"),
            ("release", "1", "done"),
            ("release", "1", "refused"),
            ("renew", "2", "done"),
            ("read", "null", "8"),
            ("acquire", "17", "3"),
        ];
        for (f, value, answer) in script {
            assert_eq!(ask(f, value), answer, "{f} {value}");
        }
    }
}
