//! The gate: the first program of a node of a private Compose project whose volumes or clocks can
//! fail. The engine cannot start a container paused, so the gate waits until the controller has
//! mounted the disks and set the clocks, and then becomes the service's own command.
//!
//! ```text
//!   /.tribunal --gate [--clocks] VOLUME... -- COMMAND...
//! ```
//!
//! It does not wait before the controller is there, so that Compose can start the project.

use super::inside::ContainerView;
use nix::fcntl::{OFlag, openat};
use nix::sys::stat::Mode;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use targets_core::node::DISK_SOURCE;
use targets_linux::clock::{report_calls, report_calls_later};

/// Where a service has this program, and the directory that says whether the gate is closed.
pub const PROGRAM: &str = "/.tribunal";
/// See [`PROGRAM`].
pub const DIRECTORY: &str = "/.tribunal-gate";
/// The first argument that makes this program the gate.
pub const FLAG: &str = "--gate";

/// The next argument if the run has clock faults.
pub const CLOCKS_FLAG: &str = "--clocks";

const CLOSED: &str = "closed";
const HAS_CONTROLLER: &str = "has-controller";
/// How often the gate looks for the disks, and how many times. The attempts are counted, because
/// the controller may set its clocks meanwhile.
const LOOK_EVERY: Duration = Duration::from_millis(5);
const LOOKS_MAX: u32 = 12_000;

/// Makes the next starts of a container wait for its disks.
pub(super) fn close(container: &ContainerView) -> io::Result<()> {
    create_marker(container, CLOSED)
}

/// Makes the next starts of a container wait until they have the node's clocks.
pub(super) fn announce_clock_faults(container: &ContainerView) -> io::Result<()> {
    create_marker(container, HAS_CONTROLLER)
}

fn create_marker(container: &ContainerView, name: &str) -> io::Result<()> {
    let flags = OFlag::O_CREAT | OFlag::O_WRONLY | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    Ok(openat(container.open_directory(DIRECTORY)?, name, flags, Mode::S_IRUSR).map(drop)?)
}

/// Becomes the command among the arguments after [`FLAG`]. Returns only if that fails.
pub fn pass(arguments: &[OsString]) -> io::Error {
    let (has_clock_faults, arguments) = match arguments {
        [flag, rest @ ..] if flag == CLOCKS_FLAG => (true, rest),
        _ => (false, arguments),
    };
    let mut parts = arguments.splitn(2, |word| word == "--");
    let (Some(volumes), Some([program, arguments @ ..])) = (parts.next(), parts.next()) else {
        return io::Error::other("expected volumes, --, and a command");
    };
    // A working directory on a volume would stay below the disk that is mounted over it.
    let directory = std::env::current_dir().unwrap_or_else(|_| "/".into());
    let mut looks = 0..LOOKS_MAX;
    while Path::new(DIRECTORY).join(CLOSED).exists() && !volumes.iter().all(has_disk) {
        if looks.next().is_none() {
            return io::Error::other("the disks of the run were not mounted");
        }
        std::thread::sleep(LOOK_EVERY);
    }
    match has_clock_faults && !Path::new(DIRECTORY).join(HAS_CONTROLLER).exists() {
        true => report_calls_later(),
        false => report_calls(!volumes.is_empty(), has_clock_faults),
    }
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
