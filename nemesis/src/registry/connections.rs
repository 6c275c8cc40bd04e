//! Faults of single TCP connections.

use super::{Create, DefaultTarget, FaultType, Feature, Hunted, Mechanism, Request, Verb};
use crate::cluster::{ActiveFault, Cluster, Observation, Origin, Skip, Turn};
use crate::fault::{Fault, Need, Victims};
use crate::mechanisms::catalogued::Catalogued;
use crate::mechanisms::directed::{Route, end_interception, report_armed};
use crate::shape::list;
use serde_json::{Value, json};
use targets_core::connections::{ConnectionEffect, ConnectionFault, Replies};
use targets_core::links::Endpoint;

const fn of_connections(name: &'static str, create: Create, about: &'static str) -> FaultType {
    FaultType {
        needs: &[Need::Links],
        feature: Some(Feature::Connections),
        // The hunt of a service adds them.
        hunted: Hunted::Never,
        observed_by: "the number of connections that it has hit",
        undone_by: "packets pass again, and held replies are delivered",
        default_target: |roster| DefaultTarget::All(roster.callees()),
        ..FaultType::with_mechanism(name, about, Mechanism::BuiltIn(create))
    }
}

pub(super) const LOST_REPLIES: FaultType = of_connections(
    "lost-replies",
    |request| sweep(request, ConnectionEffect::DropReply),
    "For each kind of request in turn, delivers one and resets the connection before its reply.",
);

pub(super) const LATE_REPLIES: FaultType = of_connections(
    "late-replies",
    |request| sweep(request, ConnectionEffect::HoldReply),
    "For each kind of request in turn, holds one reply until the fault ends.",
);

pub(super) const RESET_CONNECTIONS: FaultType = FaultType {
    default_target: |roster| DefaultTarget::OneOf(roster.victims()),
    ..of_connections(
        "reset-connections",
        |request| sweep(request, ConnectionEffect::Reset),
        "Resets every connection of a node that carries data.",
    )
};

pub(super) const ERROR_RESPONSES: FaultType = FaultType {
    default_target: |it| {
        DefaultTarget::All(if it.mocks.is_empty() { it.callees() } else { it.mocks.clone() })
    },
    ..of_connections(
        "error-responses",
        |request| sweep(request, ConnectionEffect::ReplaceReply),
        "For each kind of HTTP request in turn, responds with 503, before or after its \
         delivery.",
    )
};

/// What histories call a fault with this effect.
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
pub fn service_faults(has_mock: bool) -> impl Iterator<Item = &'static FaultType> {
    [&LOST_REPLIES, &LATE_REPLIES].into_iter().chain(has_mock.then_some(&ERROR_RESPONSES))
}

/// Hits each kind of request to these nodes in turn.
fn sweep(request: Request<'_>, effect: ConnectionEffect) -> Box<Connections> {
    let seed = request.stream.draw();
    let is_early = effect.is_error_response() && seed.is_multiple_of(2);
    let effect = if is_early { ConnectionEffect::RejectRequest } else { effect };
    let text = format!("{} on {}", request.fault.name, list(&request.nodes));
    let route = Route { text, senders: request.nodes, receivers: None };
    Box::new(Connections { route, fault: ConnectionFault::new(effect, Replies::EachKind(seed)) })
}

pub(crate) struct Connections {
    pub(crate) route: Route,
    pub(crate) fault: ConnectionFault,
}

impl Connections {
    /// Errors come before and after delivery in turns, so that a short run has both.
    fn takes_turns(&self) -> bool {
        self.fault.effect.is_error_response() && matches!(self.fault.replies, Replies::EachKind(_))
    }
}

impl ActiveFault for Connections {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, seen: Value) -> Result<(), Skip> {
        if self.takes_turns() {
            self.fault.effect = match cluster.has_rejected_request {
                true => ConnectionEffect::ReplaceReply,
                false => ConnectionEffect::RejectRequest,
            };
        }
        self.fault.links = self.route.open(cluster, id, false, seen)?;
        let kills_caller = self.fault.effect == ConnectionEffect::KillCaller;
        cluster[id].turn = kills_caller.then_some(Turn::Regular);
        let armed = cluster.environment.begin_connection_fault(id, &self.fault);
        report_armed(cluster, id, &self.route.text, armed)
    }

    /// Kills the caller whose reply is held for that purpose, and starts it again at once.
    fn observe(&mut self, cluster: &mut Cluster, id: u32) -> Result<(), Skip> {
        if let Some(Endpoint::Node(caller)) =
            cluster.environment.interception_state(id).first_caller
        {
            let mut injection = cluster.new_injection(Verb::KILL.name, Origin::PartOf(id), Some(0));
            injection.involved.push(caller);
            let kill = Catalogued::new(Fault::Kill { on: Victims::Nodes(vec![caller]) });
            cluster.inject(injection, kill, json!({ "part_of": id }));
            cluster[id].turn = None;
            cluster.end_fault(id);
        }
        Ok(())
    }

    fn undo(&mut self, cluster: &mut Cluster, id: u32) -> Result<Option<Observation>, Skip> {
        // A turn is used up only by a fault that has hit a call.
        let has_hit = cluster.environment.interception_state(id).first_caller.is_some();
        if self.takes_turns() && has_hit {
            cluster.has_rejected_request = self.fault.effect == ConnectionEffect::RejectRequest;
        }
        let reads_http = self.fault.effect.is_error_response();
        let hint = if reads_http { "; it cannot read encrypted traffic" } else { "" };
        Ok(Some(end_interception(cluster, id, hint)))
    }
}
