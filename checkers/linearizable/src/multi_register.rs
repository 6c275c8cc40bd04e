//! Transactions on registers as operations of one object. Unlike the search for cycles, this needs
//! no unique values.

use crate::model::{Answer, Call, Misfit, Model};
use checkers_core::history::{Datum, EventType, History};
use checkers_core::ranges::DELETE;
use serde_json::Value;
use std::collections::BTreeMap;

/// Registers that are nil at first.
#[derive(Clone, Copy, Debug)]
pub struct MultiRegister;

/// A read or a write, with its key and its value as JSON text.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Step {
    is_write: bool,
    key: String,
    value: String,
}

fn steps(transaction: &Datum) -> Option<Vec<Step>> {
    let parse = |step: &Value| {
        let (f, key, value) = match &step.as_array()?[..] {
            [f, key] | [f, key, Value::Null] if f == DELETE => (f, key, &Value::Null),
            [f, key, value] if f != DELETE => (f, key, value),
            _ => return None,
        };
        let is_write = match f.as_str()? {
            "w" | "write" | DELETE => true,
            "r" | "read" => false,
            _ => return None,
        };
        Some(Step { is_write, key: key.to_string(), value: value.to_string() })
    };
    transaction.to_json().as_array()?.iter().map(parse).collect()
}

/// Whether a transaction deletes a key, or writes nil to it.
pub fn has_deletes(history: &History) -> bool {
    history.operations().iter().any(|op| {
        let all = steps(&history.datum(history.events()[op.invoke_index()].value));
        all.into_iter().flatten().any(|step| step.is_write && step.value == "null")
    })
}

/// Whether an acknowledged transaction has read anything.
pub fn has_reads(history: &History) -> bool {
    history.events().iter().filter(|event| event.kind == EventType::Ok).any(|event| {
        steps(&history.datum(event.value)).into_iter().flatten().any(|step| !step.is_write)
    })
}

/// Whether a transaction has acknowledged a value that another write gives to the same key.
pub fn has_repeated_values(history: &History) -> bool {
    let mut acknowledged = rustc_hash::FxHashMap::default();
    history.operations().iter().any(|op| {
        let (invoke, is_ok) =
            (&history.events()[op.invoke_index()], op.outcome(history) == EventType::Ok);
        let mut writes =
            steps(&history.datum(invoke.value)).into_iter().flatten().filter(|it| it.is_write);
        writes.any(|write| {
            acknowledged.insert((invoke.key, write), is_ok).is_some_and(|was_ok| was_ok || is_ok)
        })
    })
}

impl Model for MultiRegister {
    type Op = Vec<Step>;
    type State = BTreeMap<String, String>;

    fn read(&self, call: &Call<'_>) -> Result<Option<Self::Op>, Misfit> {
        let parsed = match &call.answer {
            Answer::Fail(_) => return Ok(None),
            Answer::Ok(result) => steps(result),
            Answer::Unknown => {
                steps(&call.argument).map(|all| all.into_iter().filter(|it| it.is_write).collect())
            }
        };
        parsed.map(Some).ok_or(Misfit::Shape("a list of reads and writes"))
    }

    fn initial(&self) -> Self::State {
        BTreeMap::new()
    }

    fn step(&self, state: &Self::State, op: &Self::Op, next: &mut Vec<Self::State>) {
        let mut state = state.clone();
        for Step { is_write, key, value } in op {
            if *is_write {
                state.insert(key.clone(), value.clone());
            } else if state.get(key).map_or("null", String::as_str) != value {
                return;
            }
        }
        next.push(state);
    }

    fn observes_only(&self, op: &Self::Op) -> bool {
        op.iter().all(|step| !step.is_write)
    }

    fn state_heap_bytes(&self, state: &Self::State) -> u64 {
        // A node of the tree has room for eleven entries, and is at least half full.
        600 + state.iter().map(|(key, value)| (key.len() + value.len() + 160) as u64).sum::<u64>()
    }

    fn op_text(&self, op: &Self::Op) -> String {
        let show = |it: &Step| {
            format!("[{} {} {}]", if it.is_write { 'w' } else { 'r' }, it.key, it.value)
        };
        Vec::from_iter(op.iter().map(show)).join(" ")
    }

    fn state_text(&self, state: &Self::State) -> String {
        let entries = Vec::from_iter(state.iter().map(|(key, value)| format!("{key}: {value}")));
        format!("{{{}}}", entries.join(", "))
    }
}
