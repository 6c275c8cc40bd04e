//! Real servers in the simulator: exact replay, planted bugs for its faults, and debugging.

#![cfg(target_arch = "x86_64")]
#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::events;
use crate::simulated_programs::{expect, scenario, stored};
use crate::support::machine::{require_namespaces, require_python_servers};
use crate::your_system::{SERVERS, said, tribunal};
use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};
use tempfile::TempDir;
use test_support::prerequisite::{Prerequisite, require_command};

const SUITES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../suites");

fn describe(system: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let system = format!("{system}\n[test]\non = 'sim'\nrate = 50\nclients = 4\n");
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    directory
}

/// A system of the suites, unless this machine cannot run its program.
fn of_suites(file: &str, prerequisite: Prerequisite, program: &str) -> Option<TempDir> {
    let is_there = require_command(prerequisite, &[program, "--version"]) && require_namespaces();
    is_there.then(|| describe(&fs::read_to_string(format!("{SUITES}/{file}")).unwrap()))
}

#[test]
fn a_seed_repeats_the_history_and_the_logs_of_etcd_under_faults() {
    let Some(directory) = of_suites("etcd/kv.toml", Prerequisite::Etcd, "etcd") else { return };
    let run = |seed: u32| {
        let steps =
            "isolate n1 for 1s; pause n2 for 300ms; wait 1s; power-off n3; heal; wait 3s; end";
        let flags = ["run", "--seed", &seed.to_string(), "--time", "1m", "--scenario", steps];
        let output = tribunal(directory.path(), &flags);
        assert_eq!(output.status.code(), Some(0), "{}", said(&output));
        ["history.jsonl", "nodes/n1/stderr.log", "nodes/n3/stderr.log"]
            .map(|it| stored(&directory, it))
    };
    let first = run(1);
    assert!(first[1].contains("elected leader"), "{}", first[1]);
    assert_eq!(run(1), first);
    assert_ne!(run(2)[1], first[1]);
}

#[test]
fn a_stale_read_has_its_traffic_and_can_be_stopped_for_a_debugger() {
    let file = "etcd/serializable-reads.toml";
    let Some(directory) = of_suites(file, Prerequisite::Etcd, "etcd") else { return };
    // By default, clients may leave a node for good once a write has timed out there.
    let path = directory.path().join("tribunal.toml");
    fs::write(&path, fs::read_to_string(&path).unwrap() + "ask = 'random'\nkeys = 1\n").unwrap();
    scenario(&directory, "wait 500ms; isolate a follower; wait 20s", 1, "is repeatable");
    assert!(stored(&directory, "trace.txt").contains("data: port 2380"));
    assert!(stored(&directory, "report.html").contains("data: port 2380"));

    let run = directory.path().join("store/latest").canonicalize().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.arg("replay").arg(&run).args(["--until", "1ms", "--debug", "n2"]);
    command.current_dir(directory.path()).env_remove("TRIBUNAL_STORE");
    let mut replay = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(replay.stdout.take().unwrap()).lines().map(Result::unwrap);
    let hint = lines.find(|line| line.contains("gdb -p")).unwrap();
    let status = format!("/proc/{}/status", hint.split_whitespace().nth(2).unwrap());
    let text = fs::read_to_string(&status).unwrap();
    assert!(text.contains("Name:\tetcd") && text.contains("TracerPid:\t0"), "{text}");
    assert!(directory.path().join("store/latest/nodes/n2/data/member/snap/db").is_file());
    let pid = nix::unistd::Pid::from_raw(replay.id().cast_signed());
    nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGTERM).unwrap();
    assert!(
        Vec::from_iter(lines).concat().contains("until it stopped, history.jsonl is identical")
    );
    assert_eq!(replay.wait().unwrap().code(), Some(13));
    assert!(!fs::exists(status).unwrap());
    expect(&directory, "replay latest --until 1s --debug n9", 64, "the nodes are n1, n2, n3");
}

#[test]
fn a_node_without_power_is_silent_and_a_killed_one_refuses() {
    let Some(redis) = of_suites("redis/always.toml", Prerequisite::Redis, "redis-server") else {
        return;
    };
    for (verb, is_silent) in [("power-off", true), ("kill", false)] {
        scenario(&redis, &format!("wait 1s; {verb} n1; wait 8s; heal; wait 5s; end"), 0, "VALID");
        let history = stored(&redis, "history.jsonl");
        let errors = history.lines().filter_map(|line| line.split_once("\"error\":"));
        let errors = errors.map(|(_, error)| error).filter(|it| !it.contains("mismatch"));
        let first = Vec::from_iter(errors.take(4));
        let are_timeouts = first.len() == 4 && first.iter().all(|it| it.contains("timeout"));
        assert_eq!(are_timeouts, is_silent, "{verb}: {first:?}");
    }
}

#[test]
fn a_power_failure_loses_only_what_redis_has_not_synced() {
    let redis = |file| of_suites(file, Prerequisite::Redis, "redis-server");
    let (Some(always), Some(everysec)) = (redis("redis/always.toml"), redis("redis/everysec.toml"))
    else {
        return;
    };
    let steps = |verb| format!("wait 700ms; {verb} n1; heal; ").repeat(8) + "end";
    scenario(&everysec, &steps("power-off"), 1, "is repeatable");
    scenario(&everysec, &steps("kill"), 0, "VALID");
    scenario(&everysec, &steps("restart"), 0, "VALID");
    scenario(&always, &steps("power-off"), 0, "VALID");
    expect(&always, "run --time 2s --faults none --check log-pattern=Ready", 1, "is repeatable");
}

#[test]
fn a_hunt_finds_an_early_acknowledgement_at_a_file_event_and_minimizes_it() {
    if !require_python_servers() {
        return;
    }
    let system = fs::read_to_string(format!("{SUITES}/crashes/tribunal.toml")).unwrap();
    let system = system.replace("store.py {ip}", &format!("{SUITES}/crashes/store.py {{ip}}"));
    let with_bug = |bug| describe(&format!("{system}\n[system.environment]\nBUG = '{bug}'"));
    let steps = "wait 500ms; before write: hold 50ms then kill; heal; ".repeat(6) + "end";
    scenario(&with_bug("none"), &steps, 0, "VALID");
    let failed_read =
        "wait 1s; kill n1 for 50ms; before read while starting: fail for 1s; wait 2s; heal; end";
    scenario(&with_bug("none"), failed_read, 0, "2 observed");
    let broken = with_bug("early-ack");
    scenario(&broken, &steps, 1, "is repeatable");
    expect(&broken, "shrink latest --runs 200", 1, "minimized to 1 fault; a replay was identical");
    expect(
        &broken,
        "hunt --on sim --seeds 40 --faults kill --stop-on violation",
        1,
        "tribunal replay",
    );
}

#[test]
fn operations_that_store_no_data_fail_as_on_a_real_disk() {
    if !require_python_servers() {
        return;
    }
    let directory =
        describe(&fs::read_to_string(format!("{SUITES}/crashes/tribunal.toml")).unwrap());
    fs::write(directory.path().join("store.py"), events::rehearsing_server()).unwrap();
    let steps = format!("wait 1s; {}; wait 1s; end", events::failed_rehearsals());
    scenario(&directory, &steps, 0, "VALID");
    events::assert_rehearsals_failed(&stored(&directory, "nodes/n1/stderr.log"));
}

#[test]
fn every_kind_of_stat_gives_the_disk_a_fixed_device_number() {
    if !require_python_servers() {
        return;
    }
    let directory = describe(
        "[system]\nname = 'device'\nnodes = 1\nstart = 'python3 device.py {data}'\n\
         [client]\nredis = 'redis://{ip}:8080'",
    );
    let program = r#"
import ctypes, os, subprocess, sys
data, legacy = sys.argv[1], (ctypes.c_uint64 * 18)()
ctypes.CDLL(None).syscall(4, data.encode(), legacy)
statx = int(subprocess.check_output(["stat", "-c%d", data]))
devices = {os.stat(data).st_dev, os.fstat(os.open(data, 0)).st_dev, legacy[0], statx}
sys.exit(f"devices: {[os.minor(it) for it in devices]}")"#;
    fs::write(directory.path().join("device.py"), program).unwrap();
    expect(&directory, "run --on sim --faults none", 10, "devices: [1048575]");
}

#[test]
fn sockets_files_and_signals_behave_as_on_real_nodes() {
    if !require_python_servers() {
        return;
    }
    let program = format!("python3 {SERVERS}/system_calls.py");
    let directory = describe(&format!(
        "[system]\nname = 'calls'\nnodes = 2\nstart = '{program} serve {{ip}}'\n\
         [cluster]\nsetup = [{{ on = 'n1', run = '{program} check {{nodes.n2:{{ip}}}} {{data}}', \
         contains = 'nothing', retry = false }}]\n[client]\nredis = 'redis://{{ip}}:8080'"
    ));
    // The step fails only for its `contains`, which shows its output and spares the run.
    for on in ["sim", "local"] {
        expect(&directory, &format!("run --on {on} --faults none"), 10, "all checks passed");
    }
}

#[test]
fn system_calls_return_what_they_do_on_linux() {
    if !require_python_servers() {
        return;
    }
    let directory = describe(
        "[system]\nname = 'calls'\n[roles.db]\nuser = 'nobody'\n\
         start = '/usr/bin/python3 conformance.py {ip} {data}'\n[client]\nredis = 'redis://{ip}'",
    );
    fs::set_permissions(&directory, PermissionsExt::from_mode(0o755)).unwrap();
    fs::copy(format!("{SERVERS}/conformance.py"), directory.path().join("conformance.py")).unwrap();
    // The node exits instead of serving, and a failed start keeps its log.
    let [real, simulated] = ["local", "sim"].map(|on| {
        expect(&directory, &format!("run --on {on} --faults none"), 10, "all checks ran");
        let log = stored(&directory, "nodes/db/stderr.log");
        Vec::from_iter(log.lines().filter_map(|it| Some(it.split_once("result of ")?.1.to_owned())))
    });
    assert!(real.len() > 100 && real.len() == simulated.len(), "{real:#?} {simulated:#?}");
    real.iter().zip(&simulated).for_each(|(real, simulated)| assert_eq!(real, simulated));
}

#[test]
fn stalled_threads_expose_a_race_and_the_report_names_the_call() {
    if !require_python_servers() {
        return;
    }
    let [locked, racy] = ["locked", "racy"].map(|mode| describe(&format!(
        "[system]\nname = 'ids'\nnodes = 1\nstart = 'python3 {SERVERS}/racy_counter.py {mode}'\n\
             [client]\nhttp = 'http://{{ip}}:8080'\ntimeout = '10s'\n\
             generate = {{ send = 'POST /', ok = {{ 200 = '{{body}}' }} }}")));
    // A stall while the clients connect would release their requests all at once.
    let steps = format!("wait 1s; {}wait 1s; end", "stall-threads; wait 2s; heal; ".repeat(8));
    scenario(&locked, &steps, 0, "8 observed");
    scenario(&racy, &steps, 1, "is repeatable");
    assert!(stored(&racy, "report.html").contains("ms before write"));
}

#[test]
fn try_fails_if_the_same_requests_fail_in_both_runs() {
    if !require_python_servers() {
        return;
    }
    let directory = describe(&format!(
        "[system]\nname = 'mute'\nnodes = 1\nstart = 'python3 {SERVERS}/write_only.py'\n\
         [client]\nhttp = 'http://{{ip}}:8080'\n\
         read = {{ send = 'GET /{{key}}', ok = {{ 200 = '{{body}}', 404 = 'nil' }} }}\n\
         write = {{ send = 'PUT /{{key}}?{{value}}', ok = 204 }}"
    ));
    expect(&directory, "try --seed 7", 2, "requests fail without any fault");
}

#[test]
fn a_server_that_cannot_be_simulated_is_named_and_is_no_verdict() {
    if !require_python_servers() {
        return;
    }
    for (code, cause) in [
        ("import ctypes; ctypes.CDLL(None).msgget(0, 0)", "system call msgget"),
        ("import ctypes; ctypes.CDLL(None).chroot(0)", "refused or ignored: chroot"),
        ("import time; time.sleep(1000)", "it is not ready"),
        ("raise SystemExit(str(6 * 7))", "exit code 1\n42"),
    ] {
        let directory = describe(&format!(
            "[system]\nname = 'odd'\nnodes = 1\nstart = ['python3', '-c', '{code}']\n\
             [client]\nredis = 'redis://{{ip}}:6379'"
        ));
        expect(&directory, "run --faults none", 10, cause);
    }
}

/// A server that runs this Python statement under load, and a peer without clients.
fn hooked(statement: &str) -> TempDir {
    describe(&format!(
        "[system]\nname = 'ids'\n[roles.ids]\n\
         start = ['python3', '{SERVERS}/hooked.py', {statement:?}]\n[roles.peer]\nclients = false\n\
         port = 8080\nstart = 'python3 {SERVERS}/hooked.py pass'\n\
         [client]\nhttp = 'http://{{ip}}:8080'\n\
         generate = {{ send = 'POST /', ok = {{ 200 = '{{body}}' }} }}"
    ))
}

#[test]
fn a_crash_after_a_refused_call_is_no_violation_unless_the_node_had_a_fallback() {
    if !require_python_servers() {
        return;
    }
    for (statement, code, text) in [
        ("libc.chroot(0); os._exit(3)", 10, "exit code 3 after chroot was refused"),
        ("libc.chroot(0); libc.sleep(2); os._exit(3)", 10, "after chroot was refused"),
        ("libc.splice(0, 0, 1, 0, 1, 0); libc.sleep(2); os._exit(3)", 1, "exit code 3"),
        (
            "libc.splice(0, 0, 1, 0, 1, 0); libc.sleep(2); print(os.strerror(38), flush=True); os._exit(3)",
            10,
            "was refused",
        ),
        ("open('/proc/net/tcp')", 0, "connections in /proc/net/tcp"),
        ("libc.chroot(0)", 0, "refused or ignored: chroot"),
    ] {
        scenario(&hooked(statement), "wait 4s; end", code, text);
    }
    expect(&hooked(""), "doctor --on sim", 0, "can be simulated here");
}

#[test]
fn assertions_are_collected_from_both_files() {
    if !require_python_servers() {
        return;
    }
    for file in ["'ANTITHESIS_SDK_LOCAL_OUTPUT']", "'ANTITHESIS_OUTPUT_DIR'] + '/sdk.jsonl'"] {
        for (condition, code, text) in [("True", 0, "VALID"), ("False", 1, "ids are even")] {
            let statement = format!(
                "print(json.dumps(dict(antithesis_assert=dict(assert_type='always', hit=True, \
                 condition={condition}, message='ids are even'))), \
                 file=open(os.environ[{file}, 'w'), flush=True)"
            );
            scenario(&hooked(&statement), "wait 2s; end", code, text);
        }
    }
}

#[test]
fn keepalive_notices_a_partition_but_not_a_pause() {
    if !require_python_servers() {
        return;
    }
    let directory = hooked(
        "peer = socket.create_connection(('peer', 8080))\n\
         for it in (6, 4), (6, 5), (6, 6), (1, 9): peer.setsockopt(*it, 1)\npeer.recv(1)",
    );
    for (fault, times_out) in [("isolate", true), ("pause", false)] {
        scenario(&directory, &format!("wait 2s; {fault} peer; wait 4s; heal; end"), 0, "VALID");
        assert_eq!(stored(&directory, "nodes/ids/stderr.log").contains("Errno 110"), times_out);
    }
}

#[test]
fn a_hunt_does_not_pass_if_one_of_its_cases_cannot_be_simulated() {
    if !require_python_servers() {
        return;
    }
    let directory = hooked("pass");
    let file = directory.path().join("tribunal.toml");
    let fault = "[faults.queue]\n\
                 run = ['python3', '-c', 'import ctypes; ctypes.CDLL(None).msgget(0, 0)']";
    fs::write(&file, fs::read_to_string(&file).unwrap() + fault).unwrap();
    let hunt = "hunt --on sim --seeds 30 --faults queue --threads 1";
    expect(&directory, hunt, 2, "the hunt was stopped: ids cannot be simulated");
}
