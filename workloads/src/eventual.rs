//! What is asked of a system that only claims to agree in the end: that nothing is lost, nothing is
//! made up, and the reads after the last fault show everything.
//!
//! Of the writes to a register any one may win. The consistency model `convergence` asks for more.

use crate::question::Question;
use checkers::consistency;
use checkers::invariants::{self, Invariant, Options};
use checkers_core::budget::Budget;
use checkers_core::history::{Datum, Event, EventType, History, Process};
use checkers_core::verdict::Judgement;
use checkers_linearizable::{Object, Semantics};
use serde_json::{Value, json};

/// The name of this promise.
pub const EVENTUAL: &str = "eventual";

/// What is left of a workload's questions if only this is claimed.
pub fn questions_left(questions: Vec<Question>) -> Vec<Question> {
    let left = questions.into_iter().filter_map(|question| match question {
        // Its invariant asks the same.
        Question::Linearizable(Object::Counter) => None,
        Question::Linearizable(Object::Log) => Some(Question::Own(log)),
        Question::Linearizable(Object::CasRegister) => Some(Question::Own(register)),
        // Values may shrink on the way, so only the end is left to look at.
        Question::Invariant(Invariant::Monotonic, _) => Some(Question::Own(register)),
        Question::Linearizable(_) => Some(Question::Invariant(Invariant::Set, Options::default())),
        Question::Invariant(invariant, options) => {
            let options = Options { linearizable: false, final_reads_only: true, ..options };
            Some(Question::Invariant(invariant, options))
        }
        other => Some(other),
    });
    left.collect()
}

fn register(claim: &str, history: &History, _: &Budget<'_>) -> Judgement {
    consistency::check_agreement(claim, history, &Semantics::STRICT)
}

/// Judges a log. The last polls of a run go on until nothing comes, which the checker sees.
fn log(claim: &str, history: &History, _: &Budget<'_>) -> Judgement {
    invariants::check(claim, &as_records(history), Invariant::Kafka, &Options::default())
}

/// The history of a log in the words of Jepsen's tests of Kafka, event by event. Each poll is that
/// of a new consumer, since it says itself where it begins.
fn as_records(history: &History) -> History {
    let mut records = History::new();
    records.symbols = history.symbols.clone();
    let [send, poll] = ["send", "poll"].map(|f| records.symbols.intern(f));
    let clients = history.events().iter().filter_map(|event| event.process.number());
    let mut consumer = clients.max().unwrap_or(0);
    // The argument of the open operation of each process, and who does it instead.
    let mut open = rustc_hash::FxHashMap::default();
    for event in history.events() {
        let (Some(_), Some(key)) = (event.process.number(), event.key) else {
            records.push(*event);
            continue;
        };
        let (f, key) = (history.text(event.f), history.text(key).trim_matches('"').to_owned());
        if event.kind == EventType::Invoke {
            let process = match f {
                "poll" => {
                    consumer += 1;
                    Process::client(consumer)
                }
                _ => event.process,
            };
            open.insert(event.process, (history.datum(event.value).to_json(), process));
        }
        let Some((argument, process)) = open.get(&event.process).cloned() else { continue };
        let found = history.datum(event.value).to_json();
        let step: Value = match (f, event.kind) {
            ("poll", EventType::Ok) => json!(["poll", { key: found }, argument]),
            ("poll", _) => json!(["poll"]),
            (_, EventType::Ok) => json!(["send", key, [found, argument]]),
            _ => json!(["send", key, argument]),
        };
        let value = records.compact(&Datum::from_json(json!([step])));
        let f = if f == "poll" { poll } else { send };
        records.push(Event { process, f, value, key: None, ..*event });
    }
    records
}

#[cfg(test)]
mod tests {
    use super::{EVENTUAL, questions_left};
    use crate::question::Question;
    use checkers_core::budget::Budget;
    use checkers_core::history::{Datum, Event, EventType, History, Process};
    use checkers_core::verdict::Verdict;
    use checkers_linearizable::Object;

    /// `process f argument -> result`, one after the other on one key.
    fn verdict(object: Object, operations: &[(u32, &str, &str, &str)]) -> Verdict {
        let mut history = History::new();
        let key = Some(history.symbols.intern("0"));
        for (process, f, argument, result) in operations {
            for (kind, value) in [(EventType::Invoke, argument), (EventType::Ok, result)] {
                let value = history.compact(&Datum::from_json_text(value));
                let (f, process) = (history.symbols.intern(f), Process::client(*process));
                let time_ns = history.len() as u64;
                let event =
                    Event { time_ns, value, process, f, key, node: None, error: None, kind };
                history.push(event);
            }
        }
        let questions = questions_left(vec![Question::Linearizable(object)]);
        questions[0].judge("it agrees", EVENTUAL, &history, &Budget::default()).verdict
    }

    #[test]
    fn a_log_may_lag_behind_and_may_lose_nothing() {
        let sent = [(0, "append", "7", "0"), (1, "append", "8", "4")];
        let polled = |polls: &[(u32, &'static str, &'static str, &'static str)]| {
            verdict(Object::Log, &[&sent[..], polls].concat())
        };
        let all = (3, "poll", "0", "[[0,7],[4,8]]");
        assert_eq!(polled(&[(2, "poll", "0", "[]"), all, (3, "poll", "5", "[]")]), Verdict::Valid);
        // Whoever polls from an earlier place sees the same again.
        assert_eq!(
            polled(&[all, (3, "poll", "0", "[[0,7]]"), (3, "poll", "5", "[]")]),
            Verdict::Valid
        );
        for wrong in ["[[4,8]]", "[[0,8],[4,8]]", "[[0,7],[4,9]]", "[[4,8],[0,7]]"] {
            let found = polled(&[(3, "poll", "0", wrong), (3, "poll", "5", "[]")]);
            assert!(matches!(found, Verdict::Invalid { .. }), "{wrong}: {found:?}");
        }
    }

    #[test]
    fn a_record_is_lost_only_if_a_poll_covered_its_offset() {
        for (from, found, expected) in [
            ("1", "[[4,8]]", "unknown"),
            ("5", "[]", "unknown"),
            ("0", "[[0,7]]", "unknown"),
            ("0", "[[4,8]]", "invalid"),
            ("4", "[]", "invalid"),
        ] {
            let operations =
                [(0, "append", "7", "0"), (1, "append", "8", "4"), (2, "poll", from, found)];
            assert_eq!(verdict(Object::Log, &operations).word(), expected, "{from}: {found}");
        }
    }

    #[test]
    fn any_write_to_a_register_may_win_if_it_wins_everywhere() {
        let read = |one, other| {
            let writes = [(0, "write", "1", "1"), (1, "write", "2", "2")];
            let reads = [(2, "read", "null", one), (3, "read", "null", other)];
            verdict(Object::CasRegister, &[writes, reads].concat())
        };
        assert_eq!([read("1", "1"), read("2", "2")], [Verdict::Valid, Verdict::Valid]);
        for (one, other) in [("1", "2"), ("null", "null"), ("3", "3")] {
            assert!(matches!(read(one, other), Verdict::Invalid { .. }), "{one}, {other}");
        }
    }

    #[test]
    fn a_set_and_a_counter_are_judged_by_their_last_reads() {
        let add = |element: &'static str| (0, "add", element, element);
        let read = |result: &'static str| (1, "read", "null", result);
        let judged =
            |object, first, last| verdict(object, &[add("1"), read(first), add("2"), read(last)]);
        assert_eq!(judged(Object::Set, "[]", "[2,1]"), Verdict::Valid);
        assert!(matches!(judged(Object::Set, "[1]", "[2]"), Verdict::Invalid { .. }));
    }
}
