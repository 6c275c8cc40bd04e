//! Reads `/proc/PID/stat`, as proc_pid_stat(5) describes it.

use nix::sys::signal::Signal;
use procfs::FromRead;
use procfs::process::{Stat, StatFlags};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Sends a signal to the processes of one node. `directory` gives that of a process in `/proc`, and
/// `send` says whether it was still there.
///
/// A shell with job control treats a job that stops as ended, and may then exit. So parents are
/// stopped before their children, and are continued after them.
pub fn signal_in_order<P, E>(
    processes: impl IntoIterator<Item = P>,
    signal: Signal,
    directory: impl Fn(&P) -> PathBuf,
    mut send: impl FnMut(&P) -> Result<bool, E>,
) -> Result<(), E> {
    let mut processes = Vec::from_iter(processes);
    // Ids wrap around, so they only decide between processes of the same tick.
    processes.sort_by_cached_key(|it| {
        ProcessStat::read(&directory(it)).map(|it| (it.start_ticks, it.id))
    });
    if signal == Signal::SIGCONT {
        processes.reverse();
    }
    for process in &processes {
        if send(process)? && signal == Signal::SIGSTOP {
            wait_for_stop(&directory(process));
        }
    }
    Ok(())
}

/// Waits a limited time until a process that was sent `SIGSTOP` no longer runs.
fn wait_for_stop(directory: &Path) {
    let deadline = Instant::now() + Duration::from_secs(1);
    let is_running = || ProcessStat::read(directory).is_some_and(|it| it.state == 'R');
    while is_running() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_micros(50));
    }
}

/// The state of a process or a thread. Its ids are those of the namespace of `/proc`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessStat {
    pub id: i32,
    /// The first 15 bytes of its name.
    pub name: String,
    /// `R`, `S`, `T`, `Z` and so on.
    pub state: char,
    /// The id of its parent, or 0.
    pub parent: i32,
    /// The id of its session's leader.
    pub session: i32,
    /// Whether it has executed a program since it was forked.
    pub has_executed: bool,
    /// Its user and system time, in clock ticks.
    pub cpu_ticks: u64,
    /// The same for the children that it has waited for.
    pub children_cpu_ticks: u64,
    /// The user time of itself, and of those children.
    pub user_ticks: [u64; 2],
    /// The minor page faults of those children. Even the briefest process has some.
    pub children_page_faults: u64,
    /// When it started, in clock ticks since boot.
    pub start_ticks: u64,
    /// How a zombie has ended. It is 0 for a reader that may not trace the process.
    pub wait_status: i32,
}

impl ProcessStat {
    /// Nothing if there is no such process.
    pub fn of(pid: impl std::fmt::Display) -> Option<Self> {
        Self::read(format!("/proc/{pid}").as_ref())
    }

    /// Reads the file in this directory of `/proc`.
    pub fn read(directory: &Path) -> Option<Self> {
        let stat = Stat::from_file(directory.join("stat")).ok()?;
        let children_user_ticks = stat.cutime.cast_unsigned();
        Some(Self {
            id: stat.pid,
            state: stat.state,
            parent: stat.ppid,
            session: stat.session,
            has_executed: stat.flags & StatFlags::PF_FORKNOEXEC.bits() == 0,
            cpu_ticks: stat.utime + stat.stime,
            children_cpu_ticks: children_user_ticks + stat.cstime.cast_unsigned(),
            user_ticks: [stat.utime, children_user_ticks],
            children_page_faults: stat.cminflt,
            start_ticks: stat.starttime,
            wait_status: stat.exit_code.unwrap_or(0),
            name: stat.comm,
        })
    }

    /// Whether it has exited, and only waits for its parent.
    pub fn is_dead(&self) -> bool {
        matches!(self.state, 'Z' | 'X')
    }
}

#[cfg(test)]
mod tests {
    use super::ProcessStat;

    proptest::proptest! {
        #[test]
        fn no_name_shifts_the_fields(name in "[() 1Z\n]{0,15}") {
            let numbers = String::from_iter((4..=52).map(|number| format!(" {number}")));
            let directory = tempfile::tempdir().unwrap();
            std::fs::write(directory.path().join("stat"), format!("7 ({name}) S{numbers}\n")).unwrap();
            let stat = ProcessStat::read(directory.path()).unwrap();
            assert_eq!((stat.name, stat.state, stat.parent, stat.session), (name, 'S', 4, 6));
            assert_eq!((stat.cpu_ticks, stat.start_ticks, stat.wait_status), (29, 22, 52));
        }
    }
}
