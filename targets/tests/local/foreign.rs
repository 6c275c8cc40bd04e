//! Power failures under programs that nobody changed for this: etcd and Redis, with their own
//! clients. What is not installed is skipped.

use crate::cluster::{await_true, shell, with_disks};
use crate::missing::exit_if_missing;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use targets_core::environment::{Disk, Environment};
use targets_core::links::NodeId;
use targets_linux::cluster::{ClusterSpec, RealCluster};
use targets_linux::enclosure::Enclosed;
use test_support::prerequisite::{Prerequisite, why_command_fails};

const ETCD_NODES: u8 = 3;

/// A node's file holds `IP`, and `ALL` for etcd.
const ETCD: &str = "
    . \"$0\"
    exec etcd --name \"$IP\" --data-dir data --initial-cluster \"$ALL\" \\
        --listen-peer-urls \"http://$IP:2380\" --initial-advertise-peer-urls \"http://$IP:2380\" \\
        --listen-client-urls \"http://$IP:2379\" --advertise-client-urls \"http://$IP:2379\"";
const REDIS: &str = "
    . \"$0\"
    mkdir -p data
    exec redis-server --bind \"$IP\" --port 6379 --protected-mode no --dir data --save '' \\
        --appendonly yes --appendfsync ";

fn build(enclosed: Enclosed, folder: &Path, nodes: u8, program: &str) -> RealCluster {
    with_disks(
        enclosed,
        ClusterSpec {
            node_file: Box::new(|node, addresses| {
                let ips: Vec<String> = addresses.iter().map(|one| one.ip().to_string()).collect();
                let all: Vec<String> =
                    ips.iter().map(|ip| format!("{ip}=http://{ip}:2380")).collect();
                format!("IP={}\nALL={}\n", ips[usize::from(node.0)], all.join(",")).into_bytes()
            }),
            ..shell(nodes, folder, program)
        },
    )
}

fn all(local: &RealCluster) -> impl Iterator<Item = NodeId> + use<> {
    (0..local.nodes()).map(NodeId)
}

/// Runs something in the clients' network.
fn among_clients<T: Send>(local: &RealCluster, run: impl FnOnce() -> T + Send) -> T {
    let network = local.clients_network();
    let inside = || {
        network.enter().unwrap();
        run()
    };
    std::thread::scope(|scope| scope.spawn(inside).join().unwrap())
}

fn etcdctl(local: &RealCluster, words: &[&str]) -> Output {
    let ends: Vec<String> =
        local.addresses().iter().map(|one| format!("http://{}:2379", one.ip())).collect();
    let mut command = Command::new("etcdctl");
    command.env("ETCDCTL_API", "3").arg("--endpoints").arg(ends.join(",")).args(words);
    among_clients(local, || command.output().unwrap())
}

/// How many of some acknowledged writes etcd still has after all nodes lost their power at once.
fn etcd_keeps(enclosed: Enclosed, folder: &Path, disk: Disk) -> (usize, usize) {
    exit_if_missing(Prerequisite::Etcd, why_command_fails(&["etcd", "--version"]));
    exit_if_missing(Prerequisite::Etcd, why_command_fails(&["etcdctl", "--help"]));
    let mut local = build(enclosed, folder, ETCD_NODES, ETCD);
    let start = |local: &mut RealCluster| {
        for node in all(local) {
            local.set_disk(node, &disk).unwrap();
            local.start(node).unwrap();
        }
        let serves = |local: &RealCluster| etcdctl(local, &["get", "nothing"]).status.success();
        await_true("etcd serves", || serves(local));
    };
    start(&mut local);
    let put = |key: &usize| etcdctl(&local, &["put", &format!("key{key}"), "x"]).status.success();
    let acknowledged = (0..20).filter(put).count();
    for node in all(&local) {
        local.power_off(node, None).unwrap();
    }
    start(&mut local);
    let found = etcdctl(&local, &["get", "--prefix", "key", "--keys-only"]);
    let found = String::from_utf8(found.stdout).unwrap();
    (acknowledged, found.lines().filter(|line| line.starts_with("key")).count())
}

pub(crate) fn etcd_loses_no_acknowledged_write(enclosed: Enclosed, folder: &Path) {
    let (acknowledged, kept) = etcd_keeps(enclosed, folder, Disk::default());
    assert!(acknowledged > 0 && kept >= acknowledged, "{kept} of {acknowledged} were kept");
    println!("kept {kept} of {acknowledged}");
}

pub(crate) fn etcd_loses_writes_on_a_disk_that_lies(enclosed: Enclosed, folder: &Path) {
    let lies = Disk { lies: true, ..Disk::default() };
    let (acknowledged, kept) = etcd_keeps(enclosed, folder, lies);
    assert!(kept < acknowledged, "{kept} of {acknowledged} were kept");
    println!("kept {kept} of {acknowledged}");
}

fn redis_cli(local: &RealCluster) -> Command {
    let mut command = Command::new("redis-cli");
    command.args(["-h", &local.addresses()[0].ip().to_string()]);
    command
}

/// Counts up in Redis until the power fails: what was acknowledged last, and what is left.
fn redis_keeps(enclosed: Enclosed, folder: &Path, sync: &str) -> (u64, u64) {
    exit_if_missing(Prerequisite::Redis, why_command_fails(&["redis-server", "--version"]));
    exit_if_missing(Prerequisite::Redis, why_command_fails(&["redis-cli", "--version"]));
    let mut local = build(enclosed, folder, 1, &format!("{REDIS}{sync}"));
    let node = NodeId(0);
    let start = |local: &mut RealCluster| {
        local.start(node).unwrap();
        await_true("redis serves", || {
            let mut ping = redis_cli(local);
            ping.arg("ping");
            among_clients(local, || ping.output().unwrap()).stdout == b"PONG\n"
        });
    };
    start(&mut local);
    let mut client = redis_cli(&local);
    client.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut client = among_clients(&local, || client.spawn().unwrap());
    let mut input = client.stdin.take().unwrap();
    // It ends when nobody reads any more.
    let writer = std::thread::spawn(move || while input.write_all(b"incr count\n").is_ok() {});
    let answers = BufReader::new(client.stdout.take().unwrap()).lines();
    let mut answers = answers.map_while(|line| line.ok()?.parse::<u64>().ok());
    // More than a second of them, so that there was a sync in between, and some since.
    let since = std::time::Instant::now();
    let acknowledged = answers.find(|_| since.elapsed().as_millis() > 1400).unwrap();
    local.power_off(node, None).unwrap();
    client.kill().unwrap();
    client.wait().unwrap();
    writer.join().unwrap();
    start(&mut local);
    let mut get = redis_cli(&local);
    get.args(["get", "count"]);
    let left = among_clients(&local, || get.output().unwrap()).stdout;
    (acknowledged, String::from_utf8(left).unwrap().trim().parse().unwrap_or(0))
}

pub(crate) fn redis_loses_writes_if_it_syncs_every_second(enclosed: Enclosed, folder: &Path) {
    // Nothing is lost when Redis happens to sync between the last answer and the power failure.
    let mut failures = (0..5).map(|attempt| {
        let folder = folder.join(attempt.to_string());
        std::fs::create_dir(&folder).unwrap();
        redis_keeps(enclosed, &folder, "everysec")
    });
    let loss = failures.find(|(acknowledged, kept)| kept < acknowledged);
    let (acknowledged, kept) = loss.expect("five power failures lost nothing");
    println!("kept {kept} of {acknowledged}");
}

pub(crate) fn redis_loses_nothing_if_it_always_syncs(enclosed: Enclosed, folder: &Path) {
    let (acknowledged, kept) = redis_keeps(enclosed, folder, "always");
    assert!(acknowledged > 0 && kept >= acknowledged, "{kept} of {acknowledged}");
    println!("kept {kept} of {acknowledged}");
}
