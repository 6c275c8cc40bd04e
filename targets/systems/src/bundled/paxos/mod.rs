//! Paxos for each key: a register that any node changes in rounds, as a pure state machine.
//!
//! After Leslie Lamport, *Paxos Made Simple* (2001); with a new value in each round, as in Denis
//! Rystsov, *CASPaxos: Replicated State Machines without logs* (2018), and in the light-weight
//! transactions of Cassandra and Scylla.
//!
//! ```text
//!   client --request--> coordinator                          acceptors, a majority of all nodes
//!                          |-- Prepare(ballot) ------------->  promise to serve no earlier round
//!                          |<- Promise(what was accepted) ---
//!                   new value from the newest of these
//!                          |-- Accept(ballot, value) ------->  accept, unless a later round came
//!                          |<- Accepted ---------------------
//!   client <---answer------|-- Chosen(ballot) -------------->  a hint, for the rounds to come
//! ```
//!
//! THE PARTS. `acceptor` is what a node has promised and accepted for a key, `coordinator` takes
//! requests through their rounds, `round` decides what promises mean for a request, `change` what a
//! request makes of a value, and `standing` who votes.
//!
//! A read only looks first, and disturbs nobody: if a majority agrees on the value, that is the
//! answer. Otherwise it goes through a round, too.
//!
//! SAFETY, in the order in which it is relied on: no two rounds have the same ballot; an acceptor
//! serves no round that is earlier than one that it has promised or accepted, and has that on disk
//! before it says so; a round proposes what it makes of the newest value that a majority knows.
//! So each chosen value descends from the one before.
//!
//! NOBODY LEADS. Each node counts its rounds, above every ballot that it hears of. After a restart
//! it counts from one again; a number that it draws then tells its ballots from the earlier ones.
//!
//! A LOST DISK. A node that returns without its disk has forgotten its promises, so it does not
//! vote any more: `standing` says how it finds out. It still serves clients.
//!
//! CLIENTS are told the truth about what may have happened: `Refused` if nothing was proposed,
//! `Unknown` if something was that may be chosen yet. `round` says how a request finds out.
//!
//! SHORTCUTS: members never change; keys are never removed; a coordinator works on one request of
//! a key at a time.

mod acceptor;
mod bugs;
mod catalogue;
mod change;
mod coordinator;
mod message;
mod places;
mod round;
mod standing;

pub use acceptor::Acceptor;
pub use bugs::Bug;
pub use catalogue::TARGET;
pub use message::{Accepted, Ballot, Body, PaxosMessage, PaxosRecord, Proposal, RoundMessage};
pub use places::PLACES;

use crate::parts::quorum::majority;
use places::Place;
use round::Round;
use serde::{Deserialize, Serialize};
use standing::Standing;
use std::collections::BTreeMap;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol};
use targets_core::service::Serves;
use targets_core::vec_map::VecMap;

/// The most requests that a node has taken on; more are refused.
pub const REQUESTS_MAX: usize = 10_000;
/// The most keys; requests for more are refused.
pub const KEYS_MAX: usize = 400_000;
/// The rounds that are remembered with a value. The more there are, the seldomer has a request to
/// be answered `Unknown`.
pub const PAST_MAX: usize = 8;
/// A request is given up after this long.
pub const PATIENCE_MS: u64 = 1_000;
/// The longest rest after the first round that was lost.
pub const REST_NS_MIN: u64 = 2 * MS;
/// How often rests and waits double.
pub const DOUBLINGS_MAX: u32 = 6;
/// How often a node that does not vote asks whether it may.
pub const JOIN_AGAIN_MS: u64 = 100;
/// How long an acceptor keeps what nobody said was chosen, with the planted bug
/// [`Bug::AcceptedExpires`].
pub const EXPIRES_MS: u64 = 1_000;

const MS: u64 = 1_000_000;

/// Whom a coordinator asks in a request's first round.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AskedFirst {
    /// Every acceptor.
    #[default]
    All,
    /// For each answer a majority that is drawn: fewer messages and writes, but one node that is
    /// down can cost a round.
    Majority,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaxosConfig {
    /// Every node.
    pub nodes: Vec<NodeId>,
    /// How long the first round of a request waits for a majority.
    pub retry_after_ms: u64,
    /// Whom that round asks. The next ones ask every acceptor.
    pub asked_first: AskedFirst,
    /// How many records are written between checkpoints; with more keys than that, one for each.
    pub snapshot_every_records: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

impl PaxosConfig {
    /// A correct cluster of these nodes with the default times.
    pub fn of(nodes: Vec<NodeId>) -> Self {
        Self {
            nodes,
            retry_after_ms: 50,
            asked_first: AskedFirst::All,
            snapshot_every_records: 2_000,
            bug: None,
        }
    }
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PaxosTimer {
    /// A key's round has waited for long, or rested.
    Round(i64),
    /// What was accepted for a key is dropped: the planted bug [`Bug::AcceptedExpires`].
    Expiry(i64),
    /// Not everybody has answered yet whether this node may vote.
    Join,
}

/// A node.
#[derive(Clone, Debug)]
pub struct Paxos {
    me: NodeId,
    config: PaxosConfig,
    /// What it drew when it started.
    life: u64,
    /// The greatest counter of a ballot that it has used or heard of since.
    counter: u64,
    standing: Standing,
    acceptors: BTreeMap<i64, Acceptor>,
    /// The keys that it coordinates a request for.
    rounds: VecMap<i64, Round>,
    /// Requests that are not answered yet.
    requests: usize,
    /// Records since the last checkpoint.
    records: u64,
}

type Step<'a> = crate::parts::step::Step<'a, Paxos>;

impl Protocol for Paxos {
    type Message = PaxosMessage;
    type Record = PaxosRecord;
    type Request = Request;
    type Response = Reply;
    type Timer = PaxosTimer;
    type Config = PaxosConfig;

    fn recover(me: NodeId, config: PaxosConfig, records: Vec<PaxosRecord>) -> Self {
        let mut paxos = Self {
            me,
            config,
            life: 0,
            counter: 0,
            standing: Standing::default(),
            acceptors: BTreeMap::new(),
            rounds: VecMap::new(),
            requests: 0,
            records: records.len() as u64,
        };
        for record in records {
            match record {
                PaxosRecord::Key { key, promised, accepted } => {
                    paxos.acceptors.insert(key, Acceptor::restore(promised, accepted));
                }
                other => paxos.standing.restore(&other),
            }
        }
        paxos
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        match input {
            Input::Start => self.start(&mut step),
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, &request),
            Input::Timer(PaxosTimer::Round(key)) => self.on_round_timer(&mut step, key),
            Input::Timer(PaxosTimer::Expiry(key)) => self.on_expiry_timer(&mut step, key),
            Input::Timer(PaxosTimer::Join) => self.ask_to_vote(&mut step),
        }
    }
}

impl Serves for Paxos {
    fn describe(&self) -> String {
        let Self { standing, counter, acceptors, rounds, .. } = self;
        let votes = if standing.votes() { "votes" } else { "does not vote" };
        format!("{votes}, counter {counter}, {} keys, {} rounds", acceptors.len(), rounds.len())
    }
}

impl Paxos {
    fn start(&mut self, step: &mut Step<'_>) {
        self.life = step.unique();
        self.join(step);
    }

    fn on_message(&mut self, step: &mut Step<'_>, from: NodeId, message: PaxosMessage) {
        let message = match message {
            PaxosMessage::Round(message) => message,
            PaxosMessage::Join { mark } => return self.on_join(step, from, mark),
            PaxosMessage::Joined { mark } => return self.on_joined(step, from, mark),
        };
        match message.body {
            Body::Look | Body::Prepare | Body::Accept(_) => {
                self.hear_of(message.ballot);
                if let Some(answer) = self.serve(step, message) {
                    step.send(from, PaxosMessage::Round(answer));
                }
            }
            Body::Chosen => self.learn(message.key, message.ballot),
            Body::Promise { .. } | Body::Accepted | Body::Refused { .. } => {
                self.on_answer(step, from, message);
            }
        }
    }

    fn tell_others(&self, step: &mut Step<'_>, message: &PaxosMessage) {
        for node in self.others() {
            step.send(node, message.clone());
        }
    }

    fn others(&self) -> impl Iterator<Item = NodeId> {
        self.config.nodes.iter().copied().filter(|node| *node != self.me)
    }

    /// The next ballot will be above this one.
    fn hear_of(&mut self, ballot: Ballot) {
        if !self.has(Bug::CountsUpByOne) {
            self.counter = self.counter.max(ballot.counter);
        }
    }

    /// Lets this node's acceptor answer, if it votes. Its state goes to disk before the answer
    /// goes out.
    fn serve(&mut self, step: &mut Step<'_>, message: RoundMessage) -> Option<RoundMessage> {
        if !self.standing.votes() {
            return None;
        }
        let RoundMessage { key, ballot, body } = message;
        let bug = self.config.bug;
        let acceptor = self.acceptors.entry(key).or_default();
        let before = acceptor.rounds();
        let answer = match body {
            Body::Accept(proposal) => acceptor.accept(ballot, proposal, bug),
            Body::Look => acceptor.look(),
            _ => acceptor.prepare(ballot),
        };
        let (promised, accepted_in) = acceptor.rounds();
        if (promised, accepted_in) != before {
            if accepted_in > promised {
                step.reached(Place::AcceptedUnprepared);
            }
            let record = acceptor.record(key);
            self.save(step, record);
            if bug == Some(Bug::AcceptedExpires) && accepted_in != before.1 {
                step.set_timer(PaxosTimer::Expiry(key), EXPIRES_MS * MS);
            }
        }
        Some(RoundMessage { key, ballot, body: answer })
    }

    fn learn(&mut self, key: i64, ballot: Ballot) {
        if let Some(acceptor) = self.acceptors.get_mut(&key) {
            acceptor.learn(ballot);
        }
    }

    fn on_expiry_timer(&mut self, step: &mut Step<'_>, key: i64) {
        let Some(acceptor) = self.acceptors.get_mut(&key) else { return };
        if acceptor.expire() {
            let record = acceptor.record(key);
            self.save(step, record);
        }
    }

    /// Writes a record, which the state holds already; now and then the whole state in its place.
    fn save(&mut self, step: &mut Step<'_>, record: PaxosRecord) {
        self.records += 1;
        let keys = self.acceptors.len() as u64;
        if self.records <= self.config.snapshot_every_records + keys {
            step.save(record);
            step.flush();
            return;
        }
        step.reached(Place::SnapshotTaken);
        let mut records = self.standing.records();
        records.extend(self.acceptors.iter().map(|(key, acceptor)| acceptor.record(*key)));
        self.records = records.len() as u64;
        step.checkpoint(records);
    }

    fn majority(&self) -> usize {
        majority(self.config.nodes.len())
    }

    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }
}
