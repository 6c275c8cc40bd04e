"""file_operations.py DIRECTORY SEED: random file operations, with a line on standard error for each result.

The lines are the same on every Linux file system, so they leave out the order of listings, inode numbers, times,
and the sizes and link counts of directories.
"""

import ctypes
import errno
import fcntl
import mmap
import os
import random
import signal
import stat
import struct
import sys
import time
import zlib

ROUNDS, STEPS = 30, 150
LIBC = ctypes.CDLL(None, use_errno=True)
AT_FDCWD, AT_SYMLINK_FOLLOW = -100, 0x400
RWF_DSYNC, RWF_SYNC, RWF_APPEND, RWF_UNKNOWN = 2, 4, 16, 1 << 30
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 1, 2, 16
choice = random.Random(int(sys.argv[2])).choice
files = {}


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), "")


def attempt(operation, *arguments):
    try:
        return operation(*arguments)
    except OSError as error:
        # POSIX allows either for a directory that is in the way, and XFS differs from ext4.
        return errno.errorcode[errno.EEXIST if (operation, error.errno) == (rename, errno.ENOTEMPTY) else error.errno]


def report(operation, *arguments):
    os.write(2, f"= {operation.__name__}{arguments} {attempt(operation, *arguments)}\n".encode())


def data(length):
    return bytes([choice(range(1, 256))]) * length


def digest(contents):
    return len(contents), zlib.crc32(contents)


def summary(status):
    return oct(status.st_mode), stat.S_ISDIR(status.st_mode) or (status.st_nlink, status.st_size)


def reopen(slot, path, flags):
    file = os.open(path, flags, 0o666)
    if stat.S_ISREG(os.fstat(file).st_mode):
        file, files[slot] = files.get(slot), file
    if file is not None:
        os.close(file)


def rename(old, new, flags):
    checked(LIBC.renameat2(AT_FDCWD, os.fsencode(old), AT_FDCWD, os.fsencode(new), flags))


def link(old, new, flags):
    checked(LIBC.linkat(AT_FDCWD, os.fsencode(old), AT_FDCWD, os.fsencode(new), flags))


def link_open_file(slot, new):
    link(f"/proc/self/fd/{files[slot]}", new, AT_SYMLINK_FOLLOW)


def lstat(path):
    return summary(os.lstat(path))


def fstat(slot):
    return summary(os.fstat(files[slot])), os.lseek(files[slot], 0, os.SEEK_CUR)


def write(slot, length):
    return os.write(files[slot], data(length)), fstat(slot)


def pwrite(slot, length, offset):
    return os.pwrite(files[slot], data(length), offset), fstat(slot)


def pwritev2(slot, length, offset, flags):
    return os.pwritev(files[slot], [data(length), data(3)], offset, flags), fstat(slot)


def preadv2(slot, length, offset):
    buffers = [bytearray(length), bytearray(5)]
    return os.preadv(files[slot], buffers, offset), digest(b"".join(buffers)), fstat(slot)


def seek(slot, offset):
    return os.lseek(files[slot], offset, os.SEEK_SET)


def ftruncate(slot, length):
    return os.ftruncate(files[slot], length), fstat(slot)


def fallocate(slot, mode, offset, length):
    return checked(LIBC.fallocate(files[slot], mode, ctypes.c_long(offset), ctypes.c_long(length))), fstat(slot)


def sync(slot, call):
    checked(getattr(LIBC, call)(files[slot]))


def write_mapped(slot, offset, is_synced):
    if not (size := os.fstat(files[slot]).st_size):
        return None
    with mmap.mmap(files[slot], size) as mapping:
        os.pwrite(files[slot], data(1), 0)
        mapping[offset % size] = data(1)[0]
        if is_synced:
            mapping.flush()
        return digest(mapping), digest(os.pread(files[slot], size, 0))


def flock(slot, kind):
    fcntl.flock(files[slot], kind | fcntl.LOCK_NB)


def lock_range(slot, kind, offset, length, command=fcntl.F_OFD_SETLK):
    fcntl.fcntl(files[slot], command, struct.pack("hhqqq", kind, os.SEEK_SET, offset, length, 0))


def contents(path):
    if os.path.islink(path):
        return os.readlink(path)
    if os.path.isdir(path):
        return {name: contents(f"{path}/{name}") for name in sorted(os.listdir(path))}
    with open(path, "rb") as file:
        return lstat(path), digest(file.read())


PATHS = ["a", "b", "c", "d", "e", "d/a", "d/e", "e/a"] * 4
PATHS += ["a/", "d/", "c/", "d/.", "d/../b", "", "\udcff", "n" * 256]
SLOTS = range(4)
LENGTHS = [0, 1, 100, 4095, 4096, 9000]
OFFSETS = [*LENGTHS, 20000, -1]
OPEN_FLAGS = [
    access | creation | mode
    for access in [os.O_RDONLY, os.O_WRONLY, os.O_RDWR, os.O_RDWR]
    for creation in [0, os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_CREAT | os.O_TRUNC, os.O_TRUNC]
    for mode in [0, os.O_APPEND, os.O_DSYNC, os.O_NOFOLLOW]
]
ALLOCATIONS = [0, KEEP_SIZE, PUNCH_HOLE, PUNCH_HOLE | KEEP_SIZE]
OPERATIONS = [
    *[(reopen, SLOTS, PATHS, OPEN_FLAGS), (rename, PATHS, PATHS, [0, 0, 0, 1, 2, 2, 3])] * 4,
    (link, PATHS, PATHS, [0, AT_SYMLINK_FOLLOW]),
    (link_open_file, SLOTS, PATHS),
    (os.symlink, ["a", "b", "d", "absent"], PATHS),
    (os.mkdir, PATHS),
    (os.rmdir, PATHS),
    (os.unlink, PATHS),
    (os.truncate, PATHS, OFFSETS),
    (os.chmod, PATHS, [0o700, 0o755]),
    (lstat, PATHS),
    (contents, ["."]),
    (fstat, SLOTS),
    (write, SLOTS, LENGTHS),
    (pwrite, SLOTS, LENGTHS, OFFSETS),
    (pwritev2, SLOTS, LENGTHS, OFFSETS, [0, RWF_DSYNC, RWF_SYNC, RWF_APPEND, RWF_APPEND | RWF_DSYNC, RWF_UNKNOWN]),
    (preadv2, SLOTS, LENGTHS, OFFSETS),
    (seek, SLOTS, OFFSETS),
    (ftruncate, SLOTS, OFFSETS),
    (fallocate, SLOTS, ALLOCATIONS, OFFSETS, LENGTHS),
    (sync, SLOTS, ["fsync", "fdatasync"]),
    (write_mapped, SLOTS, OFFSETS, [False, True]),
    (flock, SLOTS, [fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_UN]),
    (lock_range, SLOTS, [fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK], OFFSETS, LENGTHS),
]


def zero_range(slot, mode, offset, length):
    """The reference may be tmpfs, which lacks this mode. A disk under test must have it."""
    if os.environ.get("IS_REFERENCE"):
        fallocate(slot, PUNCH_HOLE | KEEP_SIZE, offset, length)
        return fallocate(slot, mode, offset, length)
    return fallocate(slot, ZERO_RANGE | mode, offset, length)


OPERATIONS.append((zero_range, SLOTS, [0, KEEP_SIZE], OFFSETS, LENGTHS))


def list_while_deleting():
    """Long names, so that the listing takes several calls."""
    os.mkdir("listed")
    for number in range(400):
        os.close(os.open(f"listed/{number:0200}", os.O_CREAT))
    directory, seen = os.open("listed", os.O_RDONLY), []
    for entry in os.scandir(directory):
        seen.append(int(entry.name))
        if seen[-1] % 3:
            os.unlink(f"listed/{entry.name}")
    # The second listing rewinds the same descriptor.
    return sorted(seen) == list(range(400)), len(os.listdir(directory))


def use_removed_directory():
    os.mkdir("removed")
    directory = os.open("removed", os.O_RDONLY)
    os.rmdir("removed")
    created = attempt(lambda: os.mkdir("a", dir_fd=directory))
    return created, attempt(lambda: os.rename("listed", "a", dst_dir_fd=directory))


def name_an_unnamed_file():
    before = contents(".")
    file = os.open(".", os.O_TMPFILE | os.O_RDWR, 0o666)
    os.write(file, b"unnamed")
    os.fsync(file)
    is_hidden = contents(".") == before
    link(f"/proc/self/fd/{file}", "named", AT_SYMLINK_FOLLOW)
    return is_hidden, contents("named"), attempt(os.open, "absent", os.O_TMPFILE | os.O_RDWR)


def use_attributes():
    steps = [(os.getxattr, "user.a"), (os.setxattr, "user.a", b"1", os.XATTR_CREATE)] * 2
    steps += [(os.listxattr,), (os.removexattr, "user.a")] * 2
    return [attempt(call, "named", *arguments) for call, *arguments in steps]


def sync_wrongly():
    descriptors = [os.pipe()[1], os.open(".", os.O_PATH), 999]
    results = [attempt(call, it) for it in descriptors for call in [os.fsync, os.fdatasync]]
    results += [attempt(checked, LIBC.syncfs(it)) for it in descriptors[1:]]
    results += [attempt(checked, LIBC.sync_file_range(it, 0, 0, 2)) for it in descriptors]
    mapping = mmap.mmap(os.open("named", os.O_RDWR), 7)
    start = ctypes.addressof(ctypes.c_char.from_buffer(mapping))
    for address in [start, start + 1, 1 << 16]:
        results += [attempt(checked, LIBC.msync(ctypes.c_void_p(address), 1, it)) for it in [1, 4, 5, 12]]
    return results


def time_out(*_):
    raise OSError(errno.EINTR, "")


def wait_for_lock(command, release):
    """A child holds the lock. The first wait for it is interrupted, and the second lasts until its release."""

    def lock(is_locked):
        if command == "flock":
            fcntl.flock(files[0], fcntl.LOCK_EX if is_locked else fcntl.LOCK_UN)
        else:
            lock_range(0, fcntl.F_WRLCK if is_locked else fcntl.F_UNLCK, 0, 0, getattr(fcntl, command))

    reopen(0, "lock", os.O_RDWR | os.O_CREAT | os.O_TRUNC)
    (from_child, to_parent), (from_parent, to_child) = os.pipe(), os.pipe()
    if not (child := os.fork()):
        reopen(0, "lock", os.O_RDWR)
        lock(True)
        os.write(to_parent, b".")
        os.read(from_parent, 1)
        time.sleep(0.02)
        os.write(files[0], b"released")
        {"unlock": lambda: lock(False), "close": lambda: os.close(files[0]), "exit": lambda: os._exit(0)}[release]()
        os.read(from_parent, 1)
        os._exit(0)
    os.read(from_child, 1)
    signal.signal(signal.SIGALRM, time_out)
    interrupted = attempt(lambda: (signal.setitimer(signal.ITIMER_REAL, 0.1), lock(True)))
    os.write(to_child, b".")
    lock(True)
    found = os.read(files[0], 100)
    os.write(to_child, b".")
    return interrupted, found, os.waitpid(child, 0)[1]


def main():
    os.umask(0o002)
    for number in range(ROUNDS):
        os.makedirs(f"{sys.argv[1]}/{number}/d/e")
        os.chdir(f"{sys.argv[1]}/{number}")
        for slot, path in zip(SLOTS, ["a", "a", "b", "d/a"], strict=True):
            reopen(slot, path, os.O_RDWR | os.O_CREAT)
        os.link("a", "c")
        for _ in range(STEPS):
            operation, *domains = choice(OPERATIONS)
            report(operation, *map(choice, domains))
        report(contents, ".")
    for check in [name_an_unnamed_file, use_attributes, sync_wrongly]:
        report(check)
    report(list_while_deleting)
    report(use_removed_directory)
    for command in ["flock", "F_SETLKW", "F_OFD_SETLKW"]:
        for release in ["unlock", "close", "exit"]:
            report(wait_for_lock, command, release)


main()
