//! Histories of other tools: outcome fields, nil for collections, stores and messages.

use crate::support::tribunal;
use std::process::Command;

/// Checks a text, and asserts the exit code and that the output has these words.
#[track_caller]
fn assert_check(history: &str, flags: &str, code: i32, words: &[&str]) -> String {
    let directory = tempfile::tempdir().expect("a directory");
    std::fs::write(directory.path().join("h"), history).expect("a file");
    let arguments: Vec<&str> = ["check", "h"].into_iter().chain(flags.split_whitespace()).collect();
    let (found, text) = tribunal(directory.path(), &arguments);
    assert!(found == code && words.iter().all(|word| text.contains(word)), "{history}\n{text}");
    text
}

/// A `history.txt` of operations that run one after another: end, function, argument and result.
fn sequence(operations: &[[&str; 4]]) -> String {
    let lines = operations.iter().enumerate().map(|(process, [end, f, asked, answered])| {
        format!("{process}\t:invoke\t:{f}\t{asked}\n{process}\t:{end}\t:{f}\t{answered}\n")
    });
    lines.collect()
}

/// Operations as Porcupine's, one after another, from the fields of each beside its times.
fn intervals(operations: &[&str]) -> String {
    let line = |(at, fields): (usize, &&str)| {
        format!("{{\"ClientId\":{at},\"Call\":{at}0,\"Return\":{at}5,{fields}}}\n")
    };
    (1..).zip(operations).map(line).collect()
}

#[test]
fn a_stale_read_is_found_unless_the_write_really_had_an_error() {
    for (outcome, code) in [
        (r#""error":"""#, 1),
        (r#""Error":false"#, 1),
        (r#""err":"<nil>","success":true"#, 1),
        (r#""Output":{"Err":"OK"}"#, 1),
        (r#""Output":{"Err":"ErrMaybe"}"#, 0),
        (r#""Output":{"Error":{}}"#, 0),
        (r#""err":"deadline exceeded""#, 0),
        (r#""ok":false"#, 0),
        (r#""status":"timeout""#, 0),
        (r#""Output":{"Committed":false}"#, 64),
    ] {
        let history = intervals(&[
            r#""Input":{"Op":"write","Value":1}"#,
            &format!(r#""Input":{{"Op":"write","Value":2}},{outcome}"#),
            r#""Input":{"Op":"read"},"Output":{"Result":1}"#,
        ]);
        assert_check(&history, "", code, if code == 64 { &["Output.Committed"] } else { &[] });
    }
}

#[test]
fn an_absent_key_is_legal_only_before_the_first_write() {
    let write = r#""Input":{"Op":"write","Value":1},"Output":{}"#;
    let absent = r#""Input":{"Op":"read"},"Output":{"Found":false,"Value":0}"#;
    let present = r#""Input":{"Op":"read"},"Output":{"Found":true,"Value":1}"#;
    for flags in ["", "--stream"] {
        assert_check(&intervals(&[absent, write, present]), flags, 0, &[]);
        assert_check(&intervals(&[write, absent]), flags, 1, &[]);
    }
}

#[test]
fn a_history_without_a_successful_write_is_unknown() {
    for (flags, write, read) in [
        ("", ["fail", "write", "1", "1"], ["ok", "read", "nil", "nil"]),
        ("--stream", ["info", "write", "1", "1"], ["ok", "read", "nil", "nil"]),
        (
            "--model counter --consistency invariant",
            ["fail", "add", "1", "1"],
            ["ok", "read", "nil", "0"],
        ),
        (
            "--model list-append",
            ["fail", "txn", "[[:append 1 1]]", "[[:append 1 1]]"],
            ["ok", "txn", "[[:r 1 nil]]", "[[:r 1 []]]"],
        ),
    ] {
        assert_check(&sequence(&[write, read]), flags, 2, &["no write succeeded"]);
    }
}

#[test]
fn nil_in_place_of_a_collection_is_the_empty_one() {
    let (nil, full) = (["ok", "read", "nil", "nil"], ["ok", "read", "nil", "[5]"]);
    for (flags, f) in [
        ("--model broadcast", "broadcast"),
        ("--model set", "add"),
        ("--model set --consistency invariant", "add"),
        ("--model set-full", "add"),
        ("--model log", "append"),
    ] {
        let write = ["ok", f, "5", if f == "append" { "nil" } else { "5" }];
        assert_check(&sequence(&[nil, write, full]), flags, 0, &["treated as empty"]);
        assert_check(&sequence(&[write, full, nil]), flags, 1, &["treated as empty"]);
    }
    let write = ["ok", "write", "5", "5"];
    assert_check(
        &sequence(&[nil, write, full]),
        "--model causal-reverse",
        0,
        &["treated as empty"],
    );
    let accounts = ["ok", "read", "nil", "{0 4, 1 6}"];
    assert_check(&sequence(&[accounts, nil]), "--model bank", 1, &["treated as empty"]);
    let send = ["ok", "send", "[[:send 1 9]]", "[[:send 1 [0 9]]]"];
    let poll = |answer| ["ok", "poll", "[[:poll]]", answer];
    for nothing in ["[[:poll {1 nil}]]", "[[:poll nil]]", "nil"] {
        let history = sequence(&[poll(nothing), send, poll("[[:poll {1 [[0 9]]}]]")]);
        assert_check(&history, "--model kafka", 0, &["treated as empty"]);
    }
}

#[test]
fn the_text_of_a_store_replaces_a_missing_or_damaged_edn_file() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
    let check = |input| tribunal(directory.path(), &["check", input, "--model", "set-full"]);
    write("history.txt", &sequence(&[["ok", "add", "3", "3"], ["ok", "read", "nil", "[3]"]]));
    assert_eq!(check(".").0, 0);
    let edn = |last: &str| {
        format!(
            "{{:process 0 :type :invoke :f :add :value 3}}\n{{:process 0 :type :ok :f :add :value 3}}\n\
             {{:process 1 :type :invoke :f :read}}\n{{:process 1 :f :read {last}}}\n"
        )
    };
    for damaged in [":type :ok :value nil", ":type :invoke :value nil"] {
        write("history.edn", &edn(damaged));
        let (code, text) = check(".");
        assert!(code == 0 && text.contains("history.txt was checked instead"), "{text}");
        let (_, text) = check("history.edn");
        assert!(text.contains("history.txt is intact"), "{text}");
    }
    write("history.edn", &edn(":type :ok :value []"));
    let (code, text) = check(".");
    assert!(code == 1 && !text.contains("history.txt"), "an intact EDN file counts: {text}");
}

#[test]
fn messages_name_the_cause() {
    let write = |value| ["ok", "write", value, value];
    let read = |value| ["ok", "read", "nil", value];
    let words = ["returned the initial value 5", "began at event 2"];
    let text = assert_check(&sequence(&[write("1"), read("5")]), "--initial 5", 1, &words);
    assert!(!text.contains("0.000"), "{text}");
    assert_check(&sequence(&[read("5"), write("5")]), "", 1, &["--initial 5"]);
    assert_check(
        &sequence(&[write("12"), read("\"12\"")]),
        "",
        1,
        &["write 12", "a string is not equal to a number"],
    );
    let put = ["ok", "put", "\"12\"", "\"12\""];
    let history = sequence(&[put, ["ok", "get", "nil", "12"]]);
    assert_check(&history, "--model kv", 1, &["put \"12\"", "a string is not equal to a number"]);
    let history = sequence(&[["ok", "add", "12", "12"], read("[\"12\"]")]);
    assert_check(&history, "--model set-full", 1, &["add 12", "a string is not equal to a number"]);
    let append = ["ok", "txn", "[[:append 1 12]]", "[[:append 1 12]]"];
    let history = sequence(&[append, ["ok", "txn", "[[:r 1 nil]]", "[[:r 1 [\"12\"]]]"]]);
    assert_check(
        &history,
        "--model list-append",
        1,
        &["wrote 12 to key 1, but a string is not equal to a number"],
    );
    let numbered = intervals(&[r#""Input":{"Op":2,"Key":"k"},"Output":{}"#]);
    assert_check(&numbered, "--model kv", 64, &["Input.Op", "jq"]);
    let twice = sequence(&[["ok", "broadcast", "3", "3"], read("[3 3]")]);
    assert_check(&twice, "--model broadcast", 1, &["the node of process 1 has 3 twice"]);
}

#[test]
fn a_compressed_file_is_refused_before_it_exceeds_the_limit_of_the_process() {
    let directory = tempfile::tempdir().unwrap();
    // Long values fill the memory with few events; they differ, so that each one is kept.
    let padding = crate::formats::zstd(&[b'x'; 1 << 20]);
    let frame = |number: u32| {
        let start = format!(
            "{{\"process\":{number},\"type\":\"invoke\",\"f\":\"write\",\"value\":\"{number}"
        );
        [crate::formats::zstd(start.as_bytes()), padding.clone(), crate::formats::zstd(b"\"}\n")]
            .concat()
    };
    std::fs::write(directory.path().join("h"), (0..1000).flat_map(frame).collect::<Vec<u8>>())
        .unwrap();
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -v 500000 && exec \"$0\" check h", env!("CARGO_BIN_EXE_tribunal")]);
    let output =
        command.env("RAYON_NUM_THREADS", "1").current_dir(directory.path()).output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(64) && text.contains("memory limit"), "{text}");
}
