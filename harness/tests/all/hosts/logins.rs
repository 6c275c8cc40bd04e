//! Logging in where `ssh` does, and nowhere else.

use super::{Staging, namespace};
use std::fs;

#[test]
fn a_proxy_command_and_a_transport_work_and_a_revoked_key_does_not() {
    let Some(staging) = Staging::set_up() else { return };
    let read = |file: &str| fs::read_to_string(staging.folder.path().join(file)).expect("a file");
    staging.write("config", &(read("config") + "Host b\n ProxyCommand ssh -W %h:%p c\n"));
    let transport = format!(
        "['ip', 'netns', 'exec', '{}', 'env', 'HOME={}']",
        namespace("{host}"),
        staging.folder.path().display()
    );
    staging.write(
        "hosts.toml",
        &format!("hosts = ['c']\ntransport = {transport}\nhost.c.address = '10.98.0.4'\n"),
    );
    for hosts in ["a,b", "hosts.toml"] {
        let (code, text) =
            staging.said(&format!("run raft --on ssh:{hosts} --faults none --time 2s --rate 50"));
        assert_eq!(code, Some(0), "{text}");
    }
    let revoked =
        ["a", "b"].map(|host| format!("@revoked * {}", read(&format!("host-{host}.pub"))));
    staging.write("known", &(read("known") + &revoked.concat()));
    for host in ["a", "b"] {
        let (code, text) = staging.said(&format!("run raft --on ssh:{host}"));
        assert!(code == Some(10) && text.to_lowercase().contains("revoked"), "{text}");
    }
}
