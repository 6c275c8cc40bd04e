//! Faults that a program implements itself. They are reported, limited and healed like any other,
//! even if they panic.

use super::{FaultType, Mechanism};
use crate::cluster::{
    ActiveFault, Cluster, NodeState, Observation, Skip, Step, Taken, Turn, action_on,
};
use crate::fault::Need;
use crate::ledger::{EntryId, Undo, UndoCommand};
use crate::shape::list;
use serde_json::{Value, json};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use targets_core::environment::FaultFacts;
use targets_core::environment::{Environment, FaultKind, Reason};
use targets_core::links::{LinkMatrix, NodeId};
use targets_core::seed::Stream;

const OBSERVE_EVERY_MS: u64 = 5;

/// The text of an error goes into the history.
pub type FaultResult<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// A new kind of fault, for [`FaultType::custom`]. Each injection has a value of its own.
///
/// An error or a panic in `apply` or `observe` makes the fault indeterminate, and ends it at once.
/// No method should block, because all faults share a thread.
pub trait CustomFault: Send + Sync {
    /// Begins the fault.
    fn apply(&mut self, context: &mut FaultContext<'_>) -> FaultResult;

    /// Says whether the fault has taken effect; it counts only once it has. This is called every
    /// few milliseconds until the fault ends, and may act too.
    fn observe(&mut self, context: &mut FaultContext<'_>) -> FaultResult<bool>;

    /// Undoes what [`FaultContext`] does not restore, even after a failed `apply`. After an error
    /// it is repeated until a deadline. If it never succeeds, the fault is reported as not healed.
    fn undo(&mut self, _context: &mut FaultContext<'_>) -> FaultResult {
        Ok(())
    }
}

impl FaultType {
    /// A fault with its own implementation, in a class of its own.
    pub const fn custom(
        name: &'static str,
        about: &'static str,
        needs: &'static [Need],
        create: fn() -> Box<dyn CustomFault>,
    ) -> Self {
        Self {
            needs,
            observed_by: "its own check",
            undone_by: "its own undo; its links and nodes are restored",
            ..Self::with_mechanism(name, about, Mechanism::Custom(create))
        }
    }
}

/// What a [`CustomFault`] acts on.
pub struct FaultContext<'a> {
    cluster: &'a mut Cluster<'a>,
    id: u32,
    targets: &'a [NodeId],
    /// The states of the processes that it has hit, by node.
    evidence: &'a mut Value,
    has_used_environment: &'a mut bool,
}

impl std::fmt::Debug for FaultContext<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FaultContext").field("targets", &self.targets).finish_non_exhaustive()
    }
}

impl<'a> FaultContext<'a> {
    /// The nodes that the step has named or chosen.
    pub fn targets(&self) -> &'a [NodeId] {
        self.targets
    }

    /// The time since the fault began, which is virtual in a simulation.
    pub fn elapsed(&self) -> Duration {
        Duration::from_millis(self.cluster.now_ms - self.cluster[self.id].start_ms)
    }

    /// Random choices that the seed of the run repeats.
    pub fn random(&mut self) -> &mut Stream {
        &mut self.cluster.stream
    }

    /// Kills a node until the fault ends. Fails if it is down, or if `max-down` spares it.
    pub fn kill(&mut self, node: NodeId) -> FaultResult {
        let taken = self.cluster.take_by_kill(self.id, node);
        self.record(node, taken)
    }

    /// Pauses a node until the fault ends. Fails if it does not run, or if `max-down` spares it.
    pub fn pause(&mut self, node: NodeId) -> FaultResult {
        if let Some(pid) = self.cluster.environment.orphan_pid(node) {
            self.cluster.write_down(self.id, &format!("pause {node}"), Undo::resume(pid))?;
        }
        let taken = self.cluster.take_by_pause(self.id, node);
        self.record(node, taken)
    }

    /// Sets links until the next call or the end of the fault, in addition to other faults.
    /// `change` is given clear links.
    pub fn set_links(&mut self, change: impl FnOnce(&mut LinkMatrix)) -> FaultResult {
        let nodes = self.cluster.environment.nodes();
        let mut layer = LinkMatrix::clear(nodes);
        change(&mut layer);
        if layer.nodes() != nodes {
            return Err(format!("the links must be those of {nodes} nodes").into());
        }
        Ok(self.cluster.set_layer(self.id, self.cluster.spare_clients(layer))?)
    }

    /// Every other primitive. No limit and no ledger covers these: only [`CustomFault::undo`] does.
    pub fn environment(&mut self) -> &mut dyn Environment {
        *self.has_used_environment = true;
        &mut self.cluster.environment
    }

    fn record(&mut self, node: NodeId, taken: Taken) -> FaultResult {
        match taken {
            Taken::Confirmed(seen) => self.evidence[node.to_string()] = json!(seen),
            Taken::Unconfirmed(why, _) | Taken::Skipped(why) => return Err(why.into()),
        }
        Ok(())
    }
}

/// Nothing once it is undone, or if it could not be created.
type Instance = Option<Box<dyn CustomFault>>;

/// Keeps the errors and panics of a custom fault from the engine. Built-in faults have no such
/// guard: a simulated system that panics below one of them has to become a finding.
pub(super) struct Guarded {
    create: fn() -> Box<dyn CustomFault>,
    /// Open until its own undo has succeeded.
    entry: Option<EntryId>,
    fault: AssertUnwindSafe<Instance>,
    targets: Vec<NodeId>,
    evidence: Value,
    has_used_environment: bool,
    has_failed: bool,
    /// A panic would only be printed again, so such an undo is not repeated.
    undo_panic: Option<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("it panicked: {0}")]
struct Panicked(String);

#[derive(Debug, thiserror::Error)]
#[error("its effect was not observed")]
struct NotObserved;

impl Guarded {
    pub(super) fn new(create: fn() -> Box<dyn CustomFault>, targets: Vec<NodeId>) -> Box<Self> {
        let fault = AssertUnwindSafe(None);
        Box::new(Self {
            create,
            entry: None,
            fault,
            targets,
            evidence: json!({}),
            has_used_environment: false,
            has_failed: false,
            undo_panic: None,
        })
    }

    fn call<T>(
        &mut self,
        cluster: &mut Cluster,
        id: u32,
        method: impl FnOnce(&mut Instance, &mut FaultContext<'_>) -> FaultResult<T>,
    ) -> FaultResult<T> {
        let Self { fault, targets, evidence, has_used_environment, .. } = self;
        let mut context = FaultContext { cluster, id, targets, evidence, has_used_environment };
        catch_unwind(AssertUnwindSafe(|| method(fault, &mut context))).unwrap_or_else(|panic| {
            let text = targets_core::threads::panic_message(&*panic).unwrap_or("no message");
            Err(Panicked(text.to_owned()).into())
        })
    }

    fn give_up(&mut self, cluster: &mut Cluster, id: u32, why: &(dyn std::error::Error + 'static)) {
        self.has_failed = true;
        let mut seen = match cluster[id].outcome {
            Some(Step::Installed) => FaultFacts::refutation(Reason::Unconfirmed).to_evidence(),
            _ => self.evidence.clone(),
        };
        if why.is::<Panicked>() {
            FaultFacts { reason: Some(Reason::TestPanicked), ..FaultFacts::default() }
                .add_to(&mut seen);
        }
        cluster.report_effect(id, false, why.to_string(), seen);
        cluster[id].turn = None;
        cluster.end_fault(id);
    }
}

impl ActiveFault for Guarded {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip> {
        let text = format!("{} on {}", cluster[id].name, list(&self.targets));
        let mut action = action_on(FaultKind::Other, &self.targets);
        action.has_unrecorded_steps = true;
        cluster.announce_step(id, &text, &action, seen);
        let vanishes = Undo::Vanishes { with: "the run's own nodes".to_owned() };
        let own = UndoCommand::InProcess { custom_fault: cluster[id].name.clone() };
        self.entry = Some(cluster.ledger.before_command(id, &text, vanishes, Some(own))?);
        cluster[id].turn = Some(Turn::Regular);
        let create = self.create;
        match self.call(cluster, id, |fault, context| fault.insert(create()).apply(context)) {
            Ok(()) => self.observe(cluster, id)?,
            Err(error) => self.give_up(cluster, id, &*error),
        }
        Ok(())
    }

    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        match self.call(cluster, id, |fault, context| {
            fault.as_mut().map_or(Ok(false), |it| it.observe(context))
        }) {
            Ok(true) if cluster[id].outcome.is_none() => {
                let text = format!("it has taken effect on {}", list(&self.targets));
                cluster.report_effect(id, true, text, self.evidence.clone());
            }
            Ok(_) => {}
            Err(error) => self.give_up(cluster, id, &*error),
        }
        Ok(())
    }

    fn undo(&mut self, cluster: &mut Cluster, id: u32) -> Result<Option<Observation>, Skip> {
        if cluster[id].outcome.is_none() {
            self.give_up(cluster, id, &NotObserved);
        }
        cluster[id].turn = None;
        if self.undo_panic.is_some() {
            return Ok(self.undo_panic.clone().map(Observation::unconfirmed));
        }
        let undone = self.call(cluster, id, |fault, context| {
            fault.iter_mut().try_for_each(|it| it.undo(context))?;
            drop(fault.take());
            Ok(())
        });
        // It may not have got as far as resuming what it had paused by itself.
        if (self.has_failed || undone.is_err()) && std::mem::take(&mut self.has_used_environment) {
            for node in cluster.all_nodes() {
                if cluster.state(node) == NodeState::Up {
                    let _ = cluster.resume(node);
                }
            }
        }
        let Err(error) = undone else {
            // If this is not written, `heal` only asks for a needless check.
            let _ = self.entry.take().map(|entry| cluster.ledger.undone(entry));
            return Ok(None);
        };
        self.undo_panic = error.is::<Panicked>().then(|| error.to_string());
        Ok(Some(Observation::unconfirmed(error.to_string())))
    }

    fn wake_ms(&self, cluster: &Cluster, id: u32) -> Option<u64> {
        cluster[id].turn.map(|_| cluster.now_ms + OBSERVE_EVERY_MS)
    }
}
