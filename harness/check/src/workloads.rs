//! A history of one of Tribunal's workloads, for the models that only its own checkers decide.

use super::answer::{Answer, doubt, doubt_of_reading};
use super::task::Task;
use checkers::ranges::has_observed_write;
use checkers_core::history::jsonl::Reading;
use checkers_core::reason::Reason;
use checkers_core::stats::stats;
use checkers_core::verdict::{Judgement, Verdict};
use harness_run::verdict::judge::{judge_workload, merged};
use workloads::catalogue::Workload;

const NO_READ: &str = "vacuous: no read or scan observed a key after it was written, so any system would \
                       pass; record successful reads, such as final reads";

/// What the tables of keys and scans take before any search, as measured on a queue of text keys.
const RANGES_BYTES_PER_OPERATION: u64 = 400;

pub(super) fn judge(
    task: &Task<'_>,
    workload: &'static Workload,
    claim: &str,
    reading: &Reading,
) -> Answer {
    let history = &reading.history;
    let (spend, has_scans) = (task.spend(history.len()), workload.has_scans);
    let needed = history.operations().len() as u64 * RANGES_BYTES_PER_OPERATION;
    if has_scans && needed > spend.bytes_max {
        let why = format!(
            "memory limit exceeded: the check needs {} MiB beside the history; raise --mem",
            needed >> 20
        );
        let (checker, claim) = (workload.name.to_owned(), format!("{} claims {claim}", task.input));
        let verdict = Verdict::unknown(Reason::Undecided, why);
        let judgement = Judgement::new(checker, claim, verdict, Vec::new());
        return Answer::new(task.input, Vec::new(), merged(vec![judgement], stats(history)));
    }
    let is_unobserved = has_scans && !has_observed_write(history);
    let at_best = doubt(Reason::TooFewOperations, is_unobserved.then_some(NO_READ))
        .merge(doubt_of_reading(history));
    let judged = judge_workload(task.input, history, (workload, claim), at_best, spend);
    Answer::new(task.input, Vec::new(), judged)
}
