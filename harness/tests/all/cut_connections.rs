//! No built-in client records an applied write as `fail`, wherever its connection is cut.
//!
//! Each test starts a real server with `tribunal exec`, whose command is that same test. There, in
//! the clients' network, it sends every operation through a proxy that cuts the connection after
//! 0, 1, 2 and more bytes.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::{
    Descriptions, require_etcd, require_postgres, require_redis, require_zookeeper,
};
use crate::support::machine::{require_namespaces, require_python_servers};
use crate::support::tribunal;
use crate::your_system::SERVERS;
use checkers_core::history::{Datum, Op, Outcome};
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use targets_core::client::{AnyClient, Client};
use targets_core::interfaces::Interface;
use targets_core::links::NodeId;
use targets_core::remote_client::ClientOptions;
use targets_core::system::{ClientSeat, System};
use targets_system_file::ExternalSystem;
use test_support::prerequisite::{Prerequisite, require_command};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

const NODE: NodeId = NodeId(0);
const BYTES_MAX: usize = 8192;

/// The function and the argument of an operation. `K` in an argument stands for the key.
type Call = (&'static str, &'static str);

/// The operations under test, between one that prepares their key and one that shows it.
type Workload = (Interface, Call, &'static [Call], Call);

const READ: Call = ("read", "null");
const REGISTERS: Workload =
    (Interface::Kv, ("write", "1"), &[("write", "2"), ("cas", "[1,2]"), ("delete", "null")], READ);
const BATCHES: Workload = (Interface::Kv, ("write", "1"), &[("batch", "[[K,2]]")], READ);
const WRITES: Workload = (Interface::Kv, ("write", "1"), &[("write", "2")], READ);
const LISTS: Workload = (
    Interface::Txn,
    ("txn", r#"[["append",K,1]]"#),
    &[("txn", r#"[["r",K,null],["append",K,2]]"#)],
    ("txn", r#"[["r",K,null]]"#),
);
const ACCOUNTS: Workload = (
    Interface::Bank,
    ("transfer", r#"{"from":1,"to":0,"amount":0}"#),
    &[("transfer", r#"{"from":0,"to":1,"amount":1}"#)],
    READ,
);

fn operation(interface: Interface, (f, argument): Call, key: i64) -> Op {
    let has_key = !matches!(interface, Interface::Txn | Interface::Bank) && f != "batch";
    let value = Datum::from_json_text(&argument.replace('K', &key.to_string()));
    Op { f, key: has_key.then_some(key), value }
}

/// Forwards so many bytes in both directions together. Then it stops listening, and returns when
/// the server has dealt with what it got. It also returns if the operation ends between two
/// connections, as it may when the server has closed one.
async fn forward(
    listener: TcpListener,
    server: SocketAddr,
    mut bytes_left: usize,
    mut has_ended: oneshot::Receiver<()>,
) {
    let (mut request, mut response) = ([0; 4096], [0; 4096]);
    loop {
        let mut near = tokio::select! {
            biased;
            accepted = listener.accept() => accepted.unwrap().0,
            _ = &mut has_ended => return,
        };
        let mut far = TcpStream::connect(server).await.unwrap();
        [&near, &far].into_iter().for_each(|it| it.set_nodelay(true).unwrap());
        while bytes_left > 0 {
            let (read, data, to) = tokio::select! {
                read = near.read(&mut request) => (read, &request, &mut far),
                read = far.read(&mut response) => (read, &response, &mut near),
            };
            let Ok(length @ 1..) = read.map(|length| length.min(bytes_left)) else { break };
            bytes_left -= length;
            let _ = to.write_all(&data[..length]).await;
        }
        if bytes_left == 0 {
            drop((listener, near));
            let _ = far.shutdown().await;
            let _ = far.read_to_end(&mut Vec::new()).await;
            return;
        }
    }
}

fn new_client(system: &ExternalSystem, interface: Interface, address: SocketAddr) -> AnyClient {
    let patience = Duration::from_secs(60);
    let options =
        ClientOptions { op_timeout: patience, connect_timeout: patience, redirects_max: 2 };
    let (addresses, log) = (&[address].into(), Path::new("/dev/null"));
    system
        .clients(&ClientSeat { interface, addresses, options, log, tap: None }, 1)
        .unwrap()
        .remove(0)
}

/// What a key holds after its preparation, and after whatever happens `between`.
async fn observe(
    client: &mut AnyClient,
    (interface, prepare, _, show): Workload,
    key: i64,
    between: impl Future<Output = ()>,
) -> String {
    let mut result = Datum::Nil;
    let mut between = Some(between);
    for call in [prepare, show] {
        match client.invoke(NODE, &operation(interface, call, key)).await {
            Outcome::Ok(found) => result = found,
            other => panic!("{call:?} without the proxy: {other:?}"),
        }
        if let Some(between) = between.take() {
            between.await;
        }
    }
    result.to_string().replace(&key.to_string(), "K")
}

/// Returns the number of bytes after which a cut turned an applied operation into a `fail`.
async fn find_false_failure(
    system: &ExternalSystem,
    server: SocketAddr,
    (workload, call): (Workload, Call),
    keys: &mut impl Iterator<Item = i64>,
) -> Option<usize> {
    let (interface, proxy) = (workload.0, SocketAddr::from(([127, 0, 0, 2], server.port())));
    let (mut direct, mut has_seen_lost_response) = (new_client(system, interface, server), false);
    let unchanged = observe(&mut direct, workload, keys.next().unwrap(), async {}).await;
    for bytes in 0..BYTES_MAX {
        let (key, mut outcome) = (keys.next().unwrap(), None);
        let send = async {
            let (listener, (end, has_ended)) = (TcpListener::bind(proxy).await, oneshot::channel());
            let cut = tokio::spawn(forward(listener.unwrap(), server, bytes, has_ended));
            let op = operation(interface, call, key);
            outcome = Some(new_client(system, interface, proxy).invoke(NODE, &op).await);
            drop(end);
            if matches!(outcome, Some(Outcome::Ok(_))) {
                cut.abort();
            }
            let _ = cut.await;
        };
        let is_applied = observe(&mut direct, workload, key, send).await != unchanged;
        match outcome.unwrap() {
            Outcome::Fail(_) if is_applied => return Some(bytes),
            Outcome::Fail(_) => {}
            Outcome::Info(_) => has_seen_lost_response |= is_applied,
            Outcome::Ok(_) => {
                assert!(is_applied && has_seen_lost_response, "{call:?} after {bytes} bytes");
                return None;
            }
        }
        // Otherwise the first account would run out of money.
        if interface == Interface::Bank && is_applied {
            let back = operation(interface, ("transfer", r#"{"from":1,"to":0,"amount":1}"#), 0);
            assert!(matches!(direct.invoke(NODE, &back).await, Outcome::Ok(_)));
        }
    }
    panic!("{call:?} does not succeed within {BYTES_MAX} bytes")
}

/// Asserts whether the client of this file records any applied operation as `fail`.
fn check(files: &Descriptions, file: &str, workloads: &[Workload], has_false_failure: bool) {
    let Ok(addresses) = std::env::var("TRIBUNAL_ADDRESSES") else {
        let (program, thread) = (std::env::current_exe().unwrap(), std::thread::current());
        let test = [program.to_str().unwrap(), "--exact", thread.name().unwrap(), "--nocapture"];
        let exec = ["exec", file, "--nodes", "1", "--faults", "none", "--time", "14m", "--"];
        let (code, text) = tribunal(files.0.path(), &[&exec[..], &test].concat());
        return assert!(code == 0 && text.contains("1 passed"), "{text}");
    };
    let system = ExternalSystem::new(harness_config::system_file::load(Path::new(file)).unwrap());
    let (server, mut keys) = (addresses.parse().unwrap(), 1_000_000..);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    for &workload in workloads {
        for &call in workload.2 {
            let found =
                runtime.block_on(find_false_failure(&system, server, (workload, call), &mut keys));
            assert_eq!(found.is_some(), has_false_failure, "{call:?}, cut after {found:?} bytes");
        }
    }
}

#[test]
fn redis() {
    let workloads = [
        REGISTERS,
        BATCHES,
        LISTS,
        (Interface::Set, ("add", "1"), &[("add", "2")], READ),
        (Interface::Counter, ("add", "1"), &[("add", "2")], READ),
        (Interface::Log, ("append", "1"), &[("append", "2")], ("poll", "0")),
        (Interface::Queue, ("enqueue", "1"), &[("dequeue", "null")], ("dequeue", "null")),
        (Interface::Queue, ("dequeue", "null"), &[("enqueue", "1")], ("dequeue", "null")),
    ];
    if require_redis() {
        check(&Descriptions::of("redis"), "everysec.toml", &workloads, false);
    }
}

#[test]
fn etcd() {
    if require_etcd() {
        check(&Descriptions::of("etcd"), "ranges.toml", &[REGISTERS, BATCHES], false);
    }
}

#[test]
fn zookeeper() {
    if require_zookeeper() {
        check(&Descriptions::of("zookeeper"), "sync.toml", &[REGISTERS], false);
    }
}

#[test]
fn postgres() {
    let workloads = [REGISTERS, BATCHES, LISTS, ACCOUNTS];
    if require_postgres() {
        check(&Descriptions::of("postgres"), "serializable.toml", &workloads, false);
    }
}

#[test]
fn mysql() {
    let find = "PATH=$PATH:/usr/sbin mariadbd --version";
    let workloads = [REGISTERS, BATCHES, LISTS, ACCOUNTS];
    if require_command(Prerequisite::Mariadb, &["sh", "-c", find]) && require_namespaces() {
        check(&Descriptions::of("mariadb"), "serializable.toml", &workloads, false);
    }
}

#[test]
fn s3() {
    if require_command(Prerequisite::Minio, &["minio", "--version"]) && require_namespaces() {
        let files = Descriptions::of("s3");
        check(&files, "minio.toml", &[REGISTERS], false);
    }
}

/// The server applies a write, redirects its client, and then has it poll.
fn check_forwarding_server(fail: &str, has_false_failure: bool) {
    if !require_python_servers() {
        return;
    }
    let files = Descriptions(tempfile::tempdir().unwrap());
    let file = format!(
        "[system]\nname = 'kv'\nstart = 'python3 -S {SERVERS}/forwarding.py {{ip}}'\n\
         [client]\nhttp = 'http://{{ip}}:8080'\n\
         read = {{ send = 'GET /kv/{{key}}', ok = {{ 200 = '{{body}}' }} }}\n\
         [client.write]\nsend = 'PUT /kv/{{key}}'\nbody = '{{value}}'\nok = 202\nfail = {fail}\n\
         saves.task = '{{body}}'\nthen = {{ send = 'GET /tasks/{{saved:task}}', ok = 204 }}"
    );
    files.write("tribunal.toml", &file);
    check(&files, "tribunal.toml", &[WRITES], has_false_failure);
}

#[test]
fn http_with_a_redirect_and_a_poll() {
    check_forwarding_server("[]", false);
}

#[test]
fn http_with_a_redirect_that_is_wrongly_listed_as_a_failure() {
    check_forwarding_server("[307]", true);
}
