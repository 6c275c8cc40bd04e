//! A sharded key-value store: groups of nodes share the keys among them, and move them about.
//!
//! As TiKV, CockroachDB and Spanner do: James Corbett et al., *Spanner: Google's
//! Globally-Distributed Database* (OSDI 2012).
//!
//! ```text
//!   keys   | 0 1 2 3 4 | 5 6 7 8 9 | 10 .. 15 |      16 slots, each with one group
//!   group       a            b          c            a Raft cluster of up to three nodes each
//!
//!   move   a: "3 and 4 go to b"    in a's log: a serves them no more, and keeps a copy
//!          b: "3 and 4 are here"   in b's log: b serves them
//!          a: "they have come"     the copy goes
//! ```
//!
//! It claims a `linearizable` `kv` and `strict-serializable` transactions, also over several groups
//! and while slots move. A move of a part splits a range, and one that meets its neighbour merges
//! them.
//!
//! TRANSACTIONS of one group are one entry of its log. Those of several take two phases. The node
//! that the client asks lets every group lock the keys and say what they hold. Then one of the
//! groups, the anchor, writes down that the transaction is committed. Whoever has locked keys for
//! too long asks the anchor, and nothing is committed that was once asked for in vain.
//!
//! WHERE A KEY IS, each group knows of its own slots, and where it has given the others. The number
//! of a slot's moves tells which of two such answers is newer. Leaders tell everybody.
//!
//! THE PARTS: `shard` is what a group's log drives, `groups` how a node takes part in several logs,
//! `moving` gives slots away, `transactions` coordinates.
//!
//! SHORTCUTS: groups and their members stay the same. The logs of a node share one file. What a
//! coordinator has begun that died is remembered by the anchor for ever.

mod catalogue;
mod command;
mod errands;
mod groups;
mod message;
mod moving;
mod shard;
#[cfg(test)]
mod tests;
mod transactions;

pub use catalogue::TARGET;
pub use command::{Command, Outcome, Slot, TxnId};
pub use message::{Message, Record};
pub use shard::{Leaving, Prepared, Shard, ShardConfig, ShardState};

use crate::bundled::raft::RaftTimer;
use crate::named::named;
use crate::parts::step::Step;
use errands::Errand;
use groups::{Member, Origin};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::service::Serves;
use targets_core::vec_map::VecMap;
use transactions::Txn;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// Whether a group has a key is asked when a read comes, not when it is answered.
        AnswersAfterSplit = "answers-after-split",
        /// A group takes slots back if the other one does not confirm them in time.
        OwnerReturns = "owner-returns",
        /// What is sent was copied before the group stopped to serve it.
        WindowLost = "window-lost",
        /// A group may move slots to itself, and removes them at the end.
        MovesIntoItself = "moves-into-itself",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// Slots went from one group to another.
        SlotsMoved = "slots-moved",
        /// Slots were to move whose keys were locked, and stayed.
        MoveRefused = "move-refused",
        /// Slots were sent again, since nobody had confirmed them.
        SlotsSentAgain = "slots-sent-again",
        /// A client asked for a key that had moved.
        KeyHasMoved = "key-has-moved",
        /// A transaction of several groups was committed.
        CommittedByAll = "committed-by-all",
        /// A key was locked by another transaction.
        KeyWasLocked = "key-was-locked",
        /// A group asked the anchor what became of a transaction.
        AnchorAsked = "anchor-asked",
    }
}

/// The groups share so many slots.
pub const SLOTS: usize = 16;

/// The slot of a key.
pub fn slot_of(key: i64) -> usize {
    key.rem_euclid(SLOTS as i64) as usize
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// How many nodes there are.
    pub nodes: u8,
    /// How many groups share the keys.
    pub groups: u8,
    /// How long a group keeps its slots before it gives some away.
    pub move_every_ms: u64,
    /// The shortest time without a leader before an election in a group.
    pub election_timeout_ms: u64,
    /// How often a leader gives a sign of life.
    pub heartbeat_ms: u64,
    /// How many entries of a log are applied between snapshots.
    pub snapshot_every: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

const MS: u64 = 1_000_000;
/// How often a node looks at what is late.
const TICK_NS: u64 = 20 * MS;
/// How many nodes a group has, if there are so many.
const GROUP_NODES: u8 = 3;

impl Config {
    /// The nodes of a group, in ascending order. Groups overlap.
    fn members(&self, group: u8) -> Vec<NodeId> {
        let first = group.wrapping_mul(GROUP_NODES - 1);
        let nodes = (0..GROUP_NODES.min(self.nodes)).map(|at| (first + at) % self.nodes);
        let nodes: BTreeSet<u8> = nodes.collect();
        nodes.into_iter().map(NodeId).collect()
    }

    /// Where the slots are at first.
    fn first_slots(&self) -> Vec<Slot> {
        let group = |slot| (slot * usize::from(self.groups) / SLOTS) as u8;
        (0..SLOTS).map(|slot| Slot { group: group(slot), moves: 0 }).collect()
    }
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// One of a group's log.
    Log(u8, RaftTimer),
    /// Something may be late.
    Tick,
}

/// A node that takes part in some groups.
#[derive(Clone, Debug)]
pub struct ShardedKv {
    me: NodeId,
    config: Config,
    members: VecMap<u8, Member>,
    /// Who waits for what was given to the logs of this node.
    origins: VecMap<u64, Origin>,
    /// Counts what was given to logs, and what others were asked for. No other life of this node
    /// has the same numbers.
    last_number: u64,
    /// Where each slot is, as far as this node has heard.
    slots: Vec<Slot>,
    /// Who leads each group, as far as this node has heard.
    leaders: VecMap<u8, NodeId>,
    errands: VecMap<u64, Errand>,
    txns: VecMap<TxnId, Txn>,
    /// Transactions that lock keys of a group that this node leads, and since when it knows.
    doubts: VecMap<(u8, TxnId), u64>,
    /// When something was last given away.
    moved_ns: u64,
    /// When the others were last told who leads.
    told_ns: u64,
}

type Surroundings<'a> = Step<'a, ShardedKv>;

impl Protocol for ShardedKv {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let members = groups::recover(me, &config, records);
        Self {
            me,
            members,
            origins: VecMap::new(),
            last_number: 0,
            slots: config.first_slots(),
            leaders: VecMap::new(),
            errands: VecMap::new(),
            txns: VecMap::new(),
            doubts: VecMap::new(),
            moved_ns: 0,
            told_ns: 0,
            config,
        }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        match input {
            Input::Start => {
                (self.last_number, self.moved_ns) = (step.entropy, step.now_ns);
                for group in self.members.keys().copied().collect::<Vec<_>>() {
                    self.drive(&mut step, group, Input::Start);
                }
                self.on_tick(&mut step);
            }
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, request),
            Input::Timer(Timer::Log(group, timer)) => {
                self.drive(&mut step, group, Input::Timer(timer));
            }
            Input::Timer(Timer::Tick) => self.on_tick(&mut step),
        }
        while let Some(message) = step.next_to_self() {
            self.on_message(&mut step, self.me, message);
        }
        step.flush();
    }
}

impl Serves for ShardedKv {
    fn describe(&self) -> String {
        let groups = self.members.iter().map(|(group, member)| member.describe(*group));
        groups.collect::<Vec<_>>().join("; ")
    }
}

impl ShardedKv {
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    fn next_number(&mut self) -> u64 {
        self.last_number = self.last_number.wrapping_add(1);
        self.last_number
    }

    /// The groups that this node leads.
    fn led(&self) -> Vec<u8> {
        let led = self.members.iter().filter(|(_, member)| member.leads());
        led.map(|(group, _)| *group).collect()
    }

    /// Sends what promises nothing about this node's disk: only its logs do that, by themselves.
    fn send(&self, step: &mut Surroundings<'_>, to: NodeId, message: Message) {
        if to == self.me {
            step.send_to_self(message);
        } else {
            step.send_early(to, message);
        }
    }

    fn on_tick(&mut self, step: &mut Surroundings<'_>) {
        step.set_timer(Timer::Tick, TICK_NS);
        self.tell_everybody(step);
        self.give_away(step);
        self.resolve_doubts(step);
        self.watch_transactions(step);
        self.ask_again(step);
    }

    fn on_message(&mut self, step: &mut Surroundings<'_>, from: NodeId, message: Message) {
        match message {
            Message::Log { group, message } => {
                self.drive(step, group, Input::Message { from, message: *message });
            }
            Message::Known { groups, slots } => {
                self.leaders.extend(groups.into_iter().map(|group| (group, from)));
                for (slot, news) in slots {
                    self.learn(usize::from(slot), news);
                }
            }
            Message::Ask { number, group, command } => {
                self.propose(step, group, command, Origin::Node(from, number));
            }
            Message::Told { number, outcome } => self.on_told(step, number, outcome),
        }
    }

    /// Somebody knows where a slot is.
    fn learn(&mut self, slot: usize, news: Slot) {
        if let Some(known) = self.slots.get_mut(slot).filter(|known| known.moves < news.moves) {
            *known = news;
        }
    }

    /// The groups that have the keys of a request.
    fn groups_of(&self, keys: &[i64]) -> BTreeSet<u8> {
        keys.iter().map(|key| self.slots[slot_of(*key)].group).collect()
    }

    fn on_request(&mut self, step: &mut Surroundings<'_>, id: RequestId, request: Request) {
        let Some(keys) = shard::keys(&request) else {
            step.reply(id, Reply::Refused("this system serves keys and transactions".into()));
            return;
        };
        let groups: Vec<u8> = self.groups_of(&keys).into_iter().collect();
        match (groups[..].split_first(), request) {
            (Some((group, [])), request) => {
                if self.members.get(group).is_some_and(Member::leads) {
                    self.propose(step, *group, Command::Run(request), Origin::Client(id));
                } else {
                    step.reply(id, self.elsewhere(*group));
                }
            }
            (Some(_), Request::Txn(txn)) => self.begin(step, id, txn.0),
            _ => step.reply(id, Reply::Refused("it names no key".into())),
        }
    }

    /// Sends a client to whoever leads a group.
    fn elsewhere(&self, group: u8) -> Reply {
        let own = self.members.get(&group).and_then(Member::leader);
        let leader = own.or_else(|| self.leaders.get(&group).copied());
        Reply::not_leader(leader.filter(|leader| *leader != self.me))
    }
}
