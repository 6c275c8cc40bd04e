"""The ordinary user who runs Tribunal, with the limits of a usual login."""

import os
import pwd
from collections.abc import Sequence
from pathlib import Path

UNPRIVILEGED_USER = "nobody"
OPEN_FILES = 1024
SYSTEM_PATH = "/usr/local/bin:/usr/bin:/bin"

# Distributions give /dev/fuse the mode 0666, but containers and small virtual machines often do not.
# This runs in a private mount namespace, so the machine's device stays as it is.
WITH_USABLE_FUSE = """
mount -t tmpfs -o mode=755 field "$1"
mknod -m 666 "$1/fuse" c 10 229
mount --bind "$1/fuse" /dev/fuse
umount --lazy "$1"
shift
exec "$@"
"""


def is_root() -> bool:
    return os.geteuid() == 0


def hand_over(directory: Path) -> None:
    if is_root():
        account = pwd.getpwnam(UNPRIVILEGED_USER)
        for path in [*directory.rglob("*"), directory]:
            os.chown(path, account.pw_uid, account.pw_gid, follow_symlinks=False)


def environment(home: Path, programs: Sequence[Path]) -> dict[str, str]:
    """Nothing is inherited, since a variable could tune Tribunal or a server."""
    path = ":".join([*map(str, programs), SYSTEM_PATH])
    return {"HOME": str(home), "PATH": path, "LANG": "C.UTF-8"}


def launcher(home: Path, group: int | None = None) -> list[str]:
    """The words before a command of the user. Each program executes the next, so the PID stays."""
    # Without a second number, the hard limit is unchanged.
    limit = ["prlimit", f"--nofile={OPEN_FILES}:"]
    if not is_root():
        return limit
    account = pwd.getpwnam(UNPRIVILEGED_USER)
    groups = "--clear-groups" if group is None else f"--groups={group}"
    words = [*limit, "setpriv", f"--reuid={account.pw_uid}", f"--regid={account.pw_gid}", groups]
    fuse = Path("/dev/fuse")
    if fuse.exists() and fuse.stat().st_mode & 0o006 != 0o006:
        private = ["unshare", "--mount", "--propagation", "private"]
        return [*private, "sh", "-euc", WITH_USABLE_FUSE, "sh", str(home), *words]
    return words
