//! The events of a simulated bundled system: only what real processes would show from outside.

use super::World;
use super::queue::What;
use crate::environment::Death;
use crate::events::{Event, EventHub, FileOperation, HeldOperation};
use crate::links::NodeId;
use crate::protocol::Protocol;
use crate::traffic::TrafficWatch;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The name of a node's only file.
const FILE: &str = "log";

/// How often a held write checks whether it was released.
const POLL_NS: u64 = 1_000_000;

pub(super) struct EventWatch {
    hub: Arc<EventHub>,
    traffic: TrafficWatch,
    /// Stands for time zero, since the hub counts in instants.
    origin: Instant,
    writes: Vec<PendingWrite>,
}

#[derive(Default)]
struct PendingWrite {
    is_checkpoint: bool,
    /// Of its two events, before and after it becomes durable.
    reported_events: u8,
    held: Option<HeldOperation>,
}

impl EventWatch {
    pub(super) fn new(nodes: usize) -> Self {
        let hub = Arc::new(EventHub::default());
        let traffic = TrafficWatch::new(Arc::clone(&hub), nodes);
        let writes = (0..nodes).map(|_| PendingWrite::default()).collect();
        Self { origin: hub.now(), hub, traffic, writes }
    }

    pub(super) fn begin_write(&mut self, at: usize, is_checkpoint: bool) {
        self.writes[at] = PendingWrite { is_checkpoint, ..PendingWrite::default() };
    }
}

impl<P: Protocol> World<P> {
    pub(super) fn hub(&self) -> Option<&Arc<EventHub>> {
        let watch = self.watch.as_ref()?;
        watch.hub.set_virtual_time(watch.origin + Duration::from_nanos(self.now_ns));
        Some(&watch.hub)
    }

    pub(super) fn observe_message(&mut self, link: (usize, usize), message: &P::Message) {
        if let Some(watch) = &mut self.watch {
            watch.traffic.observe(link, self.now_ns, None, (self.speech.encoded_size)(message));
        }
    }

    /// Makes a node's write durable. Returns false if a trigger holds it or has made it fail.
    pub(super) fn complete_write(&mut self, at: usize) -> bool {
        let node = NodeId(at as u8);
        self.hub();
        let Some(EventWatch { hub, writes, .. }) = self.watch.as_deref_mut() else {
            self.disks.complete(node);
            return true;
        };
        let write = &mut writes[at];
        loop {
            match write.held.as_ref().map_or(Some(false), HeldOperation::poll) {
                Some(false) if write.reported_events == 2 => return true,
                Some(false) => {}
                Some(true) => {
                    self.die(at, Death::with_code(1).because("input/output error"));
                    return false;
                }
                None => {
                    let done = What::Done { node: node.0 };
                    self.nodes[at].done = self.queue.plan(self.now_ns + POLL_NS, done);
                    return false;
                }
            }
            let is_after = write.reported_events == 1;
            if is_after {
                self.disks.complete(node);
            }
            let operation =
                if write.is_checkpoint { FileOperation::Rename } else { FileOperation::Fsync };
            let event = Event::File { is_after, operation, path: FILE.to_owned() };
            write.held = hub.observe_held(node, &event, Some(0));
            write.reported_events += 1;
            self.has_news |= write.held.is_some();
        }
    }
}
