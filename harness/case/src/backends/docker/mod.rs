//! `--on docker`: what happens in the process that the user started, and how the controller finds
//! itself in its container. See [`targets_docker`].

pub mod antithesis;
mod builds;
mod compose_config;
pub mod compose_file;
pub(super) mod kept_projects;
mod mentions;
mod mount_plan;
mod overlay;
mod owner;
mod ports;
mod preview;
mod private;
mod project;
mod requirements;
mod shared;
mod storage;
mod subnets;
mod tree;
mod variables;

use super::{Backend, Launch, LeftOver, Preparation, Site};
use crate::control::supervisor::Supervisor;
use harness_config::CaseSpec;
use harness_config::exit::{Ending, Failure, conclude};
use harness_config::system_file::SystemUnderTest;
use harness_config::terminal::activity::Activity;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::{harmless, listing, say};
use harness_config::terminal::shell;
use harness_store::RunDir;
use nemesis::ledger::Mode;
use nemesis::sweep;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::unistd::{Pid, chown, getgid, getuid};
use project::Project;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::Read;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use targets_core::environment::Capabilities;
use targets_core::{secrets, threads};
use targets_docker::compose::{self, ComposeError};
use targets_docker::engine::{Engine, EngineError};
use targets_docker::outer::{Controller, Ended, Errand};
use targets_docker::{Own, Prepared, RUN_LABEL, doctor, end_own_run, end_run};
use targets_linux::cluster::Deployment;
use targets_system_file::SystemFile;

/// How long a run that nobody waits for may take to end by itself.
const SAVED_WITHIN: Duration = Duration::from_millis(1200);

pub(super) struct Docker;

impl Backend for Docker {
    fn name(&self) -> &'static str {
        "docker"
    }

    fn about(&self) -> &'static str {
        "Containers on the local Docker engine, one per node"
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities::ALL
    }

    fn prepare(&self, launch: &Launch<'_>) -> Result<Preparation, Failure> {
        Ok(match Prepared::for_us() {
            Some(prepared) => inside(prepared),
            None => Preparation::Delegated(outside(launch)),
        })
    }

    fn intercepts_connections(&self, _: bool) -> bool {
        true
    }

    fn diagnose(&self, _: Option<&str>) -> Result<Ending, Failure> {
        Ok(diagnose())
    }

    fn requirements(
        &self,
        system: SystemUnderTest,
        spec: &CaseSpec,
    ) -> Vec<(String, Result<String, String>)> {
        requirements::requirements(system, spec)
    }

    fn preview_services(
        &self,
        system: SystemUnderTest,
        spec: &CaseSpec,
        warnings: &mut reports::Warnings,
    ) -> Result<Option<String>, Failure> {
        let Some(file) = &spec.compose else { return Ok(None) };
        preview::of_project(file, system, spec, warnings)
    }

    fn uses_images(&self) -> bool {
        true
    }

    fn flags(&self) -> &'static [&'static str] {
        &["compose", "keep-data", "mark-values"]
    }

    fn is_implied_by(&self, spec: &CaseSpec) -> bool {
        spec.compose.is_some()
    }

    fn inherited_run(&self) -> Option<RunDir> {
        Prepared::for_us().map(|prepared| RunDir::at(prepared.run))
    }

    fn clean_up(&self, mode: Mode) -> Vec<LeftOver> {
        // Without an engine there are no containers.
        let (Mode::Undo, Ok(engine)) = (mode, Engine::find()) else { return Vec::new() };
        let left_over = |(run, removed): (String, Result<(), EngineError>)| LeftOver {
            run,
            what: "its containers",
            removed: removed.map_err(|error| error.to_string()),
        };
        sweep_left_overs(&engine).into_iter().map(left_over).collect()
    }
}

/// This process is the controller, in a container of its own.
fn inside(prepared: Prepared) -> Preparation {
    secrets::register_literals(prepared.secrets.clone());
    let abandoned = watch_input(prepared.tag.clone());
    let prepared: &'static Prepared = Box::leak(Box::new(prepared));
    let (name, deployment): (_, Arc<dyn Deployment>) = match &prepared.services {
        None => ("docker (one container per node)", Arc::new(prepared)),
        Some(services) => {
            compose::select_project(&services.project);
            let name = match services.is_temporary() {
                true => "docker (a Compose project started for this run)",
                false => "docker (services of a Compose file)",
            };
            (name, Arc::new(services))
        }
    };
    let finish = move || {
        give_away(&prepared.run, prepared.owner);
        if abandoned.load(Ordering::Relaxed) {
            remove_everything(&prepared.tag);
        }
    };
    let site = Box::new(Site::real(name.to_owned(), deployment, &prepared.tag));
    Preparation::Here { site, finish: Some(Box::new(finish)) }
}

/// What containers need for a user's system; nothing for a bundled one.
pub(crate) fn container_needs(system: SystemUnderTest) -> Result<Option<Own>, Failure> {
    let Some(configuration) = system.configuration else { return Ok(None) };
    let program = std::env::current_exe().map_err(|error| {
        Failure::SetUp(format!("cannot determine the path of this executable: {error}"))
    })?;
    let SystemFile { system, roles, .. } = &configuration.description;
    // Client programs and checkers run in the controller's container.
    let of_role = || roles.values().find_map(|role| role.image.clone());
    Ok(Some(Own {
        image: system.image.clone().or_else(of_role),
        program,
        folder: configuration.folder.clone(),
        variables: configuration.variables(),
    }))
}

/// Removes the run's containers. This one is among them, so nothing comes after.
fn remove_everything(tag: &str) {
    if let Ok(engine) = Engine::find() {
        // Without an engine they have ended with it.
        let _ = end_own_run(&engine, tag);
    }
}

/// Whoever started the controller holds its standard input open. When it ends, nobody waits for the
/// run any more: it is ended as by two Ctrl-C, healed and saved. If that takes long, what there is
/// of it has to do. Says whether that has happened.
fn watch_input(tag: String) -> Arc<AtomicBool> {
    let abandoned = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&abandoned);
    threads::spawn("stdin", move || {
        let _ended = std::io::stdin().read_to_end(&mut Vec::new());
        flag.store(true, Ordering::Relaxed);
        for _ in 0..2 {
            let _ = kill(Pid::this(), Signal::SIGTERM);
            std::thread::sleep(SAVED_WITHIN / 2);
        }
        remove_everything(&tag);
    });
    abandoned
}

/// Gives the run's files to whoever asked for the run: in the container they are root's.
fn give_away(path: &Path, owner: (u32, u32)) {
    // A file that stays root's is a nuisance, and no reason to lose the verdict.
    let _ = chown(path, Some(owner.0.into()), Some(owner.1.into()));
    for entry in std::fs::read_dir(path).into_iter().flatten().flatten() {
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => give_away(&entry.path(), owner),
            Ok(kind) if kind.is_file() => {
                let _ = chown(&entry.path(), Some(owner.0.into()), Some(owner.1.into()));
            }
            _ => {}
        }
    }
}

fn outside(launch: &Launch<'_>) -> ExitCode {
    let Launch { spec, run, system, needs_disks, needs_clocks, .. } = launch;
    // Removed after the controller, which is in its network.
    let mut project = None;
    let mut lost_output = None;
    let ended = errand(launch).and_then(|mut errand| {
        let starting = Activity::begin(spec.progress, "starting the containers");
        let engine = Engine::find().map_err(|error| set_up(&error))?;
        sweep_left_overs(&engine);
        if let CaseSpec { compose: Some(file), services: names, .. } = spec {
            // That of an Antithesis directory was started before its description could be read.
            if !spec.running_project && !compose::has_selected_project() {
                let shared = shared::SharedMounts::of(*system);
                let faults = overlay::GatedFaults { disks: *needs_disks, clocks: *needs_clocks };
                project = Some(Project::start(file, &spec.store, names, faults, &shared)?);
            }
            let mut services =
                compose::find(&engine, file, names).map_err(|error| match (&project, &error) {
                    (Some(project), ComposeError::Down { name, state, .. }) => {
                        project.start_failure(&format!("the service {name} is {state}"), "")
                    }
                    _ => no_services(&error),
                })?;
            let containers = targets_docker::project::containers(&engine, &services.project);
            errand.secrets =
                variables::secrets_of_containers(file, &containers.map_err(|it| set_up(&it))?);
            services.port = system.port();
            errand.services = Some(services);
        }
        // The user's test tools are on this machine, and not in the controller's image.
        let supervisor =
            (!spec.command.is_empty()).then(|| Supervisor::start(spec, run.path(), true));
        let _supervisor = supervisor
            .transpose()
            .map_err(|error| Failure::SetUp(format!("cannot start the command: {error}")))?;
        let controller =
            Arc::new(Controller::start(&engine, &errand).map_err(|error| set_up(&error))?);
        pass_on_signals(Arc::clone(&controller));
        drop(starting);
        let ended = controller.wait();
        // A service may have died after `compose up`, while the controller waited for it.
        if matches!(ended, Ended::Exited(code) if code == Failure::SetUp(String::new()).code()) {
            project.iter().for_each(Project::report_failed_service);
        }
        let lost = matches!(ended, Ended::Exited(_)).then(|| controller.lost_output()).flatten();
        lost_output = lost.map(|error| format!("standard output cannot be written: {error}"));
        let _removing = Activity::begin(spec.progress, "removing the containers");
        let cleaned = controller.clean_up();
        Ok(match (ended, cleaned) {
            // An engine that is stopped ends containers first, and its answers then.
            (_, Err(error @ EngineError::Unreachable { .. })) => (Ended::EngineLost(error), false),
            (ended, Err(error)) => {
                tell(&format!("tribunal: containers may remain: {error}\nrun: tribunal heal"));
                (ended, false)
            }
            (ended, Ok(_)) => (ended, true),
        })
    });
    let recorded =
        format!("to check the recorded history: tribunal check {}", shell::path(run.path()));
    let cut_short = |why: &str, is_clean: bool| {
        let text = format!("{why}; the run's nodes and faults were removed with it\n{recorded}");
        let code = conclude(Err(Failure::ControlLost(text)));
        if is_clean { code } else { ExitCode::from(Ending::FaultsRemain.code()) }
    };
    match ended {
        // SIGHUP, SIGINT or SIGTERM has reached it before it could hold them back.
        Ok((Ended::Exited(129 | 130 | 143), true)) => {
            run.remove_if_unused();
            conclude(Err(Failure::Interrupted))
        }
        Ok((Ended::Exited(code @ 129..), is_clean)) => {
            cut_short(&format!("the controller was terminated by signal {}", code - 128), is_clean)
        }
        Ok((Ended::NetworkLost, is_clean)) => {
            cut_short("one of the run's network containers was killed", is_clean)
        }
        Ok((Ended::EngineLost(error), _)) => conclude(Err(Failure::SetUp(format!(
            "lost the connection to the Docker engine during the run: {error}\nwhen it is back, \
             run `tribunal heal` to clean up\n{recorded}"
        )))),
        Ok((Ended::Exited(0 | 2 | 13), false)) => ExitCode::from(Ending::FaultsRemain.code()),
        Ok((Ended::Exited(0 | 2), _)) if let Some(why) = lost_output => {
            conclude(Err(Failure::ControlLost(why)))
        }
        Ok((Ended::Exited(code), _)) => ExitCode::from(code),
        Err(failure) => {
            run.remove_if_unused();
            conclude(Err(failure))
        }
    }
}

fn set_up(error: &EngineError) -> Failure {
    Failure::SetUp(error.to_string())
}

fn no_services(error: &ComposeError) -> Failure {
    match error {
        ComposeError::File { .. } => Failure::Usage(format!("--compose {error}")),
        other => Failure::SetUp(other.to_string()),
    }
}

fn errand(launch: &Launch<'_>) -> Result<Errand, Failure> {
    let Launch { spec, run, system, tag, .. } = *launch;
    let absolute = |path: &Path| {
        let whole = std::fs::canonicalize(path);
        whole.map_err(|error| Failure::SetUp(format!("{}: {error}", path.display())))
    };
    let run = absolute(run.path())?;
    // A run lies two folders below its store.
    let store = run.ancestors().nth(2).unwrap_or(&run).to_owned();
    let words = std::env::args_os().skip(1).map(OsString::into_string);
    let words = words.collect::<Result<Vec<String>, _>>();
    let mut words = words.map_err(|word| {
        Failure::Usage(format!("{}: the argument is not valid UTF-8", word.to_string_lossy()))
    })?;
    // The controller does not see the file of a scenario.
    if words.first().is_some_and(|command| command == "run") || !spec.command.is_empty() {
        words = spec.child_arguments()?;
    }
    let owner = (getuid().as_raw(), getgid().as_raw());
    let (nodes, services, tag) = (spec.nodes, None, owner::tag(tag));
    let own = container_needs(system)?;
    Ok(Errand { nodes, services, own, tag, run, store, owner, words, secrets: Vec::new() })
}

/// Hands signals to the controller, which is not in this process's group.
fn pass_on_signals(controller: Arc<Controller>) {
    threads::spawn("signals", move || {
        let signals: SigSet =
            [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP].into_iter().collect();
        while let Ok(signal) = signals.wait() {
            // The controller may have ended just now.
            let _ = controller.signal(signal.as_str());
        }
    });
}

/// Removes the containers of runs whose outer process is gone. Says what became of them.
fn sweep_left_overs(engine: &Engine) -> Vec<(String, Result<(), EngineError>)> {
    let Ok(containers) = engine.labelled(RUN_LABEL) else { return Vec::new() };
    let tags: BTreeSet<String> = containers.into_iter().map(|(_, tag)| tag).collect();
    let left = tags.into_iter().filter(|tag| owner::is_gone(engine, tag));
    let mut swept: Vec<_> =
        left.map(|tag| (tag.clone(), end_run(engine, &tag).map(drop))).collect();
    let mut projects = targets_docker::project::registered(engine).unwrap_or_default();
    projects.retain(|(_, tag)| owner::is_gone(engine, tag));
    swept.extend(
        projects
            .into_iter()
            .map(|(name, _)| (name.clone(), targets_docker::project::remove(engine, &name))),
    );
    swept
}

fn diagnose() -> Ending {
    let findings = doctor::examine(&sweep::tag("doctor"));
    let missing = findings.iter().any(|finding| finding.state.is_err());
    let rows: Vec<[String; 3]> = findings
        .into_iter()
        .map(|doctor::Finding { piece, needed_for, state }| {
            let state = state.map_or_else(
                |why| format!("REFUSED: {}", harmless(&why)),
                |seen| format!("works: {}", harmless(&seen)),
            );
            [piece.to_owned(), needed_for.to_owned(), state]
        })
        .collect();
    let summary = match missing {
        true => "`tribunal run --on docker` requires all of the above",
        false => "all faults of the `docker` environment are available",
    };
    say(&format!("{}\n\n{summary}", listing(["capability", "needed for", "state"], &rows)));
    if missing { Ending::Unknown } else { Ending::Valid }
}
