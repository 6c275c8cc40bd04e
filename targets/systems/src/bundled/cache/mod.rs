//! A cache in every node, in front of one store: reads are answered where they are asked, and
//! writes wait until no cache holds the old value.
//!
//! After Cary Gray and David Cheriton, *Leases: An Efficient Fault-Tolerant Mechanism for
//! Distributed File Cache Consistency* (SOSP 1989).
//!
//! ```text
//!   client --read--> cache: has it, and its lease lasts      answered at once
//!                      '----read---> store                   the value, with a lease
//!
//!   client --write----------------> store --invalidate--> whoever holds a lease
//!          <--done-------------------'  <--invalidated--  or the lease has run out
//! ```
//!
//! It claims a linearizable `kv`. While a write waits, the store gives away no lease of its key.
//! With `writes=at-once` it does not wait: then a cache may be behind for as long as a lease lasts,
//! and only `convergence` is claimed.
//!
//! TIME. Whoever holds a lease counts it from when it asked, and relies on a part of it only, so
//! that clocks may run at rates that are a quarter off ([`lease_ns`]). They must not jump. A store
//! that was down has forgotten its leases, and waits for as long as one lasts before it writes.
//!
//! THE PARTS: `store` and `cached` are the two roles. The last node is the store.
//!
//! SHORTCUTS: the store is one node, and without it nothing is written. A cache drops nothing for
//! want of space.

mod cached;
mod catalogue;
mod store;
#[cfg(test)]
mod tests;

pub use catalogue::TARGET;

use crate::machine::Store;
use crate::named::named;
use crate::parts::lease::lease_ns;
use crate::parts::step::Step;
use cached::Cached;
use serde::{Deserialize, Serialize};
use store::Origin;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::service::Serves;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// A cache keeps an answer that was under way when the key was invalidated.
        StaleFill = "stale-fill",
        /// A cache counts its lease from when the answer came.
        LeaseFromTheAnswer = "lease-from-the-answer",
        /// A store that was down writes although leases may last.
        ForgetsLeases = "forgets-leases",
        /// A store does not wait for caches that do not answer.
        EvictionFailsSilently = "eviction-fails-silently",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A cache answered by itself.
        CacheHit = "cache-hit",
        /// A key was read while a write of it waited, and no lease was given.
        ReadWithoutLease = "read-without-lease",
        /// A write waited until a lease had run out.
        LeaseRanOut = "lease-ran-out",
        /// An answer came that was older than an invalidation, and was not kept.
        LateAnswerNotKept = "late-answer-not-kept",
        /// A store that was down let writes wait for leases that it had forgotten.
        WaitedAfterRestart = "waited-after-restart",
        /// The log on disk was replaced by the state.
        SnapshotTaken = "snapshot-taken",
    }
}

/// When a write is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Writes {
    /// When no cache holds the old value any more.
    Wait,
    /// At once.
    AtOnce,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// All nodes, in ascending order.
    pub nodes: Vec<NodeId>,
    /// When a write is done.
    pub writes: Writes,
    /// How long a lease lasts.
    pub lease_ms: u64,
    /// How many writes are done between snapshots.
    pub snapshot_every: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

const MS: u64 = 1_000_000;

impl Config {
    fn store(&self) -> NodeId {
        *self.nodes.last().expect("there is a node")
    }

    fn lease_ns(&self) -> u64 {
        self.lease_ms * MS
    }

    /// How often a node looks whether something is over.
    fn tick_ns(&self) -> u64 {
        (self.lease_ns() / 8).clamp(5 * MS, 50 * MS)
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }
}

/// What nodes say to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// To the store.
    Read {
        /// Returned by the answer.
        round: u64,
        /// What is read.
        key: i64,
    },
    /// To a cache.
    Found {
        /// The question's.
        round: u64,
        /// What the store holds.
        value: Value,
        /// Whether it may be kept.
        is_leased: bool,
    },
    /// To a cache: the key is about to be written.
    Invalidate {
        /// Which key.
        key: i64,
        /// Returned by the answer.
        round: u64,
    },
    /// To the store: this node does not hold the key any more.
    Invalidated {
        /// Which key.
        key: i64,
        /// The request's.
        round: u64,
    },
}

/// What the store writes down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The node has had a life.
    Begun,
    /// A write was done.
    Written(KvRequest),
    /// Everything so far.
    Snapshot(Box<Store>),
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// A lease may have run out, or an answer may be lost.
    Tick,
}

/// A node: a cache, or the store.
#[derive(Clone, Debug)]
pub struct Cache {
    config: Config,
    role: Role,
    is_fresh: bool,
}

#[derive(Clone, Debug)]
enum Role {
    Store(Origin),
    Cache(Cached),
}

type Surroundings<'a> = Step<'a, Cache>;

impl Protocol for Cache {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let is_fresh = records.is_empty();
        let role = match config.store() == me {
            true => Role::Store(Origin::new(records)),
            false => Role::Cache(Cached::default()),
        };
        Self { config, role, is_fresh }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        match input {
            Input::Start => self.start(&mut step),
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request: Request::Kv(request) } => {
                self.on_request(&mut step, id, request);
            }
            Input::Request { id, .. } => {
                step.reply(id, Reply::Refused("this system serves registers".into()));
            }
            Input::Timer(Timer::Tick) => self.on_tick(&mut step),
        }
        step.flush();
    }
}

impl Serves for Cache {
    fn describe(&self) -> String {
        match &self.role {
            Role::Store(store) => store.describe(),
            Role::Cache(cache) => cache.describe(),
        }
    }
}

impl Cache {
    fn start(&mut self, step: &mut Surroundings<'_>) {
        match &mut self.role {
            Role::Store(_) if self.is_fresh => step.save(Record::Begun),
            Role::Store(store) if !self.config.has(Bug::ForgetsLeases) => {
                store.begin_again(step.now_ns + self.config.lease_ns());
            }
            Role::Store(_) => {}
            Role::Cache(cache) => cache.begin(step.entropy),
        }
        step.set_timer(Timer::Tick, self.config.tick_ns());
    }

    fn on_tick(&mut self, step: &mut Surroundings<'_>) {
        step.set_timer(Timer::Tick, self.config.tick_ns());
        match &mut self.role {
            Role::Store(store) => store.go_on(step, &self.config),
            Role::Cache(cache) => cache.give_up(step),
        }
    }

    fn on_request(&mut self, step: &mut Surroundings<'_>, id: RequestId, request: KvRequest) {
        match (&mut self.role, request) {
            (Role::Store(store), KvRequest::Read { key }) => step.reply(id, store.look(key)),
            (Role::Store(store), write) => store.write(step, &self.config, (id, write)),
            (Role::Cache(cache), KvRequest::Read { key }) => {
                cache.read(step, self.config.store(), id, key);
            }
            (Role::Cache(_), _) => step.reply(id, Reply::Elsewhere(self.config.store())),
        }
    }

    fn on_message(&mut self, step: &mut Surroundings<'_>, from: NodeId, message: Message) {
        match (&mut self.role, message) {
            (Role::Store(store), Message::Read { round, key }) => {
                let until_ns = step.now_ns + self.config.lease_ns();
                let is_leased = store.lend(step, from, key, until_ns);
                let Reply::Value(value) = store.look(key) else { return };
                step.send(from, Message::Found { round, value, is_leased });
            }
            (Role::Store(store), Message::Invalidated { key, round }) => {
                store.on_invalidated(step, &self.config, from, key, round);
            }
            (Role::Cache(cache), Message::Found { round, value, is_leased }) => {
                cache.on_found(step, &self.config, (round, value, is_leased));
            }
            (Role::Cache(cache), Message::Invalidate { key, round }) => {
                cache.forget(key);
                step.send(from, Message::Invalidated { key, round });
            }
            _ => {}
        }
    }
}

/// For how long a cache relies on a lease.
fn relied_on_ns(config: &Config) -> u64 {
    lease_ns(config.lease_ns())
}
