"""Calls of the programs that prepare a row."""

import subprocess
import sys
from pathlib import Path

from .errors import NotRun


def output_of(*command: str | Path, stdin: bytes = b"", shielded: bool = False) -> str:
    """Ctrl-C does not reach a shielded command, so it never leaves its work half done."""
    name = Path(command[0]).name
    try:
        done = subprocess.run(
            command, input=stdin, capture_output=True, check=False, start_new_session=shielded
        )
    except OSError as error:
        raise NotRun(f"{name}: {error.strerror}") from error
    if done.returncode != 0:
        sys.stderr.write(done.stderr.decode(errors="replace"))
        raise NotRun(f"{name} exited with {done.returncode}")
    return done.stdout.decode(errors="replace").strip()
