//! A Compose project that is started for one run, under a name of its own, so that it has fresh
//! volumes and can be removed with them.
//!
//! ```text
//!   create the containers --> look at them --> extend the overlay --> up --> health checks
//! ```
//!
//! The Compose file is never parsed: what the engine says of the containers is what counts.

use super::compose_config::{ProjectError, is_enabled, service_of};
use super::overlay::Overlay;
use super::owner;
use crate::exit::Failure;
use crate::store::log_excerpts::log_end;
use crate::terminal::output::tell;
use crate::terminal::shell;
use nemesis::sweep;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use targets::environments::docker::compose::{self, ComposeError};
use targets::environments::docker::engine::Engine;
use targets::environments::docker::project;
use yaml_rust2::YamlLoader;

/// How long health checks may take until they have said something.
const HEALTHY_WITHIN: Duration = Duration::from_secs(120);
const ASK_EVERY: Duration = Duration::from_millis(50);

/// A project that was started for this run. Dropped, it is removed with all that it has made.
#[derive(Debug)]
pub struct Project {
    engine: Engine,
    compose: Vec<&'static str>,
    file: PathBuf,
    name: String,
    overlay: Overlay,
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::SetUp(error.to_string())
}

pub(super) fn not_installed(file: &Path) -> Failure {
    failed(format!(
        "{} is not running, and Compose is not installed: install docker-compose-v2, or \
         start the project yourself",
        file.display()
    ))
}

impl Project {
    /// Starts the project of a file with these nodes, also those of inactive profiles. With
    /// `has_disks`, their volumes can fail. Its files are kept below `scratch`.
    pub(super) fn start_unless_running(
        file: &Path,
        scratch: &Path,
        nodes: &[String],
        has_disks: bool,
    ) -> Result<Option<Self>, Failure> {
        let engine = Engine::find().map_err(failed)?;
        match compose::running(&engine, file) {
            Ok(running) if !running.is_empty() => return Ok(None),
            Ok(_) | Err(ComposeError::NotUp { .. }) => {}
            Err(error @ ComposeError::File { .. }) => {
                return Err(Failure::Usage(format!("--compose {error}")));
            }
            Err(error) => return Err(failed(error)),
        }
        let compose = program().ok_or_else(|| not_installed(file))?;
        let overlay = Overlay::create(scratch, file).map_err(failed)?;
        let name =
            project::register(&engine, &owner::tag(&sweep::tag("project"))).map_err(failed)?;
        compose::select_project(&name);
        let file = std::path::absolute(file).map_err(failed)?;
        let mut project = Self { engine, compose, file, name, overlay };
        tell(&format!("tribunal: starting {} for this run", project.file.display()));
        project.start_services(nodes, has_disks)?;
        project.await_health()?;
        Ok(Some(project))
    }

    fn start_services(&mut self, nodes: &[String], has_disks: bool) -> Result<(), Failure> {
        let mut wanted = self.list(&["config", "--services"])?;
        let mut all = wanted.clone();
        // Only later versions have profiles.
        if let Ok(profiles) = self.list(&["config", "--profiles"])
            && !profiles.is_empty()
        {
            // Compose 1 lists the services of inactive profiles too.
            if self.compose(&["version", "--short"])?.starts_with("1.") {
                let config =
                    YamlLoader::load_from_str(&self.compose(&["config"])?).map_err(failed)?;
                let active = self.active_profiles();
                wanted.retain(|service| config.iter().all(|it| is_enabled(it, service, &active)));
            }
            let flags = profiles.iter().flat_map(|profile| ["--profile", profile]);
            all = self.list(&flags.chain(["config", "--services"]).collect::<Vec<_>>())?;
        }
        let of_nodes = nodes.iter().map(|node| service_of(node, &all).cloned());
        let of_nodes =
            of_nodes.collect::<Result<Vec<_>, _>>().map_err(|it| it.in_file(&self.file))?;
        wanted.extend(of_nodes.iter().cloned());
        wanted.sort();
        wanted.dedup();
        self.overlay.add_services(&wanted).map_err(failed)?;
        let wanted = wanted.iter().map(String::as_str);
        self.compose(&["up", "--no-start"].into_iter().chain(wanted.clone()).collect::<Vec<_>>())?;
        if let Some(volume) =
            project::foreign_volumes(&self.engine, &self.name).map_err(failed)?.first()
        {
            return Err(ProjectError::ForeignVolume(volume.clone()).in_file(&self.file));
        }
        let containers = project::containers(&self.engine, &self.name).map_err(failed)?;
        for container in &containers {
            let service =
                container["Config"]["Labels"][compose::SERVICE].as_str().unwrap_or_default();
            self.overlay.translate_mounts(service, container);
            if has_disks && of_nodes.iter().any(|it| it == service) {
                let id = container["Id"].as_str().unwrap_or_default();
                let volumes = project::own_volumes(&self.engine, &containers, id);
                self.overlay.add_gate(service, container, &volumes).map_err(failed)?;
            }
        }
        self.overlay.write().map_err(failed)?;
        self.compose(&["up", "--detach"].into_iter().chain(wanted).collect::<Vec<_>>()).map(drop)
    }

    /// `COMPOSE_PROFILES`, from the environment or the project's `.env`.
    fn active_profiles(&self) -> String {
        std::env::var("COMPOSE_PROFILES").unwrap_or_else(|_| {
            let file =
                std::fs::read_to_string(self.file.with_file_name(".env")).unwrap_or_default();
            let value = file.lines().rev().find_map(|line| line.strip_prefix("COMPOSE_PROFILES="));
            value.unwrap_or_default().trim_matches(['"', '\'', ' ']).to_owned()
        })
    }

    fn await_health(&self) -> Result<(), Failure> {
        let deadline = Instant::now() + HEALTHY_WITHIN;
        while compose::is_starting(&self.engine, &self.file).map_err(failed)? {
            if Instant::now() > deadline {
                let (seconds, file) = (HEALTHY_WITHIN.as_secs(), self.file.display());
                return Err(failed(format!(
                    "a health check in {file} has no result after {seconds} s"
                )));
            }
            pause()?;
        }
        Ok(())
    }

    fn list(&self, what: &[&str]) -> Result<Vec<String>, Failure> {
        Ok(self.compose(what)?.split_whitespace().map(str::to_owned).collect())
    }

    /// Runs Compose on the project, and gives its standard output.
    fn compose(&self, what: &[&str]) -> Result<String, Failure> {
        let (output, errors) =
            (self.overlay.scratch_file("stdout"), self.overlay.scratch_file("stderr"));
        let mut command = Command::new(self.compose[0]);
        command.args(&self.compose[1..]).args(["-p", &self.name]);
        for file in [self.file.clone()]
            .into_iter()
            .chain(override_of(&self.file))
            .chain(self.overlay.file())
        {
            command.arg("-f").arg(file);
        }
        command.args(what).stdin(Stdio::null());
        command
            .stdout(File::create(&output).map_err(failed)?)
            .stderr(File::create(&errors).map_err(failed)?);
        let mut child = command.spawn().map_err(failed)?;
        let status = loop {
            if let Some(status) = child.try_wait().map_err(failed)? {
                break status;
            }
            if let Err(interrupted) = pause() {
                let _ = child.kill().and_then(|()| child.wait());
                return Err(interrupted);
            }
        };
        if !status.success() {
            let (compose, file) = (self.compose.join(" "), shell::path(&self.file));
            let why = log_end(&errors).unwrap_or_default();
            return Err(failed(format!(
                "command failed: {compose} -f {file} {}\n{why}",
                what.join(" ")
            )));
        }
        std::fs::read_to_string(output).map_err(failed)
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        let mut removed = project::remove(&self.engine, &self.name);
        // A container that an interrupted Compose has asked for may appear late.
        for _ in 0..20 {
            if removed.is_err() {
                std::thread::sleep(4 * ASK_EVERY);
                removed = project::remove(&self.engine, &self.name);
            }
        }
        if let Err(error) = removed {
            tell(&format!(
                "tribunal: the project {} may remain: {error}\nrun: tribunal heal",
                self.name
            ));
        }
    }
}

/// Waits a moment, unless the user wants the run to end.
fn pause() -> Result<(), Failure> {
    match crate::backends::signals::is_pending_within(ASK_EVERY) {
        true => Err(failed("interrupted while the Compose project was starting")),
        false => Ok(()),
    }
}

/// The file that Compose would add to one with a default name, if it were not given `-f`.
pub(super) fn override_of(file: &Path) -> Option<PathBuf> {
    let stem =
        file.file_stem()?.to_str().filter(|it| ["compose", "docker-compose"].contains(it))?;
    let candidates = ["yml", "yaml"].map(|it| file.with_file_name(format!("{stem}.override.{it}")));
    candidates.into_iter().find(|candidate| candidate.is_file())
}

/// How Compose is called here: as a part of Docker's program, or by itself.
pub(super) fn program() -> Option<Vec<&'static str>> {
    let ways = [vec!["docker", "compose"], vec!["docker-compose"]];
    ways.into_iter().find(|words| {
        let mut command = Command::new(words[0]);
        command.args(&words[1..]).arg("version");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command.status().is_ok_and(|status| status.success())
    })
}
