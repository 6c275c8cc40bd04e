//! The law of ownership: no command changes data that its run has not made.
//!
//! Each server runs in a container, which is both a running Compose project and, through
//! `docker exec`, the host of an existing service. Clients, workloads, steps and commands come from
//! the tables of the program, so a new one is tested without being listed here.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::host_image::{Checkout, in_container};
use super::{docker, require_compose, require_docker};
use crate::real_servers::{
    require_etcd, require_mariadb, require_postgres, require_redis, require_zookeeper,
};
use crate::support::{tribunal, words};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use targets_clients::drivers::{self, ClientConfig};
use targets_core::interfaces::Interface;
use test_support::prerequisite::{Prerequisite, require_command};

/// A server for a client, with data under the names and the low keys that a run might use.
struct Server {
    client: &'static str,
    port: u16,
    is_installed: fn() -> bool,
    start: &'static str,
    /// The rest of `[client]`, from the value of its key on.
    settings: &'static str,
    plant: &'static str,
    /// Prints what was planted.
    inspect: &'static str,
}

const SHOP: Server = Server {
    client: "http",
    port: 8080,
    is_installed: || require_command(Prerequisite::Python, &["/usr/bin/python3", "-V"]),
    start: "exec python3 /app/shop.py /tmp/orders",
    settings: "'http://{ip}:8080'\nread = { send = 'GET /kv/{key}', ok = { 200 = '{body}' } }\n\
               write = { send = 'PUT /kv/{key}', body = '{value}', ok = 200 }",
    plant: "python3 -c 'import socket; socket.create_connection((\"127.0.0.1\", 8080))'; echo planted >/tmp/orders",
    inspect: "cat /tmp/orders",
};

const SERVERS: &[Server] = &[
    SHOP,
    Server {
        client: "redis",
        port: 6379,
        is_installed: require_redis,
        start: "exec redis-server --protected-mode no --dir /tmp",
        settings: "'redis://{ip}:6379'",
        plant: "redis-cli mset orders planted tribunal:0 7 tribunal:1 7 '{tribunal}:0' 7",
        inspect: "redis-cli mget orders tribunal:0 tribunal:1 '{tribunal}:0'",
    },
    Server {
        client: "etcd",
        port: 2379,
        is_installed: require_etcd,
        start: "exec etcd --data-dir /tmp/etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://db:2379",
        settings: "'http://{ip}:2379'",
        plant: "for key in orders k0 k1 tribunal/0 tribunal/1; do ETCDCTL_API=3 etcdctl put $key planted; done",
        // The first revision shows that the history was not compacted.
        inspect: "export ETCDCTL_API=3; etcdctl get orders --rev 2 2>&1 || :
                  for key in orders k0 k1 tribunal/0 tribunal/1; do etcdctl get $key; done",
    },
    Server {
        client: "postgres",
        port: 5432,
        is_installed: require_postgres,
        start: "mkdir /tmp/pg; exec /suites/postgres/node.sh /tmp/pg 0.0.0.0",
        settings: "'postgres://postgres@{ip}:5432/postgres'",
        plant: "psql -h 127.0.0.1 -U postgres -c \"CREATE TABLE orders AS SELECT 'planted';
                CREATE TABLE tribunal_keys (key bigint PRIMARY KEY, register bigint, list text);
                INSERT INTO tribunal_keys (key, register) VALUES (0, 7), (1, 7)\"",
        inspect: "psql -h 127.0.0.1 -U postgres -c 'TABLE orders' -c 'SELECT * FROM tribunal_keys WHERE key < 1000 ORDER BY 1'",
    },
    Server {
        client: "mysql",
        port: 3306,
        is_installed: require_mariadb,
        start: "mkdir /tmp/db; cd /suites/mariadb; exec sh node.sh /tmp/db 0.0.0.0",
        settings: "'mysql://suite@{ip}:3306/suite'",
        plant: "mariadb --no-defaults -h 127.0.0.1 -u suite suite -e \"CREATE TABLE orders AS SELECT 'planted';
                CREATE TABLE tribunal_keys (k BIGINT PRIMARY KEY, register BIGINT, list MEDIUMTEXT);
                INSERT INTO tribunal_keys (k, register) VALUES (0, 7), (1, 7)\"",
        inspect: "mariadb --no-defaults -h 127.0.0.1 -u suite suite -e 'SELECT * FROM orders; SELECT * FROM tribunal_keys WHERE k < 1000'",
    },
    Server {
        client: "zookeeper",
        port: 2181,
        is_installed: require_zookeeper,
        start: "mkdir /tmp/zk; exec sh /suites/zookeeper/zookeeper.sh 1 0.0.0.0 /tmp/zk 1=127.0.0.1 500",
        settings: "'{ip}:2181'",
        plant: "printf 'create /%s planted\\n' orders tribunal-0 tribunal-1 |
                java -cp /usr/share/java/zookeeper.jar:/usr/share/java/commons-cli.jar org.apache.zookeeper.ZooKeeperMain 2>&1 | grep Created",
        inspect: "printf 'get /%s\\n' orders tribunal-0 tribunal-1 |
                  java -cp /usr/share/java/zookeeper.jar:/usr/share/java/commons-cli.jar org.apache.zookeeper.ZooKeeperMain | grep -c planted; echo planted",
    },
    Server {
        client: "s3",
        port: 9000,
        is_installed: || require_command(Prerequisite::Minio, &["minio", "--version"]),
        start: "HOME=/tmp exec /app/minio server /tmp/objects --quiet",
        settings: "'http://{ip}:9000/shop'\nsigv4 = { access-key = 'minioadmin', secret-key = 'minioadmin' }",
        plant: "for name in '' /orders /tribunal-0 /tribunal-1; do curl -fsX PUT --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 \
                -u minioadmin:minioadmin -H x-amz-content-sha256:UNSIGNED-PAYLOAD -d \"${name:+planted}\" 127.0.0.1:9000/shop$name; done",
        inspect: "cd /tmp/objects/shop; cksum orders/* tribunal-0/* tribunal-1/*; echo planted",
    },
];

/// A running server with planted data.
struct Planted {
    server: &'static Server,
    checkout: Checkout,
    container: String,
    before: String,
}

impl Planted {
    fn start(server: &'static Server) -> Option<Self> {
        (require_docker() && require_compose() && (server.is_installed)()).then_some(())?;
        let checkout = Checkout::new();
        if server.client == "s3" {
            let copy = ["-c", "cp \"$(command -v minio)\" ."];
            std::process::Command::new("sh")
                .args(copy)
                .current_dir(checkout.path())
                .status()
                .unwrap();
        }
        checkout.write("start.sh", server.start);
        // A shell is the first process, which a pause from within the container could not stop.
        let suites = concat!(env!("CARGO_MANIFEST_DIR"), "/../suites");
        let service = format!(
            "image: IMAGE, command: [sh, -c, 'sh /app/start.sh; exit'], \
             environment: [HOME=/tmp], cap_add: [SYS_PTRACE], \
             volumes: [MOUNTS, '{suites}:/suites:ro']"
        );
        checkout.write("compose.yml", &format!("services: {{ db: {{ {service} }} }}"));
        let container = checkout.up().remove(0);
        let format = "--format={{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}";
        let address = docker(&["inspect", format, &container]).unwrap();
        let inventory = format!(
            "hosts = ['db']\ntransport = ['docker', 'exec', '-i', '{container}']\n\
             faults = ['pause', 'commands']\n[host.db]\naddress = '{}'\n",
            address.trim()
        );
        checkout.write("hosts.toml", &inventory);
        in_container(&container, server.plant);
        let before = in_container(&container, server.inspect);
        assert!(before.contains("planted"), "{before}");
        Some(Self { server, checkout, container, before })
    }

    /// The system file for each way to reach the server.
    fn files(&self) -> [toml::Table; 2] {
        let Server { client, port, settings, .. } = self.server;
        let places = [
            ("compose = 'compose.yml'\nservices = ['db']".to_owned(), "running-project = true"),
            (format!("runs = 'port:{port}'\nrestart = 'false'"), "on = 'ssh:hosts.toml'"),
        ];
        places.map(|(system, test)| {
            let test = format!("{test}\nfaults = 'none'\ntime = '1s'\nrate = 100\nsettle = '10ms'");
            let text = format!(
                "[system]\nname = 'db'\n{system}\n[test]\n{test}\n[client]\n{client} = {settings}"
            );
            text.parse().unwrap()
        })
    }

    fn run(&self, file: &toml::Table, command: &[&str]) -> (i32, String) {
        self.checkout.write("tribunal.toml", &file.to_string());
        tribunal(self.checkout.path(), command)
    }

    fn assert_unchanged(&self, what: &str) {
        assert_eq!(in_container(&self.container, self.server.inspect), self.before, "{what}");
    }
}

/// `place` is a position in [`Planted::files`].
fn every_workload_leaves_the_data(server: &'static Server, place: usize) {
    let Some(planted) = Planted::start(server) else { return };
    let (mut file, mut verdicts) = (planted.files()[place].clone(), 0);
    for interface in Interface::ALL {
        file["system"].as_table_mut().unwrap().insert("serves".into(), interface.name().into());
        // A file is refused before it reaches the server if its client lacks the workload.
        for workload in workloads::catalogue::all().filter(|it| it.interface == interface) {
            let (code, text) = planted.run(&file, &["run", "--workload", workload.name]);
            assert!([0, 2, 64].contains(&code), "{} {}: {text}", server.client, workload.name);
            verdicts += usize::from(code != 64);
        }
    }
    assert!(verdicts > 0, "{} has no workload", server.client);
    planted.assert_unchanged(server.client);
}

#[test]
fn every_client_has_a_server_here_or_is_refused() {
    for driver in drivers::all().filter(|it| !it.keys().is_empty()) {
        let is_refused =
            !driver.unconfined_writes(&ClientConfig::default(), Interface::Kv).is_empty();
        assert!(is_refused || SERVERS.iter().any(|it| it.client == driver.name()), "{driver:?}");
    }
}

#[test]
fn no_workload_of_any_client_changes_the_data_of_a_running_project() {
    SERVERS.iter().for_each(|server| every_workload_leaves_the_data(server, 0));
}

#[test]
fn no_workload_of_any_client_changes_the_data_of_an_ssh_service() {
    SERVERS.iter().for_each(|server| every_workload_leaves_the_data(server, 1));
}

/// The path of every table of the schema that can be marked as safe, with a key that sends
/// something.
fn marked_places(
    schema: &Value,
    path: &[String],
    found: &mut BTreeSet<(Vec<String>, &'static str)>,
) {
    let properties = &schema["properties"];
    let sending =
        ["run", "request", "send", "program"].into_iter().filter(|key| !properties[key].is_null());
    found.extend(sending.map(|key| (path.to_vec(), key)));
    let named = [(&"some".to_owned(), &schema["additionalProperties"])];
    for (name, inner) in properties.as_object().into_iter().flatten().chain(named) {
        if inner.is_object() {
            marked_places(inner, &[path, std::slice::from_ref(name)].concat(), found);
        }
    }
    schema["anyOf"].as_array().into_iter().flatten().for_each(|it| marked_places(it, path, found));
}

/// Sets a value below a path of tables.
fn insert(file: &toml::Table, path: &[String], value: &Value) -> toml::Table {
    let mut json = json!(file);
    *path.iter().fold(&mut json, |table, key| &mut table[key]) = value.clone();
    serde_json::from_value(json).unwrap()
}

#[test]
fn whatever_could_destroy_planted_data_is_refused_with_its_line() {
    let Some(planted) = Planted::start(&SHOP) else { return };
    let schema =
        serde_json::from_str(&tribunal(planted.checkout.path(), &["schema", "system"]).1).unwrap();
    let mut places = BTreeSet::new();
    marked_places(&schema, &[], &mut places);
    places.insert((words("client login").into_iter().map(String::from).collect(), "send"));
    let mut refusals = 0;
    for file in planted.files() {
        for (path, key) in &places {
            let mut table = match *key {
                "run" => json!({ "run": "rm /tmp/orders" }),
                "request" => json!({ "request": "POST /reset" }),
                "send" => json!({ "send": "DELETE /orders/1", "ok": [200] }),
                _ => json!({ "program": "true" }),
            };
            let mut file = file.clone();
            match Vec::from_iter(path.iter().map(String::as_str))[..] {
                ["workload", ..] => file = insert(&file, &path[..1], &json!({ "checker": "true" })),
                ["client", "login"] => table["session"] = json!({ "Cookie": "{cookies}" }),
                ["effects", ..] => {
                    let submit = json!({ "send": "POST /kv/{value}", "ok": [200] });
                    file = insert(&file, &["client".into(), "submit".into()], &submit);
                    file = insert(&file, &path[..1], &json!({ "request": "GET /kv/1" }));
                }
                // It runs only on local nodes.
                ["cluster", "prepare"] => continue,
                _ => {}
            }
            let (code, text) = planted.run(&insert(&file, path, &table), &["run"]);
            assert_eq!(code, 64, "{path:?} {key}: {text}");
            if text.contains("that the run does not own") {
                assert!(text.contains(": line ") && text.contains("safe = true"), "{text}");
                refusals += 1;
            }
        }
    }
    assert!(refusals > places.len(), "{refusals} refusals for {places:?}");
    for (pool, send) in [("key", "DELETE /orders/{key}"), ("order", "PUT /orders/{order}/{key}")] {
        let operations = json!({ "change": { "keyed": true, "send": send } });
        let pools = json!({ pool: "1..9" });
        let workload = json!({ "checker": "true", "pools": pools, "operations": operations });
        let mut file = insert(&planted.files()[0], &["workload".into()], &workload);
        file["client"].as_table_mut().unwrap().retain(|key, _| key == "http");
        let (code, text) = planted.run(&file, &["run"]);
        assert!(code == 64 && text.contains("that the run does not own"), "{send}: {text}");
    }
    planted.assert_unchanged("a refused file");
    // The control: the mark lets the same step through.
    let setup = json!({ "request": "POST /reset", "safe": true });
    let (code, text) = planted
        .run(&insert(&planted.files()[1], &["cluster".into(), "setup".into()], &setup), &["run"]);
    assert_eq!(
        (code, in_container(&planted.container, SHOP.inspect)),
        (0, String::new()),
        "{text}"
    );
}

#[test]
fn every_command_passes_the_gate_and_leaves_what_is_in_the_engine() {
    let Some(planted) = Planted::start(&SHOP) else { return };
    // Under the names and labels that are most like those of a run.
    let name = format!("tribunal-run-{}-planted", std::process::id());
    let (tag, label) =
        (format!("tribunal:{name}"), format!("--label=com.docker.compose.project={name}"));
    let objects = [
        ("image", vec!["tag", &planted.checkout.image, &tag], &tag),
        ("volume", vec!["volume", "create", &label, &name], &name),
        ("network", vec!["network", "create", &label, &name], &name),
        ("container", vec!["create", &label, "--name", &name, &tag, "true"], &name),
    ];
    objects.iter().for_each(|(_, create, _)| assert!(docker(create).is_some()));
    planted.checkout.write("suite.toml", "[[test]]\nname = 'a'\ntarget = 'tribunal.toml'\n");
    let commands = [
        "run",
        "run --dry-run",
        "run --workload all",
        "try",
        "exec --safe -- true",
        "hunt --seeds 1 --time 20s --run-time 2s --faults pause",
        "suite",
        "inventory tribunal.toml",
    ];
    for (file, is_ssh) in planted.files().into_iter().zip([false, true]) {
        let resets = insert(
            &file,
            &["cluster".into(), "setup".into()],
            &json!({ "request": "POST /reset" }),
        );
        for command in commands.into_iter().filter(|it| is_ssh || !it.starts_with("inventory")) {
            let (code, text) = planted.run(&resets, &words(command));
            assert!(code != 0 && text.contains("that the run does not own"), "{command}: {text}");
            let (code, text) = planted.run(&file, &words(command));
            assert!([0, 2].contains(&code), "{command}: {text}");
        }
        let removal = ["exec", "--", "docker", "exec", &planted.container, "rm", "/tmp/orders"];
        let (code, text) = planted.run(&file, &removal);
        assert!(code == 64 && text.contains("add --safe"), "{text}");
        assert_eq!(planted.run(&file, &["run"]).0, 0);
        for command in ["replay latest", "shrink latest", "heal", "doctor --on docker"] {
            planted.run(&file, &words(command));
        }
        planted.assert_unchanged("a command");
    }
    let missing = Vec::from_iter(
        objects.iter().rev().filter(|(kind, _, name)| docker(&[kind, "rm", name]).is_none()),
    );
    assert!(missing.is_empty(), "{missing:?}");
}
