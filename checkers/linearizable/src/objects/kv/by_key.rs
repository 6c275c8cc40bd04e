//! Checks a history key by key, on all cores.
//!
//! The values of a key are decoded, checked and freed while they are in the processor's cache. Only
//! the keys that the monitor does not find legal are kept, for the search and the evidence.

use super::{Content, Kv, KvOp};
use crate::calls::{self, Unfit};
use crate::engine::{Found, Outcome};
use crate::model::{Model, Part};
use crate::rounds::Rounds;
use crate::semantics::Semantics;
use crate::{Question, at_sight, conclude, frontier};
use checkers_core::budget::Budget;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, EventType, History, Symbol, Value};
use checkers_core::reason::Reason;
use checkers_core::verdict::{Judgement, Verdict};
use rayon::prelude::*;
use rustc_hash::FxHashMap;

/// A key after its monitor.
struct Key {
    /// Without its operations if it is legal.
    part: Part<KvOp>,
    found: Option<Found>,
    first_invoke: u32,
    required: usize,
    optional: usize,
}

/// The same judgement as that of [`crate::check_model`].
pub(crate) fn check(question: &Question<'_>, history: &History, budget: &Budget<'_>) -> Judgement {
    let kv = Kv::new(question.semantics);
    let keys = match monitor_keys(&kv, history, question.semantics, budget) {
        Ok(keys) => keys,
        Err(unfit) => {
            return question
                .judgement(Verdict::unknown(Reason::Undecided, unfit.to_string()), Vec::new());
        }
    };
    let known = keys.iter().map(|key| key.found.clone()).collect();
    let rounds = Rounds::run_after(known, budget, &|key, limits| {
        frontier::search(&kv, &keys[key].part, &[kv.initial()], limits)
    });
    let outcomes = history.operations().iter().map(|operation| operation.outcome(history));
    let indeterminate = outcomes.filter(|outcome| *outcome == EventType::Info).count();
    let required = keys.iter().map(|key| key.required).sum();
    let optional = keys.iter().map(|key| key.optional).sum();
    let parts = Vec::from_iter(keys.into_iter().map(|key| key.part));
    conclude(question, history, &kv, &parts, [required, indeterminate, optional], &rounds, budget)
}

/// In order of the first operation that says something.
fn monitor_keys(
    kv: &Kv,
    history: &History,
    semantics: &Semantics,
    budget: &Budget<'_>,
) -> Result<Vec<Key>, Unfit> {
    let monitor = |(key, operations): (Option<Datum>, Vec<Operation>)| {
        let shortcut = |f: &str, argument, result| read_plain(history, f, argument, result);
        let mut part =
            calls::read_key(history, kv, semantics, key.as_ref(), &operations, shortcut)?;
        let Some(first_invoke) = part.ops.first().map(|op| op.invoke) else { return Ok(None) };
        let optional = part.ops.iter().filter(|op| op.is_optional()).count();
        let required = part.ops.len() - optional;
        let found = if budget.stopped() { None } else { at_sight(kv, &part) };
        if found.as_ref().is_some_and(|found| found.outcome == Outcome::Legal) {
            part.ops = Vec::new();
        }
        Ok(Some(Key { part, found, first_invoke, required, optional }))
    };
    let results: Vec<Result<_, Unfit>> = group(history).into_par_iter().map(monitor).collect();
    let index = |unfit: &&Unfit| match unfit {
        Unfit::Operation { index, .. } => *index,
        Unfit::Initial(_) | Unfit::Nothing => 0,
    };
    if let Some(first) = results.iter().filter_map(|it| it.as_ref().err()).min_by_key(index) {
        return Err(first.clone());
    }
    let mut keys = Vec::from_iter(results.into_iter().flatten().flatten());
    keys.sort_unstable_by_key(|key| key.first_invoke);
    if keys.is_empty() { Err(Unfit::Nothing) } else { Ok(keys) }
}

/// Most values are strings without escapes. These are copied once, and echoes are not decoded.
fn read_plain(history: &History, f: &str, argument: Value, result: Value) -> Option<KvOp> {
    let content = |value| {
        let Value::Interned(symbol) = value else { return None };
        let text = Datum::plain_string(history.text(symbol)).filter(|text| !text.is_empty())?;
        Some(Content::Text(text.into()))
    };
    match f {
        "get" | "read" => content(result).map(KvOp::Get),
        "put" | "write" => content(argument).map(KvOp::Put),
        "append" => Some(KvOp::Append(history.datum(argument))),
        _ => None,
    }
}

/// The operations of each key. Several symbols may spell one key.
fn group(history: &History) -> Vec<(Option<Datum>, Vec<Operation>)> {
    let mut groups = Vec::new();
    let mut by_symbol: FxHashMap<Option<Symbol>, usize> = FxHashMap::default();
    let mut by_key: FxHashMap<Option<Datum>, usize> = FxHashMap::default();
    for &operation in history.operations() {
        let symbol = history.events()[operation.invoke_index()].key;
        let number = *by_symbol.entry(symbol).or_insert_with(|| {
            let key = symbol.map(|symbol| Datum::from_json_text(history.text(symbol)));
            *by_key.entry(key).or_insert_with_key(|key| {
                groups.push((key.clone(), Vec::new()));
                groups.len() - 1
            })
        });
        groups[number].1.push(operation);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::semantics::Open;
    use checkers_core::history::{Event, Process};
    use proptest::prelude::*;
    use proptest::sample::select;
    use proptest::test_runner::RngSeed;

    /// At each step, a client completes its operation or else invokes one.
    fn histories() -> impl Strategy<Value = History> {
        use EventType::{Fail, Info, Invoke, Ok};
        let f =
            prop_oneof![30 => select(&["get", "put", "append", "delete"][..]), 1 => Just("cas")];
        let key = prop::option::of(select(&["1", r#""a""#, r#""\u0061""#][..]));
        let value = select(&["null", r#""a""#, r#""b""#, r#""ab""#, r#""""#, r#"["a","b"]"#][..]);
        let step = (0..3_usize, f, key, value, select(&[Ok, Ok, Ok, Fail, Info][..]));
        prop::collection::vec(step, 0..30).prop_map(|steps| {
            let (mut history, mut open) = (History::new(), [None; 3]);
            for (number, (client, f, key, value, kind)) in (0..).zip(steps) {
                let value = history.compact(&Datum::from_json_text(value));
                let event = match open[client].take() {
                    Some(invoke) => Event { kind, value, ..invoke },
                    None => *open[client].insert(Event {
                        time_ns: 0,
                        value,
                        process: Process::client(number),
                        f: history.symbols.intern(f),
                        key: key.map(|key| history.symbols.intern(key)),
                        node: None,
                        error: None,
                        kind: Invoke,
                    }),
                };
                history.push(event);
            }
            history
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(1),
            ..ProptestConfig::with_cases(1000)
        })]

        #[test]
        fn the_judgement_is_that_of_the_whole_history(
            history in histories(),
            semantics in select(vec![
                Semantics::JEPSEN,
                Semantics::PORCUPINE,
                Semantics { open: Open::NeverHappened, ..Semantics::STRICT },
            ]),
        ) {
            let (semantics, budget) = (&semantics, &Budget::default());
            let whole = crate::check_model("", &history, &Kv::new(semantics), semantics, budget);
            prop_assert_eq!(check(&Question { claim: "", semantics }, &history, budget), whole);
        }
    }
}
