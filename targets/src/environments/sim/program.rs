//! A world whose nodes are external programs. Unlike a protocol, a program has two clocks, can end
//! by itself, and keeps its own files.

use super::boxed::Parcel;
use super::speech::Speech;
use super::{Simulation, World, WorldSpec};
use crate::core::simulation::ProgramOutput;
use crate::environments::virtual_time::Action;
use crate::interfaces::Interface;
use crate::links::NodeId;
use crate::protocol::Protocol;
use crate::service::Answer;
use checkers::history::{Op, Outcome};

/// Their ids and names.
type Processes = Vec<(u32, String)>;

/// What a world has to know of such nodes. A request is an [`Op`], and a response an [`Outcome`].
pub(crate) struct ProgramHooks<P: Protocol> {
    /// Before each step: the world's time, and how far the node's wall clock is ahead of it.
    pub(crate) set_time: fn(&mut P, u64, i64),
    /// How the program has ended, if it has.
    pub(crate) end: fn(&P) -> Option<String>,
    /// Does something to a node's machine at once.
    pub(crate) act: fn(&P::Config, NodeId, Action),
    pub(crate) processes: fn(&P::Config, NodeId) -> Processes,
    pub(crate) has_failed: fn(&P::Config) -> bool,
    pub(crate) take_output: fn(&P::Config) -> ProgramOutput,
    /// The outcome of an operation that got no response.
    pub(crate) lost: fn(Interface, &Op, &'static str) -> Outcome,
}

impl<P: Protocol> World<P> {
    /// Does nothing unless the nodes are programs.
    pub(super) fn act_on_program(&self, node: NodeId, action: Action) {
        if let Some(program) = &self.program {
            (program.act)(&self.spec.config, node, action);
        }
    }
}

pub(crate) fn program_world<P>(
    spec: WorldSpec<P>,
    interface: Interface,
    hooks: ProgramHooks<P>,
) -> Box<dyn Simulation>
where
    P: Protocol<Request = Parcel, Response = Parcel> + Send + 'static,
{
    let speech = Speech {
        recover: |me, config: &P::Config, _| P::recover(me, config.clone(), Vec::new()),
        request: |_, _, op| Some(Parcel::new(op.clone())),
        answer: |_, _, response: Parcel| Answer::Settled(response.open()),
        lost: hooks.lost,
        remember: |_, _| {},
        member_request: |_| None,
        member_answer: |response: Parcel| Answer::Settled(response.open()),
        describe: |_| "running".to_owned(),
        timer: |_, timer| format!("{timer:?}"),
    };
    Box::new(
        World { program: Some(hooks), ..World::speaking(spec, speech) }.asked_through(interface),
    )
}
