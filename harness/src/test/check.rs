//! Makes checkers of a user's model and functions.

use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::{Datum, EventType, History, pairing};
use checkers_core::reason::Reason;
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use checkers_core::words::quoted;
use checkers_linearizable::model::Answer;
use checkers_linearizable::{Model, Semantics, check_model};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;
use workloads::catalogue::Checker;

/// The name of a model's result.
pub(super) const MODEL: &str = "model";

/// A message may quote what the system has answered.
const MESSAGE_CHARS_MAX: usize = 1000;
const SHOWN_OPERATIONS_MAX: usize = 20;

/// An operation of a history with its outcome, for [`Test::check`](super::Test::check).
#[derive(Clone, Debug)]
pub struct Operation<'a> {
    /// The client process. It has one operation at a time, and none after an unknown outcome.
    pub process: String,
    /// The node that was asked, such as `n1`.
    pub node: Option<&'a str>,
    /// The function, such as `read`.
    pub f: &'a str,
    /// The key, for functions that have one.
    pub key: Option<i64>,
    /// The value that it was invoked with.
    pub argument: Datum,
    /// Its result. An operation with an unknown outcome may take effect at any later time.
    pub answer: Answer<'a>,
    /// When it was invoked, since the run began.
    pub start: Duration,
    /// When it succeeded or definitely failed.
    pub end: Option<Duration>,
    index: usize,
}

impl<'a> Operation<'a> {
    fn new(history: &'a History, pair: pairing::Operation) -> Self {
        let (index, events) = (pair.invoke_index(), history.events());
        let invoke = &events[index];
        let complete =
            pair.complete_index().map(|at| &events[at]).filter(|it| it.kind != EventType::Info);
        Self {
            process: invoke.process.to_string(),
            node: complete.unwrap_or(invoke).node.map(|node| history.text(node)),
            f: history.text(invoke.f),
            key: invoke.key.and_then(|key| history.text(key).parse().ok()),
            argument: history.datum(invoke.value),
            answer: complete.map_or(Answer::Unknown, |it| match it.kind {
                EventType::Ok => Answer::Ok(history.datum(it.value)),
                _ => Answer::Fail(it.error.map(|error| history.text(error))),
            }),
            start: Duration::from_nanos(invoke.time_ns),
            end: complete.map(|it| Duration::from_nanos(it.time_ns)),
            index,
        }
    }
}

/// What a check has found. It makes the run invalid.
#[derive(Clone, Debug)]
pub struct Violation {
    message: String,
    invocations: Vec<usize>,
}

impl Violation {
    /// One sentence, and the operations that prove it. Reports show the first 20.
    pub fn new<'a>(
        message: impl AsRef<str>,
        evidence: impl IntoIterator<Item = &'a Operation<'a>>,
    ) -> Self {
        Self {
            message: quoted(message.as_ref(), MESSAGE_CHARS_MAX),
            invocations: evidence
                .into_iter()
                .take(SHOWN_OPERATIONS_MAX)
                .map(|it| it.index)
                .collect(),
        }
    }
}

pub(super) fn of_model(model: impl Model + Send + 'static) -> Checker {
    Arc::new(move |history, budget| {
        let claim = "the system is checked for linearizability under the test's model";
        let check = || check_model(claim, history, &model, &Semantics::STRICT, budget);
        Judgement { checker: MODEL.to_owned(), ..catch_panic(MODEL, claim, check) }
    })
}

pub(super) fn of_function(
    name: &'static str,
    check: impl Fn(&[Operation<'_>]) -> Result<(), Violation> + Send + Sync + 'static,
) -> Checker {
    let claim = format!("the system has to pass the test's check {name}");
    Arc::new(move |history, _| {
        let operations = history.operations().iter().map(|it| Operation::new(history, *it));
        let invalid = |Violation { message, invocations }| {
            let evidence = OrderEvidence::of(None, evidence_at(history, invocations), message);
            Verdict::Invalid { evidence: Box::new(Evidence::Order(evidence)) }
        };
        catch_panic(name, &claim, || {
            let violation = check(&Vec::from_iter(operations)).err();
            result(name, &claim, violation.map_or(Verdict::Valid, invalid))
        })
    })
}

/// A mistake in one checker must not cost the run its other results, its report or its clean-up.
fn catch_panic(name: &str, claim: &str, check: impl FnOnce() -> Judgement) -> Judgement {
    catch_unwind(AssertUnwindSafe(check)).unwrap_or_else(|panic| {
        let text = targets_core::threads::panic_message(&*panic).unwrap_or("no message");
        let why = format!("the checker {name} panicked: {}", quoted(text, MESSAGE_CHARS_MAX));
        result(name, claim, Verdict::unknown(Reason::TestPanicked, why))
    })
}

fn result(name: &str, claim: &str, verdict: Verdict) -> Judgement {
    Judgement::new(name, claim, verdict, Vec::new())
}
