"""A node that runs an embedded storage engine, and reads its requests from standard input.

    engines.py ENGINE DIRECTORY exit|continue

An engine whose name ends in `-nosync` acknowledges writes without syncing them. The last argument says what the node
does after an error.
"""

import importlib
import json
import os
import sys
from collections.abc import Callable
from typing import Any

Engine = tuple[Callable[[bytes], bytes | None], Callable[[bytes, bytes], object]]


def open_sqlite(journal_mode: str, syncs: bool) -> Engine:
    database = importlib.import_module("sqlite3").connect("kv.db", isolation_level=None)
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


def perform(engine: Engine, request: dict[str, Any]) -> str | None:
    get, put = engine
    key = str(request["key"]).encode()
    if request["f"] == "write":
        put(key, str(request["value"]).encode())
        return None
    value = get(key)
    return None if value is None else value.decode(errors="replace")


def main() -> None:
    name, directory, on_error = sys.argv[1:]
    os.chdir(directory)
    engines: dict[str, Callable[[bool], Engine]] = {
        "sqlite-journal": lambda syncs: open_sqlite("delete", syncs),
        "sqlite-wal": lambda syncs: open_sqlite("wal", syncs),
        "lmdb": open_lmdb,
        "rocksdb": open_rocksdb,
        "turso": open_turso,
        "duckdb": open_duckdb,
    }
    engine = engines[name.removesuffix("-nosync")](not name.endswith("-nosync"))
    for request in map(json.loads, sys.stdin):
        try:
            response = {"type": "ok", "value": perform(engine, request)}
        except Exception as error:  # noqa: BLE001 - RocksDB raises no narrower type.
            if on_error == "exit":
                print(f"fatal: {error!r}", file=sys.stderr, flush=True)
                os._exit(1)
            response = {"type": "info", "error": repr(error)}
        print(json.dumps({"id": request["id"], **response}), flush=True)


main()
