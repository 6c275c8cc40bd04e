//! What each kind of sync covers.

use super::state::{Awaited, Call, CallResult, FileProgress, Handled, Next, Program, Wait};
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use nix::sys::stat::fstat;
use std::fs;
use std::path::PathBuf;
use targets_core::events::FileOperation;
use targets_core::persistence::SyncScope;
use targets_linux::disk::{handle_path, shared_file_ranges};

const PAGE_BYTES: u64 = 4096;

impl Program {
    pub(super) fn sync_file(&mut self, call: &Call) -> CallResult {
        let copy = self.copy(call, call.arguments[0])?;
        let status = fstat(&copy)?;
        let is_on_disk = status.st_dev == self.device;
        // The kernel decides whether the call is valid. That is quick for a disk in memory.
        if is_on_disk || status.st_mode & libc::S_IFMT != libc::S_IFREG {
            nix::unistd::fdatasync(&copy)?;
        }
        let scope = is_on_disk.then(|| self.disk.log.scope_of(&copy, 0..u64::MAX)).transpose()?;
        self.sync(call, scope.as_slice(), handle_path(&copy))
    }

    /// `syncfs` has a descriptor, which may be of another file system.
    pub(super) fn sync_disk(&mut self, call: &Call, descriptor: Option<u64>) -> CallResult {
        let copy = descriptor.map(|descriptor| self.copy(call, descriptor)).transpose()?;
        let flags = copy.as_ref().map(|copy| fcntl(copy, FcntlArg::F_GETFL)).transpose()?;
        if flags.is_some_and(|flags| flags & libc::O_PATH != 0) {
            return Err(Errno::EBADF.into());
        }
        let is_on_disk = copy.map(fstat).transpose()?.is_none_or(|it| it.st_dev == self.device);
        self.sync(call, is_on_disk.then_some(SyncScope::Disk).as_slice(), PathBuf::new())
    }

    pub(super) fn sync_mapping(&mut self, call: &Call) -> CallResult {
        let [address, length, flags, ..] = call.arguments;
        // The kernel rejects these before it syncs anything.
        if !address.is_multiple_of(PAGE_BYTES)
            || flags as i32 & !(libc::MS_SYNC | libc::MS_INVALIDATE) != 0
        {
            return Ok(Handled::NATIVELY);
        }
        let (mut scopes, mut handle) = (Vec::new(), PathBuf::new());
        for (device, inode, bytes) in shared_file_ranges(
            format!("/proc/{}", call.thread).as_ref(),
            address..address.saturating_add(length),
        )? {
            if let Some(file) = self.disk.log.mapped_file(inode).filter(|_| device == self.device) {
                scopes.push(self.disk.log.scope_of(&file, bytes)?);
                handle = handle_path(&file);
            }
        }
        // The kernel then adds its own result, which is an error if part of the range is unmapped.
        Ok(match self.sync(call, &scopes, handle)? {
            Handled::Now(Next::Return(0)) => Handled::NATIVELY,
            other => other,
        })
    }

    /// `handle` is a link to the file of its event. Other threads run while it takes its time, and
    /// it does not cover what they write.
    fn sync(&mut self, call: &Call, scopes: &[SyncScope], handle: PathBuf) -> CallResult {
        if self.thread(call.thread).file_progress == FileProgress::Begun {
            for scope in scopes {
                self.thread(call.thread).sync_mark = self.disk.log.begin_sync(scope)?;
            }
        }
        let (began, path) = (self.thread(call.thread).sync_mark, || fs::read_link(handle));
        let handled = self.operate(call, (FileOperation::Fsync, true), path, |program| {
            if !program.disk.does.lies {
                scopes.iter().for_each(|scope| program.disk.log.end_sync(scope.clone(), began));
            }
            Ok(0)
        })?;
        if let Handled::Later(Wait { on: Awaited::Release, .. }, Next::Call) = handled {
            self.held_sync = scopes.last().cloned();
        }
        Ok(handled)
    }
}
