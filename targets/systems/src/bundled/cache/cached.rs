//! A cache: what it holds, and what it waits for.

use super::{Bug, Config, Message, Place, Surroundings, relied_on_ns};
use std::collections::BTreeMap;
use targets_core::interfaces::{Reply, Value};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;
use targets_core::vec_map::VecMap;

/// How long an answer of the store is waited for.
const PATIENCE_NS: u64 = 2_000_000_000;

/// A value with its lease.
#[derive(Clone, Debug)]
struct Held {
    value: Value,
    until_ns: u64,
}

/// A read that waits for the store.
#[derive(Clone, Copy, Debug)]
struct Asked {
    id: RequestId,
    key: i64,
    sent_ns: u64,
    /// Whether the key was invalidated meanwhile, so that the answer may be too old to be kept.
    is_outdated: bool,
}

/// A cache.
#[derive(Clone, Debug, Default)]
pub(super) struct Cached {
    held: BTreeMap<i64, Held>,
    asked: VecMap<u64, Asked>,
    /// The latest question.
    round: u64,
}

impl Cached {
    /// Begins a life. Its questions have numbers of their own, so that no answer to a former life
    /// is taken for one of this life.
    pub(super) fn begin(&mut self, entropy: u64) {
        self.round = entropy;
    }

    pub(super) fn describe(&self) -> String {
        format!("cache, holds {}, asks for {}", self.held.len(), self.asked.len())
    }

    pub(super) fn read(
        &mut self,
        step: &mut Surroundings<'_>,
        store: NodeId,
        id: RequestId,
        key: i64,
    ) {
        if let Some(held) = self.held.get(&key).filter(|held| step.now_ns < held.until_ns) {
            let value = held.value.clone();
            step.reached(Place::CacheHit);
            step.reply(id, Reply::Value(value));
            return;
        }
        self.round = self.round.wrapping_add(1);
        let (round, sent_ns) = (self.round, step.now_ns);
        self.asked.insert(round, Asked { id, key, sent_ns, is_outdated: false });
        step.send(store, Message::Read { round, key });
    }

    pub(super) fn on_found(
        &mut self,
        step: &mut Surroundings<'_>,
        config: &Config,
        (round, value, is_leased): (u64, Value, bool),
    ) {
        let Some(asked) = self.asked.remove(&round) else { return };
        step.reply(asked.id, Reply::Value(value.clone()));
        if is_leased && asked.is_outdated && !config.has(Bug::StaleFill) {
            step.reached(Place::LateAnswerNotKept);
        } else if is_leased {
            let until_ns = match config.has(Bug::LeaseFromTheAnswer) {
                true => step.now_ns + config.lease_ns(),
                false => asked.sent_ns + relied_on_ns(config),
            };
            self.held.insert(asked.key, Held { value, until_ns });
        }
    }

    /// A key is about to be written.
    pub(super) fn forget(&mut self, key: i64) {
        self.held.remove(&key);
        for asked in self.asked.values_mut().filter(|asked| asked.key == key) {
            asked.is_outdated = true;
        }
    }

    /// Answers whoever has waited for too long.
    pub(super) fn give_up(&mut self, step: &mut Surroundings<'_>) {
        let now_ns = step.now_ns;
        let late = self.asked.extract_if(|_, asked| now_ns >= asked.sent_ns + PATIENCE_NS);
        for (_, asked) in late {
            step.reply(asked.id, Reply::Refused("the store does not answer".into()));
        }
        self.held.retain(|_, held| now_ns < held.until_ns);
    }
}
