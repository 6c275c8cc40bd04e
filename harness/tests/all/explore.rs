//! `tribunal exec --explore`, on the service of `examples/checkout`.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::exec::{processes_in, wait_until};
use crate::real_servers::{Descriptions, require_redis};
use crate::support::machine::require_python;
use crate::support::{tribunal, words};
use crate::your_system::said;
use std::process::{Command, Stdio};
use test_support::prerequisite::{Prerequisite, require_command};

const QUICKLY: &str = "--threads 2 --check converge-within=1s --check recover-within=5s";
const ORDER: &str = r#"exec 3<>/dev/tcp/api/8080
    cat >&3 <<<"POST /orders/$(date +%s%N) HTTP/1.0"$'\n'
    grep -q ' 201 ' <&3"#;

fn checkout() -> Option<Descriptions> {
    (require_python() && require_redis()).then(|| Descriptions::of("../examples/checkout"))
}

/// Explores a shell script, asserts the exit code and parts of the output, and returns the output.
fn explore(
    system: &Descriptions,
    flags: &str,
    script: &str,
    (code, parts): (i32, &[&str]),
) -> String {
    system.write("test.sh", script);
    let line = format!("exec --explore {QUICKLY} {flags} -- bash -e test.sh");
    let (actual, text) = tribunal(system.0.path(), &words(&line));
    assert!(
        actual == code && parts.iter().all(|it| text.contains(it)),
        "{flags}: {actual}\n{text}"
    );
    text
}

#[test]
fn a_correct_service_passes_every_fault_of_every_call() {
    let Some(system) = checkout() else { return };
    let text = explore(&system, "--fault-length 1s", ORDER, (0, &["15 of 15 steps"]));
    assert!(!text.contains("WARNING"), "{text}");
}

#[test]
fn a_double_charge_is_found_accepted_for_its_steps_only_and_verified() {
    let Some(system) = checkout() else { return };
    let flags = "--set vary.bug=new-key --faults lost-replies";
    let step = r#"drop the 1st reply from provider to api named "POST /charges""#;
    let text = explore(&system, flags, ORDER, (1, &["took effect 2 times", step]));
    let file = text.split_once("tribunal verify ").unwrap().1.lines().next().unwrap();
    explore(&system, &format!("--known {file} {flags}"), ORDER, (0, &["still occurs"]));
    let more = format!("--known {file} --fault-length 5s {flags},late-replies,error-responses");
    explore(&system, &more, ORDER, (1, &["hold the 1st reply", "after delivery the 1st time"]));
    for (bug, expected) in [("new-key", 1), ("none", 0)] {
        let line = format!("verify {file} --threads 2 -- --set vary.bug={bug}");
        let (code, text) = tribunal(system.0.path(), &words(&line));
        assert_eq!(code, expected, "{text}");
    }
}

#[test]
fn a_lost_request_and_a_killed_caller_each_find_a_dual_write() {
    let Some(system) = checkout() else { return };
    let steps = [
        r#"drop the 1st request from api to db named "RPUSH""#,
        r#"kill the caller after the 1st reply from db to api named "SADD""#,
    ];
    explore(
        &system,
        "--set vary.bug=dual-write --faults kill,reset-connections",
        ORDER,
        (1, &steps),
    );
}

#[test]
fn a_leaked_connection_is_found() {
    let Some(system) = checkout() else { return };
    explore(
        &system,
        "--set vary.bug=leak --faults lost-replies",
        ORDER,
        (1, &["did not pass again"]),
    );
}

#[test]
fn a_leak_is_found_even_if_it_occurs_in_only_one_cluster() {
    let Some(system) = checkout() else { return };
    let once = "os.path.exists('leaked') or os.mkdir('leaked')";
    system.edit("api.py", "import sys", "import os, sys");
    system.edit("api.py", "BUG != \"leak\"", once);
    explore(&system, "--faults lost-replies", ORDER, (1, &["did not pass again"]));
}

#[test]
fn leftover_data_is_blamed_on_the_service_only_if_the_test_leaves_none() {
    let Some(system) = checkout() else { return };
    let untidy =
        format!("[ $(redis-cli -h db setnx user 1) = 1 ]\n{ORDER}\nredis-cli -h db del user");
    explore(&system, "--faults lost-replies", &untidy, (2, &["kept failing on stored data"]));
    // No call of the test gets this fault, so nothing shows who has left the data.
    explore(&system, "--faults kill", &untidy, (2, &["kept failing on stored data"]));
    let lock = r#"redis("EVAL", "return redis.call('SETNX', 'lock', 1) == 1 and 0", "0")"#;
    system.edit(
        "api.py",
        "  store(order)\n",
        &format!("  {lock}; store(order); redis('DEL', 'lock')\n"),
    );
    explore(&system, "--faults lost-replies", ORDER, (1, &["did not pass again"]));
}

#[test]
fn a_call_that_never_gets_its_fault_rules_out_a_pass() {
    let Some(system) = checkout() else { return };
    let cached = format!("[ -e cache ] || redis-cli -h db incr runs >cache\n{ORDER}");
    explore(
        &system,
        "--faults lost-replies --settle 200ms",
        &cached,
        (2, &["its call did not occur again"]),
    );
}

#[test]
fn a_cached_variant_of_a_call_rules_out_a_pass() {
    let Some(system) = checkout() else { return };
    let calls = "redis-cli -h db incr runs; [ -e cache ] || redis-cli -h db incr logins >cache";
    let flags = "--faults lost-replies --settle 200ms";
    explore(&system, flags, &format!("{calls}\n{ORDER}"), (2, &["its call did not occur again"]));
}

#[test]
fn a_test_that_hangs_on_its_own_data_is_no_finding() {
    let Some(system) = checkout() else { return };
    let lock = "taken=$(redis-cli -h db incrby lock 1); [ $taken = 1 ] || exec sleep 1000";
    let script = format!("{lock}\nredis-cli -h db incrby lock -1");
    explore(&system, "--faults lost-replies", &script, (2, &["kept failing on stored data"]));
}

#[test]
fn what_cannot_be_explored_or_checked_is_reported() {
    let Some(system) = checkout() else { return };
    explore(
        &system,
        "",
        "echo mistyped; exit 3",
        (2, &["without any fault", "code 3", "mistyped"]),
    );
    explore(&system, "", "true", (2, &["never contacted"]));
    explore(&system, "--time 5s", ORDER, (2, &["it was stopped"]));
    let file = std::fs::read_to_string(system.0.path().join("tribunal.toml")).unwrap();
    system.write("tribunal.toml", &file.split('#').next().unwrap().replace("{vary:bug}", "none"));
    let once = "[ $(redis-cli -h db incr runs) = 1 ]";
    explore(&system, "--faults lost-replies", once, (0, &["no invariant", "cannot pass twice"]));
}

#[test]
fn pytest_explores_a_marked_test_and_leaves_nothing_when_it_is_killed() {
    let has_pytest =
        || require_command(Prerequisite::Python, &["/usr/bin/python3", "-c", "import pytest"]);
    let Some(system) = checkout().filter(|_| has_pytest()) else { return };
    let test = include_str!("../../../examples/checkout/tests/test_checkout.py");
    let marker = "import pytest\ndef test_other(): pass\n@pytest.mark.tribunal_explore\ndef ";
    system.write("test_checkout.py", &test.replace("def ", marker));
    system.write("conftest.py", include_str!("../../python/pytest_tribunal.py"));
    let programs = std::path::Path::new(env!("CARGO_BIN_EXE_tribunal")).parent().unwrap();
    let mut pytest = Command::new("/usr/bin/python3");
    pytest.args(["-m", "pytest", "--tribunal-args=--set vary.bug=new-key"]).current_dir(&system.0);
    pytest.env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").unwrap()));
    let text = said(&pytest.arg("--tribunal-explore-args=--faults lost-replies").output().unwrap());
    for part in ["1 failed, 1 passed", "drop the 1st reply from provider", "report.html"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    pytest.arg("--tribunal-explore-args=--settle 20m").stdout(Stdio::null());
    let mut running = pytest.spawn().unwrap();
    wait_until("a cluster runs", || processes_in(system.0.path()) > 6);
    running.kill().and_then(|()| running.wait()).unwrap();
    wait_until("every process has ended", || processes_in(system.0.path()) == 0);
}

#[test]
fn a_secret_in_a_call_or_an_argument_runs_again_and_is_not_stored() {
    let Some(system) = checkout() else { return };
    let file = std::fs::read_to_string(system.0.path().join("tribunal.toml")).unwrap();
    system.write("tribunal.toml", &(file + "[system.environment]\nTOKEN = '{env:TOKEN}'\n"));
    let order = ORDER.replace("/orders/", "/orders/$1/");
    system.write("test.sh", &format!("[ $1 = $TOKEN ]\n{order}"));
    let flags = "--set vary.bug=new-key --faults lost-replies -- bash -e test.sh sesame";
    let run = |line: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        said(
            &command
                .args(words(line))
                .env("TOKEN", "sesame")
                .current_dir(&system.0)
                .output()
                .unwrap(),
        )
    };
    let text = run(&format!("exec --explore {QUICKLY} {flags}"));
    assert!(text.contains("/orders/{env:TOKEN}/") && !text.contains("did not occur"), "{text}");
    let text = run(text.split_once("verify  tribunal ").unwrap().1.lines().next().unwrap());
    assert!(text.contains("still occurs"), "{text}");
    let leaks =
        Command::new("grep").args(["-rl", "sesame", "store"]).current_dir(&system.0).output();
    assert_eq!(said(&leaks.unwrap()), "");
}

#[test]
fn an_announced_body_is_checked_before_its_teardown() {
    let Some(system) = checkout() else { return };
    let body = format!(
        "tribunal do --body begins\n({ORDER}) && end=passed || end=failed\ntribunal do --body $end"
    );
    let script = format!("redis-cli -h db incr fixture\n{body}\nredis-cli -h db flushall");
    let flags = "--set vary.bug=dual-write --faults reset-connections --calls RPUSH";
    let text = explore(&system, flags, &script, (1, &["verify failed", "exploring 1 step"]));
    assert!(!text.contains("incr from") && !text.contains("flushall from"), "{text}");
    let twice = format!("{body}\nredis-cli -h db incr runs\n{body}");
    explore(&system, "--faults lost-replies --calls INCR", &twice, (0, &["1 of 1 step"]));
}

#[test]
fn a_role_can_wait_for_the_setup() {
    let Some(system) = checkout() else { return };
    let late =
        "[roles.late]\nstart = 'sh -ec \"test -e migrated; exec sleep 1000\"'\nclients = false";
    for (keys, on, code) in [
        ("", "api", 0),
        ("supervised = false\nafter = 'setup'", "api", 0),
        ("after = 'setup'", "late", 64),
    ] {
        let file = format!(
            "system.name = 'late'\n[roles.api]\nstart = 'redis-server --dir {{data}}'\nport = 6379\n{late}\n{keys}\n\
             [cluster.setup]\nrun = 'sh -c \"sleep 1; touch migrated\"'\non = '{on}'"
        );
        system.write("tribunal.toml", &file);
        system.write("test.sh", "redis-cli -h api ping; sleep 1");
        let (actual, text) = tribunal(system.0.path(), &words("exec -- sh test.sh"));
        assert_eq!(actual, code, "{keys}: {text}");
        assert_eq!(std::fs::remove_file(system.0.path().join("migrated")).is_ok(), code == 0);
    }
}

#[test]
fn a_retry_with_a_new_id_does_not_pass_and_a_broken_teardown_is_no_duplicate() {
    let Some(system) = checkout() else { return };
    let file = "system.name = 'store'\neffects.run = 'redis-cli lrange ids 0 -1'\n[roles.db]
        start = 'redis-server --protected-mode no --dir {data}'\nport = 6379";
    system.write("tribunal.toml", file);
    let (flags, push) = ("--faults lost-replies --settle 200ms", "redis-cli -h db rpush ids");
    let retry = format!("{push} $(date +%N) || {push} $(date +%N)");
    explore(&system, flags, &retry, (2, &["a retry with a new id"]));
    let body = format!("tribunal do --body begins; {push} 7 && end=passed || end=failed");
    let teardown = "tribunal do --body $end; [ $end = passed ]; redis-cli -h db del ids";
    explore(&system, flags, &format!("{body}\n{teardown}"), (0, &["1 of 1 step"]));
}
