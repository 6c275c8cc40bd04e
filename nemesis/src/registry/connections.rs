//! Faults of single TCP connections.

use super::{FaultType, Feature, Hunted, Mechanism};
use crate::fault::Need;
use targets::connections::ConnectionEffect;

const fn of_connections(
    name: &'static str,
    effect: ConnectionEffect,
    about: &'static str,
) -> FaultType {
    FaultType {
        needs: &[Need::Links],
        feature: Some(Feature::Connections),
        // The hunt of a service adds them.
        hunted: Hunted::Never,
        observed_by: "the number of connections that it has hit",
        undone_by: "packets pass again, and held replies are delivered",
        ..FaultType::with_mechanism(name, about, Mechanism::Connections(effect))
    }
}

pub(super) const LOST_REPLIES: FaultType = of_connections(
    "lost-replies",
    ConnectionEffect::DropReply,
    "For each kind of request in turn, delivers one and resets the connection before its reply.",
);

pub(super) const LATE_REPLIES: FaultType = of_connections(
    "late-replies",
    ConnectionEffect::HoldReply,
    "For each kind of request in turn, holds one reply until the fault ends.",
);

pub(super) const RESET_CONNECTIONS: FaultType = of_connections(
    "reset-connections",
    ConnectionEffect::Reset,
    "Resets every connection of a node that carries data.",
);

pub(super) const ERROR_RESPONSES: FaultType = of_connections(
    "error-responses",
    ConnectionEffect::ReplaceReply,
    "For each kind of HTTP request in turn, responds with 503, before or after its delivery.",
);

/// What histories call a fault with this effect.
#[doc(hidden)]
pub fn name_of_connection_fault(effect: ConnectionEffect) -> &'static str {
    match effect {
        ConnectionEffect::DropReply => LOST_REPLIES.name,
        ConnectionEffect::HoldReply => LATE_REPLIES.name,
        ConnectionEffect::DropRequest => "lost-requests",
        ConnectionEffect::KillCaller => "killed-caller",
        _ if effect.is_error_response() => ERROR_RESPONSES.name,
        _ => RESET_CONNECTIONS.name,
    }
}

/// What a service gets by default beside `mixed`, in runs and in hunts.
#[doc(hidden)]
pub fn service_faults(has_mock: bool) -> impl Iterator<Item = &'static FaultType> {
    [&LOST_REPLIES, &LATE_REPLIES].into_iter().chain(has_mock.then_some(&ERROR_RESPONSES))
}

impl FaultType {
    /// Whether it answers calls with errors, which needs unencrypted HTTP.
    #[doc(hidden)]
    pub fn responds_with_errors(&self) -> bool {
        matches!(self.mechanism, Mechanism::Connections(effect) if effect.is_error_response())
    }
}
