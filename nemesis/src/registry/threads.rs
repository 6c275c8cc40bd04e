//! Faults of single threads.

use super::{DefaultTarget, FaultType, Feature, Hunted, Mechanism};
use crate::cluster::{ActiveFault, Cluster, Observation, Skip, action_on};
use crate::mechanisms::directed::{end_interception, report_armed, write_undo};
use crate::shape::list;
use serde_json::Value;
use targets_core::environment::{FaultKind, Slowdown};
use targets_core::links::NodeId;

pub(super) const STALL_THREADS: FaultType = FaultType {
    feature: Some(Feature::Threads),
    // A hunt of simulated programs adds it.
    hunted: Hunted::Never,
    observed_by: "the threads and system calls that it has held back",
    undone_by: "every thread runs again",
    default_target: |roster| DefaultTarget::All(roster.victims()),
    ..FaultType::with_mechanism(
        "stall-threads",
        "Holds one thread at a time at a system call, for up to 3 s: exposes races.",
        Mechanism::BuiltIn(|it| {
            Box::new(Threads { words: it.fault.name.to_owned(), nodes: it.nodes, slowed: None })
        }),
    )
};

pub const SLOW_CODE: FaultType = FaultType {
    feature: Some(Feature::Code),
    // A hunt of native programs adds it.
    hunted: Hunted::Never,
    observed_by: "the number of calls that it has delayed",
    undone_by: "the tracer releases every thread, and detaches",
    ..FaultType::with_mechanism(
        "slow-code",
        "Delays each call of a frequent function by 20 to 500 ms: causes a backlog in one process.",
        Mechanism::BuiltIn(|it| {
            slow_function(it.fault.name.to_owned(), it.nodes, None, draw_call_delay_ms(it.stream))
        }),
    )
};

pub const CALL_DELAY_MS_MAX: u64 = 500;

/// The delay of each call, if no step gives one.
pub fn draw_call_delay_ms(stream: &mut targets_core::seed::Stream) -> u64 {
    stream.spread(20, CALL_DELAY_MS_MAX)
}

/// Without a function, it chooses a frequent one.
pub(crate) fn slow_function(
    words: String,
    nodes: Vec<NodeId>,
    function: Option<String>,
    delay_ms: u64,
) -> Box<dyn ActiveFault> {
    Box::new(Threads { words, nodes, slowed: Some((function, delay_ms)) })
}

struct Threads {
    /// Those of its step that precede the target.
    words: String,
    nodes: Vec<NodeId>,
    /// The function and the delay of its calls. Otherwise threads stall at system calls.
    slowed: Option<(Option<String>, u64)>,
}

impl ActiveFault for Threads {
    fn apply(&mut self, cluster: &mut Cluster, id: u32, mut seen: Value) -> Result<(), Skip> {
        let (text, nodes) = (format!("{} on {}", self.words, list(&self.nodes)), &self.nodes);
        if let Some((_, delay_ms)) = self.slowed {
            seen["delay_ms"] = delay_ms.into();
        }
        cluster.announce_step(id, &text, &action_on(FaultKind::Other, nodes), seen);
        write_undo(cluster, id, &text)?;
        let seed = cluster.stream.draw();
        let armed = match self.slowed.take() {
            Some((function, delay_ms)) => {
                cluster.environment.slow_function(id, nodes, &Slowdown { function, delay_ms, seed })
            }
            None => cluster.environment.stall_threads(id, nodes, seed),
        };
        report_armed(cluster, id, &text, armed)
    }

    fn undo(&mut self, cluster: &mut Cluster, id: u32) -> Result<Option<Observation>, Skip> {
        Ok(Some(end_interception(cluster, id, "")))
    }
}
