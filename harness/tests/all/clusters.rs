//! Roles, set-up steps and leaders, against real Redis and etcd servers.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use crate::real_servers::{Descriptions, require_etcd, require_redis};
use crate::support::machine::require_namespaces;
use crate::support::{UNTIL_VIOLATION, tribunal};
use serde_json::Value;
use std::fs;
use std::path::Path;

/// The notes of the latest run about faults at this step, such as `installed`.
pub(crate) fn fault_notes(directory: &Path, step: &str) -> Vec<Value> {
    let (_, history) = tribunal(directory, &["export", "latest", "--format", "jsonl"]);
    let events = history.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    events.map(|event| event["value"].clone()).filter(|note| note["step"] == step).collect()
}

fn read(directory: &Path, file: &str) -> String {
    fs::read_to_string(directory.join("store/latest").join(file)).unwrap()
}

#[test]
fn isolating_the_master_of_a_sentinel_cluster_loses_writes() {
    if !require_redis() {
        return;
    }
    let redis = Descriptions::of("redis");
    // The tests need only the package of the server, which can be a sentinel.
    redis.edit("sentinel.toml", "redis-sentinel = ", "redis-cli = ");
    redis.edit(
        "sentinel.toml",
        "redis-sentinel {file:sentinel.conf}",
        "redis-server {file:sentinel.conf} --sentinel",
    );
    redis.write("faults.txt", "isolate the leader\nwait for a new leader\nwait 2s\nheal\nend\n");
    let flags =
        "--scenario faults.txt --time 5m --rate 100 --settle 1s --check converge-within=25s";
    let text = redis.expect(1, "sentinel.toml", flags);
    assert!(text.contains("acknowledged by redis-") && !text.contains("changes: 0"), "{text}");
    assert!(read(redis.0.path(), "nodes/sentinel-1/stderr.log").contains("+switch-master"));
    assert!(read(redis.0.path(), "commands.log").contains("== redis-2: redis-cli"));
    assert!(read(redis.0.path(), "tested.json").contains("\"version\": \"redis "));
}

#[test]
fn each_way_to_find_the_leader_kills_the_one_that_etcd_logs() {
    if !require_etcd() {
        return;
    }
    let status = "etcdctl --endpoints {ip}:2379 endpoint status";
    for leader in [
        String::new(),
        "[leader]\nlog = 'became leader at term'".to_owned(),
        "[leader]\nrequest = 'GET /metrics'\ncontains = 'etcd_server_is_leader 1'".to_owned(),
        format!("[leader]\nrun = '{status}'\ncontains = 'B, true,'"),
    ] {
        let etcd = Descriptions::of("etcd");
        etcd.edit("kv.toml", "[client]", &format!("{leader}\n[client]"));
        // A busy machine must not cause an election of its own.
        etcd.edit("kv.toml", "timeout 500", "timeout 1500");
        etcd.write(
            "faults.txt",
            "wait 1s; kill the leader; wait for a new leader; heal; wait 1s; end",
        );
        etcd.expect(0, "kv.toml", "--scenario faults.txt --time 5m --rate 50 --settle 100ms");
        let kill = &fault_notes(etcd.0.path(), "installed")[0];
        let victim = &kill["text"].as_str().unwrap()[..2];
        let log = read(etcd.0.path(), &format!("nodes/{victim}/stderr.log"));
        let first_life = log.split("etcd Version").nth(1).unwrap();
        let version = first_life.split_whitespace().nth(1).unwrap();
        assert!(read(etcd.0.path(), "report.html").contains(&format!("<bdi>etcd {version}</bdi>")));
        let state = first_life
            .lines()
            .rfind(|line| line.contains(" became ") && line.contains(" at term "));
        assert!(state.unwrap().contains("became leader"), "{leader}\n{kill}\n{first_life}");
    }
}

#[test]
fn a_declared_version_is_masked_and_its_failure_does_not_fail_the_run() {
    if !require_etcd() {
        return;
    }
    let etcd = Descriptions::of("etcd");
    let steps =
        "version = [{ on = 'n1', run = 'echo v7 {env:PASSWORD}' }, { on = 'n2', run = 'false' }]";
    etcd.edit("kv.toml", "[client]", &format!("[cluster]\n{steps}\n[client]"));
    etcd.expect(0, "kv.toml", "--faults none --time 2s --rate 100 --settle 100ms");
    let page = read(etcd.0.path(), "report.html");
    for version in ["<bdi>v7 ", "<bdi>version unknown: exit code 1", "<bdi>etcd 3."] {
        assert!(page.contains(version), "{version}");
    }
    assert!(!(page + &read(etcd.0.path(), "tested.json")).contains("sesame"));
}

#[test]
fn bundled_nodes_log_their_elections_recoveries_and_snapshots() {
    let directory = tempfile::tempdir().unwrap();
    let scenario = "wait 2s; kill all; heal; wait 2s; end";
    let flags = "run raft --nodes 3 --time 5m --rate 100 --set snapshot-every=10 --scenario";
    let (code, text) =
        tribunal(directory.path(), &Vec::from_iter(flags.split(' ').chain([scenario])));
    assert_eq!(code, 0, "{text}");
    let page = read(directory.path(), "report.html");
    for line in ["became the leader in term", "recovered from disk: start 2", "with a snapshot of"]
    {
        assert!(page.contains(line), "{line}");
    }
}

#[test]
fn a_compare_and_set_by_version_is_checked() {
    if !require_etcd() {
        return;
    }
    let etcd = Descriptions::of("etcd");
    let requests = r#"
key-prefix = "app/"
[client.read]
send    = "POST /v3/kv/range"
body    = '{"key":"{encode:{key}}"}'
ok      = { "200 /count=1" = "{decode:/kvs/0/value}", "200" = "nil" }
version = "{body:/kvs/0/mod_revision}"
[client.cas]
send = "POST /v3/kv/txn"
body = """{"compare":[{"key":"{encode:{key}}","target":"MOD","mod_revision":"{version}"}],
  "success":[{"request_put":{"key":"{encode:{key}}","value":"{encode:{to}}"}}]}"""
ok   = ["200 /succeeded=true"]
fail = [200]
[client.write]
send = "POST /v3/kv/put"
body = '{"key":"{encode:{key}}","value":"{encode:{value}}"}'
ok   = [200]
"#;
    etcd.edit(
        "kv.toml",
        "etcd = \"http://{ip}:2379\"",
        &format!("http = \"http://{{ip}}:2379\"{requests}"),
    );
    let load = "--faults none --keys 1 --mix 1,1,4 --settle 100ms";
    etcd.expect(0, "kv.toml", &format!("{load} --time 3s --rate 500"));
    // A comparison that always holds lets a write come between the two steps.
    etcd.edit(
        "kv.toml",
        "\"mod_revision\":\"{version}\"",
        "\"result\":\"NOT_EQUAL\",\"mod_revision\":\"-{version}\"",
    );
    etcd.expect(1, "kv.toml", &format!("{load} {UNTIL_VIOLATION}"));
}

#[test]
fn clients_reach_a_server_by_the_name_of_its_role_and_store_padded_strings() {
    if !require_redis() {
        return;
    }
    let redis = Descriptions::of("redis");
    let file = r#"
[system]
name = "named"
[roles.db]
start = "redis-server {file:redis.conf} --bind {name}"
[roles.idle]
with  = "db"
start = "sleep 600"
[cluster]
teardown = ["redis-cli -h db keys *", "redis-cli -h db --bigkeys"]
[client]
redis      = "redis://db:6379"
key-prefix = "shop:"
values     = "strings"
value-size = 2000
"#;
    redis.write("named.toml", file);
    redis.expect(0, "named.toml", "--faults none --time 2s --rate 100 --settle 100ms");
    let log = read(redis.0.path(), "commands.log");
    assert!(log.contains("\nshop:") && log.contains("has 2000 bytes"), "{log}");
    // Any process of a node takes the node with it.
    redis.write("idle.sh", "until redis-cli -h db keys 'shop:*' | grep shop; do sleep 0.2; done");
    redis.edit("named.toml", "sleep 600", "sh idle.sh");
    let flags = format!("--faults none --rate 100 --settle 100ms {UNTIL_VIOLATION}");
    let text = redis.expect(1, "named.toml", &flags);
    assert!(text.contains("the process of role idle exited"), "{text}");
}

#[test]
fn a_failing_set_up_step_shows_its_output() {
    if !require_namespaces() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let file = "[system]\nname = 'x'\n[roles.db]\nstart = 'python3 -m http.server 8000'\nready = 8000\n\
                [cluster]\nsetup = { run = ['sh', '-c', 'echo no room on {name}; exit 3'], \
                retry = false }\n\
                [client]\netcd = 'http://{ip}:8000'\n";
    fs::write(directory.path().join("tribunal.toml"), file).unwrap();
    let (code, text) = tribunal(directory.path(), &["run"]);
    assert!(code == 10 && text.contains("exit code 3\n  | no room on db"), "{text}");
}

#[test]
fn an_unknown_name_is_shown_with_its_line_and_the_nearest_one() {
    let directory = tempfile::tempdir().unwrap();
    let file = "[system]\nname = 'x'\n[roles.store]\ncount = 2\nstart = 'db {nodes.store:{ip}}'\n\
                [cluster]\nsetup = { on = 'store-1', run = 'init' }\n[client]\nredis = 'redis://{ip}'\n";
    for (right, wrong, line, nearest) in [
        ("count", "cuont", 4, "count"),
        ("nodes.store", "nodes.stor", 5, "nodes.store"),
        ("{ip}}", "{pi}}", 5, "ip"),
        ("store-1", "store-11", 7, "store-1"),
    ] {
        fs::write(directory.path().join("tribunal.toml"), file.replace(right, wrong)).unwrap();
        let (code, text) = tribunal(directory.path(), &["run"]);
        let (_, hint) = text.split_once("did you mean").unwrap_or_default();
        assert!(
            code == 64 && text.contains(&format!("line {line},")) && text.contains('^'),
            "{text}"
        );
        assert!(hint.contains(nearest) && !directory.path().join("store").exists(), "{text}");
    }
}
