//! Gives errors, results and fields another meaning: the one that a flag declares, or one on trial.

use super::model::Model;
use super::task::{Request, Task};
use crate::args::NilReadName;
use checkers_core::history::assumptions::MEMBERSHIP_UPDATES;
use checkers_core::history::import::reports_absence;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, EventType, History, NilAnswer, Symbol, Value};
use checkers_core::ranges::SCAN;
use checkers_core::words::{is_control, quoted};
use checkers_linearizable::Object;
use harness_config::exit::Failure;
use rustc_hash::FxHashSet;
use std::collections::BTreeSet;

/// The field of an event's own key.
pub(super) const KEY_FIELD: &str = "key";

/// So many errors are named in a message.
const ERRORS_MAX: usize = 8;
const CHARS_MAX: usize = 80;

/// Applies the meanings that the user has declared, and returns notes on them.
pub(super) fn apply_flags(task: &Task<'_>, history: &mut History) -> Result<Vec<String>, Failure> {
    let (request @ Request { args, model, .. }, mut notes) = (task.request, Vec::new());
    if !args.functions.definite_error.is_empty() {
        make_errors_definite(history, &definite_errors(request, history), model);
    }
    if !matches!(model, Model::Program(_)) {
        take_true_for_acknowledgment(history);
    }
    let is_key = |name: &String| name.eq_ignore_ascii_case(KEY_FIELD);
    if model.has_names_in_values() && args.functions.ignore_field.iter().any(is_key) {
        remove_keys(history);
    }
    let fields =
        Vec::from_iter(args.functions.key_field.iter().filter(|name| !is_key(name)).cloned());
    if let Some(name) = fields.iter().find(|name| values_of_field(history, name).is_empty()) {
        let (file, name) = (task.file.display(), quoted(name, CHARS_MAX));
        return Err(Failure::Usage(format!(
            "{file}: --key-field: no operation has the field {name}"
        )));
    }
    add_fields_to_keys(history, &fields);
    history.assumptions.has_independent_keys |=
        model.has_names_in_values() && args.functions.key_field.iter().any(is_key);
    if let Some(name) = &args.functions.argument_field
        && make_field_the_argument(history, name) == 0
    {
        notes.push(format!(
            "no update without an argument has the field {}",
            quoted(name, CHARS_MAX)
        ));
    }
    if model.has_scans() {
        let is_unconstrained = matches!(args.nil_read, Some(NilReadName::Unconstrained));
        find_ambiguous_nil_reads(history, is_unconstrained);
        if is_unconstrained {
            ignore_ambiguous_nil_reads(history);
        }
    }
    let lost = undeclared_errors(request, history, &history.assumptions.errors_of_lost_contact);
    let texts = BTreeSet::from_iter(lost.iter().map(|error| history.text(*error)));
    let texts = Vec::from_iter(texts.iter().take(ERRORS_MAX).map(|text| quoted(text, CHARS_MAX)));
    notes.extend((!texts.is_empty()).then(|| {
        format!(
            "updates with these errors are indeterminate, unless you pass --definite-error: {}",
            texts.join("; ")
        )
    }));
    Ok(notes)
}

/// A pattern is a whole text, or its beginning and a star.
fn matches_error(pattern: &str, text: &str) -> bool {
    pattern == text || pattern.strip_suffix('*').is_some_and(|start| text.starts_with(start))
}

/// A star alone stands for the errors that have two meanings, and that no other pattern names.
fn definite_errors(Request { args, .. }: Request<'_>, history: &History) -> Vec<Symbol> {
    let is_named = |patterns: &[String], error: Symbol| {
        patterns.iter().any(|it| it != "*" && matches_error(it, history.text(error)))
    };
    let all = FxHashSet::from_iter(history.events().iter().filter_map(|event| event.error));
    let named = all.into_iter().filter(|error| is_named(&args.functions.definite_error, *error));
    let has_star = args.functions.definite_error.iter().any(|it| it == "*");
    let others = history.assumptions.ambiguous_errors.iter().copied();
    named
        .chain(others.filter(|it| has_star && !is_named(&args.functions.indeterminate_error, *it)))
        .collect()
}

pub(super) fn undeclared_errors(
    request: Request<'_>,
    history: &History,
    errors: &[Symbol],
) -> Vec<Symbol> {
    let declared = || {
        request
            .args
            .functions
            .definite_error
            .iter()
            .chain(&request.args.functions.indeterminate_error)
    };
    let is_declared = |text: &str| declared().any(|pattern| matches_error(pattern, text));
    errors.iter().copied().filter(|error| !is_declared(history.text(*error))).collect()
}

/// A few patterns for a command line that match all of these errors.
pub(super) fn error_patterns(history: &History, errors: &[Symbol]) -> Vec<String> {
    let pattern = |error: &Symbol| {
        let text = history.text(*error);
        let start =
            String::from_iter(text.chars().take(CHARS_MAX).take_while(|it| !is_control(*it)));
        if start == text { start } else { start + "*" }
    };
    let patterns = BTreeSet::from_iter(errors.iter().map(pattern));
    if patterns.len() > ERRORS_MAX { vec!["*".to_owned()] } else { patterns.into_iter().collect() }
}

/// The operations that have a field in this event of theirs, each with the field's value.
fn operations_with_field(
    history: &History,
    name: &str,
    event: fn(Operation) -> Option<usize>,
) -> Vec<(Operation, Symbol)> {
    let value = |op: Operation| {
        let mut fields = history.assumptions.fields_of(event(op)?).iter();
        fields.find(|it| history.text(it.name).eq_ignore_ascii_case(name))?.value
    };
    history.operations().iter().filter_map(|&op| Some((op, value(op)?))).collect()
}

fn is_read(history: &History, op: Operation) -> bool {
    matches!(history.text(op.f()), "read" | "get" | "scan" | "dequeue" | "pop" | "poll" | "drain")
}

pub(super) fn set_result(history: &mut History, op: Operation, result: Value) {
    history.edit_operation(op, |event| {
        if event.kind == EventType::Ok {
            event.value = result;
        }
    });
}

/// The models expect such an update to repeat its argument.
fn take_true_for_acknowledgment(history: &mut History) {
    let Some(recorded) = history.symbols.get("true").map(Value::Interned) else { return };
    let value = |history: &History, index: usize| history.events()[index].value;
    let updates = Vec::from_iter(history.operations().iter().copied().filter(|op| {
        MEMBERSHIP_UPDATES.contains(&history.text(op.f()))
            && op.outcome(history) == EventType::Ok
            && op.complete_index().is_some_and(|index| value(history, index) == recorded)
    }));
    for &op in &updates {
        set_result(history, op, value(history, op.invoke_index()));
    }
    history.assumptions.acknowledged_with_true = updates;
}

/// The invocations that have this field, which may also be `node`, each with its JSON text.
fn values_of_field(history: &History, name: &str) -> Vec<(Operation, Symbol)> {
    if name.eq_ignore_ascii_case("node") {
        let node = |&op: &Operation| Some((op, history.events()[op.invoke_index()].node?));
        return history.operations().iter().filter_map(node).collect();
    }
    operations_with_field(history, name, |op| Some(op.invoke_index()))
}

/// Whether a field is more than a flag.
pub(super) fn may_be_key(history: &History, name: &str) -> bool {
    values_of_field(history, name)
        .iter()
        .any(|(_, it)| !matches!(history.text(*it), "true" | "false"))
}

pub(super) fn add_field_to_keys(history: &mut History, name: &str) -> usize {
    add_fields_to_keys(history, &[name.to_owned()])
}

/// Their values together become an independent key.
pub(super) fn add_fields_to_keys(history: &mut History, names: &[String]) -> usize {
    let mut by_operation = std::collections::BTreeMap::new();
    for name in names {
        for (op, value) in values_of_field(history, name) {
            let (_, values) = by_operation.entry(op.invoke_index()).or_insert((op, Vec::new()));
            values.push(match name.eq_ignore_ascii_case("node") {
                true => serde_json::Value::from(history.text(value)).to_string(),
                false => history.text(value).to_owned(),
            });
        }
    }
    for (&index, (op, values)) in &by_operation {
        let outer = match &values[..] {
            [only] => history.symbols.intern(only),
            all => history.symbols.intern(&format!("[{}]", all.join(","))),
        };
        let own = history.events()[index].key;
        let key = history.assumptions.nest_key(outer, own, &mut history.symbols);
        history.edit_operation(*op, |event| event.key = Some(key));
    }
    by_operation.len()
}

pub(super) fn remove_keys(history: &mut History) -> usize {
    let operations = history.operations().to_vec();
    operations.iter().for_each(|op| history.edit_operation(*op, |event| event.key = None));
    operations.len()
}

/// A flat record has the bounds and the limit of a scan beside its value.
pub(super) fn move_options_into_scans(history: &mut History) {
    for name in ["from", "to", "start", "end", "limit", "reverse"] {
        history.assumptions.metadata.remove(name);
        for (op, value) in values_of_field(history, name) {
            let mut options =
                match history.datum(history.events()[op.invoke_index()].value).to_json() {
                    _ if history.text(op.f()) != SCAN => continue,
                    serde_json::Value::Array(pair) if pair.len() == 2 => {
                        serde_json::json!({ "from": pair[0], "to": pair[1] })
                    }
                    options if options.is_object() || options.is_null() => options,
                    _ => continue,
                };
            options[name] = Datum::from_json_text(history.text(value)).to_json();
            let argument = history.compact(&Datum::from_json(options));
            set_argument(history, op, argument);
        }
    }
}

fn set_argument(history: &mut History, op: Operation, argument: Value) {
    history.edit_operation(op, |event| {
        if event.kind == EventType::Invoke {
            event.value = argument;
        }
    });
}

pub(super) fn make_field_the_argument(history: &mut History, name: &str) -> usize {
    let mut all = operations_with_field(history, name, |op| Some(op.invoke_index()));
    all.retain(|(op, _)| {
        history.events()[op.invoke_index()].value == Value::Nil && !is_read(history, *op)
    });
    for &(op, value) in &all {
        let argument = history.compact(&Datum::from_json_text(history.text(value)));
        set_argument(history, op, argument);
    }
    all.len()
}

/// For an update that is recorded as ok beside a field such as `applied`, which is false.
pub(super) fn ignore_denied_updates(history: &mut History, name: &str) -> usize {
    let mut all = operations_with_field(history, name, Operation::complete_index);
    all.extend(operations_with_field(history, name, |op| Some(op.invoke_index())));
    all.retain(|(op, value)| history.text(*value) == "false" && !is_read(history, *op));
    all.iter().for_each(|(op, _)| history.ignore_operation(*op));
    all.len()
}

/// A removal that is rejected because nothing is there has observed that.
pub(super) fn make_errors_definite(history: &mut History, errors: &[Symbol], model: &Model) {
    let errors = FxHashSet::from_iter(errors);
    let error_of = |&op: &Operation| {
        let error =
            history.events()[op.complete_index()?].error.filter(|it| errors.contains(it))?;
        (op.outcome(history) == EventType::Info).then_some((op, error))
    };
    let (all, mut nil_reads) =
        (Vec::from_iter(history.operations().iter().filter_map(error_of)), Vec::new());
    for &(op, error) in &all {
        let is_absent = reports_absence(history.text(error));
        let (f, result) = match (history.text(op.f()), model.object()) {
            ("delete", Some(Object::Kv)) if is_absent => ("get", Datum::Nil),
            ("delete", _) if is_absent && model.has_scans() => ("read", Datum::Nil),
            ("remove", Some(Object::Set)) if is_absent => {
                ("contains", Datum::from_json(false.into()))
            }
            // Under some semantics, a failed one would have observed another value.
            ("cas", _) => {
                history.ignore_operation(op);
                continue;
            }
            _ => {
                history.edit_operation(op, |event| {
                    if event.kind == EventType::Info {
                        event.kind = EventType::Fail;
                    }
                });
                continue;
            }
        };
        nil_reads.extend(op.complete_index().filter(|_| result == Datum::Nil));
        let (f, result) = (history.symbols.intern(f), history.compact(&result));
        history.edit_operation(op, |event| {
            event.f = f;
            if event.kind == EventType::Info {
                (event.kind, event.value, event.error) = (EventType::Ok, result, None);
            }
        });
    }
    history.mark_nil_as_found(nil_reads);
}

/// Beside a false `Ok`, a nil may mean that the key is absent, or that the read has failed.
fn find_ambiguous_nil_reads(history: &mut History, includes_all: bool) {
    let is_ambiguous = |op: &Operation| {
        let nil = op.complete_index().and_then(|index| history.nil_answer(index));
        history.text(op.f()) == "read"
            && nil.is_some_and(|nil| {
                includes_all || nil == NilAnswer::Unknown && history.assumptions.has_intervals
            })
    };
    history.assumptions.taken_for_initial =
        history.operations().iter().copied().filter(is_ambiguous).collect();
}

pub(super) fn ignore_ambiguous_nil_reads(history: &mut History) {
    let reads = std::mem::take(&mut history.assumptions.taken_for_initial);
    reads.iter().for_each(|op| history.ignore_operation(*op));
}
