//! The lock that people build on a key with an expiry: `SET lock token NX PX milliseconds`.
//!
//! After the pattern of the Redis documentation ("Distributed Locks with Redis"), in both forms:
//!
//! ```text
//!   replicated   client --> primary ~~copies, nobody waits~~> replicas, one of which replaces it
//!   redlock      client --> n1 ... n5, which know nothing of one another; a majority counts
//! ```
//!
//! It claims mutual exclusion. **The replicated form does not keep it**: a lock that was not copied
//! when its primary died, or was cut off, is given to somebody else. Redlock keeps it as long as
//! clocks neither jump nor run at rates more than a quarter off, and servers remember their keys;
//! nobody promises either (Martin Kleppmann, *How to do distributed locking*, 2016). Nothing here
//! guards what a lock is for: whoever works longer than its time writes all the same.
//!
//! THE PARTS. `server` has the keys, `calls` is the client library, `failover` says who is the
//! primary, and `message` is what they say to one another.
//!
//! TIME is the node's own clock. Keys live a third longer than holders are told.

mod calls;
mod catalogue;
mod failover;
mod message;
mod server;
#[cfg(test)]
mod tests;

pub use catalogue::TARGET;
pub use message::{Answer, CallId, Command, Keys, SetnxMessage, SetnxRecord};

use crate::named::named;
use calls::{Call, Calls, Standing};
use failover::Failover;
use serde::{Deserialize, Serialize};
use server::{Server, Setting};
use std::collections::BTreeSet;
use targets_core::interfaces::lock::LockRequest;
use targets_core::interfaces::{Reply, Request, Value};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};
use targets_core::service::Serves;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// A release deletes the key whoever holds it.
        ReleasesAnyones = "releases-anyones",
        /// The key is set first, and its expiry afterwards.
        ExpiryInSecondCommand = "expiry-in-second-command",
        /// Whoever sees an expired lock deletes it and takes it.
        AllTakeTheExpired = "all-take-the-expired",
        /// A renewal that got no answer counts as being under way for ever.
        WatchdogDies = "watchdog-dies",
        /// Servers answer before their keys are on disk.
        RestartForgets = "restart-forgets",
        /// The time that acquiring took is not subtracted.
        LateAnswer = "late-answer",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A lock was asked for that somebody holds.
        Held = "held",
        /// A majority of keys was set, but too late.
        AcquiredTooLate = "acquired-too-late",
        /// A library gave up waiting for a majority.
        NoMajority = "no-majority",
        /// A replica was made the primary.
        ReplicaPromoted = "replica-promoted",
        /// A primary heard that another one had taken its place.
        PrimaryReplaced = "primary-replaced",
        /// Somebody renewed a lock that it had lost.
        RenewedTooLate = "renewed-too-late",
    }
}

/// Where the keys are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// On one server with replicas.
    Replicated,
    /// On every server alike.
    Redlock,
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetnxConfig {
    /// All nodes, in ascending order.
    pub nodes: Vec<NodeId>,
    /// Where the keys are.
    pub mode: Mode,
    /// How long a key lives.
    pub expiry_ms: u64,
    /// How long a primary is silent before it is replaced.
    pub failover_ms: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

/// How much of a key's life its holder may rely on. A server whose clock is fast by a quarter makes
/// 80 of the whole.
pub const LEASE_PERCENT: u64 = 75;

/// How long a client library waits for a majority. A key that it set meanwhile is in the way of
/// others.
const PATIENCE_NS: u64 = 200 * MS;

/// How often a node looks what time has done.
const TICK_NS: u64 = 50 * MS;

/// So many records stand on disk before they are replaced by what they come to.
const RECORDS_MAX: u64 = 5_000;

const MS: u64 = 1_000_000;

impl SetnxConfig {
    fn expiry_ns(&self) -> u64 {
        self.expiry_ms * MS
    }

    /// How long a holder is told that it holds the lock.
    fn lease_ns(&self) -> u64 {
        self.expiry_ns() * LEASE_PERCENT / 100
    }

    fn failover_ns(&self) -> u64 {
        self.failover_ms * MS
    }
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SetnxTimer {
    /// Time has gone by.
    Tick,
}

/// A server, with a client library for those who ask it.
#[derive(Clone, Debug)]
pub struct SetnxLock {
    me: NodeId,
    config: SetnxConfig,
    server: Server,
    calls: Calls,
    failover: Failover,
    /// Locks whose renewal is under way. Only [`Bug::WatchdogDies`] asks for it.
    renewing: BTreeSet<i64>,
    /// Records that were written since the last checkpoint.
    written: u64,
}

type Step<'a> = crate::parts::step::Step<'a, SetnxLock>;

impl Protocol for SetnxLock {
    type Message = SetnxMessage;
    type Record = SetnxRecord;
    type Request = Request;
    type Response = Reply;
    type Timer = SetnxTimer;
    type Config = SetnxConfig;

    fn recover(me: NodeId, config: SetnxConfig, records: Vec<SetnxRecord>) -> Self {
        let epochs = records.iter().filter_map(|record| match record {
            SetnxRecord::Epoch(epoch) => Some(*epoch),
            _ => None,
        });
        // The first primary is said by the configuration; a node that was down has to hear of one.
        let first = config.nodes.first().copied().filter(|_| records.is_empty());
        let failover = Failover::new(epochs.max().unwrap_or(1), first);
        let (server, written) = (Server::recover(&records), records.len() as u64);
        let (calls, renewing) = (Calls::default(), BTreeSet::new());
        Self { me, config, server, calls, failover, renewing, written }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        let forgets = self.config.bug == Some(Bug::RestartForgets);
        if forgets {
            step.never_sync(|_| true);
        }
        match input {
            Input::Start => {
                let setting = self.setting(&step);
                self.server.start(setting);
                self.begin_failover(&mut step);
                self.save_epoch(&mut step);
                step.set_timer(SetnxTimer::Tick, TICK_NS);
            }
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request: Request::Lock(request) } => {
                self.on_request(&mut step, id, request);
            }
            Input::Request { id, .. } => {
                step.reply(id, Reply::Refused("this system serves locks".into()));
            }
            Input::Timer(SetnxTimer::Tick) => self.on_tick(&mut step),
        }
        if self.written > RECORDS_MAX {
            let mut records = self.server.records();
            records.push(SetnxRecord::Epoch(self.failover.epoch));
            self.written = records.len() as u64;
            if !forgets {
                step.checkpoint(records);
            }
        }
        step.flush();
    }
}

impl Serves for SetnxLock {
    fn describe(&self) -> String {
        match (self.config.mode, self.failover.primary) {
            (Mode::Redlock, _) => "server".to_owned(),
            (_, Some(primary)) if primary == self.me => {
                format!("primary, epoch {}", self.failover.epoch)
            }
            (_, Some(primary)) => format!("replica of {primary}, epoch {}", self.failover.epoch),
            (_, None) => format!("without a primary, epoch {}", self.failover.epoch),
        }
    }
}

impl SetnxLock {
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    fn others(&self) -> impl Iterator<Item = NodeId> + use<> {
        let me = self.me;
        self.config.nodes.clone().into_iter().filter(move |node| *node != me)
    }

    fn setting(&self, step: &Step<'_>) -> Setting {
        let (expiry_ns, bug) = (self.config.expiry_ns(), self.config.bug);
        Setting { now_ns: step.now_ns, expiry_ns, bug }
    }

    fn save(&mut self, step: &mut Step<'_>, record: SetnxRecord) {
        self.written += 1;
        step.save(record);
    }

    fn save_epoch(&mut self, step: &mut Step<'_>) {
        let epoch = self.failover.epoch;
        self.save(step, SetnxRecord::Epoch(epoch));
    }

    fn on_message(&mut self, step: &mut Step<'_>, from: NodeId, message: SetnxMessage) {
        match message {
            SetnxMessage::Command { call, command } => {
                let answer = self.execute(step, command);
                step.send(from, SetnxMessage::Answer { call, answer });
            }
            SetnxMessage::Answer { call, answer } => self.on_answer(step, call, from, answer),
            SetnxMessage::Copy { .. } => self.on_copy(step, from, message),
            SetnxMessage::Candidate { epoch } => self.on_candidate(step, from, epoch),
            SetnxMessage::Vote { epoch } => self.on_vote(step, from, epoch),
        }
    }

    /// This node's own server does what it is told.
    fn execute(&mut self, step: &mut Step<'_>, command: Command) -> Answer {
        let setting = self.setting(step);
        let (answer, record) = self.server.execute(setting, command);
        if let Some(record) = record {
            self.save(step, record);
        }
        answer
    }

    fn on_request(&mut self, step: &mut Step<'_>, id: RequestId, request: LockRequest) {
        let replicated = self.config.mode == Mode::Replicated;
        if replicated && !self.is_primary() {
            step.reply(id, Reply::not_leader(self.failover.primary));
            return;
        }
        if let LockRequest::Renew { lock, .. } = request
            && !self.renewing.insert(lock)
            && self.has(Bug::WatchdogDies)
        {
            // Somebody seems to see to it already.
            step.reply(id, Reply::Done);
            return;
        }
        let token = match request {
            // As long as every reader of JSON keeps it.
            LockRequest::Acquire { .. } => (step.entropy >> 11) as i64,
            LockRequest::Renew { token, .. }
            | LockRequest::Release { token, .. }
            | LockRequest::Write { token, .. } => token,
            LockRequest::Read { .. } => 0,
        };
        let servers = match request {
            _ if replicated => vec![self.me],
            // What a lock guards lies on one node, which knows nothing of the lock.
            LockRequest::Write { lock, .. } | LockRequest::Read { lock } => {
                let at = lock.unsigned_abs() as usize % self.config.nodes.len();
                vec![self.config.nodes[at]]
            }
            _ => self.config.nodes.clone(),
        };
        let number = step.entropy;
        let call = Call::new((id, request), token, step.now_ns, servers);
        let command = call.command(!self.has(Bug::ExpiryInSecondCommand));
        self.calls.begin(number, call);
        self.tell_all(step, number, command);
        self.look_at(step, number);
    }

    /// Tells every server of a call the same.
    fn tell_all(&mut self, step: &mut Step<'_>, number: CallId, command: Command) {
        let servers = self.calls.get(number).map_or_default(|call| call.servers.clone());
        for server in servers {
            self.tell(step, number, server, command);
        }
    }

    fn tell(&mut self, step: &mut Step<'_>, number: CallId, server: NodeId, command: Command) {
        if server != self.me {
            step.send(server, SetnxMessage::Command { call: number, command });
            return;
        }
        let answer = self.execute(step, command);
        self.hear(step, number, server, answer);
    }

    fn on_answer(&mut self, step: &mut Step<'_>, number: CallId, from: NodeId, answer: Answer) {
        self.hear(step, number, from, answer);
        self.look_at(step, number);
    }

    fn hear(&mut self, step: &mut Step<'_>, number: CallId, from: NodeId, answer: Answer) {
        let Some(call) = self.calls.get(number) else { return };
        if let (Answer::Expired, LockRequest::Acquire { lock, .. }) = (answer, call.request) {
            let token = call.token;
            self.tell(step, number, from, Command::Overwrite { lock, token });
            return;
        }
        call.hear(from, answer);
    }

    /// Answers whoever asked, if enough servers have answered.
    fn look_at(&mut self, step: &mut Step<'_>, number: CallId) {
        let Some(call) = self.calls.get(number) else { return };
        let (id, request, standing) = (call.id, call.request, call.standing());
        let reply = match (standing, request) {
            (Standing::Open, _) => return,
            (Standing::Value(value), _) => Reply::Value(value.into()),
            (Standing::Done, LockRequest::Acquire { .. }) => self.acquired(step, number),
            (Standing::Done, _) => Reply::Done,
            (Standing::Refused, LockRequest::Acquire { .. }) => {
                step.reached(Place::Held);
                self.undo(step, number);
                Reply::Refused("held".into())
            }
            (Standing::Refused, _) => {
                step.reached(Place::RenewedTooLate);
                Reply::Refused("not held".into())
            }
        };
        self.end(number);
        if self.is_primary() && !request_only_looks(request) {
            self.copy_to_replicas(step);
        }
        step.reply(id, reply);
    }

    /// A majority has the key of whoever asked.
    fn acquired(&mut self, step: &mut Step<'_>, number: CallId) -> Reply {
        let Some(call) = self.calls.get(number) else { return Reply::Unknown };
        let (token, request) = (call.token, call.request);
        let took_ns = step.now_ns.saturating_sub(call.began_ns);
        let lease_ns = self.config.lease_ns();
        let left_ns =
            if self.has(Bug::LateAnswer) { lease_ns } else { lease_ns.saturating_sub(took_ns) };
        if left_ns == 0 {
            step.reached(Place::AcquiredTooLate);
            self.undo(step, number);
            return Reply::Refused("it took too long".into());
        }
        if let (true, LockRequest::Acquire { lock, .. }) =
            (self.has(Bug::ExpiryInSecondCommand), request)
        {
            self.tell_all(step, number, Command::Extend { lock, token });
        }
        // Whoever asked counts from the moment when he did.
        let length_ms = (took_ns + left_ns) / MS;
        Reply::Value(Value::List(vec![Value::Int(token), Value::Int(length_ms as i64)]))
    }

    /// Keys that were set for nobody are in the way of others.
    fn undo(&mut self, step: &mut Step<'_>, number: CallId) {
        let Some(call) = self.calls.get(number) else { return };
        if let (LockRequest::Acquire { lock, .. }, token) = (call.request, call.token) {
            self.tell_all(step, number, Command::Delete { lock, token });
        }
    }

    fn end(&mut self, number: CallId) {
        if let Some(Call { request: LockRequest::Renew { lock, .. }, .. }) = self.calls.end(number)
        {
            self.renewing.remove(&lock);
        }
    }

    fn on_tick(&mut self, step: &mut Step<'_>) {
        step.set_timer(SetnxTimer::Tick, TICK_NS);
        for number in self.calls.before(step.now_ns.saturating_sub(PATIENCE_NS)) {
            let Some(call) = self.calls.get(number) else { continue };
            let (id, request) = (call.id, call.request);
            step.reached(Place::NoMajority);
            self.undo(step, number);
            if self.has(Bug::WatchdogDies) {
                self.calls.end(number);
            } else {
                self.end(number);
            }
            // Nobody will ever be told the number under which some servers may still keep the lock.
            let acquires = matches!(request, LockRequest::Acquire { .. });
            let refused = || Reply::Refused("no majority".into());
            step.reply(id, if acquires { refused() } else { Reply::Unknown });
        }
        if self.config.mode == Mode::Replicated {
            self.watch_primary(step);
        }
    }
}

fn request_only_looks(request: LockRequest) -> bool {
    matches!(request, LockRequest::Read { .. })
}
