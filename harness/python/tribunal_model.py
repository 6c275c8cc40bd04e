"""Makes a `step` function a model program for Tribunal. See the guide "Write a model"."""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from types import GeneratorType
from typing import Any, Literal, TypeVar

__all__ = ["Operation", "serve"]

State = TypeVar("State")

# Far below the limits for one answer.
_STEPS_SECONDS_MAX = 0.1
_STEPS_BYTES_MAX = 1 << 18

_encode = json.JSONEncoder(separators=(",", ":"), sort_keys=True, allow_nan=False, check_circular=False).encode
_decode = json.JSONDecoder().raw_decode


@dataclass
class Operation:
    """A recorded operation. With the type `info` it is indeterminate, and has no result."""

    f: str
    key: Any
    value: Any
    type: Literal["ok", "info", "fail"]
    result: Any
    error: str | None = None
    process: int | None = None
    view: Any = None
    fields: Any = None

    def returned(self, expected: object, field: str | None = None) -> bool:
        """Whether its result, or a field of that, may have been the expected one."""
        return self.type == "info" or bool(expected == (self.result if field is None else self.result[field]))


def _state_text(state: object) -> tuple[str, Any]:
    """The JSON of a state, and a copy of that state."""
    if type(state) is str:
        return _encode(state), state
    if type(state) is int:
        return str(state), state
    text = _encode(state)
    copy = _decode(text)[0]
    if copy != state:
        raise TypeError(f"JSON would change the state {state!r:.80}: use lists, and only strings as keys")
    return text, copy


def _step_answer(states: Iterator[object]) -> tuple[str, list[Any]]:
    """The answer for one step, and copies of its next states."""
    if not isinstance(states, GeneratorType):
        raise TypeError("step has to yield the next states instead of returning them")
    texts: list[str] = []
    copies: list[Any] = []
    while True:
        try:
            text, copy = _state_text(next(states))
        except StopIteration as end:
            has_reason = not texts and isinstance(end.value, str)
            return _encode({"why": end.value}) if has_reason else f"[{','.join(texts)}]", copies
        texts.append(text)
        copies.append(copy)


def _steps_answer(step: Callable[[Any, Operation], Iterator[object]], state: object, ops: list[Any]) -> str:
    """Follows the operations for as long as each has exactly one next state."""
    answers: list[str] = []
    length, deadline = 0, time.monotonic() + _STEPS_SECONDS_MAX
    for op in ops:
        try:
            answer, states = _step_answer(step(state, Operation(**op)))
        except Exception:
            # Tribunal asks again if it needs that step.
            if answers:
                break
            raise
        length += len(answer)
        if answers and length > _STEPS_BYTES_MAX:
            break
        answers.append(answer)
        if len(states) != 1 or time.monotonic() > deadline:
            break
        state = states[0]
    return f"[{','.join(answers)}]"


def serve(
    step: Callable[[State, Operation], Iterator[State]],
    initial: object = None,
    *,
    partition: Callable[[Operation], object] | None = None,
    views: Callable[[Operation], Iterable[object]] | None = None,
    read_only: Callable[[Operation], bool] | None = None,
    with_process: bool = False,
    with_failures: bool = False,
    with_fields: bool = False,
) -> None:
    """Answers requests until standard input ends.

    `step` yields each state that an operation can lead to. If its result is impossible, it yields none, and may return
    the reason as text. Operations with different results of `partition` are checked separately, each group from the
    initial state. So are those that share one of their `views`, in addition, with that as `op.view`.
    """
    # Whatever the model prints goes to standard error.
    answers = os.fdopen(os.dup(1), "wb")
    os.dup2(2, 1)
    sys.stdout = sys.stderr

    def describe(op: Operation) -> dict[str, object]:
        return {
            "partition": partition and partition(op),
            "views": list(views(op)) if views else [],
            "read_only": read_only and bool(read_only(op)),
        }

    for line in sys.stdin.buffer:
        request = _decode(line.decode())[0]
        if request["call"] == "step":
            answer = _step_answer(step(request["state"], Operation(**request["op"])))[0]
        elif request["call"] == "steps":
            answer = _steps_answer(step, request["state"], request["ops"])
        elif request["call"] == "describe":
            answer = _encode([describe(Operation(**op)) for op in request["ops"]])
        else:
            _state_text(initial)
            options = {"with_process": with_process, "with_failures": with_failures}
            # Earlier releases reject these options.
            options.update({"with_fields": True} if with_fields else {})
            options.update({"steps": True} if "steps" in os.environ.get("TRIBUNAL_MODEL_CALLS", "").split() else {})
            answer = _encode({"initial": initial, "describe": bool(partition or views or read_only), **options})
        answers.write(answer.encode() + b"\n")
        answers.flush()
