//! The file system that a node sees in place of its folder: the same files, with a log of what is
//! not durable.

mod attributes;
mod inodes;
mod listing;
mod sync;
mod watch;

pub(super) use watch::Watch;

use super::tree::{handle_path as path, open_handle as place};
use super::{Ground, State};
use crate::clock::UNNAMED_PREFIX;
use crate::sys::is_thread_of;
use checkers_core::value_path::marker::Marker;
use fuser::{
    Errno, FallocateFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation,
    INodeNo, InitFlags, LockOwner, Mode, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate,
    ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite,
    ReplyXattr, Request, SecurityContext, SetAttr, TimeOrNow, WriteFlags, XattrFlags,
};
use inodes::{Inodes, Name};
use nix::libc;
use nix::sys::stat::SFlag;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{HashMap, HashSet};
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{
    DirBuilderExt, FileExt, FileTypeExt, MetadataExt, OpenOptionsExt, PermissionsExt, chown,
    symlink,
};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use targets_core::events::FileOperation;
use targets_core::shortage;
use watch::WatchedFile;

/// How long the kernel may go by what it was told: nobody else changes these files.
const FRESH: Duration = Duration::from_secs(5);

/// What fails with this has no other reason than the fault.
const UNPLUGGED: i32 = libc::EIO;

/// The error of `disk-full`. Unlike that of a store that is really full, it has no code.
const DISK_FULL: io::ErrorKind = io::ErrorKind::StorageFull;

/// Each mount keeps one in so many of this process's descriptors for recently used inodes.
const DESCRIPTORS_PER_RECENT_INODE: u64 = 32;
const RECENT_INODES_MAX: u64 = 1024;

/// What a session of the kernel knows.
#[derive(Debug, Default)]
struct Known {
    open: HashMap<u64, Arc<File>>,
    /// The handles for reading and writing. `msync` ignores a mapping of any other.
    mappable: HashSet<u64>,
    /// By handle, the offset of a read that a step has failed. The kernel retries a read that it
    /// did ahead, so one error would never reach the program.
    failed_reads: HashMap<u64, u64>,
    /// The names of each open directory, as of the start of its listing.
    listings: HashMap<u64, Vec<OsString>>,
    /// The files of `O_TMPFILE`. They report one link, or the kernel would refuse to name them.
    unnamed: HashSet<u64>,
    last: u64,
    /// By thread and inode, what an `O_DSYNC` write has written. The kernel syncs that next.
    synchronous: HashMap<(u32, INodeNo), Range<u64>>,
    /// Where `/proc` shows the threads that sync, and whether each is a worker of io_uring. Before
    /// Linux 6.9, finding one takes a search.
    syncing_threads: HashMap<u32, (PathBuf, bool)>,
}

/// The server of one mount.
#[derive(Clone, Debug)]
pub(super) struct Server {
    ground: Arc<Ground>,
    /// The power has failed since if the ground is at another.
    session: u64,
    root: Arc<File>,
    known: Arc<Mutex<Known>>,
    inodes: Arc<Mutex<Inodes>>,
    watch: Option<Watch>,
}

/// Who has made a request. An operation that is held outlives its request.
#[derive(Clone, Copy)]
struct Caller {
    thread: u32,
    /// The owner of the new file. A hard link creates no file, and keeps the owner.
    owner: Option<Owner>,
}

/// Answers with what was found, or with the reason why not.
macro_rules! answer {
    ($reply:expr, $result:expr, $value:ident => $answer:expr) => {
        match $result {
            Ok($value) => $answer,
            Err(error) => $reply.error(errno_for_node(&error)),
        }
    };
}

/// The node cannot tell this server's own shortage from a fault, so the run has to know of it.
fn errno_for_node(error: &io::Error) -> Errno {
    shortage::note(error, "serving the files of a node");
    match error.raw_os_error() {
        Some(code) => Errno::from_i32(code),
        None if error.kind() == DISK_FULL => Errno::ENOSPC,
        None => Errno::EIO,
    }
}

fn system(error: i32) -> io::Error {
    io::Error::from_raw_os_error(error)
}

impl Server {
    pub(super) fn new(
        ground: Arc<Ground>,
        folder: &Path,
        session: u64,
        watch: Option<Watch>,
    ) -> io::Result<Self> {
        let root = Arc::new(place(folder)?);
        let recent_max = crate::descriptor_limit::current() / DESCRIPTORS_PER_RECENT_INODE;
        let inodes = Inodes::new(Arc::clone(&root), recent_max.min(RECENT_INODES_MAX) as usize);
        let inodes = Arc::new(Mutex::new(inodes));
        Ok(Self { ground, session, root, known: Arc::default(), inodes, watch })
    }

    fn inodes(&self) -> MutexGuard<'_, Inodes> {
        self.inodes.lock()
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock()
    }

    /// The disk, as long as it has power.
    fn disk(&self) -> io::Result<MutexGuard<'_, State>> {
        let state = self.ground.state();
        if state.session == self.session { Ok(state) } else { Err(system(UNPLUGGED)) }
    }

    fn inode(&self, inode: INodeNo) -> io::Result<Arc<File>> {
        let opened = self.inodes().open(inode);
        opened.or_else(|error| {
            // A file that has lost its name beneath the disk may still be open.
            let is_it = |file: &&Arc<File>| number(file).is_ok_and(|it| it == inode.0);
            self.known().open.values().find(is_it).cloned().ok_or(error)
        })
    }

    fn opened(&self, handle: FileHandle) -> io::Result<Arc<File>> {
        self.known().open.get(&handle.0).cloned().ok_or(system(libc::EBADF))
    }

    fn open_as(&self, file: File, flags: i32) -> FileHandle {
        let file = Arc::new(file);
        let is_mappable = flags & libc::O_ACCMODE == libc::O_RDWR;
        if is_mappable {
            let mappable = &mut self.ground.state().mappable_files;
            mappable.retain(|file| file.strong_count() > 0);
            mappable.push(Arc::downgrade(&file));
        }
        let mut known = self.known();
        known.last += 1;
        let handle = known.last;
        known.open.insert(handle, file);
        known.mappable.extend(is_mappable.then_some(handle));
        FileHandle(handle)
    }

    fn attributes(&self, file: &File) -> io::Result<FileAttr> {
        let metadata = file.metadata()?;
        let root = self.root.metadata()?;
        let is_root = (metadata.ino(), metadata.dev()) == (root.ino(), root.dev());
        Ok(attributes(&metadata, is_root))
    }

    /// The same for a file that may have lost its last name.
    fn current_attributes(&self, file: &File) -> io::Result<FileAttr> {
        let attributes = self.attributes(file)?;
        let is_removed = self.ground.state().log.is_removed(attributes.ino.0);
        let is_unnamed = self.known().unnamed.contains(&attributes.ino.0);
        let nlink = if is_removed { 0 } else { attributes.nlink.max(is_unnamed.into()) };
        Ok(FileAttr { nlink, ..attributes })
    }

    /// Tells the kernel of a name.
    fn entry(&self, parent: INodeNo, name: &OsStr) -> io::Result<FileAttr> {
        self.register(place(&path(&*self.inode(parent)?).join(name))?, Some((parent, name)))
    }

    fn register(&self, file: File, name: Option<Name<'_>>) -> io::Result<FileAttr> {
        let attributes = self.attributes(&file)?;
        self.inodes().register(attributes.ino, file, name);
        Ok(attributes)
    }

    fn remove_name(&self, name: Name<'_>) -> io::Result<()> {
        let mut disk = self.disk()?;
        let removed = self.inodes().open_named(name)?;
        disk.log.remove((&*self.inode(name.0)?, name.1))?;
        removed.into_iter().for_each(|inode| self.inodes().moved(inode, name, None));
        Ok(())
    }

    /// `flags` are those of `renameat2`.
    fn change_name(&self, from: Name<'_>, to: Name<'_>, flags: u32) -> io::Result<()> {
        let mut disk = self.disk()?;
        let (source, target) = {
            let mut inodes = self.inodes();
            (inodes.open_named(from)?, inodes.open_named(to)?)
        };
        disk.log.rename((&*self.inode(from.0)?, from.1), (&*self.inode(to.0)?, to.1), flags)?;
        // A rename between two links of one file leaves both.
        if source.as_ref().map(|it| it.number) != target.as_ref().map(|it| it.number) {
            let (mut inodes, is_exchange) = (self.inodes(), flags == libc::RENAME_EXCHANGE);
            source.into_iter().for_each(|inode| inodes.moved(inode, from, Some(to)));
            target
                .into_iter()
                .for_each(|inode| inodes.moved(inode, to, is_exchange.then_some(from)));
        }
        Ok(())
    }

    /// The disk, if it has room for more.
    fn disk_with_room(&self) -> io::Result<MutexGuard<'_, State>> {
        let disk = self.disk()?;
        if disk.does.is_full { Err(DISK_FULL.into()) } else { Ok(disk) }
    }

    /// Creates a name and responds, unless a trigger holds or fails that.
    fn create_name(
        &self,
        request: &Request,
        (parent, name): (INodeNo, &OsStr),
        owner: Option<Owner>,
        reply: ReplyEntry,
        make: impl FnOnce(&Self, &Path) -> io::Result<()> + Send + 'static,
    ) {
        let watched = self.watched_path(self.inode(parent), Some(name));
        let (caller, name) = (Caller { thread: request.pid(), owner }, name.to_owned());
        let create =
            move |server: &Self| server.make(caller, parent, &name, |place| make(server, place));
        self.intercept(request, FileOperation::Create, watched, create, |result| {
            answer!(reply, result, it => reply.entry(&FRESH, &it, Generation(0)));
        });
    }

    /// Makes something new, for whoever asks.
    fn make(
        &self,
        caller: Caller,
        parent: INodeNo,
        name: &OsStr,
        make: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<FileAttr> {
        let mut disk = self.disk_with_room()?;
        let folder = self.inode(parent)?;
        let place = path(&folder).join(name);
        make(&place)?;
        if disk.main_process.is_some_and(|main| !is_thread_of(main, caller.thread.cast_signed())) {
            disk.log.note_helper();
        }
        disk.log.note_created((&folder, name))?;
        if let Some(owner) = caller.owner {
            own(&place, owner)?;
        }
        self.entry(parent, name)
    }

    /// A file of `O_TMPFILE`.
    fn create_unnamed(
        &self,
        parent: INodeNo,
        mode: u32,
        flags: i32,
    ) -> io::Result<(FileAttr, FileHandle)> {
        drop(self.disk_with_room()?);
        let mut options = OpenOptions::new();
        options.read(true).write(true).mode(mode).custom_flags(libc::O_TMPFILE);
        let file = options.open(path(&*self.inode(parent)?))?;
        let attributes = self.register(file.try_clone()?, None)?;
        self.known().unnamed.insert(attributes.ino.0);
        self.ground.state().log.note_unnamed_file(attributes.ino.0);
        Ok((FileAttr { nlink: 1, ..attributes }, self.open_as(file, flags)))
    }

    /// Tribunal's launcher reads this file, and a start that fails there tests nothing.
    fn is_launcher_file(&self, inode: u64) -> bool {
        fs::metadata(path(&self.root).join(super::NODE_FILE)).is_ok_and(|it| it.ino() == inode)
    }

    fn set_length(&self, inode: INodeNo, handle: Option<FileHandle>, size: u64) -> io::Result<()> {
        let file = match handle.map(|handle| self.opened(handle)) {
            Some(Ok(file)) => file,
            _ => Arc::new(writable(&*self.inode(inode)?)?),
        };
        self.disk()?.log.resize(&file, size)
    }

    fn write_at(&self, handle: FileHandle, offset: u64, data: &[u8]) -> io::Result<u32> {
        let file = self.opened(handle)?;
        let mut disk = self.disk()?;
        if disk.next_write_fails() {
            return Err(system(UNPLUGGED));
        }
        let end = offset.saturating_add(data.len() as u64);
        if disk.does.is_full && end > file.metadata()?.len() {
            return Err(DISK_FULL.into());
        }
        disk.log.write(&file, offset, data)?;
        Ok(data.len() as u32)
    }
}

/// Whether a name only stands for a file of `O_TMPFILE`, and never exists.
fn is_placeholder(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(UNNAMED_PREFIX.as_bytes())
}

/// The number of a file on its own disk.
fn number(file: &File) -> io::Result<u64> {
    Ok(file.metadata()?.ino())
}

/// Gives what this program made to the user who asked for it.
fn own(place: &Path, Owner { uid, gid, .. }: Owner) -> io::Result<()> {
    let metadata = fs::symlink_metadata(place)?;
    if (metadata.uid(), metadata.gid()) == (uid, gid) {
        return Ok(());
    }
    std::os::unix::fs::lchown(place, Some(uid), Some(gid))
}

/// The kernel has applied the node's umask to `mode`, and that of this process must not count.
fn undo_umask(place: &Path, mode: u32) -> io::Result<()> {
    let actual = fs::symlink_metadata(place)?.mode();
    match mode & 0o777 & !actual {
        0 => Ok(()),
        masked => fs::set_permissions(place, Permissions::from_mode(actual | masked)),
    }
}

/// What is written has to be read first, if the program asks for that or not.
fn writable(place: &File) -> io::Result<File> {
    let path = path(place);
    let both = OpenOptions::new().read(true).write(true).open(&path);
    both.or_else(|_| OpenOptions::new().write(true).open(&path))
}

fn time(seconds: i64, nanoseconds: i64) -> SystemTime {
    let after = |seconds: i64| Duration::new(seconds.unsigned_abs(), nanoseconds as u32);
    if seconds >= 0 { UNIX_EPOCH + after(seconds) } else { UNIX_EPOCH - after(seconds) }
}

fn kind(kind: fs::FileType) -> FileType {
    match kind {
        kind if kind.is_dir() => FileType::Directory,
        kind if kind.is_symlink() => FileType::Symlink,
        kind if kind.is_socket() => FileType::Socket,
        kind if kind.is_fifo() => FileType::NamedPipe,
        _ => FileType::RegularFile,
    }
}

fn attributes(metadata: &Metadata, is_root: bool) -> FileAttr {
    FileAttr {
        ino: if is_root { INodeNo::ROOT } else { INodeNo(metadata.ino()) },
        size: metadata.len(),
        blocks: metadata.blocks(),
        atime: time(metadata.atime(), metadata.atime_nsec()),
        mtime: time(metadata.mtime(), metadata.mtime_nsec()),
        ctime: time(metadata.ctime(), metadata.ctime_nsec()),
        crtime: UNIX_EPOCH,
        kind: kind(metadata.file_type()),
        perm: (metadata.mode() & 0o7777) as u16,
        nlink: metadata.nlink() as u32,
        uid: metadata.uid(),
        gid: metadata.gid(),
        rdev: 0,
        blksize: 4096,
        flags: 0,
    }
}

fn acknowledge(reply: ReplyEmpty) -> impl FnOnce(io::Result<()>) + Send + 'static {
    |result| answer!(reply, result, _it => reply.ok())
}

impl Filesystem for Server {
    fn init(&mut self, _: &Request, config: &mut fuser::KernelConfig) -> io::Result<()> {
        // Without this, the kernel asks for a file's capabilities before every write.
        let _ = config.add_capabilities(InitFlags::FUSE_HANDLE_KILLPRIV_V2);
        // The parts of a large direct write must arrive in order, so that a run repeats and a
        // synchronous write has one range.
        config.remove_capabilities(InitFlags::FUSE_ASYNC_DIO);
        Ok(())
    }

    fn setxattr(
        &self,
        _: &Request,
        inode: INodeNo,
        name: &OsStr,
        value: &[u8],
        flags: XattrFlags,
        _: u32,
        _: bool,
        reply: ReplyEmpty,
    ) {
        match self.set_attribute(inode, name, Some((value, flags.bits()))) {
            // A file has little room for attributes, however much space is free.
            Err(error) if error.raw_os_error() == Some(libc::ENOSPC) => reply.error(error.into()),
            result => acknowledge(reply)(result),
        }
    }

    fn removexattr(&self, _: &Request, inode: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        acknowledge(reply)(self.set_attribute(inode, name, None));
    }

    fn getxattr(&self, _: &Request, inode: INodeNo, name: &OsStr, size: u32, reply: ReplyXattr) {
        self.get_attribute(inode, Some(name), size, reply);
    }

    fn listxattr(&self, _: &Request, inode: INodeNo, size: u32, reply: ReplyXattr) {
        self.get_attribute(inode, None, size, reply);
    }

    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        answer!(reply, self.entry(parent, name), it => reply.entry(&FRESH, &it, Generation(0)));
    }

    fn forget(&self, _: &Request, inode: INodeNo, times: u64) {
        if self.inodes().forget(inode, times) {
            self.known().unnamed.remove(&inode.0);
        }
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        let found = self.inode(inode).and_then(|file| self.current_attributes(&file));
        answer!(reply, found, it => reply.attr(&FRESH, &it));
    }

    fn setattr(
        &self,
        request: &Request,
        inode: INodeNo,
        SetAttr { mode, uid, gid, size, mtime: modified, .. }: SetAttr,
        handle: Option<FileHandle>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let watched = size.and_then(|_| self.watched_path(self.inode(inode), None));
        let set = move |server: &Self| {
            let file = server.inode(inode)?;
            if let Some(mode) = mode {
                fs::set_permissions(path(&file), Permissions::from_mode(mode.bits().into()))?;
            }
            if uid.is_some() || gid.is_some() {
                chown(path(&file), uid, gid)?;
            }
            if let Some(size) = size {
                server.set_length(inode, handle, size)?;
            }
            if let Some(modified) = modified {
                let time = match modified {
                    TimeOrNow::SpecificTime(time) => time,
                    TimeOrNow::Now => SystemTime::now(),
                };
                // Who may not write it may still own it; a time is not worth a failure.
                let _ = writable(&file).and_then(|file| file.set_modified(time));
            }
            server.current_attributes(&file)
        };
        self.intercept(request, FileOperation::Truncate, watched, set, |result| {
            answer!(reply, result, it => reply.attr(&FRESH, &it));
        });
    }

    fn readlink(&self, _: &Request, inode: INodeNo, reply: ReplyData) {
        let target = self.inode(inode).and_then(|link| target_of(&link));
        answer!(reply, target, it => reply.data(it.as_encoded_bytes()));
    }

    fn mknod(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        kind: FileType,
        mode: Mode,
        _: Mode,
        _: u32,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let kind = match kind {
            FileType::BlockDevice => SFlag::S_IFBLK,
            FileType::CharDevice => SFlag::S_IFCHR,
            FileType::Directory => SFlag::S_IFDIR,
            FileType::NamedPipe => SFlag::S_IFIFO,
            FileType::RegularFile => SFlag::S_IFREG,
            FileType::Socket => SFlag::S_IFSOCK,
            FileType::Symlink => SFlag::S_IFLNK,
        };
        let make = move |_: &Self, place: &Path| {
            let mode = nix::sys::stat::Mode::from_bits_truncate(mode.bits().into());
            nix::sys::stat::mknod(place, kind, mode, 0)?;
            undo_umask(place, mode.bits())
        };
        self.create_name(request, (parent, name), Some(owner), reply, make);
    }

    fn mkdir(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let mode = u32::from(mode.bits());
        let make = move |_: &Self, place: &Path| {
            fs::DirBuilder::new().mode(mode).create(place)?;
            undo_umask(place, mode)
        };
        self.create_name(request, (parent, name), Some(owner), reply, make);
    }

    fn symlink(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        target: &Path,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let target = target.to_owned();
        let make = |_: &Self, place: &Path| symlink(target, place);
        self.create_name(request, (parent, name), Some(owner), reply, make);
    }

    fn link(
        &self,
        request: &Request,
        inode: INodeNo,
        parent: INodeNo,
        name: &OsStr,
        reply: ReplyEntry,
    ) {
        let make = move |server: &Self, place: &Path| {
            let file = server.inode(inode)?;
            let follow = nix::fcntl::AtFlags::AT_SYMLINK_FOLLOW;
            let here = nix::fcntl::AT_FDCWD;
            nix::unistd::linkat(here, &path(&file), here, place, follow)?;
            server.known().unnamed.remove(&inode.0);
            Ok(())
        };
        self.create_name(request, (parent, name), None, reply, make);
    }

    fn unlink(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        if is_placeholder(name) {
            return reply.ok();
        }
        let (watched, name) = (self.watched_path(self.inode(parent), Some(name)), name.to_owned());
        let remove = move |server: &Self| server.remove_name((parent, &name));
        self.intercept(request, FileOperation::Unlink, watched, remove, acknowledge(reply));
    }

    fn rmdir(&self, request: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        self.unlink(request, parent, name, reply);
    }

    fn rename(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        new_parent: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let watched = self.watched_path(self.inode(new_parent), Some(new_name));
        let (name, new_name) = (name.to_owned(), new_name.to_owned());
        let rename = move |server: &Self| {
            server.change_name((parent, &name), (new_parent, &new_name), flags.bits())
        };
        self.intercept(request, FileOperation::Rename, watched, rename, acknowledge(reply));
    }

    fn open(&self, request: &Request, inode: INodeNo, flags: OpenFlags, _: bool, reply: ReplyOpen) {
        let watched = self.watched_path(self.inode(inode), None);
        let open = move |server: &Self| {
            let file = server.inode(inode)?;
            let reads = flags.0 & libc::O_ACCMODE == libc::O_RDONLY;
            let file = if reads { File::open(path(&file))? } else { writable(&file)? };
            Ok(server.open_as(file, flags.0))
        };
        let awaits_read = self.watch.as_ref().is_some_and(|it| it.hub.awaits_read());
        let caching = if awaits_read { FopenFlags::empty() } else { FopenFlags::FOPEN_KEEP_CACHE };
        self.intercept(request, FileOperation::Open, watched, open, move |result| {
            answer!(reply, result, it => reply.opened(it, caching));
        });
    }

    fn create(
        &self,
        request: &Request,
        parent: INodeNo,
        name: &OsStr,
        mode: Mode,
        _: Mode,
        flags: OpenFlags,
        _: bool,
        owner: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let is_unnamed = is_placeholder(name);
        let watched = self.watched_path(self.inode(parent), Some(name)).filter(|_| !is_unnamed);
        let caller = Caller { thread: request.pid(), owner: Some(owner) };
        let (name, mode, flags) = (name.to_owned(), u32::from(mode.bits()), flags.0);
        let create = move |server: &Self| {
            if is_unnamed {
                return server.create_unnamed(parent, mode, flags);
            }
            let place = path(&*server.inode(parent)?).join(&name);
            // Somebody else may have made it since the kernel asked.
            let is_new = flags & libc::O_EXCL != 0 || fs::symlink_metadata(&place).is_err();
            let mut options = OpenOptions::new();
            options.read(true).write(true).mode(mode);
            if !is_new {
                let file = options.open(&place)?;
                return Ok((server.entry(parent, &name)?, server.open_as(file, flags)));
            }
            let mut file = None;
            let make = |place: &Path| {
                file = Some(options.create_new(true).open(place)?);
                undo_umask(place, mode)
            };
            let attributes = server.make(caller, parent, &name, make)?;
            let file = file.ok_or(system(libc::EIO))?;
            Ok((attributes, server.open_as(file, flags)))
        };
        self.intercept(request, FileOperation::Create, watched, create, |result| {
            let none = FopenFlags::empty();
            answer!(reply, result, it => reply.created(&FRESH, &it.0, Generation(0), it.1, none));
        });
    }

    fn read(
        &self,
        request: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let watched = self.watched_path(self.opened(handle), None);
        let read = move |server: &Self, must_fail: bool| {
            let file = server.opened(handle)?;
            server.known().failed_reads.extend(must_fail.then_some((handle.0, offset)));
            let has_failed = server.known().failed_reads.get(&handle.0) == Some(&offset);
            if has_failed
                || server.disk()?.is_unreadable(number(&file)?, offset, size.into())
                    && !server.is_launcher_file(number(&file)?)
            {
                return Err(system(UNPLUGGED));
            }
            let (mut bytes, mut length) = (vec![0; size as usize], 0);
            while length < bytes.len() {
                match file.read_at(&mut bytes[length..], offset + length as u64)? {
                    0 => break,
                    more => length += more,
                }
            }
            bytes.truncate(length);
            Ok::<_, io::Error>(bytes)
        };
        self.intercept_failing(request.pid(), FileOperation::Read, watched, read, |result| {
            answer!(reply, result, it => reply.data(&it));
        });
    }

    fn write(
        &self,
        request: &Request,
        inode: INodeNo,
        handle: FileHandle,
        offset: u64,
        data: &[u8],
        origin: WriteFlags,
        flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        // The write-back of mapped pages is no event: the kernel would report the error of an
        // abandoned one to the next process that syncs the file.
        let is_write_back = origin.contains(WriteFlags::FUSE_WRITE_CACHE);
        let writer = (request.pid(), inode);
        let server = (flags.0 & libc::O_DSYNC != 0 && !is_write_back).then(|| self.clone());
        let respond = move |result: io::Result<u32>| {
            if let (Some(server), Ok(length)) = (server, &result) {
                // A large write comes in parts.
                server.known().synchronous.entry(writer).or_insert(offset..offset).end =
                    offset + u64::from(*length);
            }
            answer!(reply, result, it => reply.written(it));
        };
        // Only a write with a marker can be on a path.
        let wants_stack = self.ground.stacks.get().is_some() && !Marker::find_in(data).is_empty();
        if self.watch.is_none() && !wants_stack || is_write_back {
            return respond(self.write_at(handle, offset, data));
        }
        let (watched, data) = (self.watched_path(self.opened(handle), None), data.to_vec());
        let watched = watched.map(|it| WatchedFile { wants_stack, ..it });
        let write = move |server: &Self| server.write_at(handle, offset, &data);
        self.intercept(request, FileOperation::Write, watched, write, respond);
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        reply.ok();
    }

    fn release(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.known().open.remove(&handle.0);
        self.known().mappable.remove(&handle.0);
        self.known().failed_reads.remove(&handle.0);
        reply.ok();
    }

    fn fsync(
        &self,
        request: &Request,
        inode: INodeNo,
        handle: FileHandle,
        is_data_only: bool,
        reply: ReplyEmpty,
    ) {
        let is_mappable = self.known().mappable.contains(&handle.0);
        self.sync(request.pid(), inode, is_data_only && is_mappable, reply);
    }

    fn fsyncdir(
        &self,
        request: &Request,
        inode: INodeNo,
        _: FileHandle,
        _: bool,
        reply: ReplyEmpty,
    ) {
        self.sync(request.pid(), inode, false, reply);
    }

    fn fallocate(
        &self,
        request: &Request,
        _: INodeNo,
        handle: FileHandle,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        let mode = mode.bits();
        let watched = self.watched_path(self.opened(handle), None);
        let allocate = move |server: &Self| {
            let file = server.opened(handle)?;
            let frees_space = mode & libc::FALLOC_FL_PUNCH_HOLE != 0;
            let mut disk = if frees_space { server.disk() } else { server.disk_with_room() }?;
            disk.log.allocate(&file, mode, offset, length)
        };
        self.intercept(request, FileOperation::Allocate, watched, allocate, acknowledge(reply));
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let found = nix::sys::statvfs::statvfs(&path(&self.root)).map_err(io::Error::from);
        let is_full = self.ground.state().does.is_full;
        let left = |blocks: u64| if is_full { 0 } else { blocks };
        answer!(reply, found, it => reply.statfs(
            it.blocks(),
            left(it.blocks_free()),
            left(it.blocks_available()),
            it.files(),
            it.files_free(),
            it.block_size() as u32,
            it.name_max() as u32,
            it.fragment_size() as u32,
        ));
    }

    fn opendir(&self, _: &Request, _: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        let mut known = self.known();
        known.last += 1;
        reply.opened(FileHandle(known.last), FopenFlags::empty());
    }

    fn readdir(
        &self,
        _: &Request,
        inode: INodeNo,
        handle: FileHandle,
        offset: u64,
        mut reply: ReplyDirectory,
    ) {
        answer!(reply, self.list(inode, handle, offset, &mut reply), _it => reply.ok());
    }

    fn releasedir(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        reply: ReplyEmpty,
    ) {
        self.known().listings.remove(&handle.0);
        reply.ok();
    }
}

/// Where a symbolic link leads that is known by its handle.
fn target_of(link: &File) -> io::Result<OsString> {
    Ok(nix::fcntl::readlinkat(link, "")?)
}
