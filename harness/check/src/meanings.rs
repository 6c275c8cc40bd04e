//! Errors, results and fields that have two plausible meanings. A history is checked under both. If
//! the verdicts differ, it is refused with the flags that settle the matter.

use super::answer::Answer;
use super::model::Model;
use super::task::{Request, Task};
use checkers::invariants::Invariant;
use checkers_core::history::assumptions::MEMBERSHIP_UPDATES;
use checkers_core::history::import::{is_metadata, is_owner, reports_absence};
use checkers_core::history::jsonl::Reading;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, EventType, History, NilAnswer, Symbol, Value};
use checkers_core::verdict::Verdict;
use checkers_core::words::quoted;
use checkers_linearizable::presence::Presence;
use checkers_linearizable::{Object, Semantics, check_model};
use harness_config::exit::Failure;
use harness_run::verdict::judge::{Question, judge_within};
use std::collections::BTreeSet;

/// Each costs up to three more checks of an invalid history.
const FIELDS_MAX: usize = 8;

/// So many errors are named in a refusal.
const ERRORS_MAX: usize = 8;
const CHARS_MAX: usize = 80;

/// Checks a history that was changed. Nothing if it no longer fits the model.
type Check<'a> = &'a mut dyn FnMut(&mut Reading) -> Option<Verdict>;

/// Applies the meanings that the user has declared, and returns notes on them.
pub(super) fn apply_flags(request: Request<'_>, history: &mut History) -> Vec<String> {
    let (flags, mut notes) = (request.flags, Vec::new());
    let symbols = |history: &History, texts: &[String]| {
        Vec::from_iter(texts.iter().filter_map(|text| history.symbols.get(text)))
    };
    make_errors_definite(history, &symbols(history, &flags.definite_error), request.model);
    if !matches!(request.model, Model::Program(_)) {
        take_true_for_acknowledgment(history);
    }
    for name in &flags.key_field {
        if add_field_to_keys(history, name) == 0 {
            notes.push(format!("no operation has the field {}", quoted(name, CHARS_MAX)));
        }
    }
    if let Some(name) = &flags.argument_field
        && make_field_the_argument(history, name) == 0
    {
        notes.push(format!(
            "no update without an argument has the field {}",
            quoted(name, CHARS_MAX)
        ));
    }
    let lost = undeclared_errors(request, history, &history.assumptions.errors_of_lost_contact);
    if !lost.is_empty() {
        notes.push(format!(
            "updates with these errors are indeterminate, unless you pass --definite-error: {}",
            first_error_texts(history, &lost).join("; ")
        ));
    }
    notes
}

fn undeclared_errors(request: Request<'_>, history: &History, errors: &[Symbol]) -> Vec<Symbol> {
    let declared = || request.flags.definite_error.iter().chain(&request.flags.indeterminate_error);
    let is_declared = |text: &str| declared().any(|it| it == text || it == "*");
    errors.iter().copied().filter(|error| !is_declared(history.text(*error))).collect()
}

fn first_error_texts(history: &History, errors: &[Symbol]) -> Vec<String> {
    let texts = BTreeSet::from_iter(errors.iter().map(|error| history.text(*error)));
    texts.iter().take(ERRORS_MAX).map(|text| quoted(text, CHARS_MAX)).collect()
}

/// `has_unused_fields` says whether the model has not seen the fields beside the values.
pub(super) fn refuse_ambiguity(
    task: &Task<'_>,
    reading: &Reading,
    answer: &Answer,
    has_unused_fields: bool,
    check: Check<'_>,
) -> Result<(), Failure> {
    let mut trial = Trial { task, reading, check, questions: Vec::new() };
    match answer.verdict.verdict {
        Verdict::Valid => {
            trial.try_definite_errors();
            trial.try_reported_changes();
            trial.try_named_owners();
            trial.try_found_nil_reads();
        }
        Verdict::Invalid { .. } => {
            if has_unused_fields {
                trial.try_other_fields();
            }
            trial.try_unconstrained_counter_reads();
            trial.try_order_of_times();
        }
        Verdict::Unknown { .. } => {}
    }
    if trial.questions.is_empty() {
        return Ok(());
    }
    let (file, word) = (task.file.display(), answer.verdict.verdict.word());
    let questions = trial.questions.join("\n");
    Err(Failure::Usage(format!(
        "{file}: the history is {word} under one meaning of what it records, but not under \
         another\n{questions}"
    )))
}

struct Trial<'a, 'b> {
    task: &'a Task<'a>,
    reading: &'a Reading,
    check: Check<'b>,
    /// One for each meaning that changes the verdict.
    questions: Vec<String>,
}

impl Trial<'_, '_> {
    /// The verdict after a change, which returns how many operations it has affected.
    fn verdict_after(&mut self, change: impl FnOnce(&mut History) -> usize) -> Option<Verdict> {
        let mut changed = self.reading.clone();
        (change(&mut changed.history) > 0).then(|| (self.check)(&mut changed))?
    }

    fn command_with(&self, flag: &str, values: &[&str]) -> String {
        let flags = Vec::from_iter(values.iter().map(|value| format!("--{flag}={value}")));
        self.task.request.command_with(&flags)
    }

    fn try_definite_errors(&mut self) {
        let (history, request) = (&self.reading.history, self.task.request);
        let errors = undeclared_errors(request, history, &history.assumptions.ambiguous_errors);
        if errors.is_empty() {
            return;
        }
        let verdict = self.verdict_after(|it| make_errors_definite(it, &errors, request.model));
        if !matches!(verdict, Some(Verdict::Invalid { .. })) {
            return;
        }
        let named = first_error_texts(history, &errors);
        let named = Vec::from_iter(named.iter().map(String::as_str));
        self.questions.push(format!(
            "it is invalid if these errors mean that their operations had no effect:{}\nif they \
             leave that open:{}",
            self.command_with("definite-error", &named),
            self.command_with("indeterminate-error", &["*"]),
        ));
    }

    /// `true` may acknowledge an update, or say that it has added or removed something.
    fn try_reported_changes(&mut self) {
        let Model::BuiltIn(Question::Object(question)) = self.task.request.model else { return };
        let functions: &[&str] = match question.object {
            _ if question.semantics.initial != Datum::Nil => &[],
            Object::Set => &["add", "remove"],
            Object::Kv => &["delete"],
            _ => &[],
        };
        let (history, policy) = (&self.reading.history, self.task.request.field_policy());
        for &function in functions.iter().filter(|f| !policy.ignores(f, "result")) {
            let mut updates = history.assumptions.acknowledged_with_true.clone();
            updates.retain(|op| history.text(op.f()) == function);
            if updates.is_empty() {
                continue;
            }
            let history = &mut history.clone();
            let recorded = history.compact(&Datum::from_json(true.into()));
            updates.into_iter().for_each(|op| set_result(history, op, recorded));
            let judgement = judge_within(self.task.spend(history.len()), &|| false, |budget| {
                check_model("", history, &Presence { function }, &Semantics::STRICT, budget)
            });
            if let Verdict::Invalid { evidence } = judgement.verdict {
                let lines =
                    evidence.ops().iter().map(|op| self.reading.line(op.invoke_index).to_string());
                self.questions.push(format!(
                    "if the result true says that `{function}` has changed something, the \
                     operations in the lines {} contradict each other, which a model program can \
                     check; if it only acknowledges it:{}",
                    Vec::from_iter(lines).join(", "),
                    self.command_with("ignore-field", &[&format!("{function}.result")]),
                ));
            }
        }
    }

    fn try_named_owners(&mut self) {
        if self.task.request.model.object() != Some(Object::ReentrantMutex) {
            return;
        }
        for name in self.undeclared_fields().into_iter().filter(|name| is_owner(name)) {
            let verdict = self.verdict_after(|history| make_field_the_argument(history, &name));
            if matches!(verdict, Some(Verdict::Invalid { .. })) {
                self.ask_about_field(&name, "names the owner", Some("argument-field"));
            }
        }
    }

    /// A field that the model has not seen may explain a violation.
    fn try_other_fields(&mut self) {
        let has_owners = self.task.request.model.object() == Some(Object::ReentrantMutex);
        let mut names = self.undeclared_fields();
        names.retain(|name| !is_metadata(name) || has_owners && is_owner(name));
        for name in names.into_iter().take(FIELDS_MAX) {
            type Change = fn(&mut History, &str) -> usize;
            let meanings: [(Change, _, _); 3] = [
                (make_field_the_argument, "is the argument", Some("argument-field")),
                (add_field_to_keys, "is a part of the key", Some("key-field")),
                (
                    ignore_denied_updates,
                    "says that an update has failed (record that as fail)",
                    None,
                ),
            ];
            let explaining = meanings.into_iter().find(|(change, ..)| {
                self.verdict_after(|history| change(history, &name)) == Some(Verdict::Valid)
            });
            if let Some((_, meaning, flag)) = explaining {
                self.ask_about_field(&name, meaning, flag);
            }
        }
    }

    /// By default, a nil read of a counter has found its initial value.
    fn try_unconstrained_counter_reads(&mut self) {
        let Request { args, model, .. } = self.task.request;
        if model.invariant() == Some(Invariant::Counter)
            && args.nil_read.is_none()
            && self.verdict_after(ignore_nil_reads) == Some(Verdict::Valid)
        {
            self.ask_about_nil_reads();
        }
    }

    /// Jepsen's nil that says nothing is no convention of operations with a start and an end.
    fn try_found_nil_reads(&mut self) {
        let (Request { args, model, .. }, history) = (self.task.request, &self.reading.history);
        let is_declared = args.nil_read.is_some() || args.semantics.is_some();
        if is_declared || model.object().is_none() || !history.assumptions.has_intervals {
            return;
        }
        let is_empty = |op: &Operation| {
            matches!(history.text(op.f()), "read" | "get")
                && op.complete_index().and_then(|it| history.nil_answer(it))
                    == Some(NilAnswer::Empty)
        };
        let mark = |history: &mut History| {
            ["read", "get"].map(|f| history.treat_nil_as_found(f, NilAnswer::Empty)).iter().sum()
        };
        if history.operations().iter().any(is_empty)
            && matches!(self.verdict_after(mark), Some(Verdict::Invalid { .. }))
        {
            self.ask_about_nil_reads();
        }
    }

    fn ask_about_nil_reads(&mut self) {
        self.questions.push(format!(
            "if a read of nil says nothing:{}\nif it has found the initial value:{}",
            self.command_with("nil-read", &["unconstrained"]),
            self.command_with("nil-read", &["found"]),
        ));
    }

    /// Some recorders write an invocation only together with its completion.
    fn try_order_of_times(&mut self) {
        if self.task.request.flags.event_order.is_some()
            || self.reading.history.assumptions.raised_times.is_empty()
        {
            return;
        }
        let mut sorted = self.reading.clone();
        sorted.sort_by_recorded_times();
        if (self.check)(&mut sorted) == Some(Verdict::Valid) {
            self.questions.push(format!(
                "it is valid if the times of the events say when they happened:{}\nif their order \
                 in the file says that, as in Jepsen:{}",
                self.command_with("event-order", &["time"]),
                self.command_with("event-order", &["file"]),
            ));
        }
    }

    fn undeclared_fields(&self) -> BTreeSet<String> {
        let (history, flags) = (&self.reading.history, self.task.request.flags);
        let names = rustc_hash::FxHashSet::from_iter(
            history.assumptions.other_fields.iter().map(|it| it.name),
        );
        let is_declared = |name: &str| {
            flags
                .key_field
                .iter()
                .chain(&flags.argument_field)
                .any(|it| it.eq_ignore_ascii_case(name))
        };
        names
            .into_iter()
            .map(|it| history.text(it))
            .filter(|it| !is_declared(it))
            .map(str::to_owned)
            .collect()
    }

    fn ask_about_field(&mut self, name: &str, meaning: &str, flag: Option<&str>) {
        let name = &*quoted(name, CHARS_MAX);
        let command = flag.map_or(String::new(), |flag| self.command_with(flag, &[name]));
        self.questions.push(format!(
            "the verdict changes if the field {name} {meaning}:{command}\nif it does not matter:{}",
            self.command_with("ignore-field", &[name]),
        ));
    }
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

fn add_field_to_keys(history: &mut History, name: &str) -> usize {
    let all = operations_with_field(history, name, |op| Some(op.invoke_index()));
    for &(op, value) in &all {
        let key = history.events()[op.invoke_index()].key.map_or(value, |key| {
            let both = format!("[{},{}]", history.text(value), history.text(key));
            history.symbols.intern(&both)
        });
        history.edit_operation(op, |event| event.key = Some(key));
    }
    all.len()
}

fn make_field_the_argument(history: &mut History, name: &str) -> usize {
    let mut all = operations_with_field(history, name, |op| Some(op.invoke_index()));
    all.retain(|(op, _)| {
        history.events()[op.invoke_index()].value == Value::Nil && !is_read(history, *op)
    });
    for &(op, value) in &all {
        let argument = history.compact(&Datum::from_json_text(history.text(value)));
        history.edit_operation(op, |event| {
            if event.kind == EventType::Invoke {
                event.value = argument;
            }
        });
    }
    all.len()
}

/// For an update that is recorded as ok beside a field such as `applied`, which is false.
fn ignore_denied_updates(history: &mut History, name: &str) -> usize {
    let mut all = operations_with_field(history, name, Operation::complete_index);
    all.extend(operations_with_field(history, name, |op| Some(op.invoke_index())));
    all.retain(|(op, value)| history.text(*value) == "false" && !is_read(history, *op));
    all.iter().for_each(|(op, _)| history.ignore_operation(*op));
    all.len()
}

/// A removal that is rejected because nothing is there has observed that.
fn make_errors_definite(history: &mut History, errors: &[Symbol], model: &Model) -> usize {
    if errors.is_empty() {
        return 0;
    }
    let errors = rustc_hash::FxHashSet::from_iter(errors);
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
    all.len()
}

fn ignore_nil_reads(history: &mut History) -> usize {
    let reads = std::mem::take(&mut history.assumptions.taken_for_initial);
    reads.iter().for_each(|op| history.ignore_operation(*op));
    reads.len()
}
