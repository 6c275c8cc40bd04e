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
from itertools import takewhile
from typing import Any, NamedTuple

Entries = list[tuple[bytes, bytes]]
# A key without a value is deleted.
Changes = list[tuple[bytes, bytes | None]]


class Engine(NamedTuple):
    get: Callable[[bytes], bytes | None]
    scan: Callable[[bytes, bytes], Entries]
    apply: Callable[[Changes], None]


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

    def scan(start: bytes, end: bytes) -> Entries:
        query = "select key, value from kv where key >= ? and key < ? order by key"
        return list(database.execute(query, (start, end)).fetchall())

    def change(key: bytes, value: bytes | None) -> None:
        if value is None:
            database.execute("delete from kv where key = ?", (key,))
        else:
            database.execute("insert or replace into kv values (?, ?)", (key, value))

    def apply(changes: Changes) -> None:
        if len(changes) == 1:
            change(*changes[0])
            return
        database.execute("begin")
        try:
            for key, value in changes:
                change(key, value)
            database.execute("commit")
        except Exception:
            database.execute("rollback")
            raise

    return Engine(get, scan, apply)


def open_lmdb(syncs: bool) -> Engine:
    environment = importlib.import_module("lmdb").open(".", map_size=1 << 30, sync=syncs)

    def get(key: bytes) -> bytes | None:
        with environment.begin() as transaction:
            value: bytes | None = transaction.get(key)
            return value

    def scan(start: bytes, end: bytes) -> Entries:
        with environment.begin() as transaction:
            cursor = transaction.cursor()
            return list(takewhile(lambda entry: entry[0] < end, cursor)) if cursor.set_range(start) else []

    def apply(changes: Changes) -> None:
        with environment.begin(write=True) as transaction:
            apply_to(transaction, changes)

    return Engine(get, scan, apply)


def apply_to(batch: Any, changes: Changes) -> None:
    for key, value in changes:
        if value is None:
            batch.delete(key)
        else:
            batch.put(key, value)


def open_rocksdb(syncs: bool) -> Engine:
    rocksdict = importlib.import_module("rocksdict")
    options, write_options = rocksdict.Options(raw_mode=True), rocksdict.WriteOptions()
    options.set_write_buffer_size(64 << 10)
    write_options.sync = syncs
    database = rocksdict.Rdict("rocksdb", options)
    database.set_write_options(write_options)

    def scan(start: bytes, end: bytes) -> Entries:
        iterator, entries = database.iter(), []
        iterator.seek(start)
        while iterator.valid() and iterator.key() < end:
            entries.append((iterator.key(), iterator.value()))
            iterator.next()
        # An I/O error ends an iteration early, and only this call reports it.
        iterator.status()
        return entries

    def apply(changes: Changes) -> None:
        batch = rocksdict.WriteBatch(raw_mode=True)
        apply_to(batch, changes)
        database.write(batch, write_options)

    return Engine(database.get, scan, apply)


def encode(item: object) -> bytes:
    return str(item).encode()


def decode(data: bytes | None) -> str | None:
    return None if data is None else data.decode(errors="replace")


def perform(engine: Engine, request: dict[str, Any]) -> object:
    function, argument = request["f"], request["value"]
    if function == "read":
        return decode(engine.get(encode(request["key"])))
    if function == "scan":
        return [[decode(key), decode(value)] for key, value in engine.scan(*map(encode, argument))]
    changes = argument if function == "batch" else [(request["key"], argument)]
    engine.apply([(encode(key), None if value is None else encode(value)) for key, value in changes])
    return None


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
