//! The thread that forks nodes, with mounts of their own if it has entered some.

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::sync::mpsc::{Sender, channel, sync_channel};
use targets_core::threads;

/// Something for the nursery to do.
type Job = Box<dyn FnOnce() + Send>;

/// The thread that forks nodes. It ends when it is dropped, and all nodes that still run end with
/// it.
#[derive(Debug)]
pub struct Nursery {
    jobs: Sender<Job>,
    /// The `/proc` that its nodes see, if that is not ours.
    processes: OnceLock<File>,
}

impl Nursery {
    /// Starts the thread.
    pub fn open() -> io::Result<Self> {
        let (sender, receiver) = channel::<Job>();
        threads::try_spawn("nursery", move || {
            while let Ok(job) = receiver.recv() {
                job();
            }
        })?;
        Ok(Self { jobs: sender, processes: OnceLock::new() })
    }

    /// Does something on the thread, for what only concerns nodes.
    pub(crate) fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let (reply, answer) = sync_channel(1);
        let gone = || io::Error::other("the thread that forks nodes has died");
        // Nobody waits for the answer only if the controller is going down.
        self.jobs.send(Box::new(move || drop(reply.send(job())))).map_err(|_| gone())?;
        answer.recv().map_err(|_| gone())
    }

    /// Gives nodes a `/proc` of the enclosure. In the outer one a program finds somebody else under
    /// the numbers that it knows, and takes its own children for dead. Where this is refused, as in
    /// a container that hides parts of `/proc`, they see the outer one.
    pub(crate) fn show_own_processes(&self) -> io::Result<()> {
        self.run(mount_own_processes)?;
        let _ = self.run(|| File::open("/proc"))?.map(|it| self.processes.set(it));
        Ok(())
    }

    /// A `/proc` that shows the nodes. Theirs is quicker to search, since it shows nothing else.
    pub(crate) fn process_directory(&self) -> PathBuf {
        let own = self.processes.get().map(|it| format!("/proc/self/fd/{}", it.as_raw_fd()));
        own.as_deref().unwrap_or("/proc").into()
    }
}

/// Gives the calling thread, and whomever it forks, mounts of their own.
pub(crate) fn enter_own_mounts() -> io::Result<()> {
    unshare(CloneFlags::CLONE_NEWNS)?;
    let flags = MsFlags::MS_REC | MsFlags::MS_PRIVATE;
    Ok(mount(None::<&str>, "/", None::<&str>, flags, None::<&str>)?)
}

/// The same, and what the thread mounts later also reaches the namespaces that are copied from it.
pub(crate) fn enter_own_propagating_mounts() -> io::Result<()> {
    enter_own_mounts()?;
    let flags = MsFlags::MS_REC | MsFlags::MS_SHARED;
    Ok(mount(None::<&str>, "/", None::<&str>, flags, None::<&str>)?)
}

/// See [`Nursery::show_own_processes`].
pub(crate) fn mount_own_processes() {
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    let mounted = enter_own_mounts()
        .and_then(|()| Ok(mount(Some("proc"), "/proc", Some("proc"), flags, None::<&str>)?));
    drop(mounted);
}
