"""A key-value store with a log and snapshots, and with crash-consistency bugs that can be planted.

    server.py ADDRESS DIRECTORY COMPACT_EVERY

The environment variable BUG names one of BUGS. Each bug needs a crash between two system calls that
follow each other at once, so a kill at a random time hardly ever finds it.
"""

import itertools
import json
import os
import selectors
import socket
import sys
from collections.abc import Callable

BUGS = {
    "none": "the store is correct",
    "early-ack": "a write is acknowledged before it is appended",
    "torn-tail": "recovery ignores half a record, but appends behind it",
    "early-truncate": "the log is emptied before the snapshot has its name",
    "unlink-first": "the old snapshot is removed before the new one replaces it",
    "counter-in-place": "the number of compactions is overwritten in place",
    "rewrite-in-recovery": "recovery empties the log, and then writes its records again",
}
BUG = os.environ.get("BUG", "none")


def read(name: str, default: bytes) -> bytes:
    try:
        with open(name, "rb") as file:
            return file.read()
    except FileNotFoundError:
        return default


def write_synced(name: str, contents: bytes) -> None:
    with open(name, "wb", buffering=0) as file:
        file.write(contents)
        os.fsync(file.fileno())


class Store:
    """Its files are in the current directory."""

    def __init__(self, compact_every: int) -> None:
        self.compact_every = compact_every
        self.directory = os.open(".", os.O_RDONLY)
        self.compactions = int(read("compactions", b"0"))
        self.values: dict[str, str] = json.loads(read("snapshot", b"{}"))
        whole = read("log", b"").rpartition(b"\n")
        records = [record.decode().split(" ") for record in whole[0].splitlines()]
        # Nothing behind a damaged record can be trusted.
        for key, value in itertools.takewhile(lambda fields: len(fields) == 2, records):
            self.values[key] = value
        self.records = len(records)
        self.log = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        if BUG == "rewrite-in-recovery":
            os.ftruncate(self.log, 0)
            os.write(self.log, whole[0] + whole[1])
        elif BUG != "torn-tail":
            os.ftruncate(self.log, len(whole[0] + whole[1]))
        os.fsync(self.log)
        os.fsync(self.directory)

    def put(self, key: str, value: str, acknowledge: Callable[[], None]) -> None:
        self.values[key] = value
        if BUG == "early-ack":
            acknowledge()
            os.write(self.log, f"{key} {value}\n".encode())
        else:
            os.write(self.log, f"{key} ".encode())
            os.write(self.log, f"{value}\n".encode())
        os.fsync(self.log)
        if BUG != "early-ack":
            acknowledge()
        self.records += 1
        if self.records >= self.compact_every:
            self.compact()

    def compact(self) -> None:
        write_synced("snapshot.new", json.dumps(self.values).encode())
        if BUG == "early-truncate":
            os.ftruncate(self.log, 0)
        if BUG == "unlink-first" and os.path.exists("snapshot"):
            os.unlink("snapshot")
        os.rename("snapshot.new", "snapshot")
        os.fsync(self.directory)
        os.ftruncate(self.log, 0)
        os.fsync(self.log)
        self.records = 0
        self.compactions += 1
        if BUG == "counter-in-place":
            write_synced("compactions", b"%d" % self.compactions)
        else:
            write_synced("compactions.new", b"%d" % self.compactions)
            os.rename("compactions.new", "compactions")


def answer(store: Store, client: socket.socket, request: bytes) -> None:
    """Answers `GET /KEY` and `PUT /KEY/VALUE`."""

    def respond(status: str, body: str = "") -> None:
        try:
            client.sendall(f"HTTP/1.1 {status}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        except OSError:
            pass  # The client has given up, and a write still has to finish.

    method, path, _ = request.decode().split(" ", 2)
    key, _, value = path[1:].partition("/")
    if method == "PUT":
        store.put(key, value, lambda: respond("200 OK"))
    elif key in store.values:
        respond("200 OK", store.values[key])
    else:
        respond("404 Not Found")


def serve(store: Store, address: str) -> None:
    selector = selectors.DefaultSelector()
    listener = socket.create_server((address, 8080))
    selector.register(listener, selectors.EVENT_READ)
    unread: dict[socket.socket, bytes] = {}
    while True:
        for ready, _ in selector.select():
            client = ready.data
            if client is None:
                client = listener.accept()[0]
                selector.register(client, selectors.EVENT_READ, client)
                unread[client] = b""
                continue
            try:
                received = client.recv(4096)
            except OSError:
                received = b""
            *requests, unread[client] = (unread[client] + received).split(b"\r\n\r\n")
            for request in requests:
                answer(store, client, request)
            if not received:
                selector.unregister(client)
                del unread[client]
                client.close()


if BUG not in BUGS:
    sys.exit(f"BUG is one of {', '.join(BUGS)}")
os.chdir(sys.argv[2])
serve(Store(int(sys.argv[3])), sys.argv[1])
