//! The `queue` workload: values go into many queues, each used for a while, and come out again. In
//! the end each queue is emptied.
//!
//! Every value is put into its queue once. Half of the operations take something out, so queues
//! stay short and are found empty now and then.
//!
//! A linearizable queue is not asked for the invariants of queues: after a dequeue whose answer was
//! lost they cannot tell whether it took the value that is missing. An order of all operations can.

use crate::final_reads::{FinalReads, FinalReadsOptions};
use crate::keyed::Keyed;
use crate::keys::KeyUse;
use crate::question::Question;
use crate::workload::{Phases, Settings, SettingsError, Workload, WorkloadOption};
use checkers_core::history::{Datum, Op};
use checkers_linearizable::Object;
use targets_bundled::catalogue::Interface;
use targets_core::seed::{Seed, Stream};

/// What people are told of it, and who judges it.
pub const WORKLOAD: Workload = Workload {
    about: "enqueues to and dequeues from a rotating set of queues; then drains each",
    functions: &["enqueue", "dequeue"],
    looks: &["dequeue"],
    checkers: &["linearizable"],
    options: &[WorkloadOption::KEYS, WorkloadOption::OPS_PER_KEY, WorkloadOption::DISTRIBUTION],
    questions: |_| vec![Question::Linearizable(Object::FifoQueue)],
    ..Workload::new("queue", Interface::Queue, build)
};

fn build(settings: &Settings, seed: Seed) -> Result<Phases, SettingsError> {
    settings.validate()?;
    let operations = Keyed::new((), KeyUse::of(settings), seed.stream("workload queue"), op)
        .with_distribution(settings)?;
    let until_empty = |op: &Op, taken: &Datum| (*taken != Datum::Nil).then(|| op.clone());
    let final_reads =
        FinalReads::new(FinalReadsOptions::default()).looking(dequeue).following(until_empty);
    Ok(settings.phases(operations, final_reads, seed))
}

fn op(_: &(), key: i64, last: &mut i64, stream: &mut Stream) -> Op {
    if stream.below(2) == 0 {
        return dequeue(key);
    }
    *last += 1;
    Op { f: "enqueue", key: Some(key), value: Datum::Int(*last) }
}

fn dequeue(key: i64) -> Op {
    Op { f: "dequeue", key: Some(key), value: Datum::Nil }
}
