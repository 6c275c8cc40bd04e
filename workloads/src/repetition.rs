//! Repeats an operation that has succeeded, in such a way that a healthy system accepts it again.

use crate::workload::Workload;
use checkers::final_state::DataModel;
use checkers_core::history::{Datum, Event, History, Op};
use checkers_core::ranges::RangeRequest;

impl Workload {
    /// What an invocation has asked for.
    pub fn operation(&self, history: &History, event: &Event) -> Option<Op> {
        let mut functions = self.functions.iter().chain(self.looks);
        Some(Op {
            f: functions.find(|f| **f == history.text(event.f))?,
            key: event.key.and_then(|key| history.text(key).parse().ok()),
            value: history.datum(event.value),
        })
    }
}

/// Gives each repeated update values that its run has not used.
#[derive(Debug)]
pub struct Repeater {
    model: Option<DataModel>,
    last_value: i64,
}

impl Repeater {
    pub fn new(workload: &Workload, history: &History) -> Self {
        // Generators count their values up, by a few for each operation at most.
        let last_value = 10 * history.len() as i64;
        Self { model: workload.data_model, last_value }
    }

    /// The operation, after those that prepare for it. Nothing if its success depends on a state
    /// that only its generator knows.
    pub fn repeat(&mut self, op: &Op, is_read: bool) -> Option<Vec<Op>> {
        let (model, with) = (self.model?, |f, value| Op { f, key: op.key, value });
        let mut fresh = || {
            self.last_value += 1;
            self.last_value
        };
        Some(match (model, &op.value) {
            _ if is_read || model == DataModel::Counter => vec![op.clone()],
            (DataModel::GuardedRegister, _) => return None,
            (DataModel::Register, Datum::Nil | Datum::Json(_)) => {
                let mut request = RangeRequest::of(op)?;
                if let RangeRequest::Batch(entries) = &mut request {
                    entries.iter_mut().flat_map(|it| &mut it.1).for_each(|value| *value = fresh());
                }
                vec![request.op()]
            }
            (_, Datum::Int(_)) => vec![with(op.f, Datum::Int(fresh()))],
            // Some clients compare by the version that they have last read.
            (DataModel::Register, Datum::Pair(..)) => {
                let from = fresh();
                vec![
                    with("write", Datum::Int(from)),
                    with("read", Datum::Nil),
                    with(op.f, Datum::Pair(from, fresh())),
                ]
            }
            (DataModel::Transactions, Datum::Json(steps)) => {
                let mut steps = steps.clone();
                for step in steps.as_array_mut()?.iter_mut().filter(|step| step[2].is_i64()) {
                    step[2] = fresh().into();
                }
                vec![with(op.f, Datum::Json(steps))]
            }
            _ => return None,
        })
    }
}
