//! `heal` finds what suites have left on hosts, with or without their files.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::existing_service::{SHORT, redis_cli, set_up};
use super::{CONTROLLER, Staging, within};
use nix::sys::signal::{Signal, kill};
use std::fs;

const START: &str = "redis-server --daemonize yes --protected-mode no --save '' --pidfile ~/pid";
const HEAL: &str = "heal --on ssh:hosts.toml";

/// A Redis on the hosts a and b, which `start.sh` restarts.
pub(super) fn two_services() -> Option<Staging> {
    let mut staging = set_up()?;
    staging.start_redis("a", "0.0.0.0", 6379);
    staging.start_redis("b", "0.0.0.0", 6379);
    let system = staging.read("redis.toml").replace("touch ~/restarted", "sh ~/start.sh");
    staging.write("redis.toml", &system);
    staging.write("start.sh", START);
    Some(staging)
}

impl Staging {
    pub(super) fn delete(&self, directories: &[&str]) {
        for directory in directories {
            fs::remove_dir_all(self.folder.path().join(directory)).unwrap();
        }
    }

    fn write_suite(&self, hosts: &str, settings: &str) {
        self.write("hosts.toml", &format!("hosts = [{hosts}]\nfaults = ['kill', 'pause']\n"));
        let test = "[[test]]\nname = 'faults'\ntarget = 'redis.toml'\non = 'ssh:hosts.toml'\n";
        self.write("suite.toml", &format!("{test}rate = 20\nsettle = '100ms'\n{settings}"));
    }
}

#[test]
fn the_inventory_is_enough_after_a_suite_was_killed_and_its_files_were_deleted() {
    let Some(staging) = two_services() else { return };
    let settings = "claim = 'eventual'\ntime = '10m'\nscenario = 'kill n1; pause n2; wait 9m'";
    staging.write_suite("'a', 'b'", settings);
    let mut suite = staging.spawn("suite");
    let has_faults = || Staging::find("b", ":6379")[0].1 && redis_cli("a", "ping").is_empty();
    assert!(within(120, has_faults), "{}", staging.read("output"));
    staging.expect_ending("heal", 0, "skipped: it is still active");
    staging.expect_ending(HEAL, 12, "another run holds this host");
    assert!(has_faults() && suite.try_wait().unwrap().is_none());

    // Any survivor, here or on a host, would undo the faults by itself.
    let agents = ["a", "b"].into_iter().flat_map(|host| Staging::find(host, " host"));
    let processes = Vec::from_iter(agents.chain(Staging::find(CONTROLLER, "tribunal")));
    for signal in [Signal::SIGSTOP, Signal::SIGKILL] {
        // Children come first: the kernel resumes a stopped process group that loses its parent.
        for (pid, _) in processes.iter().rev() {
            let _ = kill(*pid, signal);
        }
    }
    suite.wait().unwrap();
    staging.delete(&["suite-results", "state"]);
    fs::remove_file(staging.folder.path().join("redis.toml")).unwrap();
    staging.expect_ending("heal", 0, "no remote host was asked");
    staging.expect_ending(&format!("{HEAL} --check"), 12, "b: not undone: pause of redis-server");
    assert!(has_faults());
    staging.expect_ending(HEAL, 0, "a: undone: stop of redis-server; redis-server is up");
    assert_eq!(["a", "b"].map(|host| redis_cli(host, "ping")), ["PONG"; 2]);

    redis_cli("a", "shutdown nosave");
    staging.expect_ending(HEAL, 0, "a: no fault is recorded");
    assert_eq!(redis_cli("a", "ping"), "", "no run has stopped it");
}

#[test]
fn a_suite_that_leaves_a_node_down_exits_with_12_and_stays_registered_until_it_is_healed() {
    let Some(staging) = two_services() else { return };
    staging.write_suite("'a'", "time = '3s'\nscenario = 'kill n1'");
    staging.write("start.sh", "exit 5");
    staging.expect_ending("suite", 12, "run: tribunal heal --store suite-results");
    staging.expect_ending("heal --check --store suite-results", 12, "suite-results: 1 found");
    staging.delete(&["suite-results"]);
    // A command that succeeds without starting the service does not clear the host's record.
    staging.write("start.sh", "true");
    staging.expect_ending("heal", 12, "redis-server is DOWN");
    staging.write("start.sh", START);
    staging.expect_ending("heal", 0, "redis-server is up");
    staging.expect_ending("heal", 0, "tribunal/runs: 0 found");
}

#[test]
fn a_run_needs_no_registry_but_a_fault_needs_its_record_on_the_host() {
    let Some(staging) = two_services() else { return };
    staging.write("hosts.toml", "hosts = ['a']\nfaults = ['kill']\n");
    staging.write("state", "not a directory");
    let records = staging.folder.path().join("cache-a/tribunal/pending");
    std::os::unix::fs::symlink("missing", records).unwrap();
    let before = Staging::find("a", ":6379");
    staging.write("faults.txt", "kill n1");
    let (code, text) =
        staging.said(&format!("run redis.toml --on ssh:hosts.toml --scenario faults.txt {SHORT}"));
    assert!(code == Some(2) && text.contains("cannot register the run"), "{code:?}: {text}");
    assert!(staging.read("store/latest/history.jsonl").contains("cannot record the fault"));
    assert_eq!(Staging::find("a", ":6379"), before);
}
