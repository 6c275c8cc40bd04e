//! Faults at one kind of call, for explorations and for the work list of a hunt. Pure.

use checkers_core::service::calls::Call;
use nemesis::scenario::Roster;
use nemesis::scenario::step::{Action, Directed, Effect, StepKind, Target, Wording};
use targets_core::connections::{ConnectionEffect, ConnectionFault, Replies};
use targets_core::links::{Link, NodeId};

const EFFECTS: [ConnectionEffect; 6] = [
    ConnectionEffect::DropRequest,
    ConnectionEffect::DropReply,
    ConnectionEffect::HoldReply,
    ConnectionEffect::RejectRequest,
    ConnectionEffect::ReplaceReply,
    ConnectionEffect::KillCaller,
];

/// `INSERT from api to db`.
pub(crate) fn describe(call: &Call) -> String {
    let server = if call.server.is_empty() { "the nodes" } else { &call.server };
    format!("{} from {} to {server}", call.name, call.caller)
}

pub(crate) fn is_http(call: &Call) -> bool {
    call.name.contains(" /")
}

/// The effects that its protocol supports.
pub(crate) fn effects_on(call: &Call) -> impl Iterator<Item = ConnectionEffect> {
    EFFECTS.into_iter().filter(|it| is_http(call) || !it.is_error_response())
}

/// Nothing if the system file spares one of its ends.
pub(crate) fn step_at(
    call: &Call,
    effect: ConnectionEffect,
    replies: Replies,
    roster: &Roster,
) -> Option<StepKind> {
    let mut fault = ConnectionFault::new(effect, replies);
    fault.named = Some(call.name.clone());
    step_between_ends(call, Effect::Connections(fault), roster)
}

/// Delays all packets from the caller of this call to its server.
pub(crate) fn delay_of_requests(call: &Call, delay_ms: u32, roster: &Roster) -> Option<StepKind> {
    let link = Link { delay_us: delay_ms * 1000, ..Link::default() };
    step_between_ends(call, Effect::Link(link), roster)
}

fn step_between_ends(call: &Call, effect: Effect, roster: &Roster) -> Option<StepKind> {
    let [callers, servers] = [&call.caller, &call.server].map(|role| {
        let nodes = (0..).map(NodeId).zip(&roster.labels);
        Vec::from_iter(nodes.filter(|(_, label)| label.role == *role).map(|(node, _)| node))
    });
    let is_spared = |node| roster.spared.contains(node) && !roster.mocks.contains(node);
    if callers.iter().chain(&servers).any(is_spared) {
        return None;
    }
    // A fault of connections is written in the direction of its replies.
    let (from, to) =
        if matches!(effect, Effect::Link(_)) { (callers, servers) } else { (servers, callers) };
    let directed = Directed { effect, text: Wording::default() };
    let step = StepKind::Inject {
        action: Action::Directed(directed, Some(Target::Nodes(to))),
        target: Target::Nodes(from),
        length_ms: None,
    };
    // This also keeps a name with quotes or semicolons from becoming further steps.
    step.is_valid(roster).then_some(step)
}
