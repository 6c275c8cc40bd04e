//! Conditional writes. The client sends conditions that it expects to fail, because the server's
//! check is what is being tested.

use super::exchange::Response;
use super::sequence::Saved;
use super::{HttpClient, Plan};
use checkers_core::history::{Datum, Op, Outcome};
use hyper::header::{HeaderMap, HeaderValue, IF_NONE_MATCH};
use parking_lot::MutexGuard;
use std::collections::{BTreeSet, VecDeque};
use tokio::time::Instant;

const VERSIONS_MAX: usize = 256;

/// Values count up from one, and the writes of these first try to create their object.
const CREATING_VALUES_MAX: i64 = 8;

/// What the clients of a run have seen.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// The key and the value of the latest distinct reads, and what they have saved.
    versions: VecDeque<(Option<i64>, i64, Saved)>,
    created: BTreeSet<Option<i64>>,
    has_refused_creation: bool,
    has_warned: bool,
}

/// The error of one write, from which the run makes a warning.
pub const IGNORES_IF_NONE_MATCH: &str =
    "the store ignores If-None-Match: *, and overwrote an object";

impl Seen {
    /// Only a store that enforces the condition elsewhere has claimed to support it.
    fn judge_second_creation(&mut self, acknowledged: Outcome) -> Outcome {
        if self.has_refused_creation {
            let why = "a second PUT with If-None-Match: * succeeded on the same object";
            Outcome::Info(checkers_core::integrity::unreadable(why).into())
        } else if std::mem::replace(&mut self.has_warned, true) {
            acknowledged
        } else {
            Outcome::Info(IGNORES_IF_NONE_MATCH.into())
        }
    }
}

impl Plan {
    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock()
    }

    /// Remembers what a read of this value has saved, such as its version.
    pub(super) fn remember(&self, key: Option<i64>, found: &Datum, saved: &Saved) {
        if let Datum::Int(value) = *found
            && self.recall(key, value, &Vec::from_iter(saved.keys())).is_none()
        {
            let versions = &mut self.seen().versions;
            versions.push_front((key, value, saved.clone()));
            versions.truncate(VERSIONS_MAX);
        }
    }

    /// What an earlier read of this value has saved under these names.
    pub(super) fn recall(&self, key: Option<i64>, value: i64, names: &[&String]) -> Option<Saved> {
        let seen = self.seen();
        let mut of_value = seen.versions.iter().filter(|it| (it.0, it.1) == (key, value));
        of_value.find(|it| it.2.keys().eq(names.iter().copied())).map(|it| it.2.clone())
    }
}

impl HttpClient {
    /// Performs an operation of the client's tables, with the condition that it calls for.
    pub(super) async fn perform_with_conditions(
        &mut self,
        node: usize,
        op: &Op,
        deadline: Instant,
    ) -> Outcome {
        if self.plan.creates_conditionally
            && self.plan.stages(op.f).is_some_and(|stages| stages.len() == 1)
            && matches!((op.f, &op.value), ("write", Datum::Int(..=CREATING_VALUES_MAX)))
        {
            let if_absent = HeaderMap::from_iter([(IF_NONE_MATCH, HeaderValue::from_static("*"))]);
            match self.perform(node, op, &if_absent, deadline).await {
                (outcome @ Outcome::Ok(_), _) if !self.plan.seen().created.insert(op.key) => {
                    return self.plan.seen().judge_second_creation(outcome);
                }
                (_, Some(Response { status: 412, .. })) => {
                    self.plan.seen().has_refused_creation = true;
                }
                // The store says that it lacks this condition, or has not looked at it.
                (_, Some(Response { status: 400 | 501, .. })) | (Outcome::Fail(_), _) => {}
                (outcome, _) => return outcome,
            }
        }
        self.perform(node, op, &HeaderMap::new(), deadline).await.0
    }
}
