//! `tribunal exec`, `tribunal up` and `tribunal do` on local nodes.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::Descriptions;
use crate::services::{shop, stored};
use crate::support::{tribunal, words};
use crate::your_system::said;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, geteuid};
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use test_support::prerequisite::{Prerequisite, require, require_command};

const NOBODY: u32 = 65534;

/// Runs a shell script under `exec`, and asserts the exit code and a part of the output.
fn expect(system: &Descriptions, flags: &str, script: &str, (code, message): (i32, &str)) {
    let arguments = [vec!["exec"], words(flags), vec!["--", "sh", "-ex", "test.sh"]].concat();
    system.write("test.sh", script);
    let (actual, text) = tribunal(system.0.path(), &arguments);
    assert!(actual == code && text.contains(message), "{script}: {actual}\n{text}");
}

fn shell(directory: &Path, script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-ec", script]).current_dir(directory).stdin(Stdio::null());
    command
}

/// The example passes and its twin fails, without privileges. `as_root` prepares the directory.
/// `test_command` gets the flags of the cluster in `$UP_ARGS`.
fn check_example(as_root: &str, test_command: &str, test: &str, messages: [&str; 2]) {
    let Some(shop) = shop() else { return };
    let directory = shop.0.path();
    let as_root = format!("chown -R {NOBODY} .; {as_root}");
    let prepare = r#"cp -r "$0/../examples/service/tests" .; cp "$1" "$0"/python/*.py .;"#
        .to_owned()
        + if geteuid().is_root() { &as_root } else { "" };
    let sources = [env!("CARGO_MANIFEST_DIR"), env!("CARGO_BIN_EXE_tribunal")];
    assert!(shell(directory, &prepare).args(sources).status().unwrap().success());
    let run = |line: &str| {
        let mut command = shell(directory, line);
        if geteuid().is_root() {
            let path = format!("{}/bin:{}", directory.display(), std::env::var("PATH").unwrap());
            command.uid(NOBODY).gid(NOBODY).env_clear().env("PATH", path).env("HOME", directory);
        }
        command.env_remove("CARGO_TARGET_DIR").output().unwrap()
    };
    let probe = run("unshare --map-root-user --net true");
    if !require(Prerequisite::Unprivileged, (!probe.status.success()).then(|| said(&probe))) {
        return;
    }
    for (mode, passes, message) in
        [("atomic", true, messages[0]), ("ignores-key", false, messages[1])]
    {
        let output = run(&format!(
            "export PATH=$PWD:$PATH UP_ARGS='--set vary.mode={mode}'; {test_command}"
        ));
        let text = said(&output);
        assert!(output.status.success() == passes && text.contains(message), "{text}");
        assert!(stored(&shop, "report.html").contains(test));
    }
}

#[test]
fn the_pytest_example_passes_and_its_twin_fails() {
    if require_command(Prerequisite::Python, &["/usr/bin/python3", "-c", "import pytest"]) {
        let pytest = "/usr/bin/python3 -m pytest -p pytest_tribunal";
        let test = "tests/test_shop.py::test_a_retry_charges_once";
        let messages = ["2 passed", "steps: drop a reply from db to api"];
        check_example("", &format!("{pytest} --tribunal-args=\"$UP_ARGS\""), test, messages);
        let under_exec = format!("tribunal exec --verbose $UP_ARGS -- {pytest}");
        check_example("", &under_exec, test, ["0 failed", &format!("failed: {test}")]);
    }
}

#[test]
fn the_go_example_passes_and_its_twin_fails() {
    if require_command(Prerequisite::Go, &["go", "version"]) {
        check_example("", "go test -count=1 ./...", "TestARetryChargesOnce", ["ok  ", "charges: "]);
    }
}

#[test]
fn the_cargo_example_passes_and_its_twin_fails() {
    // Another user may be unable to enter the directory of root's rustup.
    let copy = r#"from=$(cd "$0"; rustc --print sysroot)
        case $from in */toolchains/*) cp -r "$from/bin" "$from/lib" . ;; esac"#;
    let messages = ["ok. 1 passed", "left: 2"];
    check_example(copy, "cargo test", "a_retry_charges_once", messages);
}

/// The example without its client and workload.
fn cluster() -> Option<Descriptions> {
    let shop = shop()?;
    let file = fs::read_to_string(shop.0.path().join("tribunal.toml")).unwrap();
    shop.write("tribunal.toml", file.split("[client]").next().unwrap());
    shop.edit("tribunal.toml", "{vary:mode}\"", "atomic\"\nport = 8080");
    Some(shop)
}

#[test]
fn each_step_is_in_effect_when_do_returns() {
    let Some(cluster) = cluster() else { return };
    let script = r#"
        db() { timeout "${limit:-30}" redis-cli -h "$TRIBUNAL_DB_HOST" -p "$TRIBUNAL_DB_PORT" "$@"; }
        test "$(stat -c %a "${TRIBUNAL_CONTROL%/*}" "$TRIBUNAL_CONTROL" | xargs)" = "700 600"
        db setrange large 500000 x
        for step in 'kill db' 'pause db' 'cut db to clients' 'delay db to clients 700ms' \
            'throttle db to clients 100KB/s' 'hold replies from db to clients'; do
            tribunal do --json "$step" | grep '"text"'
            if (limit=1; db get large >/dev/null); then exit 1; fi
            tribunal do heal
            db get large >/dev/null
        done
        tribunal do 'drop a reply from db to clients matching "incr"'
        db ping
        if db incr count; then exit 1; fi
        test "$(db get count)" = 1
        tribunal do 'reset db to clients'
        db ping 2>&1 | grep reset"#;
    expect(&cluster, "", script, (0, "8 requested, 8 observed, 8 healed"));
    assert_eq!(tribunal(cluster.0.path(), &["check", "latest"]).0, 0);
}

#[test]
fn mistakes_have_a_message_and_never_pass() {
    let Some(cluster) = cluster() else { return };
    for (line, code, message) in [
        ("do heal", 64, "tribunal exec"),
        ("run", 64, "[client]"),
        ("exec -- absent-program", 2, "cannot start absent-program"),
    ] {
        let (actual, text) = tribunal(cluster.0.path(), &words(line));
        assert!(actual == code && text.contains(message), "{line}: {actual}\n{text}");
    }
    expect(&cluster, "", "tribunal do 'kill dbb'", (1, "exited with code 64"));
    expect(&cluster, "", "tribunal do 'kill db; pause db' || true", (2, "a step failed"));
    expect(&cluster, "", "tribunal do 'drop a reply from db to api'", (2, "fault 1"));
    expect(&cluster, "", "tribunal do --test one --result failed", (1, "failed: one"));
    expect(
        &cluster,
        "",
        "tribunal do 'meanwhile after log \"no such line\": kill'",
        (2, "never occurred"),
    );
    let idle = "until tribunal do --json | grep kill-one; do sleep 0.1; done";
    expect(&cluster, "--faults kill-one@db", idle, (2, "never contacted"));
    let abandoned = "tribunal do 'kill db; wait 9m' & while redis-cli -h db ping; do :; done";
    expect(&cluster, "", abandoned, (2, "before `do` returned"));
}

#[test]
fn crashes_and_log_patterns_fail_a_command_that_succeeds() {
    let Some(cluster) = cluster() else { return };
    expect(&cluster, "", "redis-cli -h db shutdown; sleep 2", (1, "db died"));
    expect(
        &cluster,
        "--check log-pattern=saved.on.disk",
        "redis-cli -h db save",
        (1, "saved on disk"),
    );
}

#[test]
fn random_faults_run_under_an_unchanged_command() {
    let Some(cluster) = cluster() else { return };
    let script = "while redis-cli -h db ping; do sleep 0.1; done
        until redis-cli -h db ping; do sleep 0.1; done";
    expect(&cluster, "--faults kill-one@db", script, (0, "VALID"));
}

/// Nodes and commands all run in the directory of the system file.
pub(crate) fn processes_in(directory: &Path) -> usize {
    let directories = fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .flat_map(|it| fs::read_link(it.path().join("cwd")));
    directories.filter(|it| it.starts_with(directory)).count()
}

pub(crate) fn wait_until(what: &str, condition: impl Fn() -> bool) {
    let began = Instant::now();
    while !condition() {
        assert!(began.elapsed().as_secs() < 120, "gave up waiting until {what}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

#[test]
fn nothing_outlives_a_hang_an_interrupt_or_a_killed_controller() {
    let Some(cluster) = cluster() else { return };
    let directory = cluster.0.path();
    let script = "trap '' TERM; setsid sleep 900 & tribunal do 'pause db'; touch ready; sleep 900";
    for (signal, code) in [(Signal::SIGINT, Some(13)), (Signal::SIGKILL, None)] {
        let mut command = shell(directory, r#"exec "$0" exec -- sh -c "$1""#);
        let mut run = command.args([env!("CARGO_BIN_EXE_tribunal"), script]).spawn().unwrap();
        wait_until("the fault is active", || fs::remove_file(directory.join("ready")).is_ok());
        assert!(processes_in(directory) > 5);
        kill(Pid::from_raw(run.id().cast_signed()), signal).unwrap();
        assert_eq!(run.wait().unwrap().code(), code);
        wait_until("every process has ended", || processes_in(directory) == 0);
    }
    expect(&cluster, "--time 3s", script, (1, "did not end within"));
    expect(&cluster, "", "tribunal do 'pause db'; kill -SEGV $$", (1, "1 healed"));
    wait_until("every process has ended", || processes_in(directory) == 0);
}

/// Starts `tribunal up --json`, and returns it with the address of the database.
fn start_up(directory: &Path) -> (Child, String) {
    let mut command = shell(directory, r#"exec "$0" up --json"#);
    command.arg(env!("CARGO_BIN_EXE_tribunal")).stdin(Stdio::piped()).stdout(Stdio::piped());
    let (mut up, mut line) = (command.spawn().unwrap(), String::new());
    BufReader::new(up.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
    let announced: serde_json::Value = serde_json::from_str(&line).unwrap();
    (up, announced["environment"]["TRIBUNAL_DB_ADDRESS"].as_str().unwrap().to_owned())
}

fn answers_ping(address: &str) -> bool {
    let mut reply = [0; 5];
    let exchange = |mut it: TcpStream| it.write_all(b"PING\r\n").and(it.read_exact(&mut reply));
    TcpStream::connect(address).and_then(exchange).is_ok() && reply == *b"+PONG"
}

#[test]
fn up_forwards_ports_through_faults_and_leaves_nothing_behind() {
    let Some(cluster) = cluster() else { return };
    let directory = cluster.0.path();
    for is_killed in [false, true] {
        let (mut up, address) = start_up(directory);
        assert!(address.starts_with("127.0.0.1:") && answers_ping(&address), "{address}");
        for (step, answers) in [("reset db to clients", false), ("heal", true)] {
            assert_eq!(tribunal(directory, &["do", step]).0, 0);
            assert_eq!(answers_ping(&address), answers, "{step}");
        }
        if is_killed {
            up.kill().unwrap();
        }
        // This closes its input.
        assert_eq!(up.wait_with_output().unwrap().status.success(), !is_killed);
        wait_until("every process has ended", || processes_in(directory) == 0);
        assert_eq!(tribunal(directory, &["do", "heal"]).0, 64);
    }
}

#[test]
fn ctrl_c_is_the_regular_end_of_up() {
    let Some(cluster) = cluster() else { return };
    let (mut up, _) = start_up(cluster.0.path());
    let _open_input = up.stdin.take();
    kill(Pid::from_raw(up.id().cast_signed()), Signal::SIGINT).unwrap();
    let output = up.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", said(&output));
}

#[test]
fn a_published_port_is_on_localhost_and_is_named_if_it_is_busy() {
    let Some(cluster) = cluster() else { return };
    let busy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = busy.local_addr().unwrap().port();
    cluster.edit("tribunal.toml", "clients = false", &format!("clients = false\npublish = {port}"));
    let (code, text) = tribunal(cluster.0.path(), &["up"]);
    assert!(code == 2 && text.contains(&format!("127.0.0.1:{port} for db")), "{text}");
    // A local command has a loopback interface of its own.
    expect(&cluster, "", &format!("redis-cli -p {port} ping"), (0, "PONG"));
}

#[test]
fn a_command_reaches_the_ports_of_its_host_even_if_they_open_later() {
    let Some(cluster) = cluster() else { return };
    let serve = || {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            stream.write_all(b"+from the host\r\n").and(stream.read_to_end(&mut Vec::new()))
        });
        port
    };
    let script = format!(
        "redis-cli -h db ping; redis-cli -p {} ping; touch started
        until [ -s port ] && redis-cli -p $(cat port) ping; do sleep 0.1; done",
        serve()
    );
    std::thread::scope(|scope| {
        scope.spawn(|| {
            wait_until("the command runs", || cluster.0.path().join("started").exists());
            cluster.write("port", &serve().to_string());
        });
        expect(&cluster, "--time 2m", &script, (0, "from the host"));
    });
}

#[test]
fn one_fault_can_be_healed_alone() {
    let Some(cluster) = cluster() else { return };
    let script = "tribunal do 'kill db; pause api-1; kill api-2'
        tribunal do 'heal db; heal fault 3'
        redis-cli -h db ping
        tribunal do --json | grep '\"state\"' | tr -cd a-z";
    expect(&cluster, "", script, (0, "statepausedstateupstateup"));
}

#[test]
fn overlapping_tests_wait_for_each_other() {
    let Some(cluster) = cluster() else { return };
    let script = r#"one() {
            tribunal do --test "$1"; mkdir busy; sleep 1; rmdir busy
            tribunal do heal --test "$1" --result passed
        }
        one a & one b; wait $!"#;
    expect(&cluster, "", script, (0, "2 named tests"));
}
