//! `O_TMPFILE` on a node's disk. The FUSE library does not know that request, so the call is
//! intercepted, and the disk is asked for a file whose name it recognizes and does not create.

use super::family::Process;
use super::filter::SYS_OPEN;
use super::syncs::{SyncTarget, open_below};
use super::sys::calls::{self, Call};
use nix::fcntl::{OFlag, openat};
use nix::libc;
use nix::sys::stat::Mode;
use nix::unistd::{UnlinkatFlags, unlinkat};
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, fchown};
use std::sync::atomic::{AtomicU64, Ordering};

pub(crate) const UNNAMED_PREFIX: &str = ".tribunal-unnamed-";

/// Answers the call. The thread must do nothing else, since it gives up its descriptors.
pub(super) fn perform(listener: BorrowedFd<'_>, call: &Call, disks: &[SyncTarget]) {
    let [directory, path, flags, mode] = match (call.number, call.arguments) {
        (SYS_OPEN, [path, flags, mode, ..]) => [libc::AT_FDCWD as u64, path, flags, mode],
        (_, [directory, path, flags, mode, ..]) => [directory, path, flags, mode],
    };
    let caller = Process::new(call.thread).or_else(|_| Process::of_thread(call.thread));
    // This process serves the disk. If it is killed, this thread must not keep the device open.
    let found = calls::close_all_but(listener).and(caller).and_then(|caller| {
        Ok(find_on_disk(&caller, directory as i32, path, disks)?.zip(Some(caller)))
    });
    // The kernel answers for other file systems, and for invalid arguments.
    let is_valid =
        flags as i32 & libc::O_ACCMODE != libc::O_RDONLY && calls::still_waits(listener, call);
    let Some((directory, caller)) = found.ok().flatten().filter(|_| is_valid) else {
        return calls::answer(listener, call, None);
    };
    let result = create(&caller, &directory, flags as i32, mode as u32)
        .and_then(|file| {
            calls::add_descriptor(listener, call, &file, flags as i32 & libc::O_CLOEXEC)
        })
        .unwrap_or_else(|error| -error.raw_os_error().unwrap_or(libc::EIO));
    calls::answer(listener, call, Some(result.into()));
}

/// The directory that a call names, if it is on one of these disks.
fn find_on_disk(
    caller: &Process,
    base: i32,
    address: u64,
    disks: &[SyncTarget],
) -> io::Result<Option<File>> {
    let mut bytes = vec![0; libc::PATH_MAX as usize];
    File::open(caller.folder.join("mem"))?.read_at(&mut bytes, address)?;
    let path = OsStr::from_bytes(bytes.split(|byte| *byte == 0).next().unwrap_or_default());
    let base = if base == libc::AT_FDCWD { "cwd".to_owned() } else { format!("fd/{base}") };
    let root = File::open(caller.folder.join("root"))?;
    let directory =
        open_below(&root, &fs::read_link(caller.folder.join(base))?.join(path).join("."))?;
    let device = directory.metadata()?.dev();
    let has_it = |disk: &SyncTarget| {
        open_below(&root, &disk.mount_point)
            .and_then(|it| it.metadata())
            .is_ok_and(|it| it.dev() == device)
    };
    Ok(disks.iter().any(has_it).then_some(directory))
}

fn create(caller: &Process, directory: &File, flags: i32, mode: u32) -> io::Result<File> {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let name = format!("{UNNAMED_PREFIX}{}", COUNT.fetch_add(1, Ordering::Relaxed));
    let flags = OFlag::from_bits_retain(flags & !libc::O_TMPFILE) | OFlag::O_CREAT | OFlag::O_EXCL;
    let file = File::from(openat(directory, name.as_str(), flags, Mode::S_IRUSR | Mode::S_IWUSR)?);
    // While the kernel remembers this name, it never lets the disk forget the file.
    unlinkat(directory, name.as_str(), UnlinkatFlags::NoRemoveDir)?;
    let status = fs::read_to_string(caller.folder.join("status"))?;
    let last_number = |field: &str, radix| {
        let line = status.lines().find(|line| line.starts_with(field))?;
        u32::from_str_radix(line.split_whitespace().next_back()?, radix).ok()
    };
    file.set_permissions(Permissions::from_mode(
        mode & 0o777 & !last_number("Umask:", 8).unwrap_or(0),
    ))?;
    fchown(&file, last_number("Uid:", 10), last_number("Gid:", 10))?;
    Ok(file)
}
