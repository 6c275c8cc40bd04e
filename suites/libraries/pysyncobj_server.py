"""A node with registers that PySyncObj replicates. It reads its requests from standard input.

pysyncobj_server.py ADDRESS PEER,... DIRECTORY SNAPSHOT-COUNT
"""

import json
import sys
import threading
from typing import Any

import pysyncobj  # type: ignore[import-not-found]


class Registers(pysyncobj.SyncObjConsumer):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__()
        self.values: dict[int, object] = {}

    @pysyncobj.replicated  # type: ignore[untyped-decorator]
    def apply(self, key: int, value: object) -> object:
        """A read has no value. Reads go through the log, so they are linearizable."""
        if value is not None:
            self.values[key] = value
        return self.values.get(key)


def respond(request: dict[str, Any]) -> None:
    try:
        value = registers.apply(request["key"], request["value"], sync=True, timeout=5)
        response = {"type": "ok", "value": value}
    except pysyncobj.SyncObjException as error:
        response = {"type": "info", "error": str(error.errorCode)}
    with output_lock:
        print(json.dumps({"id": request["id"], **response}), flush=True)


output_lock = threading.Lock()
address, peers, directory, snapshot_count = sys.argv[1:]
registers = Registers()
configuration = pysyncobj.SyncObjConf(
    journalFile=f"{directory}/journal",
    fullDumpFile=f"{directory}/dump",
    logCompactionMinEntries=int(snapshot_count),
    connectionRetryTime=0.2,
)
node = pysyncobj.SyncObj(
    f"{address}:4321", peers.split(","), configuration, consumers=[registers]
)
for line in sys.stdin:
    threading.Thread(target=respond, args=(json.loads(line),)).start()
