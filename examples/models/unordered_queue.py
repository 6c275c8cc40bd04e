"""A queue that returns any of its elements, as in Knossos. An indeterminate dequeue has several next states."""

from collections.abc import Iterator

from tribunal_model import Operation, serve


def step(elements: list[int], op: Operation) -> Iterator[list[int]]:
    if op.f == "enqueue":
        yield sorted([*elements, op.value])
    elif not elements and op.returned(None):
        yield elements
    else:
        for position, element in enumerate(elements):
            if op.returned(element):
                yield elements[:position] + elements[position + 1 :]


serve(step, [])
