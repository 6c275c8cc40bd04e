"""A pytest plugin that starts a Tribunal cluster for the tests that ask for one.

pytest loads it into every project of the environment, so until it is used, it relies on nothing
that an old version of pytest or Python lacks.
"""

from __future__ import annotations

import _thread
import array
import ast
import bisect
import contextlib
import functools
import gc
import inspect
import json
import linecache
import os
import shlex
import shutil
import signal
import subprocess
import sys
import sysconfig
import tempfile
import threading
import time
import traceback
import unittest
import zlib
from collections.abc import Callable, Generator, Iterable, Iterator
from pathlib import Path
from types import FrameType
from typing import Any

import pytest

_CONTROL = "TRIBUNAL_CONTROL"
_MARKER = "tribunal_explore"
_PR_SET_PDEATHSIG = 1
_INVARIANT = "tribunal_invariant"
_VERDICTS = "tribunal_verdicts"
_ERROR_CHARS_MAX = 2000
_FRAMES_MAX = 12
_STACK_LINES_MAX = 80
_EXCEPTIONS_MAX = 20
_LINES_MAX = 1000
_SOURCES_MAX = 100
_SITE_RUNS_MAX = 1_000_000
_RESUMABLE = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
_IMMUTABLE_TYPES = (type(None), bool, int, float, str, bytes)
_BRANCHES = (ast.If, ast.While, ast.For, ast.AsyncFor)
_JUMPS = (ast.Return, ast.Break, ast.Continue)
# The assertions of these modules depend only on their arguments.
_ASSERTING_MODULES = {"unittest.case", "_pytest.outcomes"}
_ASSERTIONS = (AssertionError, pytest.fail.Exception)


class TribunalError(Exception):
    """A step is invalid or has not taken effect, or the cluster has failed."""


class _PastLastLine(Exception):
    """Ends a run that only counts the effects of the first part of a test."""


class Cluster:
    """A running cluster. Its addresses lead through the network that gets the faults."""

    def __init__(self, program: str, control: str, report: Path) -> None:
        self._program = program
        self._control = control
        self._steps: list[str] = []
        self._outcome = "skipped"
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
        import ctypes  # Some builds of Python lack it.

        directory = _project_directory(self.config)
        test = "::".join([os.path.relpath(self.path, directory), *self.nodeid.split("::")[1:]])
        arguments = _arguments(self.config, "args") + _arguments(self.config, "explore_args")
        # A finding stores this command, so it must not depend on the machine.
        command = ["python3", "-m", "pytest", test]
        # The explored processes need this plugin too, and do not inherit the command line.
        name = self.config.pluginmanager.get_name(sys.modules[__name__])
        command += ["-p", name] if name and name in self.config.getoption("plugins") else []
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
        warnings = _statements(result.stdout, "WARNING: ")
        why_skipped = None
        if not self.needs_cluster and "the command never contacted" in result.stdout:
            why_skipped = "it passes, but never contacts the cluster"
        elif result.returncode == 2 and "any fault, the command skipped its test" in result.stdout:
            why_skipped = "it is skipped, or expected to fail"
        elif result.returncode != 0:
            if result.returncode == 1:
                _failures(self.config).append(f"the exploration of {self.nodeid} has a finding")
            pytest.fail(result.stdout or "the exploration could not start", pytrace=False)
        self.add_report_section("call", "Tribunal", result.stdout)
        for warning in warnings:
            self.warn(pytest.PytestWarning(warning))
        if why_skipped:
            pytest.skip("; ".join([why_skipped, *warnings]))

    def _environment(self, cache: str) -> dict[str, str]:
        # Failures under a fault are expected, and must not reach the cache of --last-failed.
        options = [os.environ.get("PYTEST_ADDOPTS", ""), shlex.quote(f"-ocache_dir={cache}")]
        options += ["-n0"] if self.config.pluginmanager.hasplugin("xdist") else []
        path = os.pathsep.join([os.path.dirname(sys.executable), *os.get_exec_path()])
        return {**os.environ, "PATH": path, "PYTEST_ADDOPTS": " ".join(options)}

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, f"exploration of {self.name}"


def _statements(output: str, label: str) -> list[str]:
    return [line[len(label) :] for line in output.splitlines() if line.startswith(label)]


def _describe_error(error: BaseException) -> str:
    try:
        text = f"{type(error).__name__}: {error}"
    except Exception:  # noqa: BLE001
        text = type(error).__name__
    return text[:_ERROR_CHARS_MAX].encode(errors="replace").decode()


def _describe_stacks(test_thread: int, test_path: str) -> list[str]:
    """Returns where each thread and each asyncio task is, without the values of any variable."""
    stacks: list[tuple[str, list[FrameType]]] = []
    for thread, innermost in sys._current_frames().items():
        frames = [frame for frame, _ in traceback.walk_stack(innermost)][::-1]
        if thread == test_thread:
            stacks.insert(0, ("the thread of the test", frames))
        elif thread != _thread.get_ident():
            stacks.append(("another thread", frames))
    # The thread of an asynchronous test only shows its event loop.
    task_type = getattr(sys.modules.get("asyncio"), "Task", ())
    for task in gc.get_objects():
        if issubclass(type(task), task_type) and not task.done():
            frames, awaited = [], task.get_coro()
            while getattr(awaited, "cr_frame", None):
                frames.append(awaited.cr_frame)
                awaited = awaited.cr_await
            stacks.append(("an asyncio task", frames))
    stacks.sort(key=lambda stack: all(it.f_code.co_filename != test_path for it in stack[1]))
    lines = []
    for title, frames in stacks:
        lines.append(f"{title}:")
        for frame in frames[-_FRAMES_MAX:]:
            if frame.f_globals.get("__name__", "").split(".")[0] not in ("_pytest", "pluggy"):
                code = frame.f_code
                lines.append(f"  {code.co_name} ({code.co_filename[-120:]}:{frame.f_lineno})")
    return [it.encode(errors="replace").decode() for it in lines[:_STACK_LINES_MAX]]


def _is_result_of_task(error: BaseException) -> bool:
    """A connection may raise a stored error too, but only for a further call."""
    task_type = getattr(sys.modules.get("asyncio"), "Task", ())
    tasks = (it for it in gc.get_objects() if issubclass(type(it), task_type))
    return any(getattr(it, "_exception", None) is error for it in tasks)


def _related_exceptions(error: BaseException) -> list[BaseException]:
    """Returns an exception, its contexts, and the members of groups, such as a TaskGroup's."""
    found = [error]
    for known in found:  # The list grows.
        # The `__getattr__` of an exception may raise any error.
        members = getattr(known, "exceptions", ()) if hasattr(type(known), "exceptions") else ()
        for other in (known.__context__, *(members if isinstance(members, tuple) else ())):
            is_new = isinstance(other, BaseException) and all(it is not other for it in found)
            if other is not None and is_new and len(found) < _EXCEPTIONS_MAX:
                found.append(other)
    return found


def _variables(nodes: Iterable[ast.AST]) -> set[str]:
    parts = [part for node in nodes for part in ast.walk(node)]
    names = {it.id for it in parts if isinstance(it, ast.Name) and it.id != "self"}
    return names | {f".{it.attr}" for it in parts if isinstance(it, ast.Attribute)}


def _own_parts(statement: ast.AST) -> tuple[list[ast.expr], list[ast.expr]]:
    """Returns what a statement assigns and what it evaluates, without the statements inside it."""
    items = getattr(statement, "items", [])
    targets = [*getattr(statement, "targets", []), getattr(statement, "target", None)]
    targets += [it.optional_vars for it in items]
    parts = [*ast.iter_child_nodes(statement), *(it.context_expr for it in items)]
    values = [it for it in parts if isinstance(it, ast.expr) and it not in targets]
    return [it for it in targets if it is not None], values


def _lines_of(statement: ast.stmt) -> range:
    """Returns the lines of a statement, without those of the statements inside it."""
    ends = [it.end_lineno or 0 for it in _own_parts(statement)[1]]
    return range(statement.lineno, max([statement.lineno, *ends]) + 1)


def _contains(block: ast.stmt, statement: ast.stmt) -> bool:
    return block.lineno <= statement.lineno <= (block.end_lineno or 0)


def _read_variables(statement: ast.stmt) -> set[str]:
    # The message of an assertion does not decide whether it fails.
    is_assertion = isinstance(statement, ast.Assert)
    return _variables(_own_parts(statement)[1][: 1 if is_assertion else None])


def _overwrites(statement: ast.stmt, name: str) -> bool:
    targets = statement.targets if isinstance(statement, ast.Assign) else []
    return any(isinstance(it, ast.Name) and it.id == name for it in targets)


def _holds_future(value: Any) -> bool:
    modules = map(sys.modules.get, ("asyncio", "concurrent.futures"))
    future_types = tuple(getattr(it, "Future", ()) for it in modules)
    first = next(iter(value), None) if type(value) in (list, tuple, dict, set) else value
    return issubclass(type(first), future_types)


def _value_of(expression: ast.expr, frame: FrameType) -> object:
    """Looks up a variable or its attribute, without running any code of the test."""
    if isinstance(expression, ast.Attribute):
        return inspect.getattr_static(_value_of(expression.value, frame), expression.attr, None)
    return frame.f_locals.get(getattr(expression, "id", ""))


def _named_results(node: ast.AST) -> set[str]:
    """Returns the targets of `:=`. Those in arguments are inputs of a call, and not its result."""
    if isinstance(node, ast.Call):
        return _named_results(node.func)
    names = _variables([node.target]) if isinstance(node, ast.NamedExpr) else set()
    return names.union(*map(_named_results, ast.iter_child_nodes(node)))


def _changed_variables(statement: ast.stmt, frame: FrameType) -> set[str]:
    """Returns what a statement assigns, the collection that it fills, and the futures it awaits."""
    targets, values = _own_parts(statement)
    changed = _variables(targets).union(*map(_named_results, values))
    # A future that is merely pending during the fault may be a check of the test's own.
    changed |= {it for it in _variables(values) if _holds_future(frame.f_locals.get(it))}
    if isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Call):
        receiver = getattr(statement.value.func, "value", None)
        if receiver and type(_value_of(receiver, frame)) in (list, dict, set):
            changed |= _variables([receiver])
    return changed


def _names_in(expressions: list[ast.expr], context: type[ast.expr_context]) -> set[str]:
    parts = (part for it in expressions for part in ast.walk(it))
    return {it.id for it in parts if isinstance(it, ast.Name) and isinstance(it.ctx, context)}


def _can_steer(block: ast.stmt, failed: list[ast.stmt]) -> bool:
    """Whether it may matter to a failed statement which parts of a block have run."""
    return any(
        part in failed or isinstance(part, _JUMPS) or isinstance(getattr(part, "ctx", 0), ast.Store)
        for part in ast.walk(block)
    )


def _deciding_expressions(statement: ast.stmt, is_assertion_call: bool) -> list[ast.expr]:
    """Leaves out what is raised, a message, and the function of a call such as `assertEqual`."""
    values = _own_parts(statement)[1]
    if is_assertion_call and isinstance(statement, ast.Expr) and isinstance(values[0], ast.Call):
        return [*values[0].args, *(it.value for it in values[0].keywords)]
    if isinstance(statement, ast.Assert):
        return [statement.test]
    return [] if isinstance(statement, ast.Raise) else values


def _immutable_locals(frame: FrameType) -> set[str]:
    """Returns the variables that only an assignment in this frame can change."""
    private = set(frame.f_code.co_varnames) - set(frame.f_code.co_cellvars)
    variables = frame.f_locals.items()
    return private & {name for name, value in variables if type(value) in _IMMUTABLE_TYPES}


@functools.lru_cache(maxsize=8)
def _parse_statements(path: str) -> list[ast.stmt]:
    tree = ast.parse("".join(linecache.getlines(path)))
    return [it for it in ast.walk(tree) if isinstance(it, ast.stmt)]


class _Statements:
    """The statements that have run in one frame, to find those on which a failure depends."""

    def __init__(self, frame: FrameType, spans_of: Callable[[int], list[tuple[int, int]]]) -> None:
        # If the project has been moved, cached code may still have its old path.
        path = frame.f_globals.get("__file__") or frame.f_code.co_filename
        spans = {
            statement: sorted(span for it in _lines_of(statement) for span in spans_of(it))
            for statement in _parse_statements(path)
        }
        self.spans = {statement: runs for statement, runs in spans.items() if runs}
        self._changed = {it: _changed_variables(it, frame) for it in self.spans}
        self._immutable = _immutable_locals(frame)

    def at_line(self, line: int) -> list[ast.stmt]:
        return [it for it in self.spans if line in _lines_of(it)]

    def sources(self, failed: list[ast.stmt], captured: Iterable[str]) -> list[ast.stmt]:
        """Returns the other statements that decide these, which also read captured variables."""
        found = list(failed)
        for statement in found:  # The list grows until it has the sources of all sources.
            names = _read_variables(statement).union(captured if statement in failed else ())
            writers = [it for name in names for it in self._writers(name, statement)]
            for source in writers + self._conditions(statement):
                found += [] if source in found else [source]
        return found[len(failed) :]

    def last_input_ns(
        self, failed: list[ast.stmt], is_assertion_call: bool, caught: list[tuple[int, int]]
    ) -> int:
        """Returns when these statements, or a branch that may have led to them, last got input.

        An exception is a branch too: `caught` has the time and the line of each earlier one.
        """
        blocks = [it for it in self.spans if hasattr(it, "body") or hasattr(it, "cases")]
        blocks = [it for it in blocks if it not in failed and _can_steer(it, failed)]
        branches = [it for it in blocks if isinstance(it, _BRANCHES) or hasattr(it, "cases")]
        inputs, variables = [], set()
        for statement in failed + branches:
            names = _names_in(_deciding_expressions(statement, is_assertion_call), ast.Load)
            if names <= self._immutable:
                variables |= names
            else:
                inputs.append(statement)
        for statement in self.spans:
            targets, values = _own_parts(statement)
            inputs += [statement] if variables & _names_in(targets + values, ast.Store) else []
        times_ns = [ended for it in inputs for _, ended in self.spans[it]]
        lines = {line for it in blocks for line in range(it.lineno, (it.end_lineno or 0) + 1)}
        return max([0, *times_ns, *(raised for raised, line in caught if line in lines)])

    def _writers(self, name: str, reader: ast.stmt) -> list[ast.stmt]:
        """Returns the statements whose change of a variable the reader may have seen."""
        first_read, last_read = self.spans[reader][0], self.spans[reader][-1]
        writers = [it for it, names in self._changed.items() if name in names]
        overwrites = [self.spans[it][0] for it in writers if _overwrites(it, name)]
        since = max((it for it in overwrites if it < first_read), default=(0, 0))
        current = (it for it in writers if since <= self.spans[it][-1])
        return [it for it in current if self.spans[it][0] <= last_read]

    def _conditions(self, statement: ast.stmt) -> list[ast.stmt]:
        """Returns the statements that have decided that this one runs."""
        if isinstance(statement, ast.Assert) and not isinstance(statement.test, ast.Constant):
            return []  # It fails because of its own condition.
        conditions: list[ast.stmt] = []
        for block in self.spans:
            if isinstance(block, (ast.If, ast.While)) and _contains(block, statement):
                conditions.append(block)
            elif any(_contains(it, statement) for it in getattr(block, "handlers", ())):
                for tried in getattr(block, "body", ()):
                    conditions += [it for it in self.spans if _contains(tried, it)]
        return conditions


class _LineTimes:
    """When a line of one frame has run. It may run several times, as in a loop."""

    def __init__(self) -> None:
        self.began_ns = 0
        self.raised_ns: int | None = None
        # One for each run: the line of a `with` or a loop does not run during its block.
        self.spans_ns: list[tuple[int, int]] = []

    def begin(self, now_ns: int) -> None:
        self.began_ns = now_ns
        if len(self.spans_ns) < _LINES_MAX:
            self.spans_ns.append((now_ns, now_ns))
        self.run_until(sys.maxsize)

    def run_until(self, ended_ns: int) -> None:
        self.spans_ns[-1] = (self.spans_ns[-1][0], ended_ns)


def _line_key(frame: FrameType, line: int) -> tuple[int, str, int]:
    return id(frame), frame.f_code.co_filename, line


def _join_spans(spans: list[tuple[int, int]]) -> list[tuple[int, int]]:
    """Bounds their number. The shortest gaps are closed, since a call hardly fits into them."""
    if len(spans) <= _SOURCES_MAX:
        return spans
    starts, ends = (sorted(it) for it in zip(*spans))
    by_gap = sorted(range(1, len(spans)), key=lambda it: ends[it - 1] - starts[it])
    cuts = [0, *sorted(by_gap[: _SOURCES_MAX - 1]), len(spans)]
    return [(starts[cuts[it]], ends[cuts[it + 1] - 1]) for it in range(len(cuts) - 1)]


@functools.lru_cache(maxsize=4096)
def _site_id(path: str, line: int, function: str) -> int:
    """Is the same in every process, also if the project has been moved."""
    return zlib.crc32(f"{path.rpartition('/')[2]}:{line}:{function}".encode(errors="replace"))


class _CallSites:
    """When the test's code has called which function, which shows where it sends its requests.

    A site is a line with the name of a function. It lasts until the next site of its frame, so it
    includes a following `await`, and calls of C functions, which cannot be traced.
    """

    def __init__(self, now_ns: Callable[[], int], calling_sites: Iterable[int] = ()) -> None:
        self._now_ns = now_ns
        self._calling_sites = frozenset(calling_sites)
        # When the test has entered one of those sites, which send requests in the baselines.
        self.attempts_ns: list[int] = []
        # By the id of a frame: its current site, and when that began.
        self._current: dict[int, tuple[int, int]] = {}
        # Three numbers for each run of a site: its id, its start and its end.
        self._runs = array.array("q")
        self._last_submission = 0

    def enter(self, frame: FrameType, function: str) -> int:
        self.extend(frame)
        site, now = _site_id(frame.f_code.co_filename, frame.f_lineno, function), self._now_ns()
        self._current[id(frame)] = (site, now)
        if site in self._calling_sites:
            self.attempts_ns.append(now)
        return site

    def enter_executor(self, frame: FrameType, function: str) -> None:
        """Another thread may send its request before the test waits, so a wait is no new call."""
        if function in ("submit", "map"):
            self._last_submission = self.enter(frame, function)
        else:
            self.extend(frame)
            self._current[id(frame)] = (self._last_submission, self._now_ns())

    def extend(self, frame: FrameType) -> None:
        """Notes that the current site of a frame has lasted until now."""
        if id(frame) in self._current and len(self._runs) < 3 * _SITE_RUNS_MAX:
            self._runs.fromlist([*self._current[id(frame)], self._now_ns()])

    def forget(self, frame: FrameType) -> None:
        self._current.pop(id(frame), None)

    def running_at(self, sorted_times_ns: list[int]) -> list[int]:
        """Returns the sites that were running at any of these times."""
        numbers, found = iter(self._runs[:]), set()
        for site, began, ended in zip(numbers, numbers, numbers):
            if bisect.bisect_left(sorted_times_ns, began) < bisect.bisect(sorted_times_ns, ended):
                found.add(site)
        return sorted(found)


class _ExploredTest:
    """Announces the body of the one test of this process, and repeats it when it is told to."""

    def __init__(self, control: str) -> None:
        # The test may patch all of these.
        self._now_ns = functools.partial(time.clock_gettime_ns, time.CLOCK_MONOTONIC)
        self._start = functools.partial(subprocess.Popen, env=dict(os.environ))
        self._program = str(Path(control).with_name("tribunal"))
        self._invariant: Callable[[], object] | None = None
        self._order: str | None = None
        self._path = ""
        self._abort_line: int | None = None
        self._lines_reached_ns: dict[int, int] = {}
        # For the frames of the test's code, in any thread, by `_line_key`.
        self._line_times: dict[tuple[int, str, int], _LineTimes] = {}
        self._current_lines: dict[int, _LineTimes] = {}
        # By the id of a frame: when it was called, and the id of its caller's frame.
        self._calls: dict[int, tuple[int, int]] = {}
        # By the ids of an exception and of its first frame: when the latest statement began before
        # it was raised, and in which thread it was raised.
        self._origins: dict[tuple[int, int], tuple[int, int]] = {}
        # By the id of a frame of the test's code: the time and the line of each of its exceptions.
        self._errors: dict[int, list[tuple[int, int]]] = {}
        self._sites = _CallSites(self._now_ns)
        self._statement_began_ns = 0
        self._code: object = None
        self._last_line: int | None = None
        self._earlier_tracer: Any = None
        self._earlier_thread_tracer: Any = None
        self._body_lock: Any = None
        self._failed_subtest: dict[str, object] | None = None
        self._is_running = self._has_body_passed = self._has_failed_teardown = False

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: Any) -> bool:
        from _pytest.runner import runtestprotocol

        while True:
            self._order = None
            # With the module as the next item, the fixtures of the module and the session stay.
            runtestprotocol(item, nextitem=item.getparent(pytest.Module))
            if self._order != "repeat":
                try:
                    item.session._setupstate.teardown_exact(None)
                except (Exception, pytest.fail.Exception):  # noqa: BLE001
                    traceback.print_exc()  # A fixture's connection may be broken.
                    self._has_failed_teardown = True
            if self._order in (None, "continue"):
                return True
            gc.collect()  # Captured log records refer to exceptions until the teardown ends.

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_teardown(self, item: Any) -> Iterator[None]:
        from _pytest.runner import call_and_report

        self._forget_failure()
        while self._order == "repeat-body":
            self._order = None
            call_and_report(item, "call", log=False)
            self._forget_failure()
        yield

    def _forget_failure(self) -> None:
        """pytest keeps a failure for debuggers, and its frames can keep connections open."""
        if hasattr(sys, "last_value"):
            for name in ("last_type", "last_value", "last_traceback", "last_exc"):
                vars(sys).pop(name, None)
            gc.collect()

    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_runtest_call(self, item: Any) -> Iterator[None]:
        self._invariant = item.funcargs.get(_INVARIANT)
        self._path = str(item.reportinfo()[0])
        self._code = getattr(inspect.unwrap(item.function), "__code__", None)
        # unittest's setUp and tearDown are part of this phase.
        if item.cls is not None and issubclass(item.cls, unittest.TestCase):
            # pytest calls the first, and pytest-django the second.
            attributes = vars(item._testcase)
            item.obj = attributes[item.name] = self._announcing(item.obj)
        else:
            attributes = {}
            self._begin()
        self._is_running, self._failed_subtest = True, None
        yield
        self._is_running = False
        attributes.pop(item.name, None)

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self, call: Any) -> Generator[None, Any, None]:
        report = (yield).get_result()
        is_end = report.when == "call" or (report.when == "setup" and report.failed)
        if self._is_running:  # It is the report of a subtest.
            if report.failed and self._failed_subtest is None:
                failure = self._describe_failure(call.excinfo and call.excinfo.value)
                self._failed_subtest = {"is_assertion": True, **failure, "last_line": None}
        elif is_end and self._order is None:
            self._end(report.passed, call.excinfo and call.excinfo.value)
        elif report.when == "teardown" or self._has_body_passed:
            self._has_failed_teardown |= not report.passed

    def _announcing(self, method: Any) -> Callable[[], object]:
        def run() -> None:
            while True:
                with self._body():
                    method()
                if self._order != "repeat-body":
                    return

        async def run_async() -> None:
            while True:
                with self._body():
                    await method()
                if self._order != "repeat-body":
                    return

        return functools.wraps(method)(run_async if inspect.iscoroutinefunction(method) else run)

    @contextlib.contextmanager
    def _body(self) -> Iterator[None]:
        self._begin()
        self._has_body_passed, self._failed_subtest = False, None
        try:
            yield
        except BaseException as error:
            self._end(False, error)
            if self._order != "repeat-body":
                raise
        else:
            self._has_body_passed = True
            self._end(True, None)

    def _begin(self) -> None:
        if self._line_times:
            gc.collect()  # The frames of an earlier failure may still hold connections.
        order = self._send(
            "begins",
            can_repeat=True,
            can_trace=True,
            has_invariant=self._invariant is not None,
            follows_failed_teardown=self._has_failed_teardown,
        )
        self._body_lock = _thread.allocate_lock()
        self._body_lock.acquire()
        self._last_line, self._sites = None, _CallSites(self._now_ns)
        if isinstance(order, dict):
            self._last_line = order["watch"]["last_line"]
            self._sites = _CallSites(self._now_ns, order["watch"]["calling_sites"])
            # Unlike a thread of `threading`, a test that looks for leaked threads does not see it.
            arguments = (self._body_lock, order["watch"]["milliseconds"] / 1000, _thread.get_ident())
            _thread.start_new_thread(self._watch, arguments)
        self._lines_reached_ns, self._line_times, self._current_lines = {}, {}, {}
        self._calls, self._origins, self._errors = {}, {}, {}
        self._earlier_tracer = sys.gettrace()
        self._earlier_thread_tracer = getattr(threading, "_trace_hook", None)
        threading.settrace(self._trace)
        sys.settrace(self._trace)

    def _watch(self, body_lock: Any, seconds: float, test_thread: int) -> None:
        if not body_lock.acquire(timeout=min(seconds, _thread.TIMEOUT_MAX)):
            command = self._command("hangs", {"stack": _describe_stacks(test_thread, self._path)})
            self._start(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).wait()

    def _is_test_code(self, frame: FrameType) -> bool:
        """Other modules may be the application. This plugin may be installed as a conftest.py."""
        path = frame.f_code.co_filename
        is_conftest = path.endswith("/conftest.py") and frame.f_globals is not globals()
        return is_conftest or path == self._path

    def _trace_origins(self, frame: FrameType, event: str, argument: Any) -> Any:
        """Notes when each exception arises, since a future may hand it to the test much later."""
        if event == "call":
            frame.f_trace_lines = False
        elif event == "exception" and argument[2] is not None and argument[2].tb_next is None:
            origin = (self._statement_began_ns, _thread.get_ident())
            self._origins[id(argument[1]), id(frame)] = origin
        return self._trace_origins

    def _trace(self, frame: FrameType, event: str, argument: Any) -> Any:
        """Notes when each statement begins and raises, which shows whether it got past a fault."""
        self._trace_sites(frame, event)
        if not self._is_test_code(frame):
            return self._trace_origins(frame, event, argument)
        if event == "exception":
            # A generator of a fixture resumes in a line that began before the body.
            times = self._line_times.setdefault(_line_key(frame, frame.f_lineno), _LineTimes())
            times.raised_ns = self._now_ns()
            if argument[0] is not StopIteration:  # It ends each `await`.
                self._errors.setdefault(id(frame), []).append((times.raised_ns, frame.f_lineno))
            self._trace_origins(frame, event, argument)
        elif event == "call" and frame.f_trace is None:
            # Unlike a coroutine that resumes, a new frame only shares the id of an earlier one.
            self._current_lines.pop(id(frame), None)
            self._calls[id(frame)] = (self._now_ns(), id(frame.f_back))
        elif event == "return" and id(frame) in self._current_lines:
            self._current_lines[id(frame)].run_until(self._now_ns())
        elif event == "line":
            self._begin_line(frame)
            if frame.f_code is self._code:
                # A failure at the line of a fault shows what the test itself then leaves behind.
                if frame.f_lineno == self._abort_line:
                    raise TribunalError("this run of the test is aborted on purpose")
                if self._last_line is not None and frame.f_lineno > self._last_line:
                    raise _PastLastLine
                self._lines_reached_ns.setdefault(frame.f_lineno, self._now_ns())
        return self._trace

    def _trace_sites(self, frame: FrameType, event: str) -> None:
        caller, name = frame.f_back, frame.f_code.co_name
        if event == "line":
            self._sites.enter(frame, "")
        elif event == "return":
            self._sites.extend(frame)
            if caller and self._is_test_code(caller) and not frame.f_code.co_flags & _RESUMABLE:
                self._sites.enter(caller, f"after {name}")
        elif event == "call" and frame.f_trace is None:
            self._sites.forget(frame)
            if caller is None or not self._is_test_code(caller):
                return
            if self._is_test_code(frame):  # A helper has sites of its own.
                self._sites.extend(caller)
                self._sites.forget(caller)
            elif frame.f_globals.get("__package__") == "concurrent.futures":
                self._sites.enter_executor(caller, name)
            else:
                self._sites.enter(caller, name)

    def _begin_line(self, frame: FrameType) -> None:
        now = self._statement_began_ns = self._now_ns()
        if id(frame) in self._current_lines:
            self._current_lines[id(frame)].run_until(now)
        times = self._line_times.setdefault(_line_key(frame, frame.f_lineno), _LineTimes())
        self._current_lines[id(frame)] = times
        times.begin(now)

    def _statements_of(self, frame: FrameType) -> _Statements | None:
        if "end_lineno" not in ast.stmt._attributes:  # Python 3.7 lacks it.
            return None
        try:
            return _Statements(frame, functools.partial(self._spans_of, frame))
        except (SyntaxError, ValueError, RecursionError):
            return None

    def _decision_time(self, frame: FrameType, line: int, is_assertion_call: bool) -> int:
        """Returns the time after which no call could have prevented a failure at this line."""
        statements = self._statements_of(frame)
        failed = statements.at_line(line) if statements else []
        if statements is None or not failed:
            return sys.maxsize
        called_ns, _ = self._calls.get(id(frame), (0, 0))
        began_ns = self._line_times[_line_key(frame, line)].began_ns
        caught = [it for it in self._errors.get(id(frame), []) if it[0] < began_ns]
        return max(called_ns, statements.last_input_ns(failed, is_assertion_call, caught))

    def _source_times(self, places: list[tuple[FrameType, int]]) -> list[tuple[int, int]]:
        """Returns when the statements ran whose results have led to a failure at these places."""
        spans = []
        for (frame, line), callee in zip(places, [*(it[0] for it in places[1:]), None]):
            statements = self._statements_of(frame)
            if statements is None:
                return []
            failed = statements.at_line(line)
            sources = statements.sources(failed, callee.f_code.co_freevars if callee else ())
            runs = [span for it in sources for span in statements.spans[it]]
            if callee is None:
                spans += runs + [span for it in failed for span in statements.spans[it]]
            else:
                spans += self._argument_times(frame, failed, runs, callee)
        return _join_spans(sorted(set(spans)))

    def _argument_times(
        self, frame: FrameType, call: list[ast.stmt], runs: list[tuple[int, int]], callee: FrameType
    ) -> list[tuple[int, int]]:
        """Returns when the arguments of a call were computed, given the runs of its sources."""
        called_ns, caller = self._calls.get(id(callee), (0, 0))
        # An argument exists before the call. A statement that ends later has only waited for the
        # function, in another thread or task.
        spans = [span for span in runs if span[1] <= called_ns]
        if caller == id(frame):  # Until a direct call, its statement evaluates the arguments.
            lines = {number for it in call for number in _lines_of(it)}
            last_runs = (span for it in lines for span in self._spans_of(frame, it)[-1:])
            spans += [(began, min(ended, called_ns)) for began, ended in last_runs]
        return spans

    def _spans_of(self, frame: FrameType, line: int) -> list[tuple[int, int]]:
        """Returns the runs of a line, without those of an earlier frame that had the same id."""
        times = self._line_times.get(_line_key(frame, line), _LineTimes())
        called_ns, _ = self._calls.get(id(frame), (0, 0))
        return [span for span in times.spans_ns if span[0] >= called_ns]

    def _describe_failure(self, error: BaseException | None) -> dict[str, object]:
        if error is None:
            return {}
        frames = traceback.extract_tb(error.__traceback__)
        line = next((it.lineno for it in reversed(frames) if it.filename == self._path), None)
        message = _describe_error(error).splitlines()[0]
        related = map(self._describe_exception, _related_exceptions(error)[::-1])
        exceptions = sorted(filter(None, related), key=lambda it: it["raised_ns"])
        return {
            "is_assertion": isinstance(error, _ASSERTIONS),
            "message": message.replace("AssertionError: ", "", 1),
            "failed_line": line,
            "last_line": max(self._lines_reached_ns, default=None),
            "lines_reached_ns": list(self._lines_reached_ns.items())[:_LINES_MAX],
            "exceptions": exceptions,
        }

    def _describe_exception(self, error: BaseException) -> dict[str, Any] | None:
        """Returns nothing unless it has passed through a statement of the test's code."""
        stack = list(traceback.walk_tb(error.__traceback__))
        # The frames of a thread that is older than the body have no times.
        places = [
            (frame, line)
            for frame, line in stack
            if self._is_test_code(frame) and _line_key(frame, line) in self._line_times
        ]
        times = [self._line_times[_line_key(frame, line)] for frame, line in places]
        if not times or times[-1].raised_ns is None:
            return None
        began, own_thread = max(it.began_ns for it in times), _thread.get_ident()
        origin, thread = self._origins.get((id(error), id(stack[-1][0])), (began, own_thread))
        # The innermost statement is that of the thread or task, if it runs the test's code.
        origin = min(origin, times[-1].began_ns)
        is_deferred = origin < began and (thread != own_thread or _is_result_of_task(error))
        callees = stack[stack.index(places[-1]) + 1 :]
        modules = {frame.f_globals.get("__name__") for frame, _ in callees}
        is_assertion_call = bool(modules) and modules <= _ASSERTING_MODULES
        decided_ns = min(times[-1].raised_ns, self._decision_time(*places[-1], is_assertion_call))
        attempts_ns = (it for it in self._sites.attempts_ns[:] if it < decided_ns)
        return {
            "is_assertion": isinstance(error, _ASSERTIONS),
            "began_ns": origin if is_deferred else began,
            "raised_ns": times[-1].raised_ns,
            "decided_ns": decided_ns,
            "last_attempt_ns": max(attempts_ns, default=0),
            "sources_ns": self._source_times(places[-_FRAMES_MAX:]),
        }

    def _end(self, has_passed: bool, error: BaseException | None) -> None:
        if self._body_lock is not None:
            sys.settrace(self._earlier_tracer)
            threading.settrace(self._earlier_thread_tracer)
            self._body_lock.release()
        self._body_lock = self._abort_line = None
        has_passed = (has_passed or isinstance(error, _PastLastLine)) and not self._failed_subtest
        failure = self._failed_subtest or self._describe_failure(error)
        self._order = self._announce("ended", has_passed=has_passed, **failure)
        while self._order == "check":
            try:
                self._check_invariant()
            except (Exception, pytest.fail.Exception) as caught:  # noqa: BLE001
                text, is_violation = _describe_error(caught), isinstance(caught, _ASSERTIONS)
                self._order = self._announce("checked", error=text, is_violation=is_violation)
            else:
                self._order = self._announce("checked", is_violation=False)

    def _check_invariant(self) -> None:
        if not callable(self._invariant) or inspect.iscoroutinefunction(self._invariant):
            raise TypeError(f"the fixture {_INVARIANT} has to return a function that is not async")
        if self._invariant() is False:
            raise AssertionError("it returned False")

    def _command(self, kind: str, fields: object) -> list[str]:
        # Linux limits an argument to 128 KiB.
        text = json.dumps({kind: fields}, separators=(",", ":"))
        return [self._program, "do", "--announce", text]

    def _send(self, kind: str, **fields: object) -> object:
        """Returns the next order."""
        output, _ = self._start(self._command(kind, fields), stdout=subprocess.PIPE).communicate()
        return json.loads(output)["next"]

    def _announce(self, kind: str, **fields: object) -> str:
        order = self._send(kind, **fields)
        if isinstance(order, dict) and "find-sites" in order:
            order = self._send("found-sites", sites=self._sites.running_at(order["find-sites"]))
        if isinstance(order, dict):
            self._abort_line = order["abort-at"]
            return "repeat"
        return str(order)


class _Verdicts:
    """Carries failures to the exit status. As errors of a test, `xfail` or a rerun hides them."""

    def __init__(self) -> None:
        self.failures: list[str] = []

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        self.failures += getattr(node, "workeroutput", {}).get(_VERDICTS, [])

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if self.failures:
            getattr(session.config, "workeroutput", {})[_VERDICTS] = self.failures
            session.exitstatus = session.exitstatus or 1

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        limits = [
            f"{report.nodeid}: {limit}"
            for report in terminalreporter.stats.get("passed", [])
            for _, output in report.get_sections("Captured Tribunal")
            for limit in _statements(output, "NOT TESTED: ")
        ]
        if limits:
            terminalreporter.section("Not tested by Tribunal")
            terminalreporter.write_line("\n".join(limits))
        if self.failures:
            terminalreporter.section("Tribunal", red=True)
            terminalreporter.write_line("\n".join(self.failures))


def _failures(config: pytest.Config) -> list[str]:
    verdicts = config.pluginmanager.get_plugin(_VERDICTS)
    assert isinstance(verdicts, _Verdicts)
    return verdicts.failures


def _lift_timeout(item: pytest.Item) -> None:
    """An exploration has its own limits, and keeps a test waiting during its checks."""
    if item.config.pluginmanager.hasplugin("timeout"):
        item.add_marker(pytest.mark.timeout(0), append=False)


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
    config.pluginmanager.register(_Verdicts(), _VERDICTS)
    for name in ("args", "explore_args"):
        _arguments(config, name)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if os.environ.get(_CONTROL):
        return
    for index, test in enumerate(items):
        is_marked = test.get_closest_marker(_MARKER) is not None
        if test.parent and (is_marked or config.getoption(_MARKER)):
            if not hasattr(pytest, "version_tuple"):
                raise pytest.UsageError("an exploration needs pytest 7 or later")
            exploration = _Exploration.from_parent(test.parent, name=test.name)
            exploration.own_markers = test.own_markers
            _lift_timeout(exploration)
            has_fixture = "tribunal_cluster" in getattr(test, "fixturenames", [])
            exploration.needs_cluster = is_marked or has_fixture
            items[index] = exploration


def pytest_collection_finish(session: pytest.Session) -> None:
    is_explored = os.environ.get("TRIBUNAL_EXPLORING") and hasattr(pytest, "version_tuple")
    if is_explored and len(session.items) == 1 and isinstance(session.items[0], pytest.Function):
        test = session.items[0]
        _lift_timeout(test)
        if _INVARIANT not in test.fixturenames and _has_fixture(test, _INVARIANT):
            test.fixturenames.append(_INVARIANT)
        session.config.pluginmanager.register(_ExploredTest(os.environ[_CONTROL]))


def _has_fixture(test: Any, name: str) -> bool:
    place = test if pytest.version_tuple >= (8, 1) else test.nodeid
    return bool(test.session._fixturemanager.getfixturedefs(name, place))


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
    control = os.environ.get(_CONTROL)
    if control:
        directory = Path(control).parent
        yield Cluster(str(directory / "tribunal"), control, directory.with_name("report.html"))
        return
    config, program = request.config, _find_program()
    # The cluster ends when its input closes, which also happens if this process is killed.
    with contextlib.ExitStack() as stack:
        errors = stack.enter_context(tempfile.TemporaryFile("w+"))
        up = subprocess.Popen(
            [program, "up", "--json", *_arguments(config, "args")],
            cwd=_project_directory(config),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=errors,
            text=True,
        )
        stack.enter_context(up)
        assert up.stdin is not None and up.stdout is not None
        line, report = up.stdout.readline(), None
        announced = _parse(line)
        if "environment" in announced:
            line, report = "", Path(announced["report"])
            yield Cluster(program, announced["environment"][_CONTROL], report)
        up.stdin.close()
        run = _parse(line + up.stdout.read())
        if up.wait() == 0:
            return
        errors.seek(0)
        link = f"report: {report}" if report else ""
        text = "\n".join(filter(None, [*_describe_failures(run), errors.read().strip(), link]))
        # A failed test fails the run too, but pytest has reported it, and may run it again.
        checks = {(it["checker"], it["verdict"]) for it in run.get("judgements", [])}
        if {it for it in checks if it[1] != "valid"} != {("exec", "invalid")}:
            _failures(config).append(text)
        if not (report and request.session.testsfailed):
            pytest.fail(text, pytrace=False)


@pytest.fixture
def tribunal(request: pytest.FixtureRequest, tribunal_cluster: Cluster) -> Iterator[Cluster]:
    """The cluster, which is healed after the test."""
    test = f"--test={request.node.nodeid}"
    request.node._tribunal_cluster = tribunal_cluster
    tribunal_cluster._outcome = "skipped"
    tribunal_cluster._steps.clear()
    tribunal_cluster._request(test)
    yield tribunal_cluster
    tribunal_cluster._request("heal", test, f"--result={tribunal_cluster._outcome}")


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any, None]:
    report = (yield).get_result()
    cluster = getattr(item, "_tribunal_cluster", None)
    if cluster is None:
        return
    if report.when == "call":
        cluster._outcome = report.outcome
    if report.failed:
        steps = "; ".join(cluster._steps) or "none"
        report.sections.append(("Tribunal", f"steps: {steps}\nreport: {cluster.report}"))
