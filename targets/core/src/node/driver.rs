//! The loop that owns the protocol.
//!
//! ```text
//!    inbox of peers ---+            +-> at once: send, reply, note
//!    inbox of clients -+-> steps ---+-> batch: one write + fdatasync (mostly on another thread)
//!    timers -----------+            +-> then: send, reply, note
//!         ^                                |
//!         +--------------------------------+
//! ```
//!
//! While a batch is written the protocol is not stepped, but sockets are served: what comes
//! meanwhile waits in the inboxes and makes up the next batch. The slower the disk, the larger the
//! batch (group commit). Peers go before clients, so that a flood of requests does not delay a
//! heartbeat; messages before timers, so that a node that was paused hears its leader before it
//! stands for election.

use super::event_log::EventLog;
use super::incoming::{self, Callers, Inboxes};
use super::live::{self, Begun, Exits, Given, Steps};
use super::peers::Peers;
use super::sockets;
use super::status::Reporter;
use super::wal::{DiskProbe, Wal, WalError};
use super::{LOSES_POWER, NodeConfig, NodeError, Wiring};
use crate::links::NodeId;
use crate::protocol::{Context, Protocol, RequestId};
use crate::seed::Stream;
use bytes::Bytes;
use std::cell::Cell;
use std::rc::Rc;
use std::time::{Duration, SystemTime};
use tokio::sync::{mpsc, oneshot};
use tokio::task::LocalSet;
use tokio::time::Instant;

/// Messages, and requests, that wait for the protocol; more stay in the sockets.
const INBOX_MAX: usize = 4096;
/// Messages, and requests, that one turn takes.
const TURN_INPUTS_MAX: usize = 512;
/// Timers that one turn fires.
const TURN_TIMERS_MAX: usize = 64;
/// A disk that makes a batch durable within this time is one in memory.
const QUICK_DISK: Duration = Duration::from_micros(150);
/// The size of a batch that ends a turn early.
const TURN_BATCH_BYTES: usize = 4 << 20;

/// Runs a node until it is told to stop (`Ok`) or cannot go on. To drop the future is to kill the
/// node: what was not written is lost.
///
/// Must run on a tokio runtime with I/O and time, whose thread is in the node's network namespace.
pub async fn drive<P: Protocol>(
    config: NodeConfig,
    protocol_config: P::Config,
    wiring: Wiring,
) -> Result<(), NodeError> {
    drive_with_log::<P>(config, protocol_config, wiring, EventLog::discarded()).await
}

pub(super) async fn drive_with_log<P: Protocol>(
    config: NodeConfig,
    protocol_config: P::Config,
    wiring: Wiring,
    log: EventLog,
) -> Result<(), NodeError> {
    let (me, directory) = (config.me, config.data_dir.clone());
    let begin = |probe| live::begin::<P>(me, protocol_config, &directory, probe);
    serve(config, Box::new(begin), wiring, log).await
}

type Begin<'a> = Box<dyn FnOnce(Option<DiskProbe>) -> Result<Begun<'a>, WalError> + 'a>;

async fn serve(
    config: NodeConfig,
    begin: Begin<'_>,
    wiring: Wiring,
    log: EventLog,
) -> Result<(), NodeError> {
    // Tasks of the set end with it: a killed node leaves no connection and no listener behind.
    LocalSet::new().run_until(serve_in_set(config, begin, wiring, log)).await
}

async fn serve_in_set(
    config: NodeConfig,
    begin: Begin<'_>,
    wiring: Wiring,
    log: EventLog,
) -> Result<(), NodeError> {
    let NodeConfig { me, nodes, data_dir, seed, .. } = config;
    let Begun { wal, boot, recovered_records, torn_bytes, reads_wall_clock, node } =
        begin(wiring.disk_probe)?;
    if torn_bytes > 0 {
        eprintln!(
            "{me}: truncated a torn tail of {torn_bytes} bytes from the log in {}",
            data_dir.display()
        );
    }
    let address = nodes[usize::from(me.0)];
    let listener =
        sockets::listen(address).map_err(|source| NodeError::Listen { address, source })?;
    let callers = Callers::new(me, nodes.len());
    let (message_inbox, messages) = mpsc::channel(INBOX_MAX);
    let (request_inbox, requests) = mpsc::channel(INBOX_MAX);
    let inboxes = Rc::new(Inboxes { messages: message_inbox, requests: request_inbox });
    tokio::task::spawn_local(incoming::accept(listener, Rc::clone(&callers), inboxes));
    let mut reporter = Reporter::new(wiring.status);
    reporter.log = log;
    reporter.log.started(boot, recovered_records);
    reporter.serving(boot);
    let driver = Driver {
        node,
        origin: Instant::now(),
        wall_origin: reads_wall_clock.then(SystemTime::now),
        latest_ns: Cell::new(0),
        entropy: seed.stream(&format!("node {me} boot {boot}")),
        wal: Some(wal),
        disk_is_quick: false,
        loses_power: std::env::var_os(LOSES_POWER).is_some(),
        peers: Peers::connect(me, &nodes),
        callers,
        reporter,
    };
    driver.run(messages, requests, wiring.stop).await
}

struct Driver<'a> {
    node: Box<dyn Steps + 'a>,
    /// `now_ns` counts from here. The clock is CLOCK_MONOTONIC, which tokio's `Instant` reads.
    origin: Instant,
    /// The same on the wall clock, for a protocol that takes that by mistake.
    wall_origin: Option<SystemTime>,
    /// The latest time that the protocol can have seen.
    latest_ns: Cell<u64>,
    entropy: Stream,
    /// Away while a batch is being written by another thread.
    wal: Option<Wal>,
    /// Whether the last batch was durable within [`QUICK_DISK`].
    disk_is_quick: bool,
    /// Whether a power failure takes what was not synced.
    loses_power: bool,
    peers: Peers,
    callers: Rc<Callers>,
    reporter: Reporter,
}

impl Driver<'_> {
    async fn run(
        mut self,
        mut messages: mpsc::Receiver<(NodeId, Bytes)>,
        mut requests: mpsc::Receiver<(RequestId, Bytes)>,
        mut stop: oneshot::Receiver<()>,
    ) -> Result<(), NodeError> {
        self.step(Given::Start)?;
        loop {
            self.take_ready(&mut messages, Self::message)?;
            self.take_ready(&mut requests, Self::request)?;
            self.fire_timers()?;
            self.finish_turn(self.now_ns()).await?;
            let wake_ns = self.wake_ns();
            tokio::select! {
                biased;
                _ = &mut stop => {
                    // Orderly: what is held in memory is written whatever its age.
                    return self.finish_turn(u64::MAX).await;
                }
                Some(message) = messages.recv() => self.message(message)?,
                Some(request) = requests.recv() => self.request(request)?,
                () = sleep_until(self.now_ns(), wake_ns) => {}
            }
        }
    }

    /// The node's own clock. It may be set back under the node, and then stands still until it has
    /// caught up.
    fn now_ns(&self) -> u64 {
        let elapsed = match self.wall_origin {
            // Set back behind its own beginning, it has not begun yet.
            Some(origin) => origin.elapsed().unwrap_or_default(),
            None => self.origin.elapsed(),
        };
        let now_ns =
            u64::try_from(elapsed.as_nanos()).expect("a node runs for less than 500 years");
        self.latest_ns.set(self.latest_ns.get().max(now_ns));
        self.latest_ns.get()
    }

    /// When something is due although nobody calls.
    fn wake_ns(&mut self) -> Option<u64> {
        let due = [self.node.next_timer_ns(), self.node.writes().held_deadline_ns()];
        due.into_iter().flatten().min()
    }

    /// Whether the protocol could read what it was given.
    fn step(&mut self, given: Given) -> Result<bool, NodeError> {
        let context = Context { now_ns: self.now_ns(), entropy: self.entropy.draw() };
        Ok(self.node.step(context, given)?)
    }

    fn message(&mut self, (from, payload): (NodeId, Bytes)) -> Result<(), NodeError> {
        if !self.step(Given::Message(from, payload))? {
            self.callers.distrust_peer(from);
        }
        Ok(())
    }

    fn request(&mut self, (id, payload): (RequestId, Bytes)) -> Result<(), NodeError> {
        if !self.step(Given::Request(id, payload))? {
            self.callers.distrust_client(id);
        }
        Ok(())
    }

    fn take_ready<T>(
        &mut self,
        inbox: &mut mpsc::Receiver<T>,
        take: fn(&mut Self, T) -> Result<(), NodeError>,
    ) -> Result<(), NodeError> {
        for _ in 0..TURN_INPUTS_MAX {
            if self.node.writes().batch.bytes() >= TURN_BATCH_BYTES {
                break;
            }
            let Ok(received) = inbox.try_recv() else { break };
            take(self, received)?;
        }
        Ok(())
    }

    fn fire_timers(&mut self) -> Result<(), NodeError> {
        let now_ns = self.now_ns();
        for _ in 0..TURN_TIMERS_MAX {
            if self.node.next_timer_ns().is_none_or(|due_ns| due_ns > now_ns) {
                break;
            }
            self.step(Given::Timer)?;
        }
        Ok(())
    }

    /// Lets out what may leave, makes the batch durable, lets out the rest. Records that nobody
    /// waits for go along if they are due at `now_ns`.
    async fn finish_turn(&mut self, now_ns: u64) -> Result<(), NodeError> {
        // What a checkpoint does not contain is written behind it.
        let behind = self.node.writes().batch.replaces();
        if !behind {
            self.write_unsynced()?;
        }
        let time_ns = self.now_ns();
        let Self { node, peers, callers, reporter, .. } = self;
        node.let_out_at_once(&mut Exits { peers, callers, reporter, now_ns: time_ns });
        node.writes().include_held(now_ns);
        let bytes = node.writes().batch.bytes();
        if !node.writes().batch.is_empty() {
            self.commit().await?;
        }
        if behind {
            self.reporter.log.wrote_snapshot(bytes);
            self.write_unsynced()?;
        }
        let time_ns = self.now_ns();
        let Self { node, peers, callers, reporter, .. } = self;
        node.let_out_the_rest(&mut Exits { peers, callers, reporter, now_ns: time_ns });
        Ok(())
    }

    /// Writes the records that nobody waits for, if a power failure can take them from the disk.
    fn write_unsynced(&mut self) -> Result<(), NodeError> {
        if self.loses_power {
            let records = self.node.writes().take_held();
            if !records.is_empty() {
                let wal = self.wal.as_mut().expect("the log is here between two batches");
                wal.write_unsynced(&records)?;
            }
        }
        Ok(())
    }

    /// Writes the batch: on another thread, so that sockets are served meanwhile, unless the disk
    /// was so quick the last time that the way to that thread and back would take longer.
    async fn commit(&mut self) -> Result<(), NodeError> {
        let begin = Instant::now();
        let written = match self.disk_is_quick {
            true => {
                let wal = self.wal.as_mut().expect("the log is here between two batches");
                wal.commit(&self.node.writes().batch).map_err(NodeError::from)
            }
            false => self.commit_elsewhere().await,
        };
        self.disk_is_quick = begin.elapsed() < QUICK_DISK;
        written
    }

    async fn commit_elsewhere(&mut self) -> Result<(), NodeError> {
        let mut wal = self.wal.take().expect("the log is here between two batches");
        let batch = std::mem::take(&mut self.node.writes().batch);
        let written = tokio::task::spawn_blocking(move || {
            let result = wal.commit(&batch);
            (wal, result)
        });
        let (wal, result) = written.await.expect("writing a batch neither panics nor is cancelled");
        self.wal = Some(wal);
        Ok(result?)
    }
}

async fn sleep_until(now_ns: u64, deadline_ns: Option<u64>) {
    match deadline_ns {
        Some(deadline_ns) => {
            let left_ns = deadline_ns.saturating_sub(now_ns);
            tokio::time::sleep(Duration::from_nanos(left_ns)).await;
        }
        None => std::future::pending().await,
    }
}
