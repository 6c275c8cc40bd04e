//! Where the engine finds our files when this program itself runs in one of its containers.
//!
//! The engine resolves the source of a mount on its own host. A path below one of our container's
//! mounts is below that mount's source there, and any other is below the container's root.

use super::engine::Engine;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// The environment variable in which the outer process passes its table to the controller.
const TABLE: &str = "TRIBUNAL_HOST_PATHS";

/// The container that the user started this program in.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HostPaths {
    /// Nothing if it runs on the engine's host.
    container: Option<String>,
    /// Directories and files here, with their paths on the host.
    mounts: Vec<(PathBuf, PathBuf)>,
}

impl HostPaths {
    /// Those of this process.
    pub fn current() -> &'static Self {
        static CURRENT: OnceLock<HostPaths> = OnceLock::new();
        let given = || serde_json::from_str(&std::env::var(TABLE).ok()?).ok();
        CURRENT.get_or_init(|| given().or_else(Self::detect).unwrap_or_default())
    }

    fn detect() -> Option<Self> {
        // The engine mounts `containers/ID/hostname` of its own directory in every container.
        let mounts = std::fs::read_to_string("/proc/self/mountinfo").ok()?;
        let line = mounts.lines().find(|line| line.split(' ').nth(4) == Some("/etc/hostname"))?;
        let is_id = |part: &&str| part.len() == 64 && part.bytes().all(|it| it.is_ascii_hexdigit());
        let id = line.split(' ').nth(3)?.split('/').rfind(is_id)?;
        let engine = Engine::find().ok()?;
        // Docker in Docker does not know the container, and shares its files.
        let known = engine.inspect_if_there(id).ok()??;
        let information =
            engine.call("report system information", "GET", "/info", &Value::Null).ok()?;
        Some(Self::of(&known, &information))
    }

    fn of(container: &Value, information: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let mount = |mount: &Value| {
            let here = text(&mount["Destination"]);
            let here = std::fs::canonicalize(&here).unwrap_or_else(|_| here.into());
            Some((here, mount["Source"].as_str().filter(|it| !it.is_empty())?.into()))
        };
        let mut mounts: Vec<_> =
            container["Mounts"].as_array().into_iter().flatten().filter_map(mount).collect();
        let id = text(&container["Id"]);
        let root = container["GraphDriver"]["Data"]["MergedDir"].as_str().map(PathBuf::from);
        // With containerd's image store the engine does not say where the root is.
        let of_store = || {
            Path::new(&text(&information["DockerRootDir"]))
                .join("rootfs")
                .join(text(&container["Driver"]))
                .join(&id)
        };
        mounts.push(("/".into(), root.unwrap_or_else(of_store)));
        Self { container: Some(id), mounts }
    }

    /// The id of the container, if there is one.
    pub fn container(&self) -> Option<&str> {
        self.container.as_deref()
    }

    /// The path under which the engine finds this one.
    pub fn on_host(&self, path: &Path) -> PathBuf {
        let real = std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let below = self
            .mounts
            .iter()
            .filter_map(|(here, host)| Some((real.strip_prefix(here).ok()?, host)));
        match below.min_by_key(|(rest, _)| rest.components().count()) {
            Some((rest, host)) => host.components().chain(rest.components()).collect(),
            None => path.to_owned(),
        }
    }

    /// `NAME=VALUE` for the controller.
    pub(super) fn variable(&self) -> String {
        format!("{TABLE}={}", serde_json::to_string(self).unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::HostPaths;
    use serde_json::json;
    use std::path::Path;

    #[test]
    fn a_path_is_below_its_mount_or_else_below_the_root_of_the_container() {
        let mounts = json!([{"Destination": "/ci-work", "Source": "/home/ci/a"},
                            {"Destination": "/ci-work/d.sock", "Source": "/run/d.sock"}]);
        let mut container = json!({"Id": "c1", "Driver": "overlayfs", "Mounts": mounts});
        let on_host = |container: &_, path| {
            HostPaths::of(container, &json!({"DockerRootDir": "/d"})).on_host(Path::new(path))
        };
        assert_eq!(on_host(&container, "/ci-work/store"), Path::new("/home/ci/a/store"));
        assert_eq!(on_host(&container, "/ci-work/d.sock").as_os_str(), "/run/d.sock");
        assert_eq!(
            on_host(&container, "/ci-worker"),
            Path::new("/d/rootfs/overlayfs/c1/ci-worker")
        );
        container["GraphDriver"] = json!({"Data": {"MergedDir": "/d/m"}});
        assert_eq!(on_host(&container, "/ci-worker"), Path::new("/d/m/ci-worker"));
        assert_eq!(HostPaths::default().on_host(Path::new("/a")), Path::new("/a"));
    }
}
