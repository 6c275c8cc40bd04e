//! Raft: a replicated log that elects its leader, as a pure state machine.
//!
//! After Diego Ongaro and John Ousterhout, *In Search of an Understandable Consensus Algorithm*
//! (USENIX ATC 2014, "the paper"), and Ongaro's dissertation *Consensus: Bridging Theory and
//! Practice* (Stanford, 2014, "the thesis").
//!
//! ```text
//!    request                                              message
//!       |                                                    |
//!       v                                                    v
//!   +--------+  propose   +-------------+  append   +----------------+
//!   | leader |----------->| replication |---------->| follower's log |
//!   +--------+            +-------------+  accepted +----------------+
//!       |                        |       <----------        |
//!       | reads                  | a majority has it        | commit index
//!       v                        v                          v
//!   [reads]  confirmed ---> [machine] <-------- applied in order
//!                                |
//!                                v  every so many entries
//!                           [snapshot]
//! ```
//!
//! THE PARTS. `election` decides who leads, `replication` what is committed, `reads` who may
//! answer without writing, `snapshot` what may be forgotten, `membership` who votes. `log` and
//! `machine` are plain data, `leader` is what only a leader knows, and `step` keeps the order of
//! effects: a promise leaves a node after the record that makes it true.
//!
//! SAFETY, in the order in which it is relied on: one vote a term, on disk before it is given; a
//! vote only for a log that is at least as long; logs that agree at an index agree before it; only
//! entries of the current term are committed by counting; a committed entry is never truncated.
//! The checks on these stay in release builds, except where a planted bug breaks them on purpose: a
//! planted bug must show as a wrong history, not as a crash.
//!
//! TIME is only ever the node's own clock. Elections tolerate any clock; leases need clocks whose
//! rates stay within a quarter of the world's, and do not jump.
//!
//! CLIENTS are told the truth about what may have happened. A leader that steps down answers
//! `Unknown` to every proposal in its log, for the next leader may commit it, and `NotLeader` to
//! reads. Nothing is retried here, and a request that a client sends twice is done twice.
//!
//! SHORTCUTS: a snapshot is one message; no leadership transfer; no witness nodes.
//!
//! # A system on this log
//!
//! The log drives any [`StateMachine`], and [`Replica`] of it is a protocol that clients can use.
//! The bundled system `raft` is `Replica<Store>`. Another system is a folder with three things:
//!
//! ```text
//!   impl StateMachine for LockTable { type Config = LockConfig; ... }   what it does, its bugs
//!   impl Bundled for Replica<LockTable>                                 options to configuration
//!       configure   ReplicaConfig { log: RaftConfig::configured(setup)?, machine: LockConfig{..} }
//!       the rest    as `Replica<Store>` does it, in `catalogue`
//!   pub const TARGET: Target = Target {
//!       system: &Of::<Replica<LockTable>>::SYSTEM,
//!       options: &[READS, ELECTION_TIMEOUT, HEARTBEAT, SNAPSHOT_EVERY, ...its own],
//!       places: PLACES, elects: true, ... }
//! ```
//!
//! A planted bug of the state machine stands in its `Config`; one of the log in
//! [`RaftConfig::bug`], which is set if the name is one of [`Bug`]. Whatever runs out after a while
//! goes by the time that [`StateMachine::apply`] is given: `clock` says what it promises.
//!
//! [`StateMachine`]: crate::machine::StateMachine
//! [`StateMachine::apply`]: crate::machine::StateMachine::apply

mod bugs;
mod catalogue;
mod clock;
mod election;
mod leader;
mod log;
mod machine;
mod membership;
mod message;
mod places;
mod reads;
mod registers;
mod replicated;
mod replication;
mod snapshot;
mod step;

pub use bugs::Bug;
pub use catalogue::{ELECTION_TIMEOUT, HEARTBEAT, READS, SNAPSHOT_EVERY, TARGET};
pub use machine::Applied;
pub use message::{
    AppendOutcome, HardState, Index, LogBody, LogCommand, LogEntry, LogMessage, LogRecord,
    LogSnapshot, Position, Stamp, Term,
};
pub use places::PLACES;
pub use registers::{
    Body, Command, Entry, Machine, Raft, RaftMessage, RaftRecord, RaftRequest, Snapshot,
};
pub use replicated::{Asked, Logged, ReplicaConfig, Replicated, Timed};

use election::Poll;
use leader::Leadership;
use log::Log;
use places::Place;
use serde::{Deserialize, Serialize};
use snapshot::Recovered;
use step::Step;
use targets_core::environment::MemberChange;
use targets_core::interfaces::kv::KvResponse;
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Note, Protocol, RequestId};

/// What nodes of a cluster say to one another.
type MessageOf<M> = LogMessage<<M as Replicated>::Command, <M as Replicated>::State>;
/// What a message says.
type BodyOf<M> = LogBody<<M as Replicated>::Command, <M as Replicated>::State>;
/// What a node writes to disk.
type RecordOf<M> = LogRecord<<M as Replicated>::Command, <M as Replicated>::State>;
/// An entry of the log.
type EntryOf<M> = LogEntry<<M as Replicated>::Command>;
/// What only a leader knows.
type LeadershipOf<M> = Leadership<<M as Replicated>::Query>;

/// The most entries in one append.
pub const APPEND_ENTRIES_MAX: usize = 256;
/// The most bytes of entries in one append, as they are at most encoded.
pub const APPEND_BYTES_MAX: usize = 64 * 1024;
/// The most unanswered appends with entries to one node.
pub const IN_FLIGHT_MAX: usize = 32;
/// The most keys of a state that snapshots are taken of: 8 MB at 20 bytes a key, in one message.
pub const SNAPSHOT_KEYS_MAX: usize = 400_000;
/// The most requests that wait in a leader; more are refused.
pub const REQUESTS_WAITING_MAX: usize = 10_000;
/// A node that joins may lack this many entries when it becomes a voter.
pub const JOIN_LAG_ENTRIES_MAX: u64 = 64;
/// A node that joins is given up after this many election timeouts.
pub const JOIN_TIMEOUTS: u64 = 20;
/// A snapshot that is not answered is sent again after this many election timeouts.
pub const SNAPSHOT_RESEND_TIMEOUTS: u64 = 2;
/// A lease's length, as a part of the minimum election timeout.
pub const LEASE_PERCENT: u64 = crate::parts::lease::LEASE_PERCENT;
/// The lease's length of the planted bug [`Bug::LongLease`].
pub const LONG_LEASE_PERCENT: u64 = 800;
/// The lease's length of the planted bug [`Bug::LeaseIgnoresClockRate`]: followers campaign after
/// one to two timeouts.
pub const LONGEST_WAIT_PERCENT: u64 = 200;
/// How often a leader sends its own entries with the planted bug [`Bug::CommitOldTerm`].
pub const RELEASE_EVERY_HEARTBEATS: u64 = 6;
/// The shortest wait for the first election of a cluster.
pub const FRESH_TIMEOUT_MS_MIN: u64 = 50;
/// The longest wait for the first election of a cluster.
pub const FRESH_TIMEOUT_MS_MAX: u64 = 150;

const MS: u64 = 1_000_000;

/// How a leader makes sure that it still leads before it answers a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// It asks a majority, once for each batch of reads.
    #[default]
    Index,
    /// It relies on a majority's promise, as long as its clock says that it holds.
    Lease,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RaftConfig {
    /// Who votes at first, in ascending order; a disk that knows better is believed.
    pub voters: Vec<NodeId>,
    /// The shortest time without a leader before an election; each is drawn below twice of this.
    pub election_timeout_ms: u64,
    /// How often a leader gives a sign of life.
    pub heartbeat_ms: u64,
    /// How reads are made linearizable.
    pub reads: Reads,
    /// How many entries are applied between snapshots.
    pub snapshot_every_entries: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

impl RaftConfig {
    /// A correct cluster of these nodes with the default times.
    pub fn of(voters: Vec<NodeId>) -> Self {
        Self {
            voters,
            election_timeout_ms: 250,
            heartbeat_ms: 50,
            reads: Reads::Index,
            snapshot_every_entries: 2_000,
            bug: None,
        }
    }
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RaftTimer {
    /// No leader was heard for long.
    Election,
    /// A leader owes a sign of life; a candidate asks those again who were silent.
    Heartbeat,
}

#[derive(Clone, Debug)]
enum Role<Q> {
    Follower,
    PreCandidate(Poll),
    Candidate(Poll),
    Leader(Box<Leadership<Q>>),
}

/// A node of a cluster that replicates a state machine.
#[derive(Clone, Debug)]
pub struct Replica<M: Replicated> {
    me: NodeId,
    config: RaftConfig,
    hard: HardState,
    /// The hard state as it was last written.
    saved: HardState,
    log: Log<M::Command>,
    /// Everything up to here is committed.
    commit: Index,
    /// Where the snapshot on disk ends.
    checkpoint: Index,
    machine: Applied<M>,
    role: Role<M::Query>,
    /// Who leads the current term, if that is known.
    leader: Option<NodeId>,
    /// When a leader was last heard.
    heard_ns: Option<u64>,
    election_deadline_ns: u64,
    /// Whether the disk held anything at the start.
    restarted: bool,
}

impl<M: Replicated> Protocol for Replica<M> {
    type Message = MessageOf<M>;
    type Record = RecordOf<M>;
    type Request = M::Request;
    type Response = M::Response;
    type Timer = RaftTimer;
    type Config = M::Config;

    fn reads_wall_clock(config: &M::Config) -> bool {
        config.as_ref().bug == Some(Bug::LeaseByWallClock)
    }

    fn recover(me: NodeId, config: M::Config, records: Vec<RecordOf<M>>) -> Self {
        let restarted = !records.is_empty();
        let Recovered { hard, log, machine } = snapshot::recover(&config, records);
        let checkpoint = machine.applied();
        Self {
            me,
            config: config.as_ref().clone(),
            hard,
            saved: hard,
            log,
            commit: checkpoint,
            checkpoint,
            machine,
            role: Role::Follower,
            leader: None,
            heard_ns: None,
            election_deadline_ns: 0,
            restarted,
        }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, self.config.bug, effects);
        match input {
            Input::Start => self.start(&mut step),
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, request),
            Input::Timer(RaftTimer::Election) => self.on_election_timer(&mut step),
            Input::Timer(RaftTimer::Heartbeat) => self.on_heartbeat_timer(&mut step),
        }
        step.flush();
    }
}

impl<M: Replicated> Replica<M> {
    /// Whether this node leads.
    pub fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// The current term.
    pub fn term(&self) -> Term {
        self.hard.term
    }

    /// Who leads the current term, if that is known.
    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// The last index that is known to be committed.
    pub fn commit(&self) -> Index {
        self.commit
    }

    /// The end of the log.
    pub fn last(&self) -> Position {
        self.log.last()
    }

    /// The entry at an index, unless it is compacted away or not there yet.
    pub fn entry(&self, index: Index) -> Option<&EntryOf<M>> {
        self.log.entry(index)
    }

    /// Who votes, in ascending order.
    pub fn voters(&self) -> &[NodeId] {
        self.log.voters()
    }

    /// The state machine.
    pub fn machine(&self) -> &Applied<M> {
        &self.machine
    }

    /// Its state in a few words, for a trace.
    fn summary(&self) -> String {
        let role = match self.role {
            Role::Follower => "follower",
            Role::PreCandidate(_) => "pre-candidate",
            Role::Candidate(_) => "candidate",
            Role::Leader(_) => "leader",
        };
        let Position { index, term } = self.log.last();
        format!("{role}, term {}, log {index}@{term}, committed {}", self.hard.term, self.commit)
    }

    fn start(&mut self, step: &mut Step<'_, M>) {
        if self.restarted {
            self.heard_ns = Some(step.now_ns);
        }
        self.arm_election(step);
    }

    fn on_message(&mut self, step: &mut Step<'_, M>, from: NodeId, message: MessageOf<M>) {
        if from == self.me {
            return;
        }
        let term = message.term;
        match message.body {
            LogBody::PreVote { proposed, last } => self.on_pre_vote(step, from, proposed, last),
            LogBody::Vote { last } => self.on_vote(step, from, term, last),
            LogBody::Append { .. } | LogBody::Install { .. } => {
                self.on_leaders_message(step, from, term, message.body);
            }
            LogBody::PreVoteReply { proposed, granted } => {
                self.learn_term(step, term);
                self.on_pre_vote_reply(step, from, proposed, granted);
            }
            LogBody::VoteReply { granted } => {
                self.learn_term(step, term);
                self.on_vote_reply(step, from, term, granted);
            }
            LogBody::AppendReply { stamp, outcome } => {
                self.learn_term(step, term);
                if term == self.hard.term {
                    self.on_append_reply(step, from, stamp, outcome);
                } else {
                    step.reached(Place::AppendReplyOfOldTerm);
                }
            }
        }
    }

    fn on_leaders_message(
        &mut self,
        step: &mut Step<'_, M>,
        from: NodeId,
        term: Term,
        body: BodyOf<M>,
    ) {
        let (LogBody::Append { stamp, .. } | LogBody::Install { stamp, .. }) = body else { return };
        if term < self.hard.term {
            // A leader of the past learns that it is one.
            step.reached(Place::AppendOfOldTerm);
            let outcome = AppendOutcome::TermOver;
            step.send(from, self.hard.term, LogBody::AppendReply { stamp, outcome });
            return;
        }
        if !self.follow(step, from, term) {
            return;
        }
        match body {
            LogBody::Append { previous, commit, entries, .. } => {
                self.on_append(step, from, stamp, (previous, commit, entries));
            }
            LogBody::Install { snapshot, .. } => self.on_install(step, from, stamp, snapshot),
            _ => {}
        }
    }

    fn on_request(&mut self, step: &mut Step<'_, M>, id: RequestId, request: M::Request) {
        let hint = self.leader;
        if self.leadership().is_some_and(|l| l.waiting() >= REQUESTS_WAITING_MAX) {
            step.reply(id, KvResponse::Refused);
            return;
        }
        match M::sort(request) {
            Asked::Look(query) => self.on_read(step, id, query),
            _ if !self.is_leader() => step.reply(id, KvResponse::NotLeader { hint }),
            Asked::Write(command) => self.on_write(step, id, command),
            Asked::Members(MemberChange::Add(node)) => self.on_add_server(step, id, node),
            Asked::Members(MemberChange::Remove(node)) => self.on_remove_server(step, id, node),
        }
    }

    fn on_write(&mut self, step: &mut Step<'_, M>, id: RequestId, mut command: M::Command) {
        if self.has(Bug::CasAtProposal) {
            command = match self.machine.state().decide_early(command) {
                Ok(command) => command,
                Err(response) => {
                    step.reply(id, response);
                    return;
                }
            };
        }
        if let Some(leadership) = self.leadership() {
            command.set_time_ns(leadership.clock.at(step.now_ns));
        }
        self.propose(step, id, LogCommand::Kv(command));
    }

    /// Appends a command; whoever asked is answered when it is applied.
    fn propose(&mut self, step: &mut Step<'_, M>, id: RequestId, command: LogCommand<M::Command>) {
        // Before the append: a leader that votes alone commits within it.
        let index = self.log.last().index + 1;
        let Some(leadership) = self.leadership() else { return };
        leadership.proposals.insert(index, id);
        self.append_as_leader(step, command);
    }

    /// Commits and applies everything up to an index.
    fn commit_to(&mut self, step: &mut Step<'_, M>, index: Index) {
        let index = index.min(self.log.last().index);
        if index <= self.commit {
            return;
        }
        let config_committed = (self.commit + 1..=index).contains(&self.log.config_index());
        self.commit = index;
        for next in self.machine.applied() + 1..=index {
            let entry = self.log.entry(next).expect("what is not applied is not compacted");
            let response = self.machine.apply(entry);
            if let Role::Leader(leadership) = &mut self.role
                && let Some(id) = leadership.proposals.remove(&next)
            {
                step.reply(id, response);
            }
        }
        if config_committed {
            self.on_config_committed(step);
        }
        self.compact_if_due(step);
        self.confirm_reads(step);
    }

    /// Takes over a later term that another node's answer carries.
    fn learn_term(&mut self, step: &mut Step<'_, M>, term: Term) {
        if term > self.hard.term {
            self.enter_term(step, term, None);
            self.save_hard_state(step);
        }
    }

    /// Begins a later term as a follower. The caller writes it down.
    fn enter_term(&mut self, step: &mut Step<'_, M>, term: Term, leader: Option<NodeId>) {
        assert!(term > self.hard.term, "terms only rise");
        let vote = if self.has(Bug::VoteOutlivesTerm) { self.hard.vote } else { None };
        self.hard = HardState { term, vote };
        if self.is_leader() {
            step.reached(Place::LeaderDeposed);
        }
        self.become_follower(step, leader);
    }

    /// Stops leading or campaigning, and answers everybody who waits.
    fn become_follower(&mut self, step: &mut Step<'_, M>, leader: Option<NodeId>) {
        self.leader = leader;
        match std::mem::replace(&mut self.role, Role::Follower) {
            Role::Follower => {}
            Role::PreCandidate(_) | Role::Candidate(_) => step.cancel_timer(RaftTimer::Heartbeat),
            Role::Leader(leadership) => {
                step.cancel_timer(RaftTimer::Heartbeat);
                step.note(Note::Following { term: self.hard.term });
                self.arm_election(step);
                let proposed = match self.config.bug {
                    Some(Bug::UnknownSaidFailed) => KvResponse::NotLeader { hint: leader },
                    _ => KvResponse::Unknown,
                };
                dismiss(step, *leadership, proposed, leader);
            }
        }
    }

    fn save_hard_state(&mut self, step: &mut Step<'_, M>) {
        self.saved = match self.config.bug {
            Some(Bug::ForgetTerm) => HardState { term: 0, ..self.hard },
            _ => self.hard,
        };
        step.save(LogRecord::HardState(self.saved));
    }

    fn leadership(&mut self) -> Option<&mut LeadershipOf<M>> {
        match &mut self.role {
            Role::Leader(leadership) => Some(leadership),
            Role::Follower | Role::PreCandidate(_) | Role::Candidate(_) => None,
        }
    }

    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    /// Whether Raft's invariants hold: a planted bug breaks them on purpose.
    fn strict(&self) -> bool {
        self.config.bug.is_none()
    }
}

/// Answers those who waited for a leader that leads no more: what it had proposed may still happen.
fn dismiss<M: Replicated>(
    step: &mut Step<'_, M>,
    leadership: LeadershipOf<M>,
    proposed: KvResponse,
    hint: Option<NodeId>,
) {
    if !leadership.proposals.is_empty() {
        step.reached(Place::ProposalLeftUnknown);
    }
    if leadership.reads_confirming.is_some() {
        step.reached(Place::ReadIndexInterrupted);
    }
    for id in leadership.proposals.into_values() {
        step.reply(id, proposed);
    }
    let confirming = leadership.reads_confirming.into_iter().flat_map(|(_, reads)| reads);
    for read in confirming.chain(leadership.reads_waiting) {
        step.reply(read.id, KvResponse::NotLeader { hint });
    }
    // A node that was still catching up is in nobody's log.
    if let Some(joining) = leadership.joining {
        step.reply(joining.id, KvResponse::NotLeader { hint });
    }
}
