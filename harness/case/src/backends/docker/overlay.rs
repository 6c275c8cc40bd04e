//! A second Compose file for a project that a run starts. It gives every service a directory for
//! its assertions and the copies of its bind mounts, and nodes whose disks can fail a gate.

use super::mount_plan::{Bind, MountPlan};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use targets::external::assertions::{MOUNT_POINT, variables};
use targets_docker::copies::{below, original_on_host};
use targets_docker::project::Volume;
use targets_docker::{HostPaths, compose, gate};

/// What the overlay needs to know about a container that Compose has created without it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ContainerLayout {
    pub(super) service: String,
    pub(super) binds: Vec<Bind>,
    /// The targets of all its mounts.
    targets: Vec<PathBuf>,
    command: Vec<String>,
    /// Where it has volumes that can fail.
    disks: Vec<String>,
}

impl ContainerLayout {
    /// From the engine's description of a container.
    pub(super) fn of(container: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let mounts = container["Mounts"].as_array().into_iter().flatten();
        let targets = mounts.clone().map(|it| text(&it["Destination"]).into()).collect();
        let binds = mounts.filter(|it| it["Type"] == "bind" && it["Destination"] != MOUNT_POINT);
        let arguments = container["Args"].as_array().into_iter().flatten();
        Self {
            service: text(&container["Config"]["Labels"][compose::SERVICE]),
            binds: Vec::from_iter(binds.map(|it| Bind {
                source: real_path(Path::new(&text(&it["Source"]))),
                target: text(&it["Destination"]).into(),
                is_writable: it["RW"] == true,
            })),
            targets,
            command: [&container["Path"]].into_iter().chain(arguments).map(text).collect(),
            disks: Vec::new(),
        }
    }

    pub(super) fn add_disks(&mut self, volumes: &[Volume]) {
        self.disks.extend(volumes.iter().map(|it| it.target().to_owned()));
    }
}

/// A volume whose `driver_opts` lead to storage that exists without it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct BackedVolume {
    pub(super) name: String,
    /// The directory that it binds, and its mount options. Other storage cannot be copied.
    pub(super) bind: Option<(PathBuf, String)>,
    pub(super) is_writable: bool,
}

/// Resolves symbolic links as far as the path exists and may be read.
pub(super) fn real_path(path: &Path) -> PathBuf {
    let resolve = |it: &Path| Some(below(&it.canonicalize().ok()?, path.strip_prefix(it).ok()?));
    path.ancestors().find_map(resolve).unwrap_or_else(|| path.to_owned())
}

/// The file and the directories. Dropped, it removes them.
#[derive(Debug)]
pub(super) struct Overlay {
    root: PathBuf,
    /// Compose 1 merges only files of the same version.
    version: String,
    services: Map<String, Value>,
    volumes: Map<String, Value>,
}

impl Overlay {
    /// Creates an empty one below `parent`, for the Compose file `base`.
    pub(super) fn create(parent: &Path, base: &Path) -> io::Result<Self> {
        let base = fs::read_to_string(base)?;
        let version = base.lines().find(|line| line.starts_with("version:")).unwrap_or_default();
        fs::create_dir_all(parent)?;
        let now = jiff::Timestamp::now().as_microsecond();
        let name = format!(".assertions-{}-{now}", std::process::id());
        let root = fs::canonicalize(parent)?.join(name);
        DirBuilder::new().mode(0o700).create(&root)?;
        Ok(Self { root, version: version.to_owned(), services: Map::new(), volumes: Map::new() })
    }

    /// Its file, once it has something to say.
    pub(super) fn file(&self) -> Option<PathBuf> {
        (!self.services.is_empty()).then(|| self.scratch_file("overlay.yaml"))
    }

    pub(super) fn scratch_file(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    /// Writes another file, which only replaces these mounts of a service.
    pub(super) fn write_probe(&self, service: &str, binds: &[Bind]) -> io::Result<PathBuf> {
        let volumes = binds.iter().map(|it| escape(&format!("/probe:{}", it.target.display())));
        let services = json!({ service: { "volumes": Vec::from_iter(volumes) } });
        let file = self.scratch_file("probe.yaml");
        fs::write(&file, format!("{}\nservices: {services}\n", self.version)).map(|()| file)
    }

    /// Gives these services their directories, and writes the file.
    pub(super) fn add_services(&mut self, services: &[String]) -> io::Result<()> {
        let mounted = self.directory("services", 0o755)?;
        for service in services {
            // Services run as any user; other users of this machine cannot enter `root`.
            self.directory(&format!("services/{service}"), 0o777)?;
            let environment = variables(&format!("{MOUNT_POINT}/{service}"));
            let environment = environment.map(|(name, value)| format!("{name}={value}"));
            self.services
                .insert(service.clone(), json!({ "environment": environment, "volumes": [] }));
            // `z` lets several containers use it under SELinux.
            self.mount(service, &mounted, MOUNT_POINT, "z");
        }
        self.write()
    }

    /// Replaces the sources that have a copy. If this program runs in a container, the engine knows
    /// the others under other paths than Compose does.
    pub(super) fn redirect_binds(&mut self, container: &ContainerLayout, plan: &MountPlan) {
        let ContainerLayout { service, binds, targets, .. } = container;
        let nested = Vec::from_iter(binds.iter().flat_map(|it| plan.nested_in(it, targets)));
        for bind in binds.iter().chain(&nested) {
            let target = bind.target.to_string_lossy();
            let access = if bind.is_writable { "rw" } else { "ro" };
            let original = original_on_host(&bind.source);
            if let Some(copy) = plan.copy_of(&bind.source) {
                self.mount_of_host(service, &copy, &target, &format!("{access},z"));
            } else if original != bind.source || nested.contains(bind) {
                self.mount_of_host(service, &original, &target, access);
            }
        }
    }

    /// Gives a volume another type, device and mount options, and a name of this project.
    pub(super) fn replace_volume(&mut self, project: &str, volume: &str, mount: [&str; 3]) {
        let [kind, device, options] = mount.map(escape);
        let definition = json!({
            "name": format!("{project}_{volume}"),
            "driver_opts": { "type": kind, "device": device, "o": options },
        });
        self.volumes.insert(volume.to_owned(), definition);
    }

    pub(super) fn label_services(&mut self, label: &str) {
        for service in self.services.values_mut() {
            service["labels"][label] = "true".into();
        }
    }

    /// Puts the gate before the command of a service that has disks.
    pub(super) fn add_gate(&mut self, container: &ContainerLayout) -> io::Result<()> {
        let ContainerLayout { service, command, disks, .. } = container;
        if disks.is_empty() {
            return Ok(());
        }
        let directory = self.directory(&format!("gate-{service}"), 0o755)?;
        self.mount(service, &directory, gate::DIRECTORY, "z");
        self.mount(service, &std::env::current_exe()?, gate::PROGRAM, "ro");
        let own = [gate::PROGRAM, gate::FLAG].into_iter().chain(disks.iter().map(String::as_str));
        if let Some(entry) = self.services.get_mut(service) {
            entry["entrypoint"] = own.chain(["--"]).map(escape).collect();
            entry["command"] = command.iter().map(|it| escape(it)).collect();
        }
        Ok(())
    }

    pub(super) fn write(&self) -> io::Result<()> {
        let (services, volumes) = (json!(self.services), json!(self.volumes));
        let text = format!("{}\nservices: {services}\nvolumes: {volumes}\n", self.version);
        self.file().map_or(Ok(()), |file| fs::write(file, text))
    }

    fn directory(&self, name: &str, mode: u32) -> io::Result<PathBuf> {
        let directory = self.root.join(name);
        fs::create_dir_all(&directory)?;
        fs::set_permissions(&directory, Permissions::from_mode(mode))?;
        Ok(directory)
    }

    fn mount(&mut self, service: &str, source: &Path, target: &str, options: &str) {
        self.mount_of_host(service, &HostPaths::current().on_host(source), target, options);
    }

    fn mount_of_host(&mut self, service: &str, source: &Path, target: &str, options: &str) {
        let volume = Value::from(escape(&format!("{}:{target}:{options}", source.display())));
        let volumes = self.services.get_mut(service).and_then(|it| it["volumes"].as_array_mut());
        // A service may have several containers.
        if let Some(volumes) = volumes.filter(|volumes| !volumes.contains(&volume)) {
            volumes.push(volume);
        }
    }
}

impl Drop for Overlay {
    fn drop(&mut self) {
        // A service may have made directories that only its user can empty.
        let _ = fs::remove_dir_all(&self.root);
    }
}

/// `$$` is Compose's `$`.
fn escape(text: &str) -> String {
    text.replace('$', "$$")
}
