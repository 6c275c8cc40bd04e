//! The memory that the processes of a local node share, and that lasts until it loses power:
//! System V objects, POSIX message queues, and `/dev/shm`.

use crate::nursery::Nursery;
use crate::sys;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, setns, unshare};
use std::ffi::CString;
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStringExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

const FILES_IN_MEMORY: &str = "/dev/shm";

/// The namespaces that hold it.
#[derive(Debug)]
pub(super) struct SharedMemory {
    objects: OwnedFd,
    mounts: OwnedFd,
    has_own_files: bool,
}

impl SharedMemory {
    /// Empty memory for the node with this directory.
    pub(super) fn for_node(nursery: &Nursery, directory: &Path) -> io::Result<Arc<Self>> {
        let machines = Path::new(FILES_IN_MEMORY).canonicalize();
        // A directory of its own would hide the files of a run that is kept there.
        let needed = [directory.canonicalize()?, std::env::current_dir()?];
        let has_own_files =
            machines.is_ok_and(|it| needed.iter().all(|path| !path.starts_with(&it)));
        Self::create(nursery, has_own_files).map(Arc::new)
    }

    fn create(nursery: &Nursery, has_own_files: bool) -> io::Result<Self> {
        let in_new_namespaces = move || {
            unshare(CloneFlags::CLONE_NEWIPC | CloneFlags::CLONE_NEWNS)?;
            // The disks that the nursery mounts appear here too, but nothing goes the other way.
            mount(
                None::<&str>,
                "/",
                None::<&str>,
                MsFlags::MS_REC | MsFlags::MS_SLAVE,
                None::<&str>,
            )?;
            if has_own_files {
                let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
                mount(Some("tmpfs"), FILES_IN_MEMORY, Some("tmpfs"), flags, None::<&str>)?;
            }
            let open = |kind: &str| File::open(format!("/proc/thread-self/ns/{kind}"));
            Ok(Self { objects: open("ipc")?.into(), mounts: open("mnt")?.into(), has_own_files })
        };
        nursery.run(move || {
            let thread = std::thread::Builder::new().spawn(in_new_namespaces)?;
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })?
    }

    /// Discards everything. The processes of the node have ended.
    pub(super) fn clear(&self, nursery: &Nursery) -> io::Result<()> {
        let empty = Self::create(nursery, self.has_own_files)?;
        sys::replace_descriptor(&self.objects, &empty.objects)?;
        Ok(sys::replace_descriptor(&self.mounts, &empty.mounts)?)
    }

    /// Lets a command use it. To be called before the step that drops its capabilities is added.
    pub(super) fn share_with(self: &Arc<Self>, command: &mut Command) -> io::Result<()> {
        let directory =
            std::env::current_dir()?.join(command.get_current_dir().unwrap_or(".".as_ref()));
        let (memory, directory) =
            (Arc::clone(self), CString::new(directory.into_os_string().into_vec())?);
        sys::between_fork_and_exec(command, move || {
            setns(&memory.objects, CloneFlags::CLONE_NEWIPC)?;
            // This also moves the process to the root directory.
            setns(&memory.mounts, CloneFlags::CLONE_NEWNS)?;
            Ok(nix::unistd::chdir(directory.as_c_str())?)
        });
        Ok(())
    }
}
