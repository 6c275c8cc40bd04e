//! A distributed file system: files are chunks on several nodes, and one node knows which.
//!
//! After Sanjay Ghemawat, Howard Gobioff and Shun-Tak Leung, *The Google File System* (SOSP 2003).
//!
//! ```text
//!   append   node --Locate--> master       where is the file's chunk, and who comes first?
//!                 --Append--> first copy   gives the record its place
//!                               --Store--> all other copies    on disk: acknowledged
//!
//!   write    node --Create--> master       a chunk that no name leads to yet
//!                 --Put-----> its copies   all of it is on disk
//!                 --Rename--> master       from now on the name leads there
//! ```
//!
//! It claims two things. A file that is appended to (`set`) holds every acknowledged record at
//! least once, and in the end all its copies agree: `eventual`. A file that is written whole (`kv`)
//! changes by a rename, which is atomic: `linearizable`. So a compare-and-set is a rename that is
//! refused if the name has led elsewhere meanwhile.
//!
//! VERSIONS. When a copy is silent, the master gives the chunk a later version, which the silent
//! one does not have. Copies of the former version store nothing more. One of them, which has every
//! acknowledged record, comes first and brings the others to the same.
//!
//! THE PARTS: `master` is the first node's knowledge, `chunks` what every node stores, `gateway`
//! does for clients what a library would do.
//!
//! SHORTCUTS: the master has no replacement. A file is one chunk. Copies of files that were written
//! whole are not replaced when their nodes are gone for good.

mod catalogue;
mod chunks;
mod gateway;
mod master;
mod message;
#[cfg(test)]
mod tests;

pub use catalogue::TARGET;
pub use message::{Chunk, ChunkId, FileName, Message, Record};

use crate::named::named;
use crate::parts::step::Step;
use chunks::Chunks;
use gateway::Call;
use master::Master;
use serde::{Deserialize, Serialize};
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol};
use targets_core::service::Serves;
use targets_core::vec_map::VecMap;

named! {
    /// A planted mistake.
    pub enum Bug {
        /// A record is acknowledged although a copy has not stored it.
        AcksWithoutReplica = "acks-without-replica",
        /// A copy that was away comes first, whatever it has missed.
        StaleCopyCounts = "stale-copy-counts",
        /// The old name is removed before the new file gets it.
        DeletesBeforeRename = "deletes-before-rename",
        /// A compare-and-set renames without another look at what the name leads to.
        RenamesBlindly = "renames-blindly",
    }
}

named! {
    /// A place that is worth reaching.
    pub(super) enum Place {
        /// A copy was silent, and its chunk got a later version without it.
        VersionRaised = "version-raised",
        /// A copy had missed something, and got everything.
        CopyReplaced = "copy-replaced",
        /// A copy was asked to store something of a former version.
        VersionOutdated = "version-outdated",
        /// A record was appended again, since nobody knew whether it was there.
        RecordRepeated = "record-repeated",
        /// A new file got other nodes, since one of its nodes did not answer.
        FilePlacedAgain = "file-placed-again",
        /// A name had led elsewhere meanwhile, and the rename was refused.
        RenameRefused = "rename-refused",
        /// The log on disk was replaced by the state.
        CheckpointWritten = "checkpoint-written",
    }
}

/// How a node is set up. All nodes of a cluster are set up alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    /// How many nodes there are.
    pub nodes: u8,
    /// On how many of them a chunk is.
    pub copies: u64,
    /// How long a node is silent before others do without it.
    pub patience_ms: u64,
    /// How many records are written before the log is replaced by the state.
    pub checkpoint_every: u64,
    /// The planted mistake, if any.
    pub bug: Option<Bug>,
}

const MS: u64 = 1_000_000;
/// How often a node looks at what is late.
const TICK_NS: u64 = 20 * MS;
/// The node that knows where everything is.
const MASTER: NodeId = NodeId(0);

impl Config {
    fn patience_ns(&self) -> u64 {
        self.patience_ms * MS
    }
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// Somebody may owe an answer.
    Tick,
}

/// A node.
#[derive(Clone, Debug)]
pub struct FileStore {
    me: NodeId,
    config: Config,
    master: Master,
    chunks: Chunks,
    /// What clients wait for, by the number that answers bring back.
    calls: VecMap<u64, Call>,
    /// The number of the last call. No other life of the node has the same.
    last_call: u64,
    /// Records since the last checkpoint.
    unsaved: u64,
}

type Surroundings<'a> = Step<'a, FileStore>;

impl Protocol for FileStore {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Timer;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        let (mut master, mut chunks) = (Master::default(), Chunks::default());
        let unsaved = records.len() as u64;
        for record in records {
            master.take(&record);
            chunks.take(record);
        }
        Self { me, config, master, chunks, calls: VecMap::new(), last_call: 0, unsaved }
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let mut step = Step::new(context, effects);
        match input {
            Input::Start => {
                self.last_call = step.entropy;
                self.on_tick(&mut step);
            }
            Input::Message { from, message } => self.on_message(&mut step, from, message),
            Input::Request { id, request } => self.on_request(&mut step, id, &request),
            Input::Timer(Timer::Tick) => self.on_tick(&mut step),
        }
        while let Some(message) = step.next_to_self() {
            self.on_message(&mut step, self.me, message);
        }
        let size = self.master.size() + self.chunks.size();
        if self.unsaved >= self.config.checkpoint_every.max(size) {
            self.unsaved = 0;
            step.reached(Place::CheckpointWritten);
            step.checkpoint(self.master.records().chain(self.chunks.records()).collect());
        }
        step.flush();
    }
}

impl Serves for FileStore {
    fn describe(&self) -> String {
        let role = if self.me == MASTER { "master, " } else { "" };
        format!("{role}{} chunks, {} calls", self.chunks.len(), self.calls.len())
    }
}

impl FileStore {
    fn has(&self, bug: Bug) -> bool {
        self.config.bug == Some(bug)
    }

    /// Changes what the node knows, and writes that down before anybody is told.
    fn write(&mut self, step: &mut Surroundings<'_>, record: Record) {
        self.master.take(&record);
        self.chunks.take(record.clone());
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
        step.set_timer(Timer::Tick, TICK_NS);
        self.send(step, MASTER, Message::Alive);
        if self.me == MASTER {
            self.supervise(step);
        }
        self.watch_copies(step);
        self.ask_again(step);
    }

    fn on_message(&mut self, step: &mut Surroundings<'_>, from: NodeId, message: Message) {
        match message {
            Message::Alive => self.master.hear(from, step.now_ns),
            Message::Locate { call, file, make } => self.on_locate(step, from, call, file, make),
            Message::Create { call } => self.on_create(step, from, call),
            Message::Rename { call, to, id, copies, expected } => {
                self.on_rename(step, from, call, to, (id, copies), expected);
            }
            Message::Silent { id, version } => self.on_silent(step, id, version),
            Message::Ready { id, version } => self.on_ready(step, id, version),
            Message::Holding { id, next, version } => {
                self.on_holding(step, from, id, next, version);
            }

            Message::Append { call, id, version, record } => {
                self.on_append(step, (from, call), id, version, record);
            }
            Message::Store { id, version, place, record } => {
                self.on_store(step, from, id, version, place, record);
            }
            Message::Stored { id, version, place } => {
                self.on_stored(step, from, id, version, place);
            }
            Message::Put { call, id, records } => self.on_put(step, from, call, id, records),
            Message::Get { call, id, version } => self.on_get(step, from, call, id, version),
            Message::Fence { id, next } => self.on_fence(step, id, next),
            Message::Lead { id, chunk } => self.on_lead(step, id, chunk),
            Message::Copy { id, version, records } => {
                self.on_copy(step, from, id, version, records);
            }
            Message::Copied { id, version } => self.on_copied(step, from, id, version),
            Message::Delete { id } => self.on_delete(step, id),

            Message::Located { call, file } => self.on_located(step, call, file),
            Message::Created { call, id, copies } => self.on_created(step, call, id, copies),
            Message::Renamed { call, done } => self.on_renamed(step, call, done),
            Message::Appended { call, done } => self.on_appended(step, call, done),
            Message::HasPut { call, id } => self.on_has_put(step, from, call, id),
            Message::Got { call, records } => self.on_got(step, call, records),
        }
    }
}
