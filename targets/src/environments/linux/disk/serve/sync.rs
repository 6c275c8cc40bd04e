//! Syncs of files and directories. The kernel does not pass on their ranges.

use super::{Server, UNPLUGGED, acknowledge, system};
use crate::environments::linux::clock::thread_directory;
use crate::environments::linux::disk::msync;
use crate::events::FileOperation;
use crate::threads;
use fuser::{INodeNo, ReplyEmpty};
use std::io::ErrorKind;
use std::ops::Range;
use std::path::PathBuf;

const CACHED_THREADS_MAX: usize = 256;

impl Server {
    pub(super) fn sync(&self, thread: u32, inode: INodeNo, is_data_only: bool, reply: ReplyEmpty) {
        let written = self.known().synchronous.remove(&(thread, inode));
        let may_be_msync = is_data_only && written.is_none();
        let Some((directory, addresses)) =
            may_be_msync.then(|| self.pending_msync(thread)).flatten()
        else {
            return self.sync_bytes(thread, inode, written, reply);
        };
        // Reading the mappings may wait for a page fault, which this thread has to serve.
        // Without a thread the reply is dropped, which answers with an I/O error.
        let server = self.clone();
        let _ = threads::try_spawn("msync", move || {
            let bytes = msync::covered_bytes(&directory, addresses, inode.0);
            server.sync_bytes(thread, inode, bytes, reply);
        });
    }

    /// The directory in `/proc` of a thread that is in `msync`, and the addresses of that call.
    fn pending_msync(&self, thread: u32) -> Option<(PathBuf, Range<u64>)> {
        let cached = self.known().thread_directories.remove(&thread);
        let directory = cached.or_else(|| thread_directory(thread.cast_signed()).ok())?;
        let addresses = msync::pending_addresses(&directory);
        // The kernel also denies access to a thread that has been killed, which has no memory.
        if addresses.as_ref().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
            && std::fs::read_to_string(directory.join("status"))
                .is_ok_and(|it| it.contains("VmSize"))
        {
            self.ground.state().log.note_unknown_sync_range();
        }
        let (addresses, directories) = (addresses.ok()?, &mut self.known().thread_directories);
        if directories.len() >= CACHED_THREADS_MAX {
            directories.clear();
        }
        directories.insert(thread, directory.clone());
        Some((directory, addresses?))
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
