//! The environment `local` against the real kernel: every primitive and every property of a link is
//! observed with real packets and processes, and so is its absence when nobody asked for it.
//!
//! ```text
//!   local            runs every case in a child, as this user, and for root as another too
//!     --case C DIR   one case: enters the enclosure, builds a cluster in DIR
//!       --node FILE  the cluster's nodes: this program again, an echo server
//!   local measure    what the switch costs (only when named)
//! ```
//!
//! It has its own `main` because namespaces belong to a whole process and must be entered while it
//! has one thread. Where the machine refuses them, a case is skipped and says why.

// All of this is a test; clippy only knows those of the standard harness.
#![allow(clippy::unwrap_used)]

mod clocks;
mod cluster;
mod costs;
mod disks;
mod foreign;
mod links;
mod missing;
mod node;
mod processes;
mod survivors;

use libtest_mimic::{Arguments, Failed, Trial};
use missing::{MISSING, exit_as_missing};
use std::ffi::OsStr;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;
use targets_linux::enclosure::{Enclosed, Ended, Entered, enter};
use test_support::prerequisite::Prerequisite;

/// An ordinary user with no rights and no files.
const NOBODY: u32 = 65534;
/// Root has no user namespace here, so the limit that this case sets would be everybody's.
const NOT_FOR_ROOT: &str = "a_refused_namespace_is_explained";
const CASE_WAIT: Duration = Duration::from_secs(120);

/// A case that runs inside the enclosure.
type Case = fn(Enclosed, &Path);

/// The cases of links run a second time with this prefix.
const OFFLOADED: &str = "offloaded::";

const LINK_CASES: &[(&str, Case)] = &[
    ("faults_reach_an_open_connection", links::faults_reach_an_open_connection),
    ("clear_links_pass_everything", links::clear_links_pass_everything),
    ("a_cut_is_seen_both_ways_and_one_way", links::a_cut_is_seen_both_ways_and_one_way),
    ("a_delay_is_added_to_one_direction", links::a_delay_is_added_to_one_direction),
    ("loss_is_near_what_was_asked", links::loss_is_near_what_was_asked),
    ("duplicates_arrive_twice", links::duplicates_arrive_twice),
    ("reordering_overtakes_and_jitter_does_not", links::reordering_overtakes_and_jitter_does_not),
    ("corruption_passes_the_checksums", links::corruption_passes_the_checksums),
    ("a_rate_slows_a_burst", links::a_rate_slows_a_burst),
    ("a_hold_delivers_later_and_in_order", links::a_hold_delivers_later_and_in_order),
];

const CASES: &[(&str, Case)] = &[
    ("nodes_start_die_and_start_again", processes::nodes_start_die_and_start_again),
    ("a_paused_node_answers_when_resumed", processes::a_paused_node_answers_when_resumed),
    ("an_unordered_death_is_news", processes::an_unordered_death_is_news),
    ("orphans_of_nodes_are_buried", processes::orphans_of_nodes_are_buried),
    ("nodes_have_no_rights_and_no_terminal", processes::nodes_have_no_rights_and_no_terminal),
    ("nodes_outlive_the_thread_that_asked", processes::nodes_outlive_the_thread_that_asked),
    ("a_power_failure_takes_what_was_not_synced", disks::a_power_failure_takes_what_was_not_synced),
    ("a_disk_that_lies_loses_what_was_synced", disks::a_disk_that_lies_loses_what_was_synced),
    ("a_full_disk_and_unreadable_blocks", disks::a_full_disk_and_unreadable_blocks),
    (
        "what_a_node_starts_has_its_clocks_from_the_start",
        clocks::what_a_node_starts_has_its_clocks_from_the_start,
    ),
    ("etcd_loses_no_acknowledged_write", foreign::etcd_loses_no_acknowledged_write),
    ("etcd_loses_writes_on_a_disk_that_lies", foreign::etcd_loses_writes_on_a_disk_that_lies),
    (
        "redis_loses_writes_if_it_syncs_every_second",
        foreign::redis_loses_writes_if_it_syncs_every_second,
    ),
    ("redis_loses_nothing_if_it_always_syncs", foreign::redis_loses_nothing_if_it_always_syncs),
    ("a_refused_namespace_is_explained", processes::a_refused_namespace_is_explained),
];

/// A case that stands outside of the enclosure.
type OutsideCase = fn(&Path);

const OUTSIDE: &[(&str, OutsideCase)] = &[
    ("loopback_runs_without_namespaces", processes::loopback_runs_without_namespaces),
    ("impossible_clusters_are_explained", processes::impossible_clusters_are_explained),
    ("the_doctor_finds_what_the_enclosure_uses", processes::the_doctor_agrees),
    ("the_guardian_tells_how_the_controller_ended", survivors::the_guardian_tells_the_end),
    ("nothing_survives_a_killed_controller", survivors::nothing_survives_a_killed_controller),
    ("nothing_survives_a_killed_guardian", survivors::nothing_survives_a_killed_guardian),
    ("no_node_survives_without_namespaces", survivors::no_node_survives_without_namespaces),
    ("no_shared_memory_survives", survivors::no_shared_memory_survives),
    ("signals_are_handed_on", survivors::signals_are_handed_on),
];

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    match args.as_slice() {
        ["--node", file] => node::serve(Path::new(file)),
        ["--costs", _] => costs::serve(),
        ["--case", name, folder] => run_case(name, Path::new(folder)),
        _ => run_all(&Arguments::from_args()),
    }
}

/// Runs the selected cases, each in a process of its own.
fn run_all(arguments: &Arguments) -> ExitCode {
    let is_root = nix::unistd::geteuid().is_root();
    let users: &[Option<u32>] = if is_root { &[None, Some(NOBODY)] } else { &[None] };
    let mut names: Vec<&str> = CASES.iter().chain(LINK_CASES).map(|(name, _)| *name).collect();
    names.extend(LINK_CASES.iter().map(|(name, _)| &*format!("{OFFLOADED}{name}").leak()));
    names.extend(OUTSIDE.iter().map(|(name, _)| *name));
    let mut arguments = arguments.clone();
    if arguments.filter.as_deref() == Some("measure") {
        names.extend(["measure", "offloaded::measure"]);
        arguments.test_threads = Some(1);
    }
    // Another user may not be able to enter the build directory.
    let shared = tempfile::Builder::new().prefix("tribunal-program-").tempdir().unwrap();
    let copy = shared.path().join("local");
    std::fs::copy(std::env::current_exe().unwrap(), &copy).unwrap();
    for path in [shared.path(), &copy] {
        std::fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
    }
    let mut tests = Vec::new();
    for &user in users {
        let applies = |name: &&str| *name != NOT_FOR_ROOT || !is_root || user.is_some();
        for name in names.iter().copied().filter(applies) {
            let (title, program) = match user {
                Some(_) => (format!("slow::local::unprivileged::{name}"), copy.clone()),
                None => (format!("slow::local::{name}"), std::env::current_exe().unwrap()),
            };
            tests.push(Trial::test(title.clone(), move || {
                run_in_child(&program, name, user, &title)
            }));
        }
    }
    libtest_mimic::run(&arguments, tests).exit_code()
}

fn run_in_child(program: &Path, name: &str, user: Option<u32>, title: &str) -> Result<(), Failed> {
    let skip = |missing, reason: &str| {
        // The case has run as root already, so only its repetition without privileges is lost.
        let missing = if user.is_some() { Prerequisite::Unprivileged } else { missing };
        test_support::prerequisite::skip(title, missing, reason).map_err(Failed::from)
    };
    let folder = tempfile::Builder::new().prefix("tribunal-local-").tempdir().unwrap();
    let mut command = Command::new(program);
    command.args(case_command(name, folder.path()).get_args());
    if let Some(uid) = user {
        if let Err(error) = std::os::unix::fs::chown(folder.path(), Some(uid), Some(uid)) {
            return skip(Prerequisite::Unprivileged, &format!("chown failed: {error}"));
        }
        command.uid(uid).gid(uid);
        let no_new_privileges = || Ok(nix::sys::prctl::set_no_new_privs()?);
        // SAFETY: one system call.
        unsafe { command.pre_exec(no_new_privileges) };
    }
    let child = match command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn() {
        Ok(child) => child,
        Err(error) if user.is_some() => {
            return skip(Prerequisite::Unprivileged, &format!("the case cannot start: {error}"));
        }
        Err(error) => return Err(format!("the case cannot start: {error}").into()),
    };
    let pid = child.id();
    let (done, is_done) = std::sync::mpsc::channel::<()>();
    let watchdog = std::thread::spawn(move || {
        if is_done.recv_timeout(CASE_WAIT) == Err(std::sync::mpsc::RecvTimeoutError::Timeout) {
            let pid = nix::unistd::Pid::from_raw(pid.cast_signed());
            let _ = nix::sys::signal::kill(pid, nix::sys::signal::SIGKILL);
        }
    });
    let output = child.wait_with_output().unwrap();
    drop(done);
    watchdog.join().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let last = stdout.lines().last().unwrap_or("").to_owned();
    match output.status.code() {
        Some(0) => {
            // Some cases print what they have measured.
            for line in stdout.lines() {
                println!("{title}: {line}");
            }
            Ok(())
        }
        Some(MISSING) if let Some((missing, reason)) = missing::parse(&last) => {
            skip(missing, reason)
        }
        _ => {
            let stderr = String::from_utf8_lossy(&output.stderr);
            Err(format!("{}\n{stdout}{stderr}", output.status).into())
        }
    }
}

fn measure(enclosed: Enclosed, folder: &Path) {
    links::measure(enclosed, folder);
    costs::measure(enclosed, folder);
}

/// This program, to run one case.
fn case_command(name: &str, folder: &Path) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([OsStr::new("--case"), OsStr::new(name), folder.as_os_str()]);
    command
}

fn run_case(name: &str, folder: &Path) -> ExitCode {
    if name == "linger_by_loopback" {
        survivors::linger_by_loopback(folder);
    }
    if let Some((_, case)) = OUTSIDE.iter().find(|(known, _)| *known == name) {
        case(folder);
        return ExitCode::SUCCESS;
    }
    let name = name.trim_start_matches(OFFLOADED);
    let case = match name {
        "measure" => measure,
        "linger" => survivors::linger,
        "leak_shared_memory" => survivors::leak_shared_memory,
        "exit" => survivors::exit_with_seven,
        "await_signal" => survivors::await_signal,
        _ => CASES.iter().chain(LINK_CASES).find(|(known, _)| *known == name).unwrap().1,
    };
    match enter() {
        Ok(Entered::Controller(enclosed)) => {
            case(enclosed, folder);
            ExitCode::SUCCESS
        }
        Ok(Entered::Guardian(Ended::Exited(code))) => ExitCode::from(code as u8),
        Ok(Entered::Guardian(Ended::Killed(signal))) => ExitCode::from(128 + signal as u8),
        Err(refused) => exit_as_missing(Prerequisite::Namespaces, &refused),
    }
}
