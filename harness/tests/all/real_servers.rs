//! The built-in clients against real etcd, Redis, PostgreSQL and ZooKeeper servers, described by
//! the files in `suites/`. Each client must pass a correct configuration and catch a weak one.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::support::UNTIL_VIOLATION;
use crate::support::machine::{require_fuse, require_namespaces};
use crate::your_system::{certificate, said};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use tempfile::TempDir;
use test_support::prerequisite::{Prerequisite, require_command, require_path};

/// The value of `{env:PASSWORD}`. Most of its characters have a meaning in a URL.
const PASSWORD: &str = "open@sesame%41/?#:now";

const RANGES: &str = "--workload ranges --check atomic-scans=true --faults none --rate 100 \
    --time 3s --settle 100ms --op-timeout 5s";

/// A copy of the descriptions of one system. Root runs PostgreSQL as another user, who may not be
/// able to enter the repository.
pub(crate) struct Descriptions(pub(crate) TempDir);

impl Descriptions {
    pub(crate) fn of(system: &str) -> Self {
        let copy = tempfile::tempdir().unwrap();
        fs::set_permissions(copy.path(), Permissions::from_mode(0o755)).unwrap();
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../suites").join(system);
        let files = fs::read_dir(source).unwrap().map(|entry| entry.unwrap().path());
        for file in files.filter(|path| path.is_file()) {
            fs::copy(&file, copy.path().join(file.file_name().unwrap())).unwrap();
        }
        Self(copy)
    }

    pub(crate) fn write(&self, file: &str, text: &str) {
        fs::write(self.0.path().join(file), text).unwrap();
    }

    /// Replaces a text in a file.
    pub(crate) fn edit(&self, file: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.0.path().join(file)).unwrap();
        assert!(text.contains(old), "{file} has no {old}");
        self.write(file, &text.replace(old, new));
    }

    /// Creates `NAME.pem` and `NAME.pem.key` for the name `db.test`, readable by any user.
    pub(crate) fn certificate(&self, name: &str) {
        certificate(self.0.path(), &format!("{name}.pem"), "db.test");
        let key = self.0.path().join(format!("{name}.pem.key"));
        fs::set_permissions(key, Permissions::from_mode(0o644)).unwrap();
    }

    /// Runs a description, asserts the exit code, and returns the output. The machine's default
    /// authority is `server.pem`, which must not make a client trust it.
    pub(crate) fn expect(&self, expected: i32, file: &str, flags: &str) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        command.args(["run", file]).args(flags.split(' ')).current_dir(&self.0);
        command.env("PASSWORD", PASSWORD).env("SSL_CERT_FILE", self.0.path().join("server.pem"));
        let output = command.stdin(Stdio::null()).output().unwrap();
        let text = said(&output);
        assert_eq!(output.status.code(), Some(expected), "{file} {flags}\n{text}");
        assert!(!text.contains("sesame"), "{text}");
        text
    }
}

pub(crate) fn require_etcd() -> bool {
    require_command(Prerequisite::Etcd, &["etcd", "--version"]) && require_namespaces()
}

pub(crate) fn require_redis() -> bool {
    require_command(Prerequisite::Redis, &["redis-server", "--version"]) && require_namespaces()
}

pub(crate) fn require_postgres() -> bool {
    // Debian keeps the server's programs outside the PATH.
    let find = "command -v initdb || ls /usr/lib/postgresql/*/bin/initdb";
    require_command(Prerequisite::Postgres, &["sh", "-c", find]) && require_namespaces()
}

pub(crate) fn require_mariadb() -> bool {
    let find = "PATH=$PATH:/usr/sbin mariadbd --version";
    require_command(Prerequisite::Mariadb, &["sh", "-c", find]) && require_namespaces()
}

fn require_pgbouncer() -> bool {
    let find = "PATH=$PATH:/usr/sbin pgbouncer --version";
    require_postgres() && require_command(Prerequisite::Pgbouncer, &["sh", "-c", find])
}

pub(crate) fn require_openssl() -> bool {
    require_command(Prerequisite::Openssl, &["openssl", "version"])
}

pub(crate) fn require_zookeeper() -> bool {
    require_path(Prerequisite::Zookeeper, "/usr/share/java/zookeeper.jar")
        && require_command(Prerequisite::Java, &["java", "-version"])
        && require_namespaces()
}

/// Two ensembles at once are six JVMs, which starve each other into elections on a small machine.
/// This is for `cargo test`; nextest has a test group for it.
fn one_ensemble_at_a_time() -> MutexGuard<'static, ()> {
    static ENSEMBLE: Mutex<()> = Mutex::new(());
    ENSEMBLE.lock().unwrap_or_else(PoisonError::into_inner)
}

#[test]
fn etcd_is_linearizable_unless_reads_are_serializable() {
    if !require_etcd() {
        return;
    }
    let etcd = Descriptions::of("etcd");
    etcd.expect(0, "kv.toml", "--seed 1 --faults partition,kill --time 5s --rate 200");
    let flags = format!("--faults partition-node --ask random --rate 300 {UNTIL_VIOLATION}");
    etcd.expect(1, "serializable-reads.toml", &flags);
}

#[test]
fn a_node_that_returns_after_its_deadline_has_its_recovery_checked() {
    if !require_redis() {
        return;
    }
    let redis = Descriptions::of("redis");
    redis.edit("always.toml", "\nredis-server --bind", "\nsh delay.sh {data} redis-server --bind");
    // The heal waits 20 s for the node, and the final reads 30 s more.
    for (restart, code, part) in [
        ("sleep 24", 0, "30 s allowed"),
        ("sleep 24; set -- \"$@\" --min-replicas-to-write 1", 2, "should serve `write`"),
        ("sleep 600", 1, "did not become ready again"),
    ] {
        let script = format!("mkdir $1/started || {{ {restart}; }}; shift; exec \"$@\"");
        redis.write("delay.sh", &script);
        let text = redis.expect(code, "always.toml", "--faults kill --rate 100 --time 4s");
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn retries_do_not_make_etcd_invalid() {
    if !require_etcd() {
        return;
    }
    let etcd = Descriptions::of("etcd");
    etcd.edit("kv.toml", "[client]\n", "[client]\nretry = 3\n");
    let flags =
        "--nodes 1 --rate 100 --time 8s --faults late-replies --fault-interval 1s --mix 2,1,4";
    assert!(etcd.expect(0, "kv.toml", flags).contains("`write` is not retried"));
}

#[test]
fn redis_loses_what_it_has_not_synced_when_the_power_fails() {
    if !require_redis() || !require_fuse() {
        return;
    }
    let redis = Descriptions::of("redis");
    let power = "--faults power --fault-interval 1s --rate 300";
    redis.expect(0, "always.toml", &format!("{power} --time 6s"));
    redis.expect(1, "everysec.toml", &format!("{power} {UNTIL_VIOLATION}"));
}

#[test]
fn the_redis_client_logs_in_and_serves_every_interface() {
    if !require_redis() {
        return;
    }
    let serve = |serves: &str, workload: &str| {
        let server = "redis-server --bind {ip} --port 6379 --dir {data} --appendonly yes";
        let start = format!("{server} --appendfsync always --requirepass {{env:PASSWORD}}");
        let system = format!("nodes = 1\nserves = {serves:?}\nstart = {start:?}");
        let client = "redis = \"redis://:{env:PASSWORD}@{ip}/2\"";
        let redis = Descriptions::of("redis");
        let text = format!("[system]\nname = \"redis\"\n{system}\n[client]\n{client}\n");
        redis.write("login.toml", &text);
        let flags = "--time 2s --settle 100ms --faults none --rate 100 --keys 2";
        redis.expect(0, "login.toml", &format!("--workload {workload} {flags}"));
    };
    std::thread::scope(|scope| {
        for (serves, workload) in [
            ("kv", "register"),
            ("set", "set"),
            ("counter", "counter"),
            ("queue", "queue"),
            ("log", "log"),
            ("txn", "list-append"),
        ] {
            scope.spawn(move || serve(serves, workload));
        }
    });
}

#[test]
fn a_redis_cluster_executes_transactions() {
    if !require_redis() {
        return;
    }
    let redis = Descriptions::of("redis");
    redis.edit("cluster.toml", "\"set\"\nclaims = \"eventual\"", "\"txn\"");
    // A short node timeout would let a busy machine cause a failover, which loses writes.
    redis.edit("cluster.toml", "node-timeout 1000", "node-timeout 15000");
    let flags = "--workload list-append --faults none --time 3s --rate 200 --ask random";
    redis.expect(0, "cluster.toml", flags);
    let (_, history) =
        crate::support::tribunal(redis.0.path(), &["export", "latest", "--format", "jsonl"]);
    assert!(history.contains("append") && !history.contains("MOVED"), "{history:.2000}");
}

#[test]
fn redis_over_tls_trusts_only_the_named_authority() {
    if !require_redis() || !require_openssl() {
        return;
    }
    let redis = Descriptions::of("redis");
    redis.certificate("server");
    redis.certificate("other");
    let server = "redis-server --bind {ip} --port 0 --tls-port 6379 --protected-mode no --save '' \
                  --tls-cert-file server.pem --tls-key-file server.pem.key --tls-auth-clients no";
    let run = |ca: &str, expected| {
        let client = format!("redis = \"rediss://{{ip}}\"\nca = {ca:?}\nserver-name = \"db.test\"");
        let system = format!("name = \"tls\"\nnodes = 1\nstart = {server:?}");
        redis.write("tls.toml", &format!("[system]\n{system}\n[client]\n{client}\n"));
        redis.expect(expected, "tls.toml", "--faults none --time 2s --settle 100ms --rate 200")
    };
    run("server.pem", 0);
    let text = run("other.pem", 10);
    assert!(text.contains("the certificate is signed by ca"), "{text}");
}

#[test]
fn postgres_behind_a_transaction_pooler_keeps_its_isolation_level() {
    if !require_pgbouncer() {
        return;
    }
    let postgres = Descriptions::of("postgres");
    let load = "--workload list-append --faults none --settle 100ms --op-timeout 5s";
    postgres.expect(0, "pgbouncer.toml", &format!("{load} --rate 300 --time 5s"));
    let file = fs::read_to_string(postgres.0.path().join("pgbouncer.toml")).unwrap();
    postgres.write("weak.toml", &file.replace("\"serializable\"", "\"read-committed\""));
    postgres.expect(1, "weak.toml", &format!("{load} --claim serializable {UNTIL_VIOLATION}"));
}

#[test]
fn the_postgres_client_logs_in_over_tls_with_any_password() {
    if !require_pgbouncer() || !require_openssl() {
        return;
    }
    let postgres = Descriptions::of("postgres");
    postgres.certificate("server");
    postgres.write("users.txt", &format!("\"ann\" \"{PASSWORD}\"\n"));
    let start = "./pgbouncer.sh {data} {ip} auth_type=scram-sha-256 auth_file=users.txt \
                 client_tls_sslmode=require client_tls_cert_file=server.pem \
                 client_tls_key_file=server.pem.key";
    let run = |name: &str, expected| {
        let address = "postgres://ann:{env:PASSWORD}@{ip}:6432/postgres?sslmode=require";
        let client = format!("postgres = {address:?}\nca = \"server.pem\"\nserver-name = {name:?}");
        let system = format!("name = \"tls\"\nnodes = 1\nserves = \"kv\"\nstart = {start:?}");
        postgres.write("tls.toml", &format!("[system]\n{system}\n[client]\n{client}\n"));
        // Each login derives a key, which takes long in a test build on a busy machine.
        let flags = "--faults none --clients 2 --time 3s --settle 100ms --rate 100 --op-timeout 5s";
        postgres.expect(expected, "tls.toml", flags)
    };
    run("db.test", 0);
    let text = run("elsewhere.test", 10);
    assert!(text.contains("for this name"), "{text}");
}

#[test]
fn postgres_is_serializable_and_its_weaker_levels_are_caught() {
    if !require_postgres() {
        return;
    }
    let postgres = Descriptions::of("postgres");
    let load = "--workload list-append --faults none --settle 100ms --op-timeout 5s";
    let text = postgres.expect(0, "serializable.toml", &format!("{load} --rate 300 --time 5s"));
    assert!(text.contains("claims a serializable"), "{text}");
    let flags = format!("{load} {UNTIL_VIOLATION}");
    // This level deadlocks most often. Only the client's own timeout can detect that here.
    postgres.edit("statements-as-snapshots.toml", "{data} {ip}", "{data} {ip} deadlock_timeout=1h");
    postgres.expect(1, "statements-as-snapshots.toml", &flags);
    let log = fs::read_to_string(postgres.0.path().join("store/latest/nodes/n1/stderr.log"));
    assert!(log.unwrap().contains("deadlock detected"));
    let text = postgres.expect(1, "snapshots-as-serializable.toml", &flags);
    assert!(text.contains("G2-item"), "write skew is all that snapshots allow: {text}");
}

#[test]
fn postgres_keeps_registers_across_crashes_and_the_total_of_accounts() {
    if !require_postgres() {
        return;
    }
    let postgres = Descriptions::of("postgres");
    let load = "--rate 200 --settle 100ms --op-timeout 5s";
    postgres.write("faults.txt", &("wait 2s; kill all; heal; ".repeat(2) + "wait 2s; end"));
    let crashes = "--scenario faults.txt --time 5m";
    postgres.expect(0, "registers.toml", &format!("{load} {crashes}"));
    postgres.write(
        "bank.toml",
        "[system]\nname = \"bank\"\nnodes = 1\nserves = \"bank\"\n\
         start = \"./node.sh {data} {ip}\"\n\
         [client]\npostgres = \"postgres://postgres@{ip}:5432/postgres\"\n",
    );
    postgres.expect(0, "bank.toml", &format!("{load} --faults none --time 3s"));
}

#[test]
fn the_built_in_clients_delete_scan_and_write_batches() {
    for (system, file, is_installed, last_function) in [
        ("etcd", "ranges.toml", require_etcd(), "scan"),
        ("postgres", "registers.toml", require_postgres(), "scan"),
        ("redis", "always.toml", require_redis(), "batch"),
    ] {
        if is_installed {
            let descriptions = Descriptions::of(system);
            descriptions.expect(0, file, RANGES);
            let history =
                fs::read_to_string(descriptions.0.path().join("store/latest/history.jsonl"));
            assert!(history.unwrap().contains(&format!(r#""type":"ok","f":"{last_function}""#)));
        }
    }
}

#[test]
fn zookeeper_is_linearizable_when_reads_sync_first() {
    if !require_zookeeper() {
        return;
    }
    let _ensemble = one_ensemble_at_a_time();
    let zookeeper = Descriptions::of("zookeeper");
    zookeeper.write("faults.txt", "wait 3s; kill any; wait 1s; heal; wait 4s; end");
    let flags = "--ask fixed --clients 6 --rate 100 --scenario faults.txt --time 5m";
    zookeeper.expect(0, "sync.toml", flags);
    zookeeper.expect(0, "sync.toml", RANGES);
}

#[test]
fn zookeeper_is_sequential_for_clients_that_change_servers() {
    if !require_zookeeper() {
        return;
    }
    let _ensemble = one_ensemble_at_a_time();
    let zookeeper = Descriptions::of("zookeeper");
    let file = fs::read_to_string(zookeeper.0.path().join("get.toml")).unwrap();
    zookeeper.write("moving.toml", &file.replace("claims = \"linearizable\"\n", ""));
    zookeeper.write("faults.txt", "wait 3s; isolate any; wait 2s; heal; wait 4s; end");
    let flags = "--ask random --clients 6 --rate 200 --scenario faults.txt --time 5m";
    let text = zookeeper.expect(0, "moving.toml", flags);
    assert!(text.contains("claims a sequential"), "{text}");
}

/// ZooKeeper refuses a client that has seen a later transaction than its disk holds.
#[test]
fn each_crash_state_of_zookeeper_gets_a_new_session() {
    if !require_zookeeper() || !require_fuse() {
        return;
    }
    let _ensemble = one_ensemble_at_a_time();
    let files = Descriptions::of("zookeeper");
    let run = "run sync.toml --nodes 1 --time 3s --rate 20 --crash-states 3 \
               --check first-start=false";
    let (code, text) = crate::support::tribunal(files.0.path(), &Vec::from_iter(run.split(' ')));
    // ZooKeeper exits if a crash leaves its log without a header. It never stays up and refuses.
    assert!(code == 0 || code == 1 && text.contains("Exiting JVM with code 1"), "{text}");
}

#[test]
fn stale_reads_of_zookeeper_are_caught() {
    if !require_zookeeper() {
        return;
    }
    let _ensemble = one_ensemble_at_a_time();
    let partition = "--faults partition-node --fault-interval 5s --fault-length 5s";
    let load = "--ask fixed --clients 6 --rate 500 --mix 20,2,1";
    let flags = format!("{load} {partition} {UNTIL_VIOLATION}");
    Descriptions::of("zookeeper").expect(1, "get.toml", &flags);
}

#[test]
fn the_mysql_client_finds_what_each_isolation_level_of_mariadb_allows() {
    if !require_mariadb() {
        return;
    }
    let mariadb = Descriptions::of("mariadb");
    let load = "--faults none --settle 100ms --op-timeout 5s";
    mariadb.expect(0, "serializable.toml", &format!("{load} --rate 200 --time 4s"));
    let varied = mariadb.expect(
        0,
        "serializable.toml",
        &format!("{load} --rate 100 --time 4s --set sql=all"),
    );
    assert!(varied.contains("does not support the SQL form merge"), "{varied}");
    mariadb.expect(1, "repeatable-read.toml", &format!("{load} {UNTIL_VIOLATION}"));
    for serves in ["kv", "bank"] {
        let file = fs::read_to_string(mariadb.0.path().join("serializable.toml")).unwrap();
        mariadb.write(
            "other.toml",
            &file.replace("nodes = 1", &format!("nodes = 1\nserves = {serves:?}")),
        );
        mariadb.expect(0, "other.toml", &format!("{load} --rate 200 --time 2s"));
        if serves == "kv" {
            mariadb.expect(0, "other.toml", RANGES);
        }
    }
}
