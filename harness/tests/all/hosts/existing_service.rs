//! A service that runs on the hosts already: a run touches it and nothing else.

use super::{CONTROLLER, Staging, namespace, within};
use crate::support::machine::require_python;
use crate::your_system::SERVERS;
use std::fs;
use std::io::Write;
use std::process::{Command, Stdio};
use test_support::prerequisite::{Prerequisite, require, require_command};

pub(super) const SHORT: &str = "--time 3s --settle 100ms --rate 100 --fault-interval 300ms";

/// Connects to a port of host b again and again, and prints how often that failed.
const CONNECTS: &str = "
import select, socket, sys
failures = 0
while not select.select([sys.stdin], [], [], 0.02)[0]:
    try:
        socket.create_connection(('10.98.0.3', int(sys.argv[1])), 1.5).close()
    except OSError:
        failures += 1
print(failures)
";

/// Hosts, and the description of a Redis that runs on them. Nothing restarts it.
pub(super) fn set_up() -> Option<Staging> {
    let has_redis = require_command(Prerequisite::Redis, &["redis-server", "--version"]);
    let staging = has_redis.then(Staging::set_up)??;
    let description = "[system]\nname = 'redis'\nruns = 'redis-server'\nrestart = 'touch ~/restarted'\n\
                       [client]\nredis = 'redis://{ip}:6379'\n";
    fs::write(staging.folder.path().join("redis.toml"), description).expect("a file");
    Some(staging)
}

pub(super) fn on(host: &str, words: &str) -> Command {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", &namespace(host)]).args(words.split(' '));
    command
}

pub(super) fn redis_cli(host: &str, words: &str) -> String {
    let output = on(host, &format!("redis-cli {words}")).output().expect("it starts");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

impl Staging {
    pub(super) fn start_server(&mut self, host: &str, words: &str) {
        let mut command = on(host, words);
        command.current_dir(self.folder.path()).stdout(Stdio::null()).stderr(Stdio::null());
        self.servers.push(command.spawn().expect("it starts"));
    }

    pub(super) fn start_redis(&mut self, host: &str, address: &str, port: u16) {
        let flags = format!("--bind {address} --port {port} --protected-mode no");
        self.start_server(host, &format!("redis-server {flags}"));
        assert!(within(20, || redis_cli(host, &format!("-p {port} ping")) == "PONG"));
    }

    fn write_inventory(&self, hosts: &str, faults: &str) {
        let text = format!("hosts = [{hosts}]\nfaults = [{faults}]\n");
        fs::write(self.folder.path().join("hosts.toml"), text).expect("a file");
    }
}

#[test]
fn behind_a_jump_host_clients_never_reach_a_server_of_this_machine() {
    let Some(mut staging) = set_up() else { return };
    let config = staging.folder.path().join("config");
    // The port of this forwarding is in use, so a connection that opened it would fail.
    let host =
        "Host a\n ProxyJump b\n ExitOnForwardFailure yes\n LocalForward 127.0.0.1:6379 localhost:1";
    writeln!(fs::File::options().append(true).open(config).unwrap(), "{host}").unwrap();
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_redis(CONTROLLER, "127.0.0.1", 6379);
    let words = format!("run redis.toml --on ssh:a --faults none --keep-data {SHORT}");
    let (code, text) = staging.said(&words);
    assert!(code == Some(0) && text.contains("through an SSH tunnel"), "{text}");
    assert_ne!(redis_cli("a", "dbsize"), "0");
    assert_eq!(redis_cli(CONTROLLER, "dbsize"), "0");

    // One that listens on all addresses leaves no room for the tunnel.
    assert_eq!(redis_cli(CONTROLLER, "config set bind 0.0.0.0"), "OK");
    let (code, text) = staging.said(&words);
    assert!(code == Some(10) && text.contains("listens on all addresses"), "{text}");
    assert_eq!(redis_cli(CONTROLLER, "dbsize"), "0");
}

#[test]
fn faults_need_a_grant_and_a_name_that_means_one_service() {
    let Some(mut staging) = set_up() else { return };
    staging.write_inventory("'a'", "'kill', 'pause'");
    let refusal = |staging: &Staging, on: &str, faults: &str| {
        let (code, text) = staging.said(&format!("run redis.toml --on {on} -f {faults} {SHORT}"));
        assert!(matches!(code, Some(3 | 10)), "{text}");
        text
    };
    let text = refusal(&staging, "ssh:hosts.toml", "none");
    assert!(text.contains("no process is named redis-server"), "{text}");
    assert!(!staging.folder.path().join("restarted").exists());

    // The one on host b is in another network namespace, as in a container.
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_redis("b", "0.0.0.0", 6379);
    let text = refusal(&staging, "ssh:a", "mixed");
    assert!(text.contains("does not grant \"kill\""), "{text}");
    let (code, text) = staging.said(&format!(
        "run redis.toml --on ssh:hosts.toml -f pause-one --fault-length 200ms {SHORT}"
    ));
    assert!(code == Some(0) && !text.contains("faults: 0 requested"), "{text}");

    staging.start_redis("a", "0.0.0.0", 6380);
    let text = refusal(&staging, "ssh:hosts.toml", "kill-one");
    assert!(text.contains("2 unrelated processes are named redis-server"), "{text}");
    for port in [6379, 6380] {
        assert_eq!(redis_cli("a", &format!("-p {port} ping")), "PONG");
    }
}

#[test]
fn partitions_cut_the_ports_of_the_service_and_no_others() {
    let Some(mut staging) = require_python().then(set_up).flatten() else { return };
    staging.write_inventory("'a', 'b'", "'links'");
    let (_, text) = staging.said("inventory hosts.toml");
    let refusal = text.lines().find(|line| line.contains("links REFUSED"));
    if !require(Prerequisite::PacketQueue, refusal.map(str::to_owned)) {
        return;
    }
    // Clients use port 6390, so only discovery can tell that 6379 is the service's, too.
    let description = staging.folder.path().join("redis.toml");
    let text = fs::read_to_string(&description).unwrap().replace("6379", "6390");
    fs::write(description, text).unwrap();
    for host in ["a", "b"] {
        // The bus of a cluster is its second port.
        let bus = format!("--cluster-enabled yes --cluster-port 6379 --cluster-config-file {host}");
        staging.start_server(host, &format!("redis-server --port 6390 --protected-mode no {bus}"));
        assert!(within(20, || redis_cli(host, "-p 6390 ping") == "PONG"));
        assert_eq!(redis_cli(host, "-p 6390 cluster addslotsrange 0 16383"), "OK");
    }
    staging.start_server("b", "python3 -m http.server 8000 --bind 10.98.0.3");
    let connect = "__import__('socket').create_connection(('10.98.0.3',8000))";
    let mut answers = on("a", &format!("python3 -c {connect}"));
    let answers = std::cell::RefCell::new(answers.stderr(Stdio::null()));
    assert!(within(30, || answers.borrow_mut().status().unwrap().success()));

    let observers = ["6379", "8000"].map(|port| {
        let mut command = on("a", "python3 -c");
        command.args([CONNECTS, port]).stdin(Stdio::piped()).stdout(Stdio::piped());
        command.spawn().unwrap()
    });
    staging.write("faults.txt", "isolate any; wait 5s; end");
    let faults = "--scenario faults.txt --time 5m --check converge-within=1s";
    let (code, text) =
        staging.said(&format!("run redis.toml --on ssh:hosts.toml {faults} --rate 50"));
    // Two servers that do not replicate may well be caught.
    assert!(matches!(code, Some(0..=2)) && text.contains(", 1 observed"), "{text}");
    let [service, other] = observers.map(|observer| {
        let printed = observer.wait_with_output().unwrap().stdout;
        String::from_utf8(printed).unwrap().trim().parse::<u32>().unwrap()
    });
    assert!(service > 0 && other == 0, "{service} and {other} connections failed: {text}");
}

#[test]
fn a_hunt_runs_one_case_at_a_time_and_keeps_to_the_grants() {
    let Some(mut staging) = set_up() else { return };
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.write_inventory("'a'", "'pause'");
    let flags = "--seed 1 --seeds 2 --threads 4 --run-time 4s --rate 100 -- --settle 100ms";
    let (code, text) = staging.said(&format!("hunt redis.toml --on ssh:hosts.toml {flags}"));
    assert!(matches!(code, Some(0 | 2)) && text.contains("up to 1 cluster in parallel"), "{text}");
    assert!(text.contains("does not grant \"kill\""), "{text}");
    let journal = fs::read(staging.folder.path().join("store/hunts/redis-real-1/findings.json"));
    let journal: serde_json::Value = serde_json::from_slice(&journal.unwrap()).unwrap();
    let faults = journal["tally"]["faults"].as_object().unwrap();
    assert!(!faults.is_empty() && faults.keys().all(|it| it.starts_with("pause")), "{faults:?}");
    assert_eq!(redis_cli("a", "ping"), "PONG");
    assert!(!staging.folder.path().join("restarted").exists());
}

#[test]
fn behind_a_load_balancer_a_pause_counts_only_if_the_node_stops_answering() {
    let Some(mut staging) = set_up() else { return };
    staging.write_inventory("'a'", "'pause'");
    staging.write("faults.txt", "wait 2s; pause any; wait 3s; heal; wait 1s; end");
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_server("a", "tail -f /dev/null");
    // Stands for a load balancer that has turned to another node.
    staging.start_redis("b", "0.0.0.0", 6379);
    for (process, wanted) in [("redis-server", 0), ("tail", 2)] {
        let system = format!("[system]\nname = 'redis'\nruns = '{process}'\nrestart = 'true'\n");
        staging.write("redis.toml", &(system + "[client]\nredis = 'redis://10.98.0.3:6379'\n"));
        let (code, text) = staging
            .said("run redis.toml --on ssh:hosts.toml --scenario faults.txt --time 5m --rate 50");
        assert_eq!((code, text.contains("kept answering")), (Some(wanted), wanted == 2), "{text}");
    }
}

/// Two servers with a client program, whose system file names another process.
fn with_the_wrong_process(fault: &str, state: &str) {
    let Some(mut staging) = require_python().then(set_up).flatten() else { return };
    staging.write_inventory("'a', 'b'", &format!("'{fault}'"));
    // The programs' slow start is long over when the fault comes.
    staging.write("faults.txt", &format!("wait 8s; {fault} any; wait 6s; heal; end"));
    for (id, host) in [(1, "a"), (2, "b")] {
        let arguments = format!("correct {id} 0.0.0.0:8080 . 10.98.0.2:8080");
        staging.start_server(host, &format!("python3 {SERVERS}/kv.py {arguments}"));
        staging.start_server(host, "sleep 600");
        let connect = "python3 -c __import__('socket').create_connection(('127.0.0.1',8080))";
        assert!(within(30, || on(host, connect).output().is_ok_and(|it| it.status.success())));
    }
    let system = format!(
        "[system]\nname = 'kv'\nruns = 'sleep'\nready = 8080\n\
         restart = 'setsid -f sleep 60 >/dev/null 2>&1'\n\
         [client]\nprogram = 'python3 {SERVERS}/client.py {{ip}}:8080'\nsafe = true\n"
    );
    staging.write("kv.toml", &system);
    let flags = "--scenario faults.txt --time 5m --rate 20 --clients 2 --op-timeout 5s";
    let (code, text) = staging.said(&format!("run kv.toml --on ssh:hosts.toml {flags}"));
    assert!(
        code == Some(2) && text.contains(&format!("kept answering while it was {state}")),
        "{text}"
    );
}

#[test]
fn with_a_client_program_a_kill_that_leaves_the_port_open_does_not_count() {
    with_the_wrong_process("kill", "killed");
}

#[test]
fn with_a_client_program_a_pause_that_misses_the_server_does_not_count() {
    with_the_wrong_process("pause", "paused");
}

#[test]
fn a_node_without_clients_is_paused_only_if_its_port_stops_reacting() {
    let Some(mut staging) = set_up() else { return };
    let roles = "[host.a]\nrole = 'db'\n[host.b]\nrole = 'spare'\n";
    staging.write("hosts.toml", &format!("hosts = ['a', 'b']\nfaults = ['pause']\n{roles}"));
    staging.write("faults.txt", "wait 6s; pause spare; wait 4s; heal; end");
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_redis("b", "0.0.0.0", 6379);
    staging.start_server("b", "tail -f /dev/null");
    for (process, wanted) in [("redis-server", 0), ("tail", 2)] {
        let system = format!(
            "[system]\nname = 'redis'\n[client]\nredis = 'redis://{{ip}}:6379'\n\
             [roles.db]\nruns = 'redis-server'\nrestart = 'true'\n\
             [roles.spare]\nclients = false\nrestart = 'true'\nruns = '{process}'\nready = 6379\n"
        );
        staging.write("redis.toml", &system);
        let flags = "--scenario faults.txt --time 5m --rate 50 --op-timeout 5s";
        let (code, text) = staging.said(&format!("run redis.toml --on ssh:hosts.toml {flags}"));
        assert_eq!((code, text.contains("kept answering")), (Some(wanted), wanted == 2), "{text}");
        assert!(!text.contains("probes could not verify"), "{text}");
    }
}

#[test]
fn failing_clients_do_not_hide_a_kill_that_missed() {
    let Some(mut staging) = set_up() else { return };
    staging.write_inventory("'a'", "'kill'");
    staging.write("faults.txt", "wait 5s; kill any; wait 4s; heal; end");
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_server("a", "sleep 600");
    // Stands for a load balancer whose writes another fault blocks.
    staging.start_redis("b", "0.0.0.0", 6379);
    staging.start_server("b", "redis-cli -r -1 -i 3.5 client pause 3000 write");
    let system = "[system]\nname = 'redis'\nruns = 'sleep'\n\
                  restart = 'setsid -f sleep 60 >/dev/null 2>&1'\n\
                  [client]\nredis = 'redis://10.98.0.3:6379'\n";
    staging.write("redis.toml", system);
    let (code, text) = staging
        .said("run redis.toml --on ssh:hosts.toml --scenario faults.txt --time 5m --rate 50");
    assert!(code == Some(2) && text.contains("kept answering while it was killed"), "{text}");
}

#[test]
fn through_a_tunnel_a_pause_counts_only_if_the_host_confirms_it() {
    let Some(mut staging) = set_up() else { return };
    let config = staging.folder.path().join("config");
    writeln!(fs::File::options().append(true).open(config).unwrap(), "Host b\n ProxyJump a")
        .unwrap();
    let roles = "[host.a]\nrole = 'db'\n[host.b]\nrole = 'spare'\n";
    staging.write("hosts.toml", &format!("hosts = ['a', 'b']\nfaults = ['pause']\n{roles}"));
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_redis("b", "0.0.0.0", 6379);
    staging.start_server("b", "tail -f /dev/null");
    // The short pause is over before any connection could time out.
    for (process, length, wanted) in [("redis-server", "50ms", 0), ("tail", "1s", 2)] {
        let system = format!(
            "[system]\nname = 'redis'\n[client]\nredis = 'redis://{{ip}}:6379'\n\
             [roles.db]\nruns = 'redis-server'\nrestart = 'true'\n\
             [roles.spare]\nclients = false\nrestart = 'true'\nruns = '{process}'\nready = 6379\n"
        );
        staging.write("redis.toml", &system);
        staging.write("faults.txt", &format!("wait 2s; pause spare; wait {length}; heal; end"));
        let flags = "--scenario faults.txt --time 5m --rate 50 --op-timeout 5s";
        let (code, text) = staging.said(&format!("run redis.toml --on ssh:hosts.toml {flags}"));
        assert!(code == Some(wanted) && text.contains("through an SSH tunnel"), "{text}");
        assert_eq!(text.contains("could not be verified"), wanted == 2, "{text}");
        assert!(!text.contains("probes could not verify"), "{text}");
    }
}

#[test]
fn a_test_command_gets_only_the_granted_faults() {
    let Some(mut staging) = set_up() else { return };
    staging.write_inventory("'a'", "'pause'");
    staging.start_redis("a", "0.0.0.0", 6379);
    let script = r#"
        ping() { timeout "$1" redis-cli -u "redis://$TRIBUNAL_ADDRESSES" ping; }
        ping 30; tribunal do 'pause any'
        if ping 1; then exit 1; fi"#;
    fs::write(staging.folder.path().join("test.sh"), script).expect("a file");
    let exec = "exec redis.toml --safe --on ssh:hosts.toml --";
    let (code, text) = staging.said(&format!("{exec} sh -ex test.sh"));
    assert!(code == Some(0) && text.contains("1 healed"), "{text}");
    let (code, text) = staging.said(&format!("{exec} tribunal do kill any"));
    assert!(code == Some(1) && text.contains("does not grant \"kill\""), "{text}");
    assert_eq!(redis_cli("a", "ping"), "PONG");
}
