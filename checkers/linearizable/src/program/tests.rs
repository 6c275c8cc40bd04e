//! Model programs as closures.

use super::{Declarations, ProgramModel, Transport, warning};
use crate::{Object, Semantics};
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::history::import::{self, Format, ImportOptions};
use checkers_core::reason::Reason;
use checkers_core::verdict::Judgement;
use proptest::prelude::*;
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

struct Step<F>(F);

impl<F: Fn(&Value, &Value) -> Value + Send + Sync> Transport for Step<F> {
    fn call(&self, request: &str) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
        let request: Value = serde_json::from_str(request)?;
        Ok(match request["call"] == "init" {
            true => json!({ "initial": null }).to_string(),
            false => self.0(&request["state"], &request["op"]).to_string(),
        })
    }

    fn error_output(&self) -> String {
        String::new()
    }
}

/// A register that also answers `steps`, and counts its requests.
struct ManySteps(Arc<AtomicU32>);

impl Transport for ManySteps {
    fn call(&self, request: &str) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
        self.0.fetch_add(1, Ordering::Relaxed);
        let request: Value = serde_json::from_str(request)?;
        let answer = match request["call"].as_str() {
            Some("init") => json!({ "initial": null, "steps": true }),
            Some("step") => register(&request["state"], &request["op"]),
            _ => {
                let mut state = Some(request["state"].clone());
                Value::from_iter(request["ops"].as_array().unwrap().iter().map_while(|op| {
                    let answer = register(state.as_ref()?, op);
                    state = answer.get(0).cloned();
                    Some(answer)
                }))
            }
        };
        Ok(answer.to_string())
    }

    fn error_output(&self) -> String {
        String::new()
    }
}

/// The verdict, and the number of requests.
fn check_in_many_steps(history: &History) -> (&'static str, u32) {
    let requests = Arc::new(AtomicU32::new(0));
    let declared = Declarations { read_only: vec!["read".into()], ..Declarations::default() };
    let mut model = ProgramModel::new(Box::new(ManySteps(Arc::clone(&requests))), declared);
    (model.check("", history, &Budget::default()).word(), requests.load(Ordering::Relaxed))
}

fn register(state: &Value, op: &Value) -> Value {
    match op["f"] == "write" {
        true => json!([op["value"]]),
        false => Value::from_iter((op["result"] == *state).then(|| state.clone())),
    }
}

fn check(
    step: impl Fn(&Value, &Value) -> Value + Send + Sync + 'static,
    order: Option<&str>,
    history: &History,
) -> Judgement {
    let (read_only, order) = (vec!["read".into()], order.map(Into::into));
    let declared = Declarations { read_only, order, ..Declarations::default() };
    ProgramModel::new(Box::new(Step(step)), declared).check("", history, &Budget::default())
}

/// An operation has a function, a value, a start, and a length unless it is indeterminate.
fn history(ops: &[(&str, u32, u32, Option<u32>)]) -> History {
    let ops = ops.iter().map(|(f, value, start, length)| {
        json!({ "f": f, "value": value, "start": start, "end": length.map(|it| start + it) })
    });
    let text = Value::from_iter(ops).to_string();
    import::read(text.as_bytes(), "", Format::Json, ImportOptions::default()).unwrap().history
}

proptest! {
    /// The values serve as revisions, so that hint is usually wrong.
    #[test]
    fn a_program_agrees_with_the_built_in_model_whatever_the_hints_say(
        mut ops in prop::collection::vec((
            prop::sample::select(&["read", "write", "write"][..]),
            1..4_u32,
            0..30_u32,
            prop::option::weighted(0.8, 0..9_u32),
        ), 1..14),
    ) {
        ops.extend([("write", 1, 0, Some(1)), ("write", 9, 50, Some(1)), ("read", 9, 52, Some(1))]);
        let (history, budget) = (history(&ops), Budget::default());
        let expected = crate::check("", &history, Object::Register, &Semantics::STRICT, &budget);
        for order in [None, Some("")] {
            prop_assert_eq!(check(register, order, &history).word(), expected.word());
        }
        prop_assert_eq!(check_in_many_steps(&history).0, expected.word());
    }
}

#[test]
fn serial_operations_share_their_requests() {
    let pairs = (1..=5000)
        .flat_map(|it| [("write", it, 4 * it, Some(1)), ("read", it, 4 * it + 2, Some(1))]);
    let (verdict, requests) = check_in_many_steps(&history(&Vec::from_iter(pairs)));
    // Most of them are the experiments after the search.
    assert!(verdict == "valid" && requests < 1000, "{verdict} after {requests} requests");
}

#[test]
fn a_program_that_misbehaves_gives_no_verdict() {
    let history = history(&[("write", 1, 0, Some(1)), ("read", 1, 2, Some(1))]);
    let calls = AtomicU32::new(0);
    let counts = move |_: &Value, _: &Value| json!([calls.fetch_add(1, Ordering::Relaxed) / 2]);
    for (judgement, phrase) in [
        (check(counts, None, &history), "different answers"),
        (check(|_, _| json!(true), None, &history), "printed `true`"),
        (check(|_, op| json!([op["f"]]), None, &history), "declared read-only"),
    ] {
        let text = format!("{judgement:?}");
        assert!(judgement.has_reason(Reason::ModelFailed) && text.contains(phrase), "{text}");
    }
}

#[test]
fn a_violation_is_named_by_its_function_and_shows_states() {
    let ops = Vec::from_iter((1..300).map(|it| ("write", it, 2 * it, Some(1))));
    let judgement =
        check(register, None, &history(&[ops, vec![("read", 7, 900, Some(1))]].concat()));
    assert_eq!((&judgement.violated[..], warning(&judgement)), (&["read".to_owned()][..], None));
    assert!(format!("{judgement:?}").contains("impossible in the state 299"), "{judgement:?}");
}

#[test]
fn a_history_that_never_changes_the_state_tests_nothing() {
    let judgement = check(|state, _| json!([state]), None, &history(&[("read", 1, 0, Some(1))]));
    assert!(judgement.has_reason(Reason::TooFewOperations), "{judgement:?}");
}

#[test]
fn a_history_whose_results_fit_every_state_tests_nothing() {
    let writes = [("write", 1, 0, Some(1)), ("write", 2, 2, Some(1))];
    for (length, expected) in [(None, "unknown"), (Some(1), "valid")] {
        let history = history(&[&writes[..], &[("read", 2, 4, length)]].concat());
        assert_eq!(check(register, None, &history).word(), expected);
    }
}

#[test]
fn a_counterexample_has_the_reason_that_the_program_gives() {
    let explaining = |state: &Value, op: &Value| match register(state, op) {
        none if none == json!([]) => json!({ "why": format!("the register holds {state}") }),
        states => states,
    };
    let judgement =
        check(explaining, None, &history(&[("write", 1, 0, Some(1)), ("read", 2, 2, Some(1))]));
    let text = format!("{judgement:?}");
    assert!(text.contains("the model says: the register holds 1"), "{text}");
}

#[test]
fn a_long_operation_keeps_its_result_in_words() {
    let unused = Value::from_iter((0..20).map(|it| (format!("Unused{it}"), Value::Null)));
    let (mut value, mut result) = (unused.clone(), unused);
    (value["Text"], result["Version"]) = ("x".repeat(200).into(), 7.into());
    let op = json!({ "f": "put", "key": null, "value": value, "type": "ok", "result": result });
    let words = super::protocol::in_words(&op.to_string());
    assert!(words.ends_with(r#"xxx... -> {"Version":7,...}"#) && words.len() < 160, "{words}");
}

/// The appends overlap, and took effect in the reverse order of their invocations.
#[test]
fn a_revision_in_the_results_is_found_and_tried_first() {
    let write = |value: u32| json!({ "f": "append", "input": value, "output": { "header": { "revision": value } }, "start": 40 - value, "end": 99 - value });
    let all = Vec::from_iter(1..30);
    let read = json!({ "f": "read", "output": { "all": all, "header": { "revision": 29 } }, "start": 100, "end": 101 });
    let text = Value::from_iter((1..30).map(write).chain([read])).to_string();
    let policy =
        checkers_core::history::fields::FieldPolicy { is_verbatim: true, ..Default::default() };
    let reading = import::read_with_fields(
        text.as_bytes(),
        "",
        Format::Json,
        ImportOptions::default(),
        &policy,
    );
    let calls = AtomicU32::new(0);
    let list = move |state: &Value, op: &Value| {
        assert!(calls.fetch_add(1, Ordering::Relaxed) < 1000, "the revisions were not used");
        match op["f"] == "read" {
            true => Value::from_iter((op["result"]["all"] == *state).then(|| state.clone())),
            false => json!([Vec::from_iter(
                state.as_array().into_iter().flatten().chain([&op["value"]])
            )]),
        }
    };
    assert_eq!(check(list, None, &reading.unwrap().history).word(), "valid");
}
