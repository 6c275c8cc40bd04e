//! Gossip: every node answers everybody at once, and tells a random other one what it knows, again
//! and again.
//!
//! After Alan Demers et al., *Epidemic Algorithms for Replicated Database Maintenance* (PODC 1987);
//! data that agree whatever the order after Marc Shapiro et al., *Conflict-free Replicated Data
//! Types* (2011); membership after Abhinandan Das et al., *SWIM* (DSN 2002).
//!
//! ```text
//!   client --add 5--> n2    on disk, answered
//!                     n2 --I have 7 of n1, 4 of n2--> n3          pull: what did I miss?
//!                        <--what you lack------------             push: this is new
//!                        ---what you lack----------->             push-pull: both
//! ```
//!
//! Nobody waits for anybody, so every node answers whatever else is broken. In return nodes differ
//! for a while. It claims that they agree in the end: two seconds after the last fault, every set
//! holds what was added and every counter has the right sum. It relies on clocks for that: a node
//! whose clock was set back turns to nobody until the true time has caught up.
//!
//! A broadcast is one such set. In the map of registers the last writer wins, by logical time. All
//! nodes come to the same value, but it need not be the one that was acknowledged last.
//!
//! THE PARTS. `changes` are the data, `members` says who is there, `exchange` is who tells whom.
//!
//! SHORTCUTS: changes are kept for ever, in memory and on disk. Nothing is ever removed from a set.

mod catalogue;
mod changes;
mod exchange;
mod members;
#[cfg(test)]
mod tests;

pub use catalogue::TARGET;
pub use changes::{Change, Update};
pub use exchange::{Message, Said};
pub use members::{Health, Member};

use crate::named::named;
use crate::parts::step::Step;
use changes::{Changes, Vector};
use members::Members;
use serde::{Deserialize, Serialize};
use targets_core::interfaces::counter::CounterRequest;
use targets_core::interfaces::kv::KvRequest;
use targets_core::interfaces::set::SetRequest;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::service::Serves;
use targets_core::vec_map::VecMap;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// Every node numbers its changes as those of the first one.
        EverybodyIsZero = "everybody-is-zero",
        /// A change that comes twice counts twice.
        AddsAgain = "adds-again",
        /// A restarted node has forgotten what it changed, and counts from one again.
        Amnesia = "amnesia",
        /// What is to be sent to a node is forgotten when something comes from it.
        DeltaForgotten = "delta-forgotten",
        /// A member objects to the rumour that it is dead under its old number, so nobody cares.
        IncarnationZero = "incarnation-zero",
        /// Of two writes at the same time, each node keeps the one that it had first.
        TieKeepsOwn = "tie-keeps-own",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A change came that was known already.
        ChangeKnown = "change-known",
        /// A node was silent for so long that it is under suspicion.
        MemberSuspected = "member-suspected",
        /// A node was under suspicion for too long.
        MemberDeclaredDead = "member-declared-dead",
        /// A node heard that it is dead, or may be, and said otherwise.
        RumourRefuted = "rumour-refuted",
        /// Somebody who counts as dead was not listened to.
        DeadIgnored = "dead-ignored",
    }
}

/// Who sends what it knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Exchange {
    /// Both.
    PushPull,
    /// Whoever begins.
    Push,
    /// Whoever is asked.
    Pull,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// All nodes, in ascending order.
    pub nodes: Vec<NodeId>,
    /// Who sends what it knows.
    pub exchange: Exchange,
    /// How often a node turns to another one.
    pub interval_ms: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

const MS: u64 = 1_000_000;

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// It is time to turn to somebody.
    Tick,
}

/// A node.
#[derive(Clone, Debug)]
pub struct Gossip {
    me: NodeId,
    config: Config,
    changes: Changes,
    members: Members,
    /// What others are known to have.
    known: VecMap<NodeId, Vector>,
}

type Surroundings<'a> = Step<'a, Gossip>;

impl Protocol for Gossip {
    type Message = Message;
    type Record = Update;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Update>) -> Self {
        let mut changes = Changes::default();
        changes.tie_keeps_own = config.bug == Some(Bug::TieKeepsOwn);
        for update in records {
            if config.bug != Some(Bug::Amnesia) || update.by != me {
                changes.take(update, false);
            }
        }
        let members = Members::new(me, &config.nodes);
        Self { me, config, changes, members, known: VecMap::new() }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        match input {
            Input::Start => self.wait(&mut step),
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, &request),
            Input::Timer(Timer::Tick) => {
                self.wait(&mut step);
                self.turn_to_somebody(&mut step);
            }
        }
        step.flush();
    }
}

impl Serves for Gossip {
    fn describe(&self) -> String {
        let (known, members) = (self.changes.count(), self.members.describe());
        format!("{known} changes, {members}")
    }
}

impl Gossip {
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    /// Turns to somebody when it is time.
    fn wait(&mut self, step: &mut Surroundings<'_>) {
        step.set_timer(Timer::Tick, self.config.interval_ms * MS);
    }

    fn on_request(&mut self, step: &mut Surroundings<'_>, id: RequestId, request: &Request) {
        let change = match *request {
            Request::Set(SetRequest::Add { key, element }) => Change::Add { key, element },
            Request::Counter(CounterRequest::Add { key, by }) => Change::Count { key, by },
            Request::Kv(KvRequest::Write { key, value }) => self.changes.write(key, value),
            _ => {
                step.reply(id, self.changes.look(request));
                return;
            }
        };
        let by = if self.has(Bug::EverybodyIsZero) { self.config.nodes[0] } else { self.me };
        let update = Update { by, number: self.changes.next(by), change };
        self.changes.take(update, false);
        step.save(update);
        step.reply(id, Reply::Done);
    }
}
