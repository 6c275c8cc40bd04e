"""Breaks the API in a copy of the sources, and expects `scripts/check-api` to name each break."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from rustdoc import CRATES

ROOT = Path(__file__).resolve().parent.parent.parent
FIXTURE = r"-->\s+scripts/api/src/release_"


@dataclass(frozen=True)
class Break:
    """An edit after which `harness` still compiles, and the error that it has to cause."""

    name: str
    old: str
    new: str
    error: str


BREAKS = (
    Break(
        "a field is added to a released struct",
        "pub struct CheckArgs {",
        "pub struct CheckArgs {\n    #[arg(long)]\n    pub added: bool,",
        rf"pattern (does not mention field `added`|requires `\.\.`).*\s+{FIXTURE}",
    ),
    Break(
        "a variant is added to a released enum",
        "pub enum ScriptError {",
        'pub enum ScriptError {\n    #[error("added")]\n    Added,',
        rf"ScriptError::Added` not covered\s+{FIXTURE}",
    ),
    Break(
        "a released function is removed",
        "pub fn assert_valid(run: &str)",
        "fn removed(run: &str)",
        rf"cannot find function `assert_valid`.*\s+{FIXTURE}",
    ),
    Break(
        "a released signature changes",
        "pub fn assert_valid(run: &str)",
        "pub fn assert_valid(run: &'static str)",
        rf"borrowed data escapes.*\s+{FIXTURE}",
    ),
    Break(
        "a new struct cannot grow",
        "pub mod testing;",
        "pub mod testing;\n\npub struct Added {\n    pub field: u8,\n}\n",
        r"needs #\[non_exhaustive]: harness Added",
    ),
    Break(
        "a new enum cannot grow, and has the name of a released one",
        "pub mod testing;",
        "pub mod testing;\n\npub enum Failure {\n    One,\n}\n",
        r"needs #\[non_exhaustive]: harness Failure",
    ),
)


def copy_sources(copy: Path) -> None:
    """Copies the workspace with new timestamps, so that no result of an earlier copy is reused."""
    for name in (*CRATES, "scripts", "docs", "suites", "examples", "test-support", ".cargo"):
        shutil.copytree(ROOT / name, copy / name, copy_function=shutil.copy)
    shutil.copy(ROOT / "Cargo.lock", copy)
    # With another version, the copy shares compiled dependencies but overwrites none of our crates.
    manifest = (ROOT / "Cargo.toml").read_text()
    manifest = re.sub(r'(?m)^version = ".*"', 'version = "0.0.0-self-test"', manifest, count=1)
    (copy / "Cargo.toml").write_text(manifest)
    subprocess.run(["cargo", "update", "--quiet", "--workspace"], cwd=copy, check=True)


def check(copy: Path) -> subprocess.CompletedProcess[str]:
    """Runs the check of the copy."""
    target = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
    return subprocess.run(
        [copy / "scripts" / "check-api"],
        env=os.environ | {"CARGO_TARGET_DIR": str(target), "CARGO_TERM_COLOR": "never"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def check_broken(copy: Path, one: Break) -> subprocess.CompletedProcess[str]:
    """Runs the check with one edit, which is undone afterwards."""
    sources = (copy / "harness").glob("**/src/**/*.rs")
    files = [file for file in sources if one.old in file.read_text()]
    if len(files) != 1:
        raise SystemExit(f"{one.name}: expected `{one.old}` in one file, found {len(files)}")
    text = files[0].read_text()
    files[0].write_text(text.replace(one.old, one.new, 1))
    result = check(copy)
    files[0].write_text(text)
    return result


def report(name: str, passed: bool, output: str) -> bool:
    """Prints the result of one case."""
    print(f"{name} ... ok" if passed else f"{name} ... FAILED\n{output}", flush=True)
    return passed


def main() -> int:
    """Runs every case."""
    with tempfile.TemporaryDirectory() as directory:
        copy = Path(directory)
        copy_sources(copy)
        result = check(copy)
        passed = report("passes on unchanged sources", result.returncode == 0, result.stdout)
        for one in BREAKS:
            result = check_broken(copy, one)
            detected = result.returncode != 0 and bool(re.search(one.error, result.stdout))
            passed &= report(f"fails when {one.name}", detected, result.stdout)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
