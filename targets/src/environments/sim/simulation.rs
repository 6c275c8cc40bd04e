//! A world whose protocol is known only when the program runs.

use super::{Advanced, ProgramOutput, Simulation, World};
use crate::environments::virtual_time::Action;
use crate::links::NodeId;
use crate::protocol::Protocol;
use checkers::history::Op;
use checkers::history::trace::Trace;
use std::path::Path;

impl<P: Protocol + Send> Simulation for World<P> {
    fn now_ns(&self) -> u64 {
        self.now_ns()
    }

    fn advance(&mut self, until_ns: u64) -> Advanced {
        self.advance(until_ns)
    }

    fn invoke(&mut self, client: u32, node: NodeId, op: &Op) {
        self.invoke(client, node, op);
    }

    fn places(&self) -> Vec<(String, u64)> {
        self.places()
    }

    fn keep_trace(&mut self, window_ns: (u64, u64)) {
        self.keep_trace(window_ns);
    }

    fn take_trace(&mut self) -> Option<Trace> {
        self.take_trace()
    }

    fn has_failed(&self) -> bool {
        self.program.as_ref().is_some_and(|program| (program.has_failed)(&self.spec.config))
    }

    fn export_files(&mut self, node: NodeId, directory: &Path) {
        self.act_on_program(node, Action::Export(directory.into()));
    }

    fn detach(&mut self, node: NodeId) -> Vec<(u32, String)> {
        self.act_on_program(node, Action::Detach);
        let program = self.program.as_ref().filter(|_| self.protocol(node).is_some());
        program.map(|it| (it.processes)(&self.spec.config, node)).unwrap_or_default()
    }

    fn take_program_output(&mut self) -> Option<ProgramOutput> {
        self.program.as_ref().map(|program| (program.take_output)(&self.spec.config))
    }
}
