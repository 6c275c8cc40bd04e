"""A pytest plugin that starts a Tribunal cluster for the tests that ask for one."""

import ctypes
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path
from typing import Any

import pytest

_CONTROL = "TRIBUNAL_CONTROL"
_MARKER = "tribunal_explore"
_PR_SET_PDEATHSIG = 1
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


class _Exploration(pytest.Item):
    """Takes the place of a test, which `tribunal exec --explore` runs in other processes."""

    needs_cluster = True

    def runtest(self) -> None:
        directory = _project_directory(self.config)
        test = "::".join([os.path.relpath(self.path, directory), *self.nodeid.split("::")[1:]])
        arguments = _arguments(self.config, "args") + _arguments(self.config, "explore_args")
        # A finding stores this command, so it must not depend on the machine.
        command = ["python3", "-m", "pytest", test]
        prctl = ctypes.CDLL(None).prctl
        with tempfile.TemporaryDirectory() as cache:
            result = subprocess.run(
                [_find_program(), "exec", "--explore", *arguments, "--", *command],
                cwd=directory,
                env=self._environment(cache),
                stdout=subprocess.PIPE,
                text=True,
                check=False,
                preexec_fn=lambda: prctl(_PR_SET_PDEATHSIG, signal.SIGTERM.value),
            )
        if not self.needs_cluster and "the command never contacted" in result.stdout:
            pytest.skip("it passes, but never contacts the cluster")
        if result.returncode != 0:
            pytest.fail(result.stdout or "the exploration could not start", pytrace=False)
        self.add_report_section("call", "Tribunal", result.stdout)
        for line in result.stdout.splitlines():
            if line.startswith("WARNING: "):
                self.warn(pytest.PytestWarning(line.removeprefix("WARNING: ")))

    def _environment(self, cache: str) -> dict[str, str]:
        # Failures under a fault are expected, and must not reach the cache of --last-failed.
        options = [os.environ.get("PYTEST_ADDOPTS", ""), shlex.quote(f"-ocache_dir={cache}")]
        options += ["-n0"] if self.config.pluginmanager.hasplugin("xdist") else []
        path = os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path()])
        return {**os.environ, "PATH": path, "PYTEST_ADDOPTS": " ".join(options)}

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, f"exploration of {self.name}"


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("tribunal")
    for name, about in [
        ("tribunal_args", "arguments of `tribunal up`, such as a system file or --on docker"),
        ("tribunal_explore_args", "further arguments of an exploration, such as --known DIR"),
    ]:
        parser.addini(name, about, type="args")
        group.addoption("--" + name.replace("_", "-"), default="", metavar="ARGS", help=about)
    group.addoption("--tribunal-explore", action="store_true", help="explore every selected test")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", f"{_MARKER}: fail each call that this test causes, in turn")
    for name in ("args", "explore_args"):
        _arguments(config, name)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if os.environ.get(_CONTROL):
        return
    for index, test in enumerate(items):
        is_marked = test.get_closest_marker(_MARKER) is not None
        if test.parent and (is_marked or config.getoption(_MARKER)):
            exploration = _Exploration.from_parent(test.parent, name=test.name)
            exploration.own_markers = test.own_markers
            has_fixture = "tribunal_cluster" in getattr(test, "fixturenames", [])
            exploration.needs_cluster = is_marked or has_fixture
            items[index] = exploration


def pytest_sessionfinish(session: pytest.Session) -> None:
    """If no test has reached the cluster, its addresses are wrong, and nothing was explored."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    outcomes = reporter.stats if reporter and not os.environ.get(_CONTROL) else {}
    if session.config.getoption(_MARKER) and "skipped" in outcomes and "passed" not in outcomes:
        session.exitstatus = session.exitstatus or pytest.ExitCode.NO_TESTS_COLLECTED


def _arguments(config: pytest.Config, name: str) -> list[str]:
    try:
        given = shlex.split(config.getoption(f"tribunal_{name}"))
    except ValueError as error:
        raise pytest.UsageError(f"--tribunal-{name.replace('_', '-')}: {error}") from None
    return [*config.getini(f"tribunal_{name}"), *given]


def _project_directory(config: pytest.Config) -> Path:
    here = config.invocation_params.dir
    return here if (here / "tribunal.toml").exists() else config.rootpath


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
    # The cluster ends when its input closes, which also happens if this process is killed.
    with (
        tempfile.TemporaryFile("w+") as errors,
        subprocess.Popen(
            [program, "up", "--json", *_arguments(config, "args")],
            cwd=_project_directory(config),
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
    request.node.stash[_CLUSTER] = tribunal_cluster
    tribunal_cluster._steps.clear()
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
