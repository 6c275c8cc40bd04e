"""A register as Porcupine checks it in Jepsen's logs of etcd: a failed cas has seen another value."""

from collections.abc import Iterator

from tribunal_model import Operation, serve


def step(held: object, op: Operation) -> Iterator[object]:
    if op.type == "fail":
        if op.f != "cas" or held != op.value[0]:
            yield held
    elif op.f == "write":
        yield op.value
    elif op.f == "cas":
        if held == op.value[0]:
            yield op.value[1]
    elif op.returned(held):
        yield held


serve(step, read_only=lambda op: op.f == "read" or op.type == "fail", with_failures=True)
