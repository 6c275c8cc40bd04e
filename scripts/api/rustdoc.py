"""Reads rustdoc's JSON: the public paths of a release, and its types as Rust source."""

import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

Json = dict[str, Any]
# The kind of an item and the path of its definition, which identify it across crates.
Identity = tuple[str, tuple[str, ...]]

FORMAT_VERSION = 61
CRATES = ("checkers", "reports", "targets", "nemesis", "workloads", "harness")

# rustdoc names a foreign item by its definition, which may be in a private module. The public path
# is `std::MODULE::Name` or `CRATE::Name`, unless the definition starts with one of these.
FOREIGN_MODULES = {
    "core::sync::atomic": "std::sync::atomic",
    "std::sync::mpsc": "std::sync::mpsc",
    "std::os::fd": "std::os::fd",
    "std::os::unix::net": "std::os::unix::net",
    "serde_core::de::DeserializeOwned": "serde::de",
    "serde_core": "serde",
    "clap_builder": "clap",
    "nix::errno": "nix::errno",
    "tokio::sync::mpsc": "tokio::sync::mpsc",
    "tokio::sync::oneshot": "tokio::sync::oneshot",
    "tokio::sync::watch": "tokio::sync::watch",
    "tokio::time": "tokio::time",
    "tokio_util::codec": "tokio_util::codec",
}


class Inexpressible(Exception):
    """A downstream crate cannot write this down."""


def kind_of(item: Json) -> tuple[str, Any]:
    """The variant of an item and its payload."""
    return variant(item["inner"])


def variant(value: Json | str) -> tuple[str, Any]:
    """The name and payload of a serialised Rust enum."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


@dataclass(frozen=True)
class Export:
    """One public path, and the item behind it unless that is foreign."""

    path: str
    crate: str
    item: Json | None


class Release:
    """The library crates of one commit."""

    def __init__(self, directory: Path) -> None:
        self.crates: dict[str, Json] = {}
        self.definitions: dict[Identity, tuple[str, Json]] = {}
        inner = [file.stem for name in CRATES for file in directory.glob(f"{name}_*.json")]
        for name in (*CRATES, *inner):
            crate = self.crates[name] = json.loads((directory / f"{name}.json").read_text())
            if crate["format_version"] != FORMAT_VERSION:
                raise SystemExit(f"expected rustdoc JSON {FORMAT_VERSION}, as of Rust 1.100")
            for key, summary in crate["paths"].items():
                if summary["crate_id"] == 0 and key in crate["index"]:
                    identity = (summary["kind"], tuple(summary["path"]))
                    self.definitions[identity] = (name, crate["index"][key])
        exports = (
            export
            for name in CRATES
            for export in self._walk(name, self.item(name, self.crates[name]["root"]), name)
        )
        self.exports = sorted(exports, key=lambda export: export.path)
        # The shortest path in the defining crate stands for an item.
        self.names: dict[tuple[str, int], str] = {}
        for export in sorted(
            self.exports,
            key=lambda e: (not e.path.startswith(e.crate.partition("_")[0]), e.path.count("::")),
        ):
            if export.item:
                self.names.setdefault((export.crate, export.item["id"]), export.path)

    def item(self, crate: str, key: int) -> Json:
        """An item of a crate's own index."""
        found: Json = self.crates[crate]["index"][str(key)]
        return found

    def resolve(self, crate: str, key: int | None) -> tuple[str, Json] | None:
        """The definition of an item, if one of the library crates has it."""
        local = self.crates[crate]["index"].get(str(key))
        if local and local["crate_id"] == 0:
            return crate, local
        summary = self.crates[crate]["paths"].get(str(key))
        return self.definitions.get((summary["kind"], tuple(summary["path"]))) if summary else None

    def _walk(self, crate: str, parent: Json, prefix: str) -> Iterator[Export]:
        kind, inner = kind_of(parent)
        for key in inner["variants" if kind == "enum" else "items"]:
            item = self.item(crate, key)
            kind, inner = kind_of(item)
            home, name = crate, item["name"]
            if kind == "use":
                target = self.resolve(crate, inner["id"])
                if inner["is_glob"]:
                    if not target:
                        raise SystemExit(f"{prefix}: cannot list {inner['source']}::*")
                    yield from self._walk(*target, prefix)
                    continue
                name = inner["name"]
                if not target:
                    yield Export(f"{prefix}::{name}", crate, None)
                    continue
                home, item = target
            elif kind == "impl" or (kind == "module" and inner["is_stripped"]):
                continue
            yield Export(f"{prefix}::{name}", home, item)
            if kind_of(item)[0] == "module":
                yield from self._walk(home, item, f"{prefix}::{name}")

    def path(self, crate: str, reference: Json) -> str:
        """The public path of an item that a signature mentions."""
        if target := self.resolve(crate, reference["id"]):
            if name := self.names.get((target[0], target[1]["id"])):
                return name
            raise Inexpressible(f"{reference['path']} has no public path")
        summary = self.crates[crate]["paths"].get(str(reference["id"]))
        if not summary or summary["path"][0] in self.crates:
            raise Inexpressible(f"{reference['path']} has no public path")
        parts: list[str] = summary["path"]
        for start, public in FOREIGN_MODULES.items():
            if f"{'::'.join(parts)}::".startswith(f"{start}::"):
                return f"{public}::{parts[-1]}"
        if parts[0] in ("core", "alloc", "std"):
            module, name = parts[1], parts[-1]
            return name if name in IN_SCOPE.get(module, []) else f"std::{module}::{name}"
        return f"{parts[0]}::{parts[-1]}"


# The prelude and the imports of `src/lib.rs`, which keep the generated lines short.
IN_SCOPE = {
    "boxed": ["Box"],
    "clone": ["Clone"],
    "cmp": ["Eq", "Ord", "PartialEq", "PartialOrd"],
    "convert": ["From"],
    "default": ["Default"],
    "fmt": ["Debug"],
    "hash": ["Hash"],
    "marker": ["Copy", "Send", "Sized", "Sync", "Unpin"],
    "option": ["Option"],
    "panic": ["RefUnwindSafe", "UnwindSafe"],
    "result": ["Result"],
    "string": ["String"],
    "vec": ["Vec"],
}


def angled(parts: list[str]) -> str:
    """`<A, B>`, or nothing."""
    return f"<{', '.join(parts)}>" if parts else ""


@dataclass
class Generics:
    """Generic parameters, with all their bounds in the where clause."""

    lifetimes: list[str] = field(default_factory=list)
    # The name and the declaration of each type or const parameter.
    others: dict[str, str] = field(default_factory=dict)
    predicates: list[str] = field(default_factory=list)

    def __add__(self, other: "Generics") -> "Generics":
        return Generics(
            self.lifetimes + other.lifetimes,
            self.others | other.others,
            self.predicates + other.predicates,
        )

    @property
    def declared(self) -> str:
        """As after `impl`."""
        return angled(self.lifetimes + list(self.others.values()))

    @property
    def applied(self) -> str:
        """As after the name of a type."""
        return angled(self.lifetimes + list(self.others))

    @property
    def where(self) -> str:
        """The where clause, with a leading space."""
        return f" where {', '.join(self.predicates)}" if self.predicates else ""


@dataclass(frozen=True)
class Printer:
    """Writes the types of one crate as a downstream crate has to."""

    release: Release
    crate: str
    # Replacements of `Self` and of `Self::Name`.
    replace: dict[str, str] = field(default_factory=dict)
    # The lifetime that elision stands for.
    elided: str | None = None

    def type(self, value: Json | str) -> str:
        """A type."""
        kind, inner = variant(value)
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic":
                return self.replace.get(inner, str(inner))
            case "primitive":
                return "!" if inner == "never" else str(inner)
            case "tuple":
                return f"({', '.join(map(self.type, inner))}{',' if len(inner) == 1 else ''})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                lifetime = self.lifetime(inner["lifetime"] or "'_")
                prefix = "&" if lifetime == "'_" else f"&{lifetime} "
                return f"{prefix}{'mut ' if inner['is_mutable'] else ''}{self.pointee(inner)}"
            case "raw_pointer":
                return f"*{'mut' if inner['is_mutable'] else 'const'} {self.pointee(inner)}"
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                traits = [self.binder(one) + self.path(one["trait"]) for one in inner["traits"]]
                traits += [self.lifetime(inner["lifetime"])] if inner["lifetime"] else []
                return f"dyn {' + '.join(traits)}"
            case "function_pointer":
                inputs = [input_type for _, input_type in inner["sig"]["inputs"]]
                return f"{self.binder(inner)}fn{self.call(inputs, inner['sig']['output'])}"
            case "qualified_path":
                return self.projection(inner)
        raise Inexpressible(f"a type of kind {kind}")

    def pointee(self, pointer: Json) -> str:
        """What follows `&`, where `+` needs parentheses."""
        text = self.type(pointer["type"])
        return f"({text})" if text.startswith(("dyn ", "impl ")) and " + " in text else text

    def projection(self, inner: Json) -> str:
        """An associated type."""
        name = inner["name"] + self.arguments(inner["args"])
        if inner["self_type"] == {"generic": "Self"} and f"Self::{name}" in self.replace:
            return self.replace[f"Self::{name}"]
        owner = self.type(inner["self_type"])
        if inner["trait"] and inner["trait"]["path"]:
            return f"<{owner} as {self.path(inner['trait'])}>::{name}"
        return f"{owner}::{name}"

    def lifetime(self, name: str) -> str:
        """A lifetime."""
        return self.elided if name == "'_" and self.elided else name

    def path(self, reference: Json) -> str:
        """A named type or trait with its arguments."""
        return self.release.path(self.crate, reference) + self.arguments(reference["args"])

    def call(self, inputs: list[Json], output: Json | None) -> str:
        """`(A, B) -> C`, which has its own elision."""
        inner = Printer(self.release, self.crate, self.replace)
        returned = f" -> {inner.type(output)}" if output else ""
        return f"({', '.join(map(inner.type, inputs))}){returned}"

    def arguments(self, arguments: Json | None) -> str:
        """Generic arguments."""
        if not arguments:
            return ""
        kind, inner = variant(arguments)
        if kind == "parenthesized":
            return self.call(inner["inputs"], inner["output"])
        parts = []
        for kind, value in map(variant, inner["args"]):
            if kind == "lifetime":
                parts.append(self.lifetime(value))
            else:
                parts.append(self.type(value) if kind == "type" else value["expr"])
        for constraint in inner["constraints"]:
            kind, value = variant(constraint["binding"])
            bound = f" = {self.type(value['type'])}" if kind == "equality" else None
            parts.append(constraint["name"] + (bound or f": {self.bounds(value)}"))
        return angled(parts)

    def binder(self, owner: Json) -> str:
        """`for<'a> `, or nothing."""
        names = [parameter["name"] for parameter in owner["generic_params"]]
        return f"for{angled(names)} " if names else ""

    def bounds(self, bounds: list[Json]) -> str:
        """`A + B + 'a`."""
        parts = []
        for kind, inner in map(variant, bounds):
            if kind == "trait_bound":
                maybe = "?" if inner["modifier"] == "maybe" else ""
                parts.append(self.binder(inner) + maybe + self.path(inner["trait"]))
            elif kind == "outlives":
                parts.append(self.lifetime(inner))
            else:
                parts.append(f"use<{', '.join(variant(one)[1] for one in inner)}>")
        return " + ".join(parts)

    def generics(self, generics: Json) -> Generics:
        """Generic parameters, without those that `impl Trait` arguments imply."""
        found = Generics()
        for parameter in generics["params"]:
            name, (kind, inner) = parameter["name"], variant(parameter["kind"])
            if kind == "lifetime":
                found.lifetimes.append(name)
                found.predicates += [f"{name}: {other}" for other in inner["outlives"]]
            elif kind == "const":
                found.others[name] = f"const {name}: {self.type(inner['type'])}"
            elif not inner["is_synthetic"]:
                found.others[name] = name
                if inner["bounds"]:
                    found.predicates.append(f"{name}: {self.bounds(inner['bounds'])}")
        for kind, inner in map(variant, generics["where_predicates"]):
            if kind == "bound_predicate":
                subject = self.binder(inner) + self.type(inner["type"])
                found.predicates.append(f"{subject}: {self.bounds(inner['bounds'])}")
            elif kind == "lifetime_predicate":
                found.predicates.append(f"{inner['lifetime']}: {' + '.join(inner['outlives'])}")
            else:
                raise Inexpressible(f"a predicate of kind {kind}")
        return found
