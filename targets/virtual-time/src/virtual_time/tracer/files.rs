//! The node's disk, which is a file system in memory. The tracer makes every change
//! itself, so that it can be undone by a power failure, fail, be held, and have a virtual time.

use super::policy;
use super::state::{
    Awaited, Call, CallError, CallResult, FileProgress, Handled, NEVER, Next, Program, Wait,
    unsupported,
};
use crate::virtual_time::wire::{self, DATA_DIRECTORY, FileEvent, MachineError, Reply};
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::stat::fstat;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use targets_core::events::FileOperation;
use targets_linux::disk::handle_path;

/// The tracer keeps so many files open.
const OPEN_FILES_MAX: usize = 64;

/// The kernel follows at most so many symbolic links.
const LINKS_MAX: usize = 40;

/// A name in a directory of the disk.
struct Entry {
    directory: Arc<File>,
    name: OsString,
    /// The path ends with a slash, so it may only name a directory.
    has_slash: bool,
}

impl Entry {
    fn path(&self) -> PathBuf {
        handle_path(&*self.directory).join(&self.name)
    }

    fn real_path(&self) -> io::Result<PathBuf> {
        Ok(fs::read_link(handle_path(&*self.directory))?.join(&self.name))
    }
}

impl Program {
    pub(super) fn file_time(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_nanos(self.clock_ns(libc::CLOCK_REALTIME))
    }

    /// Nothing if the path is not on the disk; the kernel then deals with it.
    fn entry(&mut self, call: &Call, base: i32, path: &Path) -> Option<Entry> {
        // `Path` ignores a final dot, with which no call changes anything.
        let bytes = path.as_os_str().as_bytes();
        bytes.rsplit(|byte| *byte == b'/').find(|it| !it.is_empty()).filter(|it| *it != b".")?;
        let base = match base {
            libc::AT_FDCWD => format!("/proc/{}/cwd", call.thread),
            descriptor => format!("/proc/{}/fd/{descriptor}", call.thread),
        };
        let path = Path::new(&base).join(path);
        let (parent, name) = (path.parent()?, path.file_name()?.to_owned());
        let status =
            fs::metadata(parent).ok().filter(|it| it.is_dir() && it.dev() == self.device)?;
        let directory = self.cached_handle(status.ino(), || File::open(parent)).ok()?;
        Some(Entry { directory, name, has_slash: bytes.ends_with(b"/") })
    }

    /// The entry that a chain of symbolic links leads to.
    fn follow_links(&mut self, call: &Call, mut entry: Entry) -> Option<Entry> {
        for _ in 0..LINKS_MAX {
            let Ok(target) = fs::read_link(entry.path()) else { break };
            let path = handle_path(&*entry.directory).join(target);
            entry = self.entry(call, libc::AT_FDCWD, &path).filter(|it| !it.has_slash)?;
        }
        Some(entry)
    }

    /// A removed directory is kept for a power failure, so the kernel would accept new names in it.
    fn require_directory_of(&self, entry: &Entry) -> Result<(), CallError> {
        match self.disk.log.is_removed(entry.directory.metadata()?.ino()) {
            true => Err(Errno::ENOENT.into()),
            false => Ok(()),
        }
    }

    /// A handle that can read and write, whatever the program's can; nothing if the file is not a
    /// regular one on the disk.
    fn open_on_disk(&mut self, copy: &impl AsFd) -> io::Result<Option<(u64, Arc<File>)>> {
        let status = fs::metadata(handle_path(copy))?;
        if !status.is_file() || status.dev() != self.device {
            return Ok(None);
        }
        self.handle_of(status.ino(), copy).map(|file| Some((status.ino(), file)))
    }

    fn handle_of(&mut self, inode: u64, copy: &impl AsFd) -> io::Result<Arc<File>> {
        self.cached_handle(inode, || File::options().read(true).write(true).open(handle_path(copy)))
    }

    fn cached_handle(
        &mut self,
        inode: u64,
        open: impl FnOnce() -> io::Result<File>,
    ) -> io::Result<Arc<File>> {
        if let Some(file) = self.open_files.get(&inode) {
            return Ok(Arc::clone(file));
        }
        if self.open_files.len() >= OPEN_FILES_MAX {
            self.open_files.clear();
        }
        let file = Arc::new(open()?);
        self.open_files.insert(inode, Arc::clone(&file));
        Ok(file)
    }

    /// Performs an operation, unless the simulator holds it before or after. The call is handled
    /// again after each wait. A durable one takes the time of a sync.
    pub(super) fn operate(
        &mut self,
        call: &Call,
        (operation, is_durable): (FileOperation, bool),
        path: impl FnOnce() -> io::Result<PathBuf>,
        perform: impl FnOnce(&mut Self) -> Result<u64, CallError>,
    ) -> CallResult {
        let path = self.watches_files.then(|| event_path(&path().ok()?)).flatten();
        let held = |next| Handled::Later(Wait { on: Awaited::Release, until_ns: NEVER }, next);
        if self.thread(call.thread).file_progress == FileProgress::Begun {
            self.thread(call.thread).file_progress = FileProgress::Admitted;
            if self.is_held(false, operation, path.clone())? {
                return Ok(held(Next::Call));
            }
        }
        if is_durable && self.thread(call.thread).file_progress == FileProgress::Admitted {
            self.thread(call.thread).file_progress = FileProgress::Delayed;
            let usual_us = self.schedule.between(self.sync_us.0.into(), self.sync_us.1.into());
            let until_ns =
                self.now_ns + (usual_us + u64::from(self.disk.does.sync_delay_us)) * 1000;
            return Ok(Handled::Later(Wait { on: Awaited::Sync, until_ns }, Next::Call));
        }
        let result = match perform(self) {
            Err(CallError::Errno(Errno::ENOSPC)) if !self.disk.does.is_full => {
                return Err(unsupported("more than 2 GiB of files"));
            }
            result => result?,
        };
        match self.is_held(true, operation, path)? {
            true => Ok(held(Next::Return(result.cast_signed()))),
            false => Ok(Handled::returns(result)),
        }
    }

    /// Reports an operation that is an event only before it is done. Nothing if it goes on.
    pub(super) fn hold_before(
        &mut self,
        call: &Call,
        operation: FileOperation,
        path: impl FnOnce() -> io::Result<PathBuf>,
    ) -> Result<Option<Handled>, CallError> {
        if !self.watches_files || self.thread(call.thread).file_progress != FileProgress::Begun {
            return Ok(None);
        }
        self.thread(call.thread).file_progress = FileProgress::Admitted;
        let path = path().ok().as_deref().and_then(event_path);
        let held = Handled::Later(Wait { on: Awaited::Release, until_ns: NEVER }, Next::Call);
        Ok(self.is_held(false, operation, path)?.then_some(held))
    }

    fn is_held(
        &mut self,
        is_after: bool,
        operation: FileOperation,
        path: Option<String>,
    ) -> Result<bool, MachineError> {
        let Some(path) = path else { return Ok(false) };
        wire::send(&mut self.replies, &Reply::Event(FileEvent { is_after, operation, path }))?;
        let is_held: bool = wire::receive(&mut self.orders)?;
        self.has_held |= is_held;
        Ok(is_held)
    }

    /// Writes to a regular file of the disk, at its position unless there is an offset.
    pub(super) fn write_file(
        &mut self,
        call: &Call,
        (copy, inode): (OwnedFd, u64),
        bytes: &[u8],
        offset: Option<u64>,
        call_flags: i32,
    ) -> CallResult {
        const SYNCS: i32 = libc::RWF_DSYNC | libc::RWF_SYNC;
        // These change nothing.
        if bytes.is_empty() || offset.is_some_and(|offset| offset.cast_signed() < 0) {
            return Ok(Handled::NATIVELY);
        }
        let (file, mut copy) = (self.handle_of(inode, &copy)?, File::from(copy));
        let flags = OFlag::from_bits_retain(fcntl(&copy, FcntlArg::F_GETFL)?);
        if flags & OFlag::O_ACCMODE == OFlag::O_RDONLY {
            return Err(Errno::EBADF.into());
        }
        if call_flags & !(SYNCS | libc::RWF_APPEND | libc::RWF_HIPRI) != 0 {
            return Err(Errno::EOPNOTSUPP.into());
        }
        let appends = flags.contains(OFlag::O_APPEND) || call_flags & libc::RWF_APPEND != 0;
        let is_durable = flags.contains(OFlag::O_DSYNC) || call_flags & SYNCS != 0;
        let path = || fs::read_link(handle_path(&*file));
        self.operate(call, (FileOperation::Write, is_durable), path, |program| {
            let (size, length) = (file.metadata()?.len(), bytes.len() as u64);
            let start = match offset {
                _ if appends => size,
                Some(offset) => offset,
                None => copy.stream_position()?,
            };
            if program.disk.next_write_fails() {
                return Err(Errno::EIO.into());
            }
            if program.disk.does.is_full && start.saturating_add(length) > size {
                return Err(Errno::ENOSPC.into());
            }
            program.disk.log.write(&file, start, bytes)?;
            if offset.is_none() {
                copy.seek(SeekFrom::Start(start + length))?;
            }
            file.set_modified(program.file_time())?;
            if is_durable && !program.disk.does.lies {
                let scope = program.disk.log.scope_of(&file, start..start + length)?;
                let began = program.disk.log.begin_sync(&scope)?;
                program.disk.log.end_sync(scope, began);
            }
            Ok(length)
        })
    }

    /// A read-only mapping counts too if its descriptor can write, since `mprotect` is not seen.
    pub(super) fn map_shared(&mut self, call: &Call) -> CallResult {
        let [_, _, _, flags, descriptor, _] = call.arguments;
        if flags as i32 & libc::MAP_ANONYMOUS == 0
            && let copy = self.copy(call, descriptor)?
            && fcntl(&copy, FcntlArg::F_GETFL)? & libc::O_ACCMODE == libc::O_RDWR
            && let Some((inode, file)) = self.open_on_disk(&copy)?
        {
            self.disk.log.watch_mapping(inode, &file)?;
        }
        Ok(Handled::NATIVELY)
    }

    /// Fails a read of blocks that a fault has made unreadable.
    pub(super) fn check_readable(
        &self,
        copy: OwnedFd,
        offset: Option<u64>,
        length: u64,
    ) -> Result<(), CallError> {
        let (status, mut file) = (fstat(&copy)?, File::from(copy));
        let offset = offset.map_or_else(|| file.stream_position(), Ok)?;
        let length = length.min(status.st_size.cast_unsigned().saturating_sub(offset));
        match status.st_dev == self.device && self.disk.is_unreadable(status.st_ino, offset, length)
        {
            true => Err(Errno::EIO.into()),
            false => Ok(()),
        }
    }

    pub(super) fn truncate(&mut self, call: &Call, file: &impl AsFd, size: u64) -> CallResult {
        let Some((_, file)) = self.open_on_disk(file)? else { return Ok(Handled::NATIVELY) };
        let path = || fs::read_link(handle_path(&*file));
        self.operate(call, (FileOperation::Truncate, false), path, |program| {
            program.disk.log.resize(&file, size)?;
            file.set_modified(program.file_time())?;
            Ok(0)
        })
    }

    pub(super) fn allocate(&mut self, call: &Call) -> CallResult {
        let [descriptor, mode, offset, length, ..] = call.arguments;
        let copy = self.copy(call, descriptor)?;
        let Some((_, file)) = self.open_on_disk(&copy)? else { return Ok(Handled::NATIVELY) };
        let path = || fs::read_link(handle_path(&*file));
        if let Some(held) = self.hold_before(call, FileOperation::Allocate, path)? {
            return Ok(held);
        }
        if self.disk.does.is_full && mode as i32 & libc::FALLOC_FL_PUNCH_HOLE == 0 {
            return Err(Errno::ENOSPC.into());
        }
        self.disk.log.allocate(&file, mode as i32, offset, length)?;
        file.set_modified(self.file_time())?;
        Ok(Handled::returns(0))
    }

    pub(super) fn open(&mut self, call: &Call, base: i32, path: u64, flags: u64) -> CallResult {
        let (path, flags) = (call.memory.path(path)?, OFlag::from_bits_retain(flags as i32));
        if policy::is_hidden(&path.to_string_lossy()) {
            return self.open_volatile(call, &path.to_string_lossy());
        }

        self.note_opened(call, &path);
        // A call has one event, so an open that creates or truncates its file counts as that.
        if self.watches_files
            && !flags.intersects(OFlag::O_TRUNC | OFlag::O_EXCL | OFlag::O_PATH)
            && let Some(entry) = self.entry(call, base, &path).filter(|it| it.path().is_file())
            && let Some(held) = self.hold_before(call, FileOperation::Open, || entry.real_path())?
        {
            return Ok(held);
        }
        let changes = flags.intersects(OFlag::O_CREAT | OFlag::O_TRUNC)
            && !flags.intersects(OFlag::O_DIRECTORY | OFlag::O_PATH);
        let mut entry =
            changes.then(|| self.entry(call, base, &path)).flatten().filter(|it| !it.has_slash);
        if !flags.intersects(OFlag::O_NOFOLLOW | OFlag::O_EXCL) {
            entry = entry.and_then(|entry| self.follow_links(call, entry));
        }
        let Some(entry) = entry else {
            return Ok(Handled::NATIVELY);
        };
        let Ok(status) = fs::symlink_metadata(entry.path()) else {
            return self.create_name(call, base, &entry.path());
        };
        if !status.is_file() || !flags.contains(OFlag::O_TRUNC) || flags.contains(OFlag::O_EXCL) {
            return Ok(Handled::NATIVELY);
        }
        // The file is truncated first, and opened when the call is handled again.
        if self.thread(call.thread).file_progress != FileProgress::Truncated {
            match self.truncate(call, &File::open(entry.path())?, 0)? {
                Handled::Later(wait, Next::Call) => return Ok(Handled::Later(wait, Next::Call)),
                Handled::Later(wait, _) => {
                    self.thread(call.thread).file_progress = FileProgress::Truncated;
                    return Ok(Handled::Later(wait, Next::Call));
                }
                Handled::Now(_) => {}
            }
        }
        self.execute_call(call.thread)?;
        self.stamp(&entry.path());
        Ok(Handled::NATIVELY)
    }

    fn note_opened(&mut self, call: &Call, path: &Path) {
        let is_own = path.is_relative() || path.starts_with(&self.directory);
        let directory = || PathBuf::from(format!("/proc/{}/cwd", call.thread));
        if let Some(Ok(file)) = is_own.then(|| fs::canonicalize(directory().join(path)))
            && file.starts_with(&self.directory)
            && fs::metadata(&file)
                .is_ok_and(|it| it.dev() != self.device && (it.is_file() || it.is_dir()))
        {
            self.note_file(file.to_string_lossy().into_owned());
        }
    }

    fn stamp(&self, path: &Path) {
        super::isolation::set_file_time(path, self.file_time());
    }

    /// Executes a call that creates a file, a directory or a link at this path.
    pub(super) fn create_name(&mut self, call: &Call, base: i32, path: &Path) -> CallResult {
        let entry =
            self.entry(call, base, path).filter(|_| !path.as_os_str().as_bytes().starts_with(&[0]));
        let Some(entry) = entry.filter(|it| fs::symlink_metadata(it.path()).is_err()) else {
            return Ok(Handled::NATIVELY);
        };
        if let Some(held) = self.hold_before(call, FileOperation::Create, || entry.real_path())? {
            return Ok(held);
        }
        if self.disk.does.is_full {
            return Err(Errno::ENOSPC.into());
        }
        self.require_directory_of(&entry)?;
        self.execute_call(call.thread)?;
        if let Ok(status) = fs::symlink_metadata(entry.path()) {
            // A removed file cannot be linked again through its descriptor.
            if status.nlink() > 1 && self.disk.log.is_removed(status.ino()) {
                fs::remove_file(entry.path())?;
                return Err(Errno::ENOENT.into());
            }
            if !self.node_pids.contains(&call.pid) {
                self.disk.log.note_helper();
            }
            self.disk.log.note_created((&entry.directory, &entry.name))?;
            if status.is_dir() || status.nlink() == 1 {
                self.stamp(&entry.path());
            }
            let _ = entry.directory.set_modified(self.file_time());
        }
        Ok(Handled::NATIVELY)
    }

    pub(super) fn remove(
        &mut self,
        call: &Call,
        (base, path): (i32, u64),
        is_directory: bool,
    ) -> CallResult {
        let Some(entry) = self.entry(call, base, &call.memory.path(path)?) else {
            return Ok(Handled::NATIVELY);
        };
        let status = fs::symlink_metadata(entry.path())?;
        if status.is_dir() != is_directory || entry.has_slash && !is_directory {
            return Err(if status.is_dir() { Errno::EISDIR } else { Errno::ENOTDIR }.into());
        }
        let path = || entry.real_path();
        self.operate(call, (FileOperation::Unlink, false), path, |program| {
            program.disk.log.remove((&entry.directory, &entry.name))?;
            program.open_files.remove(&status.ino());
            entry.directory.set_modified(program.file_time())?;
            Ok(0)
        })
    }

    pub(super) fn rename(&mut self, call: &Call, paths: [(i32, u64); 2], flags: u64) -> CallResult {
        let [from, to] =
            paths.map(|(base, path)| self.entry(call, base, &call.memory.path(path).ok()?));
        let (Some(from), Some(to)) = (from, to) else { return Ok(Handled::NATIVELY) };
        if cannot_rename(&from, &to, flags as u32 == libc::RENAME_EXCHANGE) {
            return Ok(Handled::NATIVELY);
        }
        self.require_directory_of(&to)?;
        self.operate(
            call,
            (FileOperation::Rename, false),
            || to.real_path(),
            |program| {
                program.disk.log.rename(
                    (&from.directory, &from.name),
                    (&to.directory, &to.name),
                    flags as u32,
                )?;
                program.open_files.retain(|_, it| it.metadata().is_ok_and(|it| it.is_dir()));
                from.directory.set_modified(program.file_time())?;
                to.directory.set_modified(program.file_time())?;
                Ok(0)
            },
        )
    }
}

/// Whether a rename certainly changes nothing. The kernel then knows which error comes first.
fn cannot_rename(from: &Entry, to: &Entry, exchanges: bool) -> bool {
    let Ok(source) = fs::symlink_metadata(from.path()) else { return true };
    let is_onto_directory = fs::symlink_metadata(to.path()).is_ok_and(|it| it.is_dir());
    let is_occupied = || fs::read_dir(to.path()).is_ok_and(|mut it| it.next().is_some());
    match exchanges {
        _ if from.has_slash && !source.is_dir() => true,
        true => to.has_slash && !is_onto_directory,
        false => to.has_slash && !source.is_dir() || is_onto_directory && is_occupied(),
    }
}

/// As a real disk names it: below the data directory, or else below the node's.
fn event_path(path: &Path) -> Option<String> {
    let data = Path::new(DATA_DIRECTORY);
    let inside = path.strip_prefix(data).or(path.strip_prefix(data.parent()?)).ok()?.to_str()?;
    (!inside.ends_with(" (deleted)"))
        .then(|| if inside.is_empty() { "." } else { inside }.to_owned())
}
