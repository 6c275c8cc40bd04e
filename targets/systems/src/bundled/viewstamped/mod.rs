//! Viewstamped Replication: a replicated log whose nodes take turns as primary.
//!
//! After Barbara Liskov and James Cowling, *Viewstamped Replication Revisited* (2012), and Brian
//! Oki and Barbara Liskov, *Viewstamped Replication* (PODC 1988).
//!
//! ```text
//!              view 1                      view 2                     view 4
//!   n1   . . . . . . . . . .    . . . . . . . . . . . . .    . . . . . . . . . . .
//!   n2   primary --entries-->   dead                         is sent what it lacks
//!   n3   . . . . . . . . . .    primary: the longest log     dead
//!   n4   . . . . . . . . . .    . . . . . . . . . . . . .    . . . . . . . . . . .
//!   n5   . . . . . . . . . .    . . . . . . . . . . . . .    primary: view 3 never began
//! ```
//!
//! It claims a linearizable `kv`, and all else that one copy of the data can serve. A request is
//! committed when a majority has it on disk. Then the primary does it and answers; reads go through
//! the log, too.
//!
//! VIEWS. The number of a view says who is its primary. Whoever misses the primary asks for the
//! next view. When a majority asks, they obey the old primary no more, and tell the next one where
//! their logs end. It takes over the log that ends latest, and begins the view with an entry of its
//! own. An entry's viewstamp is its view and its place. The latest of a majority's last viewstamps
//! belongs to a log with everything that was committed: the paper compares the last view that a
//! node worked in, and here the last entry tells it.
//!
//! DISKS. The paper keeps nothing on disk, and loses everything if a majority crashes. Here view
//! and log are durable, and whoever restarts goes on where it was. The paper's recovery is for
//! nodes that have lost their disks.
//!
//! THE PARTS. `replication` is the work of a view, `change` how the next one begins, `recovery`
//! how a node comes back without its disk.
//!
//! SHORTCUTS: the members never change. Clients never repeat a request, so there is no table of
//! their latest ones; the primary remembers only which reads are under way, and lets equal ones
//! share a place in the log. When a cluster is started for the first time, all nodes have to be
//! there.

mod catalogue;
mod change;
mod message;
mod recovery;
mod replication;
#[cfg(test)]
mod tests;

pub use catalogue::TARGET;
pub use message::{Body, Message, Record, State};

use crate::named::named;
use crate::parts::data::Data;
use crate::parts::lives::Lives;
use crate::parts::quorum;
use crate::parts::step::Step;
use change::Votes;
use recovery::Standing;
use replication::{Leadership, Read};
use serde::{Deserialize, Serialize};
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol};
use targets_core::service::Serves;
use targets_core::vec_map::VecMap;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// Whoever hears of a later view cuts its log before it asks for the rest.
        CutsBeforeItAsks = "cuts-before-it-asks",
        /// A node that has lost its disk takes part in view changes before it has recovered.
        RecoveringVotes = "recovering-votes",
        /// A node works in a view whose number comes to its disk with the next snapshot only.
        WorksBeforeTheViewIsSaved = "works-before-the-view-is-saved",
        /// What a primary has put into its log counts as asked, whatever becomes of it.
        AnsweredBeforeCommitted = "answered-before-committed",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A majority missed the primary, and another view began.
        ViewBegun = "view-begun",
        /// The next primary was missed, too, before its view began.
        ViewSkipped = "view-skipped",
        /// The next primary took over entries that only others had.
        LogTakenOver = "log-taken-over",
        /// A primary was restarted, and goes on in its view.
        PrimaryResumed = "primary-resumed",
        /// A primary has not heard a majority for too long.
        MajorityWasSilent = "majority-was-silent",
        /// A node had something that is not in the log of the view.
        LogCut = "log-cut",
        /// A node lacked something and asked for it.
        StateAsked = "state-asked",
        /// A node lacked so much that it got a snapshot.
        SnapshotInstalled = "snapshot-installed",
        /// The log on disk was replaced by the state.
        SnapshotTaken = "snapshot-taken",
        /// Two equal reads shared a place in the log.
        ReadShared = "read-shared",
        /// A client was not told what became of its request.
        RequestLeftUnknown = "request-left-unknown",
        /// A node had lost its disk, and has everything again.
        Recovered = "recovered",
        /// A message was late: its sender has lost its disk since, and returned.
        MessageOfFormerLife = "message-of-former-life",
    }
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// All nodes, in ascending order.
    pub nodes: Vec<NodeId>,
    /// How long a primary is silent before another view is asked for.
    pub election_timeout_ms: u64,
    /// How often it gives a sign of life.
    pub heartbeat_ms: u64,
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
    /// It follows the primary, or waits for one.
    Backup,
    /// It is the primary of a view that has not begun.
    Starting(Votes),
    Primary(Leadership),
}

/// A node.
#[derive(Clone, Debug)]
pub struct Viewstamped {
    me: NodeId,
    config: Config,
    /// It obeys nobody of an earlier one. View 0 has no primary.
    view: u64,
    role: Role,
    data: Data,
    lives: Lives,
    standing: Standing,
    /// The view that it asks for, until it hears a primary.
    wanted: Option<u64>,
    /// Which views others have asked for since.
    asked: VecMap<NodeId, u64>,
    /// Until then the primary may be silent.
    deadline_ns: u64,
    /// Whether it has asked for what it misses since the last tick.
    is_fetching: bool,
    /// Reads that have a place in the log.
    reads: Vec<Read>,
}

type Surroundings<'a> = Step<'a, Viewstamped>;

impl Protocol for Viewstamped {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let (data, standing) = (Data::new(config.snapshot_every), Standing::of(&records));
        let mut node = Self {
            me,
            config,
            view: 0,
            role: Role::Backup,
            data,
            lives: Lives::default(),
            standing,
            wanted: None,
            asked: VecMap::new(),
            deadline_ns: 0,
            is_fetching: false,
            reads: Vec::new(),
        };
        for record in records {
            match record {
                Record::View(view) => node.view = view,
                Record::Data(saved) => node.data.replay(saved),
                Record::Lives(lives) => node.lives = lives,
                Record::Behind(_) => {}
            }
        }
        node.ignore_later_views();
        node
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

impl Serves for Viewstamped {
    fn describe(&self) -> String {
        let role = match (&self.standing, &self.role) {
            (Standing::Newcomer(_) | Standing::Returning(_), _) => "without a disk",
            (Standing::Behind, _) => "recovering",
            (Standing::Member, Role::Primary(_)) => "primary",
            (Standing::Member, Role::Starting(_)) => "next primary",
            (Standing::Member, Role::Backup) => "backup",
        };
        let (last, done) = (self.data.history().last(), self.data.done().index);
        format!("{role}, view {}, log {}@{}, done {done}", self.view, last.index, last.epoch)
    }
}

impl Viewstamped {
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

    fn send(&self, step: &mut Surroundings<'_>, to: NodeId, body: Body) {
        step.send(to, Message { view: self.view, lives: self.lives.clone(), body });
    }

    fn start(&mut self, step: &mut Surroundings<'_>) {
        if let Standing::Newcomer(newcomer) = &mut self.standing {
            newcomer.nonce = step.entropy;
            self.advance_newcomer(step);
        } else {
            self.go_on(step);
        }
        self.on_tick(step);
    }

    fn on_tick(&mut self, step: &mut Surroundings<'_>) {
        step.set_timer(Timer::Tick, self.config.heartbeat_ms * MS);
        self.is_fetching = false;
        self.ask_for_the_past(step);
        match self.role {
            Role::Primary(_) => self.give_sign_of_life(step),
            Role::Starting(_) | Role::Backup if self.may_vote() => self.watch_primary(step),
            Role::Starting(_) | Role::Backup => {}
        }
    }

    fn on_message(&mut self, step: &mut Surroundings<'_>, from: NodeId, message: Message) {
        let Message { view, lives, body } = message;
        if !self.hear_lives(step, from, &lives) {
            return;
        }
        if let Some(body) = self.on_word_of_the_past(step, from, view, body)
            && self.has_records()
        {
            if view > self.view {
                self.follow(step, from, view, &body);
            }
            let knows_this_life = lives.of(self.me) == self.lives.of(self.me);
            self.on_word_of_a_view(step, from, (view, body), knows_this_life);
        }
    }

    fn on_word_of_a_view(
        &mut self,
        step: &mut Surroundings<'_>,
        from: NodeId,
        (view, body): (u64, Body),
        knows_this_life: bool,
    ) {
        match body {
            Body::StartViewChange { wanted } => self.on_start_view_change(step, from, wanted),
            _ if view != self.view => {}
            Body::DoViewChange { last } => self.on_do_view_change(step, from, last),
            Body::Prepare { after, entries, committed } => {
                self.on_prepare(step, after, (entries, committed), knows_this_life);
            }
            Body::PrepareOk { index } => self.on_prepare_ok(step, from, index),
            Body::GetState { known } => self.on_get_state(step, from, &known),
            Body::NewState(state) => self.on_new_state(step, from, state),
            Body::Hello { .. }
            | Body::HelloReply { .. }
            | Body::Recovery { .. }
            | Body::RecoveryResponse { .. } => {}
        }
    }

    fn write_checkpoint(&mut self, step: &mut Surroundings<'_>) {
        let is_behind = matches!(self.standing, Standing::Behind);
        let mut records = vec![
            Record::View(self.view),
            Record::Lives(self.lives.clone()),
            Record::Behind(is_behind),
        ];
        records.extend(self.data.saved().into_iter().map(Record::Data));
        step.checkpoint(records);
    }
}
