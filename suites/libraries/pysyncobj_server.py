"""Serves registers that PySyncObj replicates: `GET /KEY` and `PUT /KEY`, on port 8080.

pysyncobj_server.py ADDRESS PEER,... DIRECTORY SNAPSHOT-COUNT
"""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pysyncobj  # type: ignore[import-not-found]


class Registers(pysyncobj.SyncObjConsumer):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__()
        self.values: dict[str, bytes] = {}

    @pysyncobj.replicated  # type: ignore[untyped-decorator]
    def apply(self, key: str, value: bytes) -> bytes | None:
        """An empty value reads. Reads go through the log, so they are linearizable."""
        if value:
            self.values[key] = value
            return b""
        return self.values.get(key)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        value = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        try:
            result = registers.apply(self.path, value, sync=True, timeout=5)
            status, body = (404, b"") if result is None else (200, result)
        except pysyncobj.SyncObjException as error:
            status, body = 503, str(error.errorCode).encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        try:
            self.end_headers()
            self.wfile.write(body)
        except ConnectionError:
            self.close_connection = True

    do_PUT = do_GET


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
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((address, 8080), Handler).serve_forever()
