//! Every backend under every interruption ends with its documented exit code, and leaves nothing.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::host_image::Checkout;
use super::{docker, label_of, require_compose, require_docker};
use crate::support::machine::{require_namespaces, require_root};
use crate::support::words;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Interruption {
    Signal(Signal),
    /// SIGINT as soon as the run has its directory.
    EarlySignal,
    ClosedPipe,
    FullOutput,
    FullStore,
    DeadController,
}

/// Each with its exit code, and whether the run has a report afterwards.
const TABLE: [(Interruption, i32, Option<bool>); 8] = [
    (Interruption::Signal(Signal::SIGINT), 13, Some(true)),
    (Interruption::Signal(Signal::SIGTERM), 13, Some(true)),
    (Interruption::Signal(Signal::SIGHUP), 13, Some(true)),
    (Interruption::EarlySignal, 13, None),
    (Interruption::ClosedPipe, 0, Some(true)),
    (Interruption::FullOutput, 11, Some(true)),
    (Interruption::FullStore, 11, None),
    (Interruption::DeadController, 11, Some(false)),
];

/// Where the process is that controls a run.
#[derive(Clone, Copy, PartialEq)]
enum Controller {
    /// It is the command, which has no exit code if it is killed.
    Command,
    Child,
    Container,
}

/// A small file system at a directory, until it is dropped.
struct SmallDisk<'a>(&'a Path);

impl<'a> SmallDisk<'a> {
    fn mount(directory: &'a Path) -> Self {
        fs::create_dir_all(directory).unwrap();
        let mounted =
            Command::new("mount").args(words("-t tmpfs -o size=64m none")).arg(directory).status();
        assert!(mounted.unwrap().success());
        Self(directory)
    }

    fn fill(&self) {
        let error = io::copy(&mut io::repeat(1), &mut File::create(self.0.join("filler")).unwrap());
        assert_eq!(error.unwrap_err().kind(), io::ErrorKind::StorageFull);
    }
}

impl Drop for SmallDisk<'_> {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(self.0).status();
    }
}

/// The program, with this directory as its home. A mock of `kubectl` may be there.
fn tribunal_in(directory: &Path) -> Command {
    let path = format!("{}:{}", directory.display(), std::env::var("PATH").unwrap());
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.current_dir(directory).env("HOME", directory).env("PATH", path);
    command
}

fn wait_until(run: &mut Child, condition: impl Fn() -> bool) {
    let began = Instant::now();
    while !condition() {
        assert!(run.try_wait().unwrap().is_none() && began.elapsed() < Duration::from_secs(300));
        std::thread::sleep(Duration::from_millis(5));
    }
}

fn kill_controller(run: &mut Child, controller: Controller) {
    match controller {
        Controller::Command => run.kill().unwrap(),
        Controller::Child => {
            let children =
                fs::read_to_string(format!("/proc/{0}/task/{0}/children", run.id())).unwrap();
            kill(Pid::from_raw(children.trim().parse().unwrap()), Signal::SIGKILL).unwrap();
        }
        Controller::Container => {
            let of_run = format!("--filter=label={}", label_of(run.id()).unwrap());
            let id = docker(&["ps", "-q", &of_run, "--filter=label=tribunal.controller"]).unwrap();
            docker(&["kill", id.trim()]).unwrap();
        }
    }
}

/// `times` are those of a run that just ends, of one that outlasts the filling of its disk, and of
/// one that never ends by itself.
fn interrupt_in_every_way(directory: &Path, flags: &str, controller: Controller, times: [&str; 3]) {
    for (number, (interruption, code, has_report)) in TABLE.into_iter().enumerate() {
        let (store, log) = (directory.join(format!("store-{number}")), directory.join("log"));
        let disk = (interruption == Interruption::FullStore).then(|| SmallDisk::mount(&store));
        let errors = File::create(&log).unwrap();
        let (time, output) = match interruption {
            Interruption::ClosedPipe => (times[0], Stdio::piped()),
            Interruption::FullOutput => (times[0], File::create("/dev/full").unwrap().into()),
            Interruption::FullStore => (times[1], errors.try_clone().unwrap().into()),
            _ => (times[2], errors.try_clone().unwrap().into()),
        };
        let mut command = tribunal_in(directory);
        command.args(words(&format!(
            "run {flags} --faults none --rate 100 --settle 10ms --time {time}"
        )));
        command.arg("--store").arg(&store);
        let mut run = command.stdin(Stdio::null()).stdout(output).stderr(errors).spawn().unwrap();
        drop(run.stdout.take());
        let pid = Pid::from_raw(run.id().cast_signed());
        let is_recording =
            || fs::metadata(store.join("latest/history.jsonl")).is_ok_and(|it| it.len() > 10_000);
        match interruption {
            Interruption::EarlySignal => {
                wait_until(&mut run, || store.exists());
                kill(pid, Signal::SIGINT).unwrap();
            }
            Interruption::ClosedPipe | Interruption::FullOutput => {}
            _ => wait_until(&mut run, is_recording),
        }
        match interruption {
            Interruption::Signal(signal) => kill(pid, signal).unwrap(),
            Interruption::DeadController => kill_controller(&mut run, controller),
            _ => disk.iter().for_each(SmallDisk::fill),
        }
        let (ended, said) = (run.wait().unwrap().code(), fs::read_to_string(&log).unwrap());
        let is_killed =
            interruption == Interruption::DeadController && controller == Controller::Command;
        assert_eq!(ended, (!is_killed).then_some(code), "{interruption:?}: {said}");
        let report = store.join("latest/report.html").exists();
        assert!(has_report.is_none_or(|it| it == report), "{interruption:?}: {said}");
        if controller == Controller::Container {
            let of_project = format!("--filter=name=tribunal-run-{pid}-");
            let left =
                [docker(&["ps", "-aq", &of_project]), docker(&["volume", "ls", "-q", &of_project])];
            assert_eq!(
                (label_of(run.id()), left),
                (None, [(); 2].map(|()| Some(String::new()))),
                "{interruption:?}"
            );
        }
        if is_killed {
            let heal = tribunal_in(directory).args(["heal", "--store"]).arg(&store).output();
            assert!(heal.as_ref().unwrap().status.success(), "{heal:?}");
        }
    }
}

const REAL_TIMES: [&str; 3] = ["1s", "6s", "10m"];

#[test]
fn in_simulation() {
    if require_root() {
        let directory = tempfile::tempdir().unwrap();
        interrupt_in_every_way(
            directory.path(),
            "raft --on sim",
            Controller::Command,
            ["5s", "10m", "10h"],
        );
    }
}

#[test]
fn on_local_nodes() {
    if require_root() && require_namespaces() {
        let directory = tempfile::tempdir().unwrap();
        interrupt_in_every_way(directory.path(), "raft --nodes 1", Controller::Child, REAL_TIMES);
    }
}

#[test]
fn on_hosts() {
    if require_root() {
        let directory = tempfile::tempdir().unwrap();
        let port = 23_000 + std::process::id() % 1000 * 2;
        let inventory = format!(
            "hosts = ['here']\ntransport = ['env']\nport = {port}\n[host.here]\naddress = '127.0.0.1'"
        );
        fs::write(directory.path().join("hosts.toml"), inventory).unwrap();
        interrupt_in_every_way(
            directory.path(),
            "raft --on ssh:hosts.toml",
            Controller::Command,
            REAL_TIMES,
        );
    }
}

#[test]
fn on_pods() {
    if require_root() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("tribunal.toml"), crate::slow::kubernetes_mock::SYSTEM)
            .unwrap();
        // The mock serves until the input of its command closes.
        let mut mock = Command::new("python3");
        mock.args([crate::slow::kubernetes_mock::MOCK, "", "/bin/cat"]).current_dir(&directory);
        let mut mock = mock.stdin(Stdio::piped()).spawn().unwrap();
        wait_until(&mut mock, || directory.path().join("kubectl").exists());
        let flags = "--on k8s:in-cluster/mock";
        interrupt_in_every_way(directory.path(), flags, Controller::Command, REAL_TIMES);
        assert!(mock.wait().unwrap().success());
    }
}

#[test]
fn in_containers() {
    if require_root() && require_docker() {
        let directory = tempfile::tempdir().unwrap();
        interrupt_in_every_way(
            directory.path(),
            "raft --on docker --nodes 1",
            Controller::Container,
            REAL_TIMES,
        );
    }
}

#[test]
fn in_a_compose_project() {
    if require_root() && require_docker() && require_compose() {
        let checkout = Checkout::new();
        let program = env!("CARGO_BIN_EXE_tribunal");
        let service = format!(
            "image: IMAGE, volumes: ['{program}:/tribunal:ro'], command: /tribunal member raft --nodes 10.92.0.11, \
             networks: {{ default: {{ ipv4_address: 10.92.0.11 }} }}"
        );
        let network = "networks: { default: { ipam: { config: [{ subnet: 10.92.0.0/24 }] } } }";
        checkout.write("compose.yml", &format!("services: {{ a: {{ {service} }} }}\n{network}"));
        let flags = "raft --compose compose.yml --nodes a";
        interrupt_in_every_way(checkout.path(), flags, Controller::Container, REAL_TIMES);
    }
}
