//! Compose projects whose services run the programs of this machine.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

use super::{compose, docker, project};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// What a service mounts in order to have those programs.
pub(super) const MOUNTS: &str = "'/usr:/usr:ro', '/etc:/etc:ro', '.:/app:ro'";

/// A directory with a Compose file, and an empty image. Dropped, it removes both with the project
/// that [`Self::up`] has started.
pub(super) struct Checkout {
    directory: TempDir,
    pub(super) image: String,
}

impl Checkout {
    pub(super) fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let image = format!("{}-base", project(directory.path()));
        let script = "set -e; root=$(mktemp -d); cd $root; mkdir -m 1777 tmp; chmod 755 .
            for link in bin sbin lib lib64; do ln -s usr/$link $link; done
            tar c . | docker import - $0; rm -r $root; chmod 755 $1";
        let made =
            Command::new("sh").args(["-c", script, &image]).arg(directory.path()).output().unwrap();
        assert!(made.status.success(), "{made:?}");
        let checkout = Self { directory, image };
        checkout.write("shop.py", include_str!("../../own/shop.py"));
        checkout
    }

    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }

    /// `IMAGE` and `MOUNTS` in the text are replaced.
    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(
            self.path().join(name),
            text.replace("IMAGE", &self.image).replace("MOUNTS", MOUNTS),
        )
        .unwrap();
    }

    /// Starts the project as its developer would, and gives the ids of its containers.
    pub(super) fn up(&self) -> Vec<String> {
        compose(self.path(), &["up", "-d"]).expect("the project starts");
        let filter = format!("label=com.docker.compose.project={}", project(self.path()));
        docker(&["ps", "-q", "--filter", &filter]).unwrap().lines().map(String::from).collect()
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        compose(self.path(), &["down", "--volumes", "--timeout", "0"]);
        docker(&["rmi", &self.image]);
    }
}

/// Repeats a script in a container until it succeeds, and gives its output.
pub(super) fn in_container(container: &str, script: &str) -> String {
    let began = Instant::now();
    loop {
        let output =
            Command::new("docker").args(["exec", container, "sh", "-ec", script]).output().unwrap();
        if output.status.success() {
            return String::from_utf8_lossy(&output.stdout).into_owned();
        }
        assert!(began.elapsed() < Duration::from_secs(180), "{script}: {output:?}");
        std::thread::sleep(Duration::from_millis(500));
    }
}
