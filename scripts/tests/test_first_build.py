"""scripts/run and scripts/test name what is missing before they compile. The tools are stubs."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parent.parent
NOBODY = 65534
COPIED = ("run", "test", "find-cargo.sh", "permissions.sh", "install-packages")
# No package manager is on this PATH, and TRIBUNAL_NO_INSTALL covers the system's directories.
REAL_TOOLS = "awk bash dirname id mktemp nproc realpath rm sed sort sync tee uname"
STUBS = {
    "cargo": 'case $1 in install | test) echo "$1" >>"$HOME/compiled"; exit 42 ;; esac',
    "rustc": "echo 'rustc 1.100.1 (20ddd0171 2026-11-25)'",
    "cc": "while read -r _; do :; done",
    "pkg-config": "echo -lssl",
    "python3": "exit 1",
    "openssl": "",
    "kill": "",
}


class FirstBuild(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.home = Path(directory.name).resolve()
        self.clone, self.bin = self.home / "clone", self.home / "bin"
        (self.clone / "scripts").mkdir(parents=True)
        self.bin.mkdir()
        for name in COPIED:
            shutil.copy(SCRIPTS / name, self.clone / "scripts")
        (self.clone / "Cargo.toml").write_text('rust-version = "1.100"\n')
        for name in REAL_TOOLS.split():
            (self.bin / name).symlink_to(shutil.which(name))
        for name, body in STUBS.items():
            self.stub(name, body)

    def stub(self, name, body):
        (self.bin / name).write_text(f"#!/bin/sh\n{body}\n")
        (self.bin / name).chmod(0o755)

    def read_only(self, path):
        (self.home / path).mkdir(parents=True, exist_ok=True)
        (self.home / path).chmod(0o555)
        return self.home / path

    def start(self, script, *arguments, **variables):
        """Returns the messages, and whether the script went on to compile."""
        user = {}
        # Root may write anywhere.
        if os.geteuid() == 0:
            user = {"user": NOBODY, "group": NOBODY, "extra_groups": []}
            for path in [self.home, *self.home.rglob("*")]:
                os.chown(path, NOBODY, NOBODY, follow_symlinks=False)
        environment = {"PATH": self.bin, "HOME": self.home, "TRIBUNAL_NO_INSTALL": "1"}
        result = subprocess.run(
            [self.clone / "scripts" / script, *arguments],
            cwd=self.home,
            env=environment | variables,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
            **user,
        )
        marker = self.home / "compiled"
        has_compiled = marker.exists()
        marker.unlink(missing_ok=True)
        self.assertTrue(has_compiled or result.returncode == 1, result)
        return result.stderr, has_compiled

    def assert_refused(self, message, scripts=("run", "test"), **variables):
        for script in scripts:
            with self.subTest(script):
                said, has_compiled = self.start(script, **variables)
                self.assertIn(message, said)
                self.assertFalse(has_compiled)

    def assert_compiles(self, script, *arguments, **variables):
        said, has_compiled = self.start(script, *arguments, **variables)
        self.assertTrue(has_compiled, said)

    def test_a_complete_machine_compiles(self):
        self.assert_compiles("run")
        self.assert_compiles("test")

    def test_the_default_test_is_simulated_only_if_the_machine_refuses_it(self):
        self.stub("cargo", "")
        program = self.home / ".cargo/bin/tribunal"
        program.parent.mkdir(parents=True)
        program.write_text(
            '#!/bin/sh\necho "tribunal $*" >&2; : >"$HOME/compiled"\n'
            'case $* in *sim) exit 0 ;; *) exit "$CODE" ;; esac\n'
        )
        program.chmod(0o755)
        simulated = "tribunal run raft --faults partition,clock --on sim"
        for code, is_simulated in [("0", False), ("1", False), ("3", True), ("10", True)]:
            self.assertEqual(simulated in self.start("run", CODE=code)[0], is_simulated, code)
        self.assertNotIn("sim", self.start("run", "run", "paxos", CODE="10")[0])

    def test_missing_rust(self):
        (self.bin / "rustc").unlink()
        self.assert_refused("rustc does not run; install Rust 1.100 or later")
        (self.bin / "cargo").unlink()
        self.assert_refused("cargo is missing")

    def test_old_rust(self):
        self.stub("rustc", "echo 'rustc 1.63.0'")
        self.assert_refused("Rust 1.100 or later is needed, but this is rustc 1.63.0")

    def test_missing_c_compiler(self):
        (self.bin / "cc").unlink()
        self.assert_refused("a C compiler and a static C library: gcc libc6-dev")

    def test_missing_package(self):
        self.stub("pkg-config", "exit 1")
        self.assert_refused("static OpenSSL libraries: libssl-dev")

    def test_a_read_only_clone_needs_another_target_directory(self):
        self.assert_refused(f"cannot write to {self.read_only('clone')}, which is needed for the b")
        self.assert_compiles("run", CARGO_TARGET_DIR=self.home / "elsewhere")
        self.assert_refused("the times of the tests", ["test"], CARGO_TARGET_DIR=self.home / "other")

    def test_only_the_directory_of_the_profile_matters(self):
        release = self.read_only("clone/target/release")
        self.assert_refused(f"cannot write to {release}", ["run"])
        self.assert_compiles("test")

    def test_a_file_in_place_of_the_target_directory(self):
        (self.clone / "target").touch()
        self.assert_refused("target is not a directory")

    def test_a_read_only_installation(self):
        self.assert_refused(f"cannot write to {self.read_only('.cargo/bin')}", ["run"])
        self.assert_compiles("run", CARGO_INSTALL_ROOT=self.home / "elsewhere")

    def test_a_read_only_store_stops_only_the_default_run(self):
        self.assert_refused(f"cannot write to {self.read_only('store')}", ["run"])
        self.assert_compiles("run", "--version")

    def test_an_unusable_temporary_directory_is_not_taken_for_a_missing_compiler(self):
        self.assert_refused("needed for temporary files", TMPDIR=self.read_only("tmp"))
        self.assert_refused("absent does not exist", TMPDIR=self.home / "absent")
