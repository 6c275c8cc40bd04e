"""A lock that any process may release, as in Knossos."""

from collections.abc import Iterator

from tribunal_model import Operation, serve


def step(is_held: bool, op: Operation) -> Iterator[bool]:
    if is_held == (op.f == "release"):
        yield not is_held


serve(step, False)
