//! Errors, results and fields that have two plausible meanings. A history is checked under both. If
//! the verdicts differ, it is refused with the flags that settle the matter.

use super::answer::Answer;
use super::model::Model;
use super::reinterpret::{self, KEY_FIELD};
use super::task::{Request, Task};
use checkers_core::history::import::{is_metadata, is_owner};
use checkers_core::history::jsonl::Reading;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Datum, History, NilAnswer};
use checkers_core::ranges::BATCH;
use checkers_core::verdict::Verdict;
use checkers_core::words::quoted;
use checkers_linearizable::presence::Presence;
use checkers_linearizable::{Object, Semantics, check_model};
use harness_config::exit::Failure;
use harness_run::verdict::judge::{Question, judge_within};
use std::collections::BTreeSet;

/// Each costs up to three more checks of an invalid history.
const FIELDS_MAX: usize = 8;

const CHARS_MAX: usize = 80;

/// Checks a history that was changed. Nothing if it no longer fits the model.
type Check<'a> = &'a mut dyn FnMut(&mut Reading) -> Option<Verdict>;

/// `has_unused_fields` says whether the model has not seen the fields beside the values.
pub(super) fn refuse_ambiguity(
    task: &Task<'_>,
    reading: &Reading,
    answer: &Answer,
    has_unused_fields: bool,
    check: Check<'_>,
) -> Result<(), Failure> {
    let mut trial = Trial { task, reading, check, questions: Vec::new() };
    trial.try_routing_keys(&answer.verdict.verdict);
    match answer.verdict.verdict {
        Verdict::Valid => {
            // Jepsen's times nearly always contradict its indices a little.
            let has_indices = reading.history.assumptions.has_indices;
            let of_times = trial.order_of_times().filter(|_| !has_indices);
            let stricter = [trial.definite_errors(), trial.found_nil_reads(), of_times];
            trial
                .try_alone_and_together(&Vec::from_iter(stricter.into_iter().flatten()), "invalid");
            trial.try_reported_changes();
            trial.try_named_owners();
        }
        Verdict::Invalid { .. } => {
            if has_unused_fields {
                trial.try_other_fields();
            }
            let weaker = [trial.unconstrained_nil_reads(), trial.order_of_times()];
            trial.try_alone_and_together(&Vec::from_iter(weaker.into_iter().flatten()), "valid");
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

/// Another meaning of what a history records.
struct Meaning<'a> {
    apply: Box<dyn Fn(&mut Reading) + 'a>,
    question: String,
}

struct Trial<'a, 'b> {
    task: &'a Task<'a>,
    reading: &'a Reading,
    check: Check<'b>,
    /// One for each meaning that changes the verdict.
    questions: Vec<String>,
}

impl<'a> Trial<'a, '_> {
    /// The verdict after a change, which returns how many operations it has affected.
    fn verdict_after(&mut self, change: impl FnOnce(&mut History) -> usize) -> Option<Verdict> {
        let mut changed = self.reading.clone();
        (change(&mut changed.history) > 0).then(|| (self.check)(&mut changed))?
    }

    fn command_with(&self, flag: &str, values: &[&str]) -> String {
        let flags = Vec::from_iter(values.iter().map(|value| format!("--{flag}={value}")));
        self.task.request.command_with(&flags)
    }

    /// Asks about the meanings that lead to this verdict.
    fn try_alone_and_together(&mut self, meanings: &[Meaning<'_>], verdict: &str) {
        let mut leads_there = |chosen: &[Meaning<'_>]| {
            let mut changed = self.reading.clone();
            chosen.iter().for_each(|meaning| (meaning.apply)(&mut changed));
            (self.check)(&mut changed).is_some_and(|it| it.word() == verdict)
        };
        let mut decisive =
            Vec::from_iter(meanings.chunks(1).filter(|it| leads_there(it)).flatten());
        if decisive.is_empty() && meanings.len() > 1 && leads_there(meanings) {
            decisive.extend(meanings);
        }
        self.questions.extend(decisive.into_iter().map(|meaning| meaning.question.clone()));
    }

    /// A field `key` may name an independent copy of the system, or only have routed the request.
    fn try_routing_keys(&mut self, verdict: &Verdict) {
        let history = &self.reading.history;
        if !self.task.request.model.has_names_in_values()
            || history.assumptions.has_independent_keys
            || history.events().iter().all(|event| event.key.is_none())
        {
            return;
        }
        let together = self.verdict_after(reinterpret::remove_keys);
        if together.is_some_and(|it| it.word() != verdict.word() && it.word() != "unknown") {
            self.ask_about_field(KEY_FIELD, "names an independent history", Some("key-field"));
        }
    }

    fn definite_errors(&self) -> Option<Meaning<'a>> {
        let (history, request) = (&self.reading.history, self.task.request);
        let errors =
            reinterpret::undeclared_errors(request, history, &history.assumptions.ambiguous_errors);
        errors.first()?;
        let patterns = reinterpret::error_patterns(history, &errors);
        let question = format!(
            "if these errors mean that their operations had no effect:{}\nif they leave that open:{}",
            self.command_with(
                "definite-error",
                &Vec::from_iter(patterns.iter().map(String::as_str))
            ),
            self.command_with("indeterminate-error", &["*"]),
        );
        let apply = move |it: &mut Reading| {
            reinterpret::make_errors_definite(&mut it.history, &errors, request.model);
        };
        Some(Meaning { apply: Box::new(apply), question })
    }

    /// `true` may acknowledge an update, or say that it has added or removed something.
    fn try_reported_changes(&mut self) {
        let (history, policy) = (&self.reading.history, self.task.request.field_policy());
        let functions: &[&str] = match self.task.request.model {
            Model::BuiltIn(Question::Object(asked)) if asked.semantics.initial == Datum::Nil => {
                match asked.object {
                    Object::Set => &["add", "remove"],
                    Object::Kv => &["delete"],
                    _ => &[],
                }
            }
            model if model.has_scans() && history.symbols.get(BATCH).is_none() => &["delete"],
            _ => &[],
        };
        for &function in functions.iter().filter(|f| !policy.ignores(f, "result")) {
            let mut updates = history.assumptions.acknowledged_with_true.clone();
            updates.retain(|op| history.text(op.f()) == function);
            if updates.is_empty() {
                continue;
            }
            let history = &mut history.clone();
            let recorded = history.compact(&Datum::from_json(true.into()));
            updates.into_iter().for_each(|op| reinterpret::set_result(history, op, recorded));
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
            let verdict =
                self.verdict_after(|history| reinterpret::make_field_the_argument(history, &name));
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
        let names = Vec::from_iter(names.into_iter().take(FIELDS_MAX));
        let (asked, history) = (self.questions.len(), &self.reading.history);
        let keys =
            Vec::from_iter(names.iter().filter(|it| reinterpret::may_be_key(history, it)).cloned());
        for name in &names {
            let mut explains = |change: fn(&mut History, &str) -> usize| {
                self.verdict_after(|history| change(history, name)) == Some(Verdict::Valid)
            };
            if explains(reinterpret::make_field_the_argument) {
                self.ask_about_field(name, "is the argument", Some("argument-field"));
            } else if keys.contains(name) && explains(reinterpret::add_field_to_keys) {
                self.ask_about_field(name, "is a part of the key", Some("key-field"));
            } else if explains(reinterpret::ignore_denied_updates) {
                self.ask_about_field(
                    name,
                    "says that an update has failed (record that as fail)",
                    None,
                );
            }
        }
        let add_all = |history: &mut History| reinterpret::add_fields_to_keys(history, &keys);
        if self.questions.len() == asked
            && keys.len() > 1
            && self.verdict_after(add_all) == Some(Verdict::Valid)
        {
            self.ask_about_field(&keys.join(","), "is a part of the key", Some("key-field"));
        }
    }

    /// By default, a counter and `ranges` take such a nil for the initial value.
    fn unconstrained_nil_reads(&self) -> Option<Meaning<'a>> {
        let is_open = self.task.request.args.nil_read.is_none();
        self.reading.history.assumptions.taken_for_initial.first().filter(|_| is_open)?;
        Some(self.meaning_of_nil_reads(reinterpret::ignore_ambiguous_nil_reads))
    }

    /// Jepsen's nil that says nothing is no convention of operations with a start and an end.
    fn found_nil_reads(&self) -> Option<Meaning<'a>> {
        let (Request { args, model, .. }, history) = (self.task.request, &self.reading.history);
        let is_declared = args.nil_read.is_some() || args.semantics.is_some();
        if is_declared || model.object().is_none() || !history.assumptions.has_intervals {
            return None;
        }
        let is_empty = |op: &&Operation| {
            matches!(history.text(op.f()), "read" | "get")
                && op.complete_index().and_then(|it| history.nil_answer(it))
                    == Some(NilAnswer::Empty)
        };
        history.operations().iter().find(is_empty)?;
        Some(self.meaning_of_nil_reads(|history| {
            for f in ["read", "get"] {
                history.treat_nil_as_found(f, NilAnswer::Empty);
            }
        }))
    }

    fn meaning_of_nil_reads(&self, change: fn(&mut History)) -> Meaning<'a> {
        let question = format!(
            "if a read of nil says nothing:{}\nif it has found the initial value:{}",
            self.command_with("nil-read", &["unconstrained"]),
            self.command_with("nil-read", &["found"]),
        );
        Meaning { apply: Box::new(move |reading| change(&mut reading.history)), question }
    }

    /// Some recorders write an invocation only with its completion, or one client after another. It
    /// renumbers the events, so it has to be the last meaning that is applied.
    fn order_of_times(&self) -> Option<Meaning<'a>> {
        let is_open = self.task.request.args.functions.event_order.is_none();
        self.reading.history.assumptions.raised_times.first().filter(|_| is_open)?;
        let question = format!(
            "if the times of the events say when they happened:{}\nif their order in the file says that, as in Jepsen:{}",
            self.command_with("event-order", &["time"]),
            self.command_with("event-order", &["file"]),
        );
        Some(Meaning { apply: Box::new(|reading| _ = reading.sort_by_recorded_times()), question })
    }

    fn undeclared_fields(&self) -> BTreeSet<String> {
        let (history, flags) = (&self.reading.history, &self.task.request.args.functions);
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
