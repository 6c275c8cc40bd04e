//! A Compose project that is started for one run. Everything in it is private, so it disturbs no
//! other project, and can be removed whole.
//!
//! ```text
//!   resolve --> rename --> reserve subnets --> build --> inspect --> copy mounts --> up --> health
//! ```
//!
//! What the engine says of the containers counts, not what the Compose file says. The runs of a
//! search skip the steps from the subnets to the inspection if they get a
//! [kept project](super::kept_projects).

use super::compose_config::{check_nodes, keys, retain_started, service_of};
use super::compose_file::{active_profiles, check_file, program, read_config};
use super::kept_projects::{KeptProject, ProjectLayout, Slot};
use super::overlay::{BackedVolume, ContainerLayout, GatedFaults, Overlay};
use super::private;
use super::shared::SharedMounts;
use super::storage;
use super::tree::{entries_mut, remove};
use super::{builds, owner, ports, subnets, variables};
use harness_config::exit::Failure;
use harness_config::terminal::output::tell;
use harness_config::terminal::screen::{harmless_lines, harmless_sentence};
use harness_config::terminal::shell;
use nemesis::sweep;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use targets_core::secrets;
use targets_docker::addresses::Translation;
use targets_docker::compose;
use targets_docker::engine::Engine;
use targets_docker::project;

/// So much is shown of the end of Compose's output.
const LAST_LINES: usize = 5;
const LAST_BYTES: u64 = 16 << 10;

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
        "{} needs Compose, which is not installed: install docker-compose-v2, or start the \
         project yourself and give --running-project",
        file.display()
    ))
}

/// The configuration of the services that a run starts, and whether they use something outside of
/// the project. It refuses what a run cannot start, and creates nothing.
pub(super) fn resolve(
    program: &[&str],
    file: &Path,
    name: &str,
    nodes: &[String],
    shared: &SharedMounts,
) -> Result<(Value, bool), Failure> {
    check_file(file)?;
    secrets::register_inherited();
    secrets::register_literals(variables::secrets_of_env_file(file));
    let mut config = read_config(program, file, name, nodes)?;
    check_nodes(&config, nodes).map_err(|it| it.in_file(file))?;
    retain_started(&mut config, nodes, &active_profiles(file));
    storage::backed_volumes(&config, shared).map_err(|it| it.in_file(file))?;
    let uses_outside =
        private::check_outside(&config, &shared.names).map_err(|it| it.in_file(file))?;
    Ok((config, uses_outside))
}

impl Project {
    /// Starts the project of a file with these nodes, also those of inactive profiles. Its files
    /// are kept below `scratch`.
    pub(super) fn start(
        file: &Path,
        scratch: &Path,
        nodes: &[String],
        faults: GatedFaults,
        shared: &SharedMounts,
    ) -> Result<Self, Failure> {
        let engine = Engine::find().map_err(failed)?;
        check_file(file)?;
        let overlay = Overlay::create(scratch).map_err(failed)?;
        let (slot, kept) = Slot::claim().map_err(failed)?.unzip();
        let mut kept = match kept.flatten() {
            Some(kept) => kept,
            None => register(&engine, file, slot.as_ref())?,
        };
        compose::select_project(&kept.name);
        let (compose, name) = (kept.compose.clone(), kept.name.clone());
        let file = std::path::absolute(file).map_err(failed)?;
        let mut project = Self { engine, compose, file, name, overlay, slot };
        let earlier_layout = kept.layout.take();
        if let Some(slot) = &project.slot {
            slot.store(&kept).map_err(failed)?;
            // The previous run may have been killed.
            project::remove_state(&project.engine, &project.name).map_err(failed)?;
        }
        let program = Vec::from_iter(kept.compose.iter().map(String::as_str));
        let (mut config, uses_outside) =
            resolve(&program, &project.file, &kept.name, nodes, shared)?;
        tell(&format!(
            "tribunal: starting a private copy of {} for this run",
            project.file.display()
        ));
        let fingerprint = fingerprint(&config, nodes, faults, shared);
        let earlier_layout = earlier_layout.filter(|it| it.fingerprint == fingerprint);
        let services = keys(&config["services"]);
        let node_services = nodes.iter().filter_map(|node| service_of(node, &services).ok());
        let node_services = Vec::from_iter(node_services.cloned());
        let images = private::rename(&mut config, &project.name);
        let subnets = match &earlier_layout {
            Some(layout) => layout.subnets.clone(),
            None => {
                project::remove_networks(&project.engine, &project.name).map_err(failed)?;
                subnets::reserve(&project.engine, &project.name, &config, shared)?
            }
        };
        let moved =
            Translation(subnets.0.iter().copied().filter(|(old, new)| old != new).collect());
        subnets::apply(&mut config, &moved);
        let checkout = project.file.with_file_name("");
        let shares_port = ports::make_private(&mut config, &checkout, &subnets, &shared.names)
            .map_err(|error| failed(harmless_lines(&error.to_string())))?;
        let layout = match earlier_layout {
            Some(layout) => layout,
            None => {
                project.build(config.clone(), &images)?;
                let volumes = storage::backed_volumes(&config, shared)
                    .map_err(|it| it.in_file(&project.file))?;
                let containers =
                    project.inspect(config.clone(), &volumes, &node_services, faults)?;
                let translated_files = storage::files_to_translate(&containers, &moved);
                ProjectLayout { fingerprint, subnets, translated_files, containers, volumes }
            }
        };

        let mut plan = storage::plan(&layout, shared, scratch);
        storage::copy(&project.engine, &project.name, &mut plan, &moved)?;
        project.overlay.reset(config).map_err(failed)?;
        storage::redirect(&mut project.overlay, &layout, &plan, uses_outside || shares_port);
        for container in &layout.containers {
            project.overlay.add_gate(container).map_err(failed)?;
        }
        project.compose(&["up", "--detach", "--no-build"])?;
        project.await_health()?;
        kept.layout = Some(layout);
        project.slot.iter().try_for_each(|slot| slot.store(&kept)).map_err(failed)?;
        Ok(project)
    }

    /// Builds every image from the current sources. `images` has their new names by their old ones.
    fn build(
        &mut self,
        mut config: Value,
        images: &BTreeMap<String, String>,
    ) -> Result<(), Failure> {
        let mut all = Vec::new();
        for (name, service) in entries_mut(&mut config["services"]) {
            let image = service["image"].as_str().unwrap_or_default().to_owned();
            let Some(build) = service.get_mut("build") else { continue };
            let context = Path::new(build["context"].as_str().unwrap_or_default());
            let dockerfile = context.join(build["dockerfile"].as_str().unwrap_or("Dockerfile"));
            let original = match build["dockerfile_inline"].as_str() {
                Some(inline) => inline.replace("$$", "$"),
                None => fs::read_to_string(&dockerfile).unwrap_or_default(),
            };
            // An image that begins with its own name is built on the pulled one.
            let mut others = images.clone();
            others.retain(|_, private| *private != image);
            let (renamed, bases) = builds::use_private_bases(build, &original, &others);
            if renamed != original {
                let copy = self.overlay.scratch_file(&format!("{name}.Dockerfile"));
                fs::write(&copy, renamed).map_err(failed)?;
                remove(build, "dockerfile_inline");
                build["dockerfile"] = copy.to_string_lossy().into();
            }
            all.push(builds::Build { service: name.clone(), image, bases });
        }
        self.overlay.config = config;
        for services in builds::in_order(all) {
            self.compose(&Vec::from_iter(
                ["build"].into_iter().chain(services.iter().map(String::as_str)),
            ))?;
        }
        Ok(())
    }

    /// Creates the containers without starting them, and looks at them.
    fn inspect(
        &mut self,
        mut config: Value,
        volumes: &[BackedVolume],
        node_services: &[String],
        faults: GatedFaults,
    ) -> Result<Vec<ContainerLayout>, Failure> {
        // Compose 1 would wait for a job to complete, although it has only created it.
        for (_, service) in entries_mut(&mut config["services"]) {
            remove(service, "depends_on");
        }
        self.overlay.reset(config).map_err(failed)?;
        // Merely creating a container fills an empty volume with the files of its image.
        for volume in volumes.iter().filter(|it| it.bind.is_some()) {
            self.overlay.replace_volume(&volume.name, ["tmpfs", "tmpfs", "rw"]);
        }
        self.compose(&["up", "--no-start", "--no-build"])?;
        let created = project::containers(&self.engine, &self.name).map_err(failed)?;
        let containers = created.iter().map(|container| {
            let mut layout = ContainerLayout::of(container);
            if node_services.iter().any(|it| it == compose::service_of(&container["Config"]).0) {
                let id = container["Id"].as_str().unwrap_or_default();
                layout.make_node(faults, &project::own_volumes(&self.engine, &created, id));
            }
            layout
        });
        let containers = Vec::from_iter(containers);
        // If Compose replaced them, their anonymous volumes would outlive the project.
        project::remove_state(&self.engine, &self.name).map_err(failed)?;
        Ok(containers)
    }

    /// The error of a project that has not started, with the last words of the container that has
    /// failed first, or else with these.
    pub(super) fn start_failure(&self, cause: &str, last_output: &str) -> Failure {
        let containers = project::containers(&self.engine, &self.name).unwrap_or_default();
        secrets::register_literals(variables::secrets_of_containers(&self.file, &containers));
        let (cause, output) = match project::first_failure(&self.engine, &self.name) {
            Ok(Some(it)) => (format!("the service {} {}", it.service, it.state), it.last_output),
            _ => (cause.to_owned(), last_output.to_owned()),
        };
        let lines = last_lines(&output);
        let last = lines.last().map_or_default(|line| format!(": {line}"));
        let earlier = lines.iter().filter(|_| lines.len() > 1).map(|line| format!("\n  | {line}"));
        let file = shell::path(&self.file);
        failed(format!("{file} did not start: {cause}{last}{}", String::from_iter(earlier)))
    }

    /// Shows the last words of a service that has failed, if any has.
    pub(super) fn report_failed_service(&self) {
        if let Ok(Some(_)) = project::first_failure(&self.engine, &self.name) {
            tell(&format!("tribunal: {}", self.start_failure("", "")));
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

    /// Runs Compose on the configuration of the overlay. Its input and output are files without
    /// names, because they may hold secrets.
    fn compose(&self, what: &[&str]) -> Result<(), Failure> {
        let [input, output] = [(); 2].map(|()| tempfile::tempfile().map_err(failed));
        let (input, output) = (input?, output?);
        input.write_all_at(self.overlay.config.to_string().as_bytes(), 0).map_err(failed)?;
        let mut command = Command::new(&self.compose[0]);
        command.args(&self.compose[1..]).args(["-p", &self.name, "-f", "-"]).args(what);
        // The configuration of Compose 1 may still name files of that directory.
        command.current_dir(self.file.with_file_name("."));
        command
            .stdin(input)
            .stdout(output.try_clone().map_err(failed)?)
            .stderr(output.try_clone().map_err(failed)?);
        // Ctrl-C goes to this process alone, which ends Compose and then removes the project.
        let mut child = command.process_group(0).spawn().map_err(failed)?;
        let (began, mut next_report) = (Instant::now(), REPORT_EVERY);
        let status = loop {
            if let Some(status) = child.try_wait().map_err(failed)? {
                break status;
            }
            let (waited, seconds) = (began.elapsed(), began.elapsed().as_secs());
            if waited > next_report {
                next_report += REPORT_EVERY;
                let last = last_lines(&end_of(&output)).pop().unwrap_or_default();
                tell(&format!("tribunal: `compose {}` has run for {seconds} s: {last}", what[0]));
            }
            let in_time = (waited <= ENDS_WITHIN).then_some(()).ok_or_else(|| {
                failed(format!("`compose {}` has not ended after {seconds} s", what.join(" ")))
            });
            if let Err(failure) = in_time.and_then(|()| pause()) {
                // `docker compose` is a child of `docker`.
                let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
                let _ = child.wait();
                return Err(failure);
            }
        };
        match status.success() {
            true => Ok(()),
            false => {
                Err(self.start_failure(&format!("`compose {}` failed", what[0]), &end_of(&output)))
            }
        }
    }
}

/// Reads without moving the position, which the writer shares.
fn end_of(output: &File) -> String {
    let length = output.metadata().map_or(0, |it| it.len());
    let mut end = vec![0; length.min(LAST_BYTES) as usize];
    let _ = output.read_exact_at(&mut end, length.saturating_sub(LAST_BYTES));
    String::from_utf8_lossy(&end).into_owned()
}

/// The last lines of an output that are not empty, as they may be shown.
fn last_lines(output: &str) -> Vec<String> {
    let masked = secrets::mask_quoted(&anstream::adapter::strip_str(output).to_string());
    let lines = Vec::from_iter(masked.lines().map(str::trim).filter(|line| !line.is_empty()));
    lines[lines.len().saturating_sub(LAST_LINES)..].iter().map(|it| harmless_sentence(it)).collect()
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

/// A new project, which belongs to the search of this slot, or else to this process.
fn register(engine: &Engine, file: &Path, slot: Option<&Slot>) -> Result<KeptProject, Failure> {
    let compose = program().ok_or_else(|| not_installed(file))?;
    let owner = slot.map_or_else(|| sweep::tag("project"), |it| it.owner.clone());
    let name = project::register(engine, &owner::tag(&owner)).map_err(failed)?;
    let compose = compose.into_iter().map(String::from).collect();
    Ok(KeptProject { owner, name, compose, layout: None })
}

/// A project whose files were edited during a search is inspected again.
fn fingerprint(
    config: &Value,
    nodes: &[String],
    faults: GatedFaults,
    shared: &SharedMounts,
) -> u64 {
    let mut hasher = DefaultHasher::new();
    (config, nodes, faults, &shared.names).hash(&mut hasher);
    hasher.finish()
}

/// Waits a moment, unless the user wants the run to end.
fn pause() -> Result<(), Failure> {
    match crate::backends::signals::is_pending_within(ASK_EVERY) {
        true => Err(Failure::Interrupted),
        false => Ok(()),
    }
}
