//! The directory in which one execution of a test command writes its assertions. Its name also
//! marks the command's processes, which have it in their environment.

use checkers_core::assertions::Finding;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};
use targets_clients::assertions::output::variables;
use targets_clients::assertions::spool::Collector;
use targets_docker::inside::ContainerView;

/// The first is writable even where the root file system is not.
const PARENTS: [&str; 2] = ["/dev/shm", "/tmp"];

static CREATED: AtomicU64 = AtomicU64::new(0);

#[derive(Debug)]
pub(super) struct Scratch {
    pub(super) container: ContainerView,
    /// `NAME=VALUE`, for the command.
    pub(super) environment: [String; 2],
    collector: Collector,
    _directory: Directory,
}

impl Scratch {
    pub(super) fn create(container: ContainerView, command: &str) -> io::Result<Self> {
        let create = |parent| Directory::create(&container, parent);
        let directory = create(PARENTS[0]).or_else(|_| create(PARENTS[1]))?;
        let collector = Collector::in_directory(command, File::open(&directory.outside)?)?;
        let environment = variables(&directory.inside).map(|(name, it)| format!("{name}={it}"));
        Ok(Self { container, environment, collector, _directory: directory })
    }

    /// What only the processes of this execution have in their environment.
    pub(super) fn marker(&self) -> &str {
        &self.environment[0]
    }

    pub(super) fn has_processes(&self) -> bool {
        !self.container.processes_of(self.marker(), None).is_empty()
    }

    /// The findings so far.
    pub(super) fn take(&self) -> Vec<Finding> {
        self.collector.take()
    }

    /// The last findings. The directory is removed.
    pub(super) fn finish(self) -> Vec<Finding> {
        self.collector.finish()
    }
}

/// Removed when it is dropped.
#[derive(Debug)]
struct Directory {
    inside: String,
    /// Valid while `_parent` is open, even if the container stops.
    outside: PathBuf,
    _parent: File,
}

impl Directory {
    fn create(container: &ContainerView, parent: &str) -> io::Result<Self> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros();
        let name = format!("tribunal-{now}-{}", CREATED.fetch_add(1, Ordering::Relaxed));
        let opened = container.open_directory(parent)?;
        let outside = Path::new("/proc/self/fd").join(opened.as_raw_fd().to_string()).join(&name);
        fs::create_dir(&outside)?;
        let directory = Self { inside: format!("{parent}/{name}"), outside, _parent: opened };
        // A command runs as the user of its service.
        fs::set_permissions(&directory.outside, Permissions::from_mode(0o777))?;
        Ok(directory)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // What stays is gone with the container.
        let _ = fs::remove_dir_all(&self.outside);
    }
}
