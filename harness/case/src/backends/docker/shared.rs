//! What the user lets a private project share with the world outside of it.

use super::overlay::real_path;
use harness_config::system_file::SystemUnderTest;
use std::path::PathBuf;

/// `shared` of `[mounts]`: each entry is a path, a published port, or the name of a volume, a
/// network or a container.
#[derive(Debug, Default)]
pub(super) struct SharedMounts {
    pub(super) names: Vec<String>,
    pub(super) paths: Vec<PathBuf>,
    /// The whole description, whose addresses the project has to keep.
    pub(super) system_file: String,
    /// `no-data` of the same table.
    pub(super) have_no_data: bool,
}

impl SharedMounts {
    pub(super) fn of(system: SystemUnderTest) -> Self {
        let Some(config) = system.configuration else { return Self::default() };
        let names = config.description.shared_mounts().to_vec();
        Self {
            paths: names.iter().map(|it| real_path(&config.folder.join(it))).collect(),
            names,
            system_file: serde_json::json!(config.description).to_string(),
            have_no_data: config.description.mounts_have_no_data(),
        }
    }
}
