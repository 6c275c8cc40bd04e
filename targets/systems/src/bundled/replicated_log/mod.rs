//! A replicated log: partitions with a leader each, producers that send again, and consumers that
//! poll any copy.
//!
//! After Apache Kafka: replicas in sync (KIP-101 and KIP-279 on how they agree), idempotent
//! producers (KIP-98) and consumers that fetch from followers (KIP-392).
//!
//! ```text
//!   client --append--> its node: a producer --batch 5--> leader of the partition <--fetch-- follower
//!          <--offset--                      <--offsets--  when all in sync have it
//!
//!   client --poll----> any node with a copy                     what is committed there
//!   every node --report--> controller                           a node is silent: others lead
//! ```
//!
//! It claims linearizable logs and queues. A key is a log of its own, and lies in one of the
//! partitions. Every copy does the committed batches in their order, so all agree on offsets.
//!
//! NOTHING ACKNOWLEDGED IS LOST: a batch is committed when every replica in sync has it on disk,
//! and only such a replica can lead next. The controller, the last of three or more nodes, says in
//! each epoch who is in sync and who leads ([`View`]). A leader that was not told of its end gets
//! no fetches any more, and commits nothing.
//!
//! EXACTLY ONCE: a producer sends a batch again, to the next leader if need be, under the same
//! number. Whoever has that number in the log does not append it again.
//!
//! TRANSACTIONS (the interface `topic`) send to several partitions. The first partition is their
//! coordinator: one entry in its log decides, and markers then tell the others. Consumers see
//! nothing from the first record on that has no marker yet.
//!
//! THE CONSUMER GROUP: the nodes that clients poll through share the partitions among them. The
//! entry that commits a transaction also commits the offsets that it has consumed, unless the group
//! has changed meanwhile (KIP-447). So each record is consumed exactly once.
//!
//! THE PARTS. `log` is what is stored; `partition` leads or follows; `producer` brings commands to
//! leaders; `watching` is the controller. `state` is what the commands come to, with its `records`
//! and the `coordinator`. `transactions` speaks for clients, and `completion` ends what they began.
//!
//! SHORTCUTS: the log is kept whole, and a node reads it from its beginning when it starts. There
//! is one controller; while it is away, nobody is replaced. A queue is a log whose reader's place
//! is kept in it. There is one topic with one group, and its polls take a place in the log.

mod catalogue;
mod command;
mod completion;
mod coordinator;
mod log;
mod message;
mod partition;
mod producer;
mod records;
mod state;
#[cfg(test)]
mod tests;
mod transactions;
mod watching;

pub use catalogue::TARGET;
pub use command::{Applied, Command, Number, Positions, TxnId};
pub use log::{Batch, Stamp};
pub use message::{Message, Record};

use crate::named::named;
use crate::parts::observer::{self, Observer, View};
use crate::parts::step::Step;
use command::{COORDINATOR, partition_of};
use completion::Completion;
use partition::Partition;
use producer::{Asker, Producers};
use serde::{Deserialize, Serialize};
use state::State;
use targets_core::interfaces::log::LogRequest;
use targets_core::interfaces::queue::QueueRequest;
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::service::Serves;
use transactions::Transactions;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// A follower cuts its log to what it knows to be committed before it asks the leader.
        CutsAtTheWatermark = "cuts-at-the-watermark",
        /// A leader tells followers where an epoch ended that it never saw.
        TwoQuickElections = "two-quick-elections",
        /// A producer numbers its batches anew when another node leads.
        SequenceForgotten = "sequence-forgotten",
        /// A batch that comes again is answered with offset zero.
        OffsetZero = "offset-zero",
        /// A marker ends whichever transaction its producer has open.
        LateCommit = "late-commit",
        /// A record is taken behind the marker of its transaction.
        HangingTransaction = "hanging-transaction",
        /// Consumers are given records of transactions that are still open.
        ReadsPastStable = "reads-past-stable",
        /// Offsets are committed whatever the generation of the group.
        ZombieCommits = "zombie-commits",
        /// The group goes on behind what an aborted transaction has polled.
        AbortKeepsPosition = "abort-keeps-position",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// Another node led a partition.
        LeaderReplaced = "leader-replaced",
        /// A follower had what its leader has not.
        LogsDiverged = "logs-diverged",
        /// A replica that had fallen out of sync was in sync again.
        ReplicaJoined = "replica-joined",
        /// A batch came to a leader that had it already.
        BatchSentAgain = "batch-sent-again",
        /// A batch was under way when another node began to lead.
        LeaderChangedUnderWay = "leader-changed-under-way",
        /// A consumer was answered by a follower.
        PolledFromFollower = "polled-from-follower",
        /// A transaction was open for too long.
        TransactionTimedOut = "transaction-timed-out",
        /// A record came behind the marker of its transaction.
        SentBehindMarker = "sent-behind-marker",
        /// A read waited for an open transaction.
        ReadWaited = "read-waited",
        /// A member of the group did not poll for too long.
        MemberExpelled = "member-expelled",
        /// The group changed between a transaction's poll and its commit.
        ZombieFenced = "zombie-fenced",
    }
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// All nodes, in ascending order.
    pub nodes: Vec<NodeId>,
    /// How many partitions there are.
    pub partitions: Number,
    /// How long a node is silent before the controller goes on without it.
    pub failover_ms: u64,
    /// How often nodes report.
    pub heartbeat_ms: u64,
    /// How long a transaction may be open, and a member of the group may go without a poll.
    pub timeout_ms: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

const MS: u64 = 1_000_000;

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// It is time for a report, and to say again what may be lost.
    Tick,
}

/// A node.
#[derive(Clone, Debug)]
pub struct ReplicatedLog {
    me: NodeId,
    config: Config,
    partitions: Vec<Partition>,
    /// One for each partition, from the node's beginning on.
    producers: Producers,
    transactions: Transactions,
    completion: Completion,
    /// One for each partition, if this node is the controller.
    observers: Vec<Observer>,
    is_fresh: bool,
}

/// One step of a node, which may also send messages to itself.
pub(super) struct Round<'a, 'b> {
    step: &'a mut Step<'b, ReplicatedLog>,
    me: NodeId,
    controller: NodeId,
    bug: Option<Bug>,
}

impl Round<'_, '_> {
    fn send(&mut self, to: NodeId, message: Message) {
        if to == self.me {
            self.step.send_to_self(message);
        } else {
            self.step.send(to, message);
        }
    }

    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn reached(&mut self, place: Place) {
        self.step.reached(place);
    }
}

impl Protocol for ReplicatedLog {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let is_fresh = records.is_empty();
        let has_data = observer::copies(&config.nodes).contains(&me);
        let numbers = 0..config.partitions;
        let state = || State::new(config.partitions, config.bug);
        let mut partitions: Vec<_> =
            numbers.clone().map(|number| Partition::new(number, has_data, state())).collect();
        let mut views: Vec<View> =
            numbers.map(|number| watching::first_view(&config.nodes, number)).collect();
        for record in records {
            match record {
                Record::Epoch(number, epoch) => {
                    partitions[usize::from(number)].replay_epoch(epoch);
                }
                Record::View(number, view) => views[usize::from(number)] = view,
                Record::Batch(number, index, batch) => {
                    partitions[usize::from(number)].replay_batch(index, batch);
                }
            }
        }
        let patience_ns = config.failover_ms * MS;
        let observe = |view| Observer::new(view, &config.nodes, patience_ns);
        let is_controller = observer::seat(&config.nodes) == me;
        let observers = views.into_iter().filter(|_| is_controller).map(observe).collect();
        Self {
            me,
            config,
            partitions,
            producers: Producers::default(),
            transactions: Transactions::default(),
            completion: Completion::default(),
            observers,
            is_fresh,
        }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        let controller = observer::seat(&self.config.nodes);
        let (me, bug) = (self.me, self.config.bug);
        let mut round = Round { step: &mut step, me, controller, bug };
        match input {
            Input::Start => self.start(&mut round),
            Input::Message { from, message } => self.on_message(&mut round, from, message),
            Input::Request { id, request } => self.on_request(&mut round, id, request),
            Input::Timer(Timer::Tick) => self.on_tick(&mut round),
        }
        self.produce(&mut round);
        while let Some(message) = round.step.next_to_self() {
            self.on_message(&mut round, me, message);
            self.produce(&mut round);
        }
        step.flush();
    }
}

impl Serves for ReplicatedLog {
    fn describe(&self) -> String {
        let partitions = self.partitions.iter().map(|partition| partition.describe(self.me));
        partitions.collect::<Vec<_>>().join("; ")
    }
}

impl ReplicatedLog {
    fn start(&mut self, round: &mut Round<'_, '_>) {
        let (now_ns, id) = (round.step.now_ns, round.step.entropy);
        self.observers.iter_mut().for_each(|observer| observer.begin(now_ns));
        self.producers = Producers::new(self.config.partitions, id);
        self.transactions = Transactions::new(id);
        if self.is_fresh {
            for (partition, number) in self.partitions.iter_mut().zip(0..) {
                // Whoever finds a record knows that the node had a life before.
                round.step.save(Record::Epoch(number, 1));
                partition.obey(round, watching::first_view(&self.config.nodes, number));
            }
        }
        self.on_tick(round);
    }

    fn on_tick(&mut self, round: &mut Round<'_, '_>) {
        round.step.set_timer(Timer::Tick, self.config.heartbeat_ms * MS);
        let reports = self.partitions.iter().map(Partition::report).collect();
        round.send(round.controller, Message::Reports(reports));
        for (partition, number) in self.partitions.iter_mut().zip(0..) {
            partition.go_on(round);
            self.producers.send(round, number, partition.leader());
        }
        self.supervise(round);
        self.transactions.on_tick(&mut self.producers);
        if let Some(coordinator) = self.partitions[usize::from(COORDINATOR)].coordinator(self.me) {
            let timeout_ns = self.config.timeout_ms * MS;
            self.completion.sweep(round, coordinator, &mut self.producers, timeout_ns);
        }
    }

    fn on_request(&mut self, round: &mut Round<'_, '_>, id: RequestId, request: Request) {
        let reply = match request {
            Request::Log(LogRequest::Poll { key, .. }) => {
                let number = partition_of(key, self.config.partitions);
                let partition = &self.partitions[usize::from(number)];
                let reply = partition.poll(round, &request);
                reply.unwrap_or_else(|| Reply::not_leader(partition.leader()))
            }
            _ if self.producers.is_full() => Reply::Refused("too many requests wait".into()),
            Request::Log(LogRequest::Append { key, .. })
            | Request::Queue(QueueRequest::Enqueue { key, .. } | QueueRequest::Dequeue { key }) => {
                let number = partition_of(key, self.config.partitions);
                return self.producers.submit(number, Asker::Client(id), Command::Client(request));
            }
            Request::Topic(request) => {
                return self.transactions.on_request(round, &mut self.producers, id, request);
            }
            _ => Reply::Refused("this system serves logs, queues and topics".into()),
        };
        round.step.reply(id, reply);
    }

    /// Gives what came of a command to whoever waits for it.
    fn on_applied(&mut self, round: &mut Round<'_, '_>, asker: Asker, applied: Applied) {
        let Self { producers, transactions, completion, .. } = self;
        match (asker, applied) {
            (Asker::Client(id), Applied::Client(reply)) => round.step.reply(id, reply),
            (Asker::Reader(id, key), applied) => transactions.on_read(round, (id, key), applied),
            (Asker::Transaction { slot, part }, applied) => {
                transactions.on_applied(round, producers, (slot, part), applied);
            }
            (Asker::Completion(txn), _) => completion.on_applied(producers, txn),
            (Asker::Client(_) | Asker::Nobody, _) => {}
        }
    }

    /// Sends the commands that an input has given rise to.
    fn produce(&mut self, round: &mut Round<'_, '_>) {
        let coordinator = self.partitions[usize::from(COORDINATOR)].coordinator(self.me);
        if let Some(coordinator) = coordinator {
            self.completion.send_markers(coordinator, &mut self.producers);
        }
        for (partition, number) in self.partitions.iter().zip(0..) {
            self.producers.begin_batch(round, number, partition.leader());
        }
    }

    fn on_message(&mut self, round: &mut Round<'_, '_>, from: NodeId, message: Message) {
        match message {
            Message::Reports(reports) => self.on_reports(round, from, &reports),
            Message::Join { partition, epoch, node } => {
                self.on_join(round, usize::from(partition), epoch, node);
            }
            Message::News(news) => {
                for (number, news) in news {
                    let at = usize::from(number);
                    let leader = self.partitions[at].leader();
                    self.partitions[at].on_news(round, news);
                    let next = self.partitions[at].leader();
                    if next != leader {
                        self.producers.send(round, number, next);
                    }
                }
            }
            Message::Fetch { partition, epoch, last, committed } => {
                let partition = &mut self.partitions[usize::from(partition)];
                partition.on_fetch(round, from, (epoch, last, committed));
            }
            Message::Fetched { partition, epoch, after, batches, committed } => {
                let partition = &mut self.partitions[usize::from(partition)];
                partition.on_fetched(round, from, (epoch, after), (batches, committed));
            }
            Message::Diverged { partition, epoch, last, to } => {
                let partition = &mut self.partitions[usize::from(partition)];
                partition.on_diverged(round, from, (epoch, last, to));
            }
            Message::Produce { partition, stamp, commands } => {
                let partition = &mut self.partitions[usize::from(partition)];
                partition.on_produce(round, from, stamp, commands);
            }
            Message::Produced { partition, stamp, replies } => {
                let askers = self.producers.on_produced(partition, stamp);
                for (asker, applied) in askers.into_iter().zip(replies) {
                    self.on_applied(round, asker, applied);
                }
            }
        }
    }
}
