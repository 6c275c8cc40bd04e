//! Three-phase commit: participants do not wait for a coordinator that is gone.
//!
//! After Dale Skeen, *Nonblocking Commit Protocols* (SIGMOD 1981). The code is that of
//! [`crate::bundled::two_phase_commit`], with a third phase between votes and decision: everybody
//! is told that all voted yes.
//!
//! ```text
//!   coordinator                      participants
//!     |-- Prepare --------------------->|
//!     |<-------------- Vote ------------|   hears nothing: abort, unless somebody who answers ...
//!     |-- PreCommit ------------------->|
//!     |<------- PreCommitted -----------|   ... knows that all voted yes: commit
//!     |-- Decided --------------------->|
//! ```
//!
//! THIS PROTOCOL BREAKS ITS CLAIM, and that is what it is for. It takes silence for death. A
//! partition between those who were told that all voted yes and those who were not makes the first
//! commit and the others abort. It also breaks if a node is only slow.

mod catalogue;

pub use catalogue::TARGET;

use crate::bundled::two_phase_commit::{Config, Message, Node, Record, Tick};
use targets_core::interfaces::{Reply, Request};
use targets_core::links::NodeId;
use targets_core::protocol::{Context, Effect, Input, Protocol};
use targets_core::service::Serves;

/// A node whose transactions have three phases.
#[derive(Clone, Debug)]
pub struct ThreePhaseNode(Node);

impl Protocol for ThreePhaseNode {
    type Message = Message;
    type Record = Record;
    type Request = Request;
    type Response = Reply;
    type Timer = Tick;
    type Config = Config;

    fn recover(me: NodeId, config: Config, records: Vec<Record>) -> Self {
        Self(Node::recover(me, config, records))
    }

    fn step(&mut self, context: Context, input: Input<Self>, effects: &mut Vec<Effect<Self>>) {
        let input = match input {
            Input::Start => Input::Start,
            Input::Message { from, message } => Input::Message { from, message },
            Input::Request { id, request } => Input::Request { id, request },
            Input::Timer(timer) => Input::Timer(timer),
        };
        let mut wanted = Vec::new();
        self.0.step(context, input, &mut wanted);
        effects.extend(wanted.into_iter().map(|effect| match effect {
            Effect::Send { to, message } => Effect::Send { to, message },
            Effect::Reply { id, response } => Effect::Reply { id, response },
            Effect::Persist { records, durable } => Effect::Persist { records, durable },
            Effect::Checkpoint(records) => Effect::Checkpoint(records),
            Effect::SetTimer { timer, after_ns } => Effect::SetTimer { timer, after_ns },
            Effect::CancelTimer(timer) => Effect::CancelTimer(timer),
            Effect::Note(note) => Effect::Note(note),
        }));
    }
}

impl Serves for ThreePhaseNode {
    fn describe(&self) -> String {
        Serves::describe(&self.0)
    }
}
