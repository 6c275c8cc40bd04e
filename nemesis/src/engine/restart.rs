//! Graceful stops. A node is asked to shut down; once it is gone, its fault is a kill like any
//! other, whose undo starts it again.

use super::at_event::step_evidence;
use super::nodes::NodeState;
use super::{Engine, Stage, Step};
use crate::fault::{Fault, Victims};
use crate::plan::PlannedFault;
use crate::registry::{FaultType, Feature};
use serde_json::{Value, json};
use targets::environment::Environment;
use targets::links::NodeId;

/// How long a node may take to shut down before it is killed.
pub(super) const STOP_WITHIN_MS: u64 = 30_000;

/// A node that is shutting down.
#[derive(Debug)]
pub(super) struct Stopping {
    pub(super) planned: PlannedFault,
    node: NodeId,
    upgrades: bool,
    /// Beyond [`STOP_WITHIN_MS`].
    grace_ms: u64,
    /// Whether the run can do without it.
    is_optional: bool,
}

impl<E: Environment> Engine<E> {
    /// `stop_ms` is when the node is started again, at the earliest.
    pub(super) fn begin_stop(
        &mut self,
        (id, stop_ms): (u32, u64),
        fault: &FaultType,
        node: NodeId,
        seen: Value,
    ) {
        let (name, upgrades) = (fault.name, fault.feature == Some(Feature::Upgrade));
        let deletes = fault.feature == Some(Feature::Deletion);
        let does = Fault::Kill { on: Victims::Nodes(vec![node]) };
        let planned =
            PlannedFault { id, start_ms: self.now_ms, stop_ms, fault: name.to_owned(), does };
        let text = format!("{name} {node}");
        self.report_step(&planned, Step::Asked, text.clone(), step_evidence(&text, seen));
        let asked = match self.state(node) {
            _ if !self.has_room_to_stop(node) => {
                Err("more nodes would be down than max-down allows".to_owned())
            }
            NodeState::Up if deletes => {
                self.environment.begin_delete(node).map_err(|error| error.to_string())
            }
            // A simulated node has nothing to do before it ends.
            NodeState::Up if !self.environment.is_in_real_time() => Ok(()),
            NodeState::Up => self.environment.begin_stop(node).map_err(|error| error.to_string()),
            _ => Err(format!("{node} does not run")),
        };
        if let Err(why) = asked {
            return self.report_step(&planned, Step::Skipped, why, Value::Null);
        }
        // Other faults leave such a node alone.
        self.set_state(node, NodeState::Starting { by: Some(id) });
        // The kubelet kills a pod itself, after a grace period of the pod's own.
        let grace_ms = if deletes { self.options.serving_deadline.as_millis() as u64 } else { 0 };
        self.stopping.push(Stopping { planned, node, upgrades, grace_ms, is_optional: false });
    }

    pub(super) fn is_stopping(&self, node: NodeId) -> bool {
        self.stopping.iter().any(|stopping| stopping.node == node)
    }

    pub(super) fn progress_stops(&mut self) {
        for mut stopping in std::mem::take(&mut self.stopping) {
            // Remembered, because a refusal may come after its scenario has ended.
            stopping.is_optional |= self.is_drawn_step(stopping.planned.id);
            if let Some(why) = self.environment.take_delete_refusal(stopping.node) {
                self.skip_refused_deletion(&stopping, why);
                continue;
            }
            let Stopping { node, ref planned, grace_ms, .. } = stopping;
            let within_ms = STOP_WITHIN_MS + if self.lost.is_some() { 0 } else { grace_ms };
            let is_simulated = !self.environment.is_in_real_time();
            match self.environment.has_stopped(node) {
                Some(how) => self.finish_stop(stopping, Ok(how)),
                None if is_simulated || self.now_ms > planned.start_ms + within_ms => {
                    let killed = self.environment.kill(node).map_err(|error| error.to_string());
                    let late = format!(
                        "{node} was killed, because it did not shut down within {} s",
                        within_ms / 1000
                    );
                    self.finish_stop(
                        stopping,
                        killed.and_then(|_| {
                            if is_simulated { Ok("stopped".to_owned()) } else { Err(late) }
                        }),
                    );
                }
                None => self.stopping.push(stopping),
            }
        }
    }

    fn skip_refused_deletion(&mut self, stopping: &Stopping, why: String) {
        let has_died = self.state(stopping.node).is_dead();
        let state = if has_died { NodeState::Dead { by: None } } else { NodeState::Up };
        self.set_state(stopping.node, state);
        let seen = if stopping.is_optional { json!({ "left_out": true }) } else { Value::Null };
        self.report_step(&stopping.planned, Step::Skipped, why, seen);
    }

    fn finish_stop(&mut self, stopping: Stopping, ended: Result<String, String>) {
        let Stopping { planned, node, upgrades, .. } = stopping;
        let id = planned.id;
        self.gone(node, Some(id));
        let upgraded = if upgrades { self.environment.upgrade(node) } else { Ok(()) };
        self.activate(planned, Stage::Holding);
        match ended.and_then(|how| upgraded.map(|()| how).map_err(|error| error.to_string())) {
            Ok(how) => {
                self.report_effect(id, true, format!("{node} has shut down: {how}"), Value::Null);
            }
            Err(why) => self.report_effect(id, false, why, Value::Null),
        }
    }
}
