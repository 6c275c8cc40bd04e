//! Refuses the arguments and results that a built-in model would not look at.

use super::model::Model;
use super::task::{Request, Task};
use checkers::invariants::Invariant;
use checkers_core::history::assumptions::Assumptions;
use checkers_core::history::fields::{ARGUMENT, FieldPolicy, RESULT, UncheckedField};
use checkers_core::history::import::{is_acknowledgement, is_metadata};
use checkers_core::history::jsonl::Reading;
use checkers_core::history::pairing::Operation;
use checkers_core::history::{Event, EventType, History, Symbols, Value};
use checkers_core::verdict::Verdict;
use checkers_linearizable::Object;
use checkers_transactions::Kind;
use harness_config::exit::Failure;
use harness_run::verdict::judge::Question;
use rayon::prelude::*;
use serde_json::Value as Json;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use targets_core::interfaces::Interface;
use workloads::catalogue::Workload;

/// How much of a value a model uses.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    All,
    Nothing,
    /// All, except the other members of a map.
    Members(&'static [&'static str]),
}

/// So many fields are named in a refusal.
const NAMES_MAX: usize = 32;

const OPERATIONS_PER_JOB: usize = 2048;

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

/// The checkers of the other workloads take only their own histories, and use all of them.
fn use_by_workload(workload: &Workload, f: &str) -> [Use; 2] {
    match (workload.interface, f) {
        (Interface::Queue, _) => use_by_invariant(Invariant::TotalQueue, f),
        (Interface::Kv, _) if workload.has_subscriptions => [Use::All; 2],
        (Interface::Kv, "read") => QUERY,
        (Interface::Kv, "write" | "cas" | "batch") => UPDATE,
        (Interface::Kv, "delete") => [Use::Nothing; 2],
        _ => [Use::All; 2],
    }
}

/// The law for one model.
pub(super) struct FieldCheck<'a> {
    model: &'a Model,
    pub(super) policy: FieldPolicy,
}

impl<'a> FieldCheck<'a> {
    pub(super) fn new(request: Request<'a>) -> Self {
        Self { model: request.model, policy: request.field_policy() }
    }

    /// Refuses the fields that have not even reached the history, together with those that the
    /// model would drop.
    pub(super) fn refuse_dropped_by_reader(
        &self,
        task: &Task<'_>,
        reading: &Reading,
    ) -> Result<(), Failure> {
        let assumed = &reading.history.assumptions;
        let beside = assumed.beside_value(&self.policy);
        if let ([only], []) = (&beside[..], &assumed.unchecked[..]) {
            return Err(Failure::Usage(format!("{}: {only}", task.file.display())));
        }
        let beside = beside.iter().map(|field| (reading.line(0), field.as_unchecked()));
        refuse_all(task, assumed.unchecked.iter().cloned().chain(beside).collect())
    }

    /// The note on the fields beside the values, which the model has not seen.
    pub(super) fn note_on_others(&self, task: &Task<'_>, reading: &Reading) -> Option<String> {
        let (mut assumed, flags) = (Assumptions::default(), &task.request.args.functions);
        let is_declared = |name: &str| {
            flags
                .key_field
                .iter()
                .chain(&flags.argument_field)
                .any(|it| it.eq_ignore_ascii_case(name))
        };
        let names = reading.history.assumptions.metadata.iter();
        assumed.metadata.extend(names.filter(|name| !is_declared(name)).cloned());
        self.describe_others(&task.file.display().to_string(), &assumed)
    }

    pub(super) fn describe_others(&self, file: &str, assumed: &Assumptions) -> Option<String> {
        let names = Vec::from_iter(assumed.metadata.iter().map(String::as_str)).join(", ");
        let remedy = match self.model {
            Model::Program(_) => "the model gets them if it sets with_fields",
            _ => "a model program can check them",
        };
        (!names.is_empty()).then(|| {
            format!(
                "{file}: treated as metadata: {names}; if they are arguments or results, {remedy}"
            )
        })
    }

    /// Even a violation proves nothing: an unchecked result may mean that a write was rejected.
    pub(super) fn refuse_unchecked(
        &self,
        task: &Task<'_>,
        reading: &Reading,
        verdict: &Verdict,
    ) -> Result<(), Failure> {
        let mut by_name = BTreeMap::new();
        let history = &reading.history;
        let is_invalid = matches!(verdict, Verdict::Invalid { .. });
        let read_shapes = LazyCell::new(|| read_shapes(history));
        if is_invalid {
            refuse_time_in_input(&history.assumptions, task.file)?;
        }
        let has_unchecked = |op: &Operation| {
            let completion = op.complete_index().map(|index| &history.events()[index]);
            let invoke = &history.events()[op.invoke_index()];
            self.unchecked(invoke, completion, &history.symbols).iter().any(|it| !it.is_empty())
        };
        // Nearly all histories have none, which all cores can find out together.
        let batches = history.operations().par_chunks(OPERATIONS_PER_JOB);
        let first = batches.position_first(|batch| {
            load_events_in_order(history, batch);
            batch.iter().any(has_unchecked)
        });
        let Some(first) = first else { return Ok(()) };
        for op in &history.operations()[first * OPERATIONS_PER_JOB..] {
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
            let is_explained = !result.is_empty() && is_invalid && is_stored_value();
            let results =
                result.into_iter().filter(|_| !is_explained).zip(complete.into_iter().cycle());
            for (field, index) in argument.into_iter().map(|it| (it, invoke)).chain(results) {
                by_name.entry(field.name().to_owned()).or_insert((reading.line(index), field));
            }
            if by_name.len() >= NAMES_MAX {
                break;
            }
        }
        refuse_all(task, by_name.into_values().collect())
    }

    /// What would be dropped of an operation's argument, and of its result.
    pub(super) fn unchecked(
        &self,
        invoke: &Event,
        completion: Option<&Event>,
        symbols: &Symbols,
    ) -> [Vec<UncheckedField>; 2] {
        let (f, argument) = (symbols.text(invoke.f), invoke.value);
        let result = match completion.map(|it| (it.kind, it.value)) {
            Some((EventType::Fail, _)) => return Default::default(),
            Some((EventType::Ok, result)) => result,
            _ => Value::Nil,
        };
        let json = |value| symbols.datum(value).to_json();
        let question = match self.model {
            Model::BuiltIn(question) => Ok(question),
            Model::Workload(workload, _) => Err(use_by_workload(workload, f)),
            Model::Program(_) => return Default::default(),
        };
        let use_by = |question: &Question| match question {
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
        let [of_argument, of_result] = question.map_or_else(|uses| uses, use_by);
        let unused = |value, used, whole: &str| {
            if value == Value::Nil || used == Use::All || self.policy.ignores(f, whole) {
                return Vec::new();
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
            let is_placeholder =
                json == 0 || json == "" || json.as_array().is_some_and(Vec::is_empty);
            let is_empty =
                if whole == ARGUMENT { is_placeholder } else { is_acknowledgement(&json) };
            let field = |name: &str, part| UncheckedField::new("", &format!("{f}.{name}"), part);
            match &json {
                Json::Object(members) => {
                    members.iter().filter(is_unused).map(|(name, part)| field(name, part)).collect()
                }
                _ if used != Use::Nothing || is_empty => Vec::new(),
                _ => vec![field(whole, &json)],
            }
        };
        // A completion repeats the argument, and some tools fill a result into its invocation.
        match (argument == result, of_result) {
            (true, Use::Nothing) => [unused(argument, of_argument, ARGUMENT), Vec::new()],
            (true, _) => [Vec::new(), unused(result, of_result, RESULT)],
            (false, _) => {
                [unused(argument, of_argument, ARGUMENT), unused(result, of_result, RESULT)]
            }
        }
    }
}

/// Completions come in no order that the processor could predict, so each would miss its cache.
fn load_events_in_order(history: &History, operations: &[Operation]) {
    let [first, last] =
        [operations[0], operations[operations.len() - 1]].map(Operation::invoke_index);
    std::hint::black_box(history.events()[first..last].iter().fold(0, |all, it| all ^ it.time_ns));
}

/// One message for all of them, each with its first line.
fn refuse_all(task: &Task<'_>, mut fields: Vec<(usize, UncheckedField)>) -> Result<(), Failure> {
    fields.sort_by_key(|(line, _)| *line);
    let Some((first_line, _)) = fields.first() else { return Ok(()) };
    let names = Vec::from_iter(fields.iter().map(|(_, field)| field.name())).join(",");
    let command = task.request.command_with(&["--ignore-field".to_owned(), names]);
    match &fields[..] {
        [(line, only)] => Err(task.refusal(*line, format!("{only}\nto ignore it:{command}"))),
        _ => {
            let list =
                fields.iter().map(|(line, it)| format!("\n    line {line}: {}", it.describe()));
            Err(task.refusal(*first_line, format!(
                "this model does not check these fields, which may change the verdict:{}\ncheck \
                 them with a model of your own, as in --model 'python3 model.py', or ignore those \
                 that do not matter:{command}",
                String::from_iter(list)
            )))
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
        .first()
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
