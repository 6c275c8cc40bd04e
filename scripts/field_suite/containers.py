"""The image of the Compose and SSH rows, and the hosts of the latter.

The image has little more than /etc. Its containers mount this machine's /usr, so they run the
servers that are installed here, and nothing is pulled.
"""

import io
import secrets
import shlex
import sys
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from .catalogue import Row
from .errors import NotRun
from .system_file import as_toml, node_count
from .tools import output_of

LOGIN, LOGIN_ID = "deploy", 1000
SERVICE_ID = 900
PROJECT_LABEL = "com.docker.compose.project"

# Each directory with its mode and owner.
DIRECTORIES = {
    "usr": (0o755, 0),
    "root": (0o700, 0),
    "tmp": (0o1777, 0),
    "run/sshd": (0o755, 0),
    "var/log": (0o755, 0),
    "data": (0o700, SERVICE_ID),
    f"home/{LOGIN}": (0o755, LOGIN_ID),
}
FILES = {
    "etc/passwd": (
        "root:*:0:0::/root:/bin/sh\n"
        "sshd:*:100:100::/run/sshd:/usr/sbin/nologin\n"
        f"service:*:{SERVICE_ID}:{SERVICE_ID}::/data:/usr/sbin/nologin\n"
        f"{LOGIN}:*:{LOGIN_ID}:{LOGIN_ID}::/home/{LOGIN}:/bin/bash\n"
    ),
    "etc/group": f"root:x:0:\nservice:x:{SERVICE_ID}:\n{LOGIN}:x:{LOGIN_ID}:\n",
    "etc/sudoers": f"root,{LOGIN} ALL=(ALL) NOPASSWD: ALL\n",
    "etc/pam.d/other": "".join(
        f"{kind} required pam_permit.so\n" for kind in ("auth", "account", "session")
    ),
    "etc/ssh/sshd_config": "HostKey /etc/ssh/host\nAuthorizedKeysFile /etc/ssh/login.pub\n",
}


@dataclass
class Site:
    """What a run needs in order to reach its nodes."""

    flags: list[str] = field(default_factory=list)
    variables: dict[str, str] = field(default_factory=dict)
    group: int | None = None


def docker(*arguments: str, stdin: bytes = b"") -> str:
    return output_of("docker", *arguments, stdin=stdin, shielded=True)


def root_file_system(files: dict[str, str]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, (mode, owner) in DIRECTORIES.items():
            entry = tarfile.TarInfo(name)
            entry.type, entry.mode, entry.uid, entry.gid = tarfile.DIRTYPE, mode, owner, owner
            archive.addfile(entry)
        for name in ("bin", "sbin", "lib", "lib64"):
            entry = tarfile.TarInfo(name)
            entry.type, entry.linkname = tarfile.SYMTYPE, f"usr/{name}"
            archive.addfile(entry)
        for name, text in (FILES | files).items():
            entry, content = tarfile.TarInfo(name), text.encode()
            entry.size = len(content)
            entry.mode = 0o600 if "PRIVATE KEY" in text else 0o644
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def remove(name: str) -> None:
    """Removes an image with all that was made from it, even by a run that had to be killed."""

    def attempt(*arguments: str) -> list[str]:
        try:
            return docker(*arguments).split()
        except NotRun as error:
            print(f"scripts/field: parts of {name} may remain: {error}", file=sys.stderr)
            return []

    if not attempt("images", "--quiet", name):
        return
    listing = ["ps", "--all", "--filter", f"ancestor={name}", "--format"]
    projects = set(attempt(*listing, f'{{{{.Label "{PROJECT_LABEL}"}}}}'))
    for container in attempt(*listing, "{{.ID}}"):
        attempt("rm", "--force", "--volumes", container)
    for label in [name, *(f"{PROJECT_LABEL}={project}" for project in projects)]:
        for kind in ("network", "volume"):
            for item in attempt(kind, "ls", "--quiet", "--filter", f"label={label}"):
                attempt(kind, "rm", item)
    attempt("rmi", name)


@contextmanager
def image(row: Row, files: dict[str, str]) -> Iterator[str]:
    """An image with a unique name, and the row's helpers in /opt."""
    docker("version")
    name = f"tribunal-field-{secrets.token_hex(4)}"
    files = files | {f"opt/{helper}": text for helper, text in row.helpers.items()}
    try:
        docker("import", "--message", name, "-", name, stdin=root_file_system(files))
        yield name
    finally:
        remove(name)


@contextmanager
def compose_project(row: Row) -> Iterator[Site]:
    """Tribunal starts the project itself, and needs only its image and the engine."""
    host = docker("context", "inspect", "--format", "{{.Endpoints.docker.Host}}")
    socket = Path(host.removeprefix("unix://"))
    if not socket.is_socket():
        raise NotRun("there is no local Docker engine")
    with image(row, {}) as name:
        variables = {"FIELD_IMAGE": name, "DOCKER_HOST": host}
        yield Site(variables=variables, group=socket.stat().st_gid)


def start_host(image_name: str, host: str) -> str:
    """Returns its address."""
    container = f"{image_name}-{host}"
    flags = ["--name", container, "--hostname", host, "--network", image_name]
    # Root on a real host has these capabilities.
    flags += ["--cap-add", "NET_ADMIN", "--cap-add", "SYS_PTRACE", "--volume", "/usr:/usr:ro"]
    # As the first process, bash reaps the servers that a run kills.
    docker("run", "--detach", *flags, image_name, "bash", "-c", "/usr/sbin/sshd -De & wait")
    template = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"
    return docker("inspect", "--format", template, container)


def configure_ssh(directory: Path, addresses: dict[str, str]) -> None:
    host_key = (directory / "host.pub").read_text()
    known_hosts = "".join(f"{address} {host_key}" for address in addresses.values())
    (directory / "known_hosts").write_text(known_hosts)
    (directory / "ssh_config").write_text(
        f'User {LOGIN}\nIdentityFile "{directory}/login"\n'
        f'UserKnownHostsFile "{directory}/known_hosts"\n'
        + "".join(f"Host {host}\nHostName {address}\n" for host, address in addresses.items())
    )
    # OpenSSH ignores HOME, and the user's own configuration must not change.
    wrapper = directory / "bin/ssh"
    configuration = shlex.quote(str(directory / "ssh_config"))
    wrapper.write_text(f'#!/bin/sh\nexec /usr/bin/ssh -F {configuration} "$@"\n')
    wrapper.chmod(0o755)


@contextmanager
def ssh_cluster(row: Row, directory: Path) -> Iterator[Site]:
    """Hosts on which the row's provision.sh has started a service, and a login with sudo."""
    for key in ("host", "login"):
        output_of("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", directory / key)
    keys = {f"etc/ssh/{key}": (directory / key).read_text() for key in ("host", "login.pub")}
    hosts = [f"vm{number + 1}" for number in range(node_count(row.system_file))]
    with image(row, keys) as name:
        docker("network", "create", "--internal", "--label", name, name)
        addresses = {host: start_host(name, host) for host in hosts}
        for host, address in addresses.items():
            provision = ["sh", "/opt/provision.sh", address, *addresses.values()]
            docker("exec", f"{name}-{host}", *provision)
        for host in hosts:
            docker("exec", f"{name}-{host}", "sh", "/opt/wait.sh")
        configure_ssh(directory, addresses)
        # The inventory of the quickstart.
        inventory = {"hosts": hosts, "faults": ["kill", "pause", "clock", "links"], "max-down": 1}
        (directory / "hosts.toml").write_text(as_toml(inventory))
        yield Site(flags=["--on", "ssh:hosts.toml"])


@contextmanager
def site_of(row: Row, directory: Path) -> Iterator[Site]:
    if row.on == "local":
        yield Site()
    else:
        with compose_project(row) if row.on == "compose" else ssh_cluster(row, directory) as site:
            yield site
