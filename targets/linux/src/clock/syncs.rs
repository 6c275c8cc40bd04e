//! `sync` and `syncfs`, which the kernel does not pass on to a FUSE server. They share the warden
//! with the clocks, because a process can have only one seccomp listener.

use super::family::Process;
use super::sys::calls::{self, Call};
use crate::sys::leave_descriptor_table;
use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use std::fs::{self, File};
use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// A process controls one run.
static MAY_HAVE_MISSED: AtomicBool = AtomicBool::new(false);

/// Whether a node that this process has started could call `sync` or `syncfs` without its disk
/// noticing. A power failure may then have lost durable data.
pub fn may_have_missed_syncs() -> bool {
    MAY_HAVE_MISSED.load(Relaxed)
}

pub(super) fn note_missed() {
    MAY_HAVE_MISSED.store(true, Relaxed);
}

/// A disk that wants to hear of these calls.
#[derive(Clone)]
pub struct SyncTarget {
    /// As the node sees it.
    pub(crate) mount_point: PathBuf,
    /// The files that may have dirty mapped pages, relative to the mount point.
    pub(crate) mappable_files: Arc<dyn Fn() -> Vec<PathBuf> + Send + Sync>,
    /// It gets the calling thread.
    pub(crate) make_durable: Arc<dyn Fn(i32) + Send + Sync>,
}

impl std::fmt::Debug for SyncTarget {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.mount_point.fmt(f)
    }
}

/// Syncs the disks that a call covers, and answers it. It blocks for as long as they take.
pub(super) fn perform(listener: BorrowedFd<'_>, call: &Call, disks: &[SyncTarget]) {
    let mut result = None;
    for disk in disks {
        let covered = disk.write_back_if_covered(call);
        if !calls::still_waits(listener, call) {
            return;
        }
        // In doubt it counts, since the data of a correct system would be lost otherwise.
        if covered.inspect_err(|_| note_missed()).unwrap_or(true) {
            (disk.make_durable)(call.thread);
            // The machine's other file systems never lose power, and syncing them is slow.
            result = Some(0);
        }
    }
    calls::answer(listener, call, result);
}

impl SyncTarget {
    fn write_back_if_covered(&self, call: &Call) -> io::Result<bool> {
        let caller = Process::new(call.thread).or_else(|_| Process::of_thread(call.thread))?;
        let files = (self.mappable_files)();
        let write_back = || {
            // This process serves the disk. If it is killed, this thread's requests end only once
            // the FUSE device is closed, so the thread must not keep it open.
            leave_descriptor_table()?;
            let mount = open_below(&File::open(caller.folder.join("root"))?, &self.mount_point)?;
            if call.number == libc::SYS_syncfs {
                let descriptor = caller.folder.join(format!("fd/{}", call.arguments[0] as i32));
                let device = mount.metadata()?.dev();
                // Linux refuses an `O_PATH` descriptor, whose link has no permissions.
                let has_access =
                    fs::symlink_metadata(&descriptor).is_ok_and(|it| it.mode() & 0o600 != 0);
                if !has_access || !fs::metadata(descriptor).is_ok_and(|it| it.dev() == device) {
                    return Ok(false);
                }
            }
            // Closing a FUSE file waits for the writeback of its pages, which `syncfs` does not.
            files.iter().for_each(|file| drop(open_below(&mount, file)));
            Ok(true)
        };
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().spawn_scoped(scope, write_back)?;
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }
}

pub(super) fn open_below(root: &File, path: &Path) -> io::Result<File> {
    let how = OpenHow::new().flags(OFlag::O_RDONLY | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC);
    Ok(openat2(root, path, how.resolve(ResolveFlag::RESOLVE_IN_ROOT))?.into())
}
