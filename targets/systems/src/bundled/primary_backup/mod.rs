//! Primary and backup: one node does what clients ask, and sends it to the others.
//!
//! ```text
//!   client --write--> primary --entries--> backup, backup, backup
//!                        |  <---stored--------'
//!                        '--> answered when       async       nobody else
//!                                                 semi-sync   one backup      has it on disk
//!                                                 sync        every backup in sync
//!
//!   every node --report--> observer     the primary is silent: another one takes its place
//! ```
//!
//! What is known as master and replica, leader and follower, or log shipping: MySQL, PostgreSQL,
//! Redis, and with backups *in sync* Kafka and PacificA (Lin et al., 2008).
//!
//! WHAT EACH MODE KEEPS. With `sync` a failover loses nothing: only a backup in sync can take over,
//! and it has every write that was acknowledged. The other two lose what the next primary did not
//! have. What still holds then is a session's own view: it sees what it wrote, and never less than
//! it saw before.
//!
//! SESSIONS. A client remembers the newest place of the history that it has seen, and every request
//! names it ([`Position`]). A node that is not there yet sends the client to the primary. If the
//! history went on without that place, nobody can ever serve the session again, and its client is
//! told so: the next one begins from nothing.
//!
//! THE OBSERVER is the last of three or more nodes, and has no copy of the data. In each epoch it
//! names one primary and, with `sync`, the backups that have to confirm ([`View`]). An old primary
//! that was not told needs confirmations from nodes that obey a later epoch by then, and gets none.
//! So the promises of `sync` need no clock, unless reads go by a lease. When the first node is in
//! sync again, the observer hands over to it.
//!
//! THE PARTS. `watching` is the observer, and how its views are obeyed; `primary` writes, waits and
//! reads; `backup` follows.
//!
//! SHORTCUTS: there is one observer, and without it nobody is replaced. A copy of the state is one
//! message. A semi-synchronous primary never falls back to waiting for nobody.

mod backup;
mod catalogue;
mod message;
mod primary;
#[cfg(test)]
mod tests;
mod watching;

pub use crate::parts::observed::Record;
pub use crate::parts::session::{Asked, Told};
pub use catalogue::{FAILOVER, TARGET, draw_patience};
pub use message::Message;

use crate::named::named;
use crate::parts::data::Data;
use crate::parts::history::Position;
use crate::parts::observed::{Observed, Recovered};
use crate::parts::observer::{self, Observer, View};
use crate::parts::session::serves_sessions;
use crate::parts::step::Step;
use primary::Leading;
use serde::{Deserialize, Serialize};
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::service::Service;

named! {
    /// A planted mistake. All but the last are made with `sync`.
    pub enum Bug {
        /// A primary does not wait for a backup that is silent, whether or not it is still in sync.
        AcksDespiteLostReplica = "acks-despite-lost-replica",
        /// A primary that was to hand over goes on if that takes long.
        SwitchUndone = "switch-undone",
        /// A primary relies on its lease for longer than the observer waits.
        StepsDownLate = "steps-down-late",
        /// A primary answers reads without asking whether it still is one.
        ReadsWithoutMajority = "reads-without-majority",
        /// Reads see what no backup has confirmed.
        ReadsTheUnreplicated = "reads-the-unreplicated",
        /// Whoever is there takes over, in sync or not.
        LastFailoverWins = "last-failover-wins",
        /// Replicas answer reads without looking at what the session has seen.
        SessionIgnored = "session-ignored",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A node took the place of another one as the primary.
        BackupPromoted = "backup-promoted",
        /// A primary that did not know it heard that there is a later epoch.
        PrimaryOutdated = "primary-outdated",
        /// A backup had something that the primary has not, and no client had seen.
        TailCut = "tail-cut",
        /// A node had done what the primary has not: its own data were thrown away.
        HistoryReplaced = "history-replaced",
        /// A node was so far behind that it got a copy.
        CopyInstalled = "copy-installed",
        /// A backup that had fallen out of sync was waited for again.
        BackupJoined = "backup-joined",
        /// The primary handed over to the first node.
        HandedOver = "handed-over",
        /// A handover took too long, and the observer called it off.
        SwitchCalledOff = "switch-called-off",
        /// A node had not yet done what a session had seen.
        SessionAhead = "session-ahead",
        /// What a session had seen was lost.
        SessionLost = "session-lost",
        /// A client was not told what became of its write.
        WriteLeftUnknown = "write-left-unknown",
        /// A read went by a lease.
        LeaseRead = "lease-read",
        /// The log on disk was replaced by the state.
        SnapshotTaken = "snapshot-taken",
    }
}

/// For whom a write waits before it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Replication {
    /// For nobody.
    Async,
    /// For one backup.
    SemiSync,
    /// For every backup in sync.
    Sync,
}

/// Who answers reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reads {
    /// Every node that has done what the session has seen.
    Replicas,
    /// The primary, when the backups in sync have confirmed that it still is one.
    Primary,
    /// The primary, as long as the observer has heard it lately.
    Lease,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// All nodes, in ascending order.
    pub nodes: Vec<NodeId>,
    /// For whom writes wait.
    pub replication: Replication,
    /// Who answers reads.
    pub reads: Reads,
    /// How long a node is silent before the observer goes on without it.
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

/// What a node is.
#[derive(Clone, Debug)]
enum Role {
    /// It has to hear of a view before it does anything.
    Idle,
    /// It follows whoever comes first, or has no data at all.
    Backup(NodeId),
    /// It comes first.
    Primary(Box<Leading>),
}

/// A node.
#[derive(Clone, Debug)]
pub struct PrimaryBackup {
    me: NodeId,
    config: Config,
    /// Nobody of an earlier one is obeyed.
    epoch: u64,
    role: Role,
    /// What is done of it, clients may see.
    data: Data,
    /// If this node decides.
    observer: Option<Observer>,
    /// In which epoch the observer asked the primary to hand over, and when.
    switching: Option<(u64, u64)>,
    is_fresh: bool,
    /// The epoch in which it was found to have applied entries that the primary does not have.
    diverged_in: Option<u64>,
}

type Surroundings<'a> = Step<'a, PrimaryBackup>;

impl Protocol for PrimaryBackup {
    type Message = Message;
    type Record = Record;
    type Request = Asked;
    type Response = Told;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let data = Data::new(config.snapshot_every);
        let Recovered { epoch, data, observer, is_fresh } =
            Recovered::new(me, &config.nodes, config.failover_ns(), data, records);
        let (switching, diverged_in) = (None, None);
        Self {
            me,
            config,
            epoch,
            role: Role::Idle,
            data,
            observer,
            switching,
            is_fresh,
            diverged_in,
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

impl Service for PrimaryBackup {
    serves_sessions!();

    fn describe(&self) -> String {
        let role = match &self.role {
            Role::Idle => "idle".to_owned(),
            Role::Backup(_) if !self.has_data() => "observer".to_owned(),
            Role::Backup(primary) => format!("backup of {primary}"),
            Role::Primary(_) => "primary".to_owned(),
        };
        let (last, done) = (self.data.history().last(), self.data.done().index);
        format!("{role}, epoch {}, log {}@{}, done {done}", self.epoch, last.index, last.epoch)
    }
}

/// How a node's history stands to what a session has seen.
enum Standing {
    /// It is in there.
    Known,
    /// It is yet to come.
    Behind,
    /// The history went on without it.
    Lost,
}

impl PrimaryBackup {
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    fn has_data(&self) -> bool {
        observer::copies(&self.config.nodes).contains(&self.me)
    }

    /// Everybody else who has the data.
    fn others(&self) -> Vec<NodeId> {
        let copies = observer::copies(&self.config.nodes).iter().copied();
        copies.filter(|node| *node != self.me).collect()
    }

    fn start(&mut self, step: &mut Surroundings<'_>) {
        if let Some(observer) = &mut self.observer {
            observer.begin(step.now_ns);
        }
        if self.is_fresh {
            // Whoever finds a record knows that the node had a life before.
            step.save(Record::Epoch(self.epoch));
            self.obey(step, &View::first(&self.config.nodes));
        }
        self.on_tick(step);
    }

    fn on_tick(&mut self, step: &mut Surroundings<'_>) {
        step.set_timer(Timer::Tick, self.config.heartbeat_ms * MS);
        self.report(step);
        self.lead_on(step);
        self.supervise(step);
    }

    fn on_message(&mut self, step: &mut Surroundings<'_>, from: NodeId, message: Message) {
        match message {
            Message::Watch(word) => self.hear(step, from, word),
            Message::HandOver { epoch } => self.on_hand_over(step, epoch),
            Message::HandedOver { epoch } => self.on_handed_over(step, epoch),
            Message::Entries { epoch, round, after, entries, committed } => {
                if self.follows(step, from, epoch) {
                    self.on_entries(step, (from, round), after, (entries, committed));
                }
            }
            Message::Copy { epoch, round, snapshot } => {
                if self.follows(step, from, epoch) {
                    self.on_copy(step, (from, round), snapshot);
                }
            }
            Message::Stored { epoch, round, index } if epoch == self.epoch => {
                self.on_stored(step, from, round, index);
            }
            Message::Missing { epoch, round, known } if epoch == self.epoch => {
                self.on_missing(step, from, round, &known);
            }
            Message::Stored { .. } | Message::Missing { .. } => {}
            Message::Outdated { epoch } => self.on_outdated(step, epoch),
        }
    }

    fn on_request(&mut self, step: &mut Surroundings<'_>, id: RequestId, asked: Asked) {
        let Asked { seen, request } = asked;
        let ignored = self.has(Bug::SessionIgnored) && request.only_looks();
        let seen = if ignored { Position::default() } else { seen };
        if !matches!(request, Request::Kv(_)) {
            let refused = Reply::Refused("this system serves registers".into());
            step.reply(id, Told::Reply(seen, refused));
            return;
        }
        let reads_here = request.only_looks() && self.config.reads == Reads::Replicas;
        let told = match (&self.role, self.standing(seen)) {
            (Role::Primary(_), Standing::Lost) => {
                step.reached(Place::SessionLost);
                Told::SessionLost
            }
            (Role::Primary(_), Standing::Behind) => {
                Told::Reply(seen, Reply::Refused("behind the session".into()))
            }
            (Role::Primary(_) | Role::Backup(_), Standing::Known)
                if reads_here && self.has_data() && seen.index <= self.data.done().index =>
            {
                self.look(&request)
            }
            (Role::Primary(_), Standing::Known) => {
                self.take(step, id, seen, request);
                return;
            }
            (Role::Backup(primary), _) => {
                if reads_here && self.has_data() {
                    step.reached(Place::SessionAhead);
                }
                Told::Reply(seen, Reply::Elsewhere(*primary))
            }
            (Role::Idle, _) => Told::Reply(seen, Reply::not_leader(None)),
        };
        step.reply(id, told);
    }

    /// The answer to a read as things are here.
    fn look(&self, request: &Request) -> Told {
        Told::Reply(self.data.done(), self.data.look(request))
    }

    /// What a primary makes of a session. Nobody has more of the earlier epochs than it has, so
    /// what is missing of them is lost.
    fn standing(&self, seen: Position) -> Standing {
        match self.data.history().holds(seen) {
            true => Standing::Known,
            false if seen.epoch < self.epoch => Standing::Lost,
            false => Standing::Behind,
        }
    }
}
