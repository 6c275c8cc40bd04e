//! What a node has started besides itself.
//!
//! A server may be started by a script, have helpers, or go to the background. A fault has to hit
//! all of them: those who share the node's session, and those who live in its network.

use super::process_stat::signal_in_order;
use super::sys;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpid};
use std::convert::Infallible;
use std::fs;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_micros(200);

/// A process that can be seen. `/proc` names it as its own namespace does, which need not be ours.
struct Seen {
    /// As we count: what it is signalled by.
    pid: Pid,
    /// As `/proc` counts.
    number: i32,
    state: u8,
    session: i32,
}

impl Seen {
    fn is_dead(&self) -> bool {
        matches!(self.state, b'Z' | b'X')
    }

    fn is_stopped(&self) -> bool {
        matches!(self.state, b'T' | b't')
    }
}

/// What `/proc` says of a process.
fn status(proc: &Path, name: &str) -> Option<String> {
    let text = fs::read(proc.join(name).join("status")).ok()?;
    Some(String::from_utf8_lossy(&text).into_owned())
}

/// What stands in a line of it. The name of a program, which may hold anything, is a line of its
/// own.
fn field<'a>(status: &'a str, name: &str) -> Option<&'a str> {
    status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(":\t"))
}

/// How many namespaces of processes lie between `/proc` and us, both counted.
fn depth(proc: &Path) -> Option<usize> {
    Some(field(&status(proc, "self")?, "NSpid")?.split_ascii_whitespace().count())
}

/// The process that has this number in `/proc`, if we can signal it.
fn seen(proc: &Path, number: i32, depth: usize) -> Option<Seen> {
    let status = status(proc, &number.to_string())?;
    let ours = |name| -> Option<i32> {
        field(&status, name)?.split_ascii_whitespace().nth(depth.checked_sub(1)?)?.parse().ok()
    };
    let state = *field(&status, "State")?.as_bytes().first()?;
    Some(Seen { pid: Pid::from_raw(ours("NSpid")?), number, state, session: ours("NSsid")? })
}

/// Whether a process lives in our namespace of processes, or in one below. `/proc` may show others,
/// such as those of another run: they bear the same numbers as ours, and must not be signalled.
pub(super) fn is_ours(proc: &Path, number: i32) -> bool {
    let inode = |namespace: &fs::File| namespace.metadata().map(|metadata| metadata.ino()).ok();
    let Ok(ours) = fs::metadata("/proc/self/ns/pid") else { return false };
    let mut namespace = fs::File::open(proc.join(format!("{number}/ns/pid"))).ok();
    while let Some(theirs) = &namespace {
        if inode(theirs) == Some(ours.ino()) {
            return true;
        }
        namespace = sys::parent_namespace(theirs).ok();
    }
    false
}

/// Everybody who belongs to the node of this process, and lives.
fn relatives(proc: &Path, node: Pid, network: Option<&OwnedFd>) -> Vec<Seen> {
    let network = network.and_then(|fd| {
        let file = fs::File::from(fd.as_fd().try_clone_to_owned().ok()?);
        file.metadata().ok().map(|metadata| metadata.ino())
    });
    let lives_there = |number: i32| {
        let theirs = || fs::metadata(proc.join(format!("{number}/ns/net"))).ok();
        network.is_some() && theirs().map(|metadata| metadata.ino()) == network
    };
    let Some(depth) = depth(proc) else { return Vec::new() };
    let processes = fs::read_dir(proc).into_iter().flatten().flatten();
    let numbers = processes.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    numbers
        .filter(|number| is_ours(proc, *number))
        .filter_map(|number| seen(proc, number, depth))
        .filter(|seen| seen.pid != node && seen.pid != getpid() && !seen.is_dead())
        .filter(|seen| seen.session == node.as_raw() || lives_there(seen.number))
        .collect()
}

/// The node's own process and its relatives, the one with the most memory first.
pub(crate) fn by_memory(proc: &Path, node: Pid) -> Vec<i32> {
    let resident_kib = |pid: &i32| -> Option<u64> {
        field(&status(proc, &pid.to_string())?, "VmRSS")?.split_whitespace().next()?.parse().ok()
    };
    let others = relatives(proc, node, None).into_iter().map(|seen| seen.pid);
    let mut all = Vec::from_iter(others.chain([node]).map(Pid::as_raw));
    all.sort_by_cached_key(|pid| std::cmp::Reverse(resident_kib(pid)));
    all
}

/// Sends a signal to all relatives of a node until it has done its work on each; says whether it
/// did so in time. Who is started meanwhile is found, too.
pub(crate) fn signal_all(
    proc: &Path,
    node: Pid,
    network: Option<&OwnedFd>,
    signal: Signal,
    within: Duration,
) -> bool {
    let deadline = Instant::now() + within;
    // A process at a breakpoint looks stopped too, so each gets the signal at least once.
    let mut signalled = std::collections::BTreeSet::new();
    loop {
        let mut left = relatives(proc, node, network);
        left.retain(|seen| match signal {
            Signal::SIGSTOP => signalled.insert(seen.pid) || !seen.is_stopped(),
            Signal::SIGCONT => seen.is_stopped(),
            _ => true,
        });
        let done = left.is_empty();
        // One that is gone already has obeyed.
        let send = |seen: &Seen| Ok::<_, Infallible>(kill(seen.pid, signal).is_ok());
        let Ok(()) = signal_in_order(left, signal, |seen| proc.join(seen.number.to_string()), send);
        if done || Instant::now() > deadline {
            return done;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::{relatives, signal_all};
    use nix::sys::signal::Signal;
    use nix::unistd::{Pid, setsid};
    use std::ffi::OsStr;
    use std::io::Read;
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};
    use std::time::{Duration, Instant};
    use test_support::prerequisite::{Prerequisite, require_command};

    #[test]
    fn a_script_and_what_it_has_started_are_stopped_and_killed_together() {
        let mut command = Command::new("sh");
        command.args(["-c", "sleep 60 & sleep 60 & wait"]).stdin(Stdio::null());
        // SAFETY: setsid is a system call and nothing else.
        unsafe { command.pre_exec(|| Ok(setsid().map(drop)?)) };
        let mut script = command.spawn().unwrap();
        let node = Pid::from_raw(script.id().cast_signed());
        let (proc, begun) = (std::path::Path::new("/proc"), Instant::now());
        while relatives(proc, node, None).len() < 2 && begun.elapsed() < Duration::from_secs(20) {
            std::thread::sleep(Duration::from_millis(1));
        }
        let within = Duration::from_secs(20);
        assert!(signal_all(proc, node, None, Signal::SIGSTOP, within));
        assert!(relatives(proc, node, None).iter().all(super::Seen::is_stopped));
        assert_eq!(relatives(proc, node, None).len(), 2);
        assert!(signal_all(proc, node, None, Signal::SIGKILL, within));
        script.kill().unwrap();
        script.wait().unwrap();
        assert!(relatives(proc, node, None).is_empty());
    }

    /// A program that has a namespace of processes for itself.
    fn alone(program: impl AsRef<OsStr>) -> Command {
        let mut inside = Command::new("unshare");
        inside.args(["--user", "--map-root-user", "--pid", "--fork", "--kill-child"]);
        inside.arg(program).stdin(Stdio::null());
        inside
    }

    #[test]
    fn so_they_are_where_proc_counts_processes_in_another_way() {
        let probe = ["unshare", "--user", "--map-root-user", "--pid", "--fork", "true"];
        if !require_command(Prerequisite::Namespaces, &probe) {
            return;
        }
        let (_, here) = module_path!().split_once("::").unwrap();
        let test = "a_script_and_what_it_has_started_are_stopped_and_killed_together";
        // Somebody else's processes, whose sessions have the same numbers as ours.
        let others =
            "for one in 1 2 3 4 5 6 7 8 9; do setsid sh -c 'sleep 60; :' & done; echo; wait";
        let others = alone("sh").args(["-c", others]).stdout(Stdio::piped()).spawn();
        let mut others = others.unwrap();
        let _ = others.stdout.take().unwrap().read(&mut [0]);
        std::thread::sleep(Duration::from_millis(50));
        let test = format!("{here}::{test}");
        let said = alone(std::env::current_exe().unwrap()).args(["--exact", &test]).output();
        others.kill().unwrap();
        others.wait().unwrap();
        let said = said.unwrap();
        let text = String::from_utf8_lossy(&said.stdout);
        assert!(text.contains("1 passed"), "{text}");
    }
}
