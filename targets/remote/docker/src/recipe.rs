//! How the container of a node is created, and created anew for a disk or an upgrade.

use super::engine::{Engine, EngineError};
use super::image;
use super::sandbox::STOP_SIGNAL;
use super::{Own, Prepared, RUN_LABEL, extend, mount};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use targets_core::links::NodeId;
use targets_core::node::{DISK_COMES, HAS_CLOCK_FAULTS, LOSES_POWER};
use targets_core::node_settings::{NodeSettings, SETTINGS_VARIABLE, UPGRADED, settings_variable};
use targets_linux::cluster::NodeSpec;
use targets_linux::cluster::names::NameFile;
use targets_linux::cluster::process::NODE_FILE;
use targets_linux::cluster::shell::SHARED_DIRECTORY;

/// Where a node finds its directory.
pub(super) const FOLDER_INSIDE: &str = "/node";

#[derive(Debug)]
pub(super) struct Recipe {
    pub(super) node: NodeId,
    pub(super) directory: PathBuf,
    pub(super) prepared: &'static Prepared,
    /// The arguments of this program, before the node's file.
    pub(super) arguments: Vec<String>,
    pub(super) images: NodeSpec,
    pub(super) hosts: Option<NameFile>,
    pub(super) has_disk: bool,
    pub(super) has_clock_faults: bool,
    pub(super) settings: NodeSettings,
}

impl Recipe {
    fn sandbox(&self) -> &str {
        &self.prepared.sandboxes[usize::from(self.node.0)].0
    }

    pub(super) fn name(&self) -> String {
        format!("tribunal-{}-{}", &self.sandbox()[..12], self.node)
    }

    fn image(&self) -> Option<&String> {
        let upgraded =
            self.images.upgraded_image.as_ref().filter(|_| self.settings.contains_key(UPGRADED));
        let mut images = self.images.images_by_setting.iter();
        let selected = images.find(|(name, value, _)| self.settings.get(name) == Some(value));
        selected.map(|it| &it.2).or(upgraded).or(self.images.image.as_ref())
    }

    /// The signal with which the user's image wants to be stopped, if it names one.
    pub(super) fn stop_signal(&self, engine: &Engine) -> Option<String> {
        image::defaults(engine, self.image()?).ok()?.stop_signal
    }

    /// Creates the container, and gives its id.
    pub(super) fn create(&self, engine: &Engine) -> Result<String, EngineError> {
        let mut entrypoint = vec![image::PROGRAM.to_owned()];
        entrypoint
            .extend(self.arguments.iter().cloned().chain([format!("{FOLDER_INSIDE}/{NODE_FILE}")]));
        let mut mounts = vec![mount(&self.directory, Path::new(FOLDER_INSIDE), false)];
        mounts.extend(self.hosts.iter().map(|it| mount(&it.source, Path::new(it.target), true)));
        let [shared, inside] = [&self.directory, Path::new(FOLDER_INSIDE)]
            .map(|it| it.with_file_name(SHARED_DIRECTORY));
        mounts.extend(shared.is_dir().then(|| mount(&shared, &inside, false)));
        let switches = [
            (LOSES_POWER, self.has_disk),
            (DISK_COMES, self.has_disk),
            (HAS_CLOCK_FAULTS, self.has_clock_faults),
        ];
        let mut environment: Vec<_> =
            switches.iter().filter(|it| it.1).map(|it| format!("{}=1", it.0)).collect();
        environment.extend(
            settings_variable(&self.settings).map(|it| format!("{SETTINGS_VARIABLE}={it}")),
        );
        let mut spec = json!({
            "Image": self.prepared.image,
            "Entrypoint": entrypoint,
            "Env": environment,
            "WorkingDir": FOLDER_INSIDE,
            "Labels": { RUN_LABEL: self.prepared.tag },
            "StopSignal": STOP_SIGNAL,
            "AttachStdout": true,
            "AttachStderr": true,
            "HostConfig": {
                "NetworkMode": format!("container:{}", self.sandbox()),
                "CapDrop": ["ALL"],
                "CapAdd": ["DAC_OVERRIDE"],
                "ReadonlyRootfs": true,
                "LogConfig": { "Type": "none" },
                "Mounts": mounts,
            },
        });
        if let Some(own) = &self.prepared.own {
            Own { image: self.image().or(own.image.as_ref()).cloned(), ..own.clone() }
                .furnish(&mut spec);
            // A missing image of the upgrade is better found before the run.
            self.images
                .upgraded_image
                .iter()
                .chain(self.images.images_by_setting.iter().map(|it| &it.2))
                .try_for_each(|it| image::defaults(engine, it).map(drop))?;
            let defaults = self.image().map(|image| image::defaults(engine, image)).transpose()?;
            extend(&mut spec["Env"], defaults.map(|defaults| defaults.variable().into()));
            // This program prepares the node's files, and then becomes the image's user.
            spec["User"] = "0:0".into();
            // What somebody's own program needs of the system is not known.
            for rule in ["CapDrop", "CapAdd", "ReadonlyRootfs"] {
                spec["HostConfig"][rule] = Value::Null;
            }
        }
        engine.create(&self.name(), &spec)
    }
}
