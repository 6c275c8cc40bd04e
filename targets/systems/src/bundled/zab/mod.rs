//! ZAB, the protocol of ZooKeeper: a leader broadcasts changes in order, and every node answers
//! reads.
//!
//! After Flavio Junqueira, Benjamin Reed and Marco Serafini, *Zab: High-performance broadcast for
//! primary-backup systems* (DSN 2011), and Patrick Hunt et al., *ZooKeeper* (USENIX ATC 2010).
//!
//! ```text
//!   looking      votes go round until a majority names the node whose history ends latest
//!   discovery    follower --FollowerInfo--> leader      the last epoch that it has accepted
//!                         <--LeaderInfo 7--             a new one, later than a majority's
//!                         --AckEpoch------>             nobody of an earlier epoch is obeyed
//!   synchronise           <--Sync, NewLeader 7--        the leader's history, whole
//!                         --Ack------------>            on disk: epoch 7 counts as current
//!   broadcast             <--Propose-- --Ack--> <--Commit--
//! ```
//!
//! It claims a `sequential` `kv`: writes are linearizable, and every node answers reads from what
//! it has done, which may be behind. A client never sees less than before, since it names the
//! newest place that it has seen. With `reads=sync` a read gets a place among the writes, and the
//! `kv` is linearizable.
//!
//! TWO EPOCHS. The *accepted* epoch is a promise to obey nobody earlier. The *current* one says
//! whose history is on this disk. Votes compare the current epoch first, so it must not be written
//! before that history.
//!
//! It also claims `fenced` locks, made of ephemeral nodes and watches as people make them.
//!
//! THE PARTS. `election` finds a leader, `joining` brings its history to a majority, `broadcast` is
//! the work of an epoch, and `locks` are the sessions that hold them.
//!
//! SHORTCUTS: there is no connection that keeps messages in order. Each one names what comes before
//! it instead, and whoever misses something joins again. The members never change. A session has
//! one ephemeral node, and its leader watches it.

mod broadcast;
mod catalogue;
mod election;
mod joining;
mod locks;
mod message;
#[cfg(test)]
mod tests;

pub use crate::parts::session::{Asked, Told};
pub use catalogue::TARGET;
pub use message::{Body, Message, Past, Record, Vote};

use crate::named::named;
use crate::parts::data::{Data, Saved};
use crate::parts::history::Position;
use crate::parts::quorum;
use crate::parts::session::serves_sessions;
use crate::parts::step::Step;
use broadcast::Leading;
use election::Ballot;
use joining::Following;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use targets_core::interfaces::Reply;
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Note, Protocol};
use targets_core::service::Service;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// A follower confirms the leader's history before it is on disk.
        AcksBeforeDisk = "acks-before-disk",
        /// An epoch counts as current before the history that belongs to it is there.
        EpochBeforeLog = "epoch-before-log",
        /// What came while a node joined is missing in what it later sends to others.
        HoleInRecent = "hole-in-recent",
        /// With [`Reads::Sync`], the leader does not ask whether it still leads.
        SyncWithoutQuorum = "sync-without-quorum",
        /// Whoever waits for a lock has it when the number before its own is gone.
        WatchIsAGrant = "watch-is-a-grant",
        /// Whoever has waited too long for a lock leaves its number behind.
        WaiterLeavesNumber = "waiter-leaves-number",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A leader has a majority, and its epoch begins.
        EpochBegun = "epoch-begun",
        /// A node voted for another one than before.
        VoteChanged = "vote-changed",
        /// A node found a leader that others already had.
        LeaderFound = "leader-found",
        /// A leader heard of a later history or epoch than its own, and gave up.
        FollowerAhead = "follower-ahead",
        /// A leader has not heard a majority for too long.
        MajorityWasSilent = "majority-was-silent",
        /// A follower missed a proposal and joined again.
        ProposalMissed = "proposal-missed",
        /// A node had something that is not in the leader's history.
        LogCut = "log-cut",
        /// A node lacked so much that it got a snapshot.
        SnapshotInstalled = "snapshot-installed",
        /// The log on disk was replaced by the state.
        SnapshotTaken = "snapshot-taken",
        /// A node had not yet done what a session had seen.
        SessionAhead = "session-ahead",
        /// A client was not told what became of its request.
        RequestLeftUnknown = "request-left-unknown",
    }
}

/// Who answers reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// Every node that has done what the session has seen.
    Local,
    /// The leader, when the read has got a place among the writes.
    Sync,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// All nodes, in ascending order.
    pub nodes: Vec<NodeId>,
    /// Who answers reads.
    pub reads: Reads,
    /// How long a leader is silent before another one is looked for.
    pub election_timeout_ms: u64,
    /// How often it gives a sign of life.
    pub heartbeat_ms: u64,
    /// How long a session lives after it was last heard of, as far as its client may rely on it.
    pub session_ms: u64,
    /// How many entries are done between snapshots.
    pub snapshot_every: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

const MS: u64 = 1_000_000;

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// It is time for signs of life, and to see who is silent.
    Tick,
}

#[derive(Clone, Debug)]
enum Role {
    Looking(Ballot),
    Following(Following),
    Leading(Leading),
}

/// A node.
#[derive(Clone, Debug)]
pub struct Zab {
    me: NodeId,
    config: Config,
    /// Nobody of an earlier epoch is obeyed.
    accepted: u64,
    /// From whom it has accepted that epoch, if it was in this life.
    promised: Option<NodeId>,
    /// The epoch whose history is here.
    current: u64,
    /// Counts the elections that this life took part in.
    round: u64,
    role: Role,
    data: Data,
    /// [`Bug::AcksBeforeDisk`]: these come to disk with the next snapshot.
    late: Vec<Record>,
    /// [`Bug::HoleInRecent`]: the places of what came while this node joined.
    holes: BTreeSet<u64>,
}

type Surroundings<'a> = Step<'a, Zab>;

impl Protocol for Zab {
    type Message = Message;
    type Record = Record;
    type Request = Asked;
    type Response = Told;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let data = Data::new(config.snapshot_every);
        let role = Role::Looking(Ballot::default());
        let (late, holes) = (Vec::new(), BTreeSet::new());
        let (accepted, promised, current, round) = (0, None, 0, 0);
        let mut node =
            Self { me, config, accepted, promised, current, round, role, data, late, holes };
        for record in records {
            match record {
                Record::Accepted(epoch) => node.accepted = epoch,
                Record::Current(epoch) => node.current = epoch,
                Record::Data(saved) => node.data.replay(saved),
            }
        }
        node
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        match input {
            Input::Start => {
                self.look(&mut step);
                self.on_tick(&mut step);
            }
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, request),
            Input::Timer(Timer::Tick) => self.on_tick(&mut step),
        }
        if self.data.is_compaction_due() {
            step.reached(Place::SnapshotTaken);
            self.write_checkpoint(&mut step);
        }
        step.flush();
    }
}

impl Service for Zab {
    serves_sessions!();

    fn describe(&self) -> String {
        let role = match &self.role {
            Role::Looking(_) => "looking".to_owned(),
            Role::Following(following) => format!("follows {}", following.leader),
            Role::Leading(leading) if leading.is_established => "leads".to_owned(),
            Role::Leading(_) => "is to lead".to_owned(),
        };
        let (last, done) = (self.data.history().last(), self.data.done().index);
        let epochs = format!("epoch {}, accepted {}", self.current, self.accepted);
        format!("{role}, {epochs}, log {}@{}, done {done}", last.index, last.epoch)
    }
}

impl Zab {
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    /// All nodes but this one.
    fn others(&self) -> impl Iterator<Item = NodeId> + use<> {
        let me = self.me;
        self.config.nodes.clone().into_iter().filter(move |node| *node != me)
    }

    fn majority(&self) -> usize {
        quorum::majority(self.config.nodes.len())
    }

    fn patience_ns(&self) -> u64 {
        self.config.election_timeout_ms * MS
    }

    fn on_tick(&mut self, step: &mut Surroundings<'_>) {
        step.set_timer(Timer::Tick, self.config.heartbeat_ms * MS);
        match &self.role {
            Role::Looking(_) => self.count_votes(step),
            Role::Following(_) => self.watch_leader(step),
            Role::Leading(_) => self.watch_followers(step),
        }
    }

    fn on_message(&mut self, step: &mut Surroundings<'_>, from: NodeId, message: Message) {
        let Message { epoch, body } = message;
        match body {
            Body::Ballot { round, vote, is_looking } => {
                self.on_ballot(step, from, round, vote, is_looking);
            }
            Body::FollowerInfo => self.on_follower_info(step, from, epoch),
            Body::AckEpoch { current, past, is_promise } => {
                self.on_ack_epoch(step, from, epoch, (current, past), is_promise);
            }
            Body::Ack { index } => self.on_ack(step, from, epoch, index),
            _ if !self.follows(from) => {}
            Body::LeaderInfo => self.on_leader_info(step, from, epoch),
            _ if epoch != self.accepted => {}
            Body::Sync { after, entries } => self.on_sync(step, after, entries),
            Body::Snapshot(snapshot) => self.on_snapshot(step, snapshot),
            Body::NewLeader { last } => self.on_new_leader(step, last),
            Body::Propose { after, entry } => self.on_propose(step, after, entry),
            Body::Commit { index } => self.on_commit(step, index),
            Body::Ping { committed, last } => self.on_ping(step, committed, last),
        }
    }

    fn follows(&self, node: NodeId) -> bool {
        matches!(&self.role, Role::Following(following) if following.leader == node)
    }

    fn send(&self, step: &mut Surroundings<'_>, to: NodeId, body: Body) {
        step.send(to, Message { epoch: self.accepted, body });
    }

    /// Looks for another leader, and answers everybody who waits.
    fn look(&mut self, step: &mut Surroundings<'_>) {
        let role = std::mem::replace(&mut self.role, Role::Looking(Ballot::default()));
        if let Role::Leading(leading) = role {
            if leading.is_established {
                step.note(Note::Following { term: self.accepted });
            }
            if !leading.waiting.is_empty() {
                step.reached(Place::RequestLeftUnknown);
            }
            for (id, seen) in leading.waiting.into_values() {
                // The next leader may have it.
                step.reply(id, Told::Reply(seen, Reply::Unknown));
            }
            self.leave_waiting(step, leading.sessions);
        }
        self.begin_election(step);
    }

    /// Writes down a part of the history.
    fn save(&mut self, step: &mut Surroundings<'_>, saved: Saved, is_joining: bool) {
        let record = Record::Data(saved);
        if self.has(Bug::AcksBeforeDisk) && (is_joining || !self.late.is_empty()) {
            self.late.push(record);
        } else {
            step.save(record);
        }
    }

    fn write_checkpoint(&mut self, step: &mut Surroundings<'_>) {
        self.late.clear();
        let mut records = vec![Record::Accepted(self.accepted), Record::Current(self.current)];
        records.extend(self.data.saved().into_iter().map(Record::Data));
        step.checkpoint(records);
    }
}
