//! `--on ssh:...` against hosts that are network namespaces of this machine, each with an SSH
//! server of its own. It takes root, sshd and ip.

mod conformance;
mod dry_run;
mod existing_service;
mod guard_rails;
mod heal;
mod inventory;
mod logins;
mod power;
mod readme;
mod secrets;
mod sudo;

use crate::support::machine::{require_namespaces, require_root};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use sha2::{Digest, Sha256};
use std::fs;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use test_support::prerequisite::{Prerequisite, require, require_command, require_path};

/// Hosts on a bridge, and the place of the controller. Everything is in namespaces.
struct Staging {
    folder: TempDir,
    servers: Vec<Child>,
}

/// Where the controller is, and where the bridge is.
const CONTROLLER: &str = "controller";
const BRIDGE: &str = "bridge";
const HOSTS: [&str; 3] = ["a", "b", "c"];

/// A login that greets and warns before it runs the command, as many do.
const TALKATIVE_SHELL: &str =
    r#"printf 'Welcome'; echo 'warning: setlocale' >&2; eval "$SSH_ORIGINAL_COMMAND""#;

/// Named after the thread of the test, so that tests overlap in one process or in several.
fn namespace(name: &str) -> String {
    format!("tribunal-test-{}-{name}", nix::unistd::gettid())
}

fn run(words: &[&str]) -> Output {
    let output = Command::new(words[0]).args(&words[1..]).output();
    let output = output.unwrap_or_else(|error| panic!("{words:?}: {error}"));
    let complaint = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{words:?}: {complaint}");
    output
}

fn ip(words: &str) {
    let words: Vec<&str> = std::iter::once("ip").chain(words.split(' ')).collect();
    run(&words);
}

impl Staging {
    /// Nothing where something is missing.
    fn set_up() -> Option<Self> {
        let can_run = require_root()
            && require_namespaces()
            && require_path(Prerequisite::Ssh, "/usr/sbin/sshd")
            && require_path(Prerequisite::Ssh, "/usr/bin/ssh-keygen")
            && require_command(Prerequisite::Namespaces, &["ip", "netns", "list"]);
        if !can_run {
            return None;
        }
        let folder = tempfile::tempdir().expect("a folder");
        let mut staging = Self { folder, servers: Vec::new() };
        let bridge = namespace(BRIDGE);
        ip(&format!("netns add {bridge}"));
        ip(&format!("-n {bridge} link add br0 type bridge"));
        ip(&format!("-n {bridge} link set br0 up"));
        let path = staging.folder.path().to_owned();
        let at = |name: &str| path.join(name).display().to_string();
        run(&["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", &at("key")]);
        fs::create_dir_all("/run/sshd").expect("the folder that sshd wants");
        let (mut config, mut known) = (String::new(), String::new());
        for (number, name) in (1..).zip([CONTROLLER].into_iter().chain(HOSTS)) {
            let host = namespace(name);
            ip(&format!("netns add {host}"));
            ip(&format!("-n {bridge} link add v{number} type veth peer name eth0 netns {host}"));
            ip(&format!("-n {bridge} link set v{number} master br0 up"));
            ip(&format!("-n {host} addr add 10.98.0.{number}/24 dev eth0"));
            ip(&format!("-n {host} link set eth0 up"));
            ip(&format!("-n {host} link set lo up"));
            if name == CONTROLLER {
                continue;
            }
            let own = at(&format!("host-{name}"));
            run(&["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", &own]);
            let key = fs::read_to_string(format!("{own}.pub")).expect("a key");
            known += &format!("10.98.0.{number} {key}");
            config += &format!(
                "Host {name}\n HostName 10.98.0.{number}\n User root\n IdentityFile {}\n \
                 UserKnownHostsFile {}\n",
                at("key"),
                at("known")
            );
            let file = at(&format!("sshd-{name}"));
            let text = format!(
                "HostKey {own}\nAuthorizedKeysFile {}\nStrictModes no\nPasswordAuthentication no\n\
                 PidFile none\nSetEnv HOME={} XDG_CACHE_HOME={}\nForceCommand {TALKATIVE_SHELL}\n",
                at("key.pub"),
                path.display(),
                at(&format!("cache-{name}"))
            );
            fs::write(&file, text).expect("a file");
            let mut command = Command::new("ip");
            command.args(["netns", "exec", &host, "/usr/sbin/sshd", "-D", "-e", "-f", &file]);
            let log = fs::File::create(at(&format!("log-{name}"))).expect("a file");
            let server = command.stdin(Stdio::null()).stderr(log).spawn();
            staging.servers.push(server.expect("an SSH server"));
        }
        fs::write(at("known"), known).expect("a file");
        fs::write(at("config"), config).expect("a file");
        // The only door to another configuration is the client's own flag.
        fs::create_dir(at("bin")).expect("a folder");
        let client = format!("#!/bin/sh\nexec /usr/bin/ssh -F {} \"$@\"\n", at("config"));
        fs::write(at("bin/ssh"), client).expect("a file");
        run(&["chmod", "+x", &at("bin/ssh")]);
        for host in HOSTS {
            let log = || fs::read_to_string(at(&format!("log-{host}"))).expect("a file");
            assert!(within(60, || log().contains("Server listening")), "{}", log());
        }
        staging.fill_caches();
        Some(staging)
    }

    /// Gives the hosts the program, as after an earlier run: copying a test build takes seconds of
    /// CPU time for each.
    fn fill_caches(&self) {
        let program = env!("CARGO_BIN_EXE_tribunal");
        let digest = Sha256::digest(fs::read(program).expect("the program"));
        let name = Vec::from_iter(digest.iter().map(|byte| format!("{byte:02x}"))).concat();
        for host in HOSTS {
            let cache = self.folder.path().join(format!("cache-{host}/tribunal"));
            fs::create_dir_all(&cache).expect("a folder");
            std::os::unix::fs::symlink(program, cache.join(&name)).expect("a link");
        }
    }

    /// The program, as a user of the controller's machine starts it.
    fn tribunal(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &namespace(CONTROLLER), env!("CARGO_BIN_EXE_tribunal")]);
        let path = std::env::var("PATH").unwrap_or_default();
        command.env("PATH", format!("{}:{path}", self.folder.path().join("bin").display()));
        command.env("XDG_STATE_HOME", self.folder.path().join("state"));
        command.args(arguments).current_dir(self.folder.path()).stdin(Stdio::null());
        command
    }

    /// Runs the program to its end: its exit code, and what it printed.
    fn said(&self, words: &str) -> (Option<i32>, String) {
        let words: Vec<&str> = words.split(' ').collect();
        let output = self.tribunal(&words).output().expect("it starts");
        let text = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&text).into_owned())
    }

    /// The processes of a host that are ours, and whether they are stopped.
    fn processes(host: &str) -> Vec<bool> {
        let pids = run(&["ip", "netns", "pids", &namespace(host)]).stdout;
        let pids = String::from_utf8_lossy(&pids).into_owned();
        let state = |pid: &str| {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
            let is_server = stat.contains("(sshd") || stat.contains("(ssh");
            (!is_server).then(|| stat.rsplit(") ").next().is_some_and(|rest| rest.starts_with('T')))
        };
        pids.lines().filter_map(state).collect()
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        for server in &mut self.servers {
            let _ = server.kill();
            let _ = server.wait();
        }
        for name in HOSTS.into_iter().chain([CONTROLLER, BRIDGE]) {
            // A failed test may leave its controller or a daemon running.
            let listing = Command::new("ip").args(["netns", "pids", &namespace(name)]).output();
            let pids = listing.map_or_default(|output| output.stdout);
            for pid in String::from_utf8_lossy(&pids).lines().flat_map(str::parse) {
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
            let _ = Command::new("ip").args(["netns", "del", &namespace(name)]).output();
        }
    }
}

/// Whether something comes true within so many seconds.
pub(crate) fn within(seconds: u64, is_true: impl Fn() -> bool) -> bool {
    let deadline = Instant::now() + Duration::from_secs(seconds);
    while !is_true() {
        if Instant::now() > deadline {
            return false;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    true
}

#[test]
fn nodes_on_hosts_meet_faults_and_leave_nothing_behind() {
    let Some(staging) = Staging::set_up() else { return };
    // This host needs a copy of the program.
    fs::remove_dir_all(staging.folder.path().join("cache-a")).expect("the cache");
    let text = "hosts = ['a', 'b', 'c']\nfaults = ['kill', 'pause', 'links']\n";
    fs::write(staging.folder.path().join("staging.toml"), text).expect("a file");
    let output = staging.tribunal(&["inventory", "staging.toml"]).output().expect("it starts");
    let seen = String::from_utf8_lossy(&output.stdout).into_owned();
    let refusal = seen.lines().find(|line| line.contains("links REFUSED"));
    assert!(output.status.success() || refusal.is_some(), "{seen}{output:?}");
    let has_links = require(Prerequisite::PacketQueue, refusal.map(str::to_owned));
    // Steps wait for each other. A plan by the clock drops faults on a slow machine.
    let verbs = &["pause", "kill", "isolate"][..if has_links { 3 } else { 2 }];
    let step = |verb| format!("wait 1s; {verb} the leader; wait for a new leader; heal; ");
    let steps = verbs.iter().map(step).collect::<String>() + "wait 2s; end";
    let arguments = ["run", "raft", "--on", "ssh:staging.toml", "--scenario", &steps];
    let more = ["--time", "5m", "--rate", "100"];
    let output = staging.tribunal(&[&arguments[..], &more].concat()).output().expect("it starts");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!(output.status.code(), Some(0), "{text}{}", String::from_utf8_lossy(&output.stderr));
    let faults = format!("faults: {0} requested, {0} observed, {0} healed", verbs.len());
    assert!(text.contains("VALID: raft") && text.contains(&faults), "{text}");
    assert!(within(30, || HOSTS.iter().all(|host| Staging::processes(host).is_empty())));
    let left = fs::read_dir(staging.folder.path().join("cache-a/tribunal")).expect("the cache");
    assert_eq!(left.count(), 1, "only the program stays");

    // A run of the simulator can be replayed on the hosts, if there is one for each node.
    let said = |words: &str| staging.said(words);
    assert_eq!(said("run raft --on sim --nodes 3 --faults none --time 2s").0, Some(0));
    let (code, text) = said("replay latest --on ssh:a,b");
    assert!(code == Some(64) && text.contains("has 2 nodes, but the run has 3"), "{text}");
    let (code, text) = said("replay latest --on ssh:a,b,c");
    assert!(code == Some(0) && text.contains("ssh (3 hosts)"), "{text}");

    // A fault that the inventory withholds is refused for that reason.
    let text = "hosts = ['a', 'b', 'c']\nfaults = ['pause']\n";
    fs::write(staging.folder.path().join("careful.toml"), text).expect("a file");
    let (code, text) = said("run raft --on ssh:careful.toml --faults kill,pause");
    assert!(code == Some(10) && text.contains("does not grant \"kill\""), "{text}");

    // A controller that dies in the middle of a pause leaves nothing, either.
    let arguments = ["run", "raft", "--on", "ssh:a,b,c", "--scenario", "pause n1; wait 4m"];
    let long = ["--time", "5m", "--rate", "50"];
    let mut command = staging.tribunal(&[&arguments[..], &long].concat());
    let mut controller = command.stdout(Stdio::null()).spawn().expect("it starts");
    let is_paused = || HOSTS.iter().any(|host| Staging::processes(host).contains(&true));
    assert!(within(120, is_paused), "a node is paused");
    controller.kill().expect("it runs");
    controller.wait().expect("it ends");
    assert!(within(30, || HOSTS.iter().all(|host| Staging::processes(host).is_empty())));
}

#[test]
fn a_host_that_cannot_be_reached_is_named_with_the_next_step() {
    let folder = tempfile::tempdir().expect("a folder");
    let (code, text) = crate::support::tribunal(folder.path(), &["run", "raft", "--on", "ssh:"]);
    assert_eq!(code, 64, "{text}");
    assert!(text.contains("specify the hosts"), "{text}");
    let words = ["run", "raft", "--on", "ssh:no.such.host.invalid", "--time", "1s"];
    let (code, text) = crate::support::tribunal(folder.path(), &words);
    assert_eq!(code, 10, "{text}");
    assert!(
        text.contains("no.such.host.invalid: ") && text.contains("tribunal inventory"),
        "{text}"
    );
}

#[test]
fn hosts_join_leave_and_share_a_directory() {
    let Some(staging) = Staging::set_up() else { return };
    let text = "hosts = ['a', 'b', 'c']\nfaults = ['kill', 'commands']\n";
    fs::write(staging.folder.path().join("staging.toml"), text).expect("a file");
    let run = super::membership::describe_maintenance(staging.folder.path(), "python3", "");
    let output = staging.tribunal(&run).arg("--on=ssh:staging.toml").output().expect("it starts");
    assert!(output.status.success(), "{}", crate::your_system::said(&output));
    assert!(within(30, || HOSTS.iter().all(|host| Staging::processes(host).is_empty())));
}
