//! Conditional writes. The client sends conditions that it expects to fail, because the server's
//! check is what is being tested.

use super::exchange::Response;
use super::{HttpClient, Plan};
use crate::answer::extract;
use crate::exact_json;
use checkers_core::history::{Datum, Op, Outcome};
use std::collections::{BTreeSet, VecDeque};
use std::sync::{MutexGuard, PoisonError};
use tokio::time::Instant;

/// The longest version that is sent back.
const VERSION_BYTES_MAX: usize = 1024;
const VERSIONS_MAX: usize = 256;

/// Values count up from one, and the writes of these first try to create their object.
const CREATING_VALUES_MAX: i64 = 8;

/// What must hold for a request to take effect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Condition<'a> {
    None,
    Version(&'a str),
    Absent,
}

/// What the clients of a run have seen.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// The key, the value and the version of the latest distinct reads.
    versions: VecDeque<(Option<i64>, i64, String)>,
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
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Extracts the version from the response to a read, and remembers it with the value.
    fn note_version(&self, read: &Op, found: &Datum, response: &Response) -> Option<String> {
        let wanted = self.table("read")?.1.version.as_ref()?;
        let text = String::from_utf8_lossy(&response.body);
        let json = exact_json::parse(&text).ok();
        let version = extract(wanted, read, (&text, json.as_ref()), &|name| response.header(name))
            .filter(|version| version.len() <= VERSION_BYTES_MAX)?;
        if let Datum::Int(value) = *found
            && self.version_of(read.key, value).is_none()
        {
            let versions = &mut self.seen().versions;
            versions.push_front((read.key, value, version.clone()));
            versions.truncate(VERSIONS_MAX);
        }
        Some(version)
    }

    fn version_of(&self, key: Option<i64>, value: i64) -> Option<String> {
        self.seen().versions.iter().find(|it| (it.0, it.1) == (key, value)).map(|it| it.2.clone())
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
        if self.plan.table(op.f).is_some_and(|(_, operation)| operation.needs_version()) {
            return self.write_if_unchanged(node, op, deadline).await;
        }
        if self.plan.creates_conditionally
            && matches!((op.f, &op.value), ("write", Datum::Int(..=CREATING_VALUES_MAX)))
        {
            match self.perform(node, op, Condition::Absent, deadline).await {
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
        let (outcome, response) = self.perform(node, op, Condition::None, deadline).await;
        if let ("read", Outcome::Ok(found), Some(response)) = (op.f, &outcome, response) {
            self.plan.note_version(op, found, &response);
        }
        outcome
    }

    async fn write_if_unchanged(&mut self, node: usize, op: &Op, deadline: Instant) -> Outcome {
        let read = Op { f: "read", key: op.key, value: Datum::Nil };
        let (found, response) = match self.perform(node, &read, Condition::None, deadline).await {
            (Outcome::Ok(found), response) => (found, response),
            (Outcome::Fail(why) | Outcome::Info(why), _) => return Outcome::Fail(why),
        };
        let current = response.and_then(|it| self.plan.note_version(&read, &found, &it));
        let version = match op.value {
            Datum::Pair(from, _) if op.f == "cas" && found != Datum::Int(from) => {
                self.plan.version_of(op.key, from).ok_or("mismatch")
            }
            _ => current.ok_or("the response to the read has no version"),
        };
        match version {
            Ok(version) => self.perform(node, op, Condition::Version(&version), deadline).await.0,
            Err(why) => Outcome::Fail(why.into()),
        }
    }
}
