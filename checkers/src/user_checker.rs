//! The verdict of a user's own checker. The program runs once, when the run has ended, and its
//! result becomes the last note of the history: checking a stored run never executes anything.

use checkers_core::budget::Budget;
use checkers_core::evidence_ops::evidence_at;
use checkers_core::history::{Datum, Event, EventType, History, Process, Symbols};
use checkers_core::reason::Reason;
use checkers_core::service::Attempt;
use checkers_core::verdict::{Evidence, Judgement, OrderEvidence, Verdict};
use checkers_core::words::quoted;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const NOTE: &str = "checker";

const MESSAGE_CHARS_MAX: usize = 800;
const OPERATIONS_SHOWN_MAX: usize = 50;

/// What the program prints.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckerResult {
    valid: Validity,
    #[serde(default)]
    message: String,
    /// The `index` of each operation that shows the violation.
    #[serde(default)]
    operations: Vec<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "`valid` must be true, false or \"unknown\"")]
enum Validity {
    Decided(bool),
    Undecided(Undecided),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Undecided {
    Unknown,
}

impl CheckerResult {
    /// The program gave no verdict, for this reason.
    pub fn missing(why: String) -> Self {
        Self {
            valid: Validity::Undecided(Undecided::Unknown),
            message: why,
            operations: Vec::new(),
        }
    }

    /// The event that records it.
    pub fn to_event(&self, time_ns: u64, symbols: &mut Symbols) -> Event {
        let mut bounded = self.clone();
        bounded.message = self.message.chars().take(MESSAGE_CHARS_MAX).collect();
        bounded.operations.truncate(OPERATIONS_SHOWN_MAX);
        let (value, f) = (symbols.compact(&Datum::from_json(json!(bounded))), symbols.intern(NOTE));
        let (process, kind) = (Process::NEMESIS, EventType::Info);
        Event { time_ns, value, process, f, key: None, node: None, error: None, kind }
    }
}

/// What the program reads: each operation with its outcome, in the order of their invocations.
pub fn operations(history: &History) -> impl Iterator<Item = Value> {
    let mut retried = Attempt::by_operation(history);
    history.operations().iter().map(move |operation| {
        let invoke = &history.events()[operation.invoke_index()];
        let complete = operation.complete_index().map(|index| &history.events()[index]);
        let outcome = operation.outcome(history);
        let mut line = json!({
            "index": operation.invoke_index(),
            "process": invoke.process.number(),
            "node": invoke.node.map(|node| history.text(node)),
            "f": history.text(invoke.f),
            "value": history.datum(invoke.value).to_json(),
            "type": outcome.as_str(),
            "result": complete.filter(|_| outcome == EventType::Ok).map(|it| history.datum(it.value).to_json()),
            "error": complete.and_then(|event| event.error).map(|error| history.text(error)),
            "start": invoke.time_ns,
            "end": complete.filter(|_| outcome != EventType::Info).map(|event| event.time_ns),
        });
        if let Some(key) = invoke.key {
            line["key"] = Datum::from_json_text(history.text(key)).to_json();
        }
        if let Some(attempts) = retried.remove(&operation.invoke_index()) {
            line["attempts"] = json!(attempts);
        }
        line
    })
}

/// The recorded verdict as a judgement.
pub fn check(claim: &str, history: &History, _: &Budget<'_>) -> Judgement {
    let mut notes = history.notes().iter().map(|index| &history.events()[*index as usize]);
    let note = notes.rfind(|event| history.text(event.f) == NOTE);
    let result =
        note.and_then(|it| CheckerResult::deserialize(history.datum(it.value).to_json()).ok());
    let result = result.unwrap_or_else(|| {
        CheckerResult::missing("the run ended before its checker ran".to_owned())
    });
    let message = quoted(&result.message, MESSAGE_CHARS_MAX);
    let or = |default: &str| if message.is_empty() { default.to_owned() } else { message.clone() };
    let mut figures = vec![("operations".to_owned(), history.operations().len().to_string())];
    let verdict = match result.valid {
        Validity::Decided(true) => {
            figures.extend((!message.is_empty()).then(|| ("message".to_owned(), message.clone())));
            Verdict::Valid
        }
        Validity::Decided(false) => {
            let (ops, sentence) =
                (evidence_at(history, result.operations), or("the checker found a violation"));
            Verdict::Invalid {
                evidence: Box::new(Evidence::Order(OrderEvidence::of(None, ops, sentence))),
            }
        }
        Validity::Undecided(_) => {
            Verdict::unknown(Reason::Undecided, or("the checker could not decide"))
        }
    };
    Judgement::new("custom", claim, verdict, figures)
}
