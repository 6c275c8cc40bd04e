//! The files and processes of a running container, through `/proc`. The controller shares the
//! process namespace of the machine, so the container needs no program for this.

use super::engine::Engine;
use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use targets_linux::process_stat::ProcessStat;

/// A container during one of its lives.
#[derive(Debug)]
pub struct ContainerView {
    /// The directory of its first process.
    process: PathBuf,
    /// Its mount namespace, which tells its processes from all others.
    namespace: PathBuf,
}

impl ContainerView {
    /// # Errors
    /// `NotFound` if the container does not run.
    pub fn of(engine: &Engine, container: &str) -> io::Result<Self> {
        let known = engine.inspect(container).map_err(io::Error::other)?;
        let pid = known["State"]["Pid"].as_u64().filter(|pid| *pid > 0);
        let process = Path::new("/proc").join(pid.ok_or(io::ErrorKind::NotFound)?.to_string());
        // In another process namespace than the engine's, the number means another process.
        let names_it =
            |file| fs::read_to_string(process.join(file)).map(|it| it.contains(container));
        if !names_it("cgroup")? && !names_it("mountinfo")? {
            return Err(io::Error::other("the container's processes are not visible"));
        }
        Ok(Self { namespace: fs::read_link(process.join("ns/mnt"))?, process })
    }

    pub fn runs(&self) -> bool {
        self.contains(&self.process)
    }

    fn contains(&self, process: &Path) -> bool {
        fs::read_link(process.join("ns/mnt")).is_ok_and(|namespace| namespace == self.namespace)
    }

    /// Opens a mount point or a top-level directory, which no program can replace with a link.
    pub fn open_directory(&self, path: &str) -> io::Result<File> {
        let path = self.process.join("root").join(path.trim_start_matches('/'));
        let flags = OFlag::O_DIRECTORY | OFlag::O_NOFOLLOW;
        File::options().read(true).custom_flags(flags.bits()).open(path)
    }

    /// Opens a regular file for reading. Links are resolved inside the container.
    pub fn open_file(&self, path: &str) -> io::Result<File> {
        let root = File::open(self.process.join("root"))?;
        let flags = OFlag::O_RDONLY | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
        let how = OpenHow::new().flags(flags).resolve(ResolveFlag::RESOLVE_IN_ROOT);
        let file = File::from(openat2(&root, path, how)?);
        match file.metadata()?.is_file() {
            true => Ok(file),
            false => Err(io::Error::other("it is not a regular file")),
        }
    }

    /// The live processes that have this `NAME=VALUE` in their environment, those of the session
    /// of `leader`, and their descendants.
    pub fn processes_of(&self, variable: &str, leader: Option<i32>) -> Vec<i32> {
        let all = fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
        let mut others: Vec<Process> = all
            .filter(|path| self.contains(path))
            .filter_map(|path| Process::read(&path))
            .collect();
        let mut found = Vec::new();
        loop {
            let belongs = |one: &mut Process| {
                found.contains(&one.parent)
                    || leader.is_some_and(|leader| [one.pid, one.session].contains(&leader))
                    || one.environment.split(|byte| *byte == 0).any(|it| it == variable.as_bytes())
            };
            let more: Vec<i32> = others.extract_if(.., belongs).map(|one| one.pid).collect();
            if more.is_empty() {
                return found;
            }
            found.extend(more);
        }
    }

    /// Kills the processes of [`Self::processes_of`], and says whether there were any.
    pub fn kill(&self, variable: &str, leader: Option<i32>) -> bool {
        let found = self.processes_of(variable, leader);
        for pid in &found {
            // The caller looks again.
            let _ = kill(Pid::from_raw(*pid), Signal::SIGKILL);
        }
        !found.is_empty()
    }
}

struct Process {
    pid: i32,
    parent: i32,
    session: i32,
    environment: Vec<u8>,
}

impl Process {
    fn read(directory: &Path) -> Option<Self> {
        let pid = directory.file_name()?.to_str()?.parse().ok()?;
        let ProcessStat { parent, session, .. } = ProcessStat::read(directory)?;
        let environment = fs::read(directory.join("environ")).unwrap_or_default();
        Some(Self { pid, parent, session, environment })
    }
}
