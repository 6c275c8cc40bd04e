//! The cluster under faults: one list of active faults, the ledger, the limits, and the nodes.
//!
//! An [`ActiveFault`] owns its state. What several faults share is kept here, so that either can
//! end first, and so that it is restored whatever becomes of the fault:
//!
//! **Links.** Each fault has a layer; what the links do is all layers together. **Clocks, disks and
//! paces** are layered in the same way.
//!
//! **Processes.** A node belongs to at most one fault, the one that killed or paused it:
//!
//! * a dead or starting node is left to its fault: a second kill or pause skips it, and says so; if
//!   it has nobody else to take, it takes one of the running nodes by lot;
//! * a paused node can be killed: it then belongs to the kill, and the pause has nothing to resume;
//! * the end of a fault brings back its own nodes, and a fault has healed when they all serve;
//! * a node that died by itself belongs to nobody. That is a finding: it stays dead until the heal,
//!   unless [`Roster::restarts_crashed`] is set;
//! * but one that died while a disk fault made its disk fail belongs to that fault.

mod active;
mod calls;
mod crashed;
mod limits;
mod links;
mod machines;
mod membership;
mod news;
mod nodes;
mod observe;
mod reports;
mod speed;
mod traffic;
mod undo;
mod watch;

pub(crate) use active::{ActiveFault, Answer, Effect, Origin, Remains, Skip, Stage, Turn};
pub use calls::{WorkerActivity, WorkerCalls};

pub(crate) use crashed::{STOP_WITHIN_MS, refusal};
pub(crate) use membership::MembershipGuard;
pub(crate) use nodes::{NodeState, Taken};
pub(crate) use observe::Observation;
pub use reports::{Happened, Step};
pub(crate) use reports::{action_on, record_action, step_evidence};
pub(crate) use speed::Speed;

use crate::ledger::{EntryId, Ledger, LedgerError, Undo};
use crate::machine::Machine;
use crate::roster::Roster;
use crate::settings::ClusterSettings;
use serde_json::Value;
use std::ops::{Index, IndexMut};
use std::panic::AssertUnwindSafe;
use std::sync::mpsc::Receiver;
use std::time::Duration;
use targets_core::environment::{Environment, FaultAction};
use targets_core::links::NodeId;
use targets_core::seed::Stream;

/// How long a window stays open for an effect that takes a while to be seen.
const SEEN_WITHIN_MS: u64 = 2500;

/// When a start or a probe that failed is tried again.
pub(crate) const RETRY_MS: u64 = 100;

/// The end of a fault that lasts until it is healed.
pub(crate) const UNTIL_HEALED_MS: u64 = u64::MAX / 4;

/// How patient the engine is.
#[derive(Clone, Copy, Debug)]
pub struct EngineOptions {
    /// How long a probe may take over a clear link.
    pub probe_wait: Duration,
    /// What the links take by themselves, beside that: nothing on one machine.
    pub calm_delay: Duration,
    /// How long a node that was started may take to serve.
    pub serving_deadline: Duration,
    /// How long the cluster may take to let everybody vote again, however often it is asked.
    pub members_deadline: Duration,
}

impl Default for EngineOptions {
    fn default() -> Self {
        Self {
            probe_wait: Duration::from_millis(20),
            calm_delay: Duration::ZERO,
            serving_deadline: Duration::from_millis(5000),
            members_deadline: Duration::from_millis(20_000),
        }
    }
}

/// Runs the commands of a system's file.
pub trait CommandRunner: Send + Sync {
    /// Starts the command of a fault on a node, or its undo. The result is the end of its output,
    /// or why it failed.
    fn start(&self, fault: &str, node: NodeId, is_undo: bool) -> Receiver<Result<String, String>>;

    /// Whether the fault has an undo.
    fn has_undo(&self, fault: &str) -> bool;

    /// The container and the words of that undo, if the node outlives the run.
    fn lasting_undo(&self, fault: &str, node: NodeId) -> Option<(String, Vec<String>)>;

    /// Starts the commands of an invariant.
    fn query(
        &self,
        _query: targets_core::inspection::Query,
    ) -> Option<Receiver<Vec<targets_core::inspection::CommandResult>>> {
        None
    }
}

/// Faults see no particular environment, so that they can be trait objects and are compiled once.
pub(crate) type Cluster<'e> = ClusterOf<dyn Environment + 'e>;

/// It is indexed by the id of an active fault, and by node.
pub(crate) struct ClusterOf<E: ?Sized> {
    /// Ordered by id.
    pub(crate) active: Vec<Injection>,
    last_id: u32,
    pub(crate) ledger: Ledger,
    /// It spares the nodes that are outside the cluster now.
    pub(crate) roster: Roster,
    pub(crate) whole_roster: Roster,
    pub(crate) settings: ClusterSettings,
    pub(crate) options: EngineOptions,
    pub(crate) membership: MembershipGuard,
    nodes: Vec<Node>,
    pub(crate) leaders: news::Leaders,
    /// A node whose host is lost.
    pub(crate) lost: Option<(NodeId, String)>,
    calls: calls::CallObserver,
    /// Whether the last `error-responses` that hit a call did so before its delivery.
    pub(crate) has_rejected_request: bool,
    /// It is measured only for an adaptive plan.
    pub(crate) speed: Option<Speed>,
    healing: Option<undo::Healing>,
    pub(crate) outbox: reports::Outbox,
    pub(crate) stream: Stream,
    pub(crate) now_ns: u64,
    pub(crate) now_ms: u64,
    pub(crate) runner: Option<AssertUnwindSafe<Box<dyn CommandRunner>>>,
    pub(crate) environment: E,
}

#[derive(Clone, Default)]
pub(crate) struct Node {
    state: NodeState,
    exits: crashed::Exits,
    /// If it has damaged files, how often it has exited since the last damage.
    pub(crate) exits_after_damage: Option<u8>,
    /// Whether it has exited by itself, and has not been ready since.
    has_exited: bool,
    /// Whether the operator's command failed at the last attempt to start it.
    pub(super) has_restart_command_failed: bool,
    /// The ledger's entry of a process that could outlive the run.
    orphan: Option<EntryId>,
    /// What its machine was set to; nothing if that is not known.
    machine: Option<Machine>,
    /// Those that its start command leaves out of the members.
    known_outsiders: Vec<NodeId>,
    /// Whether it has ever been removed from a cluster that grows and shrinks.
    has_left: bool,
}

/// An entry of the list: a fault, with what every kind of fault has.
#[derive(Default)]
pub(crate) struct Injection {
    pub(crate) id: u32,
    pub(crate) name: String,
    pub(crate) origin: Origin,
    /// Every node that its step has named or chosen.
    pub(crate) involved: Vec<NodeId>,
    pub(crate) start_ms: u64,
    pub(crate) stop_ms: u64,
    /// A `heal` step waits until then.
    pub(crate) earliest_heal_ms: u64,
    /// Whether its window stays open because it has not taken effect yet.
    pub(crate) needs_overtime: bool,
    /// Until when the next step waits for its outcome.
    pub(crate) awaited_until_ms: u64,
    pub(crate) stage: Stage,
    pub(crate) turn: Option<Turn>,
    pub(crate) effects: Vec<Effect>,
    /// Installed or indeterminate, once that is reported.
    pub(crate) outcome: Option<Step>,
    /// What it does, if its target was chosen only when it began.
    pub(crate) aimed: Option<FaultAction>,
    pub(crate) entries: Vec<EntryId>,
    /// Of a procedure: what went wrong with one of its faults.
    pub(crate) failed_part: Option<String>,
    links: links::LinkLayer,
    machines: machines::MachineLayer,
    undoing: undo::Undoing,
    /// It is taken out while one of its methods runs.
    fault: Option<Box<dyn ActiveFault>>,
}

impl Injection {
    pub(crate) fn new(id: u32, name: &str, origin: Origin, start_ms: u64, stop_ms: u64) -> Self {
        let (name, awaited_until_ms) = (name.to_owned(), start_ms + SEEN_WITHIN_MS);
        Self { id, name, origin, start_ms, stop_ms, awaited_until_ms, ..Self::default() }
    }

    /// Enters [`Stage::SelfPaced`]. The next step waits for the outcome, however long that takes.
    pub(crate) fn pace_itself(&mut self, turn: Turn, effect: Effect) {
        (self.stage, self.turn, self.awaited_until_ms) = (Stage::SelfPaced, Some(turn), u64::MAX);
        self.effects.push(effect);
    }

    pub(crate) fn has(&self, effect: &Effect) -> bool {
        self.effects.contains(effect)
    }

    /// When it ends: with its window, or a little later if nobody has seen yet what it does.
    fn due_ms(&self) -> u64 {
        let unseen =
            self.needs_overtime || self.machines.watch.is_some() || self.links.awaits_first_look();
        self.stop_ms + if unseen && self.outcome.is_none() { SEEN_WITHIN_MS } else { 0 }
    }
}

impl<E: Environment> ClusterOf<E> {
    /// All nodes run. Ids up to `last_id` are taken.
    pub(crate) fn new(
        environment: E,
        last_id: u32,
        ledger: Ledger,
        stream: Stream,
        options: EngineOptions,
    ) -> Result<Self, LedgerError> {
        let node = Node { machine: Some(Machine::default()), ..Node::default() };
        let mut new = Self {
            active: Vec::new(),
            last_id,
            ledger,
            roster: Roster::default(),
            whole_roster: Roster::default(),
            settings: ClusterSettings::default(),
            options,
            membership: MembershipGuard::default(),
            nodes: vec![node; environment.nodes().into()],
            leaders: news::Leaders::default(),
            lost: None,
            calls: calls::CallObserver::default(),
            has_rejected_request: false,
            speed: None,
            healing: None,
            outbox: reports::Outbox::default(),
            stream,
            now_ns: 0,
            now_ms: 0,
            runner: None,
            environment,
        };
        let cluster: &mut Cluster = &mut new;
        cluster.all_nodes().try_for_each(|node| cluster.remember_orphan(node))?;
        Ok(new)
    }
}

impl Cluster<'_> {
    pub(crate) fn next_id(&mut self) -> u32 {
        self.last_id += 1;
        self.last_id
    }

    /// The entry of a step's fault that begins now.
    pub(crate) fn new_injection(
        &mut self,
        name: &str,
        origin: Origin,
        length_ms: Option<u64>,
    ) -> Injection {
        let stop_ms = length_ms.map_or(UNTIL_HEALED_MS, |ms| self.now_ms + ms.max(1));
        Injection::new(self.next_id(), name, origin, self.now_ms, stop_ms)
    }

    /// Every fault begins here. `seen` is what the history says of its step or its window.
    pub(crate) fn inject(
        &mut self,
        injection: Injection,
        fault: Box<dyn ActiveFault>,
        seen: Value,
    ) -> u32 {
        let id = injection.id;
        self.active.insert(self.active.partition_point(|it| it.id < id), injection);
        self.hand_over(id, fault, seen);
        id
    }

    /// Applies `fault` under this id, in place of any that has prepared for it.
    pub(crate) fn hand_over(&mut self, id: u32, fault: Box<dyn ActiveFault>, seen: Value) {
        self[id].fault = Some(fault);
        self.call(id, |fault, cluster| fault.apply(cluster, id, seen));
    }

    pub(crate) fn take_turn(&mut self, turn: Turn) {
        self.for_each_fault(
            |it| it.turn == Some(turn) && it.stage != Stage::Failed,
            |cluster, id| {
                cluster.call(id, |fault, cluster| fault.observe(cluster, id));
            },
        );
    }

    /// Calls a method of a fault. Nothing if that skips the fault, or if another method runs.
    fn call<T>(
        &mut self,
        id: u32,
        method: impl FnOnce(&mut dyn ActiveFault, &mut Self) -> Result<T, Skip>,
    ) -> Option<T> {
        let mut fault = self.find_mut(id)?.fault.take()?;
        let result = method(&mut *fault, self);
        self.find_mut(id)?.fault.get_or_insert(fault);
        result.map_err(|skip| self.finish(id, Step::Skipped, skip.text, skip.seen)).ok()
    }

    /// Visits the faults that qualify now. A visit may add faults, or finish its own.
    fn for_each_fault(
        &mut self,
        qualifies: impl Fn(&Injection) -> bool,
        mut visit: impl FnMut(&mut Self, u32),
    ) {
        let mut ids = Vec::new();
        for active in &self.active {
            if qualifies(active) {
                ids.push(active.id);
            }
        }
        for id in ids {
            visit(self, id);
        }
    }

    /// Writes down how an active fault is undone. It must not be applied if that fails.
    pub(crate) fn write_down(
        &mut self,
        id: u32,
        text: &str,
        undo: Undo,
    ) -> Result<(), LedgerError> {
        let entry = self.ledger.before(id, text, undo)?;
        self[id].entries.push(entry);
        Ok(())
    }

    /// Reports the last step of a fault, and takes it off the list.
    pub(crate) fn finish(&mut self, id: u32, step: Step, text: String, seen: Value) {
        self.report_step(id, step, text, seen);
        let finished = self.active.extract_if(.., |it| it.id == id).take(1);
        for entry in finished.filter(|_| step != Step::HealFailed).flat_map(|it| it.entries) {
            // Not written, it is only undone once more, which does no harm.
            let _ = self.ledger.undone(entry);
        }
    }

    /// Lets a fault end now.
    pub(crate) fn end_fault(&mut self, id: u32) {
        let now_ms = self.now_ms;
        if let Some(active) = self.find_mut(id) {
            active.stop_ms = active.stop_ms.min(now_ms.max(active.earliest_heal_ms));
        }
    }

    /// Whether it is still worth waiting for its effect to be seen.
    pub(crate) fn is_being_applied(&self, id: u32) -> bool {
        self.find(id).is_some_and(|it| {
            it.stage == Stage::Waiting || it.outcome.is_none() && self.now_ms < it.awaited_until_ms
        })
    }

    /// Whether it is neither healed nor given up, so that `heal` waits for it. A crashed node,
    /// which a membership change may need, only returns at the end of the run.
    pub(crate) fn is_in_force(&self, id: u32) -> bool {
        self.find(id).is_some_and(|it| {
            it.stage != Stage::Failed && (!it.has(&Effect::Removal) || self.strays().is_empty())
        })
    }

    fn is_in_procedure(&self, fault: &Injection) -> bool {
        matches!(fault.origin, Origin::Procedure(id) if self.find(id).is_some())
    }

    pub(crate) fn has_effect(&self, effect: &Effect) -> bool {
        self.active.iter().any(|it| it.has(effect))
    }

    /// Whether a fault waits for something that sends no news.
    pub(crate) fn needs_polling(&self) -> bool {
        self.active.iter().any(|it| {
            it.turn.is_some_and(|turn| Turn::POLLED.contains(&turn)) && it.stage != Stage::Failed
        })
    }

    pub(crate) fn poll_faults(&mut self) {
        for turn in Turn::POLLED {
            if turn == Turn::Removal {
                self.update_membership_guard();
            }
            self.take_turn(turn);
        }
    }

    /// When a fault next has something to do without news.
    pub(crate) fn faults_wake_ms(&self) -> Option<u64> {
        let wake_ms = |active: &Injection| {
            let (next_ms, end_ms) = match active.stage {
                Stage::Waiting | Stage::SelfPaced => (None, None),
                Stage::Holding => (active.links.next_look_ms(), Some(active.due_ms())),
                Stage::Undoing => (Some(active.undoing.retry_ms), Some(active.undoing.deadline_ms)),
                Stage::Failed => return None,
            };
            let watch_ms = active.machines.watch.as_ref().map(|watch| watch.next_ms);
            let own_ms = active.fault.as_ref()?.wake_ms(self, active.id);
            [next_ms, end_ms, watch_ms, own_ms].into_iter().flatten().min()
        };
        self.active.iter().filter_map(wake_ms).min()
    }

    pub(crate) fn find(&self, id: u32) -> Option<&Injection> {
        self.active.iter().find(|it| it.id == id)
    }

    fn find_mut(&mut self, id: u32) -> Option<&mut Injection> {
        self.active.iter_mut().find(|it| it.id == id)
    }
}

impl Index<u32> for Cluster<'_> {
    type Output = Injection;

    fn index(&self, id: u32) -> &Injection {
        self.find(id).expect("the fault is active")
    }
}

impl IndexMut<u32> for Cluster<'_> {
    fn index_mut(&mut self, id: u32) -> &mut Injection {
        self.find_mut(id).expect("the fault is active")
    }
}

impl Index<NodeId> for Cluster<'_> {
    type Output = Node;

    fn index(&self, node: NodeId) -> &Node {
        &self.nodes[usize::from(node.0)]
    }
}

impl IndexMut<NodeId> for Cluster<'_> {
    fn index_mut(&mut self, node: NodeId) -> &mut Node {
        &mut self.nodes[usize::from(node.0)]
    }
}
