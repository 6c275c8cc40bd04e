//! A history of one of Tribunal's workloads, for the models that only its own checkers decide.

use super::answer::{Answer, doubt};
use super::task::Task;
use checkers_core::history::jsonl::Reading;
use checkers_core::history::{EventType, History};
use harness_run::verdict::judge::judge_workload;
use workloads::catalogue::Workload;

const NO_READ: &str = "vacuous: no read or scan succeeded after a write, so any system would \
                       pass; record successful reads, such as final reads";

pub(super) fn judge(
    task: &Task<'_>,
    workload: &'static Workload,
    claim: &str,
    reading: &Reading,
) -> Answer {
    let history = &reading.history;
    let mut judged =
        judge_workload(task.input, history, (workload, claim), task.spend(history.len()));
    let is_unobserved = workload.properties().has_scans && !is_observed(workload, history);
    doubt(&mut judged, is_unobserved.then_some(NO_READ));
    Answer::new(task.input, Vec::new(), judged)
}

/// Whether a result that depends on the state has followed the beginning of a write.
fn is_observed(workload: &Workload, history: &History) -> bool {
    let (operations, function) = (history.operations(), |f| history.text(f));
    let first_write = operations.iter().find(|op| !workload.looks.contains(&function(op.f())));
    operations.iter().any(|op| {
        op.outcome(history) == EventType::Ok
            && (function(op.f()) == "cas" || workload.looks.contains(&function(op.f())))
            && first_write.is_some_and(|write| Some(write.invoke_index()) < op.complete_index())
    })
}
