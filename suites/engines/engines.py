"""Serves an embedded storage engine over HTTP, so that its crash states can be checked.

    engines.py ENGINE ADDRESS DIRECTORY

An engine whose name ends in `-nosync` acknowledges writes without syncing them.
"""

import importlib
import os
import socket
import sys
import threading
from collections.abc import Callable
from typing import Any

Engine = tuple[Callable[[bytes], bytes | None], Callable[[bytes, bytes], object]]


def open_sqlite(journal_mode: str, syncs: bool) -> Engine:
    database = importlib.import_module("sqlite3").connect("kv.db", isolation_level=None, check_same_thread=False)
    database.execute(f"pragma synchronous = {'extra' if syncs else 'off'}")
    database.execute(f"pragma journal_mode = {journal_mode}")
    database.execute("pragma wal_autocheckpoint = 50")
    return table_of(database)


def open_turso(syncs: bool) -> Engine:
    database = importlib.import_module("turso").connect("kv.db", isolation_level=None)
    database.execute(f"pragma synchronous = {'full' if syncs else 'off'}")
    return table_of(database)


def open_duckdb(_syncs: bool) -> Engine:
    settings = {"checkpoint_threshold": "64KiB"}
    return table_of(importlib.import_module("duckdb").connect("duck.db", config=settings))


def table_of(database: Any) -> Engine:
    database.execute("create table if not exists kv (key blob primary key, value blob)")

    def get(key: bytes) -> bytes | None:
        rows = database.execute("select value from kv where key = ?", (key,)).fetchall()
        return rows[0][0] if rows else None

    return get, lambda key, value: database.execute("insert or replace into kv values (?, ?)", (key, value))


def open_lmdb(syncs: bool) -> Engine:
    environment = importlib.import_module("lmdb").open(".", map_size=1 << 30, sync=syncs)

    def get(key: bytes) -> bytes | None:
        with environment.begin() as transaction:
            value: bytes | None = transaction.get(key)
            return value

    def put(key: bytes, value: bytes) -> None:
        with environment.begin(write=True) as transaction:
            transaction.put(key, value)

    return get, put


def open_rocksdb(syncs: bool) -> Engine:
    rocksdict = importlib.import_module("rocksdict")
    options, write_options = rocksdict.Options(raw_mode=True), rocksdict.WriteOptions()
    options.set_write_buffer_size(64 << 10)
    write_options.sync = syncs
    database = rocksdict.Rdict("rocksdb", options)
    database.set_write_options(write_options)
    return database.get, database.put


def answer(client: socket.socket, engine: Engine, lock: threading.Lock) -> None:
    """Answers `GET /KEY` and `PUT /KEY/VALUE`."""
    get, put = engine
    with client, client.makefile("rb") as lines:
        for line in lines:
            if not line.startswith((b"GET /", b"PUT /")):
                continue
            key, _, value = line.split()[1][1:].partition(b"/")
            with lock:
                try:
                    if value:
                        put(key, value)
                    body = b"" if value else get(key)
                except Exception as error:  # noqa: BLE001 - RocksDB raises no narrower type.
                    # After an I/O error, only a recovery can tell what the disk holds.
                    print(f"fatal: {error!r}", file=sys.stderr, flush=True)
                    os._exit(1)
            status, body = (b"404 Not Found", b"") if body is None else (b"200 OK", body)
            client.sendall(b"HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))


def main() -> None:
    name, address, directory = sys.argv[1:]
    os.chdir(directory)
    engines: dict[str, Callable[[bool], Engine]] = {
        "sqlite-journal": lambda syncs: open_sqlite("delete", syncs),
        "sqlite-wal": lambda syncs: open_sqlite("wal", syncs),
        "lmdb": open_lmdb,
        "rocksdb": open_rocksdb,
        "turso": open_turso,
        "duckdb": open_duckdb,
    }
    engine, lock = engines[name.removesuffix("-nosync")](not name.endswith("-nosync")), threading.Lock()
    listener = socket.create_server((address, 8080))
    while True:
        threading.Thread(target=answer, args=(listener.accept()[0], engine, lock)).start()


main()
