//! What a run takes from its inventory besides the way to the hosts: their names and grants.

use super::Staging;
use super::existing_service::{redis_cli, set_up};
use std::fs;

/// A Redis on the host `vm1`.
fn redis_on_vm1(grants: &str) -> Option<Staging> {
    let mut staging = set_up()?;
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.write("config", &staging.read("config").replace("Host a\n", "Host vm1\n"));
    staging.write("hosts.toml", &format!("hosts = ['vm1']\nfaults = [{grants}]\n"));
    Some(staging)
}

const RUN: &str = "run redis.toml --on ssh:hosts.toml --scenario faults.txt --time 5m --rate 50 \
                   --settle 100ms --op-timeout 5s";

#[test]
fn steps_may_name_a_host_and_the_stored_run_needs_no_inventory() {
    let Some(staging) = redis_on_vm1("'pause'") else { return };
    let (code, text) =
        staging.said("exec redis.toml --safe --on ssh:hosts.toml -- tribunal do pause vm1");
    assert!(code == Some(0) && text.contains("1 healed"), "{text}");
    staging.write("faults.txt", "wait 1s; pause vm1; wait 1s; heal; wait 1s; end");
    let (code, text) = staging.said(RUN);
    assert!(code == Some(0) && text.contains("1 observed"), "{text}");
    assert_eq!(redis_cli("a", "ping"), "PONG");

    fs::remove_file(staging.folder.path().join("hosts.toml")).expect("the inventory");
    let (code, text) = staging.said("scenario latest");
    assert!(code == Some(0) && text.contains("pause n1"), "{text}");
}

#[test]
fn a_grant_without_a_fault_is_listed_as_not_tested() {
    let Some(staging) = redis_on_vm1("'kill', 'pause', 'clock'") else { return };
    staging.write("faults.txt", "wait 1s; pause n1; wait 1s; heal; wait 1s; end");
    let (code, text) = staging.said(&format!("{RUN} --deny-warnings"));
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    assert!(code == Some(0) && text.contains("did not inject: kill, clock"), "{text}");
}

#[test]
fn a_program_on_the_controller_finds_the_leader_without_the_grant_for_commands() {
    let Some(staging) = redis_on_vm1("'pause'") else { return };
    staging.write("faults.txt", "wait 1s; pause the leader; wait 1s; heal; wait 1s; end");
    let system = staging.read("redis.toml");
    for (key, expected, part) in [("run", 10, "\"commands\""), ("program", 0, "1 observed")] {
        let probe = format!("{key} = 'redis-cli -h {{ip}} role'\ncontains = 'master'\nsafe = true");
        staging.write("redis.toml", &format!("{system}\n[leader]\n{probe}"));
        let (code, text) = staging.said(RUN);
        assert!(code == Some(expected) && text.contains(part), "{key}: {text}");
    }
}
