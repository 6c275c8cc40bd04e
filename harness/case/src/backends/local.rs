//! `--on local`: processes of this machine.
//!
//! The enclosure splits the process in two before any thread exists: the controller, which runs the
//! test, and the guardian, which waits for it.

use super::{Backend, Launch, Preparation, Site};
use crate::control::{UP_COMMAND, host_ports};
use harness_config::exit::{Ending, Failure, conclude};
use harness_config::terminal::screen::{listing, say};
use harness_config::terminal::shell;
use harness_config::values::Fabric;
use harness_store::RunDir;
use nemesis::fault::Need;
use nemesis::ledger::{self, Mode};
use std::process::ExitCode;
use std::sync::Arc;
use targets_core::environment::Capabilities;
use targets_linux::enclosure::{self, Enclosed, Ended, Entered};
use targets_linux::local::doctor::{State, beside, examine};
use targets_linux::local::{self, Loopback, Namespaces};
use targets_linux::refusal::Facts;

pub(super) struct Local;

impl Backend for Local {
    fn name(&self) -> &'static str {
        "local"
    }

    fn about(&self) -> &'static str {
        "Local processes in network namespaces"
    }

    fn capabilities(&self) -> Capabilities {
        local::supported()
    }

    fn prepare(&self, launch: &Launch<'_>) -> Result<Preparation, Failure> {
        let Launch { spec, run, tag, .. } = launch;
        if spec.fabric == Fabric::Loopback {
            return Ok(loopback("--fabric loopback was requested", tag).into());
        }
        let has_command = !spec.command.is_empty() && spec.command != UP_COMMAND;
        let relay = has_command.then(|| host_ports::start_relay(run.path())).transpose();
        let relay = relay
            .map_err(|error| Failure::SetUp(format!("cannot forward the host's ports: {error}")))?;
        let entered = enclosure::enter();
        if let Some(mut relay) = relay.filter(|_| !matches!(entered, Ok(Entered::Controller(_)))) {
            // This closes its input, which ends it.
            let _ = relay.wait();
        }
        match entered {
            Ok(Entered::Guardian(ended)) => Ok(Preparation::Delegated(guardian(run, ended))),
            Ok(Entered::Controller(enclosed)) => Ok(namespaces(enclosed, tag).into()),
            Err(refused) if spec.fabric == Fabric::Namespaces => {
                Err(Failure::SetUp(refused.to_string()))
            }
            Err(refused) => {
                Ok(loopback(&format!("network namespaces are unavailable: {refused}"), tag).into())
            }
        }
    }

    fn intercepts_connections(&self, _: bool) -> bool {
        true
    }

    fn traces_code(&self) -> bool {
        true
    }

    fn diagnose(&self, _: Option<&str>) -> Result<Ending, Failure> {
        Ok(diagnose())
    }

    fn flags(&self) -> &'static [&'static str] {
        &["fabric", "keep-data", "mark-values"]
    }

    fn uses_local_programs(&self) -> bool {
        true
    }

    fn requirement(&self, need: Need) -> Option<&'static str> {
        match need {
            Need::Links => Some("namespaces"),
            Need::Clock => Some("seccomp"),
            Need::Disk => Some("/dev/fuse"),
            Need::Process | Need::Pause | Need::Pace | Need::Members => None,
        }
    }
}

fn namespaces(enclosed: Enclosed, tag: &str) -> Site {
    let user = if nix::unistd::geteuid().is_root() { "root" } else { "unprivileged user" };
    let name = format!("local (network namespaces, {user})");
    Site::real(name, Arc::new(Namespaces::new(enclosed)), tag)
}

/// `why` says why the nodes have no namespaces.
fn loopback(why: &str, tag: &str) -> Site {
    let name = "local (plain processes on loopback)".to_owned();
    let mut site = Site::real(name, Arc::new(Loopback::new()), tag);
    site.warning = Some(format!("only kill and pause faults are available in this run: {why}"));
    let reason = format!("the nodes have no namespaces: {why}");
    site.capabilities.links = Err(reason.clone());
    site.capabilities.disk = Err(reason);
    site
}

/// The controller is gone, and every node with it. If it did not end by itself, say what is left.
fn guardian(run: &RunDir, ended: Ended) -> ExitCode {
    match ended {
        Ended::Exited(code) => ExitCode::from(u8::try_from(code).unwrap_or(70)),
        Ended::Killed(signal) if !run.file("run.json").exists() => {
            run.remove_if_unused();
            conclude(Err(Failure::SetUp(format!(
                "the controller was terminated by signal {signal} before the run started"
            ))))
        }
        Ended::Killed(signal) => {
            let folder = shell::path(run.path());
            let failure = Failure::ControlLost(format!(
                "the controller was terminated by signal {signal}; its nodes, namespaces \
                 and faults were removed with it\nto check the recorded history: tribunal check \
                 {folder}"
            ));
            let left = ledger::replay(&run.file("faults.jsonl"), Mode::Undo);
            let clean = left.is_ok_and(|replay| !replay.leaves_faults());
            let code = conclude(Err(failure));
            if clean { code } else { ExitCode::from(Ending::FaultsRemain.code()) }
        }
    }
}

/// Without what is missing, local runs fall back.
fn diagnose() -> Ending {
    const IS_X86_64: bool = cfg!(target_arch = "x86_64");
    let facts = Facts::read();
    let mut missing = false;
    let beside = beside();
    let lacking = beside.iter().filter(|(.., why)| why.is_some());
    let lacking: Vec<&str> = lacking.map(|(_, classes, _)| *classes).collect();
    let rows_beside = beside.iter().map(|(name, classes, why)| {
        let state = why.as_ref().map_or("works".to_owned(), |why| format!("REFUSED: {why}"));
        [(*name).to_owned(), (*classes).to_owned(), state]
    });
    let rows: Vec<[String; 3]> = examine(&facts)
        .into_iter()
        .map(|finding| {
            let state = match finding.state {
                State::Works => "works".to_owned(),
                State::NotNeeded => "not needed as root".to_owned(),
                State::Refused(refused) => {
                    missing = true;
                    format!("REFUSED: {refused}")
                }
                State::Behind(piece) => {
                    missing = true;
                    format!("not tried: needs {}", piece.name())
                }
            };
            [finding.piece.name().to_owned(), finding.needed_for.to_owned(), state]
        })
        .chain(rows_beside)
        // It starts a thread, so it comes after the attempts that fork.
        .chain(std::iter::once_with(|| {
            let state = match targets_linux::receives_process_events() {
                true => "works",
                false => "not available: runs list lost exits under \"Not tested\"",
            };
            ["process events", "seeing every crash of a child process", state].map(String::from)
        }))
        .chain((!IS_X86_64).then(|| {
            let features = "slow-code, call events, --coverage, and --on sim for your own programs";
            ["x86-64", features, "not supported on this architecture"].map(String::from)
        }))
        .collect();
    let kernel = facts.kernel.as_deref().unwrap_or("unknown");
    let user = if facts.uid == 0 { "root".to_owned() } else { format!("user {}", facts.uid) };
    let summary = match lacking.as_slice() {
        _ if missing => {
            "`tribunal run` falls back to plain processes on loopback: kill and pause faults only"
                .to_owned()
        }
        [] if !IS_X86_64 => "all other faults of the `local` environment are available".to_owned(),
        [] => "all faults of the `local` environment are available".to_owned(),
        lacking => format!("`tribunal run` will run without {}", lacking.join(" and without ")),
    };
    say(&format!(
        "kernel {kernel}, {user}\n{}\n\n{}\n\n{summary}",
        linkage(cfg!(target_feature = "crt-static")),
        listing(["capability", "needed for", "state"], &rows)
    ));
    if missing { Ending::Unknown } else { Ending::Valid }
}

/// Whether this program runs on another machine when it is copied there.
fn linkage(is_static: bool) -> &'static str {
    if is_static {
        "this executable is statically linked: it runs on any Linux host of this architecture"
    } else {
        "this executable is dynamically linked: other hosts need a C library at least as new as \
         this machine's. To build a static one, run `cargo install --path harness` in a clone"
    }
}
