//! The processes of a node: the one that was started, and all that come from it.
//!
//! `/proc` names processes as its own namespace does, which need not be ours. So a process has two
//! names here: the number by which it is signalled, and its folder.

use super::sys;
use crate::process_stat::ProcessStat;
use crate::relatives::is_ours;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::io;
use std::ops::Range;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How often a process is stopped to find it outside of what is to be changed.
const TRIES: u32 = 1000;
/// How often it is looked at until it stands.
const LOOKS: u32 = 5000;
const PAUSE: Duration = Duration::from_micros(200);

/// Resumes a stopped process when it is dropped.
pub(super) struct Stopped(Pid);

impl Drop for Stopped {
    fn drop(&mut self) {
        // This fails only if the process has ended.
        let _ = kill(self.0, Signal::SIGCONT);
    }
}

/// Resumes children before their parents, for the reason in
/// [`signal_in_order`](crate::process_stat::signal_in_order).
pub(super) struct StoppedFamily(pub(super) Vec<Stopped>);

impl Drop for StoppedFamily {
    fn drop(&mut self) {
        self.0.drain(..).rev().for_each(drop);
    }
}

/// A process that can be seen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Process {
    pid: i32,
    /// Its folder in `/proc`.
    pub(super) folder: PathBuf,
}

/// What `/proc` says of a process, in its own numbers.
struct Relation {
    number: i32,
    parent: i32,
    session: i32,
    start_ticks: u64,
}

/// The signals that wait for a thread and that it does not block.
pub(super) struct Signals {
    pub(super) for_thread: bool,
    pub(super) for_process: bool,
    pub(super) is_main: bool,
    /// The kernel has told it to stop.
    pub(super) is_stopping: bool,
}

/// The directory in `/proc` of the thread that has this id in our PID namespace.
pub(crate) fn thread_directory(thread: i32) -> io::Result<PathBuf> {
    Process::of_thread(thread).map(|it| it.folder)
}

/// A pidfd of the process that has this id in our PID namespace, and its id in `/proc`.
pub(crate) fn open_process(pid: i32) -> io::Result<(OwnedFd, i32)> {
    let descriptor = sys::open_process(pid, false)?;
    id_in_proc(&descriptor).map(|id| (descriptor, id))
}

/// A pidfd and the directory in `/proc` of this process, and of each that comes from it.
pub(crate) fn open_family(pid: i32) -> io::Result<Vec<(OwnedFd, PathBuf)>> {
    let open = |member: Process| Some((sys::open_process(member.pid, false).ok()?, member.folder));
    Ok(Process::new(pid)?.family()?.into_iter().filter_map(open).collect())
}

/// See "fdinfo" in pidfd_open(2).
fn id_in_proc(descriptor: &OwnedFd) -> io::Result<i32> {
    let text = std::fs::read_to_string(format!("/proc/self/fdinfo/{}", descriptor.as_raw_fd()))?;
    let id = text.lines().find_map(|line| line.strip_prefix("Pid:")?.trim().parse().ok());
    id.filter(|id| *id > 0).ok_or_else(|| io::Error::other("it is not visible in /proc"))
}

impl Process {
    /// The process of this number, as we count.
    pub(super) fn new(pid: i32) -> io::Result<Self> {
        Self::of_descriptor(pid, &sys::open_process(pid, false)?)
    }

    /// The thread of this number, which has a folder like a process.
    pub(super) fn of_thread(thread: i32) -> io::Result<Self> {
        if let Ok(descriptor) = sys::open_process(thread, true) {
            return Self::of_descriptor(thread, &descriptor);
        }
        // Older kernels have descriptors of whole processes only.
        let depth = numbers(Path::new("/proc/self")).len();
        let tasks = std::fs::read_dir("/proc")?
            .filter_map(|process| process.ok()?.file_name().to_str()?.parse().ok())
            .filter(|number| depth == 1 || is_ours("/proc".as_ref(), *number))
            .filter_map(|number| std::fs::read_dir(format!("/proc/{number}/task")).ok())
            .flat_map(|tasks| tasks.filter_map(|task| Some(task.ok()?.path())));
        let mut named = tasks.filter(|task| numbers(task).get(depth - 1) == Some(&thread));
        let folder = named.next().ok_or_else(|| io::Error::other("it is not visible in /proc"))?;
        Ok(Self { pid: thread, folder })
    }

    fn of_descriptor(pid: i32, descriptor: &OwnedFd) -> io::Result<Self> {
        Ok(Self { pid, folder: Path::new("/proc").join(id_in_proc(descriptor)?.to_string()) })
    }

    /// A descriptor of the process that this thread belongs to.
    pub(super) fn open_group(&self) -> io::Result<OwnedFd> {
        let status = std::fs::read_to_string(self.folder.join("status"))?;
        let depth = numbers(Path::new("/proc/self")).len();
        let groups = status.lines().find_map(|line| line.strip_prefix("NStgid:"));
        let group = groups.and_then(|all| all.split_whitespace().nth(depth.checked_sub(1)?));
        let group = group.and_then(|group| group.parse().ok());
        sys::open_process(group.ok_or(io::ErrorKind::NotFound)?, false)
    }

    /// The pending signals of this thread.
    pub(super) fn signals(&self) -> Option<Signals> {
        let status = std::fs::read(self.folder.join("status")).ok()?;
        let status = String::from_utf8_lossy(&status);
        let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        let mask = |name| u64::from_str_radix(field(name)?, 16).ok();
        let (of_thread, of_process, blocked) =
            (mask("SigPnd:")?, mask("ShdPnd:")?, mask("SigBlk:")?);
        let is_main = field("Tgid:") == field("Pid:");
        let main = Self { pid: self.pid, folder: Path::new("/proc").join(field("Tgid:")?) };
        let stop = 1 << (Signal::SIGSTOP as i32 - 1);
        Some(Signals {
            for_thread: of_thread & !blocked != 0,
            for_process: of_process & !blocked & !stop != 0,
            is_main,
            is_stopping: if is_main { of_process & stop != 0 } else { main.stands() },
        })
    }

    /// This process and all that come from it: its children, theirs, whoever is of its session, and
    /// orphans that have been left to us, if they live in its network.
    pub(super) fn family(&self) -> io::Result<Vec<Self>> {
        let network = |folder: &Path| std::fs::read_link(folder.join("ns/net")).ok();
        let (ours, its) = (network(Path::new("/proc/self")), network(&self.folder));
        let us = std::fs::read_link("/proc/self").ok().and_then(|us| us.to_str()?.parse().ok());
        let root = relation(&self.folder).ok_or_else(|| io::Error::other("it has exited"))?.number;
        let mut others: Vec<Relation> = std::fs::read_dir("/proc")?
            .filter_map(|entry| relation(&entry.ok()?.path()))
            .filter(|other| other.number != root)
            .collect();
        // Parents come first, also after the ids have wrapped around.
        others.sort_by_key(|other| other.start_ticks);
        let folder = |number: i32| Path::new("/proc").join(number.to_string());
        let is_orphan = |other: &Relation| {
            Some(other.parent) == us && its != ours && network(&folder(other.number)) == its
        };
        let mut family = vec![root];
        loop {
            let (found, rest) = others.into_iter().partition::<Vec<_>, _>(|other| {
                family.contains(&other.parent) || other.session == root || is_orphan(other)
            });
            if found.is_empty() {
                break;
            }
            family.extend(found.iter().map(|one| one.number));
            others = rest;
        }
        let depth = numbers(Path::new("/proc/self")).len();
        let member = |number: &i32| {
            let folder = folder(*number);
            let pid = *numbers(&folder).get(depth.checked_sub(1)?)?;
            Some(Self { pid, folder })
        };
        Ok(family.iter().filter_map(member).collect())
    }

    /// Does something while the process stands still with no thread in these places, and lets it go
    /// on if it went before.
    pub(super) fn while_still<T>(
        &self,
        places: &[Range<u64>],
        act: impl FnOnce() -> io::Result<T>,
    ) -> io::Result<T> {
        let _stopped = self.stop_outside_of(places)?;
        act()
    }

    /// Stops the process at a moment when no thread is in these places. Returns `None` if it was
    /// stopped already, since it must then stay stopped.
    pub(super) fn stop_outside_of(&self, places: &[Range<u64>]) -> io::Result<Option<Stopped>> {
        if self.stands() {
            return match self.is_clear_of(places)? {
                true => Ok(None),
                false => Err(io::Error::other("it is stopped inside a clock call")),
            };
        }
        let pid = Pid::from_raw(self.pid);
        for _ in 0..TRIES {
            kill(pid, Signal::SIGSTOP)?;
            let stopped = Stopped(pid);
            if self.is_clear_of(places)? {
                return Ok(Some(stopped));
            }
            drop(stopped);
            std::thread::sleep(PAUSE);
        }
        Err(io::Error::other("it is continuously reading the clock"))
    }

    /// Waits a limited time for every thread to have stopped or ended.
    pub(super) fn wait_until_stopped(&self) {
        let has_active_thread = || {
            let threads = std::fs::read_dir(self.folder.join("task")).into_iter().flatten();
            let mut states = threads.flatten().filter_map(|it| ProcessStat::read(&it.path()));
            states.any(|it| !matches!(it.state, 'T' | 't' | 'Z'))
        };
        (0..LOOKS).take_while(|_| has_active_thread()).for_each(|_| std::thread::sleep(PAUSE));
    }

    /// Whether somebody has stopped it already.
    fn stands(&self) -> bool {
        ProcessStat::read(&self.folder).is_some_and(|it| matches!(it.state, 'T' | 't'))
    }

    /// Whether no thread of a process that is being stopped is in these places.
    fn is_clear_of(&self, places: &[Range<u64>]) -> io::Result<bool> {
        'tasks: for task in std::fs::read_dir(self.folder.join("task"))? {
            let place = task?.path().join("syscall");
            for _ in 0..LOOKS {
                // A thread may end before it stops.
                let Ok(text) = std::fs::read_to_string(&place) else { continue 'tasks };
                // The last word is where the thread stands (proc(5), "syscall").
                let at = text.split_whitespace().last().and_then(|word| word.strip_prefix("0x"));
                match at.and_then(|word| u64::from_str_radix(word, 16).ok()) {
                    Some(at) if places.iter().any(|place| place.contains(&at)) => return Ok(false),
                    Some(_) => continue 'tasks,
                    // It still runs.
                    None => std::thread::sleep(PAUSE),
                }
            }
            return Err(io::Error::other("it does not stop"));
        }
        Ok(true)
    }
}

/// The numbers of a process, from the namespace of `/proc` inwards.
fn numbers(folder: &Path) -> Vec<i32> {
    let status = std::fs::read_to_string(folder.join("status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("NSpid:")).unwrap_or_default();
    line.split_whitespace().filter_map(|word| word.parse().ok()).collect()
}

fn relation(folder: &Path) -> Option<Relation> {
    let number = folder.file_name()?.to_str()?.parse().ok()?;
    let ProcessStat { parent, session, start_ticks, .. } = ProcessStat::read(folder)?;
    Some(Relation { number, parent, session, start_ticks })
}
