//! Syncs of files and directories. The kernel does not pass on their ranges.

use super::{Server, UNPLUGGED, acknowledge, system};
use crate::clock::thread_directory;
use crate::disk::io_uring;
use crate::disk::msync::{self, PendingCall, UnknownRange};
use fuser::{INodeNo, ReplyEmpty};
use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;
use targets_core::events::FileOperation;
use targets_core::threads;

const CACHED_THREADS_MAX: usize = 256;

/// How long the server's own thread waits for a caller to sleep, and how long another one does.
const USUALLY_ASLEEP_WITHIN: Duration = Duration::from_micros(300);
const ASLEEP_WITHIN: Duration = Duration::from_secs(10);

impl Server {
    pub(super) fn sync(&self, thread: u32, inode: INodeNo, may_be_msync: bool, reply: ReplyEmpty) {
        let written = self.known().synchronous.remove(&(thread, inode));
        // A caller without a number is outside the node, such as a kernel thread that does AIO.
        let is_ring = || self.syncing_thread(thread).is_some_and(|(_, is_worker)| is_worker);
        if written.is_some()
            || thread == 0
            || (!may_be_msync || self.is_in_other_call(thread)) && !is_ring()
        {
            return self.sync_bytes(thread, inode, written, reply);
        }
        // Reading the mappings may wait for a page fault, which this thread has to serve.
        // Without a thread the reply is dropped, which answers with an I/O error.
        let server = self.clone();
        let _ = threads::try_spawn("msync", move || {
            server.sync_bytes(thread, inode, server.covered_bytes(thread, inode), reply);
        });
    }

    fn is_in_other_call(&self, thread: u32) -> bool {
        let Some((directory, _)) = self.syncing_thread(thread) else { return false };
        let call = msync::pending_call(&directory, USUALLY_ASLEEP_WITHIN);
        if call == PendingCall::Unreadable && !directory.exists() {
            // The number may have gone to another thread.
            self.known().syncing_threads.remove(&thread);
        }
        call == PendingCall::Other
    }

    /// Its directory in `/proc`, and whether it is a worker of io_uring.
    fn syncing_thread(&self, thread: u32) -> Option<(PathBuf, bool)> {
        if let Some(known) = self.known().syncing_threads.get(&thread) {
            return Some(known.clone());
        }
        let directory = thread_directory(thread.cast_signed()).ok()?;
        let (is_worker, threads) =
            (io_uring::is_worker(&directory), &mut self.known().syncing_threads);
        if threads.len() >= CACHED_THREADS_MAX {
            threads.clear();
        }
        threads.insert(thread, (directory.clone(), is_worker));
        Some((directory, is_worker))
    }

    /// The range of a call that may have one. An unknown one keeps the run from passing.
    fn covered_bytes(&self, thread: u32, inode: INodeNo) -> Option<Range<u64>> {
        let directory = self.syncing_thread(thread).map(|it| it.0);
        let bytes = directory.as_ref().ok_or(UnknownRange).and_then(|directory| {
            if io_uring::is_worker(directory) {
                return if io_uring::may_have_ranged_sync(directory) {
                    Err(UnknownRange)
                } else {
                    Ok(None)
                };
            }
            msync::covered_bytes(directory, msync::pending_call(directory, ASLEEP_WITHIN), inode.0)
        });
        if bytes.is_err()
            && !has_exited(thread, directory.as_deref())
            && let Ok(mut disk) = self.disk()
        {
            disk.log.note_unknown_sync_range();
        }
        bytes.unwrap_or(None)
    }

    /// Without a range it covers the whole file, so that a correct system loses nothing.
    fn sync_bytes(
        &self,
        thread: u32,
        inode: INodeNo,
        bytes: Option<Range<u64>>,
        reply: ReplyEmpty,
    ) {
        let watched = self.watched_path(self.inode(inode), None);
        let sync = move |server: &Self, must_fail| {
            let mut disk = server.disk()?;
            let scope = disk.log.scope_of(&server.inode(inode)?, bytes.unwrap_or(0..u64::MAX))?;
            if must_fail {
                disk.log.fail_sync(scope)?;
                return Err(system(UNPLUGGED));
            }
            drop(disk);
            server.ground.sync(scope, thread.cast_signed())
        };
        self.intercept_failing(thread, FileOperation::Fsync, watched, sync, acknowledge(reply));
    }
}

/// The kernel denies access to a thread that has been killed, which acknowledges nothing anymore.
fn has_exited(thread: u32, directory: Option<&Path>) -> bool {
    let status = directory.and_then(|it| std::fs::read_to_string(it.join("status")).ok());
    status.is_some_and(|it| !it.contains("VmSize"))
        || kill(Pid::from_raw(thread.cast_signed()), None) == Err(Errno::ESRCH)
}
