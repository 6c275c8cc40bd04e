"""The rows of suites/field/systems.toml, whose head describes the keys."""

import hashlib
import json
import tomllib
from dataclasses import dataclass
from pathlib import Path

from .errors import Refused
from .system_file import Table, merged, refuse_tuning, without_tuning

ROOT = Path(__file__).resolve().parents[2]
CATALOGUE = ROOT / "suites/field/systems.toml"
EXPECTED_EXIT_CODES = {"safe": 0, "unsafe": 1}
SYSTEM_KEYS = {"server", "groups", "on", "alone", *EXPECTED_EXIT_CODES}
CONFIGURATION_KEYS = {"summary", "file", "with", "replace", "server"}
ENVIRONMENTS = ("local", "compose", "ssh")


@dataclass(frozen=True)
class Row:
    """One configuration of one system."""

    system: str
    configuration: str
    summary: str
    server: str
    groups: tuple[str, ...]
    on: str
    alone: bool
    system_file: Table
    # The files beside the system file, by name.
    helpers: dict[str, str]

    @property
    def name(self) -> str:
        return f"{self.system}:{self.configuration}"

    @property
    def expected(self) -> int:
        return EXPECTED_EXIT_CODES[self.configuration]

    @property
    def fingerprint(self) -> str:
        """Changes with anything that could change the outcome, except the build."""
        inputs = [self.server, self.on, self.system_file, self.helpers]
        return hashlib.sha256(json.dumps(inputs, sort_keys=True).encode()).hexdigest()[:12]


@dataclass(frozen=True)
class Catalogue:
    rows: list[Row]
    # Why a configuration does not exist, by the name that its row would have.
    absent: dict[str, str]

    def select(self, parts: list[str]) -> list[Row]:
        """A part is a system, or one row such as etcd:safe. No part means all."""
        systems = dict.fromkeys(row.system for row in self.rows)
        for part in parts:
            if part in self.absent:
                raise Refused(f"there is no row {part}: {self.absent[part]}")
            if part not in systems and all(row.name != part for row in self.rows):
                raise Refused(f"unknown part {part}; the systems are {', '.join(systems)}")
        return [row for row in self.rows if not parts or {row.system, row.name} & set(parts)]


def read_toml(path: Path) -> Table:
    try:
        return tomllib.loads(path.read_text())
    except (OSError, tomllib.TOMLDecodeError) as error:
        raise Refused(f"{path}: {error}") from error


def check_keys(table: Table, known: set[str], required: set[str], origin: str) -> None:
    if unknown := table.keys() - known:
        raise Refused(f"{origin}: unknown key {min(unknown)}")
    if missing := required - table.keys():
        raise Refused(f"{origin}: the key {min(missing)} is missing")


def helpers_in(directory: Path, replacements: Table, origin: str) -> dict[str, str]:
    files = (it for it in sorted(directory.iterdir()) if it.is_file() and it.suffix != ".toml")
    helpers = {file.name: file.read_text() for file in files}
    for name, (old, new) in replacements.items():
        if old not in helpers.get(name, ""):
            raise Refused(f"{origin}: {name} does not contain {old!r}")
        helpers[name] = helpers[name].replace(old, new)
    return helpers


def read_row(directory: Path, system: str, configuration: str, entry: Table) -> Row:
    origin, settings = f"{system}:{configuration}", entry[configuration]
    check_keys(settings, CONFIGURATION_KEYS, {"summary", "file"}, origin)
    path = (directory / settings["file"]).resolve()
    system_file = read_toml(path)
    # The files of other suites are tuned for those suites.
    if not path.is_relative_to(directory.resolve()):
        system_file = without_tuning(system_file)
    system_file = merged(system_file, settings.get("with", {}))
    refuse_tuning(system_file, origin)
    return Row(
        system=system,
        configuration=configuration,
        summary=settings["summary"],
        server=settings.get("server", entry["server"]),
        groups=tuple(entry.get("groups", [])),
        on=entry.get("on", "local"),
        alone=entry.get("alone", False),
        system_file=system_file,
        helpers=helpers_in(path.parent, settings.get("replace", {}), origin),
    )


def read_catalogue(path: Path = CATALOGUE) -> Catalogue:
    catalogue = Catalogue([], {})
    for system, entry in read_toml(path).items():
        check_keys(entry, SYSTEM_KEYS, {"server", *EXPECTED_EXIT_CODES}, system)
        if entry.get("on", "local") not in ENVIRONMENTS:
            raise Refused(f"{system}: `on` must be one of {', '.join(ENVIRONMENTS)}")
        for configuration in EXPECTED_EXIT_CODES:
            if "none" in entry[configuration]:
                catalogue.absent[f"{system}:{configuration}"] = entry[configuration]["none"]
            else:
                catalogue.rows.append(read_row(path.parent, system, configuration, entry))
    return catalogue
