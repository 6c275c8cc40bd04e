"""A replicated key-value store, with the bug that docs/start/tutorial.md finds and fixes.

    python3 quorumkv.py NAME IP DATA_DIRECTORY IP,IP,...

Any node serves GET and PUT on /kv/KEY. There is no leader: every operation reads from a
majority of the replicas and then writes to a majority (the ABD algorithm). Any two majorities
overlap, so the store should be linearizable. Keys and values must fit in one UDP datagram.
"""

import json
import logging
import socket
import sqlite3
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

NAME, IP, DATA = sys.argv[1:4]
NODES = sys.argv[4].split(",")
MAJORITY = len(NODES) // 2 + 1
HTTP_PORT, REPLICA_PORT = 8080, 7000
ATTEMPTS, RETRY_SECONDS = 3, 0.1

# (version, value). The greater entry wins; the value breaks ties between concurrent writes.
Entry = tuple[int, str]
ABSENT: Entry = (0, "")

log = logging.getLogger(NAME)


def open_database() -> sqlite3.Connection:
    database = sqlite3.connect(f"{DATA}/kv.db", isolation_level=None)
    database.executescript("""
        PRAGMA locking_mode = EXCLUSIVE;
        PRAGMA journal_mode = WAL;
        PRAGMA synchronous = FULL;
        CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, version INTEGER, value TEXT);
        PRAGMA wal_checkpoint; -- A killed process may have left a commit that is not synced.
    """)
    log.info("recovered %d keys", database.execute("SELECT count(*) FROM kv").fetchone()[0])
    return database


def serve_replica(database: sqlite3.Connection, udp: socket.socket) -> None:
    """Stores each offered entry if it is newer, and replies with the current one."""
    while True:
        packet, sender = udp.recvfrom(65536)
        request, key, version, value = json.loads(packet)
        row = database.execute("SELECT version, value FROM kv WHERE key = ?", [key]).fetchone()
        entry: Entry = row or ABSENT
        if (version, value) > entry:
            entry = (version, value)
            database.execute("REPLACE INTO kv VALUES (?, ?, ?)", [key, *entry])
        udp.sendto(json.dumps([request, NAME, *entry]).encode(), sender)


def broadcast(key: str, offer: Entry) -> Iterator[tuple[str, Entry]]:
    """Sends an entry to every replica and yields the replies. Resends, because UDP is lossy."""
    request = uuid.uuid4().hex
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.settimeout(RETRY_SECONDS)
        for _ in range(ATTEMPTS):
            for ip in NODES:
                udp.sendto(json.dumps([request, key, *offer]).encode(), (ip, REPLICA_PORT))
            try:
                while True:
                    reply_to, node, version, value = json.loads(udp.recv(65536))
                    if reply_to == request:
                        yield node, (version, value)
            except TimeoutError:
                continue


def quorum(key: str, offer: Entry) -> Entry:
    """Offers an entry to a majority of the replicas, and returns the newest entry among them."""
    started = time.monotonic()
    newest = ABSENT
    acks: list[str] = []
    for node, entry in broadcast(key, offer):
        newest = max(newest, entry)
        acks.append(node)
        if len(acks) >= MAJORITY:
            if (seconds := time.monotonic() - started) > RETRY_SECONDS:
                log.warning("key %s: slow quorum (%.2f s), acks: %s", key, seconds, " ".join(acks))
            return newest
    raise TimeoutError(f"no quorum, acks: {' '.join(acks)}")


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with suppress(ConnectionError):  # Clients hang up when they time out.
            super().handle()

    def do_GET(self) -> None:
        self.execute(None)

    def do_PUT(self) -> None:
        length = int(self.headers["Content-Length"])
        if len(body := self.rfile.read(length)) == length:
            self.execute(body.decode())

    def execute(self, new_value: str | None) -> None:
        key = self.path.removeprefix("/kv/")
        try:
            version, value = quorum(key, ABSENT)
            if new_value is not None:
                version, value = version + 1, new_value
            # A read writes its result back, so that no later read can return an older one.
            quorum(key, (version, value))
            status = 200 if version > 0 else 404
        except OSError as error:
            log.error("key %s: %s failed: %s", key, self.command, error)
            status, value = 503, str(error)
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(value.encode())))
        self.end_headers()
        self.wfile.write(value.encode())


def main() -> None:
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    database = open_database()
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind((IP, REPLICA_PORT))
    ThreadingHTTPServer.request_queue_size = 128
    http = ThreadingHTTPServer((IP, HTTP_PORT), Handler)
    threading.Thread(target=http.serve_forever, daemon=True).start()
    log.info("%s is listening on %s; a quorum is %d of %d", NAME, IP, MAJORITY, len(NODES))
    # On the main thread, so that a disk error stops the node.
    serve_replica(database, udp)


if __name__ == "__main__":
    main()
