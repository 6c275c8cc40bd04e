//! Describes a fault as data, for the history.

use crate::fault::{Fault, MemberPlay, Scope};
use crate::registry::{self, FaultType};
use crate::shape::Shape;
use serde_json::{Value, json};
use targets::environment::{FaultAction, FaultKind};
use targets::links::NodeId;

/// What the fault of this name does in a cluster of so many nodes.
pub(super) fn of_fault(name: &str, fault: &Fault, nodes: u8) -> FaultAction {
    let names = |nodes: &[NodeId]| nodes.iter().map(ToString::to_string).collect::<Vec<_>>();
    let mut action = FaultAction::default();
    (action.kind, action.nodes) = (kind_of(fault), names(&fault.named_nodes()));
    match fault {
        Fault::Partition(Shape::Split { one, other }) => {
            action.sides = Some([names(one), names(other)]);
        }
        Fault::Partition(shape) => {
            let cuts = shape.cuts(nodes).into_iter();
            action.cuts = cuts.map(|(from, to)| [from.to_string(), to.to_string()]).collect();
        }
        Fault::Links { on: Scope::Everywhere, .. }
        | Fault::AnswersLost { on: Scope::Everywhere, .. } => {
            action.nodes = (0..nodes).map(|node| NodeId(node).to_string()).collect();
        }
        Fault::Rejoin { .. } | Fault::ElectionStorm { .. } | Fault::DeposedLeaders { .. } => {
            action.has_unrecorded_steps = true;
        }
        // The engine undoes these as kills.
        Fault::Kill { .. } if registry::find(name).is_some_and(FaultType::damages_files) => {
            (action.kind, action.stops_nodes) = (FaultKind::Disk, true);
        }
        Fault::Kill { .. } if registry::find(name).is_some_and(FaultType::is_shutdown) => {
            (action.kind, action.stops_nodes, action.is_gradual) = (FaultKind::Other, true, true);
        }
        _ => {}
    }
    action
}

/// A user's command, whose effect is unknown.
pub(super) fn of_command(node: NodeId) -> FaultAction {
    let mut action = FaultAction::default();
    (action.nodes, action.is_gradual) = (vec![node.to_string()], true);
    action
}

/// An operation that is held at an event.
pub(super) fn of_hold(node: NodeId) -> FaultAction {
    let mut action = FaultAction::default();
    (action.nodes, action.kind) = (vec![node.to_string()], FaultKind::Disk);
    action
}

fn kind_of(fault: &Fault) -> FaultKind {
    match fault {
        Fault::Partition(_)
        | Fault::DeposedLeaders { .. }
        | Fault::Members { play: MemberPlay::Minority, .. } => FaultKind::Partition,
        Fault::ClientsCut { .. } | Fault::AnswersLost { .. } | Fault::Links { .. } => {
            FaultKind::Network
        }
        Fault::Kill { .. } | Fault::Rejoin { .. } | Fault::ElectionStorm { .. } => FaultKind::Crash,
        Fault::Pause { .. } => FaultKind::Pause,
        Fault::Power { .. } => FaultKind::Power,
        Fault::Wipe { .. } | Fault::Disks { .. } => FaultKind::Disk,
        Fault::Clocks { .. } | Fault::WallClocks { .. } => FaultKind::Clock,
        Fault::Pace { .. } | Fault::Members { .. } => FaultKind::Other,
    }
}

/// Adds an action to the evidence of a report.
pub(super) fn record(action: &FaultAction, seen: &mut Value) {
    if seen.is_object() || seen.is_null() {
        seen[FaultAction::KEY] = json!(action);
    }
}
