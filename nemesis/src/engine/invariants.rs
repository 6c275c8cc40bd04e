//! `assert` steps. Their commands run beside the engine, and a failure does not end the scenario.

use super::Engine;
use crate::cluster::Cluster;
use std::sync::mpsc::{Receiver, TryRecvError};
use targets_core::environment::Environment;
use targets_core::inspection::{CommandResult, Evaluation, Query};
use targets_core::links::NodeId;

#[derive(Debug)]
pub(super) struct Running {
    since_ns: u64,
    results: Receiver<Vec<CommandResult>>,
}

impl<E: Environment> Engine<E> {
    /// The results of the `assert` steps since the last call, with times of the main phase.
    pub fn take_evaluations(&mut self) -> Vec<Evaluation> {
        std::mem::take(&mut self.cluster.outbox.evaluations)
    }
}

pub(super) fn begin_assertion(
    cluster: &Cluster,
    name: Option<String>,
    nodes: Option<Vec<NodeId>>,
) -> Result<Running, String> {
    let results = cluster.runner.as_ref().and_then(|it| it.query(Query::Invariant { name, nodes }));
    Ok(Running { since_ns: cluster.now_ns, results: results.ok_or("commands cannot run here")? })
}

impl Running {
    /// Records its result, if it has one.
    pub(super) fn finish_assertion(&mut self, cluster: &mut Cluster, step: &str) -> bool {
        let results = match self.results.try_recv() {
            Err(TryRecvError::Empty) => return false,
            results => results.unwrap_or_default(),
        };
        cluster.outbox.evaluations.push(Evaluation::new(
            Some(step.to_owned()),
            self.since_ns,
            &results,
        ));
        true
    }
}
