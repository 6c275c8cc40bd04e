//! Independent keys, for the checkers that do not keep them apart by themselves.

use super::answer::Answer;
use super::model::Model;
use checkers_core::history::jsonl::Reading;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{History, Process, Symbol};
use checkers_core::ranges::{BATCH, SCAN};
use checkers_core::stats::stats;
use checkers_core::verdict::Verdict;
use checkers_core::words::quoted;

use harness_config::exit::Failure;
use std::collections::BTreeMap;

const KEY_CHARS_MAX: usize = 80;

type Check<'a> = &'a mut dyn FnMut(&mut Reading) -> Result<Answer, Failure>;

/// Checks each key by itself, unless the model's checker does that. The history is vacuous only if
/// all of its keys are.
pub(super) fn judge_each_key(
    model: &Model,
    reading: &mut Reading,
    check: Check<'_>,
) -> Result<Answer, Failure> {
    let has_nested_keys = model.has_scans() && reading.history.assumptions.has_independent_keys;
    let keys = (model.ignores_keys() || has_nested_keys)
        .then(|| operations_by_key(&reading.history, has_nested_keys));
    let Some(keys) = keys.flatten() else { return check(reading) };
    let mut unnested = reading.clone();
    if has_nested_keys {
        keep_own_keys(&mut unnested.history);
    }
    let (reading, whole, mut part) = (&unnested, &unnested.history, unnested.clone());
    let is_note = |index: &usize| whole.events()[*index].process == Process::NEMESIS;
    let notes = Vec::from_iter((0..whole.len()).filter(is_note));
    let (mut valid, mut undecided, mut decisive) = (None, None, None);
    for (&key, operations) in &keys {
        let events =
            operations.iter().flat_map(|op| [Some(op.invoke_index()), op.complete_index()]);
        let mut indices = Vec::from_iter(events.flatten().chain(notes.iter().copied()));
        indices.sort_unstable();
        part.history.replace_events(&[], whole, &indices);
        match check(&mut part).map(|answer| (answer.verdict.verdict.clone(), answer)) {
            Ok((Verdict::Valid, answer)) => valid = valid.or(Some(answer)),
            // Such a key says nothing about the others.
            Ok((verdict, _)) if verdict.is_vacuous() => {}
            Ok((Verdict::Unknown { .. }, _)) => undecided = undecided.or(Some(key)),
            Ok((Verdict::Invalid { .. }, _)) | Err(_) => {
                decisive = Some(key);
                break;
            }
        }
    }
    let mut answer = match (decisive.or(undecided), valid) {
        (None, Some(mut answer)) => {
            for judgement in &mut answer.verdict.judgements {
                judgement.figures = vec![("independent keys".to_owned(), keys.len().to_string())];
            }
            answer
        }
        (key, _) => {
            let key = key.or_else(|| keys.keys().next().copied()).expect("there is a key");
            // In place, so that the evidence has the lines and event numbers of the file.
            let mut alone = reading.clone();
            let others = keys.iter().filter(|(other, _)| **other != key).flat_map(|(_, ops)| ops);
            others.for_each(|op| alone.history.ignore_operation(*op));
            let mut answer = check(&mut alone)?;
            answer.notes.push(note_on_decisive_key(whole.text(key)));
            answer
        }
    };
    answer.verdict.stats = stats(whole);
    Ok(answer)
}

pub(super) fn note_on_decisive_key(key: &str) -> String {
    format!("the verdict is that of the key {}", quoted(key, KEY_CHARS_MAX))
}

/// Nothing unless every operation has a key. In a run, they repeat the names in the values.
fn operations_by_key(
    history: &History,
    is_nested: bool,
) -> Option<BTreeMap<Symbol, Vec<Operation>>> {
    let mut keys = BTreeMap::<_, Vec<_>>::new();
    for &op in history.operations() {
        let key = history.events()[op.invoke_index()].key?;
        let parts = history.assumptions.key_parts.get(&key).filter(|_| is_nested);
        keys.entry(parts.map_or(key, |(outer, _)| *outer)).or_default().push(op);
    }
    (keys.len() > usize::from(!is_nested) && history.model().phases.is_empty()).then_some(keys)
}

/// Scans and batches have no key of their own.
fn keep_own_keys(history: &mut History) {
    let parts = std::mem::take(&mut history.assumptions.key_parts);
    for op in history.operations().to_vec() {
        let key = history.events()[op.invoke_index()].key;
        let own = key.map(|key| parts.get(&key).map_or(key, |(_, own)| *own));
        let own = own.filter(|_| ![SCAN, BATCH].contains(&history.text(op.f())));
        history.edit_operation(op, |event| event.key = own);
    }
}
