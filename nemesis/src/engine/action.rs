//! Turns the action of a step into an active fault.

use crate::cluster::{ActiveFault, Cluster, Injection};
use crate::fault::{Fault, Victims};
use crate::mechanisms::catalogued::Catalogued;
use crate::mechanisms::command::Command;
use crate::mechanisms::directed::{DirectedLinks, Route};
use crate::registry::{Connections, slow_function};
use crate::scenario::directed::Effect;
use crate::scenario::{Action, Target};
use crate::shape::Shape;
use serde_json::Value;
use targets_core::links::NodeId;

/// `seen` is what the history says about the step. Returns the id of its fault.
pub(super) fn begin_action(
    cluster: &mut Cluster,
    mut injection: Injection,
    action: &Action,
    nodes: Vec<NodeId>,
    seen: Value,
) -> u32 {
    let other_side = match action {
        Action::Isolate(Some(Target::Nodes(other)))
        | Action::Directed(_, Some(Target::Nodes(other))) => Some(other.clone()),
        Action::Exact(_, fault) => Some(fault.named_nodes()),
        _ => None,
    };
    injection.involved.extend(nodes.iter().chain(other_side.iter().flatten()));
    let fault: Box<dyn ActiveFault> = match action {
        Action::Named(fault, pattern) => fault.create(cluster, nodes, pattern),
        Action::Command(name) if cluster.roster.procedures.contains_key(name) => {
            super::new_procedure(nodes[0])
        }
        Action::Command(_) => Command::new(nodes[0]),
        Action::Directed(directed, _) => {
            let route =
                Route { text: directed.text.0.clone(), senders: nodes, receivers: other_side };
            match directed.effect.clone() {
                Effect::Link(link) => Box::new(DirectedLinks(route, link)),
                Effect::Connections(fault) => Box::new(Connections { route, fault }),
            }
        }
        Action::Slow { function, delay_ms } => {
            slow_function(action.leading_words(), nodes, Some(function.clone()), *delay_ms)
        }
        Action::FailOperation | Action::Hold => unreachable!("these follow only an event"),
        Action::Isolate(_) => {
            let mut other = other_side.unwrap_or_else(|| cluster.roster.victims());
            other.retain(|node| !nodes.contains(node));
            Catalogued::new(Fault::Partition(Shape::Split { one: nodes, other }))
        }
        Action::Kill => Catalogued::new(Fault::Kill { on: Victims::Nodes(nodes) }),
        Action::Pause => Catalogued::new(Fault::Pause { on: Victims::Nodes(nodes) }),
        Action::PowerOff(survivors) => {
            let mut fault = Catalogued::new(Fault::Power { on: Victims::Nodes(nodes), torn: None });
            fault.survivors.clone_from(survivors);
            fault
        }
        Action::Wipe => Catalogued::new(Fault::Wipe { on: nodes }),
        Action::Exact(_, fault) => Catalogued::new(fault.clone()),
    };
    cluster.inject(injection, fault, seen)
}
