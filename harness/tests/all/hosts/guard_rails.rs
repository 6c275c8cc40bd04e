//! What protects a service that others use: limits, health checks, `heal`, and the installed agent.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::existing_service::{SHORT, on, redis_cli, set_up};
use super::{Staging, namespace, run, within};
use nemesis::fault::{Fault, Scope};
use nemesis::scenario::describe;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs;
use std::process::{Child, Stdio};
use targets_core::links::Link;
use test_support::prerequisite::{Prerequisite, require};

impl Staging {
    pub(super) fn write(&self, file: &str, text: &str) {
        fs::write(self.folder.path().join(file), text).unwrap();
    }

    pub(super) fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.path().join(file)).unwrap_or_default()
    }

    /// Starts a run in the background, whose output goes to `output`.
    pub(super) fn spawn(&self, words: &str) -> Child {
        let output = fs::File::create(self.folder.path().join("output")).unwrap();
        let mut command = self.tribunal(&words.split(' ').collect::<Vec<_>>());
        command.stdout(output.try_clone().unwrap()).stderr(output).spawn().unwrap()
    }

    /// The processes of a host whose command line has this text, each with whether it is stopped.
    pub(super) fn find(host: &str, text: &str) -> Vec<(Pid, bool)> {
        let pids =
            String::from_utf8(run(&["ip", "netns", "pids", &namespace(host)]).stdout).unwrap();
        let matching = |pid: &str| {
            let read = |file| fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
            let is_match = read("cmdline").replace('\0', " ").contains(text)
                && !read("comm").starts_with("ssh");
            is_match.then(|| (Pid::from_raw(pid.parse().unwrap()), read("stat").contains(") T ")))
        };
        pids.lines().filter_map(matching).collect()
    }

    fn has_links(&self) -> bool {
        self.write("links.toml", "hosts = ['a']\nfaults = ['links']\n");
        let (_, text) = self.said("inventory links.toml");
        require(
            Prerequisite::PacketQueue,
            text.lines().find(|it| it.contains("links REFUSED")).map(str::to_owned),
        )
    }
}

#[test]
fn a_port_selects_one_of_two_namesakes_and_a_valid_run_removes_its_keys() {
    let Some(mut staging) = set_up() else { return };
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_redis("a", "0.0.0.0", 6380);
    assert_eq!(redis_cli("a", "set precious 1"), "OK");
    staging.write(
        "redis.toml",
        &(staging.read("redis.toml").replace("'redis-server'", "'port:6379'")
            + "[faults.idle]\nsafe = true\nrun = 'redis-cli config set hz 1'\n\
           undo = 'redis-cli config set hz 10'\n"),
    );
    staging.write(
        "hosts.toml",
        "hosts = ['a']\nfaults = ['pause', 'commands']\nlogs = 'echo since {start}'\n",
    );
    let (code, text) =
        staging.said("run redis.toml --on ssh:hosts.toml --faults pause-one --dry-run");
    let service = Staging::find("a", ":6379")[0].0;
    assert!(
        code == Some(0)
            && text.contains(&format!("PID {service} "))
            && text.contains("touch ~/restarted"),
        "{text}"
    );

    // The end of a login sends SIGTERM to all of its processes.
    staging.write("faults.txt", "idle; pause n1");
    let mut controller = staging
        .spawn("run redis.toml --on ssh:hosts.toml --scenario faults.txt --time 10m --rate 20");
    assert!(within(60, || Staging::find("a", ":6379")[0].1), "{}", staging.read("output"));
    assert!(!Staging::find("a", ":6380")[0].1);
    for (pid, _) in Staging::find("a", "/proc/self/exe host")
        .into_iter()
        .chain(Staging::find("a", "cache-a/tribunal"))
    {
        let _ = kill(pid, Signal::SIGTERM);
    }
    assert!(within(20, || !Staging::find("a", ":6379")[0].1
        && redis_cli("a", "config get hz") == "hz\n10"));
    assert_ne!(controller.wait().unwrap().code(), Some(0));
    assert!(staging.read("output").contains("the keys of this run"), "{}", staging.read("output"));

    let before = redis_cli("a", "dbsize");
    let (code, text) = staging.said(&format!("run redis.toml --on ssh:hosts.toml -f none {SHORT}"));
    assert!(code == Some(0) && redis_cli("a", "dbsize") == before, "{text}");
    assert_eq!(redis_cli("a", "get precious"), "1");
    assert!(staging.read("store/latest/nodes/n1/stderr.log").starts_with("since @"));
}

#[test]
fn steps_need_the_same_grants_as_random_faults() {
    let Some(mut staging) = set_up().filter(Staging::has_links) else { return };
    staging.start_redis("a", "0.0.0.0", 6379);
    let run = |grants: &str, step: &str| {
        staging.write("hosts.toml", &format!("hosts = ['a']\nfaults = [{grants}]\n"));
        staging.write("faults.txt", step);
        staging.said(&format!("run redis.toml --on ssh:hosts.toml --scenario faults.txt {SHORT}"))
    };
    let link = Link { corrupt_ppm: 1000, ..Link::default() };
    let mislabeled = describe("slow-all", &Fault::Links { on: Scope::Everywhere, link }, 100);
    for (grants, step, reason) in [
        ("'kill'", "wipe n1", "does not belong to the run"),
        ("'links'", "corrupt-node", "does not grant \"corrupt\""),
        ("'links'", &mislabeled, "does not grant \"corrupt\""),
        ("'pause'", "kill n1", "does not grant \"kill\""),
    ] {
        let (code, text) = run(grants, step);
        let text = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(code == Some(10) && text.contains(reason), "{step}: {text}");
        assert_eq!(redis_cli("a", "dbsize"), "0");
    }
    let (_, text) = run("'links', 'corrupt'", "corrupt-node for 100ms");
    assert!(text.contains("1 requested"), "{text}");
}

#[test]
fn heal_fails_while_a_killed_service_is_down_and_starts_it_when_it_can() {
    let Some(mut staging) = set_up() else { return };
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.write(
        "redis.toml",
        &staging.read("redis.toml").replace("touch ~/restarted", "sh ~/start.sh"),
    );
    staging.write("start.sh", "echo Unit reddis.service not found; exit 5");
    staging.write("hosts.toml", "hosts = ['a']\nfaults = ['kill']\n");
    staging.write("faults.txt", "kill n1");
    let (code, text) =
        staging.said(&format!("run redis.toml --on ssh:hosts.toml --scenario faults.txt {SHORT}"));
    let is_told = |text: &str| text.contains("is DOWN") && text.contains("reddis.service");
    assert!(code == Some(12) && is_told(&text), "{text}");
    let (code, text) = staging.said("heal latest");
    assert!(code == Some(12) && is_told(&text), "{text}");
    staging.write(
        "start.sh",
        "redis-server --daemonize yes --protected-mode no --save '' --pidfile ~/pid",
    );
    let (code, text) = staging.said("heal latest");
    assert_eq!(redis_cli("a", "ping"), "PONG", "{text}");
    redis_cli("a", "shutdown");
    assert!(code == Some(0) && text.contains("is up"), "{text}");
}

#[test]
fn a_failing_health_check_or_a_node_that_goes_down_stops_the_run() {
    let Some(mut staging) = set_up() else { return };
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_redis("b", "0.0.0.0", 6379);
    staging.write("hosts.toml", "hosts = ['a']\nabort-unless = 'test -e healthy'\n");
    let words = "run redis.toml --on ssh:hosts.toml --faults none --time 10m --rate 20";
    let (code, text) = staging.said(words);
    assert!(code == Some(10) && text.contains("before the run, the health check"), "{text}");
    staging.write("healthy", "");
    let mut controller = staging.spawn(words);
    assert!(within(60, || redis_cli("a", "dbsize") != "0"));
    fs::remove_file(staging.folder.path().join("healthy")).unwrap();
    assert!(within(30, || staging.read("output").contains("stopping, healing and saving")));
    staging.write("healthy", "");
    assert_eq!(controller.wait().unwrap().code(), Some(2), "{}", staging.read("output"));

    staging.write("hosts.toml", "hosts = ['a', 'b']\nfaults = ['pause']\nmax-down = 1\n");
    staging.write("faults.txt", "pause n1; pause n2");
    let mut controller = staging
        .spawn("run redis.toml --on ssh:hosts.toml --scenario faults.txt --time 10m --rate 20");
    assert!(within(60, || Staging::find("a", ":6379")[0].1));
    assert!(within(30, || staging.read("store/latest/history.jsonl").contains("pause n2")));
    assert_eq!(redis_cli("b", "ping"), "PONG", "the second pause waits for room");
    assert_eq!(redis_cli("b", "shutdown nosave"), "");
    assert_ne!(controller.wait().unwrap().code(), Some(0));
    let text = staging.read("output");
    assert!(
        text.contains("2 nodes are down, n2 without a fault")
            && text.contains("b: redis-server is DOWN"),
        "{text}"
    );
    assert_eq!(redis_cli("a", "ping"), "PONG");
    assert!(
        !staging.folder.path().join("restarted").exists(),
        "only what the run has stopped is started"
    );
}

#[test]
fn a_host_that_is_lost_during_a_kill_stops_the_run() {
    let Some(mut staging) = set_up() else { return };
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.write("hosts.toml", "hosts = ['a']\nfaults = ['kill']\n");
    staging.write("faults.txt", "kill n1");
    let mut controller = staging
        .spawn("run redis.toml --on ssh:hosts.toml --scenario faults.txt --time 10m --rate 20");
    assert!(within(60, || staging.read("store/latest/history.jsonl").contains("installed")));
    for (pid, _) in Staging::find("a", "cache-a/tribunal") {
        let _ = kill(pid, Signal::SIGKILL);
    }
    let has_stopped =
        within(60, || staging.read("output").contains("stopping, healing and saving"));
    controller.kill().unwrap();
    controller.wait().unwrap();
    assert!(has_stopped, "{}", staging.read("output"));
}

#[test]
fn a_restart_by_a_supervisor_ends_the_kill_in_the_history() {
    let Some(staging) = set_up() else { return };
    staging.write("loop.sh", "until redis-server --protected-mode no --appendonly yes --appendfsync always; do sleep 1; done");
    let mut supervisor = on("a", "sh loop.sh")
        .current_dir(staging.folder.path())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    assert!(within(20, || redis_cli("a", "ping") == "PONG"));
    staging.write("hosts.toml", "hosts = ['a']\nfaults = ['kill']\n");
    staging.write("faults.txt", "wait 1s; kill n1");
    let (code, text) = staging
        .said("run redis.toml --on ssh:hosts.toml --scenario faults.txt --time 12s --rate 50");
    redis_cli("a", "shutdown");
    supervisor.wait().unwrap();
    let history = staging.read("store/latest/history.jsonl");
    let order =
        ["restarted-by-supervisor", "\"healed\"", "\"value\":\"heal\""].map(|it| history.find(it));
    assert!(code == Some(0) && order[0].is_some() && order.is_sorted(), "{order:?} {text}");
    assert!(!staging.folder.path().join("restarted").exists());
}

#[test]
fn a_partition_that_no_packet_of_the_service_meets_is_not_observed() {
    let Some(mut staging) = set_up().filter(Staging::has_links) else { return };
    // The replica does not connect to the master, as if it did so by another network.
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_redis("b", "0.0.0.0", 6379);
    assert_eq!(redis_cli("b", "replicaof 127.0.0.1 1"), "OK");
    assert_eq!(redis_cli("b", "config set replica-serve-stale-data no"), "OK");
    staging.write("hosts.toml", "hosts = ['a', 'b']\nfaults = ['links']\n");
    staging.write("faults.txt", "wait 1s; isolate n1; wait 3s; end");
    let load = "--time 5m --settle 100ms --rate 100 --claim eventual";
    let words = format!("run redis.toml --on ssh:hosts.toml --scenario faults.txt {load}");
    let (code, text) = staging.said(&words);
    assert!(code == Some(2) && text.contains("no packet of the system"), "{text}");
    assert_eq!(redis_cli("b", "replicaof 10.98.0.2 6379"), "OK");
    let (_, text) = staging.said(&words);
    assert!(text.contains(", 1 observed"), "{text}");
    let (code, text) = staging.said("run redis.toml --on ssh:hosts.toml --faults corrupt-all");
    assert!(code == Some(3) && text.contains("does not grant \"corrupt\""), "{text}");
}

#[test]
fn an_installed_agent_refuses_what_its_policy_does_not_list() {
    let Some(mut staging) = set_up() else { return };
    staging.start_redis("a", "0.0.0.0", 6379);
    let path = staging.folder.path().display().to_string();
    fs::copy(env!("CARGO_BIN_EXE_tribunal"), format!("{path}/agent")).unwrap();
    let inventory = format!(
        "hosts = ['a']\nfaults = ['pause']\nagent = '{path}/agent'\npolicy = '{path}/policy.toml'\n"
    );
    staging.write("hosts.toml", &inventory);
    staging.write("redis.toml", &(staging.read("redis.toml") + "[test]\non = 'ssh:hosts.toml'\n"));
    let (_, printed) = staging.said("inventory redis.toml --dry-run");
    assert!(
        printed.contains(&format!("root ALL=(root) NOPASSWD: {path}/agent --agent-with-policy")),
        "{printed}"
    );
    let policy = printed
        .split(&format!("# {path}/policy.toml\n"))
        .nth(1)
        .unwrap()
        .split("\n\n")
        .next()
        .unwrap();
    let words = format!("run redis.toml -f pause-one --fault-length 200ms {SHORT}");
    for (old, new, refusal) in [
        ("redis-server", "unit:etcd", "\"redis-server\""),
        ("6379", "2379", "port 6379"),
        ("pause", "kill", "all faults"),
    ] {
        staging.write("policy.toml", &policy.replace(old, new));
        let (code, text) = staging.said(&words);
        assert!(
            code == Some(10) && text.contains(&format!("policy does not allow {refusal}")),
            "{text}"
        );
    }
    staging.write("policy.toml", policy);
    let (code, text) = staging.said(&words);
    assert_eq!(code, Some(0), "{text}");
    run(&["chmod", "o+w", &format!("{path}/policy.toml")]);
    let (_, text) = staging.said(&words);
    assert!(text.contains("is writable by users other than root"), "{text}");
}
