"""One run of one row, as a user would make it."""

import json
import os
import shutil
import signal
import statistics
import subprocess
import threading
import time
import tomllib
from pathlib import Path

from . import user
from .catalogue import Row
from .containers import site_of
from .errors import Interrupted, NotRun
from .packages import Server
from .results import Outcome, describe_machine
from .system_file import Table, as_toml, merged, node_count
from .tools import output_of

Command = tuple[str, ...]
RUN: Command = ("run", "--deny-warnings", "--json")
HUNT: Command = ("hunt", "--time", "2m", "--json")

RUN_SECONDS_MAX = 600
# How long a run may take to heal and to remove its nodes after a signal.
GRACE_SECONDS = 60


def initial_test_table(program: Path, nodes: int, directory: Path) -> Table:
    file = directory / "init.toml"
    output_of(program, "init", "--nodes", str(nodes), "--output", file, shielded=True)
    if "test" not in (written := tomllib.loads(file.read_text())):
        raise NotRun("init wrote no [test] table")
    return dict(written["test"])


def write_project(row: Row, program: Path, directory: Path) -> Table:
    """Returns the [test] table of `init`."""
    shutil.rmtree(directory, ignore_errors=True)
    (directory / "bin").mkdir(parents=True)
    for name, text in row.helpers.items():
        (directory / name).write_text(text)
        (directory / name).chmod(0o755 if text.startswith("#!") else 0o644)
    test = initial_test_table(program, node_count(row.system_file), directory)
    (directory / "tribunal.toml").write_text(as_toml(merged({"test": test}, row.system_file)))
    return test


def end(process: subprocess.Popen[bytes]) -> None:
    process.send_signal(signal.SIGINT)
    try:
        process.wait(GRACE_SECONDS)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def supervise(process: subprocess.Popen[bytes], stop: threading.Event) -> float:
    """Waits for a run, ends it if necessary, and returns the mean load."""
    deadline, loads = time.monotonic() + RUN_SECONDS_MAX, [os.getloadavg()[0]]
    while process.poll() is None:
        if stop.wait(0.5):
            end(process)
            raise Interrupted
        if time.monotonic() > deadline:
            end(process)
        loads.append(os.getloadavg()[0])
    return statistics.mean(loads)


def reason_of_hunt(result: Table) -> str:
    titles = dict.fromkeys(it["title"] for it in result["findings"])
    return "; ".join(titles) or str(result.get("headline", ""))


def reason_for(exit_code: int, result: Table, errors: str) -> str:
    """Why the run ended as it did, from its JSON or else from its error message."""
    if "fault_points" in result:
        return reason_of_hunt(result)
    verdict = result.get("verdict")
    if verdict == "invalid":
        failed = (it["checker"] for it in result["judgements"] if it["verdict"] == "invalid")
        return f"invalid: {', '.join(dict.fromkeys(failed))}"
    if verdict == "unknown" and exit_code == 2:
        return f"unknown: {', '.join(result['reasons'])}"
    if verdict == "valid" and exit_code == 0:
        return "valid"
    if verdict == "valid" and exit_code == 2:
        codes = (it["code"] for it in result["codes"] if it["text"] in result["warnings"])
        return f"valid, with warnings: {', '.join(dict.fromkeys(codes))}"
    messages = [line for line in errors.splitlines() if line.startswith("tribunal: ")]
    return messages[-1].removeprefix("tribunal: ") if messages else "no verdict"


def read_result(path: Path) -> Table:
    try:
        return dict(json.loads(path.read_text()))
    except ValueError:
        return {}


def run(
    row: Row,
    server: Server,
    program: Path,
    command: Command,
    directory: Path,
    stop: threading.Event,
) -> Outcome:
    if stop.is_set():
        raise Interrupted
    test = write_project(row, program, directory)
    # The rest of the time would only minimize the finding.
    if command == HUNT and row.expected == 1:
        command = (*command, "--stop-on", "violation")
    output, log = directory / "result.json", directory / "tribunal.log"
    programs = [directory / "bin", *filter(None, [server.programs])]
    with site_of(row, directory) as site, output.open("w") as stdout, log.open("w") as stderr:
        launcher = user.launcher(directory, site.group)
        user.hand_over(directory)
        # The launcher's own failure would otherwise look like an exit code of Tribunal.
        output_of(*launcher, program, "--version", shielded=True)
        started = time.monotonic()
        process = subprocess.Popen(
            [*launcher, program, *command, *site.flags],
            cwd=directory,
            env=user.environment(directory, programs) | site.variables,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=stderr,
            start_new_session=True,
        )
        load = supervise(process, stop)
        seconds = round(time.monotonic() - started)
    result = read_result(output)
    reason = reason_for(process.returncode, result, log.read_text(errors="replace"))
    if seconds >= RUN_SECONDS_MAX:
        reason = f"stopped after {RUN_SECONDS_MAX} s; {reason}"
    return Outcome(
        fingerprint=row.fingerprint,
        exit_code=process.returncode,
        reason=reason.replace(f"{directory}/", ""),
        server=server.description,
        seed=result.get("seed"),
        test=", ".join(f"{key} = {json.dumps(value)}" for key, value in test.items()),
        seconds=seconds,
        load=round(load, 1),
        machine=describe_machine(),
    )
