//! Checks a queue or a log against a [`DeliveryClaim`].
//!
//! * `unexpected`: delivered, but not sent before, or its send failed or named another offset. No
//!   claim allows that.
//! * `duplicated`: dequeued twice, or polled at two offsets.
//! * `lost`: acknowledged, and not delivered although the final reads reached the end.
//! * `out-of-order`: see [`order`].
//!
//! An indeterminate dequeue may have consumed one message, so it excuses one loss. The check takes
//! O(n log n) time.

mod claim;
mod offsets;
mod order;
#[cfg(test)]
mod tests;

pub use claim::DeliveryClaim;

use super::functions::Unsupported;
use super::queue::{Queues, key};
use super::reading::Doubts;
use super::total_queue::{self, Missing};
use super::{Complaints, Invariant};
use checkers_core::history::History;
use checkers_core::history::notes::Phase;
use checkers_core::verdict::Judgement;

const CHECKER: &str = "delivery";

impl DeliveryClaim {
    /// The figure of the missing messages that indeterminate dequeues have excused.
    pub const EXCUSED: &str = "missing after indeterminate dequeues";

    /// Checks a history of `enqueue`, `dequeue` and `drain`.
    pub fn check_queues(self, sentence: &str, history: &History) -> Judgement {
        let mut doubts = Doubts::default();
        let queues = Queues::read(history, &mut doubts);
        self.check(sentence, history, &queues, doubts)
    }

    /// Checks a history of `append` and `poll`.
    pub fn check_logs(self, sentence: &str, history: &History) -> Judgement {
        let mut doubts = Doubts::default();
        let logs = Queues::read_logs(history, final_reads_from(history), &mut doubts);
        self.check(sentence, history, &logs, doubts)
    }

    fn check(
        self,
        sentence: &str,
        history: &History,
        queues: &Queues<'_>,
        mut doubts: Doubts,
    ) -> Judgement {
        let mut complaints = Complaints::new(history);
        queues.complain_of_unexpected(history, &mut complaints);
        if queues.are_logs {
            offsets::complain(history, queues, &mut complaints);
        }
        if !self.allows_duplicates() {
            queues.complain_of_duplicates(history, &mut complaints);
        }
        let excused = match self.allows_loss() {
            true => 0,
            false => complain_of_losses(history, queues, &mut complaints, &mut doubts),
        };
        order::complain(self, history, queues, &mut complaints, &mut doubts);
        let (sent, delivered) = queues.counts();
        if delivered == 0 {
            doubts.vacuous("no message was delivered");
        }
        let repeated: usize = queues.lives().map(|it| it.takes.len().saturating_sub(1)).sum();
        let figures = [("sent", sent), ("delivered", delivered), ("delivered again", repeated)];
        let figures = figures.into_iter().chain((excused > 0).then_some((Self::EXCUSED, excused)));
        let figures = figures.map(|(name, count)| (name.to_owned(), count.to_string())).collect();
        let functions = match queues.are_logs {
            true => &["append", "poll"],
            false => Invariant::TotalQueue.functions(),
        };
        let unsupported = Unsupported::among(history, Invariant::TotalQueue, CHECKER, functions);
        complaints.judgement_with(&unsupported, sentence, figures, doubts.verdict())
    }
}

/// The index from which an empty response shows the end. Before a run has settled, a broker may
/// still be holding messages for a consumer that is gone.
fn final_reads_from(history: &History) -> usize {
    let start = |phase| history.model().phase_start(phase).map(|at| at.index);
    let unfinished = start(Phase::Main).map_or(0, |_| usize::MAX);
    start(Phase::Settle).or(start(Phase::FinalReads)).unwrap_or(unfinished)
}

/// Returns how many losses indeterminate dequeues have excused.
fn complain_of_losses(
    history: &History,
    queues: &Queues<'_>,
    complaints: &mut Complaints<'_>,
    doubts: &mut Doubts,
) -> usize {
    let (mut certain, mut unread, mut excused) = (Vec::new(), 0, 0);
    for (queue, Missing { lost, left }) in total_queue::missing(queues, final_reads_from(history)) {
        let state = queues.queues.get(&queue).copied().unwrap_or_default();
        excused += lost.len().min(state.unknown_consumption());
        certain.extend(lost.into_iter().skip(state.unknown_consumption()));
        unread += left;
    }
    if unread > 0 {
        doubts.add(format!(
            "{unread} acknowledged messages were never delivered, and the final reads did not \
             reach the end"
        ));
    }
    certain.sort_unstable();
    let numbered = (0..).zip(queues.lives());
    for (_, life) in numbered.filter(|(number, _)| certain.binary_search(number).is_ok()) {
        let end = queues.queues.get(&life.queue).and_then(|it| it.emptied);
        let ops = life.puts.iter().map(|put| put.op).take(1).chain(end).collect();
        complaints.add("lost", key(history, life.queue), ops, || {
            let fate =
                if life.takes.is_empty() { "never delivered" } else { "is no longer in the log" };
            format!("{} was acknowledged, but {fate}", queues.show(&life))
        });
    }
    excused
}
