//! A login user who is not root, and a service of another user.

use super::existing_service::{redis_cli, set_up};
use super::{namespace, run};
use test_support::prerequisite::{Prerequisite, require_command};

/// Runs a command as `nobody`. The rules of `sudo` are replaced only in its own mount namespace.
const LOGIN: &str = r#"
    mount --bind "$HOME/sudoers" /etc/sudoers &&
    exec setpriv --reuid 65534 --regid 65534 --clear-groups "$@""#;

#[test]
fn a_port_of_another_user_is_found_through_sudo_or_other_selectors_are_named() {
    let has_sudo = require_command(Prerequisite::Ssh, &["sudo", "--version"]);
    let Some(mut staging) = has_sudo.then(set_up).flatten() else { return };
    staging.start_redis("a", "0.0.0.0", 6379);
    let home = staging.folder.path().display().to_string();
    run(&["chown", "65534", &home]);
    staging.write("login.sh", LOGIN);
    let transport = format!(
        "ip netns exec {} env -u XDG_CACHE_HOME HOME={home} unshare --mount sh {home}/login.sh",
        namespace("a")
    );
    let transport = Vec::from_iter(transport.split(' '));
    staging.write(
        "hosts.toml",
        &format!(
            "hosts = ['a']\nfaults = ['pause']\ntransport = {transport:?}\n\
             host.a.address = '10.98.0.2'\n"
        ),
    );
    let by_name = staging.read("redis.toml");
    staging.write("port.toml", &by_name.replace("'redis-server'", "'port:6379'"));

    staging.write("sudoers", "root ALL=(ALL) ALL\n");
    let (code, text) = staging.said("run port.toml --on ssh:hosts.toml --dry-run");
    let advice = "set `runs` to its process name, pid-file:/PATH";
    assert!(code == Some(10) && text.contains(advice) && text.contains("sudo:"), "{text}");
    let (code, text) = staging.said("run redis.toml --on ssh:hosts.toml --dry-run");
    assert_eq!(code, Some(0), "{text}");

    staging.write("sudoers", "nobody ALL=(ALL) NOPASSWD: ALL\n");
    staging.write("faults.txt", "wait 1s; pause n1; wait 1s; heal; wait 1s; end");
    let flags = "--scenario faults.txt --time 5m --rate 50 --settle 100ms --op-timeout 5s";
    let (code, text) = staging.said(&format!("run port.toml --on ssh:hosts.toml {flags}"));
    assert!(code == Some(0) && text.contains("1 observed, 1 healed"), "{text}");
    assert_eq!(redis_cli("a", "ping"), "PONG");
}
