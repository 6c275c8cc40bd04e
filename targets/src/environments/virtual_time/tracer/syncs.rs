//! What each kind of sync covers.

use super::state::{Awaited, Call, CallResult, FileProgress, Handled, Next, Program, Wait};
use crate::environments::linux::disk::{handle_path, shared_file_ranges};
use crate::events::FileOperation;
use crate::persistence::SyncScope;
use nix::sys::stat::fstat;
use std::fs;
use std::path::PathBuf;

impl Program {
    pub(super) fn sync_file(&mut self, call: &Call) -> CallResult {
        let copy = self.copy(call, call.arguments[0])?;
        let is_on_disk = fstat(&copy)?.st_dev == self.device;
        let scope = is_on_disk.then(|| self.disk.log.scope_of(&copy, 0..u64::MAX)).transpose()?;
        self.sync(call, scope.as_slice(), handle_path(&copy))
    }

    /// `syncfs` has a descriptor, which may be of another file system.
    pub(super) fn sync_disk(&mut self, call: &Call, descriptor: Option<u64>) -> CallResult {
        let copy = descriptor.map(|descriptor| self.copy(call, descriptor)).transpose()?;
        let is_on_disk = copy.map(fstat).transpose()?.is_none_or(|it| it.st_dev == self.device);
        self.sync(call, is_on_disk.then_some(SyncScope::Disk).as_slice(), PathBuf::new())
    }

    pub(super) fn sync_mapping(&mut self, call: &Call) -> CallResult {
        let [address, length, ..] = call.arguments;
        let (mut scopes, mut handle) = (Vec::new(), PathBuf::new());
        for (device, inode, bytes) in shared_file_ranges(
            format!("/proc/{}", call.thread).as_ref(),
            address..address.saturating_add(length),
        )? {
            if let Some(file) = self.disk.log.mapped_file(inode).filter(|_| device == self.device) {
                scopes.push(self.disk.log.scope_of(file, bytes)?);
                handle = handle_path(file);
            }
        }
        self.sync(call, &scopes, handle)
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
