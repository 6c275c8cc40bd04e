"""What the GitHub action and the workflows have to know about the rest of the repository."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
CRATES = ("checkers", "harness", "nemesis", "reports", "targets", "workloads")


def included_files():
    """The files outside the crates that their sources compile in."""
    for source in (path for crate in CRATES for path in (ROOT / crate).rglob("*.rs")):
        name = str(source.relative_to(ROOT))
        if "/src/" in name and "tests" not in name:
            code = source.read_text().partition("#[cfg(test)]\nmod tests {")[0]
            for literal in re.findall(r'include_(?:str|bytes)!\(\s*"([^"]+)"', code):
                path = (source.parent / literal).resolve().relative_to(ROOT)
                if path.parts[0] not in CRATES:
                    yield path


class Action(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name)
        for name in (*CRATES, ".cargo", "scripts", "bin"):
            (self.root / name).mkdir()
        for name in ("Cargo.toml", "Cargo.lock", "scripts/github-action", "scripts/find-cargo.sh"):
            shutil.copy(ROOT / name, self.root / name)

    def step(self, name):
        output = self.root / "output"
        output.write_text("")
        environment = {
            "PATH": f"{self.root}/bin:{os.defpath}",
            "HOME": self.root,
            "RUNNER_TEMP": self.root,
            "GITHUB_OUTPUT": output,
            "GITHUB_PATH": os.devnull,
        }
        subprocess.run([self.root / "scripts/github-action", name], env=environment, check=True)
        return output.read_text()

    def test_the_cache_key_covers_every_file_that_is_compiled_in(self):
        copies = [self.root / path for path in set(included_files())]
        self.assertIn(self.root / "docs/design/systems.md", copies)
        for copy in copies:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.touch()
        for copy in copies:
            before = self.step("locate")
            copy.write_text("changed")
            self.assertNotEqual(self.step("locate"), before, copy)

    def test_an_old_rust_is_replaced_before_the_build(self):
        stubs = {
            "bin/rustc": 'echo "rustc ${RUSTUP_TOOLCHAIN:-1.63}.0"',
            "bin/rustup": 'echo "rustup $1 $2" >>"$GITHUB_OUTPUT"',
            "bin/cargo": 'echo "cargo $1" >>"$GITHUB_OUTPUT"',
            "scripts/install-packages": "",
        }
        for name, body in stubs.items():
            (self.root / name).write_text(f"#!/bin/sh\n{body}\n")
            (self.root / name).chmod(0o755)
        self.assertEqual(self.step("build"), "rustup toolchain install\ncargo install\n")


class Nightly(unittest.TestCase):
    def test_each_slow_check_has_a_job(self):
        script = (ROOT / "scripts/slow-checks").read_text()
        workflow = (ROOT / ".github/workflows/nightly.yml").read_text()
        parts = re.search(r"all_parts=\((.*?)\)", script, re.DOTALL)[1].split()
        jobs = re.search(r"part: \[(.*?)\]", workflow, re.DOTALL)[1].replace(",", " ").split()
        self.assertEqual(jobs, parts)
