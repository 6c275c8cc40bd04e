"""Under `tribunal exec`, injects faults into the first node of witness.py, and compares what the
nodes experience with what the run reports.

usage: witness_examiner.py TRIBUNAL PATHS CLASS... PATHS must be among the ways between the nodes.
"""

import http.client
import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

TRIBUNAL, PATHS, *CLASSES = sys.argv[1:]
NAMES = os.environ["TRIBUNAL_NODES"].split(",")
ADDRESSES = dict(zip(NAMES, os.environ["TRIBUNAL_ADDRESSES"].split(","), strict=True))
VICTIM, PEER, THIRD = NAMES
# A node keeps its offset for so long that no slow machine can be mistaken for it.
OFFSET, TOLERANCE = 600, 10


def ask(node, question, *arguments, timeout=60):
    connection = http.client.HTTPConnection(ADDRESSES[node], timeout=timeout)
    connection.request("POST", f"/{question}", json.dumps(arguments))
    return json.load(connection.getresponse())


def answers(node):
    try:
        return bool(ask(node, "addresses", timeout=1))
    except OSError:
        return False


def do(step):
    """It fails unless the run has confirmed the step."""
    print("step:", step, flush=True)
    subprocess.run([TRIBUNAL, "do", step], check=True)


def expect(what, actual, expected):
    assert actual == expected, f"{what}: expected {expected}, but got {actual}"


def delays():
    """How long a message takes on each path, by sender, receiver and path."""
    token, ways = str(time.time()), {node: ask(node, "addresses") for node in NAMES}
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: ask(node, "send", token, [ways[it] for it in NAMES if it != node]), NAMES))
    time.sleep(0.6)
    return {
        (sender, receiver, path): delay
        for receiver in NAMES
        for sender, paths in ask(receiver, "heard", token).items()
        for path, delay in paths.items()
        if sender != receiver
    }


def expect_paths(what, expected):
    """A busy machine may lose a message, but never delivers one by mistake."""
    arrived = {}
    for _ in range(5):
        arrived |= delays()
        expect(f"{what}, these arrived by mistake", sorted(arrived.keys() - expected), [])
        if arrived.keys() == expected:
            break
    expect(f"{what}, these are missing", sorted(expected - arrived.keys()), [])
    return arrived


def every_path():
    return {(one, other, path) for one in NAMES for other in NAMES for path in PATHS.split(",") if one != other}


def partition():
    expect_paths("before", every_path())
    do(f"isolate {VICTIM}")
    expect_paths("isolated", {it for it in every_path() if VICTIM not in it[:2]})
    do("heal")
    do(f"cut {VICTIM} to {PEER}")
    # TCP needs both directions.
    cut = {it for it in every_path() if it[:2] == (VICTIM, PEER) or (it[:2] == (PEER, VICTIM) and "TCP" in it[2])}
    expect_paths("cut one way", every_path() - cut)
    do("heal")
    expect_paths("healed", every_path())


def slow():
    do(f"slow-node on {VICTIM} with delay 200ms")
    early = [it for it, delay in expect_paths("delayed", every_path()).items() if VICTIM in it[:2] and delay < 0.19]
    expect("these were not delayed", early, [])
    do("heal")
    expect_paths("healed", every_path())


def expect_clocks(what, baseline, wall, monotonic):
    for name, ahead in ask(VICTIM, "clocks").items():
        expected = wall if name.startswith("wall") else monotonic
        assert abs(ahead - baseline[name] - expected) < TOLERANCE, f"{what}, {name} is {ahead - baseline[name]} s ahead"
    for name, seconds in ask(VICTIM, "sleeps").items():
        assert 0.1 < seconds < TOLERANCE, f"{what}, {name} took {seconds} s"


def clock():
    baseline = ask(VICTIM, "clocks")
    do(f"clock-step on {VICTIM} with offset -{OFFSET}s")
    expect_clocks("set back", baseline, -OFFSET, 0)
    do("heal")
    expect_clocks("healed", baseline, 0, 0)
    do(f"clock-offset on {VICTIM} with offset {OFFSET}s")
    expect_clocks("ahead", baseline, OFFSET, OFFSET)
    do(f"restart {VICTIM}")
    expect_clocks("restarted", baseline, OFFSET, OFFSET)
    do("heal")
    # A monotonic clock neither goes back nor stands still.
    expect_clocks("healed", baseline, 0, OFFSET)


def slow_cpu():
    do(f"slow-cpu-node on {VICTIM} with delay 40ms")
    starved = ask(VICTIM, "slowness")
    do("heal")
    healed = ask(VICTIM, "slowness")
    assert starved > 3 and starved > 1.5 * healed, f"work took {starved} times its CPU time, and {healed} after healing"


def pause():
    do(f"pause {VICTIM}")
    expect("who answers", [answers(node) for node in NAMES], [False, True, True])
    do("heal")
    expect("who answers", [answers(node) for node in NAMES], [True] * 3)


def connect_to_victim():
    expect("a new connection", ask(PEER, "keep", next(iter(ask(VICTIM, "addresses").values()))), "answered")


def kill():
    connect_to_victim()
    do(f"kill {VICTIM}")
    assert ask(PEER, "use_kept", 10) in ("closed", "reset"), "the kernel ends the connections of a process"
    expect("who answers", [answers(node) for node in NAMES], [False, True, True])
    do("heal")
    expect("who answers", [answers(node) for node in NAMES], [True] * 3)


def power():
    expect_paths("before", every_path())
    ask(VICTIM, "leftovers")
    do(f"kill {VICTIM}")
    do("heal")
    # Only a local node keeps its memory when it is killed; a container gets new memory.
    print("left by a kill:", ask(VICTIM, "leftovers"), flush=True)
    connect_to_victim()
    do(f"power-off {VICTIM}")
    expect("the connection without power", ask(PEER, "use_kept", 1), "silent")
    do("heal")
    expect("the connection after the restart", ask(PEER, "use_kept", 60), "reset")
    expect("left by a power failure", ask(VICTIM, "leftovers"), {"file": False, "segment": False, "connections": False})
    expect_paths("after the restart", every_path())


for name in CLASSES:
    globals()[name.replace("-", "_")]()
    print("conforms:", name, flush=True)
