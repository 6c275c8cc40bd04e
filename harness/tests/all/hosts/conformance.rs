//! Faults reach every transport and every clock of nodes on hosts, and no other traffic.

use super::{BRIDGE, CONTROLLER, HOSTS, Staging, ip, namespace, within};
use crate::support::conformance::{classes_of, describe, examine, paths};
use crate::support::machine::{require_clocks, require_python};
use std::fs;
use test_support::prerequisite::{Prerequisite, require};

/// Hosts that also have IPv6, and a second network.
fn set_up(inventory: &str) -> Option<Staging> {
    let staging = (require_python() && require_clocks()).then(Staging::set_up)??;
    let bridge = namespace(BRIDGE);
    ip(&format!("-n {bridge} link add br1 up type bridge"));
    for (number, name) in (1..).zip([CONTROLLER].into_iter().chain(HOSTS)) {
        let host = namespace(name);
        ip(&format!("-n {host} addr add fd98::{number}/64 dev eth0 nodad"));
        ip(&format!("-n {bridge} link add w{number} type veth peer name eth1 netns {host}"));
        ip(&format!("-n {bridge} link set w{number} master br1 up"));
        ip(&format!("-n {host} addr add 10.99.0.{number}/24 brd + dev eth1"));
        ip(&format!("-n {host} link set eth1 up"));
    }
    staging.write("hosts.toml", &format!("hosts = ['a', 'b', 'c']\n{inventory}\n"));
    let (_, text) = staging.said("inventory hosts.toml");
    let refusal = text.lines().find(|line| line.contains("links REFUSED"));
    require(Prerequisite::PacketQueue, refusal.map(str::to_owned)).then_some(staging)
}

impl Staging {
    fn run(&self, arguments: &[&str]) -> (i32, String) {
        let output = self.tribunal(arguments).output().expect("it starts");
        (output.status.code().expect("it exits by itself"), crate::your_system::said(&output))
    }

    fn start_witnesses(&mut self) {
        self.start_services("witness.py");
    }

    /// Starts a program that serves as the witness does.
    fn start_services(&mut self, program: &str) {
        let system = "[roles.n]\ncount = 3\nport = 8080\nruns = 'port:8080'\nrestart = 'true'";
        describe(self.folder.path(), system);
        for (number, host) in (1..).zip(HOSTS) {
            self.start_server(host, &format!("python3 {program} n-{number}"));
            let connect = "python3 -c __import__('socket').create_connection(('::1',8080))";
            let mut command = super::existing_service::on(host, connect);
            let command = std::cell::RefCell::new(&mut command);
            assert!(within(30, || command
                .borrow_mut()
                .output()
                .is_ok_and(|it| it.status.success())));
        }
    }
}

#[test]
fn nodes_on_hosts_experience_what_the_run_reports() {
    let Some(staging) = set_up("faults = ['kill', 'pause', 'clock', 'links']") else { return };
    let server = staging.folder.path().join("witness.py");
    let start = format!("start = 'python3 {} {{name}}'", server.display());
    describe(staging.folder.path(), &format!("[roles.n]\ncount = 3\nport = 8080\n{start}"));
    let mut classes = classes_of("ssh");
    // These hosts share a kernel. `power` has the tests with real reboots.
    classes.retain(|class| *class != "power");
    examine("ssh:hosts.toml", &paths(2, 1), &classes, |it| staging.run(it));
}

#[test]
fn a_service_on_hosts_with_only_ipv6_is_partitioned() {
    let Some(mut staging) = set_up("faults = ['links']") else { return };
    for name in [CONTROLLER].into_iter().chain(HOSTS) {
        ip(&format!("-4 -n {} addr flush scope global", namespace(name)));
    }
    for file in ["config", "known"].map(|it| staging.folder.path().join(it)) {
        fs::write(&file, fs::read_to_string(&file).unwrap().replace("10.98.0.", "fd98::")).unwrap();
    }
    staging.start_witnesses();
    examine("ssh:hosts.toml", &paths(0, 1), &["partition", "slow"], |it| staging.run(it));

    staging.write("hosts.toml", "hosts = ['a', 'b', 'c']\nport = 7100\nfaults = ['links']");
    let (code, text) =
        staging.said("run raft --on ssh:hosts.toml -f partition-node --time 4s --rate 50");
    assert_eq!(code, Some(0), "{text}");
}

#[test]
fn traffic_that_is_not_granted_passes_and_makes_the_run_unknown() {
    let Some(mut staging) = set_up("faults = ['links']") else { return };
    staging.start_witnesses();
    for (limit, path) in [("ports = [8080]", ":9000"), ("never-touch = ['fd98::3']", "[fd98::3]")] {
        staging
            .write("hosts.toml", &format!("hosts = ['a', 'b', 'c']\nfaults = ['links']\n{limit}"));
        let examiner = ["python3", "examiner.py", env!("CARGO_BIN_EXE_tribunal")];
        let script = format!(
            "{} {} partition; true",
            examiner.join(" "),
            shlex::try_quote(&paths(2, 1).join(",")).unwrap()
        );
        let (code, text) =
            staging.run(&["exec", "--safe", "--on", "ssh:hosts.toml", "--", "sh", "-c", &script]);
        let reason = text.lines().find(|line| line.starts_with("UNKNOWN")).unwrap_or_default();
        assert!(
            code == 2 && text.contains("arrived by mistake") && reason.contains(path),
            "{text}"
        );
    }
}

#[test]
fn an_address_that_a_host_gains_during_a_cut_is_cut() {
    let Some(mut staging) = set_up("faults = ['links']") else { return };
    staging.start_witnesses();
    let (program, isolated, peer) =
        (env!("CARGO_BIN_EXE_tribunal"), namespace(HOSTS[0]), namespace(HOSTS[1]));
    // The cut is confirmed by requests to the address that the peer has from the start.
    let script = format!(
        r#"set -e
reach() {{
    ip netns exec {isolated} python3 -c "import socket; socket.create_connection(('$1', 8080), $2)"
}}
while :; do reach 10.98.0.3 0.2 || :; done 2>/dev/null &
trap "kill $!" EXIT
{program} do 'isolate n-1'
ip -n {isolated} addr add 10.97.0.2/24 dev eth0
ip -n {peer} addr add 10.97.0.3/24 dev eth0
sleep 3
if reach 10.97.0.3 2; then exit 1; fi
{program} do heal
reach 10.97.0.3 20
echo 'cut, then healed'"#
    );
    let (_, text) =
        staging.run(&["exec", "--safe", "--on", "ssh:hosts.toml", "--", "sh", "-c", &script]);
    assert!(text.contains("\ncut, then healed\n"), "{text}");
}

/// Witnesses of which the first also sends the second UDP and the IP protocol 253. That one logs
/// the latter, for as long as it hears it.
fn start_senders(staging: &mut Staging) {
    let program = r#"
import contextlib, socket, sys, threading, time
raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, 253)
udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
udp.bind(("", 9001))
def send():
    while time.sleep(0.002) is None:
        for out, host in (raw, "10.98.0.3"), (udp, "10.98.0.3"), (udp, "10.97.0.3"):
            with contextlib.suppress(OSError):
                out.sendto(b"alive", (host, 9001))
def receive():
    with open("heard", "wb", buffering=0) as log:
        while True:
            log.write(raw.recv(1))
task = {"n-1": send, "n-2": receive}.get(sys.argv[1])
threading.Thread(target=task, daemon=True).start()
exec(open("witness.py").read(), {})
"#;
    staging.write("sender.py", program);
    staging.start_services("sender.py");
}

fn isolate_first_during(staging: &Staging, script: &str) -> (i32, String) {
    let program = env!("CARGO_BIN_EXE_tribunal");
    let script =
        format!("set -ex; {program} do 'isolate n-1'; {script}; sleep 1; {program} do heal");
    staging.run(&["exec", "--safe", "--on", "ssh:hosts.toml", "--", "sh", "-c", &script])
}

#[test]
fn a_protocol_without_ports_is_cut_or_makes_the_run_unknown() {
    let Some(mut staging) = set_up("faults = ['links']") else { return };
    start_senders(&mut staging);
    let is_silent = "sleep 1; cp heard before; test -s before; sleep 1; cmp heard before";
    let (code, text) = isolate_first_during(&staging, is_silent);
    assert_eq!(code, 0, "{text}");
    staging
        .write("hosts.toml", "hosts = ['a', 'b', 'c']\nfaults = ['links']\nports = [8080, 9001]");
    let (code, text) = isolate_first_during(&staging, "true");
    assert!(code == 2 && text.contains("by IP protocol 253 from 10.98.0.2"), "{text}");
}

#[test]
fn what_is_sent_from_a_new_address_before_it_is_cut_makes_the_run_unknown() {
    let Some(mut staging) = set_up("faults = ['links']") else { return };
    start_senders(&mut staging);
    let [isolated, peer] = [HOSTS[0], HOSTS[1]].map(namespace);
    let gain = format!(
        "ip -n {peer} addr add 10.97.0.3/24 dev eth0; ip -n {isolated} addr add 10.97.0.2/24 dev eth0"
    );
    let (code, text) = isolate_first_during(&staging, &gain);
    assert!(code == 2 && text.contains("by UDP from 10.97.0.2"), "{text}");
}

#[test]
fn a_relay_on_another_machine_makes_the_run_unknown_and_a_shared_service_does_not() {
    for (kind, expected) in [("relay", 2), ("collector", 0)] {
        let Some(mut staging) = set_up("faults = ['links']") else { return };
        ip(&format!("-n {} addr add 10.98.0.9/24 dev br0", namespace(BRIDGE)));
        staging.write("outsiders.py", include_str!("../../own/outsiders.py"));
        staging.start_server(BRIDGE, &format!("python3 outsiders.py {kind} 10.98.0.3"));
        staging.start_services("outsiders.py node 10.98.0.3 10.98.0.9");
        let (code, text) = isolate_first_during(&staging, "true");
        assert_eq!(code, expected, "{text}");
        assert_eq!(text.contains("by a relay through 10.98.0.9"), kind == "relay", "{text}");
    }
}

#[test]
fn a_proxy_is_found_on_the_controller_on_the_nodes_hosts_and_behind_another() {
    let [first, second, third] = HOSTS;
    let on_controller = [(CONTROLLER, "proxy 10.98.0.3")];
    let sidecars = [(first, "proxy 10.98.0.3:7000 7000"), (second, "proxy 127.0.0.1 7000")];
    let on_third_host = [(third, "proxy 10.98.0.3 7000")];
    let chain = [(BRIDGE, "proxy 10.98.0.1"), (CONTROLLER, "proxy 10.98.0.3")];
    let collector = [(CONTROLLER, "collector 10.98.0.3")];
    for (outsiders, called, path) in [
        (&on_controller[..], "10.98.0.1", Some("10.98.0.1")),
        (&sidecars, "127.0.0.1:7000", Some("10.98.0.3 and 127.0.0.1")),
        (&on_third_host, "10.98.0.4:7000", Some("10.98.0.4")),
        (&chain, "10.98.0.9", Some("10.98.0.9 and 10.98.0.1")),
        (&collector, "10.98.0.1", None),
    ] {
        let Some(mut staging) = set_up("faults = ['links']") else { return };
        ip(&format!("-n {} addr add 10.98.0.9/24 dev br0", namespace(BRIDGE)));
        staging.write("outsiders.py", include_str!("../../own/outsiders.py"));
        for (host, arguments) in outsiders {
            staging.start_server(host, &format!("python3 outsiders.py {arguments}"));
        }
        staging.start_services(&format!("outsiders.py node 10.98.0.3 {called}"));
        let (code, text) = isolate_first_during(&staging, "true");
        assert_eq!(code, if path.is_some() { 2 } else { 0 }, "{text}");
        let message = format!("by a relay through {}", path.unwrap_or_default());
        assert_eq!(text.contains(&message), path.is_some(), "{text}");
    }
}
