//! Reads that were answered nil: what the file leaves open, and what the other reading would say.
//!
//! To Jepsen a nil read says nothing, so that a lost write can hide behind one. Our own lines tell
//! nil from nothing: `"value":null` found nil. Whoever gets a `valid` by the lenient reading is told
//! what the strict one says.

use crate::args::CheckArgs;
use checkers::invariants::Invariant;
use checkers_core::history::{Datum, Event, EventType, History, NilAnswer, Symbols, Value};
use checkers_core::stats::Stats;
use checkers_core::verdict::Verdict;
use checkers_linearizable::semantics::NilRead;
use checkers_linearizable::{Object, Semantics};
use harness_run::verdict::judge::{ObjectQuestion, Promise, Spend, judge_object};
use std::time::Duration;

/// The second opinion takes no longer than this: it is a hint.
const SECOND_OPINION_MAX: Duration = Duration::from_secs(5);

/// Whether no flag says what a nil read says.
fn is_unsaid(args: &CheckArgs, question: &ObjectQuestion) -> bool {
    let asked = args.semantics.is_some() || args.nil_read.is_some();
    !asked && question.semantics.nil_read == NilRead::Unconstrained
}

/// The question under which nil reads mean what the file says of them, unless a flag decides.
pub(super) fn as_written(args: &CheckArgs, question: &ObjectQuestion) -> Option<ObjectQuestion> {
    let semantics = Semantics { nil_read: NilRead::Found, ..question.semantics.clone() };
    is_unsaid(args, question).then(|| ObjectQuestion { semantics, ..question.clone() })
}

/// Whether a `read` of this object returns a collection.
pub(super) fn reads_a_collection(object: Object) -> bool {
    matches!(object, Object::Set | Object::Multiset | Object::Log)
}

/// Whether this is a nil answer that says nothing about the object.
pub(super) fn is_silent(object: Object, event: &Event, nil: NilAnswer, symbols: &Symbols) -> bool {
    if event.kind != EventType::Ok || event.value != Value::Nil || nil == NilAnswer::Found {
        return false;
    }
    match symbols.text(event.f) {
        "read" => nil != NilAnswer::Empty || !reads_a_collection(object),
        f => matches!(f, "get" | "contains" | "count"),
    }
}

/// The note on answers whose nil was read as an empty collection, if there were any.
pub(super) fn note_on_empty(count: usize) -> Option<String> {
    let answers = if count == 1 { "response has" } else { "responses have" };
    (count > 0).then(|| format!("{count} {answers} nil instead of a collection, treated as empty"))
}

/// The same for the answers that an invariant reads.
pub(super) fn note_on_collections(invariant: Invariant, history: &History) -> Option<String> {
    let f = history.symbols.get(invariant.collection_reader()?);
    let nil = f.into_iter().flat_map(|f| history.silent_answers(f));
    let mut count = nil.filter(|index| history.is_empty_answer(*index)).count();
    if invariant == Invariant::Kafka {
        let polled_nil = |event: &&Event| match (event.kind, event.value) {
            (EventType::Ok, Value::Interned(value)) => {
                let text = history.text(value);
                text.contains("\":null") || text.contains("[\"poll\",null]")
            }
            _ => false,
        };
        count += history.events().iter().filter(polled_nil).count();
    }
    note_on_empty(count)
}

/// The functions that read one thing and may find nil.
const READS: [&str; 2] = ["read", "get"];

/// What is to be said of the reads that said nothing of what they found in a history that is valid
/// without them. `question` is the one of the command line.
pub(super) fn second_opinion(
    args: &CheckArgs,
    question: &ObjectQuestion,
    history: &History,
    stats: &Stats,
    spend: Spend,
) -> Option<String> {
    if !is_unsaid(args, question) {
        return None;
    }
    let functions = READS.iter().filter_map(|f| history.symbols.get(f));
    let silent: usize = functions.map(|f| history.silent_answers(f).count()).sum();
    if silent == 0 {
        return None;
    }
    let reads = stats.functions.iter().filter(|counts| READS.contains(&counts.f.as_str()));
    let reads: u64 = reads.map(|counts| counts.ok).sum();
    let mut strict = question.clone();
    strict.semantics.nil_read = NilRead::Found;
    let is_register = matches!(question.object, Object::Register | Object::CasRegister);
    let simple = is_register
        && question.promise == Promise::Linearizable
        && question.semantics.initial == Datum::Nil;
    let verdict = if simple && checkers_linearizable::silent_reads_come_first(history) {
        Verdict::Valid
    } else {
        let spend = Spend { time: spend.time.min(SECOND_OPINION_MAX), ..spend };
        judge_object("", history, &strict, Verdict::Valid, spend).verdict
    };
    let verdict = match verdict {
        Verdict::Valid => "also valid".to_owned(),
        Verdict::Unknown { .. } => "unknown".to_owned(),
        Verdict::Invalid { evidence } => format!("invalid: {}", evidence.sentence()),
    };
    Some(format!(
        "{silent} of {reads} reads returned nil and were treated as unconstrained; with --nil-read \
         found, the verdict would be {verdict}"
    ))
}
