//! Multi-Paxos: a replicated log with a distinguished proposer, as a pure state machine.
//!
//! After Leslie Lamport, *Paxos Made Simple* (2001), section 3, and Tushar Chandra, Robert
//! Griesemer and Joshua Redstone, *Paxos Made Live* (PODC 2007).
//!
//! ```text
//!    request                                              Accept
//!       |                                                    |
//!       v                                                    v
//!   +--------+  propose: next slot    +---------+   +----------------+
//!   | leader |----------------------->|  log    |   | acceptor's log |  gaps are allowed
//!   +--------+                        +---------+   +----------------+
//!       |                                  |   <--- Accepted ---
//!       | reads by lease                   v a majority accepted it: chosen
//!       +----------------------------> [store] <--- applied in order of slots
//!                                          |
//!                                          v  every so many slots
//!                                     [snapshot]
//! ```
//!
//! THE PARTS. `election` runs phase 1 and makes a leader, `leader` runs phase 2, `acceptor` answers
//! both and learns what was chosen, `lease` lets a leader read without asking, `snapshot` decides
//! what may be forgotten. `log` is plain data, and `step` keeps the order of effects: a promise
//! leaves a node after the record that makes it true. `rejoin` is for nodes whose disk is empty.
//!
//! SAFETY. An acceptor promises a ballot before it accepts in it, and accepts nothing of a lower
//! one from then on; both are on disk before anybody hears of them. A new leader proposes again, in
//! its own ballot, everything that a majority has accepted behind what it knows to be chosen: of
//! several commands for a slot that of the highest ballot, for a gap a no-op. Nobody else proposes
//! in its ballot. So whatever was chosen is proposed again, and a slot's command never changes.
//!
//! CATCHING UP needs no messages of its own. A leader may propose a chosen command again in its own
//! ballot at any time, so it sends a node that lacks slots the same messages as everybody else,
//! from an earlier slot on; a snapshot if the log does not reach back so far.
//!
//! TIME is only ever the node's own clock. Elections tolerate any clock; leases need clocks whose
//! rates stay within a quarter of the world's, and do not jump.
//!
//! CLIENTS are told the truth about what may have happened. A leader that gives up answers
//! `Unknown` to whatever it has proposed, for the next leader may propose it again. Nothing is
//! retried here, and a request that a client sends twice is done twice.
//!
//! SHORTCUTS: a snapshot is one message; the members never change.

mod acceptor;
mod bugs;
mod catalogue;
mod election;
mod leader;
mod lease;
mod log;
mod message;
mod places;
mod rejoin;
mod snapshot;
mod step;
#[cfg(test)]
mod tests;

pub use crate::parts::lives::Lives;
pub use bugs::Bug;
pub use catalogue::TARGET;
pub use message::{Accepted, Ballot, Body, Command, Message, Record, Slot, Snapshot, Stamp};
pub use places::PLACES;

use crate::machine::Store;
use crate::parts::quorum;
use election::{Phase1, Poll};
use leader::Leadership;
use log::Log;
use places::Place;
use rejoin::Standing;
use serde::{Deserialize, Serialize};
use step::Step;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Note, Protocol, RequestId};
use targets_core::service::Serves;

/// The most commands in one message.
pub const ACCEPT_COMMANDS_MAX: usize = 256;
/// The most bytes of commands in one message, but for a command that is larger.
pub const ACCEPT_BYTES_MAX: usize = 64 * 1024;
/// The most unanswered messages with commands to one node.
pub const IN_FLIGHT_MAX: usize = 32;
/// The most slots that a leader has open; more requests are refused.
pub const OPEN_SLOTS_MAX: usize = 10_000;
/// The most bytes of commands that a leader has open: a candidate is told them in one message.
pub const OPEN_BYTES_MAX: usize = 16 << 20;
/// An acceptor takes nothing further than this behind what it knows to be chosen, and promises
/// nothing to a candidate that lacks more.
pub const SLOTS_AHEAD_MAX: u64 = 20_000;
/// How often an acceptor writes down how far it knows what was chosen, in slots.
pub const MARK_EVERY_SLOTS: u64 = 256;
/// A snapshot costs every slot since the last one the copying of so many keys at most: a large
/// state is written less often.
pub const SNAPSHOT_KEYS_PER_SLOT: u64 = 16;
/// A snapshot that is not answered is sent again after this many election timeouts.
pub const SNAPSHOT_RESEND_TIMEOUTS: u64 = 2;
/// The shortest wait for the first election of a cluster.
pub const FRESH_TIMEOUT_MS_MIN: u64 = 50;
/// The longest wait for the first election of a cluster.
pub const FRESH_TIMEOUT_MS_MAX: u64 = 150;

const MS: u64 = 1_000_000;

/// How a read gets its place among the writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// It takes a slot of the log, as a write does.
    #[default]
    Log,
    /// The leader answers at once as long as its lease holds.
    Lease,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// All nodes, in ascending order; at most 64.
    pub nodes: Vec<NodeId>,
    /// The shortest time without a leader before an election; each is drawn below twice of this.
    pub election_timeout_ms: u64,
    /// How often a leader gives a sign of life.
    pub heartbeat_ms: u64,
    /// How reads are made linearizable.
    pub reads: Reads,
    /// How many slots are applied between snapshots.
    pub snapshot_every_slots: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

impl Config {
    /// A correct cluster of these nodes with the default times.
    pub fn of(nodes: Vec<NodeId>) -> Self {
        Self {
            nodes,
            election_timeout_ms: 250,
            heartbeat_ms: 50,
            reads: Reads::Log,
            snapshot_every_slots: 2_000,
            bug: None,
        }
    }
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// No leader was heard for long.
    Election,
    /// A leader owes a sign of life; a candidate asks those again who were silent.
    Heartbeat,
    /// The leases of earlier leaders have run out.
    Leases,
}

#[derive(Clone, Debug)]
enum Role {
    Follower,
    Polling(Poll),
    Preparing(Box<Phase1>),
    Leading(Box<Leadership>),
}

/// A node of a Multi-Paxos cluster: proposer, acceptor and learner in one.
#[derive(Clone, Debug)]
pub struct MultiPaxos {
    me: NodeId,
    config: Config,
    /// Nothing of a lower ballot is accepted.
    promised: Ballot,
    /// The highest round heard of.
    round: u64,
    log: Log,
    /// Up to here it is known what was chosen, and applied to the store.
    chosen: Slot,
    store: Store,
    /// When this slot is applied, the log on disk is replaced by a snapshot.
    compact_at: Slot,
    /// Up to here the disk says what was chosen.
    marked: Slot,
    /// Up to here nothing is missing that the promised ballot's leader has sent.
    held: Slot,
    standing: Standing,
    lives: Lives,
    /// After a return without a disk: what was chosen by then.
    owes: Slot,
    role: Role,
    /// Who leads, if that is known.
    leader: Option<NodeId>,
    /// When a leader or its candidature was last heard.
    heard_ns: Option<u64>,
    /// When a leader was last given reason to rely on this node.
    granted_ns: Option<u64>,
    election_deadline_ns: u64,
    /// Whether the disk held anything at the start.
    restarted: bool,
}

impl Protocol for MultiPaxos {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let restarted = !records.is_empty();
        let mut node = Self {
            me,
            config,
            promised: Ballot::default(),
            round: 0,
            log: Log::default(),
            chosen: 0,
            store: Store::default(),
            compact_at: 0,
            marked: 0,
            held: 0,
            standing: Standing::Member,
            lives: Lives::default(),
            owes: 0,
            role: Role::Follower,
            leader: None,
            heard_ns: None,
            granted_ns: None,
            election_deadline_ns: 0,
            restarted,
        };
        records.into_iter().for_each(|record| node.replay(record));
        node.plan_compaction();
        node
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, &self.lives, effects);
        match input {
            Input::Start => self.start(&mut step),
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, request),
            Input::Timer(Timer::Election) => self.on_election_timer(&mut step),
            Input::Timer(Timer::Heartbeat) => self.on_heartbeat_timer(&mut step),
            Input::Timer(Timer::Leases) => self.on_leases_timer(&mut step),
        }
        step.flush();
    }
}

impl MultiPaxos {
    /// Whether this node leads.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leading(_))
    }

    /// Nothing of a lower ballot is accepted here.
    pub fn promised(&self) -> Ballot {
        self.promised
    }

    /// Up to this slot it is known what was chosen.
    pub fn chosen(&self) -> Slot {
        self.chosen
    }

    /// What was accepted for a slot; nothing if it is forgotten or missing.
    pub fn accepted(&self, slot: Slot) -> Option<&Accepted> {
        self.log.get(slot)
    }

    /// The state after all slots that are known to be chosen.
    pub fn store(&self) -> &Store {
        &self.store
    }

    fn start(&mut self, step: &mut Step<'_>) {
        if self.restarted {
            // Nobody wrote down when a leader was last given reason to rely on this node.
            self.granted_ns = Some(step.now_ns);
        } else if !self.has(Bug::EmptyDiskRejoins) {
            self.begin_without_records(step);
            return;
        }
        self.arm_election(step);
    }

    fn on_message(&mut self, step: &mut Step<'_>, from: NodeId, message: Message) {
        if from == self.me {
            return;
        }
        let Message { ballot, lives, body } = message;
        if !self.hear_lives(step, from, &lives) {
            return;
        }
        self.round = self.round.max(ballot.round);
        if self.has(Bug::SameNameAfterWipe) {
            self.return_at_once(step, &body);
        }
        match body {
            Body::Hello { nonce } => self.on_hello(step, from, nonce),
            Body::HelloReply { nonce, member, untouched } => {
                self.on_hello_reply(step, from, (nonce, member, untouched));
            }
            Body::Return { nonce } => self.on_return(step, from, nonce),
            Body::Welcome { nonce, chosen, accepted } => {
                self.on_welcome(step, from, ballot, (nonce, chosen, accepted));
            }
            _ if !self.is_member() => {}
            Body::Poll { asked_ns, chosen } => self.on_poll(step, from, asked_ns, chosen),
            Body::PollReply { asked_ns } => self.on_poll_reply(step, from, asked_ns),
            Body::Prepare { chosen } => self.on_prepare(step, from, ballot, chosen),
            Body::Promise { accepted, lease_left_ns } => {
                self.on_promise(step, from, ballot, (accepted, lease_left_ns));
            }
            Body::Accept { stamp, first, commands, chosen } => {
                if self.follow(step, from, ballot) {
                    self.on_accept(step, from, stamp, (first, commands, chosen));
                }
            }
            Body::Install { stamp, snapshot } => {
                if self.follow(step, from, ballot) {
                    self.on_install(step, from, stamp, *snapshot);
                }
            }
            Body::Accepted { stamp, first, last, held } => {
                if ballot == self.promised {
                    self.on_accepted(step, from, stamp, (first, last, held));
                }
            }
            Body::Refused => self.on_refused(step, ballot),
        }
    }

    fn on_request(&mut self, step: &mut Step<'_>, id: RequestId, request: Request) {
        let Role::Leading(leadership) = &self.role else {
            step.reply(id, Reply::not_leader(self.leader));
            return;
        };
        if leadership.is_full() {
            step.reply(id, Reply::Refused("too many requests wait".into()));
        } else if request.only_looks() && self.may_read(step) {
            step.reply(id, self.store.look(&request));
        } else {
            self.propose(step, Command::Do(request), Some(id));
        }
    }

    /// Applies the next slot's command, which was chosen, and says what its client is answered.
    fn apply_next(&mut self) -> Reply {
        self.chosen += 1;
        match self.log.get(self.chosen).map(|accepted| &accepted.command) {
            Some(Command::Do(request)) => self.store.apply(request),
            Some(Command::Noop) | None => Reply::Done,
        }
    }

    /// Promises a higher ballot and gives up whatever this node was about.
    fn enter(&mut self, step: &mut Step<'_>, ballot: Ballot) {
        assert!(ballot > self.promised, "promises only rise");
        self.promised = ballot;
        self.round = self.round.max(ballot.round);
        self.held = self.chosen;
        step.save(Record::Promised(ballot));
        self.become_follower(step, None);
    }

    /// Stops leading or campaigning, and answers everybody who waits.
    fn become_follower(&mut self, step: &mut Step<'_>, leader: Option<NodeId>) {
        self.leader = leader;
        match std::mem::replace(&mut self.role, Role::Follower) {
            Role::Follower => {}
            Role::Polling(_) | Role::Preparing(_) => step.cancel_timer(Timer::Heartbeat),
            Role::Leading(leadership) => {
                step.cancel_timer(Timer::Heartbeat);
                step.cancel_timer(Timer::Leases);
                step.note(Note::Following { term: self.term() });
                self.arm_election(step);
                let mut asked = leadership.open.iter().filter_map(|open| open.asked_by).peekable();
                if asked.peek().is_some() {
                    step.reached(Place::ProposalLeftUnknown);
                }
                for id in asked {
                    // The next leader may find it with an acceptor, and propose it again.
                    step.reply(id, Reply::Unknown);
                }
            }
        }
    }

    /// What observers are told of the ballot.
    fn term(&self) -> u64 {
        self.promised.number(self.config.nodes.len())
    }

    fn majority(&self) -> usize {
        quorum::majority(self.config.nodes.len())
    }

    /// All nodes but this one.
    fn others(&self) -> impl Iterator<Item = NodeId> + use<> {
        let me = self.me;
        self.config.nodes.clone().into_iter().filter(move |node| *node != me)
    }

    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }
}

impl Serves for MultiPaxos {
    fn describe(&self) -> String {
        let role = match self.role {
            Role::Follower => "follower",
            Role::Polling(_) => "polling",
            Role::Preparing(_) => "preparing",
            Role::Leading(_) => "leader",
        };
        let Ballot { round, node } = self.promised;
        format!("{role}, ballot {round}.{node}, log {}, chosen {}", self.log.last(), self.chosen)
    }
}
