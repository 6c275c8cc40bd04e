"""Strings with get, put and append, as in Porcupine's key-value logs."""

from collections.abc import Iterator

from tribunal_model import Operation, serve


def step(text: str, op: Operation) -> Iterator[str]:
    if op.f == "put":
        yield op.value
    elif op.f == "append":
        yield text + op.value
    elif op.returned(text):
        yield text


serve(step, "", partition=lambda op: op.key, read_only=lambda op: op.f == "get")
