//! Checks of services. Their inputs come from the user's commands, and are recorded in the history,
//! so checking a stored run executes nothing.
//!
//! ```text
//!   calls          the kinds of call between roles
//!   effects        submitted values against those that took effect
//!   exploration    one attempt of `tribunal exec --explore`
//!   listing        the parser of a command's list of values
//!   verify         invariants that are commands
//!   test_command   the command of `tribunal exec`
//! ```

pub mod calls;
pub mod effects;
pub mod exploration;
pub mod listing;
pub mod supervision;
pub mod test_command;
#[cfg(test)]
mod tests;
pub mod verify;

use crate::history::{Datum, Event, EventType, History, Process, Symbols};
use crate::verdict::{Evidence, EvidenceOp, OrderEvidence, Verdict};
use crate::words::quoted;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// So much of the end of a command's output is recorded as evidence.
const OUTPUT_CHARS_MAX: usize = 600;

/// Data that is stored as a nemesis event.
pub trait Record: Serialize + DeserializeOwned {
    /// The `f` of its events.
    const NAME: &str;

    /// The event that stores it.
    fn to_event(&self, time_ns: u64, symbols: &mut Symbols) -> Event {
        let value = symbols.compact(&Datum::from_json(serde_json::json!(self)));
        let (process, f, kind) = (Process::NEMESIS, symbols.intern(Self::NAME), EventType::Info);
        Event { time_ns, value, process, f, key: None, node: None, error: None, kind }
    }

    /// The records of this type, each with the index of its event.
    fn all_in(history: &History) -> impl Iterator<Item = (usize, Self)> {
        let name = history.symbols.get(Self::NAME);
        // The records of a library's user are unknown to the model.
        let lists = name.map(|_| [&history.model().records, &history.model().unknown_notes]);
        let events = lists.into_iter().flatten().flatten().map(|at| (*at, &history.events()[*at]));
        events.filter(move |(_, it)| Some(it.f) == name).filter_map(|(index, event)| {
            Some((index, Self::deserialize(history.datum(event.value).to_json()).ok()?))
        })
    }
}

/// One request of an operation that was retried.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Attempt {
    /// The index of the operation's invocation.
    pub operation: usize,
    /// The node that it was sent to.
    pub node: String,
    /// `ok`, `fail` or `info`.
    #[serde(rename = "type")]
    pub outcome: String,
    /// Why it did not succeed.
    pub error: Option<String>,
    /// In nanoseconds since the run began.
    #[serde(rename = "start")]
    pub start_ns: u64,
    /// When it was answered or given up.
    #[serde(rename = "end")]
    pub end_ns: u64,
}

impl Record for Attempt {
    const NAME: &str = "attempt";
}

impl Attempt {
    /// Whether any request was sent a second time.
    pub fn has_retry(history: &History) -> bool {
        Self::by_operation(history).values().any(|attempts| attempts.len() > 1)
    }

    /// The attempts of each retried operation, by the index of its invocation.
    pub fn by_operation(history: &History) -> BTreeMap<usize, Vec<Self>> {
        let mut operations = BTreeMap::<usize, Vec<Self>>::new();
        for (_, attempt) in Self::all_in(history) {
            operations.entry(attempt.operation).or_default().push(attempt);
        }
        operations
    }
}

/// The end of a command's output, on one line.
pub fn output_excerpt(output: &str) -> String {
    let output = output.trim();
    let start = output.char_indices().nth_back(OUTPUT_CHARS_MAX).map_or(0, |(at, _)| at);
    let lines = output[start..].lines().map(str::trim).filter(|line| !line.is_empty());
    let text = quoted(&Vec::from_iter(lines).join(" | "), 4 * OUTPUT_CHARS_MAX);
    if start > 0 { format!("...{text}") } else { text }
}

/// The record at this index as evidence, with the span of time that it is about.
pub fn record_evidence<R: Record>(
    index: usize,
    (start_ns, end_ns): (u64, u64),
    text: String,
) -> EvidenceOp {
    EvidenceOp {
        invoke_index: index,
        complete_index: Some(index),
        process: Process::NEMESIS.to_string(),
        node: None,
        f: R::NAME.to_owned(),
        text,
        outcome: EventType::Info.as_str().to_owned(),
        invoke_ns: start_ns,
        complete_ns: Some(end_ns),
        note: None,
    }
}

fn violation(ops: Vec<EvidenceOp>, sentence: String) -> Verdict {
    Verdict::Invalid { evidence: Box::new(Evidence::Order(OrderEvidence::of(None, ops, sentence))) }
}

/// An `audit` step of a scenario that has failed, or that a repetition has to take too.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AuditStep {
    pub step: String,
    /// Since the main phase began.
    pub start_ms: u64,
    pub end_ms: u64,
    pub failure: Option<String>,
}

impl Record for AuditStep {
    const NAME: &str = "audit";
}
