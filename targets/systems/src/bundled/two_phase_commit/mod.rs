//! Two-phase commit: several nodes do a transaction, or none of them does.
//!
//! After Jim Gray, *Notes on Data Base Operating Systems* (1978), with the presumed abort of
//! C. Mohan, Bruce Lindsay and Ron Obermarck (*Transaction Management in the R\* Distributed
//! Database Management System*, 1986). Any node coordinates; each owns a part of the accounts.
//!
//! ```text
//!   client      coordinator                       participants (one may be the coordinator)
//!     | request ->|-- Prepare --------------------->| lock, write "prepared"
//!     |           |<------------------ Vote --------|
//!     |<- answer -| write "committed", or nothing
//!     |           |-- Decided --------------------->| do it or not, write "over", unlock
//!     |           |<------------- Confirmed --------|
//!     |           | forget
//! ```
//!
//! THE PARTS. `coordinator` collects votes and decides, `participant` votes, locks and asks when it
//! is not told, `termination` is for three phases, `reads` reads all accounts at one time. `state`
//! is everything that must survive, `accounts` and `names` are parts of it, `record` is how it gets
//! onto the disk, and `step` keeps the order of effects.
//!
//! SAFETY: a participant that voted yes does nothing on its own. A coordinator writes a commit down
//! before anybody hears of it, and keeps it until all have confirmed it; so of a transaction that
//! it does not know, it says that it was aborted. Locks are taken at once or the vote is no, so
//! there are no deadlocks.
//!
//! A COORDINATOR THAT IS GONE. Who voted yes and is not told asks the coordinator and the other
//! participants. One that knows the end tells it. One that has not voted yet promises never to vote
//! yes, which ends the transaction. If all of them voted yes, they wait for the coordinator: two
//! phases cannot do better (Skeen 1981), and what is locked stays locked until it is back.
//!
//! READS take no locks. A first round asks for the latest time of all nodes, a second one for the
//! balances at that time. A participant answers when it knows the end of everything that may have
//! happened before. A read therefore sees all of a transfer or nothing, and every transfer that was
//! acknowledged before.
//!
//! SHORTCUTS: a transaction is not tried again after a conflict; all accounts exist from the
//! beginning.
//!
//! With [`Phases::Three`] this is also the code of [`crate::bundled::three_phase_commit`].

mod accounts;
mod bugs;
mod catalogue;
mod coordinator;
mod message;
mod names;
mod participant;
mod places;
mod reads;
mod record;
mod requests;
mod state;
mod step;
mod termination;
mod txn;

pub use accounts::Accounts;
pub use bugs::Bug;
pub use catalogue::TARGET;
pub(crate) use catalogue::{ACCOUNTS, BALANCE, CHECKPOINT_EVERY, PATIENCE, VOTE_TIMEOUT, draw};
pub use message::Message;
pub use names::{Name, Names};
pub use places::PLACES;
pub use record::Record;
pub use state::{Held, State};
pub use txn::{Decision, No, Time, Txn, TxnId, Work};

use coordinator::{Open, Telling};
use participant::Doubt;
use reads::Read;
use serde::{Deserialize, Serialize};
use step::Step;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::vec_map::VecMap;

/// So many times are reserved on disk at once.
const TIMES_RESERVED: Time = 1_000;

const MS: u64 = 1_000_000;

/// How many phases a transaction has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phases {
    /// Votes, decision. Participants wait for a coordinator that is gone.
    #[default]
    Two,
    /// Votes, announcement, decision. Participants that hear nothing decide among themselves.
    Three,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// How many nodes there are.
    pub nodes: u8,
    /// How many phases a transaction has.
    pub phases: Phases,
    /// Whether participants always wait for the coordinator, as they have to with two phases.
    pub waits: bool,
    /// How many accounts there are. Account 7 of five nodes is the third one's.
    pub accounts: u64,
    /// What each of them holds at first.
    pub balance: u64,
    /// How long a coordinator waits for votes.
    pub vote_timeout_ms: u64,
    /// How long a participant waits for the decision before it asks.
    pub patience_ms: u64,
    /// How many records are written before the log is replaced by the state.
    pub checkpoint_every_records: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

impl Config {
    /// A correct cluster of so many nodes with the default numbers.
    pub fn of(nodes: u8) -> Self {
        Self {
            nodes,
            phases: Phases::Two,
            waits: false,
            accounts: 10,
            balance: 100,
            vote_timeout_ms: 400,
            patience_ms: 250,
            checkpoint_every_records: 5_000,
            bug: None,
        }
    }

    /// How often a node looks whether somebody owes it an answer.
    fn tick_ns(&self) -> u64 {
        self.vote_timeout_ms.min(self.patience_ms).div_ceil(4) * MS
    }

    fn all_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.nodes).map(NodeId)
    }

    /// Whose account this is.
    fn owner(&self, account: i64) -> NodeId {
        NodeId(account.rem_euclid(self.nodes.into()) as u8)
    }

    /// Who takes part in a transaction, in ascending order.
    fn participants(&self, work: Work) -> Vec<NodeId> {
        match work {
            Work::Named(_) => self.all_nodes().collect(),
            Work::Transfer { from, to, .. } => {
                let mut owners = vec![self.owner(from), self.owner(to)];
                owners.sort_unstable();
                owners.dedup();
                owners
            }
        }
    }
}

/// The one timer: somebody may owe an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tick;

/// A node that coordinates and takes part.
#[derive(Clone, Debug)]
pub struct Node {
    me: NodeId,
    config: Config,
    /// What is on disk, or on its way there.
    state: State,
    /// The latest time that this node used or heard of.
    time: Time,
    /// As a coordinator: what is not decided.
    open: VecMap<TxnId, Open>,
    /// As a coordinator: who knows of each commit.
    telling: VecMap<TxnId, Telling>,
    /// As a participant: how long each transaction is held that this node voted yes to.
    doubts: VecMap<TxnId, Doubt>,
    /// Reads that clients wait for.
    reads: VecMap<Time, Read>,
    /// Reads of other nodes, and of which time, that wait for the end of a transaction here.
    delayed: VecMap<(NodeId, Time), Time>,
    /// Who wants to know what is decided of a name.
    curious: VecMap<i64, Vec<RequestId>>,
    /// Records that are written with the next ones.
    later: Vec<Record>,
    records: u64,
    is_ticking: bool,
}

impl Protocol for Node {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Tick;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let mine = (0..config.accounts as i64).filter(|account| config.owner(*account) == me);
        let accounts = Accounts::new(mine, config.balance as i64);
        let mut state = State { accounts, ..State::default() };
        for record in &records {
            state.apply(record);
        }
        let doubts = state.held.keys().map(|id| (*id, Doubt::after_restart())).collect();
        let telling = state.committed.keys().map(|id| (*id, Telling::default())).collect();
        Self {
            me,
            time: state.time_limit,
            state,
            open: VecMap::new(),
            telling,
            doubts,
            reads: VecMap::new(),
            delayed: VecMap::new(),
            curious: VecMap::new(),
            later: Vec::new(),
            records: records.len() as u64,
            is_ticking: false,
            config,
        }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let later = std::mem::take(&mut self.later);
        let mut step = Step::new(context.now_ns, self.me, self.config.bug, later, effects);
        match input {
            Input::Start => self.start(&mut step),
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, &request),
            Input::Timer(Tick) => self.on_tick(&mut step),
        }
        while let Some(message) = step.next_to_self() {
            self.on_message(&mut step, self.me, message);
        }
        self.finish(step);
    }
}

impl Node {
    /// What this node must not forget.
    pub fn state(&self) -> &State {
        &self.state
    }

    /// How many phases its transactions have.
    fn has(&self, phases: Phases) -> bool {
        self.config.phases == phases
    }

    /// Whether nobody but the coordinator ends a transaction that all have voted on.
    fn coordinator_decides(&self) -> bool {
        self.has(Phases::Two) || self.config.waits
    }

    fn bug(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    fn start(&mut self, step: &mut Step<'_>) {
        for doubt in self.doubts.values_mut() {
            doubt.since_ns = step.now_ns;
        }
        if self.bug(Bug::AloneAfterAllDied) {
            self.decide_alone(step);
        }
    }

    fn on_message(&mut self, step: &mut Step<'_>, from: NodeId, message: Message) {
        match message {
            Message::Prepare { txn, floor } => self.on_prepare(step, from, txn, floor),
            Message::Vote { txn, vote } => self.on_vote(step, from, txn, vote),
            Message::PreCommit { txn, at } => self.on_pre_commit(step, from, txn, at),
            Message::PreCommitted(txn) => self.on_pre_committed(step, from, txn),
            Message::Decided { txn, decision } => self.on_decided(step, from, txn, decision),
            Message::Confirmed(txn) => self.on_confirmed(step, from, txn),
            Message::Ask(txn) => self.on_ask(step, from, txn),
            Message::InDoubt { txn, pre_committed, has_restarted } => {
                self.on_in_doubt(from, txn, pre_committed, has_restarted);
            }
            Message::AskTime { read } => {
                step.send(from, Message::TimeIs { read, now: self.time });
            }
            Message::TimeIs { read, now } => self.on_time_is(step, from, read, now),
            Message::AskBalances { read, at } => self.on_ask_balances(step, from, read, at),
            Message::Balances { read, balances } => self.on_balances(step, from, read, balances),
        }
    }

    fn on_tick(&mut self, step: &mut Step<'_>) {
        self.is_ticking = false;
        self.remind_voters(step);
        self.remind_committed(step);
        self.resolve_doubts(step);
        self.remind_readers(step);
    }

    /// Whatever is left of a step.
    fn finish(&mut self, mut step: Step<'_>) {
        if self.records >= self.config.checkpoint_every_records {
            self.records = 0;
            step.checkpoint(Record::Checkpoint(Box::new(self.state.clone())));
        }
        step.flush();
        let waits = !self.open.is_empty()
            || !self.telling.is_empty()
            || !self.doubts.is_empty()
            || !self.reads.is_empty();
        if waits && !self.is_ticking {
            self.is_ticking = true;
            step.set_timer(self.config.tick_ns());
        }
        self.later = step.later;
    }

    /// Does what a record says, and writes it down before anything else leaves the node.
    fn save(&mut self, step: &mut Step<'_>, record: Record) {
        self.state.apply(&record);
        self.records += 1;
        step.save(record);
    }

    /// A time that this node has never used, later than any that it heard of.
    fn next_time(&mut self, step: &mut Step<'_>) -> Time {
        self.hear_time(step, self.time + 1);
        self.time
    }

    /// Goes on from a time that somebody else was at.
    fn hear_time(&mut self, step: &mut Step<'_>, time: Time) {
        self.time = self.time.max(time);
        if self.time >= self.state.time_limit {
            self.save(step, Record::TimeLimit(self.time + TIMES_RESERVED));
        }
    }
}
