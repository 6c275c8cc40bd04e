//! Operations of several requests.

use super::{DRIVER, PATIENCE, SystemFile, perform, response, serve};
use crate::drivers::ClientDriver;
use checkers_core::client_error::MAY_HAVE_RECEIVED;
use checkers_core::history::{Datum, Op, Outcome};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

const WRITE: Op = Op { f: "write", key: Some(3), value: Datum::Int(7) };

fn parse(mut client: Value) -> SystemFile {
    client["http"] = "http://{ip}:{port}".into();
    serde_json::from_value(json!({"system": {"name": "kv"}, "client": client})).expect("it parses")
}

fn file(client: Value) -> SystemFile {
    let file = parse(client);
    DRIVER.check(&file.system, &file.client).expect("it is valid");
    file
}

fn path(head: &str) -> &str {
    head.split(' ').nth(1).unwrap_or_default()
}

fn word(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Ok(_) => "ok",
        Outcome::Fail(_) => "fail",
        Outcome::Info(_) => "info",
    }
}

#[test]
fn a_failure_after_a_redirect_is_indeterminate_unless_the_redirect_is_listed() {
    let respond: fn(&str) -> Vec<u8> = |head| match path(head) {
        "/leader" => response(409, "", ""),
        _ => response(307, "Location: /leader\r\n", ""),
    };
    // A server that takes only one connection refuses the redirected request.
    for (connections, fail, expected) in
        [(1, 409, "info"), (2, 409, "info"), (1, 307, "fail"), (2, 307, "info")]
    {
        let file = file(json!({"write": {"send": "PUT /{key}", "ok": 204, "fail": [fail]}}));
        let outcome = perform(&file, serve(connections, respond), &WRITE, PATIENCE);
        assert_eq!(word(&outcome), expected, "{connections} {fail}: {outcome:?}");
    }
}

fn polling_file() -> SystemFile {
    file(json!({"write": {
        "send": "PUT /{key}", "ok": 202, "fail": 400, "saves": {"task": "{body:/task}"},
        "then": {"send": "GET /tasks/{saved:task}", "ok": ["200 /state=done"],
                 "again": ["200 /state=queued"]},
    }}))
}

#[test]
fn a_task_is_polled_until_it_has_ended_and_its_id_stays_text() {
    static POLLS: AtomicU32 = AtomicU32::new(0);
    let server = serve(4, |head| match path(head) {
        "/3" => response(202, "", r#"{"task": "../a b"}"#),
        "/tasks/%2E%2E%2Fa%20b" if POLLS.fetch_add(1, Ordering::Relaxed) < 2 => {
            response(200, "", r#"{"state": "queued"}"#)
        }
        "/tasks/%2E%2E%2Fa%20b" => response(200, "", r#"{"state": "done"}"#),
        _ => response(404, "", ""),
    });
    assert_eq!(perform(&polling_file(), server, &WRITE, PATIENCE), Outcome::Ok(Datum::Int(7)));
}

#[test]
fn an_accepted_write_never_fails() {
    let endless: fn(&str) -> Vec<u8> = |head| match path(head) {
        "/3" => response(202, "", r#"{"task": 1}"#),
        _ => response(200, "", r#"{"state": "queued"}"#),
    };
    let without_task = serve(1, |_| response(202, "", "{}"));
    for server in [serve(1, endless), serve(999, endless), without_task] {
        let outcome = perform(&polling_file(), server, &WRITE, Duration::from_secs(1));
        assert_eq!(word(&outcome), "info", "{outcome:?}");
    }
    let refused = perform(&polling_file(), serve(1, |_| response(400, "", "")), &WRITE, PATIENCE);
    assert_eq!(word(&refused), "fail");
}

#[test]
fn an_absent_key_can_have_a_version() {
    let file = file(json!({
        "read": {"send": "GET /{key}", "ok": {"200": "{body}", "404": "nil"},
                 "version": {"200": "{header:ETag}", "404": "0"}},
        "write": {"send": "PUT /{key}?version={version}", "ok": 204},
    }));
    let server =
        serve(2, |head| response(if path(head) == "/3?version=0" { 204 } else { 404 }, "", ""));
    assert_eq!(word(&perform(&file, server, &WRITE, PATIENCE)), "ok");
    // Nothing was written if the read does not succeed.
    let outcome = perform(&file, serve(1, |_| response(400, "", "no route")), &WRITE, PATIENCE);
    assert_eq!(outcome, Outcome::Fail("answered 400: no route".into()));
}

#[test]
fn a_result_can_come_from_an_earlier_response_which_can_also_end_the_operation() {
    let file = file(json!({"read": {
        "send": "GET /{key}", "ok": 200, "done": {"404": "nil"}, "saves": {"found": "{body}"},
        "then": [{"send": "POST /ack", "ok": {"204": "{saved:found}"}}],
    }}));
    let read = Op { f: "read", key: Some(3), value: Datum::Nil };
    let server = serve(2, |head| match path(head) {
        "/3" => response(200, "", "8"),
        _ => response(204, "", ""),
    });
    assert_eq!(perform(&file, server, &read, PATIENCE), Outcome::Ok(Datum::Int(8)));
    let absent = serve(1, |_| response(404, "", ""));
    assert_eq!(perform(&file, absent, &read, PATIENCE), Outcome::Ok(Datum::Nil));
}

#[test]
fn a_failed_dequeue_says_whether_it_may_have_received_a_message() {
    let file = file(json!({"enqueue": {"send": "POST /", "ok": 200}, "dequeue": {
        "send": "POST /receive", "read-only": true, "ok": 200, "fail": 503,
        "then": {"send": "POST /ack", "ok": 204},
    }}));
    let dequeue = Op { f: "dequeue", key: Some(3), value: Datum::Nil };
    type Respond = fn(&str) -> Vec<u8>;
    let responses: [(Respond, bool); 3] = [
        (|_| response(503, "", ""), false),
        (|_| Vec::new(), true),
        // The connection for the acknowledgment is refused.
        (|_| response(200, "", "7"), true),
    ];
    for (respond, expected) in responses {
        let outcome = perform(&file, serve(1, respond), &dequeue, PATIENCE);
        let Outcome::Fail(error) = outcome else { panic!("{outcome:?}") };
        assert_eq!(error.ends_with(MAY_HAVE_RECEIVED), expected, "{error}");
    }
}

#[test]
fn a_compare_and_set_compares_what_its_first_request_reads() {
    let file = file(json!({"cas": {
        "send": "GET /{key}", "read-only": true, "ok": {"200": "{body}"},
        "saves": {"tag": "{header:ETag}"},
        "then": {"send": "PUT /{key}/{saved:tag}/{to}", "ok": 204, "fail": 412},
    }}));
    for (from, expected) in [(5, "ok"), (4, "fail")] {
        let server = serve(2, |head| match path(head) {
            "/3" => response(200, "ETag: x\r\n", "5"),
            "/3/x/6" => response(204, "", ""),
            _ => response(500, "", ""),
        });
        let cas = Op { f: "cas", key: Some(3), value: Datum::Pair(from, 6) };
        assert_eq!(word(&perform(&file, server, &cas, PATIENCE)), expected);
    }
}

#[test]
fn a_mismatch_ends_a_compare_and_set_that_has_no_version_to_send() {
    let file = file(json!({"cas": {
        "send": "GET /{key}", "read-only": true, "ok": {"200": "{body}"},
        "then": {"send": "PUT /{key}/{to}", "ok": 204},
    }}));
    static VALUE: AtomicU32 = AtomicU32::new(5);
    let server = serve(4, |head| match path(head) {
        "/3" => response(200, "", &VALUE.fetch_add(1, Ordering::Relaxed).to_string()),
        _ => response(204, "", ""),
    });
    let cas = Op { f: "cas", key: Some(3), value: Datum::Pair(5, 6) };
    let outcomes = super::perform_in_turn(&file, server, &[&cas, &cas], PATIENCE);
    assert_eq!(Vec::from_iter(outcomes.iter().map(word)), ["ok", "fail"]);
}

#[test]
fn a_sequence_that_would_mislead_the_checker_is_refused() {
    for (client, expected) in [
        (json!({"write": {"send": "PUT /", "then": {"send": "GET /", "fail": 404}}}), "read-only"),
        (json!({"write": {"send": "PUT /", "saves": {"id": "{body}"}}}), "a later request"),
    ] {
        let SystemFile { system, client } = parse(client);
        let error = DRIVER.check(&system, &client).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    let blind = parse(json!({"cas": {"send": "GET /", "then": {"send": "PUT /{to}"}}}));
    assert!(blind.client.operations()["cas"].check_comparison().is_err());
}
