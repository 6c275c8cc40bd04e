//! Chain replication: writes go down a chain of nodes, and every node answers reads.
//!
//! After Robbert van Renesse and Fred Schneider, *Chain Replication for Supporting High Throughput
//! and Availability* (OSDI 2004), with the reads of Jeff Terrace and Michael Freedman,
//! *Object Storage on CRAQ* (USENIX ATC 2009).
//!
//! ```text
//!   client --write--> head --entries--> middle --entries--> tail
//!            <--answer--|  <--committed---|    <--committed---'   the whole chain has it
//!
//!   client --read--> any of them     no write of the key is under way: its value
//!                                    otherwise it asks the tail, which has the last word
//! ```
//!
//! It claims a linearizable `kv`. A write is committed when the tail has it, since everybody before
//! the tail has it, too. So whoever is left of a chain has everything that was acknowledged, and
//! what is committed and read at the tail has passed every node.
//!
//! THE OBSERVER is the last of three or more nodes, and has no copy of the data. It takes silent
//! nodes out ([`View`]). Whoever comes back is sent what it misses by the tail, and then stands
//! behind it.
//!
//! TIME. A node that was taken out and does not know it must not answer reads. So it answers only
//! as long as the observer has heard it lately, by its own clock, and the observer waits for longer
//! than that. This holds as long as clocks neither jump nor run at rates more than a quarter off.
//! Writes need no clock.
//!
//! THE PARTS. `watching` is the observer, and how its views are obeyed; `writes` go down and their
//! confirmations up; `reads` are answered anywhere.
//!
//! SHORTCUTS: one history serves all keys, so the tail names a place in it and not a version of a
//! key. There is one observer, and without it nobody is taken out.

mod catalogue;
mod message;
mod reads;
#[cfg(test)]
mod tests;
mod watching;
mod writes;

pub use crate::parts::observed::Record;
pub use catalogue::TARGET;
pub use message::Message;

use crate::named::named;
use crate::parts::data::Data;
use crate::parts::observed::{Observed, Recovered};
use crate::parts::observer::{self, Observer, View};
use crate::parts::rejoining::Rejoining;
use crate::parts::step::Step;
use reads::Reads;
use serde::{Deserialize, Serialize};
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::service::Serves;
use targets_core::vec_map::VecMap;
use writes::Below;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// The head acknowledges a write before the tail has it.
        HeadAnswers = "head-answers",
        /// What was on its way to a node that is gone is not sent to the next one.
        NotSentAgain = "not-sent-again",
        /// A node that returns keeps what only it had.
        HalfWrittenStays = "half-written-stays",
        /// A node answers with the newest write that it has, and does not ask the tail.
        DirtyRead = "dirty-read",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// Another node became the head.
        HeadReplaced = "head-replaced",
        /// Another node became the tail.
        TailReplaced = "tail-replaced",
        /// A node got another one before it, and lacked something.
        SentAgain = "sent-again",
        /// A node had something that never reached the tail.
        TailCut = "half-written-cut",
        /// A node was so far behind that it got a copy.
        CopyInstalled = "copy-installed",
        /// A node that had been taken out came back.
        NodeJoined = "node-joined",
        /// A read met a write that was under way, and the tail was asked.
        TailAsked = "tail-asked",
        /// A read was answered by a node that is not the tail, without asking it.
        CleanRead = "clean-read",
        /// A read came to a node that the observer has not heard lately.
        LeaseExpired = "lease-expired",
        /// A client was not told what became of its write.
        WriteLeftUnknown = "write-left-unknown",
        /// The log on disk was replaced by the state.
        SnapshotTaken = "snapshot-taken",
    }
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// All nodes, in ascending order.
    pub nodes: Vec<NodeId>,
    /// How long a node is silent before the observer takes it out.
    pub failover_ms: u64,
    /// How often nodes report.
    pub heartbeat_ms: u64,
    /// How many entries are done between snapshots.
    pub snapshot_every: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

const MS: u64 = 1_000_000;

impl Config {
    fn failover_ns(&self) -> u64 {
        self.failover_ms * MS
    }
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// It is time for a report and for signs of life.
    Tick,
}

/// A node.
#[derive(Clone, Debug)]
pub struct Chain {
    me: NodeId,
    config: Config,
    /// The latest in which it has acted.
    epoch: u64,
    /// The view that it obeys; nothing until it has heard of one.
    view: Option<View>,
    data: Data,
    /// Up to here the whole chain has it.
    committed: u64,
    /// Up to here the node before this one has said in this view that it has the same; nothing if
    /// it has not spoken yet. What stands behind it may have to go.
    agreed: Option<u64>,
    /// What is known of the node behind this one.
    below: Below,
    /// Whom the tail helps to come back.
    newcomer: Option<Rejoining>,
    /// Whom the head owes an answer, by the index of the write.
    writes: VecMap<u64, RequestId>,
    reads: Reads,
    /// When the latest report was sent that the observer has answered.
    reported_ns: Option<u64>,
    /// If this node decides.
    observer: Option<Observer>,
    is_fresh: bool,
}

type Surroundings<'a> = Step<'a, Chain>;

impl Protocol for Chain {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let data = Data::new(config.snapshot_every);
        let Recovered { epoch, data, observer, is_fresh } =
            Recovered::new(me, &config.nodes, config.failover_ns(), data, records);
        Self {
            me,
            config,
            epoch,
            view: None,
            committed: data.done().index,
            data,
            agreed: None,
            below: Below::default(),
            newcomer: None,
            writes: VecMap::new(),
            reads: Reads::default(),
            reported_ns: None,
            observer,
            is_fresh,
        }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        match input {
            Input::Start => self.start(&mut step),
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

impl Serves for Chain {
    fn describe(&self) -> String {
        let place = match self.place() {
            _ if !observer::copies(&self.config.nodes).contains(&self.me) => "observer".to_owned(),
            Some(0) => "head".to_owned(),
            Some(place) if self.is_tail() => format!("tail, number {}", place + 1),
            Some(place) => format!("number {}", place + 1),
            None => "outside the chain".to_owned(),
        };
        let (last, done) = (self.data.history().last(), self.data.done().index);
        format!("{place}, epoch {}, log {}@{}, done {done}", self.epoch, last.index, last.epoch)
    }
}

impl Chain {
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    /// The nodes of the chain, from head to tail.
    fn members(&self) -> &[NodeId] {
        self.view.as_ref().map_or(&[], |view| &view.members)
    }

    /// Where this node stands in the chain, if it does.
    fn place(&self) -> Option<usize> {
        self.members().iter().position(|node| *node == self.me)
    }

    fn is_head(&self) -> bool {
        self.members().first() == Some(&self.me)
    }

    fn is_tail(&self) -> bool {
        self.members().last() == Some(&self.me)
    }

    fn start(&mut self, step: &mut Surroundings<'_>) {
        if let Some(observer) = &mut self.observer {
            observer.begin(step.now_ns);
        }
        if self.is_fresh {
            // Whoever finds a record knows that the node had a life before.
            step.save(Record::Epoch(self.epoch));
            self.obey(step, View::first(&self.config.nodes));
        }
        self.on_tick(step);
    }

    fn on_tick(&mut self, step: &mut Surroundings<'_>) {
        step.set_timer(Timer::Tick, self.config.heartbeat_ms * MS);
        self.report(step);
        self.speak_down(step);
        self.help_newcomer(step);
        self.ask_tail_again(step);
        self.supervise(step);
    }

    fn on_message(&mut self, step: &mut Surroundings<'_>, from: NodeId, message: Message) {
        match message {
            Message::Watch(word) => self.hear(step, from, word),
            Message::Forward { epoch, after, entries, committed } => {
                if self.follows(from, epoch) {
                    self.on_forward(step, from, after, (entries, committed));
                }
            }
            Message::Copy { epoch, snapshot } => {
                if self.follows(from, epoch) {
                    self.on_copy(step, from, snapshot);
                }
            }
            // Whoever speaks in another view is not heard: one of the two will hear of it.
            Message::Stored { epoch, index, committed } if epoch == self.epoch => {
                self.on_stored(step, from, index, committed);
            }
            Message::Missing { epoch, known } if epoch == self.epoch => {
                self.on_missing(step, from, &known);
            }
            Message::Ask { epoch, round } if epoch == self.epoch => self.on_ask(step, from, round),
            Message::Newest { epoch, round, index } if epoch == self.epoch => {
                self.on_newest(step, round, index);
            }
            Message::Stored { .. }
            | Message::Missing { .. }
            | Message::Ask { .. }
            | Message::Newest { .. } => {}
        }
    }

    fn on_request(&mut self, step: &mut Surroundings<'_>, id: RequestId, request: Request) {
        let Request::Kv(asked) = &request else {
            step.reply(id, Reply::Refused("this system serves registers".into()));
            return;
        };
        let head = self.members().first().copied();
        if request.only_looks() && self.place().is_some() {
            self.read(step, id, *asked);
        } else if self.is_head() {
            self.write(step, id, request);
        } else {
            step.reply(id, Reply::not_leader(head));
        }
    }
}
