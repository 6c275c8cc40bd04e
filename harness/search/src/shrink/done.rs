//! What clients did in a run that was played, with how it went.

use checkers_core::history::{EventType, History};
use harness_run::runner::script::scripted_operations;
use harness_store::scripted::ScriptedOp;

/// An operation that was done.
#[derive(Clone, Debug)]
pub(super) struct Done {
    /// The operation.
    pub(super) op: ScriptedOp,
    /// When it was over, in nanoseconds since its part began; nothing if it never was.
    pub(super) end_ns: Option<u64>,
    /// Whether it was acknowledged.
    pub(super) ok: bool,
    /// Whether the evidence names it.
    pub(super) evidence: bool,
}

/// What clients did, in order of invocation; the evidence names the operations with these
/// invocations.
pub(super) fn done(history: &History, clients: u32, named: &[usize]) -> Vec<Done> {
    let events = history.events();
    let done = scripted_operations(history, clients).into_iter().map(|(op, operation)| {
        let invoked_ns = events[operation.invoke_index()].time_ns;
        let completed = operation.complete_index().map(|index| events[index].time_ns);
        Done {
            end_ns: completed.map(|time_ns| time_ns - invoked_ns + op.at_ns),
            ok: operation.outcome(history) == EventType::Ok,
            evidence: named.contains(&operation.invoke_index()),
            op,
        }
    });
    done.collect()
}

/// What was done, in the order of the script: a script keeps its order when its times change, so
/// that its operations can be told by their places. Each thread did its own by their times.
pub(super) fn in_order_of(script: &[ScriptedOp], done: Vec<Done>) -> Vec<Done> {
    let mut places: Vec<usize> = (0..script.len()).collect();
    let key = |op: &ScriptedOp| (op.part, op.thread);
    places.sort_by_key(|place| (key(&script[*place]), script[*place].at_ns, *place));
    let mut placed: Vec<Option<Done>> = script.iter().map(|_| None).collect();
    for done in done {
        let next = places.iter().position(|place| key(&script[*place]) == key(&done.op));
        if let Some(next) = next {
            placed[places.remove(next)] = Some(done);
        }
    }
    placed.into_iter().flatten().collect()
}
