//! The S3 client against a server that verifies its signatures. suites/s3.toml has real servers.

use crate::real_servers::Descriptions;
use crate::support::UNTIL_VIOLATION;
use crate::support::machine::require_python_servers;

const SYSTEM: &str = r#"
[system]
name = "objects"
nodes = 1
start = "python3 objects.py {ip} correct"
[client]
s3 = "http://{ip}:8080/tribunal"
sigv4 = { access-key = "tester", secret-key = "not-a-secret" }
key-prefix = "test:"
create-bucket = true"#;

#[test]
fn an_ignored_condition_is_a_violation_and_a_rejected_signature_is_none() {
    if !require_python_servers() {
        return;
    }
    let store = Descriptions::of("../harness/tests/own");
    store.write("s3.toml", SYSTEM);
    store.expect(0, "s3.toml", "--faults none --time 3s --rate 200");
    let record = std::fs::read_to_string(store.0.path().join("store/latest/run.json")).unwrap();
    assert!(!record.contains("not-a-secret"));
    let history =
        std::fs::read_to_string(store.0.path().join("store/latest/history.jsonl")).unwrap();
    assert!(!history.contains("answered 409"), "a conflict is a definite failure");
    // With a single client, no race tests a condition by accident.
    for (mode, flags) in [
        ("unconditional", UNTIL_VIOLATION),
        ("overwriting", "--time 6s --mix 1,8,1"),
        ("vanishing", UNTIL_VIOLATION),
    ] {
        store.write("s3.toml", &SYSTEM.replace("correct", mode));
        store.expect(1, "s3.toml", &format!("--faults none --clients 1 --keys 4 {flags}"));
    }
    store.write("s3.toml", &SYSTEM.replace("correct", "ignoring"));
    let said = store.expect(2, "s3.toml", "--faults none --time 2s --rate 100 --deny-warnings");
    assert!(said.contains("ignores If-None-Match"), "{said}");
    store.edit("s3.toml", "not-a-secret", "{env:PASSWORD}");
    assert!(store.expect(10, "s3.toml", "--faults none").contains("SignatureDoesNotMatch"));
}
