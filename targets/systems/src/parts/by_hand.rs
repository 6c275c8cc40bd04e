//! Protocols that tests step by hand: what goes in, and what comes out.

use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol, RequestId};

/// Steps a node at this time of its clock.
pub(crate) fn step<P: Protocol>(node: &mut P, now_ms: u64, input: Input<P>) -> Vec<Effect<P>> {
    let mut effects = Vec::new();
    node.step(Context { now_ns: now_ms * 1_000_000, entropy: 7 }, input, &mut effects);
    effects
}

/// A message comes in.
pub(crate) fn hear<P: Protocol>(node: &mut P, from: u8, message: P::Message) -> Vec<Effect<P>> {
    step(node, 1, Input::Message { from: NodeId(from), message })
}

/// A client asks.
pub(crate) fn ask<P: Protocol>(node: &mut P, id: u64, request: P::Request) -> Vec<Effect<P>> {
    step(node, 1, Input::Request { id: RequestId(id), request })
}

/// Whom the node has sent what, in order.
pub(crate) fn sent<P: Protocol>(effects: &[Effect<P>]) -> Vec<(u8, P::Message)> {
    let sent = |effect: &Effect<P>| match effect {
        Effect::Send { to, message } => Some((to.0, message.clone())),
        _ => None,
    };
    effects.iter().filter_map(sent).collect()
}

/// Which clients were answered what, in order.
pub(crate) fn replies<P: Protocol>(effects: &[Effect<P>]) -> Vec<(u64, P::Response)> {
    let reply = |effect: &Effect<P>| match effect {
        Effect::Reply { id, response } => Some((id.0, response.clone())),
        _ => None,
    };
    effects.iter().filter_map(reply).collect()
}

/// What clients were answered, in order.
pub(crate) fn answers<P: Protocol>(effects: &[Effect<P>]) -> Vec<P::Response> {
    replies(effects).into_iter().map(|(_, response)| response).collect()
}
