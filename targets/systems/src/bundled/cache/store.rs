//! The store: the values, who holds them, and writes that wait for that to end.

use super::{Bug, Config, Message, Place, Record, Surroundings, Writes};
use crate::machine::{StateMachine, Store};
use std::collections::{BTreeMap, VecDeque};
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::RequestId;
use targets_core::vec_map::VecMap;

/// Who holds a key, and until when.
type Leases = VecMap<NodeId, u64>;

/// Writes of one key, the first of which waits for leases.
#[derive(Clone, Debug, Default)]
struct Waiting {
    /// Names the invalidation.
    round: u64,
    leases: Leases,
    writes: VecDeque<(RequestId, KvRequest)>,
}

/// The store.
#[derive(Clone, Debug, Default)]
pub(super) struct Origin {
    store: Store,
    /// Writes since the last snapshot.
    unsaved: u64,
    leases: BTreeMap<i64, Leases>,
    waiting: VecMap<i64, Waiting>,
    /// Until then somebody may hold a lease of which the store knows nothing.
    forgotten_until_ns: u64,
    /// The latest invalidation.
    round: u64,
}

impl Origin {
    pub(super) fn new(records: Vec<Record>) -> Self {
        let mut origin = Self::default();
        for record in records {
            match record {
                Record::Begun => {}
                Record::Written(request) => {
                    origin.store.apply(&Request::Kv(request));
                    origin.unsaved += 1;
                }
                Record::Snapshot(store) => (origin.store, origin.unsaved) = (*store, 0),
            }
        }
        origin
    }

    /// The store was down: what it lent is forgotten, and lasts until then.
    pub(super) fn begin_again(&mut self, forgotten_until_ns: u64) {
        self.forgotten_until_ns = forgotten_until_ns;
    }

    pub(super) fn describe(&self) -> String {
        format!("store, lends {}, lets {} keys wait", self.leases.len(), self.waiting.len())
    }

    pub(super) fn look(&self, key: i64) -> Reply {
        self.store.look(&Request::Kv(KvRequest::Read { key }))
    }

    /// Gives a lease, unless a write waits for the others.
    pub(super) fn lend(
        &mut self,
        step: &mut Surroundings<'_>,
        to: NodeId,
        key: i64,
        until_ns: u64,
    ) -> bool {
        if self.waiting.contains_key(&key) {
            step.reached(Place::ReadWithoutLease);
            return false;
        }
        self.leases.entry(key).or_default().insert(to, until_ns);
        true
    }

    pub(super) fn write(
        &mut self,
        step: &mut Surroundings<'_>,
        config: &Config,
        write: (RequestId, KvRequest),
    ) {
        let (KvRequest::Read { key } | KvRequest::Write { key, .. } | KvRequest::Cas { key, .. }) =
            write.1;
        if let Some(waiting) = self.waiting.get_mut(&key) {
            waiting.writes.push_back(write);
            return;
        }
        self.round += 1;
        let (round, leases) = (self.round, self.leases.remove(&key).unwrap_or_default());
        for node in leases.keys() {
            step.send(*node, Message::Invalidate { key, round });
        }
        let writes = VecDeque::from([write]);
        self.waiting.insert(key, Waiting { round, leases, writes });
        self.write_if_free(step, config, key);
    }

    pub(super) fn on_invalidated(
        &mut self,
        step: &mut Surroundings<'_>,
        config: &Config,
        from: NodeId,
        key: i64,
        round: u64,
    ) {
        if let Some(waiting) = self.waiting.get_mut(&key).filter(|waiting| waiting.round == round) {
            waiting.leases.remove(&from);
            self.write_if_free(step, config, key);
        }
    }

    /// Looks which leases have run out, and asks the others again.
    pub(super) fn go_on(&mut self, step: &mut Surroundings<'_>, config: &Config) {
        let now_ns = step.now_ns;
        for key in self.waiting.keys().copied().collect::<Vec<_>>() {
            let Some(waiting) = self.waiting.get_mut(&key) else { continue };
            let held = waiting.leases.len();
            waiting.leases.retain(|_, until_ns| now_ns < *until_ns);
            if waiting.leases.len() < held {
                step.reached(Place::LeaseRanOut);
            }
            if config.has(Bug::EvictionFailsSilently) {
                waiting.leases.clear();
            }
            for node in waiting.leases.keys() {
                step.send(*node, Message::Invalidate { key, round: waiting.round });
            }
            self.write_if_free(step, config, key);
        }
        self.leases.retain(|_, leases| {
            leases.retain(|_, until_ns| now_ns < *until_ns);
            !leases.is_empty()
        });
    }

    /// Does the writes of a key if nobody can hold its old value.
    fn write_if_free(&mut self, step: &mut Surroundings<'_>, config: &Config, key: i64) {
        if config.writes == Writes::Wait {
            let is_held = self.waiting.get(&key).is_some_and(|waiting| !waiting.leases.is_empty());
            if !is_held && step.now_ns < self.forgotten_until_ns {
                step.reached(Place::WaitedAfterRestart);
            }
            if is_held || step.now_ns < self.forgotten_until_ns {
                return;
            }
        }
        let Some(waiting) = self.waiting.remove(&key) else { return };
        for (id, write) in waiting.writes {
            let reply = self.store.apply(&Request::Kv(write));
            if !matches!(reply, Reply::Refused(_)) {
                step.save(Record::Written(write));
                self.unsaved += 1;
            }
            step.reply(id, reply);
        }
        let for_its_size = self.store.size() as u64;
        if self.unsaved >= config.snapshot_every.max(for_its_size) {
            self.unsaved = 0;
            step.reached(Place::SnapshotTaken);
            step.checkpoint(vec![Record::Snapshot(Box::new(self.store.clone()))]);
        }
    }
}
