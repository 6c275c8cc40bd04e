"""Transactions that read and write several registers, like Knossos' multi-register."""

from collections.abc import Iterator

from tribunal_model import Operation, serve


def step(registers: dict[str, object], op: Operation) -> Iterator[dict[str, object]]:
    for f, key, value in op.result if op.type == "ok" else op.value:
        if f in ("w", "write"):
            registers[str(key)] = value
        elif op.type == "ok" and registers.get(str(key)) != value:
            return
    yield registers


serve(step, {})
