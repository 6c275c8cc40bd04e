//! Retries, effects and invariants, on the service of `examples/service`.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::{Descriptions, require_redis};
use crate::support::browser::Browser;
use crate::support::machine::{require_compose, require_fuse, require_python};
use crate::support::{tribunal, words};
use std::fs;

const LISTING: &str = "redis-cli -h db lrange charges 0 -1";
const LOST_REPLY: &str = "wait 1s; drop a reply from db to api; wait 4s";

pub(crate) fn shop() -> Option<Descriptions> {
    (require_python() && require_redis()).then(|| Descriptions::of("../examples/service"))
}

pub(crate) fn stored(system: &Descriptions, file: &str) -> String {
    fs::read_to_string(system.0.path().join("store/latest").join(file)).unwrap()
}

/// Runs these steps, and asserts the exit code and a part of the output.
fn expect(system: &Descriptions, flags: &str, steps: &str, (code, message): (i32, &str)) {
    let flags =
        format!("run --time 5m --settle 0s --op-timeout 5s --check converge-within=4s {flags}");
    let steps = format!("--scenario={steps}; heal; wait 2s; end");
    let (actual, text) = tribunal(system.0.path(), &[words(&flags), vec![&steps]].concat());
    assert!(actual == code && text.contains(message), "{flags} {steps}: {actual}\n{text}");
}

fn add_tables(system: &Descriptions, tables: &str) {
    system.edit("tribunal.toml", "[vary]", &format!("{tables}\n[vary]"));
}

#[test]
fn the_report_of_a_double_charge_shows_its_attempts_fault_and_log_lines() {
    let Some(shop) = shop() else { return };
    expect(&shop, "", LOST_REPLY, (0, "1 observed"));
    expect(
        &shop,
        "--set vary.mode=ignores-key --set repeats=0",
        LOST_REPLY,
        (1, "took effect 2 times"),
    );
    assert!(stored(&shop, "history.jsonl").matches(r#""f":"attempt""#).count() >= 2);
    assert_eq!(tribunal(shop.0.path(), &["check", "latest"]).0, 1);
    let Some(mut browser) = Browser::start() else { return };
    browser.open(&format!("file://{}/store/latest/report.html", shop.0.path().display()));
    browser.wait_until("document.readyState == 'complete' && $('#trail1')?.offsetHeight > 0");
    let trail = browser.evaluate("$('#trail1').innerText").to_string();
    for part in ["attempt 1", "attempt 2", "fault 1", " failed: ", " is paid", "api-1", "api-2"] {
        assert!(trail.contains(part), "{part}: {trail}");
    }
    let calls = browser.evaluate("$('#calls').textContent").to_string();
    for part in ["clients → apiPOST /orders", "api → db", "1 × lost-replies"] {
        assert!(calls.contains(part), "{part}: {calls}");
    }
}

#[test]
fn each_fault_of_connections_finds_its_bug_in_simulation() {
    // A reset has to come between two commands, and end before the last retry.
    let resets = "delay db to api 150ms".to_owned()
        + &"; wait 1300ms; reset-connections on db for 200ms".repeat(3);
    for (fault, retries, bug, message) in [
        ("lost-replies on db; wait 4s", 3, "claim-then-charge", "effect is missing"),
        // Each further retry could add a charge.
        ("late-replies on db; wait 4s", 1, "check-then-charge", "took effect 2 times"),
        (&resets, 3, "claim-then-charge", "effect is missing"),
    ] {
        let Some(shop) = shop() else { return };
        shop.edit("tribunal.toml", "retry   = 3", &format!("retry = {retries}"));
        let steps = format!("--scenario=wait 1s; {fault}; wait 200ms; heal; wait 2s; end");
        for (mode, expected, message) in [(bug, 1, message), ("atomic", 0, "VALID")] {
            let run = format!(
                "run --on sim --clients 20 --check converge-within=2s --set repeats=0 \
                --set vary.mode={mode}"
            );
            let (code, text) = tribunal(shop.0.path(), &[words(&run), vec![&steps]].concat());
            assert!(code == expected && text.contains(message), "{fault} {mode}: {text}");
        }
    }
}

#[test]
fn a_hunt_loses_replies_without_being_asked() {
    let Some(shop) = shop() else { return };
    let hunt = "hunt --time 10m --threads 1 --stop-on violation --faults default,-kill,-power -- \
        --set vary.mode=ignores-key --set repeats=0";
    let (code, text) = tribunal(shop.0.path(), &words(hunt));
    assert!(code == 1 && text.contains("took effect"), "{text}");
}

#[test]
fn faults_that_cause_no_retry_do_not_pass() {
    let Some(shop) = shop() else { return };
    expect(
        &shop,
        "--set vary.mode=ignores-key --set repeats=0",
        "delay db 20ms; wait 2s",
        (2, "retried"),
    );
}

#[test]
fn a_listing_that_cannot_run_is_neither_a_pass_nor_a_loss() {
    for listing in ["absent-program", "redis-cli -h db -p 1 ping", "redis-cli -h db get charges"] {
        let Some(shop) = shop() else { return };
        shop.edit("tribunal.toml", LISTING, listing);
        expect(&shop, "", "wait 0s", (2, "list"));
    }
}

#[test]
fn a_shrinking_backlog_is_awaited() {
    let Some(shop) = shop() else { return };
    let slow = format!("echo ... >>\"$1/calls\"; {LISTING} | head -n $(wc -c <\"$1/calls\")");
    shop.write("slow.sh", &slow);
    shop.edit("tribunal.toml", LISTING, "sh slow.sh {data}");
    expect(&shop, "", "wait 1s", (0, "0 missing"));
}

#[test]
fn an_invariant_fails_a_run_with_its_output_unless_it_cannot_run() {
    let Some(shop) = shop() else { return };
    shop.write("unique.sh", &format!("! {LISTING} | sort | uniq -d | sed 's/^/twice: /' | grep ."));
    shop.edit("tribunal.toml", "[client.submit]", "[workload.operations.pay]\nvalue = 'unique'");
    shop.edit("tribunal.toml", "[effects]\nrun    =", "[cluster]\nverify =");
    shop.edit("tribunal.toml", LISTING, "sh unique.sh");
    shop.edit("tribunal.toml", "expect = \"exactly-once\"", "");
    add_tables(
        &shop,
        "[cluster.assert]\nbroken = 'absent-program'\n\
        empty = { run = 'redis-cli -h db exists charges', contains = '0' }\n[test]\nrate = 25",
    );
    expect(&shop, "", &format!("{LOST_REPLY}; assert"), (0, "verify"));
    expect(&shop, "--set vary.mode=ignores-key", LOST_REPLY, (1, "twice: "));
    expect(&shop, "", "wait 3s; assert empty", (1, "exists charges"));
    expect(&shop, "", "assert broken", (2, "absent-program"));
}

#[test]
fn an_invariant_cannot_hold_by_accident() {
    for (verify, result) in [
        ("{ run = 'echo invalid', contains = 'valid' }", (1, "whole word")),
        ("'redis-cli -h db -p 1 ping'", (2, "could not run")),
        ("{ run = 'echo not_{name}', contains = '{name}' }", (1, "whole word")),
        ("'sh -c \"exit 7\"'", (2, "could not run")),
        ("'python3 -m absent_module'", (2, "in the same way before the run")),
        (r#"{ run = ['printf', 'true\nfalse'], equals = 'true' }"#, (1, "its output is not")),
        ("'echo no | grep yes'", (64, "sh -c")),
    ] {
        let Some(shop) = shop() else { return };
        add_tables(&shop, &format!("[cluster]\nverify = {verify}"));
        expect(&shop, "", "wait 0s", result);
    }
}

#[test]
fn a_power_failure_spares_the_setup_but_not_unsynced_effects() {
    let Some(shop) = shop().filter(|_| require_fuse()) else { return };
    add_tables(
        &shop,
        "[cluster]\nsetup = 'redis-cli -h db set schema created'\n\
        verify = { run = 'redis-cli -h db get schema', contains = 'created' }",
    );
    shop.edit("tribunal.toml", "appendfsync always", "appendfsync no");
    let steps = "wait 3s; power-off db; wait 1s";
    expect(&shop, "", steps, (1, "effect is missing"));
    shop.edit("tribunal.toml", "exactly-once", "at-most-once");
    expect(&shop, "", steps, (0, "verify"));
    expect(&shop, "--check first-start=true", steps, (1, "verify failed"));
}

#[test]
fn an_outbox_publishes_at_least_once_and_a_dual_write_does_not() {
    if !(require_python() && require_redis()) {
        return;
    }
    let services = Descriptions::of("services");
    let steps = "wait 1s; kill broker; wait 2s; heal; drop a reply from api to clients; wait 3s";
    expect(&services, "outbox.toml", steps, (0, "0 missing"));
    expect(&services, "outbox.toml --set vary.mode=dual-write", steps, (1, "effect is missing"));
}

#[test]
fn init_writes_a_service_that_can_be_loaded() {
    if !require_compose() {
        return;
    }
    let compose = "\u{feff}services:\r\n  web: { build: ., ports: ['80:8000'] }\r\n  db: { image: 'postgres:15' }\r\n";
    for (init, part) in [("init --service", "retry"), ("init --compose compose.yml", "[roles.web]")]
    {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("compose.yml"), compose).unwrap();
        let (code, text) = tribunal(directory.path(), &words(init));
        assert_eq!(code, 0, "{text}");
        let written = fs::read_to_string(directory.path().join("tribunal.toml")).unwrap();
        let file: targets_system_file::SystemFile = toml::from_str(&written).unwrap();
        assert!(file.effects.is_some() && written.contains(part), "{written}");
        assert_ne!(tribunal(directory.path(), &words(init)).0, 0, "it overwrites nothing");
    }
}

#[test]
fn a_duplicate_is_found_long_after_the_listing_was_complete() {
    let Some(shop) = shop() else { return };
    let late =
        format!("echo >>\"$1/calls\"; {LISTING}\n[ $(wc -l <\"$1/calls\") -lt 9 ] || {LISTING}");
    shop.write("late.sh", &late);
    shop.edit("tribunal.toml", LISTING, "sh late.sh {data}");
    expect(&shop, "--check converge-within=2m", "wait 0s", (1, "took effect 2 times"));
    expect(&shop, "--check duplicates-within=1s", "wait 0s", (0, "0 duplicated"));
}

#[test]
fn a_listing_is_compared_with_what_it_printed_before_the_workload() {
    let later = "[ ! -e \"$1/listed\" ] ||";
    for (script, setting, result) in [
        (format!("echo 7; {LISTING}"), "", (0, "1 other")),
        (format!("{LISTING}; {later} echo 7"), "", (1, "no client submitted it")),
        (format!("{LISTING}; {later} echo 7"), "other-values = true", (0, "1 other")),
        (format!("echo warning $$ >&2; {LISTING} | sed 1d"), "", (1, "effect is missing")),
        (format!("{LISTING} | sed 1d; {later} echo cut short"), "", (2, "may be incomplete")),
    ] {
        let Some(shop) = shop() else { return };
        shop.write("list.sh", &format!("{script}\ntouch \"$1/listed\""));
        shop.edit("tribunal.toml", LISTING, "sh list.sh {data}");
        shop.edit("tribunal.toml", "[effects]", &format!("[effects]\n{setting}"));
        expect(&shop, "--check converge-within=1s", "wait 0s", result);
    }
}

#[test]
fn a_value_that_the_broker_holds_is_not_lost() {
    for (pending, result) in [(0, (2, "broker still holds 1")), (1, (1, "effect is missing"))] {
        let Some(shop) = shop() else { return };
        shop.edit("tribunal.toml", "charges 0 -1", "charges 1 -1");
        let table = format!("[effects]\npending = 'redis-cli -h db lindex charges {pending}'");
        shop.edit("tribunal.toml", "[effects]", &table);
        expect(&shop, "--check converge-within=50ms", "wait 0s", result);
    }
}

#[test]
fn equal_requests_at_once_find_a_race_without_any_fault() {
    let Some(shop) = shop() else { return };
    let pause = "        __import__('time').sleep(0.2)\n        redis(\"EVAL\", CHARGE, ";
    shop.edit("shop.py", "        redis(\"EVAL\", CHARGE, ", pause);
    let flags = "--set vary.mode=check-then-charge --set repeats=50";
    expect(&shop, flags, "wait 1s", (1, "took effect 2 times"));
    expect(&shop, "--set repeats=50", "wait 1s", (0, "0 duplicated"));
}

#[test]
fn a_client_program_that_sees_a_wrong_answer_or_dies_does_not_pass() {
    let after_fault = "pause n1; wait 100ms; heal; wait 1s";
    for (reaction, steps, result) in [
        ("kind = 'wrong'", "wait 0s", (1, "wrong answer: reads as unpaid")),
        ("sys.exit(1)", "wait 0s", (2, "client program exited")),
        ("assert False, 'unpaid'", after_fault, (2, "AssertionError: unpaid")),
    ] {
        let Some(shop) = shop() else { return };
        let client = format!(
            "import json, sys\nfor op in map(json.loads, sys.stdin):\n kind = 'ok'\n \
            if op['value'] % 5 == 0: {reaction}\n \
            print(json.dumps(dict(id=op['id'], type=kind, error='reads as unpaid')), flush=True)"
        );
        shop.write("client.py", &client);
        shop.write(
            "tribunal.toml",
            "[system]\nname = 'shop'\nnodes = 1\nstart = 'python3 shop.py atomic'\nready = 8080\n\
            [client]\nprogram = 'python3 client.py'\n[effects]\nrun = 'seq 200'\n",
        );
        expect(&shop, "--set first-value=1 --check duplicates-within=1s", steps, result);
    }
}

#[test]
fn a_worker_starts_after_its_database_and_may_exit_but_not_keep_crashing() {
    let steps = "wait 1s; kill db; wait 1s; heal; drop a reply from api to clients; wait 2s";
    for (setting, result) in [
        ("after = 'db'", (0, "exits of supervised nodes")),
        ("after = 'db'\nsupervised = false", (1, "worker died")),
        ("after = 'db'\nenvironment.AGAIN = 'false'", (1, "worker died")),
        ("", (10, "worker did not start")),
        ("after = 'worker'", (64, "cycle")),
    ] {
        let Some(shop) = shop() else { return };
        shop.edit("tribunal.toml", "\"redis-server", "\"sh late.sh redis-server");
        shop.write("late.sh", "sleep 1; exec \"$@\"");
        let work =
            "[ ! -e started ] || $AGAIN || exit\ntouch started; redis-cli -h db blpop jobs 0";
        shop.write("work.sh", work);
        let worker = "start = 'sh work.sh'\nclients = false";
        add_tables(&shop, &format!("[roles.worker]\n{worker}\n{setting}"));
        expect(&shop, "--check duplicates-within=1s", steps, result);
    }
}

#[test]
fn a_restart_of_the_workers_frees_a_skipped_job_but_does_not_excuse_a_stalled_worker() {
    // The worker requeues its unfinished jobs only when it starts.
    let work = "r() { redis-cli -h db \"$@\"; }
        while [ -n \"$(r rpoplpush taken charges)\" ]; do :; done
        while :; do
            job=$(r brpoplpush charges taken 1) || $ON_ERROR
            [ -z \"$job\" ] || r eval \"redis.call('lrem', 'taken', 1, $job + 0)
                redis.call('rpush', 'done', $job + 0)\" 0
        done";
    for (on_error, result) in [
        ("continue", (0, "stayed in the broker until the workers were restarted")),
        ("exec sleep 1000", (2, "the broker still holds")),
    ] {
        let Some(shop) = shop() else { return };
        shop.write("work.sh", &work.replace("$ON_ERROR", on_error));
        shop.write(
            "held.sh",
            "for list in charges taken; do redis-cli -h db lrange $list 0 -1; done",
        );
        shop.edit("tribunal.toml", "lrange charges", "lrange done");
        shop.edit("tribunal.toml", "[effects]", "[effects]\npending = 'sh held.sh'");
        add_tables(&shop, "[roles.worker]\nstart = 'sh work.sh'\nclients = false\nafter = 'db'");
        let steps = "wait 1s; drop a reply from db to worker matching \"brpoplpush\"; \
            drop a reply from db to api; wait 3s";
        expect(&shop, "--rate 5 --check converge-within=1s", steps, result);
    }
}

#[test]
fn the_workload_resumes_for_a_broker_that_redelivers_only_under_load() {
    let Some(shop) = shop() else { return };
    // The first value is listed once the list has grown since the first final listing.
    let listing = r#"length=$(redis-cli -h db llen charges)
        [ "$length" != 0 ] || exit 0
        [ -e length ] || echo "$length" >length
        redis-cli -h db lrange charges $((length == $(cat length))) -1"#;
    shop.write("list.sh", listing);
    shop.edit("tribunal.toml", LISTING, "sh list.sh");
    let table = "[effects]\npending = 'redis-cli -h db lindex charges 0'";
    shop.edit("tribunal.toml", "[effects]", table);
    expect(&shop, "--check converge-within=1s", LOST_REPLY, (0, "0 missing"));
}

#[test]
fn a_long_delay_is_in_the_history_from_its_start() {
    let Some(shop) = shop() else { return };
    let steps = format!("wait 1s; delay db to api 40s; wait 3s; heal; {LOST_REPLY}");
    expect(&shop, "--check duplicates-within=1s", &steps, (0, "2 observed"));
}

#[test]
fn a_mock_loses_replies_but_is_never_killed() {
    let Some(shop) = shop() else { return };
    shop.edit("tribunal.toml", "clients = false", "mock = true");
    let flags = "--set vary.mode=claim-then-charge";
    expect(&shop, flags, "lost-replies; wait 6s", (1, "effect is missing"));
    expect(&shop, "", "kill db", (64, "a mock is never stopped"));
}

#[test]
fn with_an_opening_a_mock_fails_before_and_after_delivery_in_turn() {
    if !(require_python() && require_redis()) {
        return;
    }
    let system = Descriptions::of("../examples/checkout");
    let client = "[client]\nhttp = 'http://{ip}:8080'\n\
                  submit = { send = 'POST /orders/{value}', ok = [201] }\n[vary]";
    system.edit("tribunal.toml", "[vary]", client);
    let run = "run --opening --faults error-responses@provider --time 10s --fault-interval 1s \
               --fault-length 1s --rate 20 --op-timeout 5s --check duplicates-within=0s";
    let (code, text) = tribunal(system.0.path(), &words(run));
    assert_eq!(code, 0, "{text}");
    let history = stored(&system, "history.jsonl");
    let hits = history.lines().filter(|it| it.contains(r#""healed""#) && it.contains("status 503"));
    let are_early = Vec::from_iter(hits.map(|line| line.contains("before the request arrived")));
    let alternate = are_early.windows(2).all(|pair| pair[0] != pair[1]);
    assert!(are_early.len() >= 2 && are_early[0] && alternate, "{are_early:?}");
}

#[test]
fn a_default_run_loses_replies_and_leaves_the_service_up_most_of_the_time() {
    let Some(shop) = shop() else { return };
    let (code, text) = tribunal(shop.0.path(), &words("run --dry-run --time 100s"));
    assert!(code == 0 && text.contains("lost-replies") && text.contains("late-replies"), "{text}");
    let length = |word: &str| {
        let (start, stop) = word.split_once("..")?;
        Some(stop.parse::<f64>().ok()? - start.parse::<f64>().ok()?)
    };
    let down_s: f64 = text.lines().filter_map(|it| length(it.split_whitespace().nth(1)?)).sum();
    assert!((5.0..30.0).contains(&down_s), "{down_s}: {text}");
    let (_, text) = tribunal(shop.0.path(), &words("run --dry-run"));
    let windows = Vec::from_iter(text.lines().filter(|it| it.contains(".."))).concat();
    assert!(windows.contains("kill-") && windows.contains("partition-"), "{text}");
}

#[test]
fn init_guesses_the_tested_services_of_a_compose_project_and_flags_override_it() {
    if !require_compose() {
        return;
    }
    let shop = "x-port: &port { ports: ['${SHOP_PORT:-3000}'] }
services:
  admin: { image: dpage/pgadmin4, ports: ['80'], networks: [back] }
  edge: { image: nginx, ports: ['80'], networks: [front] }
  shop.api: { <<: [*port], build: ., depends_on: [db], networks: [front, back] }
  db: { image: 'postgres:16', environment: [POSTGRES_USER=shop], networks: [back] }
  jobs: { build: ., restart: always, networks: [back] }
networks: { front: {}, back: {} }";
    let member = |n| format!("  kv{n}: {{ image: bitnami/etcd }}\n");
    let cluster = "services:\n".to_owned() + &String::from_iter((1..=3).map(member));
    let other = |n| format!("  other{n}: {{ image: other }}\n");
    let large = "services:\n  api: { build: ., ports: ['81'] }\n".to_owned()
        + &String::from_iter((1..=40).map(other));
    for (compose, flags, present, absent) in [
        (shop, "", &[":3000\"", "-U shop -d shop", "supervised = true"][..], "admin"),
        (shop, "--entry edge --roles shop.api", &["{ip}:80\"", "[roles.\"shop.api\"]"], "jobs"),
        (&cluster, "", &["etcd = ", "[roles.kv3]"], "clients"),
        (&large, "", &["{ip}:81\""], "other9"),
    ] {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("compose.yml"), compose).unwrap();
        let init = format!("init --compose compose.yml {flags}");
        let (code, text) = tribunal(directory.path(), &words(init.trim()));
        assert!(code == 0 && text.contains("--entry SERVICE"), "{text}");
        let written = fs::read_to_string(directory.path().join("tribunal.toml")).unwrap();
        assert!(
            present.iter().all(|it| written.contains(it)) && !written.contains(absent),
            "{written}"
        );
        let (code, text) = tribunal(directory.path(), &words("run --dry-run"));
        assert_eq!(code, 0, "{text}");
    }
}

#[test]
fn an_error_response_comes_before_or_after_the_delivery_of_its_request() {
    let respond = r#"wait 1s; respond 502 from api to clients matching "POST /orders""#;
    for on in ["local", "sim"] {
        for (sequel, result) in
            [("2 times", (0, "0 duplicated")), ("after delivery once", (1, "took effect 2 times"))]
        {
            let Some(shop) = shop() else { return };
            let flags = format!(
                "--on {on} --set vary.mode=ignores-key --set repeats=0 --check duplicates-within=1s"
            );
            expect(&shop, &flags, &format!("{respond} {sequel}; wait 2s"), result);
            assert!(stored(&shop, "history.jsonl").contains("answered 502"));
        }
    }
    let Some(shop) = shop() else { return };
    expect(&shop, "", "respond 503 from db to api; wait 1s", (2, "encrypted"));
}
