"""A row's system file, and the rule that it may state promises but not tune the test."""

import copy
import json
from collections.abc import Iterator
from typing import Any

from .errors import Refused

Table = dict[str, Any]

# The keys of [test] that say what the system promises.
PROMISES = ("workload", "claim")

# The same for [checks], in the field suite's own files and in its catalogue.
PROMISED_CHECKS = (("checks", "durability"), ("checks", "stops-on-skew"))


def tuning_keys(system: Table) -> Iterator[tuple[str, ...]]:
    """The paths of the keys that change rates, pauses, times, faults or checks."""
    yield from (("test", key) for key in system.get("test", {}) if key not in PROMISES)
    for table in ("checks", "faults"):
        yield from ((table, key) for key in system.get(table, {}))
    if "timeout" in system.get("client", {}):
        yield ("client", "timeout")
    for name, role in system.get("roles", {}).items():
        yield from (("roles", name, key) for key in ("faults", "supervised") if key in role)


def refuse_tuning(system: Table, origin: str) -> None:
    if keys := [".".join(path) for path in tuning_keys(system) if path not in PROMISED_CHECKS]:
        raise Refused(
            f"{origin} tunes the test with {', '.join(keys)}; "
            "it may state only what the system promises"
        )


def without_tuning(system: Table) -> Table:
    result = copy.deepcopy(system)
    for *tables, key in tuning_keys(system):
        table = result
        for name in tables:
            table = table[name]
        del table[key]
    return {name: table for name, table in result.items() if table}


def merged(base: Table, changes: Table) -> Table:
    result = dict(base)
    for key, value in changes.items():
        both_are_tables = isinstance(value, dict) and isinstance(base.get(key), dict)
        result[key] = merged(base[key], value) if both_are_tables else value
    return result


def node_count(system: Table) -> int:
    if "roles" in system:
        roles = system["roles"].values()
        return sum(role.get("count", 1) for role in roles if "with" not in role)
    if "services" in system["system"]:
        return len(system["system"]["services"])
    nodes = system["system"].get("nodes", 3)
    return int(nodes[0] if isinstance(nodes, list) else nodes)


def as_toml(document: Table) -> str:
    """The standard library can only read TOML."""

    def pairs(table: Table) -> list[str]:
        return [f"{inline(key)} = {inline(value)}" for key, value in table.items()]

    def inline(value: object) -> str:
        if isinstance(value, dict):
            return "{ " + ", ".join(pairs(value)) + " }"
        if isinstance(value, list):
            return "[" + ", ".join(map(inline, value)) + "]"
        return json.dumps(value, ensure_ascii=False)

    tables = {name: value for name, value in document.items() if isinstance(value, dict)}
    lines = pairs({key: value for key, value in document.items() if key not in tables})
    for name, table in tables.items():
        lines += ["", f"[{name}]", *pairs(table)]
    return "\n".join(lines).lstrip() + "\n"
