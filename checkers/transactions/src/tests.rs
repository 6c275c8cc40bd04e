//! Verdicts on histories that test little, or whose events do not fit together.

use super::assessment::PROVED;
use super::*;
use checkers_core::history::{Event, Process, Value};
use checkers_core::verdict::Evidence;
use lattice::Model;

/// The verdict on lines of `process type value`, and why it is unknown or how sure it is.
fn verdict(kind: Kind, model: Model, lines: &[&str]) -> (&'static str, String) {
    judged(kind, model, &table(kind, lines))
}

fn table(kind: Kind, lines: &[&str]) -> Table {
    let mut collector = collect::Collector::new(kind);
    let f = History::new().symbols.intern("txn");
    for (index, line) in lines.iter().enumerate() {
        let [process, word, value] = *line.splitn(3, ' ').collect::<Vec<_>>() else {
            panic!("{line}")
        };
        let event = Event {
            time_ns: index as u64,
            value: Value::Nil,
            process: Process::client(process.parse().expect("a number")),
            f,
            key: None,
            node: None,
            error: None,
            kind: serde_json::from_value(word.into()).expect("a type"),
        };
        collector.event(index, &event, "txn", value).expect(line);
    }
    collector.finish().expect("transactions")
}

fn judged(kind: Kind, model: Model, table: &Table) -> (&'static str, String) {
    judged_by(kind, &[model], table)
}

fn judged_by(kind: Kind, models: &[Model], table: &Table) -> (&'static str, String) {
    let options = Options { models: models.iter().copied().collect(), ..Options::default() };
    let judgement = check_table("", table, kind, &options, &Budget::default());
    match judgement.verdict {
        Verdict::Valid => {
            let sure = |figure: &&(String, String)| figure.0 == PROVED;
            ("valid", judgement.figures.iter().find(sure).map_or("", |(name, _)| name).to_owned())
        }
        Verdict::Invalid { .. } => ("invalid", String::new()),
        Verdict::Unknown { why, .. } => ("unknown", why),
    }
}

#[test]
fn where_nothing_was_acknowledged_nothing_was_tested() {
    let lines = [
        "0 invoke [[\"w\",1,1]]",
        "0 info [[\"w\",1,1]]",
        "1 invoke [[\"r\",1,null]]",
        "1 fail [[\"r\",1,null]]",
    ];
    let (word, why) = verdict(Kind::RwRegister, Model::ReadCommitted, &lines);
    let expected = "no transaction was acknowledged, so nothing was tested";
    assert_eq!((word, why.as_str()), ("unknown", expected));
    let answered = [lines[0], lines[1], lines[2], "1 ok [[\"r\",1,null]]"];
    let answered = verdict(Kind::RwRegister, Model::ReadCommitted, &answered);
    assert_eq!(answered, ("unknown", checkers_core::history::activity::NO_WRITE.to_owned()));
    let seen = [lines[0], lines[1], lines[2], "1 ok [[\"r\",1,1]]"];
    let seen = verdict(Kind::RwRegister, Model::ReadCommitted, &seen);
    assert_eq!(seen, ("valid", PROVED.to_owned()));
    let failed = ["0 invoke [[\"append\",1,1]]", "0 fail [[\"append\",1,1]]"];
    let (word, why) = verdict(Kind::ListAppend, Model::StrictSerializable, &failed);
    assert_eq!((word, why.as_str()), ("unknown", expected));
}

/// Asserts the verdicts on committed transactions, each of its own process, that ran concurrently.
fn assert_boundary(kind: Kind, txns: &[&str], broken: &[&str], kept: &[&str]) {
    let lines: Vec<String> =
        txns.iter().enumerate().map(|(process, txn)| format!("{process} ok {txn}")).collect();
    let table = table(kind, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    for (names, expected) in [(broken, "invalid"), (kept, "valid")] {
        for name in names {
            let model = Model::from_name(name).expect("a model");
            assert_eq!(judged(kind, model, &table).0, expected, "{name}: {txns:?}");
        }
    }
}

const SETUP: &str = r#"[["w","x",1],["w","y",1]]"#;

#[test]
fn write_skew_of_registers_breaks_every_model_that_serializes_writers() {
    let txns = [
        SETUP,
        r#"[["r","x",1],["r","y",1],["w","x",2]]"#,
        r#"[["r","x",1],["r","y",1],["w","y",2]]"#,
    ];
    let broken = ["repeatable-read", "update-serializable", "view-serializable", "1SR"];
    assert_boundary(Kind::RwRegister, &txns, &broken, &["snapshot-isolation", "consistent-view"]);
}

#[test]
fn read_skew_of_registers_breaks_consistent_view() {
    let writer = r#"[["r","x",1],["w","x",2],["w","y",2]]"#;
    let broken = ["consistent-view", "forward-consistent-view", "update-serializable"];
    let forward = [SETUP, writer, r#"[["r","x",1],["r","y",2]]"#];
    assert_boundary(Kind::RwRegister, &forward, &broken, &["monotonic-view", "cursor-stability"]);
    let backward = [SETUP, writer, r#"[["r","y",2],["r","x",1]]"#];
    let monotonic = ["monotonic-view", "monotonic-snapshot-read"];
    assert_boundary(Kind::RwRegister, &backward, &monotonic, &["read-committed"]);
}

#[test]
fn a_long_fork_of_registers_breaks_prefix_but_not_update_serializability() {
    let txns = [
        SETUP,
        r#"[["r","x",1],["w","x",2]]"#,
        r#"[["r","y",1],["w","y",2]]"#,
        r#"[["r","x",2],["r","y",1]]"#,
        r#"[["r","x",1],["r","y",2]]"#,
    ];
    let kept = ["update-serializable", "parallel-snapshot-isolation", "consistent-view"];
    assert_boundary(Kind::RwRegister, &txns, &["prefix", "repeatable-read"], &kept);
}

#[test]
fn a_cycle_with_at_most_one_read_only_transaction_is_a_g_update() {
    let skew = [r#"[["r","x",[]],["append","y",1]]"#, r#"[["r","y",[]],["append","x",1]]"#];
    assert_boundary(Kind::ListAppend, &skew, &["update-serializable"], &["snapshot-isolation"]);
    let one_reader = [
        SETUP,
        r#"[["r","x",1],["r","y",1],["w","x",2]]"#,
        r#"[["r","y",1],["w","y",2]]"#,
        r#"[["r","x",1],["r","y",1]]"#,
        r#"[["r","x",1],["r","y",2]]"#,
    ];
    let broken = ["update-serializable"];
    assert_boundary(Kind::RwRegister, &one_reader, &broken, &["snapshot-isolation"]);
    assert_boundary(Kind::RwRegister, &one_reader[..4], &[], &broken);
}

#[test]
fn a_missed_own_write_breaks_read_committed_and_every_stronger_model() {
    let stronger = |model: &&Model| consequences::contains(**model, Model::ReadCommitted);
    let broken: Vec<&str> = Model::ALL.iter().filter(stronger).map(|model| model.name()).collect();
    let lists = [r#"[["append","x",1]]"#, r#"[["r","x",[1]],["append","y",1],["r","y",[]]]"#];
    assert_boundary(Kind::ListAppend, &lists, &broken, &["read-uncommitted"]);
    let registers = [SETUP, r#"[["r","x",1],["w","z",1],["r","z",null]]"#];
    assert_boundary(Kind::RwRegister, &registers, &broken, &["read-uncommitted"]);
    let unrepeatable = [r#"[["append","x",1]]"#, r#"[["r","x",[]],["r","x",[1]]]"#];
    assert_boundary(Kind::ListAppend, &unrepeatable, &["repeatable-read"], &["read-committed"]);
}

#[test]
fn an_answer_without_the_operations_of_its_question_is_neither_accused_nor_trusted() {
    let answered = |answer: &str| {
        let lines = [
            "1 invoke [[\"append\",8,1],[\"r\",9,null]]",
            answer,
            "2 invoke [[\"r\",8,null]]",
            "2 ok [[\"r\",8,[1]]]",
        ];
        verdict(Kind::ListAppend, Model::StrictSerializable, &lines)
    };
    let (word, why) = answered("1 ok [[\"r\",9,[]]]");
    assert_eq!(word, "unknown");
    assert!(
        why.starts_with("T1 was invoked with [\"append\",8,1], but completed with [\"r\""),
        "{why}"
    );
    let whole = answered("1 ok [[\"append\",8,1],[\"r\",9,[]]]");
    assert_eq!(whole, ("valid", PROVED.to_owned()));
}

#[test]
fn completions_alone_tell_of_every_promise_but_those_of_time() {
    let circle = [
        "0 ok [[\"append\",1,5],[\"r\",2,[8]]]",
        "1 ok [[\"append\",1,6],[\"append\",2,8]]",
        "2 ok [[\"r\",1,[5,6]]]",
    ];
    let judged = |model, lines: &[&str]| verdict(Kind::ListAppend, model, lines);
    assert_eq!(judged(Model::Serializable, &circle).0, "invalid");
    let line = [circle[1], "0 ok [[\"append\",1,5],[\"r\",2,[8]]]", "2 ok [[\"r\",1,[6,5]]]"];
    assert_eq!(judged(Model::Serializable, &line), ("valid", PROVED.to_owned()));
    assert_eq!(judged(Model::StrictSerializable, &line), ("valid", String::new()));
    let skewed = ["0 ok [[\"w\",1,1]]", "1 ok [[\"r\",1,null],[\"w\",2,1]]", "2 ok [[\"r\",2,1]]"];
    let judged = verdict(Kind::RwRegister, Model::StrictSerializable, &skewed);
    assert_eq!(judged, ("valid", String::new()), "the second may have begun first");
}

/// Of a transaction that nobody heard of one append was read, and so all of it happened.
#[test]
fn what_happened_unheard_of_and_unread_comes_after_all_that_was_read() {
    let lines = |late: &str| {
        let late = late.to_owned();
        let one = ["0 invoke [[\"append\",2,1]]", "0 ok [[\"append\",2,1]]"];
        let lost = ["1 invoke [[\"append\",1,5],[\"append\",2,9]]"];
        let two =
            ["2 invoke [[\"r\",1,null],[\"append\",2,2]]", "2 ok [[\"r\",1,[5]],[\"append\",2,2]]"];
        let all = ["3 invoke [[\"r\",2,null]]", late.as_str()];
        let lines = [&one[..], &lost, &two, &all].concat();
        let table = table(Kind::ListAppend, &lines);
        let isolation = serial::Isolation::of(Model::Serializable).expect("it is decided");
        let mut serial = serial::Serial::new(&table).expect("lists that agree");
        serial.is_broken(isolation, &Budget::default())
    };
    assert!(lines("3 ok [[\"r\",2,[1,2]]]"), "9 was appended before 2, and is not there");
    assert!(!lines("3 ok [[\"r\",2,[1,9,2]]]"));
}

#[test]
fn a_promise_of_real_time_takes_back_no_accusation_in_the_order_of_a_process() {
    let lines = [
        "1 invoke [[\"r\",1,null],[\"append\",2,1]]",
        "0 invoke [[\"r\",2,null]]",
        "0 ok [[\"r\",2,[1]]]",
        "0 invoke [[\"append\",1,1]]",
        "0 ok [[\"append\",1,1]]",
        "1 ok [[\"r\",1,[1]],[\"append\",2,1]]",
    ];
    let table = table(Kind::ListAppend, &lines);
    let sessions = Model::StrongSessionReadCommitted;
    for models in [&[sessions][..], &[sessions, Model::StrongReadUncommitted], &[Model::Causal]] {
        assert_eq!(judged_by(Kind::ListAppend, models, &table).0, "invalid", "{models:?}");
    }
}

#[test]
fn causal_consistency_asks_for_what_ones_own_process_did() {
    let photo = |reader: u32| {
        let lines = [
            "0 invoke [[\"append\",1,1]]".to_owned(),
            "0 ok [[\"append\",1,1]]".to_owned(),
            format!("{reader} invoke [[\"append\",2,1]]"),
            format!("{reader} ok [[\"append\",2,1]]"),
            "2 invoke [[\"r\",2,null],[\"r\",1,null]]".to_owned(),
            "2 ok [[\"r\",2,[1]],[\"r\",1,[]]]".to_owned(),
        ];
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        [Model::Causal, Model::CausalCerone].map(|model| verdict(Kind::ListAppend, model, &lines).0)
    };
    assert_eq!(photo(0), ["invalid", "valid"]);
    assert_eq!(photo(1), ["valid", "valid"], "another process had seen nothing of it");
}

#[test]
fn a_cycle_through_a_second_read_breaks_whatever_contains_read_committed() {
    let txns = [SETUP, r#"[["r","x",3],["w","x",2]]"#, r#"[["r","x",1],["r","x",2],["w","x",3]]"#];
    assert_boundary(Kind::RwRegister, &txns, &["read-committed", "cursor-stability"], &[]);
}

#[test]
fn a_session_that_reads_what_it_only_tries_later_is_invalid() {
    let lines = [
        r#"0 invoke [["r",1,null]]"#,
        r#"0 ok [["r",1,[1]]]"#,
        r#"0 invoke [["append",1,1]]"#,
        r#"0 info [["append",1,1]]"#,
    ];
    let word = |model| verdict(Kind::ListAppend, model, &lines).0;
    assert_eq!(word(Model::StrongSessionReadCommitted), "invalid");
    assert_eq!(word(Model::ReadCommitted), "valid");
}

#[test]
fn timestamps_list_no_model_that_passes_by_its_values() {
    let lines = [
        r#"0 ok {"commit_ts":2,"start_ts":1,"txn":[["w",1,1]]}"#,
        r#"1 ok {"commit_ts":4,"start_ts":3,"txn":[["r",1,null]]}"#,
    ];
    let table = table(Kind::RwRegister, &lines);
    let models = [Model::SnapshotIsolation].into_iter().collect();
    let options = Options { models, ..Options::default() };
    let judgement = check_table("", &table, Kind::RwRegister, &options, &Budget::default());
    let Verdict::Invalid { evidence } = judgement.verdict else { panic!("{judgement:?}") };
    let Evidence::Anomalies(evidence) = *evidence else { panic!("{evidence:?}") };
    assert_eq!(evidence.not, ["snapshot-isolation"]);
    for model in promises::broken_by(&evidence).iter() {
        assert_eq!(judged(Kind::RwRegister, model, &table).0, "invalid", "{model:?}");
    }
}
