//! Counts the events of a cluster, and fires the triggers that wait for them.

use super::{Context, Event, FileOperation, mask_path};
use crate::links::NodeId;
use crate::vec_map::VecMap;
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::time::{Duration, Instant};

/// So many kinds of events are counted. Log lines get only half of them, since they vary most.
const KINDS_MAX: usize = 1000;

/// So many kinds of file operation are recorded after the first one of each kind.
const SUCCESSORS_MAX: usize = 10;

/// So many paths are kept with their masked forms.
const MASKED_PATHS_MAX: usize = 256;

/// The events of one cluster.
#[derive(Debug, Default)]
pub struct EventHub(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// A node that is missing has never been ready: no fault can reach its first start, so that is
    /// not counted.
    phases: BTreeMap<NodeId, Phase>,
    counts: BTreeMap<(Event, bool), Occurrences>,
    armed: VecMap<u64, Armed>,
    last_id: u64,
    message_sequences: BTreeSet<u16>,
    /// The last file operation of each node, and whether the node was starting.
    last_operations: BTreeMap<NodeId, (Event, bool)>,
    hits: BTreeSet<HitOperation>,
    /// The kinds of file operation whose successors are being collected, each with its node.
    predecessors: Vec<(NodeId, (Event, bool))>,
    /// A few files get most operations, and masking costs more than the rest of their counting.
    masked_paths: BTreeMap<String, String>,
    /// The time, if it is simulated.
    virtual_now: Option<Instant>,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    Starting {
        since: Instant,
        last_file_use: Option<Instant>,
    },
    Ready,
    /// It is being killed. A process that was held now could not die.
    Dying {
        was_starting: bool,
    },
}

impl Phase {
    fn is_starting(self) -> bool {
        matches!(self, Self::Starting { .. } | Self::Dying { was_starting: true })
    }
}

impl State {
    fn now(&self) -> Instant {
        self.virtual_now.unwrap_or_else(Instant::now)
    }

    fn masked(&mut self, event: &Event) -> Option<Event> {
        let &Event::File { is_after, operation, ref path } = event else { return event.masked() };
        if !self.masked_paths.contains_key(path) {
            if self.masked_paths.len() >= MASKED_PATHS_MAX {
                self.masked_paths.clear();
            }
            self.masked_paths.insert(path.clone(), mask_path(path));
        }
        Some(Event::File { is_after, operation, path: self.masked_paths[path].clone() })
    }

    fn add_hit(&mut self, (event, while_starting): (Event, bool), has_failed: bool) {
        if self.hits.len() < KINDS_MAX {
            self.hits.insert(HitOperation { event, while_starting, has_failed });
        }
    }

    fn count(&mut self, node: NodeId, kind: (Event, bool)) {
        let (now, is_of_file) = (self.now(), kind.0.is_of_file());
        if is_of_file {
            self.add_successor(node, &kind);
            self.last_operations.insert(node, kind.clone());
        }
        if is_of_file && !self.counts.contains_key(&kind) {
            self.predecessors.push((node, kind.clone()));
        }
        self.counts.entry(kind).or_default().add(node, now);
    }

    fn add_successor(&mut self, node: NodeId, (event, is_starting): &(Event, bool)) {
        let counts = &mut self.counts;
        self.predecessors.retain(|(its_node, earlier)| {
            let Some(seen) = counts.get_mut(earlier).filter(|_| *its_node == node) else {
                return true;
            };
            if earlier.1 != *is_starting || earlier.0 == *event {
                return false;
            } else if !seen.successors.contains(event) {
                seen.successors.push(event.clone());
            }
            seen.successors.len() < SUCCESSORS_MAX
        });
    }

    /// An anchor lets the count of a trigger begin anew on its node.
    fn pass_anchor(&mut self, node: NodeId, event: &Event) {
        for Armed { trigger, countdowns, .. } in self.armed.values_mut() {
            if trigger.anchor.as_ref().is_some_and(|it| it.matches(event)) {
                countdowns.insert(node, trigger.skipped);
            }
        }
    }

    fn enter_context(&mut self, node: NodeId, context: Context) {
        for armed in self.armed.values_mut().filter(|it| it.trigger.context == Some(context)) {
            let nodes =
                self.phases.keys().filter(|it| **it == node || context == Context::Election);
            armed.countdowns.extend(nodes.map(|it| (*it, armed.trigger.skipped)));
        }
    }
}

/// Events that are closer together than this count as one burst.
const BURST: Duration = Duration::from_millis(200);

/// A starting node that has changed no file for so long is not recovering.
const IDLE_AFTER: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
struct Occurrences {
    times: u64,
    bursts: u64,
    burst_began: Option<Instant>,
    nodes: BTreeSet<NodeId>,
    successors: Vec<Event>,
}

impl Occurrences {
    fn add(&mut self, node: NodeId, now: Instant) {
        self.nodes.insert(node);
        self.times += 1;
        if self.burst_began.is_none_or(|began| now - began >= BURST) {
            (self.bursts, self.burst_began) = (self.bursts + 1, Some(now));
        }
    }
}

#[derive(Debug)]
struct Armed {
    trigger: Trigger,
    /// For each node that has passed the trigger's context or anchor, how many events still pass.
    countdowns: BTreeMap<NodeId, u32>,
    /// It is unparked when the trigger fires, so that it need not poll.
    owner: std::thread::Thread,
    fired_on: Option<NodeId>,
    /// The thread whose operation is held. Dropping the sender lets the operation go on.
    held: Option<(i32, Sender<Release>)>,
}

/// The event that a fault waits for.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Trigger {
    /// Its pattern.
    pub event: Event,
    /// The nodes on which it counts.
    pub nodes: Vec<NodeId>,
    /// Whether it counts only until a node is ready, or only afterwards.
    pub while_starting: bool,
    /// How many such events pass first.
    pub skipped: u32,
    /// If it has one, each node's events count only from there.
    pub context: Option<Context>,
    /// If it has one, each node's events count only from its latest such file operation.
    pub anchor: Option<Event>,
}

impl Trigger {
    /// The next such event of these nodes, once they are ready.
    pub fn new(event: Event, nodes: Vec<NodeId>) -> Self {
        Self { event, nodes, while_starting: false, skipped: 0, context: None, anchor: None }
    }
}

/// How often a kind of event was seen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct EventCount {
    /// Its pattern.
    pub event: Event,
    /// Whether the node was not ready yet.
    pub while_starting: bool,
    /// On all nodes together.
    pub times: u64,
    /// The same, with those within 200 ms counted once.
    #[serde(default)]
    pub bursts: u64,
    /// The nodes that had it. It is empty in the runs of earlier releases.
    #[serde(default)]
    pub nodes: Vec<NodeId>,
    /// The kinds of file operation that followed its first occurrence, in order and as text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub successors: Vec<String>,
}

/// A kind of file operation that a fault has hit without waiting for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HitOperation {
    pub event: Event,
    pub while_starting: bool,
    /// Whether it got an error. Otherwise it was the last one before a crash.
    pub has_failed: bool,
}

impl Event {
    /// The event as a step of a scenario names it.
    pub fn in_step(&self, while_starting: bool) -> String {
        format!("{self}{}", if while_starting { " while starting" } else { "" })
    }
}

/// What becomes of a held operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    Proceed,
    /// The disk reports an error.
    Fail,
    /// Its thread is being killed, so it never reaches the disk.
    Abandon,
}

/// A file operation that has fired a trigger. The mutex keeps the public `World` `Sync`.
#[derive(Debug)]
pub struct HeldOperation(Mutex<Receiver<Release>>);

impl HeldOperation {
    /// Blocks until the operation is released.
    pub fn wait(self) -> Release {
        self.0.into_inner().recv().unwrap_or(Release::Proceed)
    }

    /// Whether it has to fail; nothing while it is held.
    pub fn poll(&self) -> Option<bool> {
        match self.0.lock().try_recv() {
            Err(TryRecvError::Empty) => None,
            released => Some(released.is_ok()),
        }
    }
}

impl EventHub {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    pub(crate) fn now(&self) -> Instant {
        self.state().now()
    }

    pub(crate) fn add_message_sequence(&self, hash: u16) {
        self.state().message_sequences.insert(hash);
    }

    /// Hashes of the short sequences of message sizes that some node has sent and received.
    pub fn message_sequences(&self) -> Vec<u16> {
        self.state().message_sequences.iter().copied().collect()
    }

    /// Replaces the real time, of which only differences matter.
    pub fn set_virtual_time(&self, now: Instant) {
        self.state().virtual_now = Some(now);
    }

    /// Whether a trigger has fired and is still there.
    pub fn has_fired(&self, node: NodeId) -> bool {
        self.state().armed.values().any(|armed| armed.fired_on == Some(node))
    }

    /// Waits for an event until the result is dropped.
    pub fn arm(self: &Arc<Self>, trigger: Trigger) -> ArmedTrigger {
        let mut state = self.state();
        state.last_id += 1;
        let id = state.last_id;
        state.armed.insert(
            id,
            Armed {
                trigger,
                countdowns: BTreeMap::new(),
                owner: std::thread::current(),
                fired_on: None,
                held: None,
            },
        );
        ArmedTrigger { hub: Arc::clone(self), id }
    }

    /// Reports an event that cannot be held.
    pub fn observe(&self, node: NodeId, event: &Event) {
        self.observe_held(node, event, None);
        match event {
            Event::Election => self.state().enter_context(node, Context::Election),
            Event::Connection { .. } => self.node_reconnects(node),
            _ => {}
        }
    }

    pub fn node_reconnects(&self, node: NodeId) {
        self.state().enter_context(node, Context::Reconnection);
    }

    /// Whether a trigger waits for a read, which a cache would hide.
    pub fn awaits_read(&self) -> bool {
        let is_read = |it: &Event| matches!(it, Event::File { operation: FileOperation::Read, .. });
        self.state().armed.values().any(|armed| is_read(&armed.trigger.event))
    }

    /// The functions whose calls on this node a trigger waits for, or holds.
    pub fn awaited_calls(&self, node: NodeId) -> Vec<String> {
        let function = |Armed { trigger, .. }: &Armed| match &trigger.event {
            Event::Call { function } if trigger.nodes.contains(&node) => Some(function.clone()),
            _ => None,
        };
        self.state().armed.values().filter_map(function).collect()
    }

    /// Reports an event for which `thread` waits. If it fires a trigger, it has to be held.
    pub fn observe_held(
        &self,
        node: NodeId,
        event: &Event,
        thread: Option<i32>,
    ) -> Option<HeldOperation> {
        // A log line can be long, so it is masked without the lock.
        let of_other = (!event.is_of_file()).then(|| event.masked());
        let mut state = self.state();
        let (masked, now) = (of_other.unwrap_or_else(|| state.masked(event)), state.now());
        let phase = state.phases.get_mut(&node)?;
        if let Phase::Starting { last_file_use, .. } = phase
            && event.is_of_file()
        {
            *last_file_use = Some(now);
        }
        let (is_starting, is_dying) = (phase.is_starting(), matches!(phase, Phase::Dying { .. }));
        let kinds_max = if event.is_of_file() { KINDS_MAX } else { KINDS_MAX / 2 };
        if let Some(key) = masked.map(|masked| (masked, is_starting))
            && (state.counts.len() < kinds_max || state.counts.contains_key(&key))
        {
            state.count(node, key);
        }
        state.pass_anchor(node, event);
        let has_fired = state.armed.values().any(|armed| armed.fired_on == Some(node));
        if has_fired || is_dying {
            return None;
        }
        let armed = state.armed.values_mut().find_map(|armed| {
            let Trigger { event: pattern, nodes, while_starting, skipped, context, anchor } =
                &mut armed.trigger;
            let is_relative = context.is_some() || anchor.is_some();
            let skipped = if is_relative { armed.countdowns.get_mut(&node)? } else { skipped };
            let is_meant = armed.fired_on.is_none()
                && *while_starting == is_starting
                && nodes.contains(&node)
                && pattern.matches(event);
            let is_due = is_meant && *skipped == 0;
            *skipped = skipped.saturating_sub(is_meant.into());
            is_due.then_some(armed)
        })?;
        armed.fired_on = Some(node);
        armed.owner.unpark();
        let (sender, receiver) = channel();
        armed.held = Some((thread?, sender));
        Some(HeldOperation(receiver.into()))
    }

    /// Reports that a fault of the whole disk has failed this operation.
    pub fn operation_fails(&self, node: NodeId, event: &Event) {
        let mut state = self.state();
        let phase = state.phases.get(&node).filter(|it| !matches!(it, Phase::Dying { .. }));
        if let Some(operation) = event.masked().zip(phase.map(|it| it.is_starting())) {
            state.add_hit(operation, true);
        }
    }

    pub fn hits(&self) -> Vec<HitOperation> {
        self.state().hits.iter().cloned().collect()
    }

    /// Everything that was seen.
    pub fn counts(&self) -> Vec<EventCount> {
        let count = |((event, while_starting), seen): (&(Event, bool), &Occurrences)| EventCount {
            event: event.clone(),
            while_starting: *while_starting,
            times: seen.times,
            bursts: seen.bursts,
            nodes: seen.nodes.iter().copied().collect(),
            successors: seen.successors.iter().map(Event::to_string).collect(),
        };
        self.state().counts.iter().map(count).collect()
    }

    pub fn node_starts(&self, node: NodeId) {
        let mut state = self.state();
        let starting = Phase::Starting { since: state.now(), last_file_use: None };
        state.phases.entry(node).and_modify(|phase| *phase = starting);
        state.enter_context(node, Context::Restart);
    }

    /// Reports that a node serves. Its events count from the first such report.
    pub fn node_is_ready(&self, node: NodeId) {
        let mut state = self.state();
        let phase = state.phases.entry(node).or_insert(Phase::Ready);
        // The report may arrive after a kill has begun.
        *phase = match phase {
            Phase::Dying { .. } => Phase::Dying { was_starting: false },
            _ => Phase::Ready,
        };
    }

    /// How long a node has been starting, if it is still at work on its files.
    pub fn recovery_time(&self, node: NodeId) -> Option<Duration> {
        let state = self.state();
        let Phase::Starting { since, last_file_use } = *state.phases.get(&node)? else {
            return None;
        };
        let now = state.now();
        (now - last_file_use? < IDLE_AFTER).then(|| now - since)
    }

    fn take_held(&self, node: NodeId) -> Option<(i32, Sender<Release>)> {
        let mut state = self.state();
        state.armed.values_mut().find(|armed| armed.fired_on == Some(node))?.held.take()
    }

    /// Lets the held operation of a node go on.
    pub fn release(&self, node: NodeId) {
        self.take_held(node);
    }

    /// Ends the held operation of a node that is about to be killed. A thread cannot die while it
    /// waits for the disk and must not act on the response, so `kill` gets it first.
    pub fn abandon(&self, node: NodeId, kill: impl FnOnce(i32)) {
        if let Some(phase) = self.state().phases.get_mut(&node) {
            *phase = Phase::Dying { was_starting: phase.is_starting() };
        }
        let last_operation = self.state().last_operations.remove(&node);
        if let Some((thread, fail)) = self.take_held(node) {
            kill(thread);
            let _ = fail.send(Release::Abandon);
        } else if let Some(operation) = last_operation {
            self.state().add_hit(operation, false);
        }
    }
}

/// A trigger that waits or has fired. Dropping it lets a held operation go on.
#[derive(Debug)]
pub struct ArmedTrigger {
    hub: Arc<EventHub>,
    id: u64,
}

impl ArmedTrigger {
    fn with<T>(&self, act: impl FnOnce(&mut Armed) -> T) -> Option<T> {
        self.hub.state().armed.get_mut(&self.id).map(act)
    }

    /// The node on which it has fired.
    pub fn fired_on(&self) -> Option<NodeId> {
        self.with(|armed| armed.fired_on)?
    }

    /// Changes the nodes on which it can fire.
    pub fn set_nodes(&self, nodes: Vec<NodeId>) {
        self.with(|armed| armed.trigger.nodes = nodes);
    }

    /// Lets it wait for the next event.
    pub fn rearm(&self) {
        self.with(|armed| (armed.fired_on, armed.held) = (None, None));
    }

    /// Returns an I/O error for the held operation, and says whether there was one.
    pub fn fail_operation(&self) -> bool {
        let held = self.with(|armed| armed.held.take()).flatten();
        held.is_some_and(|(_, fail)| fail.send(Release::Fail).is_ok())
    }
}

impl Drop for ArmedTrigger {
    fn drop(&mut self) {
        self.hub.state().armed.remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::{Context, Event, EventHub, NodeId, Trigger};
    use crate::events::FileOperation;
    use std::sync::Arc;

    fn write(path: &str) -> Event {
        Event::File { is_after: false, operation: FileOperation::Write, path: path.to_owned() }
    }

    #[test]
    fn a_trigger_holds_only_the_operation_that_it_names() {
        let (hub, [n1, n2]) = (Arc::new(EventHub::default()), [0, 1].map(NodeId));
        let observe = |node, path| hub.observe_held(node, &write(path), Some(7));
        let armed = hub.arm(Trigger { skipped: 1, ..Trigger::new(write("*.wal"), vec![n1]) });
        assert!(observe(n1, "1.wal").is_none(), "the first start is not watched");
        [n1, n2].into_iter().for_each(|node| hub.node_is_ready(node));
        hub.node_starts(n1);
        assert!(observe(n1, "1.wal").is_none());
        hub.node_is_ready(n1);
        for (node, path) in [(n2, "1.wal"), (n1, "1.db"), (n1, "1.wal")] {
            assert!(observe(node, path).is_none() && armed.fired_on().is_none(), "{path}");
        }
        let held = observe(n1, "2.wal").unwrap();
        assert!(armed.fail_operation() && held.wait() == super::Release::Fail);
        armed.rearm();
        let held = observe(n1, "3.wal").unwrap();
        drop(armed);
        assert!(held.wait() == super::Release::Proceed);
        let counts: Vec<_> = hub.counts().iter().map(|it| (it.while_starting, it.times)).collect();
        assert_eq!(counts, [(false, 1), (false, 4), (true, 1)]);
    }

    #[test]
    fn a_trigger_with_a_context_counts_the_events_of_each_node_from_there() {
        for context in Context::ALL {
            let (hub, [n1, n2]) = (Arc::new(EventHub::default()), [0, 1].map(NodeId));
            [n1, n2].into_iter().for_each(|node| hub.node_is_ready(node));
            let trigger = Trigger::new(write("wal"), vec![n1, n2]);
            let _armed = hub.arm(Trigger { skipped: 1, context: Some(context), ..trigger });
            let fires = |node| hub.observe_held(node, &write("wal"), Some(7)).is_some();
            assert_eq!([n1, n1, n1].map(fires), [false; 3]);
            match context {
                Context::Election => hub.observe(n2, &Event::Election),
                Context::Reconnection => hub.observe(n1, &Event::Connection { port: 1 }),
                Context::Restart => hub.node_starts(n1),
            }
            hub.node_is_ready(n1);
            assert_eq!([n2, n1, n1].map(fires), [false, false, true], "{context:?}");
        }
    }

    #[test]
    fn an_anchor_restarts_the_count_on_its_own_node() {
        let (hub, [n1, n2]) = (Arc::new(EventHub::default()), [0, 1].map(NodeId));
        [n1, n2].into_iter().for_each(|node| hub.node_is_ready(node));
        let create = FileOperation::Create.last_event("wal");
        let trigger = Trigger::new(write("wal"), vec![n1, n2]);
        let _armed = hub.arm(Trigger { skipped: 1, anchor: Some(create.clone()), ..trigger });
        let fires = |node| hub.observe_held(node, &write("wal"), Some(7)).is_some();
        assert_eq!([n1, n1, n1].map(fires), [false; 3]);
        hub.observe(n1, &create);
        assert_eq!([n1, n2, n2].map(fires), [false; 3]);
        hub.observe(n1, &create);
        assert_eq!([n1, n1].map(fires), [false, true]);
    }

    #[test]
    fn a_count_has_its_nodes_and_the_operations_that_followed_on_the_same_node() {
        let (hub, [n1, n2]) = (EventHub::default(), [0, 1].map(NodeId));
        [n1, n2].into_iter().for_each(|node| hub.node_is_ready(node));
        for (node, path) in [(n1, "k"), (n2, "x"), (n1, "z"), (n1, "y"), (n1, "k"), (n1, "x")] {
            hub.observe(node, &write(path));
        }
        let counts = hub.counts();
        assert_eq!(counts[0].successors, ["before write z", "before write y"]);
        assert_eq!([&counts[0].nodes[..], &counts[1].nodes], [&[n1][..], &[n1, n2]]);
    }

    #[test]
    fn nothing_is_held_from_a_kill_until_the_next_start() {
        let (hub, node) = (Arc::new(EventHub::default()), NodeId(0));
        let _armed = hub.arm(Trigger::new(write("*.wal"), vec![node]));
        hub.node_is_ready(node);
        hub.abandon(node, |_| panic!("nothing is held"));
        assert!(hub.observe_held(node, &write("1.wal"), Some(7)).is_none());
        hub.node_starts(node);
        hub.node_is_ready(node);
        assert!(hub.observe_held(node, &write("1.wal"), Some(7)).is_some());
    }
}
