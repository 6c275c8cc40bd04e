//! Sagas: a transfer is two steps on two nodes, each of which is final at once. If the second one
//! is refused, the first one is undone.
//!
//! After Hector Garcia-Molina and Kenneth Salem, *Sagas* (SIGMOD 1987).
//!
//! ```text
//!   client --transfer--> orchestrator --debit--> owner of the one account
//!                                     --credit-> owner of the other: accepted      done
//!                                                                    refused, full
//!                                     --refund-> owner of the one                  refused
//! ```
//!
//! It claims an `eventual` `bank`: whoever reads meanwhile may miss money that is on its way, but
//! in the end all or nothing has happened to each transfer, and the total is right. An account
//! takes in no more than twice what it held at first, so that there is something to undo.
//!
//! THE ORCHESTRATOR is the node that the client asks. It writes down how far a saga is before it
//! goes on, asks again until it is answered, and goes on after a restart. Who does not answer the
//! debit in time is told to undo it, and keeps that in mind: the debit may still be on its way.
//!
//! A PARTICIPANT remembers each step that it has done, so that none counts twice. It may forget
//! those that the orchestrator calls over.
//!
//! TRY, CONFIRM, CANCEL (`style=tcc`) is the other way to do without a lock, after Pat Helland,
//! *Life beyond Distributed Transactions* (CIDR 2007): both accounts reserve at first, the one the
//! money and the other one room for it, and nothing has to be undone.
//!
//! ```text
//!   orchestrator --try--> both: reserved           on disk: confirm    --> both: done
//!                         one refuses, or is late  on disk: cancel     --> both: as before
//! ```
//!
//! THE PARTS: `state` is everything that must survive; `orchestrator` and `participant` are the two
//! roles of each node; `reads` asks everybody.
//!
//! SHORTCUTS: all transfers have the same two steps.

mod catalogue;
mod orchestrator;
mod participant;
mod reads;
mod state;
#[cfg(test)]
mod tests;

pub use catalogue::TARGET;
pub use state::{Mark, Phase, Record, SagaId, State, Transfer};

use crate::named::named;
use crate::parts::step::Step;
use orchestrator::Running;
use reads::Read;
use serde::{Deserialize, Serialize};
use targets_core::interfaces::bank::BankRequest;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::service::Serves;
use targets_core::vec_map::VecMap;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// Who was told to undo a debit that has not come yet does it when it comes.
        LateTry = "late-try",
        /// A refund that nobody has confirmed counts as done.
        ErrorSwallowed = "error-swallowed",
        /// A debit that was undone is undone again when somebody asks again.
        CompensatedTwice = "compensated-twice",
        /// Sagas that were under way when their orchestrator died are left as they are.
        LeftBehind = "left-behind",
        /// With [`Style::Tcc`], a transfer is over when one of both has confirmed it.
        ConfirmedByOne = "confirmed-by-one",
        /// With [`Style::Tcc`], what is to be confirmed again is done again.
        ConfirmedTwice = "confirmed-twice",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A credit was refused, and the debit undone.
        Compensated = "compensated",
        /// A debit was not answered in time, and called off.
        DebitCalledOff = "debit-called-off",
        /// A node was told to undo a debit that it had not seen.
        UndoneBeforeItCame = "undone-before-it-came",
        /// A step came that had been called off, or whose saga was over.
        LateStepIgnored = "late-step-ignored",
        /// A step came again.
        StepRepeated = "step-repeated",
        /// An orchestrator went on with sagas of its former life.
        SagaResumed = "saga-resumed",
        /// One account had reserved, and the other one had not.
        ReservationCancelled = "reservation-cancelled",
        /// The log on disk was replaced by the state.
        CheckpointWritten = "checkpoint-written",
    }
}

/// How a transfer comes about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Style {
    /// Each step is final, and may be undone.
    Saga,
    /// Try, confirm, cancel: both steps are reserved first.
    Tcc,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// How many nodes there are.
    pub nodes: u8,
    /// How many accounts there are. Account 7 of five nodes is the third one's.
    pub accounts: u64,
    /// What each of them holds at first.
    pub balance: u64,
    /// How a transfer comes about.
    pub style: Style,
    /// How long an orchestrator waits for a debit before it calls it off.
    pub patience_ms: u64,
    /// How many records are written before the log is replaced by the state.
    pub checkpoint_every: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

const MS: u64 = 1_000_000;
/// How long anybody waits before asking again. Whoever asks a slow node more often makes it slower.
const RETRY_NS: u64 = 50 * MS;

impl Config {
    /// Whose account this is.
    fn owner(&self, account: i64) -> NodeId {
        NodeId(account.rem_euclid(self.nodes.into()) as u8)
    }

    /// The most that an account takes in.
    fn most(&self) -> i64 {
        2 * self.balance as i64
    }

    fn patience_ns(&self) -> u64 {
        self.patience_ms * MS
    }
}

/// A step of a saga.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Leg {
    /// Money leaves an account.
    Debit,
    /// Money comes to an account.
    Credit,
}

/// What nodes say to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// To a participant: do this.
    Do {
        /// Of which saga.
        saga: SagaId,
        /// Which step.
        leg: Leg,
        /// On which account.
        account: i64,
        /// How much.
        amount: i64,
        /// The sender's sagas below this number are over.
        over: u64,
    },
    /// To the orchestrator: that is done, or refused.
    Done {
        /// Of which saga.
        saga: SagaId,
        /// Which step.
        leg: Leg,
        /// Whether it was done.
        accepted: bool,
    },
    /// To a participant: the debit of this saga must not stand, whether or not it has come.
    Undo {
        /// Which saga.
        saga: SagaId,
    },
    /// To the orchestrator: it does not.
    Undone {
        /// Which saga.
        saga: SagaId,
    },
    /// To a participant: what it has reserved for this step is to be done, or free again.
    End {
        /// Of which saga.
        saga: SagaId,
        /// Which step.
        leg: Leg,
        /// Whether it is to be done.
        confirmed: bool,
    },
    /// To the orchestrator: it is.
    Ended {
        /// Of which saga.
        saga: SagaId,
        /// Which step.
        leg: Leg,
    },
    /// To everybody: what do your accounts hold?
    Ask {
        /// Returned by the answer.
        round: u64,
    },
    /// To whoever reads.
    Balances {
        /// The question's.
        round: u64,
        /// Accounts with their balances.
        balances: Vec<(i64, i64)>,
    },
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// Somebody may owe an answer.
    Tick,
}

/// A node that orchestrates and takes part.
#[derive(Clone, Debug)]
pub struct Saga {
    me: NodeId,
    config: Config,
    state: State,
    /// Records since the last checkpoint.
    unsaved: u64,
    /// What this life knows of the sagas that it orchestrates.
    running: VecMap<u64, Running>,
    reads: VecMap<u64, Read>,
}

type Surroundings<'a> = Step<'a, Saga>;

impl Protocol for Saga {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let mine = (0..config.accounts as i64).filter(|account| config.owner(*account) == me);
        let mut state = State::new(mine, config.balance as i64);
        let unsaved = records.len() as u64;
        records.into_iter().for_each(|record| state.take(record));
        let (running, reads) = (VecMap::new(), VecMap::new());
        Self { me, config, state, unsaved, running, reads }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        match input {
            Input::Start => {
                self.resume(&mut step);
                self.on_tick(&mut step);
            }
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, &request),
            Input::Timer(Timer::Tick) => self.on_tick(&mut step),
        }
        while let Some(message) = step.next_to_self() {
            self.on_message(&mut step, self.me, message);
        }
        if self.unsaved >= self.config.checkpoint_every.max(self.state.size()) {
            self.unsaved = 0;
            step.reached(Place::CheckpointWritten);
            step.checkpoint(vec![Record::All(Box::new(self.state.clone()))]);
        }
        step.flush();
    }
}

impl Serves for Saga {
    fn describe(&self) -> String {
        let (sagas, total) = (self.state.sagas().len(), self.state.total());
        format!("orchestrates {sagas}, its accounts hold {total}")
    }
}

impl Saga {
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    /// Changes the state, and writes that down before anybody is told.
    fn write(&mut self, step: &mut Surroundings<'_>, record: Record) {
        self.state.take(record.clone());
        self.unsaved += 1;
        step.save(record);
    }

    fn send(&self, step: &mut Surroundings<'_>, to: NodeId, message: Message) {
        if to == self.me {
            step.send_to_self(message);
        } else {
            step.send(to, message);
        }
    }

    fn on_tick(&mut self, step: &mut Surroundings<'_>) {
        step.set_timer(Timer::Tick, (self.config.patience_ns() / 4).clamp(5 * MS, RETRY_NS));
        self.go_on_with_all(step);
        self.ask_again(step);
    }

    fn on_request(&mut self, step: &mut Surroundings<'_>, id: RequestId, request: &Request) {
        match request {
            Request::Bank(BankRequest::Transfer { from, to, amount }) => {
                let transfer = Transfer { from: *from, to: *to, amount: *amount };
                self.begin(step, id, transfer);
            }
            Request::Bank(BankRequest::Read) => self.begin_read(step, id),
            _ => step.reply(id, Reply::Refused("this system serves accounts".into())),
        }
    }

    fn on_message(&mut self, step: &mut Surroundings<'_>, from: NodeId, message: Message) {
        match message {
            Message::Do { saga, leg, account, amount, over } => {
                self.on_do(step, (saga, leg), (account, amount), over);
            }
            Message::Undo { saga } => self.on_undo(step, saga),
            Message::Done { saga, leg, accepted } => self.on_done(step, saga, leg, accepted),
            Message::Undone { saga } => self.on_undone(step, saga),
            Message::End { saga, leg, confirmed } => self.on_end(step, (saga, leg), confirmed),
            Message::Ended { saga, leg } => self.on_ended(step, saga, leg),
            Message::Ask { round } => {
                let balances = self.state.balances();
                self.send(step, from, Message::Balances { round, balances });
            }
            Message::Balances { round, balances } => self.on_balances(step, from, round, balances),
        }
    }
}
