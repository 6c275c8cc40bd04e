//! Power failures of hosts. A script stands in for the hardware: it ends every process of a host,
//! undoes the agent's unsynced write, and changes the boot id.
//! `scripts/check-vms` tests real machines.

use super::{Staging, existing_service, namespace, within};
use std::fs;
use std::process::Stdio;

const MACHINE: &str = r#"action=$1 host=$2; shift 2
case $action in
on) [ ! -e broken ] && rm -f "off-$host" && date +%s%N >"boot-$host" ;;
halt) rm "boot-$host"; pids=$(ip netns pids "PREFIX$host"); kill -STOP $pids; kill -9 $pids; : ;;
off) sh "$0" halt "$host"
    rm "synced-$host" || printf 0 | tee "cache-$host"/tribunal/runs/*/marker
    touch "off-$host" ;;
shutdown) sh "$0" halt "$host"; rm -r "cache-$host"/tribunal/runs/* ;;
enter) HOME=$PWD XDG_CACHE_HOME=$PWD/cache-$host exec ip netns exec "PREFIX$host" \
    sh -c 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"' "boot-$host" "$@" ;;
esac"#;

const INVENTORY: &str = "hosts = ['a', 'b', 'c']
transport = ['sh', 'machine.sh', 'enter', '{host}']
faults = ['kill', 'clock', 'power']
power-off = 'sh machine.sh off {host}'
power-on = 'sh machine.sh on {host}'
boot-timeout = '1m'
host.a.address = '10.98.0.2'
host.b.address = '10.98.0.3'
host.c.address = '10.98.0.4'
";

const RAFT: &str = "run raft --on ssh:hosts.toml --scenario steps.txt --time 5m --rate 50";

impl Staging {
    /// Writes the inventory with these replacements, and the scenario.
    fn prepare_power(&self, edits: &[(&str, &str)], steps: &str) {
        let inventory = edits.iter().fold(INVENTORY.to_owned(), |it, (a, b)| it.replace(a, b));
        for (name, text) in [
            ("machine.sh", MACHINE.replace("PREFIX", &namespace(""))),
            ("hosts.toml", inventory),
            ("steps.txt", format!("wait 2s; {steps}; heal; wait 3s; end")),
        ] {
            fs::write(self.folder.path().join(name), text).expect("a file");
        }
        for host in super::HOSTS {
            fs::write(self.folder.path().join(format!("boot-{host}")), "first").expect("a file");
        }
    }

    pub(super) fn expect_ending(&self, words: &str, expected: i32, part: &str) {
        let (code, text) = self.said(words);
        assert!(code == Some(expected) && text.contains(part), "{code:?}: {text}");
    }
}

#[test]
fn a_run_continues_after_a_reboot_with_the_files_that_survived() {
    let Some(staging) = Staging::set_up() else { return };
    staging.prepare_power(&[], "power-off n1; heal; wait 2s; power-off all");
    // As if the node had synced its disk just before the first power failure.
    fs::write(staging.folder.path().join("synced-a"), "").expect("a file");
    staging.expect_ending(RAFT, 0, "2 observed, 2 healed");
    let loss = "off {host}; rm -r cache-{host}/tribunal/runs/*/n?/data/*";
    staging.prepare_power(&[("off {host}", loss)], "power-off all");
    staging.expect_ending(RAFT, 1, "INVALID");
}

#[test]
fn a_boot_may_outlast_the_run_and_the_deadline_of_a_restart() {
    let Some(staging) = Staging::set_up() else { return };
    staging.prepare_power(&[("power-on = '", "power-on = 'sleep 25; ")], "power-off all");
    staging.expect_ending(&RAFT.replace("5m", "20s"), 0, "1 observed, 1 healed");
}

#[test]
fn a_host_that_does_not_return_is_named_with_its_command() {
    let Some(staging) = Staging::set_up() else { return };
    let edits = [("off {host}", "off {host}; touch broken"), ("1m", "8s")];
    staging.prepare_power(&edits, "power-off n2");
    staging.expect_ending(RAFT, 12, "restore it with `sh machine.sh on b`");
}

#[test]
fn heal_restores_the_power_and_the_service_after_the_controller_was_killed() {
    let Some(mut staging) = existing_service::set_up() else { return };
    let path = staging.folder.path().to_owned();
    let restart = "redis-server --protected-mode no --daemonize yes";
    let system = fs::read_to_string(path.join("redis.toml")).expect("a file");
    fs::write(path.join("redis.toml"), system.replace("touch ~/restarted", restart))
        .expect("a file");
    staging.start_redis("a", "0.0.0.0", 6379);
    let only_a = [(", 'b', 'c'", ""), ("host.b", "#"), ("host.c", "#")];
    staging.prepare_power(&only_a, "power-off n1; heal; wait 1s; power-off n1; wait 4m");
    let words = RAFT.replace("raft", "redis.toml");
    let mut command = staging.tribunal(&Vec::from_iter(words.split(' ')));
    let mut run = command.stdout(Stdio::null()).spawn().expect("it starts");
    let boot_id = || fs::read_to_string(path.join("boot-a")).ok();
    assert!(within(120, || boot_id().is_some_and(|it| it != "first")));
    // The script is not atomic, and an agent that it has not ended yet would react to the kill.
    assert!(within(120, || path.join("off-a").exists()));
    run.kill().and_then(|()| run.wait()).expect("it ends");
    staging.expect_ending("heal --check", 12, "is OFF");
    staging.expect_ending("heal", 0, "redis-server is up");
}

#[test]
fn heal_with_only_the_inventory_powers_on_only_a_host_that_a_run_has_turned_off() {
    let Some(staging) = super::heal::two_services() else { return };
    let path = staging.folder.path();
    staging.prepare_power(&[(", 'c'", ""), ("host.c", "#")], "power-off n1; wait 4m");
    let mut run = staging.spawn(&(RAFT.replace("raft", "redis.toml") + " --claim eventual"));
    let is_off = || staging.read("store/latest/history.jsonl").contains("installed");
    assert!(within(120, is_off), "{}", staging.read("output"));
    run.kill().and_then(|()| run.wait()).expect("it ends");
    staging.delete(&["store", "state"]);
    staging.expect_ending("heal --on ssh:hosts.toml", 0, "a: powered on");
    assert_eq!(existing_service::redis_cli("a", "ping"), "PONG");
    fs::remove_file(path.join("boot-a")).expect("it is on");
    staging.expect_ending("heal --on ssh:hosts.toml", 12, "a: cannot be reached");
    assert!(!path.join("boot-a").exists());
}

#[test]
fn what_is_no_permitted_power_failure_does_not_pass() {
    let Some(staging) = Staging::set_up() else { return };
    for (edit, steps, code, part) in [
        (("transport", "#"), "power-off n1", 10, "shares its kernel"),
        ((", 'power'", ""), "power-off n1", 64, "needs the grant"),
        (("1m", "1m"), "power-off n1 keeping nothing", 64, "real disks"),
        (("boot-", "max-down = 1\nboot-"), "power-off all", 2, "max-down"),
        (("sh machine.sh off", "false"), "power-off n1", 2, "`false a` failed"),
        (("sh off", "sh halt"), "power-off n1", 2, "an unsynced write survived"),
        (("sh off", "sh shutdown"), "power-off n1", 2, "has shut it down"),
        (("sh machine.sh on ", "echo first >boot-"), "power-off n1", 2, "did not reboot"),
    ] {
        staging.prepare_power(&[edit], steps);
        staging.expect_ending(RAFT, code, part);
    }
}
