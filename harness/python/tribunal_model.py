"""Makes a `step` function a model program for Tribunal. See the guide "Write a model"."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from types import GeneratorType
from typing import Any, Literal, TypeVar

__all__ = ["Operation", "serve"]

State = TypeVar("State")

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


def _state_text(state: object) -> str:
    text = _encode(state)
    if _decode(text)[0] != state:
        raise TypeError(f"JSON would change the state {state!r:.80}: use lists, and only strings as keys")
    return text


def _step_answer(states: Iterator[object]) -> str:
    texts = []
    try:
        while True:
            texts.append(_state_text(next(states)))
    except StopIteration as end:
        return _encode({"why": end.value}) if isinstance(end.value, str) and not texts else f"[{','.join(texts)}]"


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
            states = step(request["state"], Operation(**request["op"]))
            if not isinstance(states, GeneratorType):
                raise TypeError("step has to yield the next states instead of returning them")
            answer = _step_answer(states)
        elif request["call"] == "describe":
            answer = _encode([describe(Operation(**op)) for op in request["ops"]])
        else:
            _state_text(initial)
            options = {"with_process": with_process, "with_failures": with_failures}
            # Earlier releases reject this option.
            options.update({"with_fields": True} if with_fields else {})
            answer = _encode({"initial": initial, "describe": bool(partition or views or read_only), **options})
        answers.write(answer.encode() + b"\n")
        answers.flush()
