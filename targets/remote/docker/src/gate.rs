//! The gate: the first program of a service whose volumes can fail. The engine cannot start a
//! container paused, so the gate waits until the controller has mounted the disks, and then becomes
//! the service's own command.
//!
//! ```text
//!   /.tribunal --gate VOLUME... -- COMMAND...
//! ```
//!
//! It lets the service pass until the controller closes it, so that Compose can start the project.

use super::inside::ContainerView;
use nix::fcntl::{OFlag, openat};
use nix::sys::stat::Mode;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use targets_core::node::DISK_SOURCE;
use targets_linux::clock::report_calls;

/// Where a service has this program, and the directory that says whether the gate is closed.
pub const PROGRAM: &str = "/.tribunal";
/// See [`PROGRAM`].
pub const DIRECTORY: &str = "/.tribunal-gate";
/// The first argument that makes this program the gate.
pub const FLAG: &str = "--gate";

const CLOSED: &str = "closed";
const HAS_CLOCK_FAULTS: &str = "has-clock-faults";
const DISKS_WITHIN: Duration = Duration::from_secs(60);

/// Makes the next starts of a container wait for its disks.
pub(super) fn close(container: &ContainerView) -> io::Result<()> {
    create_marker(container, CLOSED)
}

/// Makes the next starts of a container wait until they have the node's clocks.
pub(super) fn announce_clock_faults(container: &ContainerView) -> io::Result<()> {
    create_marker(container, HAS_CLOCK_FAULTS)
}

fn create_marker(container: &ContainerView, name: &str) -> io::Result<()> {
    let flags = OFlag::O_CREAT | OFlag::O_WRONLY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    Ok(openat(container.open_directory(DIRECTORY)?, name, flags, Mode::S_IRUSR).map(drop)?)
}

/// Becomes the command among the arguments after [`FLAG`]. Returns only if that fails.
pub fn pass(arguments: &[OsString]) -> io::Error {
    let mut parts = arguments.splitn(2, |word| word == "--");
    let (Some(volumes), Some([program, arguments @ ..])) = (parts.next(), parts.next()) else {
        return io::Error::other("expected volumes, --, and a command");
    };
    // A working directory on a volume would stay below the disk that is mounted over it.
    let directory = std::env::current_dir().unwrap_or_else(|_| "/".into());
    let began = Instant::now();
    while Path::new(DIRECTORY).join(CLOSED).exists() && !volumes.iter().all(has_disk) {
        if began.elapsed() > DISKS_WITHIN {
            return io::Error::other("the disks of the run were not mounted");
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    report_calls(true, Path::new(DIRECTORY).join(HAS_CLOCK_FAULTS).exists());
    Command::new(program).args(arguments).current_dir(directory).exec()
}

fn has_disk(volume: &OsString) -> bool {
    let volume = std::fs::canonicalize(volume).unwrap_or_default();
    let over = format!(" {} ", volume.display().to_string().replace(' ', "\\040"));
    let mounts = std::fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    mounts
        .lines()
        .any(|line| line.contains(&over) && line.contains(&format!(" - fuse {DISK_SOURCE} ")))
}
