//! Ends what a command has left running.

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::waitpid;
use nix::unistd::Pid;
use std::fs;
use std::path::Path;
use targets_linux::process_stat::ProcessStat;

/// For a subreaper, which inherits the children of each child that it kills. A child's id cannot be
/// reused before it is waited for.
pub(super) fn kill_all() {
    let own = std::process::id().to_string();
    // Otherwise `/proc` is of an outer namespace, and the end of this one kills them.
    if !fs::read_link("/proc/self").is_ok_and(|it| it == Path::new(&own)) {
        return;
    }
    let child = |entry: fs::DirEntry| {
        let pid = entry.file_name().to_str()?.parse().ok()?;
        (ProcessStat::read(&entry.path())?.parent.to_string() == own).then(|| Pid::from_raw(pid))
    };
    loop {
        let children = fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(child);
        let killed = Vec::from_iter(children.filter(|pid| kill(*pid, Signal::SIGKILL).is_ok()));
        if killed.into_iter().filter(|pid| waitpid(*pid, None).is_ok()).count() == 0 {
            return;
        }
    }
}
