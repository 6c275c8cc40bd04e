"""A pytest plugin that starts a Tribunal cluster for the tests that ask for one."""

import fcntl
import json
import os
import shlex
import shutil
import subprocess
import sysconfig
import tempfile
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

_CONTROL = "TRIBUNAL_CONTROL"
_OUTCOME = pytest.StashKey[str]()
_CLUSTER = pytest.StashKey["Cluster"]()


class TribunalError(Exception):
    """A step is invalid or has not taken effect, or the cluster has failed."""


class Cluster:
    """A running cluster. Its addresses lead through the network that gets the faults."""

    def __init__(self, program: str, control: str, report: Path) -> None:
        self._program = program
        self._control = control
        self._steps: list[str] = []
        self.report = report
        self._nodes = self._request()["nodes"]

    def do(self, step: str) -> dict[str, Any]:
        """Takes a scenario step, and returns the nodes, the leader and the active faults."""
        __tracebackhide__ = True
        self._steps.append(step)
        return self._request("--", step)

    def address(self, name: str) -> str:
        """Returns HOST:PORT of a node, or of the first node of a role."""
        return f"{self.host(name)}:{self.port(name)}"

    def host(self, name: str) -> str:
        return str(self._node(name)["host"])

    def port(self, name: str) -> int:
        port = self._node(name)["port"]
        if port is None:
            raise TribunalError(f"{name} has no port: set `port` in its role")
        return int(port)

    def _node(self, name: str) -> dict[str, Any]:
        for node in self._nodes:
            if name in (node["name"], node["role"]):
                return dict(node)
        names = ", ".join(node["name"] for node in self._nodes)
        raise TribunalError(f"there is no node or role {name!r}; the nodes are {names}")

    def _request(self, *arguments: str) -> dict[str, Any]:
        __tracebackhide__ = True
        result = subprocess.run(
            [self._program, "do", "--json", *arguments],
            env={**os.environ, _CONTROL: self._control},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        if result.returncode != 0:
            raise TribunalError(result.stderr.strip())
        return dict(json.loads(result.stdout))

    @contextmanager
    def _exclusively(self) -> Iterator[None]:
        """Under `tribunal exec`, xdist workers share a cluster, and would heal it too early."""
        with open(Path(self._control).with_name("tests.lock"), "w", encoding="ascii") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self._steps.clear()
            yield


def pytest_addoption(parser: pytest.Parser) -> None:
    about = "arguments of `tribunal up`, such as a system file or --on docker"
    parser.addini("tribunal_args", about, type="args")
    parser.getgroup("tribunal").addoption("--tribunal-args", default="", metavar="ARGS", help=about)


def _find_program() -> str:
    """Prefers the binary of this plugin's wheel, even if its environment is not activated."""
    program = shutil.which("tribunal", path=sysconfig.get_path("scripts"))
    program = program or shutil.which("tribunal")
    if program is None:
        raise TribunalError("the program `tribunal` is not installed")
    return program


def _parse(output: str) -> dict[str, Any]:
    try:
        return dict(json.loads(output))
    except ValueError:
        return {}


def _describe_failures(run: dict[str, Any]) -> list[str]:
    """Returns a line for each check of a run that is not valid."""
    return [
        f"{check['verdict']}: {check.get('why') or check.get('evidence', {}).get('sentence', '')}"
        for check in run.get("judgements", [])
        if check["verdict"] != "valid"
    ]


@pytest.fixture(scope="session")
def tribunal_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """The cluster of this process, for fixtures that outlive a test."""
    __tracebackhide__ = True
    if control := os.environ.get(_CONTROL):
        directory = Path(control).parent
        yield Cluster(str(directory / "tribunal"), control, directory.with_name("report.html"))
        return
    config, program = request.config, _find_program()
    arguments = config.getini("tribunal_args") + shlex.split(config.getoption("tribunal_args"))
    here = config.invocation_params.dir
    # The cluster ends when its input closes, which also happens if this process is killed.
    with (
        tempfile.TemporaryFile("w+") as errors,
        subprocess.Popen(
            [program, "up", "--json", *arguments],
            cwd=here if (here / "tribunal.toml").exists() else config.rootpath,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=errors,
            text=True,
        ) as up,
    ):
        assert up.stdin is not None and up.stdout is not None
        line, report = up.stdout.readline(), None
        if "environment" in (announced := _parse(line)):
            line, report = "", Path(announced["report"])
            yield Cluster(program, announced["environment"][_CONTROL], report)
        up.stdin.close()
        failures = _describe_failures(_parse(line + up.stdout.read()))
        # A failed test fails the run too, and has been reported already.
        if up.wait() != 0 and not (report and request.session.testsfailed):
            errors.seek(0)
            lines = [*failures, errors.read().strip(), f"report: {report}" if report else ""]
            pytest.fail("\n".join(filter(None, lines)), pytrace=False)


@pytest.fixture
def tribunal(request: pytest.FixtureRequest, tribunal_cluster: Cluster) -> Iterator[Cluster]:
    """The cluster, which is healed after the test."""
    test = f"--test={request.node.nodeid}"
    with tribunal_cluster._exclusively():
        request.node.stash[_CLUSTER] = tribunal_cluster
        tribunal_cluster._request(test)
        yield tribunal_cluster
        outcome = request.node.stash.get(_OUTCOME, "skipped")
        tribunal_cluster._request("heal", test, f"--result={outcome}")


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    report = (yield).get_result()
    cluster = item.stash.get(_CLUSTER, None)
    if cluster is None:
        return
    if report.when == "call":
        item.stash[_OUTCOME] = report.outcome
    if report.failed:
        steps = "; ".join(cluster._steps) or "none"
        report.sections.append(("Tribunal", f"steps: {steps}\nreport: {cluster.report}"))
