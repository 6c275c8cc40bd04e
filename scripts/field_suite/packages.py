"""Installs servers from Debian, conda-forge and PyPI."""

import fcntl
import os
import re
import shutil
from dataclasses import dataclass
from pathlib import Path

from .catalogue import ROOT
from .errors import NotRun, Refused
from .tools import output_of

# A version manager's Python may be in a home directory that the ordinary user cannot read.
PYTHON = "/usr/bin/python3"


@dataclass(frozen=True)
class Server:
    # The package and its version.
    description: str
    # The directory of its programs, unless they are on the usual PATH.
    programs: Path | None = None


def install_from_conda(requirement: str, prefix: Path) -> None:
    installer = next(filter(None, map(shutil.which, ("micromamba", "mamba", "conda"))), None)
    if installer is None:
        raise NotRun("there is no micromamba, mamba or conda")
    channel = ["--override-channels", "--channel", "conda-forge"]
    output_of(installer, "create", "--quiet", "--yes", "--prefix", prefix, *channel, requirement)


def install_from_pypi(requirement: str, prefix: Path) -> None:
    output_of(PYTHON, "-m", "venv", prefix)
    output_of(prefix / "bin/pip", "install", "--quiet", requirement)


def install(server: str, groups: tuple[str, ...], cache: Path) -> Server:
    output_of(ROOT / "scripts/install-packages", "field", *groups)
    if server.startswith("debian:"):
        name = server.removeprefix("debian:")
        version = output_of("dpkg-query", "--show", "--showformat=${source:Upstream-Version}", name)
        return Server(f"{name} {version.partition('+')[0]}")
    pinned = re.fullmatch(r"(conda|pypi):([\w.-]+)=([\w.]+)", server)
    if pinned is None:
        raise Refused(f"{server} is not debian:NAME, conda:NAME=VERSION or pypi:NAME=VERSION")
    source, name, version = pinned.groups()
    prefix = cache / f"{name}-{version}"
    cache.mkdir(exist_ok=True)
    # Another invocation may be installing the same server.
    with (cache / f"{prefix.name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / "installed").exists():
            if os.environ.get("TRIBUNAL_NO_INSTALL"):
                raise NotRun(f"{name} is missing, and TRIBUNAL_NO_INSTALL is set")
            shutil.rmtree(prefix, ignore_errors=True)
            installer = install_from_conda if source == "conda" else install_from_pypi
            installer(f"{name}=={version}", prefix)
            (prefix / "installed").touch()
    return Server(f"{name} {version}", prefix / "bin")
