//! Planted bugs, and random histories of a correct store.

use super::requests::Requests;
use super::scanned::{Absences, add_reads};
use super::{Claims, check};
use checkers_core::budget::Budget;
use checkers_core::history::History;
use checkers_core::history::import::{self, Format, ImportOptions};
use proptest::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn history_of(events: Vec<Value>) -> History {
    let text = Value::from(events).to_string();
    import::read(text.as_bytes(), "", Format::Json, ImportOptions::default()).unwrap().history
}

/// The name of the violation, or else the verdict.
fn judge(events: Vec<Value>, model: &str, has_atomic_scans: bool) -> String {
    let (history, budget) = (&history_of(events), &Budget::default());
    let claims = &Claims { sentence: "", model, has_atomic_scans };
    let all = check(claims, history, &|check| check(budget));
    let worst = all.iter().find(|it| it.word() != "valid").unwrap_or(&all[0]);
    worst.violated.first().map_or(worst.word(), String::as_str).to_owned()
}

/// Serial operations, each as `F KEY ARGUMENT RESULT`. With the result `?` it is indeterminate.
fn serial(script: &str) -> Vec<Value> {
    let (mut events, mut process) = (Vec::new(), 0);
    for op in script.split("; ") {
        let words = Vec::from_iter(op.split(' '));
        let json = |at: usize| serde_json::from_str::<Value>(words[at]).unwrap_or_default();
        for (kind, value) in
            [("invoke", json(2)), (if words[3] == "?" { "info" } else { "ok" }, json(3))]
        {
            events.push(json!({ "process": process, "type": kind, "f": words[0], "key": json(1), "value": value }));
        }
        process += u32::from(words[3] == "?");
    }
    events
}

#[test]
fn each_planted_bug_has_its_name() {
    let judge = |script, model, is_atomic| {
        judge(serial(&format!("batch - [[1,10],[2,20]] -; {script}")), model, is_atomic)
    };
    for (script, expected) in [
        ("delete 1 - -; scan - [1,3] [[2,20]]; scan - [3,1] []", "valid"),
        ("delete 1 - -; read 1 - 10", "invalid"),
        ("delete 1 - -; write 1 11 -; delete 1 - -; write 1 12 -; read 1 - -", "invalid"),
        ("delete 1 - ?; write 1 11 -; read 1 - -; write 1 12 -", "valid"),
        ("delete 1 - ?; write 1 11 -; read 1 - -; write 1 12 -; read 1 - -", "invalid"),
        ("scan - [1,3] [[2,20]]", "invalid"),
        ("read 1 - 10; scan - [1,3] [[2,20]]; read 1 - 10", "wrong-scan"),
        ("scan - [1,4] [[1,10],[2,20],[3,10]]", "invalid"),
        ("scan - [1,2] [[1,10],[2,20]]", "scan-bounds"),
        ("scan - [1,3] [[2,20],[1,10]]", "scan-order"),
        ("scan - [1,2] [[1,10],[1,10]]", "scan-order"),
    ] {
        for model in ["linearizable", "sequential"] {
            assert_eq!(judge(script, model, false), expected, "{model}: {script}");
        }
    }
    let half = "batch - [[1,11],[2,21]] ?; scan - [1,3] [[1,11],[2,20]]";
    let two_deletes = "write 3 30 -; batch - [[1,null],[2,21]] ?; batch - [[1,null],[3,31]] ?";
    let [neither, second, scanned] = [
        "read 1 - -; read 2 - 20; read 3 - 30",
        "read 1 - -; read 2 - 20; read 3 - 31",
        "scan - [1,4] [[2,20],[3,30]]",
    ]
    .map(|reads| &*format!("{two_deletes}; {reads}").leak());
    for (script, is_atomic, expected) in [
        (neither, false, "torn-batch"),
        (second, false, "valid"),
        (scanned, false, "valid"),
        (scanned, true, "non-atomic-scan"),
        ("batch - [[1,11],[2,21]] ?; read 1 - 11; read 2 - 20", false, "torn-batch"),
        ("batch - [[1,null],[2,21]] ?; read 1 - -; read 2 - 20", true, "torn-batch"),
        ("batch - [[1,11],[2,21]] ?; read 2 - 20; read 1 - 11", true, "valid"),
        (half, false, "valid"),
        (half, true, "non-atomic-scan"),
    ] {
        assert_eq!(judge(script, "linearizable", is_atomic), expected, "{script}");
    }
    // Either batch explains the first read, and the absent keys rule out both.
    let both =
        "batch - [[1,null],[3,31]] ?; batch - [[1,null],[4,41]] ?; read 1 - -; scan - [3,5] []";
    assert_eq!(judge(both, "linearizable", false), "torn-batch");
    let without_key = "batch - [[1,null],[2,21]] ?; scan - [1,3] [[2,20]]";
    assert_eq!(judge(without_key, "causal", true), "non-atomic-scan");
}

#[test]
fn scans_have_text_keys_limits_and_directions() {
    let writes = r#"write "b" "x" -; write "c" "y" -; write "ca" {"z":1} -"#;
    for (argument, result, expected) in [
        (r#"["a","ca"]"#, r#"[["b","x"],["c","y"]]"#, "valid"),
        (r#"["a","ca"]"#, r#"[["b","x"],["c","x"]]"#, "invalid"),
        (r#"{"from":"c"}"#, r#"[["c","y"],["ca",{"z":1}]]"#, "valid"),
        (r#"{"limit":1}"#, r#"[["b","x"]]"#, "valid"),
        (r#"{"limit":1}"#, r#"[["c","y"]]"#, "invalid"),
        (r#"{"limit":2}"#, r#"[["b","x"]]"#, "invalid"),
        (r#"{"limit":1}"#, r#"[["b","x"],["c","y"]]"#, "scan-bounds"),
        (r#"{"limit":2,"reverse":true}"#, r#"[["ca",{"z":1}],["c","y"]]"#, "valid"),
        (r#"{"limit":1,"reverse":true}"#, r#"[["c","y"]]"#, "invalid"),
        (r#"{"to":"ca","reverse":true}"#, r#"[["b","x"],["c","y"]]"#, "scan-order"),
        (r#"{"prefix":"c"}"#, "[]", "unknown"),
        ("[1,2]", "[]", "unknown"),
    ] {
        for model in ["linearizable", "sequential"] {
            let events = serial(&format!("{writes}; scan - {argument} {result}"));
            assert_eq!(judge(events, model, false), expected, "{model}: {argument} {result}");
        }
    }
}

#[test]
fn a_work_queue_has_a_few_reads_for_each_key() {
    let items =
        (0..200).map(|it| format!("write {it} 1 -; scan - [0,999] [[{it},1]]; delete {it} - -"));
    let history = history_of(serial(&Vec::from_iter(items).join("; ")));
    let Requests { mut keys, scans, .. } = Requests::of(&history).unwrap();
    add_reads(&mut keys, &scans, Absences::Decisive).unwrap();
    assert!(keys.values().all(|accesses| accesses.len() <= 5));
    assert!(add_reads(&mut keys, &scans, Absences::All { bytes_max: 1 << 20 }).is_err());
}

proptest! {
    /// Some scans miss an entry.
    #[test]
    fn the_decisive_absences_give_the_verdict_of_all(
        ops in prop::collection::vec((
            prop::sample::select(&[0, 1, 5, 5, 5][..]), 0..2_i64, 1..40_i64, 1..40_i64, 0..8,
        ), 1..30),
        damaged in prop::collection::vec(any::<prop::sample::Index>(), 0..4),
    ) {
        let mut events = events_of_atomic_store(ops);
        for position in damaged {
            let event = position.get_mut(&mut events);
            if let (true, Some(found)) = (event["type"] == "ok", event["value"].as_array_mut()) {
                found.pop();
            }
        }
        let (history, budget) = (history_of(events), Budget::default());
        let claims = Claims { sentence: "", model: "linearizable", has_atomic_scans: false };
        let choices = [Absences::Decisive, Absences::All { bytes_max: 1 << 30 }];
        let [of_decisive, of_all] = choices.map(|it| {
            let mut requests = Requests::of(&history).unwrap();
            add_reads(&mut requests.keys, &requests.scans, it).unwrap();
            super::keys::check(&claims, &history, &requests, &budget).verdict.word()
        });
        prop_assert_eq!(of_decisive, of_all);
    }
}

#[test]
fn under_a_weak_model_the_final_reads_show_a_torn_batch() {
    for (found, expected) in [(20, "torn-batch"), (21, "valid")] {
        let script = "write 2 20 -; batch - [[1,11],[2,21]] ?; read 1 - 11; read 2 -";
        let mut events = serial(&format!("{script} {found}"));
        assert_eq!(judge(events.clone(), "sequential", false), "valid");
        let note = json!({ "process": "nemesis", "type": "info", "f": "phase", "value": "settle" });
        events.insert(4, note);
        assert_eq!(judge(events, "sequential", false), expected);
    }
}

/// Each operation takes effect at one instant. Some indeterminate ones never do.
fn events_of_atomic_store(ops: Vec<(i32, i64, i64, i64, i32)>) -> Vec<Value> {
    let (mut store, mut events) = (BTreeMap::new(), Vec::new());
    for (now, (choice, key, before, after, fate)) in
        (1..).zip([(0, 0, 1, 1, 7)].into_iter().chain(ops))
    {
        let batch = vec![(key, (choice == 2).then_some(now)), (key + 1, Some(now))];
        let found =
            Vec::from_iter(store.range(key..4).filter(|it: &(_, &Option<i64>)| it.1.is_some()));
        let (f, key, argument, result, changes) = match choice {
            0 => ("write", Some(key), json!(now), None, vec![(key, Some(now))]),
            1 => ("delete", Some(key), Value::Null, None, vec![(key, None)]),
            2 | 3 => ("batch", None, json!(batch), None, batch),
            4 => ("read", Some(key), Value::Null, Some(json!(store.get(&key))), vec![]),
            _ => ("scan", None, json!([key, 4]), Some(json!(found)), vec![]),
        };
        store.extend(changes.into_iter().filter(|_| fate > 0));
        let event = |kind, value| {
            json!({
                "process": now, "type": kind, "f": f, "key": key, "value": value,
            })
        };
        events.push((10 * now - before, event("invoke", Some(argument))));
        events.push((10 * now + after, event(if fate > 1 { "ok" } else { "info" }, result)));
    }
    events.sort_by_key(|it| it.0);
    events.into_iter().map(|it| it.1).collect()
}

proptest! {
    #[test]
    fn an_atomic_store_is_valid(
        ops in prop::collection::vec((0..6, 0..3_i64, 1..40_i64, 1..40_i64, 0..8), 1..40),
    ) {
        let events = events_of_atomic_store(ops);
        for claims in [("linearizable", true), ("linearizable", false), ("causal", true)] {
            prop_assert_eq!(judge(events.clone(), claims.0, claims.1), "valid", "{:?}", claims);
        }
    }
}

/// Clients read from replicas that lag, and catch up only to write.
#[test]
fn lagging_replicas_satisfy_every_weaker_model() {
    let steps = prop::collection::vec((0..4_usize, 0..5_usize, 0..4_usize), 1..150);
    proptest!(ProptestConfig::with_cases(40), |(steps in steps)| {
        let (mut log, mut applied, mut events) = (vec![None], [0; 4], Vec::new());
        for (now, (process, choice, progress)) in steps.into_iter().enumerate() {
            let f = ["write", "delete", "read"][choice.min(2)];
            let argument = (f == "write").then_some(now);
            log.extend((f != "read").then_some(argument));
            let progress = if f == "read" { progress } else { log.len() };
            applied[process] = (applied[process] + progress).min(log.len() - 1);
            for (kind, value) in [("invoke", argument), ("ok", log[applied[process]])] {
                events.push(json!({
                    "process": process, "type": kind, "f": f, "key": 1, "value": value,
                }));
            }
        }
        for (model, _) in crate::consistency::Consistency::ALL {
            prop_assert_eq!(judge(events.clone(), model, false), "valid", "{}", model);
        }
    });
}
