//! What a dry run verifies and shows of an existing service.

use super::existing_service::{redis_cli, set_up};
use crate::your_system::said;

#[test]
fn a_dry_run_tests_the_login_and_changes_nothing() {
    let Some(mut staging) = set_up() else { return };
    staging.start_redis("a", "0.0.0.0", 6379);
    assert_eq!(redis_cli("a", "config set requirepass open-sesame"), "OK");
    let system = staging.read("redis.toml").replace("{ip}", ":{env:PASSWORD}@{ip}");
    staging.write("redis.toml", &system);
    let run = |password: &str, flag: &str| {
        let mut command =
            staging.tribunal(&["run", "redis.toml", "--on", "ssh:a", "--faults=none", flag]);
        let output = command.env("PASSWORD", password).output().expect("it starts");
        let text = said(&output);
        assert!(!text.contains("sesame"), "{text}");
        (output.status.code(), text)
    };
    for flag in ["--dry-run", "--time=1s"] {
        let (code, text) = run("shut-sesame", flag);
        assert!(code == Some(10) && text.contains("WRONGPASS"), "{flag}: {text}");
    }
    let (code, text) = run("open-sesame", "--dry-run");
    assert!(code == Some(0) && text.contains("login: accepted"), "{text}");
    let persistence = redis_cli("a", "-a open-sesame info persistence");
    assert!(persistence.contains("rdb_changes_since_last_save:0"), "{persistence}");
}

#[test]
fn a_dry_run_shows_the_host_of_each_node_and_the_effect_of_max_down() {
    let directory = tempfile::tempdir().expect("a directory");
    // The dry run of a bundled system connects to no host.
    let inventory = "hosts = ['vm1', 'vm2', 'vm3']\nfaults = ['kill']\nmax-down = 1\n";
    std::fs::write(directory.path().join("hosts.toml"), inventory).expect("a file");
    let flags = ["--faults=kill-all", "--scenario=kill vm2", "--dry-run"];
    let arguments = [&["run", "raft", "--on=ssh:hosts.toml"][..], &flags].concat();
    let (code, text) = crate::support::tribunal(directory.path(), &arguments);
    assert_eq!(code, 0, "{text}");
    let text = Vec::from_iter(text.split_whitespace().filter(|it| *it != "│")).join(" ");
    for expected in ["n2 vm2 yes yes", "(exceeds max-down)", "max-down = 1:", "steps: kill n2"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
}
