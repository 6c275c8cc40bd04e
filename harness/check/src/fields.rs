//! Refuses the arguments and results that a built-in model would not look at.

use checkers::invariants::Invariant;
use checkers_core::history::assumptions::Assumptions;
use checkers_core::history::fields::{ARGUMENT, FieldPolicy, RESULT, UncheckedField};
use checkers_core::history::import::{is_acknowledgement, is_metadata};
use checkers_core::history::jsonl::Reading;
use checkers_core::history::{Event, EventType, History, Symbols, Value};
use checkers_core::verdict::Verdict;
use checkers_linearizable::Object;
use checkers_transactions::Kind;
use harness_case::cli::functions::FunctionArgs;
use harness_config::exit::Failure;
use harness_run::verdict::judge::Question;
use serde_json::Value as Json;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::path::Path;

/// How much of a value a model uses.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    All,
    Nothing,
    /// All, except the other members of a map.
    Members(&'static [&'static str]),
}

const TOKEN: Use = Use::Members(&["token", "fence"]);
const UPDATE: [Use; 2] = [Use::All, Use::Nothing];
const QUERY: [Use; 2] = [Use::Nothing, Use::All];

/// Of the argument and of the result. A model refuses an unknown function by itself.
fn use_by_object(object: Object, f: &str) -> [Use; 2] {
    use Object as O;
    match (object, f) {
        (O::Log, _) => [Use::All; 2],
        (O::Mutex | O::Semaphore { .. }, _) | (O::Kv, "delete") => [Use::Nothing; 2],
        (O::ReentrantMutex, _) => [Use::Members(&["client", "owner"]), Use::Nothing],
        (O::FencedLock, "acquire" | "lock") => [Use::Nothing, TOKEN],
        (O::FencedLock, _) => [TOKEN, Use::Nothing],
        (O::Leader, _) => [Use::Members(&["term", "node"]); 2],
        (_, "read" | "get" | "learn" | "dequeue" | "pop" | "poll") => QUERY,
        (_, "contains" | "count" | "propose") => [Use::All; 2],
        _ => UPDATE,
    }
}

fn use_by_invariant(invariant: Invariant, f: &str) -> [Use; 2] {
    use Invariant as I;
    match (invariant, f) {
        _ if !invariant.functions().contains(&f) => [Use::All; 2],
        (I::FencedLocks, "write" | "release" | "unlock") => UPDATE,
        (I::LongFork | I::Kafka | I::AtomicCommit | I::FencedLocks, _) => [Use::All; 2],
        (_, "read" | "read-final" | "dequeue" | "drain" | "generate") => QUERY,
        (I::Bank, _) => [Use::Members(&["from", "to", "amount"]), Use::Nothing],
        (I::Monotonic, _) => [Use::All; 2],
        _ => UPDATE,
    }
}

/// The law for one question.
pub(super) struct FieldCheck<'a> {
    question: &'a Question,
    pub(super) policy: FieldPolicy,
}

impl<'a> FieldCheck<'a> {
    pub(super) fn new(flags: &FunctionArgs, question: &'a Question) -> Self {
        let distrusts_echoes = match question {
            Question::Object(question) => question.object == Object::Counter,
            other => matches!(other, Question::Invariant(Invariant::Counter, _)),
        };
        let ignored = flags.ignore_field.clone();
        Self { question, policy: FieldPolicy { ignored, is_verbatim: false, distrusts_echoes } }
    }

    /// Even a violation proves nothing: an unchecked result may mean that a write was rejected.
    pub(super) fn refuse(
        &self,
        reading: &Reading,
        file: &Path,
        verdict: &Verdict,
    ) -> Result<(), Failure> {
        let history = &reading.history;
        let is_invalid = matches!(verdict, Verdict::Invalid { .. });
        let read_shapes = LazyCell::new(|| read_shapes(history));
        if is_invalid {
            refuse_time_in_input(&history.assumptions, file)?;
        }
        for op in history.operations() {
            let (invoke, complete) = (op.invoke_index(), op.complete_index());
            let completion = complete.map(|index| &history.events()[index]);
            let [argument, result] =
                self.unchecked(&history.events()[invoke], completion, &history.symbols);
            // Members that the server adds to a value, and that reads return, are no status.
            let is_stored_value = || {
                let shape = completion.and_then(|it| shape(history, it));
                shape.is_some_and(|it| read_shapes.contains(&it))
                    && completion.is_some_and(|it| extends(history, &history.events()[invoke], it))
            };
            let result = result.filter(|_| !(is_invalid && is_stored_value()));
            if let Some((field, index)) = argument.zip(Some(invoke)).or(result.zip(complete)) {
                return Err(Failure::Usage(format!(
                    "{}:{}: {field}",
                    file.display(),
                    reading.line(index)
                )));
            }
        }
        Ok(())
    }

    /// What would be dropped of an operation's argument, and of its result.
    pub(super) fn unchecked(
        &self,
        invoke: &Event,
        completion: Option<&Event>,
        symbols: &Symbols,
    ) -> [Option<UncheckedField>; 2] {
        let (f, argument) = (symbols.text(invoke.f), invoke.value);
        let result = match completion.map(|it| (it.kind, it.value)) {
            Some((EventType::Fail, _)) => return [None, None],
            Some((EventType::Ok, result)) => result,
            _ => Value::Nil,
        };
        let json = |value| symbols.datum(value).to_json();
        let [of_argument, of_result] = match self.question {
            Question::Object(question) => use_by_object(question.object, f),
            Question::Invariant(Invariant::Counter, _) if f != "add" => {
                use_by_invariant(Invariant::Counter, f)
            }
            // An invariant takes a missing argument from the completion.
            Question::Invariant(..) if argument == Value::Nil => [Use::All; 2],
            Question::Invariant(invariant, _) => use_by_invariant(*invariant, f),
            Question::Transactions(_)
                if [argument, result].map(json).iter().any(is_transaction) =>
            {
                [Use::Members(checkers_transactions::collect::MEMBERS); 2]
            }
            Question::Transactions(asked)
                if f == "txn" || (f, asked.kind) == ("init", Kind::ClosedPredicate) =>
            {
                [Use::All; 2]
            }
            Question::Transactions(_) => [Use::Nothing; 2],
        };
        let unused = |value, used, whole: &str| {
            if value == Value::Nil || used == Use::All || self.policy.ignores(f, whole) {
                return None;
            }
            let is_echo =
                |name: &str, part: &Json| value != argument && json(argument)[name] == *part;
            let json = json(value);
            let checked = if let Use::Members(names) = used { names } else { &[] };
            let is_unused = |(name, part): &(&String, &Json)| {
                !checked.contains(&name.as_str())
                    && !is_echo(name, part)
                    && !part.is_null()
                    && (used == Use::Nothing || !is_metadata(name))
                    && !self.policy.ignores(f, name)
            };
            // Generators and Go structs have placeholders where a function has no argument.
            let is_empty =
                if whole == ARGUMENT { json == 0 || json == "" } else { is_acknowledgement(&json) };
            let (name, part) = match &json {
                Json::Object(members) => {
                    members.iter().find(is_unused).map(|it| (&**it.0, it.1))?
                }
                _ if used != Use::Nothing || is_empty => return None,
                _ => (whole, &json),
            };
            Some(UncheckedField::new("", &format!("{f}.{name}"), part))
        };
        // A completion repeats the argument, and some tools fill a result into its invocation.
        match (argument == result, of_result) {
            (true, Use::Nothing) => [unused(argument, of_argument, ARGUMENT), None],
            (true, _) => [None, unused(result, of_result, RESULT)],
            (false, _) => {
                [unused(argument, of_argument, ARGUMENT), unused(result, of_result, RESULT)]
            }
        }
    }
}

/// The names of the members of an event's value, if that is a map.
fn shape(history: &History, event: &Event) -> Option<BTreeSet<String>> {
    Some(history.datum(event.value).to_json().as_object()?.keys().cloned().collect())
}

fn read_shapes(history: &History) -> BTreeSet<BTreeSet<String>> {
    let events = history.events();
    let reads =
        history.operations().iter().filter(|op| events[op.invoke_index()].value == Value::Nil);
    reads.filter_map(|op| shape(history, &events[op.complete_index()?])).collect()
}

/// Whether a result repeats every member of its argument.
fn extends(history: &History, invoke: &Event, completion: &Event) -> bool {
    let [argument, result] = [invoke, completion].map(|it| history.datum(it.value).to_json());
    argument.as_object().is_some_and(|all| all.iter().all(|(name, it)| result[name] == *it))
}

pub(super) fn refuse_beside_value(
    assumed: &Assumptions,
    policy: &FieldPolicy,
    file: &Path,
) -> Result<(), Failure> {
    assumed
        .beside_value(policy)
        .map_or(Ok(()), |it| Err(Failure::Usage(format!("{}: {it}", file.display()))))
}

/// For a violation, which such a time may explain.
pub(super) fn refuse_time_in_input(assumed: &Assumptions, file: &Path) -> Result<(), Failure> {
    assumed
        .time_in_input
        .as_ref()
        .map_or(Ok(()), |it| Err(Failure::Usage(format!("{}: {it}", file.display()))))
}

pub(super) fn is_transaction(value: &Json) -> bool {
    value
        .get("txn")
        .unwrap_or(value)
        .as_array()
        .is_some_and(|steps| steps.iter().all(|step| step[0].is_string()))
}
