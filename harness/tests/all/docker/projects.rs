//! Compose projects that a run starts and removes.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::own::Image;
use super::{docker, require_compose, require_docker};
use crate::support::machine::{require_fuse, require_python};
use crate::support::tribunal;
use crate::your_system::HTTP;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const SERVER: &str = include_str!("../../own/kv.py");

/// A server with a named volume, a service that no file names, and one that must not be started.
fn describe(directory: &Path, image: &Image, server: &str) {
    let Image { name, python } = image;
    let compose = format!(
        "services:\n  db:\n    image: {name}\n    volumes: ['.:/app:ro', 'data:/data']\n    \
         command: {python} /app/kv.py correct 1 0.0.0.0:8080 /data db:8080\n  \
         metrics:\n    image: {name}\n    command: {python} -m http.server\n  \
         debug: {{ image: {name}, command: /absent, profiles: [debug] }}\nvolumes: {{ data: {{}} }}\n"
    );
    fs::write(directory.join("compose.yml"), compose).unwrap();
    fs::write(directory.join("kv.py"), server).unwrap();
    let system = "[system]\nname = 'mykv'\ncompose = 'compose.yml'\n[roles.db]\n";
    let test = "[test]\nrate = 100\nkeys = 20\nsettle = '100ms'\n";
    fs::write(directory.join("tribunal.toml"), format!("{system}{test}[client]{HTTP}")).unwrap();
}

/// The containers, volumes and networks of the project that this process has started.
fn remains(pid: u32) -> String {
    let name = format!("name=tribunal-run-{pid}-");
    let list = |words: &[&str]| docker(&[words, &["-q", "--filter", &name]].concat()).unwrap();
    [list(&["ps", "-a"]), list(&["volume", "ls"]), list(&["network", "ls"])].concat()
}

#[test]
fn a_named_volume_loses_what_was_not_synced_when_the_power_fails() {
    if !(require_docker() && require_compose() && require_python() && require_fuse()) {
        return;
    }
    let image = Image::make("power");
    let directory = tempfile::tempdir().unwrap();
    let synced = SERVER
        .replace("log = open(path, \"a\")", "log = open(path, \"a\")\nos.fsync(os.open(data, 0))");
    let unsynced = synced.replace("os.fsync(log.fileno())", "");
    for (server, expected) in [(synced, 0), (unsynced, 1)] {
        describe(directory.path(), &image, &server);
        let run = ["run", "--scenario", "wait 3s; power-off db; heal; wait 2s; end", "--time=5m"];
        let (code, text) =
            tribunal(directory.path(), &[&run[..], &["--check", "converge-within=2s"]].concat());
        assert!(code == expected && text.contains("1 observed"), "{text}");
    }
}

#[test]
fn a_partition_cuts_every_shared_network_and_counts_if_one_of_them_is_used() {
    if !(require_docker() && require_compose() && require_python()) {
        return;
    }
    let (image, directory) = (Image::make("networks"), tempfile::tempdir().unwrap());
    describe(directory.path(), &image, SERVER);
    let Image { name, python } = &image;
    let service = |id: &str| {
        let networks =
            format!("{{ one: {{ aliases: [{id}-one] }}, two: {{ aliases: [{id}-two] }} }}");
        let command = format!("{python} /app/kv.py correct 1 0.0.0.0:8080 /data left:8080");
        format!(
            "  {id}: {{ image: {name}, volumes: ['.:/app:ro'], command: '{command}', networks: {networks} }}\n"
        )
    };
    let compose = format!(
        "services:\n{}{}networks: {{ one: {{}}, two: {{}} }}\n",
        service("left"),
        service("right")
    );
    fs::write(directory.path().join("compose.yml"), compose).unwrap();
    let probe = "import socket\nprint([s.connect_ex((h, 8080)) == 0 for h in ('right-one', 'right-two') \
                 for s in [socket.socket()] if not s.settimeout(2)])";
    fs::write(directory.path().join("probe.py"), probe).unwrap();
    let system = format!(
        "[system]\nname = 'mykv'\ncompose = 'compose.yml'\n[roles.left]\n[roles.right]\nready = 8080\nclients = false\n\
         [faults.probe]\nrun = '{python} /app/probe.py'\non = 'left'\n[client]{HTTP}"
    );
    fs::write(directory.path().join("tribunal.toml"), system).unwrap();
    let steps = "probe; isolate left; probe; heal; end";
    let (_, text) =
        tribunal(directory.path(), &["run", "--scenario", steps, "--time", "5m", "--rate", "10"]);
    let log = fs::read_to_string(directory.path().join("store/latest/commands.log")).expect(&text);
    let reached: Vec<&str> = log.lines().filter(|line| line.starts_with('[')).collect();
    assert_eq!(reached, ["[True, True]", "[False, False]"], "{log}\n{text}");
    // Either network may be the one that the switch carries.
    for (peer, observed) in [("right-one", 2), ("right-two", 2), ("localhost", 1)] {
        let probe = format!(
            "import socket\ns = socket.socket()\ns.settimeout(1)\ns.connect_ex(('{peer}', 8080))"
        );
        fs::write(directory.path().join("probe.py"), probe).unwrap();
        let run = ["run", "--scenario", "isolate left; probe; heal; end", "--time=5m", "--rate=10"];
        let (_, text) = tribunal(directory.path(), &run);
        assert!(text.contains(&format!("2 requested, {observed} observed")), "{peer}: {text}");
    }
}

#[test]
fn ctrl_c_removes_a_started_project_and_heal_does_after_kill_9() {
    if !(require_docker() && require_compose() && require_python()) {
        return;
    }
    let (image, directory) = (Image::make("project"), tempfile::tempdir().unwrap());
    describe(directory.path(), &image, SERVER);
    // A writable mount adds the volume with its copy.
    let compose = directory.path().join("compose.yml");
    fs::write(&compose, fs::read_to_string(&compose).unwrap().replace(":ro'", "'")).unwrap();
    for signal in [Signal::SIGINT, Signal::SIGKILL] {
        let log = directory.path().join(signal.as_str());
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        command.args(["run", "--faults", "none", "--time", "5m"]).current_dir(&directory);
        let output = fs::File::create(&log).unwrap();
        command.stdin(Stdio::null()).stdout(output.try_clone().unwrap()).stderr(output);
        let mut run = command.spawn().unwrap();
        let (began, said) = (Instant::now(), || fs::read_to_string(&log).unwrap());
        while !said().contains("      run  ") {
            assert!(
                run.try_wait().unwrap().is_none() && began.elapsed().as_secs() < 180,
                "{}",
                said()
            );
            std::thread::sleep(Duration::from_millis(100));
        }
        assert_ne!(remains(run.id()), "");
        kill(Pid::from_raw(run.id().cast_signed()), signal).unwrap();
        run.wait().unwrap();
        // The controller of a killed run has its project until it has saved the history.
        while signal == Signal::SIGKILL
            && !remains(run.id()).is_empty()
            && began.elapsed().as_secs() < 300
        {
            tribunal(directory.path(), &["heal"]);
            std::thread::sleep(Duration::from_secs(1));
        }
        assert_eq!(remains(run.id()), "", "{signal}: {}", said());
    }
}

#[test]
fn the_cases_of_a_hunt_share_a_project_but_no_files() {
    if !(require_docker() && require_compose() && require_python() && require_fuse()) {
        return;
    }
    let (image, directory) = (Image::make("kept"), tempfile::tempdir().unwrap());
    // Each start records its container, and what it has found in a volume, a copy and the image.
    let record = "import os, socket\n\
        marks = ('/data/mark', '/copy/mark', '/mark')\n\
        found = [os.path.exists(it) and open(it).read() for it in marks]\n\
        print(socket.gethostname(), *found, file=open('/out/starts', 'a'), flush=True)\n\
        for it in marks: open(it, 'w').write(socket.gethostname())\n";
    describe(directory.path(), &image, &format!("{record}{SERVER}"));
    let compose = directory.path().join("compose.yml");
    let text = fs::read_to_string(&compose)
        .unwrap()
        .replace("'data:", "'.:/out', './copy:/copy', /unnamed, 'data:");
    fs::write(&compose, text).unwrap();
    let system = directory.path().join("tribunal.toml");
    fs::write(&system, fs::read_to_string(&system).unwrap() + "\n[mounts]\nshared = ['.']\n")
        .unwrap();
    let mut hunt = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    hunt.args(["hunt", "--seeds=1", "--threads=1", "--faults=kill", "--strategy=guided"]);
    let log = fs::File::create(directory.path().join("log")).unwrap();
    hunt.args(["--rate=20", "--run-time=2s"]).current_dir(&directory).stdin(Stdio::null());
    let mut hunt = hunt.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
    let (mut projects, mut volumes) = (BTreeSet::new(), BTreeSet::new());
    while hunt.try_wait().unwrap().is_none() {
        let filter = format!("ancestor={}", image.name);
        let format = "{{.Label \"com.docker.compose.project\"}} {{.Mounts}}";
        let listed = docker(&["ps", "--no-trunc", "--filter", &filter, "--format", format])
            .unwrap_or_default();
        for (project, mounts) in listed.lines().filter_map(|it| it.split_once(' ')) {
            projects.insert(project.to_owned());
            volumes.extend(mounts.split(',').filter(|it| it.len() == 64).map(String::from));
        }
        std::thread::sleep(Duration::from_millis(500));
    }
    let said = fs::read_to_string(directory.path().join("log")).unwrap();
    let starts = fs::read_to_string(directory.path().join("starts")).expect(&said);
    let mut containers = BTreeSet::new();
    for line in starts.lines() {
        let words = Vec::from_iter(line.split(' '));
        containers.insert(words[0]);
        assert!(words[1..].iter().all(|it| ["False", "", words[0]].contains(it)), "{starts}");
    }
    assert!(containers.len() >= 3 && projects.len() == 1, "{projects:?}\n{starts}\n{said}");
    let pid = projects.first().unwrap().split('-').nth(2).unwrap();
    assert_eq!(remains(pid.parse().unwrap()), "", "{said}");
    let left = docker(&["volume", "ls", "-q"]).unwrap();
    assert!(!volumes.is_empty() && volumes.iter().all(|it| !left.contains(it)), "{volumes:?}");
}

#[test]
fn doctor_reports_a_missing_image_and_a_fault_that_a_test_cannot_have() {
    if !require_docker() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let system = format!(
        "[system]\nname = 'kv'\nimage = 'tribunal-test-absent'\nstart = 'kv'\n[client]{HTTP}"
    );
    fs::write(directory.path().join("kv.toml"), system).unwrap();
    let suite = "[defaults]\ntarget = 'kv.toml'\n[[test]]\nname = 'a'\n[[test]]\nname = 'b'\nscenario = 'kill the leader'\n";
    fs::write(directory.path().join("suite.toml"), suite).unwrap();
    let (code, text) = tribunal(directory.path(), &["doctor", "--suite", "suite.toml"]);
    assert!(
        code == 2 && text.contains("image tribunal-test-absent") && text.contains("test b"),
        "{text}"
    );
}
