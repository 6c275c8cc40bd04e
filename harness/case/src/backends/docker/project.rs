//! A Compose project that is started for one run, under a name of its own, so that it has fresh
//! volumes and can be removed with them.
//!
//! ```text
//!   create the containers --> look at them --> extend the overlay --> up --> health checks
//! ```
//!
//! The Compose file is never parsed: what the engine says of the containers is what counts. The
//! runs of a search skip the first two steps if they get a [kept project](super::kept_projects).

use super::compose_config::{ProjectError, is_enabled, service_of};
use super::kept_projects::{KeptProject, ProjectLayout, Slot};
use super::overlay::{ContainerLayout, Overlay};
use super::owner;
use crate::exit::Failure;
use crate::store::log_excerpts::log_end;
use crate::terminal::output::tell;
use crate::terminal::shell;
use nemesis::sweep;
use std::fs::File;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use targets::environments::docker::compose::{self, ComposeError};
use targets::environments::docker::engine::Engine;
use targets::environments::docker::project;
use yaml_rust2::YamlLoader;

/// How long health checks may take until they have said something.
const HEALTHY_WITHIN: Duration = Duration::from_secs(120);
/// Compose may have to pull and build images.
const ENDS_WITHIN: Duration = Duration::from_mins(30);
const REPORT_EVERY: Duration = Duration::from_secs(20);
const ASK_EVERY: Duration = Duration::from_millis(50);

/// A project that was started for this run. Dropped, it is removed with all that it has made,
/// except for what a search keeps.
#[derive(Debug)]
pub struct Project {
    engine: Engine,
    compose: Vec<String>,
    file: PathBuf,
    name: String,
    overlay: Overlay,
    /// Held while the run uses a project that is kept afterwards.
    slot: Option<Slot>,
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
        let overlay = Overlay::create(scratch, file).map_err(failed)?;
        let (slot, kept) = Slot::claim().map_err(failed)?.unzip();
        let mut kept = match kept.flatten() {
            Some(kept) => kept,
            None => register(&engine, file, slot.as_ref())?,
        };
        compose::select_project(&kept.name);
        let (compose, name) = (kept.compose.clone(), kept.name.clone());
        let file = std::path::absolute(file).map_err(failed)?;
        let mut project = Self { engine, compose, file, name, overlay, slot };
        tell(&format!("tribunal: starting {} for this run", project.file.display()));
        if let Some(slot) = &project.slot {
            slot.store(&kept).map_err(failed)?;
            // The previous run may have been killed.
            project::remove_state(&project.engine, &project.name).map_err(failed)?;
        }
        let fingerprint = fingerprint(&project.file, nodes, has_disks);
        let layout = match kept.layout.take().filter(|it| it.fingerprint == fingerprint) {
            Some(layout) => layout,
            None => project.inspect(nodes, has_disks, fingerprint)?,
        };
        project.start_services(&layout)?;
        project.await_health()?;
        kept.layout = Some(layout);
        project.slot.iter().try_for_each(|slot| slot.store(&kept)).map_err(failed)?;
        Ok(Some(project))
    }

    /// Creates the containers without starting them, and looks at them.
    fn inspect(
        &mut self,
        nodes: &[String],
        has_disks: bool,
        fingerprint: u64,
    ) -> Result<ProjectLayout, Failure> {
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
                let active = active_profiles(&self.file);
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
        self.create(&wanted)?;
        let created = project::containers(&self.engine, &self.name).map_err(failed)?;
        let containers = created.iter().map(|container| {
            let mut layout = ContainerLayout::of(container);
            if has_disks && of_nodes.contains(&layout.service) {
                let id = container["Id"].as_str().unwrap_or_default();
                layout.add_disks(&project::own_volumes(&self.engine, &created, id));
            }
            layout
        });
        let containers = containers.collect();
        // If Compose replaced them, their anonymous volumes would outlive the project.
        project::remove_state(&self.engine, &self.name).map_err(failed)?;
        Ok(ProjectLayout { fingerprint, services: wanted, containers })
    }

    fn start_services(&mut self, layout: &ProjectLayout) -> Result<(), Failure> {
        self.overlay.add_services(&layout.services).map_err(failed)?;
        for container in &layout.containers {
            self.overlay.translate_mounts(container);
            self.overlay.add_gate(container).map_err(failed)?;
        }
        self.overlay.write().map_err(failed)?;
        self.up(&["--detach"], &layout.services)
    }

    fn create(&self, services: &[String]) -> Result<(), Failure> {
        // Compose 1 waits for a job to complete, or a service to be healthy, even if it has only
        // created it.
        let waits = |config: &str| {
            ["service_completed_successfully", "service_healthy"]
                .iter()
                .any(|it| config.contains(it))
        };
        if self.compose == ["docker-compose"] && waits(&self.compose(&["config"])?) {
            return services.chunks(1).try_for_each(|it| self.up(&["--no-start", "--no-deps"], it));
        }
        self.up(&["--no-start"], services)
    }

    /// Runs `compose up`, and refuses a project that would write to somebody's data.
    fn up(&self, flags: &[&str], services: &[String]) -> Result<(), Failure> {
        let words = ["up"].iter().chain(flags).copied().chain(services.iter().map(String::as_str));
        self.compose(&Vec::from_iter(words))?;
        match project::foreign_volumes(&self.engine, &self.name).map_err(failed)?.pop() {
            Some(volume) => Err(ProjectError::ForeignVolume(volume).in_file(&self.file)),
            None => Ok(()),
        }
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
        let mut command = Command::new(&self.compose[0]);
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
        let (began, mut next_report) = (Instant::now(), REPORT_EVERY);
        let status = loop {
            if let Some(status) = child.try_wait().map_err(failed)? {
                break status;
            }
            let (waited, seconds) = (began.elapsed(), began.elapsed().as_secs());
            if waited > next_report {
                next_report += REPORT_EVERY;
                let log = log_end(&errors).unwrap_or_default();
                let last = log.lines().last().unwrap_or_default();
                tell(&format!("tribunal: `compose {}` has run for {seconds} s: {last}", what[0]));
            }
            let in_time = (waited <= ENDS_WITHIN).then_some(()).ok_or_else(|| {
                failed(format!("`compose {}` has not ended after {seconds} s", what.join(" ")))
            });
            if let Err(failure) = in_time.and_then(|()| pause()) {
                let _ = child.kill().and_then(|()| child.wait());
                return Err(failure);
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
        let remove = if self.slot.is_some() { project::remove_state } else { project::remove };
        let mut removed = remove(&self.engine, &self.name);
        // A container that an interrupted Compose has asked for may appear late.
        for _ in 0..20 {
            if removed.is_err() {
                std::thread::sleep(4 * ASK_EVERY);
                removed = remove(&self.engine, &self.name);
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

/// `COMPOSE_PROFILES`, from the environment or the project's `.env`.
pub(super) fn active_profiles(file: &Path) -> String {
    std::env::var("COMPOSE_PROFILES").unwrap_or_else(|_| {
        let file = std::fs::read_to_string(file.with_file_name(".env")).unwrap_or_default();
        let mut lines = file.lines().rev().map(|line| line.trim_start_matches("export "));
        let value = lines.find_map(|line| line.strip_prefix("COMPOSE_PROFILES="));
        value.unwrap_or_default().trim_matches(['"', '\'', ' ']).to_owned()
    })
}

/// A new project, which belongs to the search of this slot, or else to this process.
fn register(engine: &Engine, file: &Path, slot: Option<&Slot>) -> Result<KeptProject, Failure> {
    let compose = program().ok_or_else(|| not_installed(file))?;
    let owner = slot.map_or_else(|| sweep::tag("project"), |it| it.owner.clone());
    let name = project::register(engine, &owner::tag(&owner)).map_err(failed)?;
    let compose = compose.into_iter().map(String::from).collect();
    Ok(KeptProject { owner, name, compose, layout: None })
}

/// A project whose files were edited during a search is inspected again.
fn fingerprint(file: &Path, nodes: &[String], has_disks: bool) -> u64 {
    let files = [file.to_owned(), file.with_file_name(".env")].into_iter().chain(override_of(file));
    let mut hasher = DefaultHasher::new();
    (Vec::from_iter(files.map(|it| std::fs::read(it).ok())), nodes, has_disks).hash(&mut hasher);
    hasher.finish()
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
