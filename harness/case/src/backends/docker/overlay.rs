//! What a run adds to the configuration of a project that it starts: for every container a
//! directory for its assertions and the copies of its bind mounts, and a gate for nodes whose disks
//! or clocks can fail.

use super::mount_plan::{Bind, MountPlan};
use super::private::set_variable;
use super::tree::{entries, entries_mut, items};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use targets_docker::copies::{below, original_on_host};
use targets_docker::project::Volume;
use targets_docker::{HostPaths, compose, gate};
use targets_system_file::assertions::{MOUNT_POINT, variables};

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
    has_clock_faults: bool,
}

/// The faults for which nodes have to start through the gate.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct GatedFaults {
    pub(super) disks: bool,
    pub(super) clocks: bool,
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
            has_clock_faults: false,
        }
    }

    /// Makes it a node that has these volumes to itself.
    pub(super) fn make_node(&mut self, faults: GatedFaults, volumes: &[Volume]) {
        self.disks.extend(volumes.iter().filter(|_| faults.disks).map(|it| it.target().to_owned()));
        self.has_clock_faults = faults.clocks;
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

/// The configuration and the directories that it mounts. Dropped, it removes them.
#[derive(Debug)]
pub(super) struct Overlay {
    root: PathBuf,
    /// It has the values of variables, which may be secrets, so it is in no file of the store.
    pub(super) config: Value,
}

impl Overlay {
    /// Creates an empty one below `parent`.
    pub(super) fn create(parent: &Path) -> io::Result<Self> {
        fs::create_dir_all(parent)?;
        let now = jiff::Timestamp::now().as_microsecond();
        let name = format!(".assertions-{}-{now}", std::process::id());
        let root = fs::canonicalize(parent)?.join(name);
        DirBuilder::new().mode(0o700).create(&root)?;
        Ok(Self { root, config: Value::Null })
    }

    pub(super) fn scratch_file(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    /// Begins with this configuration, and gives each of its services a directory.
    pub(super) fn reset(&mut self, config: Value) -> io::Result<()> {
        self.config = config;
        let mounted = self.directory("services", 0o755)?;
        for service in Vec::from_iter(entries(&self.config["services"]).map(|it| it.0.clone())) {
            // Services run as any user; other users of this machine cannot enter `root`.
            self.directory(&format!("services/{service}"), 0o777)?;
            for (name, value) in variables(&format!("{MOUNT_POINT}/{service}")) {
                set_variable(&mut self.config["services"][&service]["environment"], name, &value);
            }
            // `z` lets several containers use it under SELinux.
            self.mount(&service, &mounted, MOUNT_POINT, "z");
        }
        Ok(())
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

    /// Gives a volume another type, device and mount options.
    pub(super) fn replace_volume(&mut self, volume: &str, mount: [&str; 3]) {
        let [kind, device, options] = mount.map(escape);
        self.config["volumes"][volume]["driver_opts"] =
            json!({ "type": kind, "device": device, "o": options });
    }

    pub(super) fn label_services(&mut self, label: &str) {
        for (_, service) in entries_mut(&mut self.config["services"]) {
            set_variable(&mut service["labels"], label, "true");
        }
    }

    /// Puts the gate before the command of a service whose disks or clocks can fail.
    pub(super) fn add_gate(&mut self, container: &ContainerLayout) -> io::Result<()> {
        let ContainerLayout { service, command, disks, has_clock_faults, .. } = container;
        if disks.is_empty() && !has_clock_faults {
            return Ok(());
        }
        let directory = self.directory(&format!("gate-{service}"), 0o755)?;
        self.mount(service, &directory, gate::DIRECTORY, "z");
        self.mount(service, &std::env::current_exe()?, gate::PROGRAM, "ro");
        let own = [gate::PROGRAM, gate::FLAG]
            .into_iter()
            .chain(has_clock_faults.then_some(gate::CLOCKS_FLAG))
            .chain(disks.iter().map(String::as_str));
        if let Some(entry) = self.config["services"].get_mut(service) {
            entry["entrypoint"] = own.chain(["--"]).map(escape).collect();
            entry["command"] = command.iter().map(|it| escape(it)).collect();
        }
        Ok(())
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
        let volumes = &mut self.config["services"][service]["volumes"];
        let has_other_target = |mount: &&Value| {
            let short = mount.as_str().map(|it| it.split(':').nth(1).unwrap_or(it));
            short
                .or(mount["target"].as_str())
                .is_none_or(|it| Path::new(it) != Path::new(&escape(target)))
        };
        let mount = escape(&format!("{}:{target}:{options}", source.display()));
        *volumes = items(volumes).filter(has_other_target).cloned().chain([mount.into()]).collect();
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
