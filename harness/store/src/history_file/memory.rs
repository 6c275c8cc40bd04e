//! How much memory this process has, and how much its resource limits and cgroup allow.

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};
use procfs::FromRead;
use std::path::Path;
use std::sync::LazyLock;

/// Room for what is allocated between two checks, and for the arena of another thread.
const MARGIN_BYTES: u64 = 128 << 20;

/// The resource limits on memory, each with the line of `/proc/self/status` that it bounds.
const RESOURCES: [(Resource, &str); 2] =
    [(Resource::RLIMIT_AS, "VmSize:"), (Resource::RLIMIT_DATA, "VmData:")];

fn status_bytes(name: &str) -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    Some(line.trim().strip_suffix(" kB")?.parse::<u64>().ok()? << 10)
}

/// What this process has in memory, where the system says it.
pub(super) fn resident_bytes() -> Option<u64> {
    status_bytes("VmRSS:")
}

/// The lowest limit of this process's cgroup and its ancestors, in version 2 or 1.
fn cgroup_limit_bytes() -> Option<u64> {
    let groups = procfs::ProcessCGroups::from_file("/proc/self/cgroup").ok()?;
    let limit = |entry: &procfs::ProcessCGroup| {
        let group = entry.pathname.strip_prefix('/')?;
        let (root, file) = match &entry.controllers[..] {
            [] => ("/sys/fs/cgroup", "memory.max"),
            [only] if only == "memory" => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes"),
            _ => return None,
        };
        let read = |group: &Path| {
            std::fs::read_to_string(Path::new(root).join(group).join(file))
                .ok()?
                .trim()
                .parse()
                .ok()
        };
        Path::new(group).ancestors().filter_map(read).min()
    };
    groups.0.iter().filter_map(limit).min()
}

/// How much more address space the resource limits allow.
fn allocatable_bytes() -> Option<u64> {
    let left = |(resource, usage): (Resource, &str)| {
        let (limit, _) = getrlimit(resource).ok().filter(|(soft, _)| *soft != RLIM_INFINITY)?;
        Some(limit.saturating_sub(status_bytes(usage)?))
    };
    RESOURCES.into_iter().filter_map(left).min()
}

/// How much more memory the cgroup allows this process to use.
fn usable_bytes() -> Option<u64> {
    static LIMIT: LazyLock<Option<u64>> = LazyLock::new(cgroup_limit_bytes);
    Some((*LIMIT)?.saturating_sub(resident_bytes()?))
}

/// How much more memory this process can have; nothing if no limit is known.
pub fn available_bytes() -> Option<u64> {
    allocatable_bytes().into_iter().chain(usable_bytes()).min()
}

/// Whether reading on may exceed a limit. A vector that grows reserves as much again as it holds,
/// which counts against resource limits at once, but against a cgroup only when it is used.
pub(super) fn is_nearly_exhausted() -> bool {
    let Some(resident) = resident_bytes() else { return false };
    let margin = resident.min(MARGIN_BYTES);
    allocatable_bytes().is_some_and(|left| left < resident + margin)
        || usable_bytes().is_some_and(|left| left < margin)
}
