//! Nodes in containers, from the command line.

mod antithesis;
mod assertions;
mod clocks;
mod conformance;
mod exec;
mod host_image;
mod interruptions;
mod leftovers;
mod logs;
mod mounts;
mod own;
mod ownership;
mod preparation;
mod privacy;
mod projects;
mod syncs;

use crate::support::machine::{require_compose, require_fuse, require_root};
use crate::support::{UNTIL_VIOLATION, tribunal, words};
use leftovers::run_and_list_leftovers;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use test_support::prerequisite::{Prerequisite, require_command};

/// What `docker` prints; nothing if it cannot be asked.
fn docker(arguments: &[&str]) -> Option<String> {
    let output = Command::new("docker").args(arguments).stdin(Stdio::null()).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

fn require_docker() -> bool {
    require_command(Prerequisite::Docker, &["docker", "version"])
}

/// Whether every fault that was asked for was seen, and seen to be undone.
fn all_were_seen(text: &str) -> bool {
    let faults = text.lines().find(|line| line.starts_with("faults: ")).unwrap_or_default();
    let counts: Vec<u32> = faults.split(' ').filter_map(|word| word.parse().ok()).collect();
    matches!(counts[..], [asked, observed, healed, ..] if asked == observed && asked == healed)
}

#[test]
fn a_run_in_containers_has_faults_and_a_verdict_and_leaves_nothing() {
    if !require_docker() {
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = ["run", "raft", "--on", "docker", "--time", "6s", "--seed", "3", "--rate=100"];
    let arguments = [&arguments[..], &["--faults", "kill-one,partition-node"]].concat();
    let (code, text, leftovers) = run_and_list_leftovers(folder.path(), &arguments);
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("docker (one container per node)"), "{text}");
    assert!(all_were_seen(&text), "{text}");
    assert_eq!(leftovers, Some(BTreeSet::new()));
    let (code, text) = tribunal(folder.path(), &["check", "latest"]);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_missing_sync_is_found_when_the_power_of_containers_fails() {
    if !require_docker() || !require_fuse() {
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    let run =
        "run raft --on docker --nodes 3 --faults power-all --bug no-fsync --keys 20 --rate 200";
    let (code, text) = tribunal(folder.path(), &words(&format!("{run} {UNTIL_VIOLATION}")));
    assert_eq!(code, 1, "{text}");
}

#[test]
fn a_run_from_a_container_without_the_fuse_device_has_power_failures() {
    if !require_docker() || !require_fuse() || !crate::support::machine::require_python() {
        return;
    }
    let (image, directory) =
        (own::Image::make("runner"), tempfile::tempdir().expect("a directory"));
    let host = std::env::var("DOCKER_HOST").unwrap_or_default();
    let socket = host.strip_prefix("unix://").unwrap_or("/var/run/docker.sock");
    let run =
        "/tribunal run raft --on docker --nodes 1 --faults power-all --bug no-fsync --rate 200";
    let output = Command::new("docker")
        .args(["run", "--rm", "--workdir=/work", "--tmpfs=/tmp"])
        .arg(format!("--volume={socket}:/var/run/docker.sock"))
        .arg(format!("--volume={}:/tribunal:ro", env!("CARGO_BIN_EXE_tribunal")))
        .arg(format!("--volume={}:/work", directory.path().display()))
        .args(words(&format!("{} {run} {UNTIL_VIOLATION}", image.name)))
        .output()
        .expect("the program starts");
    let text = crate::your_system::said(&output);
    assert!(output.status.code() == Some(1) && text.contains("INVALID"), "{text}");
}

/// The name of a test's project, which has a folder of its own.
fn project(folder: &Path) -> String {
    let folder = folder.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let name = folder.chars().filter(char::is_ascii_alphanumeric);
    format!("shop{}{}", std::process::id(), name.collect::<String>())
}

/// Compose, whose second version is a part of `docker`.
fn compose(folder: &Path, words: &[&str]) -> Option<()> {
    let run = |program: &str, first: &[&str]| {
        let mut command = Command::new(program);
        command.args(first).args(words).current_dir(folder).stdin(Stdio::null());
        command.env("COMPOSE_PROJECT_NAME", project(folder));
        Some(()).filter(|()| command.output().is_ok_and(|output| output.status.success()))
    };
    run("docker", &["compose"]).or_else(|| run("docker-compose", &[]))
}

/// The first block of this language on a page.
fn example(page: &str, language: &str) -> String {
    let (_, text) = page.split_once(&format!("```{language}\n")).expect("the page has one");
    text.split("```").next().unwrap_or_default().to_owned()
}

#[test]
fn the_compose_file_of_the_manual_is_put_on_trial_and_left_as_it_was() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = example(include_str!("../../../../docs/guides/compose.md"), "yaml");
    // Another test of this machine may have the manual's network.
    let network = format!("10.90.{}.", 1 + std::process::id() % 250);
    let file = file.replace("10.90.0.", &network);
    std::fs::write(folder.path().join("compose.yml"), file).expect("it can be written");
    if !require_docker() || !require_compose() {
        return;
    }
    let (code, text) = tribunal(folder.path(), &["doctor", "--on", "docker"]);
    assert_eq!(code, 0, "{text}");
    let down = ["down", "--timeout", "0"];
    compose(folder.path(), &["up", "-d"]).expect("it comes up");
    let of_project = format!("label=com.docker.compose.project={}", project(folder.path()));
    let running = || docker(&["ps", "-q", "--filter", &of_project]).map(|ids| ids.lines().count());
    let before = running();
    let run = |nodes: &str, steps: &str| {
        let mut services = vec!["run", "raft", "--compose", "compose.yml", "--nodes", nodes];
        services.extend((running() != Some(0)).then_some("--running-project"));
        let rest = match steps {
            "none" => ["--rate=100", "--time=3s", "--faults", "none"],
            _ => ["--rate=100", "--time=5m", "--scenario", steps],
        };
        run_and_list_leftovers(folder.path(), &[&services[..], &rest].concat())
    };
    let faults = ["kill any", "pause any", "isolate any", "slow-node on any"];
    let steps = faults.map(|fault| format!("wait 1s; {fault}; wait 1s; heal; ")).concat() + "end";
    let (code, text, leftovers) = run("a,b,c", &steps);
    let after = running();
    let unknown = run("a,b,x", "none");
    let name = format!("tribunal-{}-clients", project(folder.path()));
    docker(&["create", "--name", &name, "tribunal", "sandbox"]).expect("nobody has the name");
    let taken = run("a,b,c", "none");
    docker(&["rm", "-f", &name]);
    compose(folder.path(), &down);
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("docker (services of a Compose file)"), "{text}");
    assert!(all_were_seen(&text), "{text}");
    assert_eq!(after, before, "the services still run");
    assert_eq!(leftovers, Some(BTreeSet::new()));
    assert_eq!(unknown.0, 10, "{}", unknown.1);
    assert!(
        unknown.1.contains("no service \"x\"") && unknown.1.contains("a, b, c"),
        "{}",
        unknown.1
    );
    assert_eq!(taken.0, 10, "{}", taken.1);
    assert!(taken.1.contains(&name) && taken.1.contains("another run is using it"), "{}", taken.1);
    let (code, text, _) = run("a,b,c", "none");
    assert!(code == 0 && text.contains("a Compose project started for this run"), "{text}");
    assert_eq!(running(), Some(0), "the user's own project stays down");
}

#[test]
fn nothing_stays_behind_when_a_part_of_a_run_is_killed_while_a_node_is_paused() {
    if !require_docker() {
        return;
    }
    std::thread::scope(|scope| {
        scope.spawn(|| nothing_stays_behind("command"));
        nothing_stays_behind("controller");
    });
}

/// Kills a part of a run in mid-fault, and waits for the end of the rest.
fn nothing_stays_behind(part: &str) {
    let folder = tempfile::tempdir().expect("a folder");
    let faults = ["--scenario", "isolate n2; pause n1"];
    let arguments = words("run raft --on docker --nodes 3 --time 5m --rate 20");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(arguments).args(faults).current_dir(folder.path());
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut run = command.spawn().expect("the program starts");
    let history = folder.path().join("store/latest/history.jsonl");
    let holds = || {
        let text = std::fs::read_to_string(&history).unwrap_or_default();
        text.lines().filter(|line| line.contains(r#""installed""#)).count() == 2
    };
    while !holds() && run.try_wait().expect("it is our child").is_none() {
        std::thread::sleep(Duration::from_millis(50));
    }
    // Every container of a run says whose it is.
    let of_run = format!("label={}", label_of(run.id()).expect("it has containers"));
    let containers = || docker(&["ps", "-aq", "--filter", &of_run]).unwrap_or_default();
    assert!(docker(&["ps", "--filter", &of_run]).unwrap_or_default().contains("(Paused)"));
    if part == "command" {
        run.kill().expect("it runs");
    } else {
        let controller = ["ps", "-q", "--filter", &of_run, "--filter", "label=tribunal.controller"];
        let controller = docker(&controller).unwrap_or_default();
        docker(&["kill", controller.trim()]).expect("it runs");
    }
    run.wait().expect("it ends");
    let gone = (0..240).any(|_| {
        std::thread::sleep(Duration::from_millis(500));
        containers().is_empty()
    });
    assert!(gone, "the {part} was killed, and these are left: {}", containers());
}

/// The label of the run that this process holds.
fn label_of(process: u32) -> Option<String> {
    let format = r#"{{.Label "tribunal.run"}}"#;
    let tags = docker(&["ps", "--filter", "label=tribunal.run", "--format", format])?;
    let tag = tags.lines().find(|tag| tag.contains(&format!(":{process}:")))?;
    Some(format!("tribunal.run={tag}"))
}

/// An engine of the test's own, with a socket and a folder of its own. Dropped, it stops.
struct Engine(Child);

impl Engine {
    fn start(folder: &Path) -> Self {
        let at = |name: &str| folder.join(name);
        std::fs::write(at("daemon.json"), "{}").expect("it can be written");
        // In a network of its own: an engine without a bridge removes the one that it finds.
        let mut command = Command::new("unshare");
        command
            .args(["--net", "--", "dockerd"])
            .arg("--config-file")
            .arg(at("daemon.json"))
            .arg("--data-root")
            .arg(at("data"));
        command.arg("--exec-root").arg(at("exec")).arg("--pidfile").arg(at("pid"));
        command.args(["--bridge=none", "--iptables=false", "--storage-driver=vfs"]);
        command.arg(format!("--host={}", host(folder)));
        let log = std::fs::File::create(at("log")).expect("it can be written");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        let engine = Self(command.spawn().expect("unshare starts"));
        let answers = |_| {
            std::thread::sleep(Duration::from_millis(100));
            docker(&["--host", &host(folder), "version"]).is_some()
        };
        let log = || std::fs::read_to_string(at("log")).unwrap_or_default();
        assert!((0..600).any(answers), "the engine does not answer: {}", log());
        engine
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        // One that has ended by itself is only to be waited for.
        let _ = Command::new("kill").arg(self.0.id().to_string()).status();
        let _ = self.0.wait();
    }
}

fn host(folder: &Path) -> String {
    format!("unix://{}/engine.sock", folder.display())
}

#[test]
fn an_engine_that_stops_in_mid_run_is_named_with_what_to_do() {
    let folder = tempfile::tempdir().expect("a folder");
    let dockerd = ["unshare", "--net", "--", "dockerd", "--version"];
    if !require_docker() || !require_root() || !require_command(Prerequisite::Docker, &dockerd) {
        return;
    }
    let engine = Engine::start(folder.path());
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(words("run raft --on docker --nodes 3 --time 5m --rate 100 --faults none"));
    command.current_dir(folder.path()).env("DOCKER_HOST", host(folder.path()));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut run = command.spawn().expect("the program starts");
    let history = folder.path().join("store/latest/history.jsonl");
    let begun = || std::fs::read_to_string(&history).is_ok_and(|text| text.contains("invoke"));
    while !begun() && run.try_wait().expect("it is our child").is_none() {
        std::thread::sleep(Duration::from_millis(50));
    }
    drop(engine);
    let output = run.wait_with_output().expect("it ends");
    let text = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(10), "{text}");
    assert!(text.contains("engine.sock") && text.contains("lost the connection"), "{text}");
    assert!(text.contains("tribunal heal") && text.contains("tribunal check"), "{text}");
}

#[test]
fn an_engine_that_does_not_answer_is_named_with_what_to_do() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.args(["run", "raft", "--on", "docker"]).current_dir(folder.path());
    command.env("DOCKER_HOST", "unix:///nowhere/docker.sock").stdin(Stdio::null());
    let output = command.output().expect("the program starts");
    let text = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(10), "{text}");
    assert!(text.contains("/nowhere/docker.sock") && text.contains("systemctl"), "{text}");
    let store = folder.path().join("store/raft-register");
    let left = std::fs::read_dir(store).map_or(0, Iterator::count);
    assert_eq!(left, 0, "a run that never began leaves no folder");
}
