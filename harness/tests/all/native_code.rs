//! Slow functions, call events and coverage, in a Go server and in Redis.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::{Descriptions, require_redis};
use crate::services::{shop, stored};
use crate::support::{tribunal, words};
use std::process::Command;
use test_support::prerequisite::{Prerequisite, require_command};

const SOURCE: &str = include_str!("../own/native/store.go");

/// Stripped, and built by the `go` on the `PATH`.
fn go_server() -> Option<Descriptions> {
    require_command(Prerequisite::Go, &["go", "version"]).then(|| {
        let system = Descriptions::of("../harness/tests/own/native");
        let mut build = Command::new("go");
        build.args(["build", "-ldflags=-s -w", "-o=server", "store.go"]).current_dir(&system.0);
        assert!(build.status().unwrap().success());
        system
    })
}

fn expect(system: &Descriptions, flags: &str, steps: &str, (code, message): (i32, &str)) {
    let flags = format!("run --time 5m {flags}");
    let steps = format!("--scenario=wait 1s; {steps}; heal; wait 2s; end");
    let (actual, text) = tribunal(system.0.path(), &[words(&flags), vec![&steps]].concat());
    assert!(actual == code && text.contains(message), "{flags} {steps}: {actual}\n{text}");
}

#[test]
fn a_parked_goroutine_causes_a_backlog_and_survives_other_faults() {
    let Some(system) = go_server() else { return };
    let slow = r#"slow "main.apply" by 300ms; wait 3s"#;
    // A held thread would stall the reads too, which would hide the bug.
    expect(&system, "--set vary.mode=racy", slow, (1, "linearizable"));
    let others =
        r#"slow "main.serve" by 1ms; pause n1 for 0.2s; wait 2s; kill n1 for 50ms; wait 2s"#;
    expect(&system, "--coverage", &format!("{slow}; {others}"), (0, "4 observed"));
}

#[test]
fn a_hunt_finds_a_function_to_slow_and_stores_its_name() {
    let Some(system) = go_server() else { return };
    let hunt = "hunt --faults slow-code --coverage --stop-on violation --threads 1 --rate 20 \
        --clients 10 --set vary.mode=racy";
    let (code, text) = tribunal(system.0.path(), &words(hunt));
    assert!(
        code == 1 && text.contains("slow \"main.") && text.contains("blocks reached"),
        "{text}"
    );
}

#[test]
fn a_node_is_killed_before_the_call() {
    let Some(system) = go_server() else { return };
    let script = r#"tribunal do 'meanwhile before 2nd call "main.publish": kill'
        for key in a b; do
            exec 3<>"/dev/tcp/${TRIBUNAL_ADDRESSES/://}"
            printf 'PUT /%s HTTP/1.0\n\n' $key >&3; cat <&3 || true
        done"#;
    let (code, text) =
        tribunal(system.0.path(), &["exec", "--keep-data", "--", "bash", "-ec", script]);
    assert_eq!(code, 0, "{text}");
    let data = system.0.path().join("store/latest/nodes/n1/data");
    assert_eq!(["a", "b.new", "b"].map(|it| data.join(it).exists()), [true, true, false]);
}

#[test]
fn coverage_has_the_lines_that_ran() {
    let Some(system) = go_server() else { return };
    for (steps, after_kill) in [("wait 0s", 0), ("kill n1", 1)] {
        expect(&system, "--coverage", steps, (0, "blocks reached"));
        let lcov = stored(&system, "coverage/lcov.info");
        assert_eq!(lcov.matches("SF:").count(), 1, "{lcov}");
        let lcov = lcov.split("SF:").find(|it| it.contains("/store.go\n")).unwrap();
        for (comment, count) in [("// always", 1), ("// never", 0), ("// after a kill", after_kill)]
        {
            let line = 1 + SOURCE.lines().position(|it| it.ends_with(comment)).unwrap();
            assert!(lcov.contains(&format!("DA:{line},{count}\n")), "{comment}: {lcov}");
        }
    }
}

#[test]
fn a_thread_of_a_c_program_is_held_and_a_dead_tracer_is_not_blamed_on_it() {
    if !require_redis() {
        return;
    }
    let system = Descriptions::of("redis");
    let slow = r#"tribunal do 'slow "echoCommand" by 1m'
        r="redis-cli -u redis://$TRIBUNAL_ADDRESSES"; $r bgsave
        if timeout 1 $r echo x; then exit 1; fi"#;
    let kill_tracer =
        "kill -9 $(sed -n 's/^TracerPid:\\t\\([1-9]\\)/\\1/p' /proc/$pid/status); sleep 1";
    let pid =
        "pid=$(redis-cli -u redis://$TRIBUNAL_ADDRESSES info | grep ^process_id | tr -cd 0-9)";
    for (sequel, code, message) in [
        ("tribunal do heal; timeout 30 $r echo x", 0, "1 observed"),
        (kill_tracer, 2, "the tracer may have caused"),
    ] {
        let script = format!("{pid}\n{slow}\n{sequel}");
        let (actual, text) =
            tribunal(system.0.path(), &["exec", "always.toml", "--", "sh", "-ec", &script]);
        assert!(actual == code && text.contains(message), "{sequel}: {actual}\n{text}");
    }
}

#[test]
fn attaching_and_detaching_interrupt_no_system_call() {
    let Some(shop) = shop() else { return };
    shop.write("waits.c", include_str!("../own/crashes/waits.c"));
    assert!(Command::new("cc").arg("waits.c").current_dir(&shop.0).status().unwrap().success());
    let role = "[roles.timer]\nstart = './a.out'\nclients = false\nsupervised = false\n[vary]";
    shop.edit("tribunal.toml", "[vary]", role);
    let steps = r#"drop a reply from api to clients; slow "tick" by 1ms on timer; wait 3s"#;
    expect(&shop, "--check duplicates-within=1s", steps, (0, "0 crashes"));
}

#[test]
fn what_cannot_be_traced_is_refused_with_the_reason() {
    let (Some(system), Some(shop)) = (go_server(), shop()) else { return };
    expect(&shop, "", "slow-code on api", (2, "interpreter"));
    expect(&system, "", r#"slow "main.aply" by 1ms"#, (10, r#"["main.apply""#));
    expect(&system, "", r#"before call "runtime.mallocgc": kill"#, (10, "Go's runtime"));
    expect(&system, "--on sim", r#"before call "main.apply": kill"#, (64, "--on local"));
    // The kernel needs no section headers.
    let path = system.0.path().join("damaged");
    std::fs::copy(system.0.path().join("server"), &path).unwrap();
    let file = std::fs::File::options().write(true).open(path).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&file, &[0x7f; 4], 0x28).unwrap();
    drop(file);
    system.edit("tribunal.toml", "./server", "./damaged");
    expect(&system, "", r#"slow "main.apply" by 1ms"#, (10, "is damaged"));
}
