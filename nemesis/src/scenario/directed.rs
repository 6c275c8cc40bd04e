//! Faults of the traffic from one service to another.

use crate::registry::name_of_connection_fault;
use targets_core::connections::{ConnectionEffect, ConnectionFault};
use targets_core::links::Link;

#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    Link(Link),
    Connections(ConnectionFault),
}

/// In its step, a target without nodes stands for the clients.
#[derive(Clone, Debug, PartialEq)]
pub struct Directed {
    pub effect: Effect,
    /// Its step, without the length.
    pub text: Wording,
}

/// The user's own words for a part of a step, which the history repeats. They are no part of the
/// step's value, and only a step that was parsed has any.
#[derive(Clone, Debug, Default)]
pub struct Wording(pub(crate) String);

impl PartialEq for Wording {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Directed {
    /// The name of its fault in the history.
    pub(crate) fn name(&self) -> &'static str {
        self.names().0
    }

    /// The fault of the registry whose requirements, guard rails and exclusions apply.
    pub(crate) fn equivalent_fault(&self) -> &'static str {
        self.names().1
    }

    fn names(&self) -> (&'static str, &'static str) {
        let same = |name| (name, name);
        match &self.effect {
            Effect::Link(link) if link.drop => same("partition-one-way"),
            Effect::Link(link) if link.delay_us > 0 => ("delay", "slow-node"),
            Effect::Link(_) => ("throttle", "narrow-node"),
            Effect::Connections(fault) => {
                match (name_of_connection_fault(fault.effect), fault.effect) {
                    (name, ConnectionEffect::DropRequest) => (name, "reset-connections"),
                    (name, ConnectionEffect::KillCaller) => (name, "kill-one"),
                    (name, _) => same(name),
                }
            }
        }
    }
}
