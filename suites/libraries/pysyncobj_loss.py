"""Shows without Tribunal that PySyncObj 0.3.17 loses an acknowledged write.

    pysyncobj_loss.py [control]

A single node is killed after it has stored a snapshot, and before it trims its journal.
In the control, it is killed before it stores the snapshot.
"""

import os
import signal
import sys
import tempfile
import time
from typing import Any

import pysyncobj  # type: ignore[import-not-found]
from pysyncobj.batteries import ReplCounter  # type: ignore[import-not-found]


def start() -> tuple[Any, Any]:
    counter = ReplCounter()
    files = pysyncobj.SyncObjConf(journalFile="journal", fullDumpFile="dump")
    return pysyncobj.SyncObj("127.0.0.1:0", [], files, consumers=[counter]), counter


def store_snapshot_and_crash(source: str, target: str) -> None:
    """Runs in the child process that writes the snapshot, while the node goes on."""
    time.sleep(2)
    if "control" not in sys.argv:
        os.rename(source, target)
    os.killpg(0, signal.SIGKILL)


with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    if os.fork() == 0:
        os.setpgid(0, 0)
        pysyncobj.serializer.atomicReplace = store_snapshot_and_crash
        node, counter = start()
        counter.add(1, sync=True)
        node.forceLogCompaction()
        time.sleep(1)
        print("acknowledged:", counter.add(1, sync=True), flush=True)
        signal.pause()
    os.wait()
    node, counter = start()
    print("after the restart:", counter.add(0, sync=True))
