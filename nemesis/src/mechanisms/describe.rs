//! Describes a released [`Fault`] for the history, for the ledger and for other faults.

use crate::cluster::{Effect, action_on};
use crate::fault::{Fault, MemberPlay, Scope, Victims};
use crate::ledger::Undo;
use crate::shape::Shape;
use targets_core::environment::{FaultAction, FaultKind};
use targets_core::links::NodeId;

pub(super) const PACKET_SWITCH: &str = "the packet switch, which is part of the controller";

/// What a fault does in a cluster of so many nodes.
pub(super) fn action_of(fault: &Fault, nodes: u8) -> FaultAction {
    let names = |nodes: &[NodeId]| nodes.iter().map(ToString::to_string).collect::<Vec<_>>();
    let mut action = action_on(kind_of(fault), &fault.named_nodes());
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
        _ => {}
    }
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

/// What the ledger says of faults that are gone with the controller.
pub(super) fn vanishes(fault: &Fault) -> Undo {
    let with = match fault {
        Fault::Kill { .. } | Fault::Power { .. } | Fault::Rejoin { .. } => {
            "the run: a dead process needs no undo"
        }
        Fault::Wipe { .. } => "the run, whose own folders the disks are",
        Fault::Pause { .. } => "the nodes' namespace, which the controller owns",
        Fault::Clocks { .. } | Fault::Disks { .. } | Fault::Pace { .. } | Fault::Members { .. } => {
            "the run's own nodes"
        }
        _ => PACKET_SWITCH,
    };
    Undo::Vanishes { with: with.to_owned() }
}

pub(super) fn effects_of(fault: &Fault, members: &[NodeId]) -> Vec<Effect> {
    let mut effects = match fault {
        Fault::Power { .. } => vec![Effect::PowerOff],
        Fault::Wipe { on } => on.iter().copied().map(Effect::Wiped).collect(),
        Fault::Disks { on, .. } => on.iter().copied().map(Effect::FaultyDisk).collect(),
        _ => Vec::new(),
    };
    effects.extend(nodes_taken_away(fault, members).cloned().map(Effect::KeepsAway));
    effects
}

fn nodes_taken_away<'a>(fault: &'a Fault, members: &[NodeId]) -> Option<&'a Vec<NodeId>> {
    match fault {
        Fault::Kill { on: Victims::Nodes(nodes) }
        | Fault::Pause { on: Victims::Nodes(nodes) }
        | Fault::Power { on: Victims::Nodes(nodes), .. } => Some(nodes),
        Fault::Partition(Shape::Split { one, other })
            if members.iter().all(|it| one.contains(it) || other.contains(it)) =>
        {
            [one, other].into_iter().min_by_key(|side| side.len())
        }
        _ => None,
    }
}
