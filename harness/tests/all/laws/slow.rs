//! The laws for what only programs have: retries, crash states, logs, and services.

use super::{assert_none, check_exports, faults_of_programs, pairs_of, seeds};
use crate::events::crash_store;
use crate::support::machine::{require_namespaces, require_python_servers};
use crate::support::{tribunal, tribunal_with_variables};
use crate::your_system::SERVERS;
use std::fs;
use tempfile::TempDir;
use test_support::prerequisite::{Prerequisite, require_command};

/// In virtual time, deadlines and quiet periods take no time.
const ON: &str = if cfg!(target_arch = "x86_64") { "--on=sim" } else { "--on=local" };

const REGISTERS: &str = "read = { send = 'POST /{key}', ok = { 200 = '{body}', 404 = 'nil' } }\n\
    write = { send = 'POST /{key}/{value}', ok = 200 }";
const SERVICE: &str = "submit = { send = 'POST /{value}/1', ok = 200 }\n[effects]\n\
    request = 'POST /all'\non = 'n1'\n[checks]\nduplicates-within = '1s'";

fn run(directory: &TempDir, line: &str) -> (i32, String) {
    let words = shlex::split(line).unwrap();
    let (code, said) =
        tribunal(directory.path(), &Vec::from_iter(words.iter().map(String::as_str)));
    (code, Vec::from_iter(said.split_whitespace().filter(|word| *word != "│")).join(" "))
}

fn describe(client: &str, bug: &str) -> Option<TempDir> {
    let directory = require_python_servers().then(|| tempfile::tempdir().unwrap())?;
    for file in ["latent.py", "worker.py"] {
        fs::copy(format!("{SERVERS}/{file}"), directory.path().join(file)).unwrap();
    }
    let system = format!(
        "[system]\nname = 'latent'\nstart = 'python3 -S latent.py {bug} {{data}} {{ip}} {{nodes.n1:{{ip}}}}'\n\
         [test]\nrate = 30\n[client]\nhttp = 'http://{{ip}}:8080'\n{client}"
    );
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    Some(directory)
}

#[test]
fn a_correct_program_is_never_invalid_under_pairs_of_options() {
    const RETRIES: &str = "--faults late-replies --fault-interval 500ms";
    let options = [
        RETRIES,
        "--crash-states 8",
        "--idle-rate 1",
        "--scenario 'stall-threads for 2s; wait 2s; audit restart'",
        "--op-timeout 2ms",
    ];
    let mut breaches = Vec::new();
    for (seed, pair) in
        seeds().flat_map(|seed| pairs_of(&options).into_iter().map(move |it| (seed, it)))
    {
        let Some(store) = crash_store("none") else { return };
        let file = store.path().join("tribunal.toml");
        let system =
            fs::read_to_string(&file).unwrap().replace("[client]\n", "[client]\nretry = 3\n");
        fs::write(file, system).unwrap();
        let line = format!("run {ON} --seed {seed} --time 5s --rate 60 {}", pair.join(" "));
        let (code, said) = run(&store, &line);
        // Crash states are recorded without faults.
        let is_refused = code == 64 && said.contains("--crash-states");
        breaches
            .extend((![0, 2].contains(&code) && !is_refused).then(|| format!("{line}: {said}")));
    }
    assert_none(&breaches);
}

#[test]
fn bugs_that_leave_no_evidence_by_chance_do_not_pass() {
    for (client, bug, steps, code, text) in [
        (
            REGISTERS,
            "none",
            "kill n3; audit quorum; audit restart; audit quiet",
            0,
            "majority valid",
        ),
        (REGISTERS, "handled", "audit restart", 0, "0 crashes"),
        (REGISTERS, "flaps", "wait 2s; kill n3 for 100ms; wait 25s", 1, "should serve"),
        (REGISTERS, "slow", "wait 2s; kill n3 for 100ms; wait 2s", 1, "ms before"),
        (REGISTERS, "drops", "wait 2s; kill n3 for 100ms; wait 2s", 1, "should serve"),
        (REGISTERS, "thread", "audit restart", 1, "ZeroDivisionError"),
        (REGISTERS, "timer", "audit restart; audit quiet", 1, "acknowledged writes are missing"),
        (REGISTERS, "zombie", "kill n3 for 100ms; wait 2s", 1, "n3 answered no read"),
        (
            REGISTERS,
            "read-only",
            "wait 3s; kill n2 n3 for 100ms; wait 2s",
            1,
            "3 of the nodes should serve `write`",
        ),
        (
            REGISTERS,
            "hangs",
            "wait 3s; kill n3 for 100ms; wait 2s",
            1,
            "3 of the nodes should serve `write`",
        ),
        (REGISTERS, "odd-keys", "kill n3 for 100ms; wait 8s", 1, "but 2 did"),
        (REGISTERS, "none", "pause n1; audit quorum", 1, "only lacked n1"),
        (SERVICE, "none", "kill n3 for 100ms; wait 2s", 0, "recovery valid"),
        (SERVICE, "zombie", "kill n3 for 100ms; wait 2s", 1, "n3 did not serve"),
        (SERVICE, "timer", "audit restart; audit quiet", 1, "effect is missing"),
    ] {
        let Some(directory) = describe(client, bug) else { return };
        let checks = "--check majority=true --check recover-within=5s --check converge-within=3s";
        let said = run(
            &directory,
            &format!("run {ON} {checks} --scenario 'wait 400ms; {steps}; wait 1s; end' --time 2m"),
        );
        assert!(said.0 == code && said.1.contains(text), "{bug}, {steps}: {said:?}");
        assert_eq!(run(&directory, "check latest").0, code);
        if client == SERVICE {
            let verdict = if bug == "timer" { "invalid" } else { "valid" };
            assert_eq!(
                check_exports(directory.path(), "latest", &["--model=effects"], verdict),
                None
            );
        }
    }
}

/// Runs these steps, and checks the stored run again.
#[track_caller]
fn expect(directory: &TempDir, steps: &str, (code, text): (i32, &str)) {
    let said =
        run(directory, &format!("run {ON} --check recover-within=5s --scenario '{steps}; end'"));
    assert!(said.0 == code && said.1.contains(text), "{steps}: expected {text}: {said:?}");
    assert_eq!(run(directory, "check latest").0, code);
}

fn edit(directory: &TempDir, old: &str, new: &str) {
    let file = directory.path().join("tribunal.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(old, new)).unwrap();
}

/// The correct store, with its nodes as the role `db`.
fn describe_role(client: &str) -> Option<TempDir> {
    let directory = describe(client, "none")?;
    edit(&directory, "name = 'latent'", "name = 'latent'\n[roles.db]\ncount = 3");
    edit(&directory, "n1", "db-1");
    Some(directory)
}

/// Adds two workers in this mode, which call the first node.
fn describe_workers(client: &str, mode: &str) -> Option<TempDir> {
    let workers = format!("start = 'python3 -S worker.py {mode} db-1'\ncount = 2\nclients = false");
    describe_role(&format!("{client}\n[roles.worker]\n{workers}\nafter = 'db'"))
}

#[test]
#[cfg(target_arch = "x86_64")]
fn every_other_fault_takes_effect_and_leaves_a_correct_program_valid() {
    // These need Kubernetes and native code, whose own tests have controls.
    for fault in faults_of_programs().filter(|it| !["delete", "slow-code"].contains(&it.name)) {
        let mut client = format!("{REGISTERS}\n[membership]\nleave = 'true'\njoin = 'true'");
        if fault.resizes_cluster() {
            client += if fault.name == "add-member" { "\ninitial = 2" } else { "\ninitial = 3" };
        }
        let Some(store) = describe_role(&client) else { return };
        edit(
            &store,
            "[test]",
            "upgrade.start = 'python3 -S latent.py none {data} {ip} {nodes.db-1:{ip}}'\n[test]",
        );
        // Only the first node needs its data, and has replies that matter.
        let node = if fault.feature == Some(nemesis::registry::Feature::Connections) {
            "db-1"
        } else {
            "db-3"
        };
        let steps = format!("wait 4s; {} on {node}; wait 3s; heal; wait 4s", fault.name);
        expect(&store, &steps, (0, "1 requested, 1 observed, 1 healed"));
    }
}

#[test]
fn faults_events_and_verdicts_are_the_same_with_and_without_kernel_forwarding() {
    if !(require_command(Prerequisite::Etcd, &["etcd", "--version"]) && require_namespaces()) {
        return;
    }
    let store = tempfile::tempdir().unwrap();
    let system = include_str!("../../../../suites/etcd/kv.toml");
    fs::write(store.path().join("tribunal.toml"), system).unwrap();
    let faults = "wait 1s; after transfer: pause for 100ms; heal; lost-replies on all; wait 3s; \
        heal; isolate n3; wait 1s; heal; wait for recovery; wait 3s; end";
    let stale = "wait 1s; isolate the leader; wait for a new leader; wait 2s; heal; ".repeat(2);
    for (flags, steps, code, text) in [
        (
            "--value-size 65536 --rate 20 --ask fixed --op-timeout 5s",
            faults,
            0,
            "3 requested, 3 observed",
        ),
        ("raft --nodes 3 --bug stale-read --ask fixed --keys 1", &(stale + "end"), 1, "INVALID"),
    ] {
        let line = format!("run {flags} --on local --time 3m --verbose");
        let words = Vec::from_iter(line.split(' ').chain(["--scenario", steps]));
        for forwarding in ["0", "1"] {
            let variables = [("TRIBUNAL_KERNEL_FORWARDING", forwarding)];
            let said = tribunal_with_variables(store.path(), &words, &variables);
            assert!(said.0 == code && said.1.contains(text), "{forwarding}: {}", said.1);
        }
    }
}

#[test]
fn a_wait_for_recovery_ends_only_when_the_clients_are_served() {
    let Some(store) = describe(REGISTERS, "none") else { return };
    let steps = |limit| format!("wait 4s; pause all for 2s; wait for recovery {limit}; wait 4s");
    expect(&store, &steps(""), (0, "1 observed"));
    expect(&store, &steps("within 1s"), (2, "not served within 1 s"));
    expect(&store, &steps("within 1s or skip"), (0, "1 observed"));
}

#[test]
fn the_checks_follow_the_members() {
    let client = format!(
        "{REGISTERS}\n[checks]\nmajority = true\n[membership]\nleave = 'true'\njoin = 'true'\ninitial = 3"
    );
    for (bug, steps, result) in [
        ("none", "decommission n2; kill n3; audit quorum; audit restart", (0, "majority valid")),
        // Two of five are a minority, and two of four are not.
        ("none", "add-member n5; pause n1 n2; wait 9s; heal", (1, "only lacked n1, n2")),
        ("none", "pause n1 n2; wait 9s; heal; wait 9s", (0, "majority skipped")),
        ("zombie", "kill n4 for 100ms; wait 2s", (1, "n4 answered no read")),
    ] {
        let Some(store) = describe(&client, bug) else { return };
        edit(&store, "start = '", "nodes = 5\nstart = '");
        expect(&store, &format!("wait 1s; add-member n4; {steps}; wait 1s"), result);
    }
}

#[test]
fn a_known_error_of_a_sanitizer_excuses_no_other() {
    let Some(store) = describe(REGISTERS, "none") else { return };
    let mut build = std::process::Command::new("cc");
    build.args(["-w", "-pthread", "-fsanitize=address", &format!("{SERVERS}/crashes/crash.c")]);
    assert!(build.current_dir(&store).status().unwrap().success());
    edit(&store, "start = '", "nodes = 1\nstart = 'sh start.sh {data} ");
    let hunt = |bug: &str, flags: &str| {
        let script = format!(
            "rmdir \"$1/lock\" && exec ./a.out {bug}\nmkdir \"$1/lock\"; shift; exec \"$@\""
        );
        fs::write(store.path().join("start.sh"), script).unwrap();
        run(&store, &format!("hunt --faults kill --seeds 2 --run-time 2s --threads 1 {flags}"))
    };
    let known = "[[finding]]\nname = 'overflow'\nsystem = 'latent'\ncheck = 'crashes'\n\
        causes = [{ fault = 'kill' }]\n[finding.signature]\n\
        anomaly = 'crash'\nexit = 'exit code 1'\n\
        name = 'AddressSanitizer: heap-buffer-overflow'\nframes = ['read_past_end', 'main']";
    fs::write(store.path().join("known.toml"), known).unwrap();
    for (bug, code, text) in [("overflow", 0, "overflow"), ("freed", 1, "heap-use-after-free")] {
        let said = hunt(bug, "--known known.toml --stop-on violation");
        assert!(said.0 == code && said.1.contains(text), "{said:?}");
    }
}

#[test]
fn writes_have_to_work_after_a_command_unless_that_is_destructive() {
    let backup = "[faults.backup]\nrun = 'python3 -S worker.py once n1 freeze'";
    for (setting, result) in [
        ("", (1, "did not recover")),
        ("undo = 'true'", (1, "should serve `write`")),
        ("destructive = true", (0, "recovery skipped")),
    ] {
        let Some(store) = describe(&format!("{REGISTERS}\n{backup}\n{setting}"), "none") else {
            return;
        };
        expect(&store, "wait 8s; backup; wait 1s", result);
    }
}

#[test]
fn a_worker_may_exit_log_or_idle_but_not_get_stuck() {
    for (mode, result) in [
        ("exits", (0, "exits of supervised nodes")),
        ("recycles", (0, "exit code 0")),
        ("logs", (0, "uncaught exceptions that a fault or a client explains")),
        ("idles", (0, "recovery valid")),
        ("asserts", (1, "AssertionError: no connection")),
        ("wedges", (1, "worker-1: silent")),
    ] {
        let Some(service) = describe_workers(SERVICE, mode) else { return };
        expect(&service, "wait 3s; isolate worker-1 for 3s; wait 5s", result);
    }
}

#[test]
fn no_heartbeat_stale_lock_or_early_fault_hides_a_stuck_worker() {
    for (mode, steps) in [
        ("beats", "wait 2s; isolate worker-1 for 2s"),
        ("{data}/worker.lock", "wait 2s; kill worker-1 for 1s"),
        ("wedges", "isolate worker-1 for 3s"),
    ] {
        let Some(service) = describe_workers(SERVICE, mode) else { return };
        edit(&service, "count = 2", "count = 2\nsupervised = true");
        expect(&service, &format!("{steps}; wait 4s"), (1, "worker-1: silent"));
    }
}

#[test]
fn a_permitted_exit_of_a_bystander_changes_no_verdict() {
    for mode in ["retries", "exits", "recycles"] {
        let client = format!("{REGISTERS}\n[checks]\nmajority = true");
        let Some(store) = describe_workers(&client, mode) else { return };
        expect(&store, "wait 2s; kill db-1; wait 8s; heal; wait 2s", (1, "only lacked db-1"));
        expect(&store, "wait 2s; kill db-3; wait 8s; heal; wait 2s", (0, "majority valid"));
    }
}

#[test]
fn a_wrapping_shell_changes_no_verdict() {
    for launch in ["exec", "command"] {
        for (key, result) in [("segfault", (1, "n3 died")), ("0", (0, "0 crashes"))] {
            let leave = format!("leave = 'python3 -S worker.py once {{name}} {key}'");
            let client = format!("{REGISTERS}\n[membership]\n{leave}\njoin = 'true'");
            let Some(store) = describe(&client, "none") else { return };
            fs::write(store.path().join("start.sh"), format!("{launch} \"$@\"\nexit $?")).unwrap();
            edit(&store, "start = '", "start = 'sh start.sh ");
            expect(&store, "wait 1s; remove-member n3; wait 1s; heal; wait 2s", result);
        }
    }
}

#[test]
fn a_server_is_known_by_its_port_although_its_command_line_changes() {
    // From its second start on, this server is killed after two seconds.
    const KILLED: &str = "import os, runpy, sys, threading\ndel sys.argv[:2]\n\
        marker = sys.argv[2] + '/started'\n\
        if os.path.exists(marker): threading.Timer(2, os.kill, [os.getpid(), 9]).start()\n\
        open(marker, 'w').close()\nrunpy.run_path(sys.argv[0], run_name='__main__')";
    const LOOP: &str = "while :; do python3 -S killed.py $(date +%N) \"$@\"; done";
    let Some(store) = describe_role(REGISTERS) else { return };
    fs::write(store.path().join("killed.py"), KILLED).unwrap();
    fs::write(store.path().join("start.sh"), LOOP).unwrap();
    edit(&store, "python3 -S latent.py", "sh start.sh latent.py");
    let said = run(&store, "run --scenario 'wait 2s; kill db-3 for 100ms; wait 3s; end'");
    assert!(said.0 == 1 && said.1.contains("died of signal 9"), "{said:?}");
}

#[test]
fn a_helper_that_keeps_timing_out_is_no_crash_loop_with_or_without_sockets() {
    // A helper has to outlast its node's start and the baseline, also on a busy machine.
    const POLL: &str = "import socket, sys, time\n\
        client = socket.socket(type=socket.SOCK_DGRAM)\nclient.connect((sys.argv[1], 9))\n\
        time.sleep(6)\nsys.exit(28)";
    for (on, helper) in [
        (ON, "python3 -S poll.py $4"),
        ("--on=local", "python3 -S poll.py $4"),
        ("--on=local", "timeout 6 sleep 9"),
    ] {
        let Some(store) = describe_role(REGISTERS) else { return };
        let script = format!("while :; do {helper}; done &\npython3 -S \"$@\"");
        fs::write(store.path().join("poll.py"), POLL).unwrap();
        fs::write(store.path().join("start.sh"), script).unwrap();
        edit(&store, "python3 -S latent.py", "sh start.sh latent.py");
        let steps = "wait 2s; kill db-3 for 100ms; wait 3s; end";
        let said = run(&store, &format!("run {on} --scenario '{steps}'"));
        assert!(said.0 == 0 && said.1.contains("of a helper process"), "{on}, {helper}: {said:?}");
    }
}

#[test]
fn a_server_that_restarts_after_clean_exits_is_listed_as_not_tested() {
    // This server exits once with code 0, three seconds after its first start.
    const LEAVING: &str = "import os, runpy, sys, threading\nsys.argv.pop(0)\n\
        marker = sys.argv[2] + '/started'\n\
        if not os.path.exists(marker): threading.Timer(3, os._exit, [0]).start()\n\
        open(marker, 'w').close()\nrunpy.run_path(sys.argv[0], run_name='__main__')";
    const LOOP: &str = "while :; do python3 -S leaving.py \"$@\"; done";
    for on in [ON, "--on=local"] {
        let Some(store) = describe_role(REGISTERS) else { return };
        fs::write(store.path().join("leaving.py"), LEAVING).unwrap();
        fs::write(store.path().join("start.sh"), LOOP).unwrap();
        edit(&store, "python3 -S latent.py", "sh start.sh latent.py");
        let said = run(&store, &format!("run {on} --faults none --time 6s"));
        assert!(said.0 == 0 && said.1.contains("stopped on purpose"), "{on}: {said:?}");
    }
}

#[test]
fn a_node_that_warms_up_is_no_standby() {
    let Some(directory) = describe(REGISTERS, "warms-up") else { return };
    let flags = "--opening --faults kill-all --time 6s --check durability=false";
    let said = run(&directory, &format!("run {flags} --check recover-within=3s"));
    assert!(said.0 == 1 && said.1.contains("recovery"), "{said:?}");
}

#[test]
fn a_forked_worker_that_keeps_dying_of_any_signal_is_in_a_crash_loop() {
    // After a restart, each worker of this server ends after two seconds.
    const PREFORK: &str = "import os, runpy, signal, socket, sys, threading\ndel sys.argv[0]\n\
        is_restarted = os.path.exists(sys.argv[2] + '/keys')\n\
        listener = socket.create_server((sys.argv[3], 8080))\n\
        socket.create_server = lambda _: listener\n\
        while os.fork(): os.wait()\n\
        if is_restarted: threading.Timer(2, signal.raise_signal, [signal.SIGALRM]).start()\n\
        runpy.run_path(sys.argv[0], run_name='__main__')";
    let Some(store) = describe_role(REGISTERS) else { return };
    fs::write(store.path().join("prefork.py"), PREFORK).unwrap();
    edit(&store, "-S latent.py", "-S prefork.py latent.py");
    let said = run(&store, "run --scenario 'wait 2s; kill db-3 for 100ms; wait 3s; end'");
    assert!(said.0 == 1 && said.1.contains("died of signal 14"), "{said:?}");
}

#[test]
fn a_crash_loop_fails_whoever_restarts_it_and_a_failing_helper_does_not() {
    // From its second start on, this server exits with an error after two seconds.
    const FAILING: &str = "import os, runpy, sys, threading\nsys.argv.pop(0)\n\
        marker = sys.argv[2] + '/started'\n\
        if os.path.exists(marker): threading.Timer(2, os._exit, [1]).start()\n\
        open(marker, 'w').close()\nrunpy.run_path(sys.argv[0], run_name='__main__')";
    const LOOP: &str = "while :; do python3 -S failing.py \"$@\"; done";
    const HELPER: &str =
        "while :; do python3 -S -c 'raise SystemExit(1)'; sleep 1; done &\npython3 -S \"$@\"";
    for (script, is_supervised, result) in [
        ("exec python3 -S failing.py \"$@\"", true, (1, "db-3 died")),
        (LOOP, false, (1, "db-3 is in a crash loop")),
        (HELPER, false, (0, "0 crashes")),
    ] {
        for on in [ON, "--on=local"] {
            let Some(store) = describe_role(REGISTERS) else { return };
            fs::write(store.path().join("failing.py"), FAILING).unwrap();
            fs::write(store.path().join("start.sh"), script).unwrap();
            edit(&store, "python3 -S latent.py", "sh start.sh latent.py");
            edit(&store, "count = 3", &format!("count = 3\nsupervised = {is_supervised}"));
            let steps = "wait 2s; kill db-3 for 100ms; wait 3s; end";
            let said = run(&store, &format!("run {on} --scenario '{steps}'"));
            assert!(said.0 == result.0 && said.1.contains(result.1), "{on}, {script}: {said:?}");
            assert_eq!(run(&store, "check latest").0, result.0);
        }
    }
}

#[test]
fn a_hunt_finds_a_dead_thread_and_keeps_a_run_of_a_handled_error() {
    for (bug, code) in [("thread", 1), ("handled", 0)] {
        let Some(directory) = describe(REGISTERS, bug) else { return };
        let said = run(
            &directory,
            "hunt --nodes 1 --faults kill --seeds 2 --run-time 2s --stop-on violation",
        );
        assert!(said.0 == code && said.1.contains("ZeroDivisionError"), "{said:?}");
        let kept = said.1.split(' ').rfind(|word| word.contains("/runs/")).unwrap();
        assert!(directory.path().join(kept).exists(), "{said:?}");
    }
}

#[test]
fn a_bare_quorum_of_zab_serves_after_a_follower_restarts_right_after_its_promise() {
    let steps = "wait 1s; kill n1 n3 for 50ms; kill n2; \
                 meanwhile after fsync on n1 since a restart: kill for 20ms; wait 2s; \
                 audit quorum; end";
    let command = format!("run zab --on sim --nodes 3 --rate 20 --seed 1 --scenario '{steps}'");
    let said = run(&tempfile::tempdir().unwrap(), &command);
    assert_eq!(said.0, 0, "{said:?}");
}

#[test]
fn an_audit_step_needs_its_claim_and_its_faults() {
    let directory = tempfile::tempdir().unwrap();
    for (flags, text) in [
        ("gossip --scenario 'audit quorum'", "majority = true"),
        ("raft --nodes 2 --scenario 'audit quorum'", "3 members"),
        ("raft --check durability=false --scenario 'audit restart'", "durability"),
        ("raft --faults pause,-kill-all --scenario 'audit restart'", "excludes"),
        ("raft --scenario 'audit all'", "expected `quorum`"),
    ] {
        let said = run(&directory, &format!("run --on sim {flags}"));
        assert!(said.0 == 64 && said.1.contains(text), "{flags}: {said:?}");
    }
}

#[test]
fn the_crash_of_a_child_process_does_not_pass() {
    const SEGFAULT: &str = "import os; os.kill(os.getpid(), 11)";
    const HANDLED: &str =
        "import traceback\ntry: assert 0\nexcept Exception: traceback.print_exc()";
    for on in [ON, "--on=local"] {
        for (child, flags, code, text) in [
            (SEGFAULT, "", 1, "died of signal 11"),
            (SEGFAULT, "--check ignore-panic=python", 0, "VALID"),
            ("assert 0", "", 1, "AssertionError"),
            (HANDLED, "", 0, "VALID"),
            ("raise SystemExit(139)", "", 0, "VALID"),
        ] {
            let Some(directory) = describe(REGISTERS, "none") else { return };
            // The server starts once the child has closed the pipe, and never waits for it.
            let wrapper = "import os, sys\nreader, writer = os.pipe()\nos.set_inheritable(writer, True)\n\
                os.spawnlp(os.P_NOWAIT, 'python3', 'python3', '-S', 'child.py')\nos.close(writer)\n\
                os.read(reader, 1)\nos.execvp('python3', ['python3', '-S', *sys.argv[1:]])";
            fs::write(directory.path().join("wrapper.py"), wrapper).unwrap();
            fs::write(directory.path().join("child.py"), child).unwrap();
            edit(&directory, "latent.py", "wrapper.py latent.py");
            let said = run(&directory, &format!("run {on} --faults none --time 2s {flags}"));
            assert!(said.0 == code && said.1.contains(text), "{on}, {child}: {said:?}");
            assert_eq!(run(&directory, "check latest").0, code);
        }
    }
}

#[test]
fn a_history_without_its_last_records_does_not_pass() {
    let Some(directory) = describe(REGISTERS, "thread") else { return };
    for on in [ON, "--on=local"] {
        let line = format!("run {on} --scenario 'wait 1s; audit restart; end'");
        assert_eq!(run(&directory, &line).0, 1);
        let file = directory.path().join("store/latest/history.jsonl");
        let whole = fs::read_to_string(&file).unwrap();
        let kept = whole.split_inclusive('\n').take_while(|line| !line.contains("\"panic\""));
        fs::write(&file, String::from_iter(kept)).unwrap();
        let said = run(&directory, "check latest");
        assert!(said.0 == 2 && said.1.contains("`evidence-complete` record"), "{said:?}");
    }
}

#[test]
fn a_sabotaged_system_is_never_fixed_and_never_excused_by_another_anomaly() {
    let entry = |anomaly: &str, more: &str| {
        format!(
            "[[finding]]\nname = '{anomaly}'\ncheck = 'durability'\ncaused-by = []\n\
             signature = {{ anomaly = '{anomaly}' }}\n{more}\n"
        )
    };
    let reproduction = format!(
        "flags = ['{ON}', '--workload=register', '--rate=30', '--nodes=3', '--time=2m', \
         '--check=recover-within=5s', '--check=converge-within=3s']\n\
         scenario = ['wait 3s; audit restart; audit quiet; end']\n\
         rate = {{ failed = 10, runs = 10 }}"
    );
    for (bug, anomaly) in [
        ("none", ""),
        ("thread", "crash"),
        ("timer", "lost"),
        ("zombie", "outage"),
        ("read-only", "outage"),
    ] {
        let Some(directory) = describe(REGISTERS, bug) else { return };
        let others = ["lost", "diverged", "crash", "stale", "inconsistent", "outage"];
        let others = others.iter().filter(|it| **it != anomaly).map(|it| entry(it, ""));
        let own = entry("duplicated", &reproduction);
        fs::write(directory.path().join("own.toml"), &own).unwrap();
        fs::write(directory.path().join("known.toml"), own + &String::from_iter(others)).unwrap();
        let said = run(&directory, "verify own.toml --known known.toml");
        assert_eq!(said.0, if bug == "none" { 0 } else { 2 }, "{bug}: {said:?}");
        let hunt = format!("hunt {ON} --known known.toml --cases 2 --stop-on violation");
        if bug == "none" {
            edit(&directory, "rate = 30", "rate = 30\nkeys = 9");
            let said = run(&directory, "verify own.toml");
            assert!(said.0 == 2 && said.1.contains("other settings than --keys 9"), "{said:?}");
        } else {
            let said = run(&directory, &hunt);
            assert_eq!(said.0, 1, "{bug}: {said:?}");
        }
    }
}
