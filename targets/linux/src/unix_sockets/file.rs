//! What shows that the file of a Unix socket was used, and by whom. A short connection or a
//! datagram leaves no other trace.

use super::mounts::{Location, Mounts};
use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, OFlag, OpenHow, ResolveFlag, openat2};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

#[derive(Debug)]
pub(crate) struct SocketFile {
    /// As its owner sees it, without symbolic links.
    pub(crate) path: PathBuf,
    file: File,
    location: Location,
    /// The access time in seconds that it was given.
    unused_at: Option<i64>,
}

impl SocketFile {
    /// The file to which a process has bound a socket.
    pub(crate) fn open(process: i32, bound: &Path) -> Option<Self> {
        let directory = fs::read_link(format!("/proc/{process}/cwd")).ok()?;
        let file = open_socket(process, &directory.join(bound))?;
        let path = fs::read_link(path_of(&file)).ok()?;
        let location = Mounts::of(process).locate(&path)?;
        Some(Self { path, file, location, unused_at: None })
    }

    /// Where another process can open it, and whether that would update its access time.
    pub(crate) fn path_for(&self, process: i32) -> Option<(PathBuf, bool)> {
        let identity = |file: &File| file.metadata().ok().map(|it| (it.dev(), it.ino()));
        let own = identity(&self.file)?;
        let mounts = Mounts::of(process);
        let mut paths = mounts.paths_to(&self.location);
        paths.find(|(path, _)| open_socket(process, path).and_then(|it| identity(&it)) == Some(own))
    }

    /// Sets its access time back, since `relatime` records only the first use after a change.
    pub(crate) fn forget_use(&mut self) {
        let before_change = self.file.metadata().ok().map(|it| it.mtime() - 1);
        self.unused_at = before_change.filter(|seconds| {
            let (time, flags) = (TimeSpec::new(*seconds, 0), UtimensatFlags::FollowSymlink);
            utimensat(AT_FDCWD, &path_of(&self.file), &time, &TimeSpec::UTIME_OMIT, flags).is_ok()
        });
    }

    /// Whether its access time is still that of [`Self::forget_use`].
    pub(crate) fn looks_unused(&self) -> bool {
        self.file.metadata().is_ok_and(|it| Some(it.atime()) == self.unused_at)
    }
}

fn open_socket(process: i32, path: &Path) -> Option<File> {
    let root = File::open(format!("/proc/{process}/root")).ok()?;
    let how = OpenHow::new().flags(OFlag::O_PATH | OFlag::O_CLOEXEC);
    let file = File::from(openat2(root, path, how.resolve(ResolveFlag::RESOLVE_IN_ROOT)).ok()?);
    file.metadata().ok()?.file_type().is_socket().then_some(file)
}

fn path_of(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// Notices whether anybody in one mount namespace looks a path up, without affecting that.
///
/// The file is mounted on itself there, and the mount is marked as expired. The kernel clears that
/// mark with each use; see `MNT_EXPIRE` in umount(2).
#[derive(Debug)]
pub(crate) struct LookupWatch {
    namespace: File,
    path: PathBuf,
}

impl LookupWatch {
    /// Watches the namespace of `process`, which must be another one than that of `owner`.
    pub(crate) fn start(process: i32, owner: i32, path: &Path) -> io::Result<Self> {
        let [namespace, of_owner] = [process, owner].map(|it| format!("/proc/{it}/ns/mnt"));
        // Nothing that is mounted here may propagate to the machine.
        if fs::read_link(&namespace)? == fs::read_link(of_owner)?
            || Mounts::of(process).shares(path)
        {
            return Err(io::ErrorKind::Unsupported.into());
        }
        let watch = Self { namespace: File::open(namespace)?, path: path.to_owned() };
        watch.run_inside(|| {
            let none = None::<&str>;
            mount(Some(path), path, none, MsFlags::MS_BIND, none)?;
            match watch.expire() {
                Ok(()) => Err(Errno::EINVAL),
                // It is marked now, or is in use already.
                Err(_) => Ok(()),
            }
        })?;
        Ok(watch)
    }

    /// Removes the mount, and says whether it was used. It has gone if the file was removed.
    pub(crate) fn finish(self) -> bool {
        let unmount = || match self.expire() {
            Err(Errno::EAGAIN | Errno::EBUSY) => self.detach().map(|()| true),
            expired => expired.map(|()| false),
        };
        self.run_inside(unmount).unwrap_or(false)
    }

    /// Removes the watches that a killed controller has left in the namespace of a process.
    pub(crate) fn remove_leftovers(process: i32) -> io::Result<()> {
        let mounts = Mounts::of(process);
        for path in mounts.mounted_on_themselves().filter(|it| open_socket(process, it).is_some()) {
            let namespace = File::open(format!("/proc/{process}/ns/mnt"))?;
            let watch = Self { namespace, path: path.to_owned() };
            watch.run_inside(|| watch.detach())?;
        }
        Ok(())
    }

    fn detach(&self) -> nix::Result<()> {
        umount2(&self.path, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW)
    }

    fn expire(&self) -> nix::Result<()> {
        umount2(&self.path, MntFlags::MNT_EXPIRE | MntFlags::UMOUNT_NOFOLLOW)
    }

    fn run_inside<T: Send>(&self, act: impl FnOnce() -> nix::Result<T> + Send) -> io::Result<T> {
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().spawn_scoped(scope, || {
                unshare(CloneFlags::CLONE_FS)?;
                setns(&self.namespace, CloneFlags::CLONE_NEWNS)?;
                act()
            })?;
            Ok(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?)
        })
    }
}
