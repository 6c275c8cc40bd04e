//! Faults of the traffic from one service to another.

use targets::connections::{ConnectionEffect, ConnectionFault};
use targets::links::Link;

#[derive(Clone, Debug)]
pub(crate) enum Effect {
    Link(Link),
    Connections(ConnectionFault),
}

/// In its step, a target without nodes stands for the clients.
#[derive(Clone, Debug)]
pub(crate) struct Directed {
    pub(crate) effect: Effect,
    /// Its step, without the length.
    pub(crate) text: String,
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
            Effect::Connections(fault) => same(match fault.effect {
                ConnectionEffect::DropReply => "lost-replies",
                ConnectionEffect::HoldReply => "late-replies",
                _ => "reset-connections",
            }),
        }
    }
}
