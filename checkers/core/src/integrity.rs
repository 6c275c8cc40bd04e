//! Integrity: every successful response has a value that the operation can return.
//!
//! A client that cannot read such a value completes the operation as if no response had come, so
//! that no other checker draws a conclusion from it. The error is the text of [`unreadable`], and
//! [`check`] looks for those errors.

use crate::client_error::WRONG;
use crate::client_error::{ClientError, ErrorCode};
use crate::history::pairing::Operation;
use crate::history::{Event, EventType, History, Value};
use crate::verdict::{Evidence, EvidenceOp, Judgement, OrderEvidence, Verdict};
use crate::words::{quoted, shortened};
use std::collections::BTreeMap;

/// How much of a body is recorded, in characters.
const BODY_CHARS_MAX: usize = 200;

/// How much of a name or an argument is quoted, in characters.
const NAME_CHARS_MAX: usize = 80;

/// How many operations the evidence shows.
const SAMPLES_MAX: usize = 5;

/// How many nodes are named.
const NODES_MAX: usize = 9;

/// The error of an operation whose successful response has no readable value. The body is cut, and
/// its control characters are escaped. The caller masks secrets first.
pub fn unreadable(body: &str) -> String {
    if body.is_empty() {
        return ErrorCode::Unreadable.with("(empty)");
    }
    ErrorCode::Unreadable.with(shortened(body, BODY_CHARS_MAX))
}

/// The error of an operation whose response a client program has found to be wrong.
pub fn wrong_answer(why: &str) -> String {
    unreadable(&format!("{WRONG}{why}"))
}

/// Judges a history: it is invalid if any response was unreadable.
pub fn check(history: &History) -> Judgement {
    let mut count = 0;
    let mut by_node: BTreeMap<&str, u64> = BTreeMap::new();
    let mut samples = Vec::new();
    let mut is_wrong = false;
    for &op in history.operations().iter().filter(|op| op.outcome(history) != EventType::Ok) {
        let Some(completion) = op.complete_index().map(|index| &history.events()[index]) else {
            continue;
        };
        let error = completion.error.map(|error| ClientError::parse(history.text(error)));
        let Some(error) = error.filter(|it| it.code == ErrorCode::Unreadable) else {
            continue;
        };
        is_wrong |= count == 0 && error.is_wrong_answer();
        count += 1;
        if let Some(node) = completion.node {
            *by_node.entry(history.text(node)).or_default() += 1;
        }
        if samples.len() < SAMPLES_MAX {
            samples.push(evidence_op(history, op, completion, error.details));
        }
    }
    let mut figures = vec![("unreadable responses".to_owned(), count.to_string())];
    let nodes = describe_nodes(&by_node);
    figures.extend(nodes.iter().map(|nodes| ("by node".to_owned(), nodes.clone())));
    let verdict = match samples.first() {
        None => Verdict::Valid,
        Some(first) => {
            let responses = if count == 1 { "response has" } else { "responses have" };
            let nodes = nodes.map_or_default(|nodes| format!(" ({nodes})"));

            let value = if is_wrong { "a wrong value" } else { "no readable value" };
            let sentence = format!(
                "{count} successful {responses} {value}{nodes}; the first is {}",
                first.text
            );
            let evidence = Evidence::Order(OrderEvidence::of(None, samples, sentence));
            Verdict::Invalid { evidence: Box::new(evidence) }
        }
    };
    let claim = "every successful response has a readable value".to_owned();
    Judgement::new("integrity", claim, verdict, figures)
}

/// `n1: 3, n2: 1`.
fn describe_nodes(by_node: &BTreeMap<&str, u64>) -> Option<String> {
    let named = by_node.iter().take(NODES_MAX);
    let mut parts: Vec<String> =
        named.map(|(node, count)| format!("{}: {count}", quoted(node, NAME_CHARS_MAX))).collect();
    if by_node.len() > NODES_MAX {
        parts.push(format!("and {} more", by_node.len() - NODES_MAX));
    }
    (!parts.is_empty()).then(|| parts.join(", "))
}

fn evidence_op(history: &History, op: Operation, completion: &Event, body: &str) -> EvidenceOp {
    let invoke = &history.events()[op.invoke_index()];
    let name = |symbol| quoted(history.text(symbol), NAME_CHARS_MAX);
    let argument = match invoke.value {
        Value::Nil => String::new(),
        value => format!(" {}", quoted(&history.datum(value).to_string(), NAME_CHARS_MAX)),
    };
    let key = invoke.key.map_or_default(|key| format!(" of key {}", name(key)));
    // A stored history may have been edited, so the body is bounded again. Escapes lengthened it.
    let body = quoted(body, 2 * BODY_CHARS_MAX);
    EvidenceOp {
        invoke_index: op.invoke_index(),
        complete_index: op.complete_index(),
        process: invoke.process.to_string(),
        node: completion.node.map(name),
        f: name(invoke.f),
        text: format!("{}{argument}{key} -> {body}", name(invoke.f)),
        outcome: completion.kind.as_str().to_owned(),
        invoke_ns: invoke.time_ns,
        complete_ns: Some(completion.time_ns),
        note: Some("unreadable response".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::{check, unreadable};
    use crate::client_error::ErrorCode;
    use crate::history::{Event, EventType, History, Process, Value};
    use crate::verdict::Verdict;

    /// Reads of key 4, each with its node, its outcome and its error.
    fn history(reads: &[(&str, EventType, Option<String>)]) -> History {
        let mut history = History::new();
        for (number, (node, outcome, error)) in (0..).zip(reads) {
            for (kind, error) in [(EventType::Invoke, &None), (*outcome, error)] {
                let symbols = &mut history.symbols;
                let event = Event {
                    time_ns: u64::from(number),
                    value: Value::Nil,
                    process: Process::client(number),
                    f: symbols.intern("read"),
                    key: Some(symbols.intern_int(4)),
                    node: Some(symbols.intern(node)),
                    error: error.as_deref().map(|error| symbols.intern(error)),
                    kind,
                };
                history.push(event);
            }
        }
        history
    }

    #[test]
    fn other_errors_are_valid() {
        let timeout = Some("timeout".to_owned());
        let reads = [("n1", EventType::Ok, None), ("n1", EventType::Fail, timeout)];
        assert_eq!(check(&history(&reads)).verdict, Verdict::Valid);
    }

    #[test]
    fn unreadable_responses_are_counted_by_node_and_the_first_are_shown() {
        let mut reads = vec![("n2", EventType::Info, Some(unreadable("4x4")))];
        reads.extend(vec![("n3", EventType::Fail, Some(unreadable(""))); 7]);
        reads.push(("n1", EventType::Ok, None));
        let Verdict::Invalid { evidence } = check(&history(&reads)).verdict else {
            panic!("eight responses are unreadable");
        };
        let sentence = "8 successful responses have no readable value (n2: 1, n3: 7); the first is \
                        read of key 4 -> 4x4";
        assert_eq!((evidence.sentence(), evidence.len()), (sentence, 5));
        assert_eq!(evidence.ops()[1].text, "read of key 4 -> (empty)");
    }

    #[test]
    fn a_recorded_body_is_short_and_has_no_control_characters() {
        let error = unreadable(&"\u{1b}[2J\n::error::é".repeat(10_000));
        assert!(
            ErrorCode::of(&error) == ErrorCode::Unreadable && error.ends_with("..."),
            "{error}"
        );
        assert!(error.len() < 500 && !error.contains(char::is_control), "{error}");
    }
}
