//! Every bundled workload that one copy of the data can serve, played against one that never fails:
//! each of its functions is answered, nobody is accused, and the end is looked at to its end.

use checkers_core::budget::Budget;
use checkers_core::history::{Datum, Event, EventType, History, Op, Outcome, Process};
use checkers_core::ranges::RangeRequest;
use checkers_core::verdict::Verdict;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use targets_bundled::machine::Store;
use targets_core::interfaces::{Answer, Interface};
use targets_core::seed::{Seed, Stream};
use workloads::catalogue::{Phases, Settings, WORKLOADS, Workload, workload};
use workloads::simulate::{End, Schedule, Step, World, simulate};

const THREADS: u32 = 10;

/// One copy of the data behind an interface. Every operation takes effect when it is invoked, and
/// is answered up to 10 ms later.
fn world<'a>(
    (store, sorted): &'a mut (Store, BTreeMap<i64, i64>),
    workload: &'a Workload,
    stream: &'a mut Stream,
) -> World<'a> {
    let answer = move |_, op: &Op| {
        if workload.has_scans {
            return (Duration::from_nanos(stream.between(1, 10_000_000)), apply_sorted(sorted, op));
        }
        let request =
            workload.interface.request(op).expect("the interface has what its workloads ask");
        let Answer::Settled(outcome) = request.answer(op, store.apply(&request)) else {
            panic!("{op:?}: one copy sends nobody elsewhere");
        };
        (Duration::from_nanos(stream.between(1, 10_000_000)), outcome)
    };
    let time_max = Duration::from_secs(3600);
    World { threads: THREADS, ops_max: usize::MAX, time_max, answer: Box::new(answer) }
}

/// No bundled system has deletes, scans and batches.
fn apply_sorted(keys: &mut BTreeMap<i64, i64>, op: &Op) -> Outcome {
    let key = op.key.unwrap_or_default();
    let changes = match (RangeRequest::of(op), &op.value) {
        (Some(RangeRequest::Scan(from, to)), _) => {
            let entries = keys.range(from..to).map(|(key, value)| vec![*key, *value]);
            return Outcome::Ok(Datum::from_json(entries.collect()));
        }
        (Some(request), _) => request.changes(),
        (None, Datum::Pair(from, _)) if keys.get(&key) != Some(from) => {
            return Outcome::Fail("mismatch".into());
        }
        (None, Datum::Int(value) | Datum::Pair(_, value)) => vec![(key, Some(*value))],
        (None, _) => return Outcome::Ok(keys.get(&key).copied().map_or(Datum::Nil, Datum::Int)),
    };
    for (key, value) in changes {
        keys.remove(&key);
        keys.extend(value.map(|value| (key, value)));
    }
    Outcome::Ok(op.value.clone())
}

/// The main phase and the final looks.
fn play(workload: &Workload) -> (Schedule, Schedule) {
    let settings = Settings { main_phase_ms: 3_000, ..Settings::default() };
    let mut phases: Phases = (workload.build)(&settings, Seed(7)).expect("sound settings");
    let (mut store, mut stream) = (Default::default(), Seed(7).stream("world"));
    let main = simulate(&mut phases, world(&mut store, workload, &mut stream));
    phases.begin_final_reads();
    let looks = simulate(&mut phases, world(&mut store, workload, &mut stream));
    (main, looks)
}

pub(crate) fn history(schedules: [&Schedule; 2]) -> History {
    let mut history = History::new();
    let mut begin_ns = 0;
    for schedule in schedules {
        for Step { time_ns, thread, op, outcome } in &schedule.steps {
            let (kind, value) = match outcome {
                None => (EventType::Invoke, &op.value),
                Some(Outcome::Ok(value)) => (EventType::Ok, value),
                Some(Outcome::Fail(_)) => (EventType::Fail, &op.value),
                Some(Outcome::Info(_)) => panic!("nothing is lost here"),
            };
            let event = Event {
                time_ns: begin_ns + time_ns,
                value: history.compact(value),
                process: Process::client(*thread),
                f: history.symbols.intern(op.f),
                key: op.key.map(|key| history.symbols.intern_int(key)),
                node: None,
                error: None,
                kind,
            };
            history.push(event);
        }
        begin_ns += schedule.end_ns;
    }
    history
}

/// Those that one copy can serve.
fn served() -> impl Iterator<Item = &'static Workload> {
    use Interface::{Counter, Ids, Kv, Log, Queue, Set, Txn};
    let interfaces = [Kv, Txn, Set, Counter, Queue, Log, Ids];
    WORKLOADS.iter().filter(move |workload| {
        interfaces.contains(&workload.interface) && !workload.has_subscriptions
    })
}

#[test]
fn nobody_accuses_a_single_copy_and_every_function_is_answered() {
    assert!(served().count() >= 10);
    for workload in served() {
        let (main, looks) = play(workload);
        assert_eq!(looks.end, End::Done, "{}", workload.name);
        let answered = |schedule: &Schedule| -> BTreeSet<&str> {
            let ok = |step: &&Step| matches!(step.outcome, Some(Outcome::Ok(_)));
            schedule.steps.iter().filter(ok).map(|step| step.op.f).collect()
        };
        let functions = answered(&main);
        assert!(workload.functions.iter().all(|f| functions.contains(f)), "{functions:?}");
        assert!(workload.looks.iter().all(|f| answered(&looks).contains(f)), "{}", workload.name);
        let history = history([&main, &looks]);
        for question in (workload.questions)(&Settings::default()) {
            let model = if workload.interface == Interface::Txn {
                "strict-serializable"
            } else {
                "linearizable"
            };
            let judgement = question.judge("it holds", model, &history, &Budget::default());
            assert_eq!(judgement.verdict, Verdict::Valid, "{}: {judgement:?}", workload.name);
            assert!(workload.checkers.contains(&judgement.checker.as_str()), "{judgement:?}");
        }
    }
}

/// The last answers that each key was looked at with.
fn last_answers(name: &str) -> BTreeMap<Option<i64>, String> {
    let (main, looks) = play(workload(name).expect("it is bundled"));
    let keys: BTreeSet<Option<i64>> = main.steps.iter().map(|step| step.op.key).collect();
    let mut last = BTreeMap::new();
    for step in &looks.steps {
        if let Some(Outcome::Ok(value)) = &step.outcome {
            last.insert(step.op.key, value.to_json().to_string());
        }
    }
    assert!(keys.iter().all(|key| last.contains_key(key)), "every key is looked at");
    last
}

#[test]
fn queues_are_emptied_and_logs_are_read_to_their_end() {
    let queues = last_answers("queue");
    assert!(queues.values().all(|answer| answer == "null"), "{queues:?}");
    let logs = last_answers("log");
    assert!(logs.values().all(|answer| answer == "[]"), "{logs:?}");
}
