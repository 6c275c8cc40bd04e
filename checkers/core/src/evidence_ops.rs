//! Operations of a history, in the form in which evidence shows them.

use crate::history::pairing::Operation;
use crate::history::{History, Value};
use crate::verdict::EvidenceOp;
use crate::words::{quoted, shortened};

/// A longer value is cut, in characters.
const CHARS_MAX: usize = 160;

/// The operations that begin at these events, in order and each once.
pub fn evidence_at(history: &History, mut invocations: Vec<usize>) -> Vec<EvidenceOp> {
    invocations.sort_unstable();
    invocations.dedup();
    let all = history.operations();
    let find = |index| all.binary_search_by_key(&index, |op| op.invoke_index()).ok();
    invocations.into_iter().filter_map(find).map(|at| evidence_op(history, all[at])).collect()
}

/// An operation as a person reads it.
pub fn evidence_op(history: &History, op: Operation) -> EvidenceOp {
    let invoke = &history.events()[op.invoke_index()];
    let complete = op.complete_index().map(|index| &history.events()[index]);
    let node = invoke.node.or_else(|| complete.and_then(|event| event.node));
    let error = complete.and_then(|event| event.error);
    EvidenceOp {
        invoke_index: op.invoke_index(),
        complete_index: op.complete_index(),
        process: invoke.process.to_string(),
        node: node.map(|node| history.text(node).to_owned()),
        f: history.text(invoke.f).to_owned(),
        text: text(history, op),
        outcome: complete.map_or("info", |event| event.kind.as_str()).to_owned(),
        invoke_ns: invoke.time_ns,
        complete_ns: complete.map(|event| event.time_ns),
        note: error.map(|error| shortened(history.text(error), CHARS_MAX)),
    }
}

/// `read -> [1, 2]`, `add 3`.
fn text(history: &History, op: Operation) -> String {
    let invoke = &history.events()[op.invoke_index()];
    let show = |value| match value {
        Value::Nil => String::new(),
        value => format!(" {}", quoted(&history.datum(value).to_string(), CHARS_MAX)),
    };
    let result = op.complete_index().map_or(Value::Nil, |index| history.events()[index].value);
    let mut text = format!("{}{}", quoted(history.text(invoke.f), CHARS_MAX), show(invoke.value));
    if result != Value::Nil && result != invoke.value {
        text.push_str(&format!(" ->{}", show(result)));
    }
    text
}
