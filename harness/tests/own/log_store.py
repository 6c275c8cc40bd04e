"""A log-structured store on standard input: log_store.py DIRECTORY BUG"""

import json
import os
import sys

os.chdir(sys.argv[1])
bug = sys.argv[2]
table, recent, records = {}, {}, 0


def sync_directory():
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


if os.access("table", os.F_OK):
    with open("table") as file:
        table = dict(json.load(file))
log = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
with open("log", "rb") as file:
    for line in file:
        try:
            recent.update(json.loads(line))
        except ValueError:
            pass
os.fsync(log)
sync_directory()


def merged():
    return {key: value for key, value in (table | recent).items() if value is not None}


def compact():
    global table
    # The bug drops tombstones only from the file, so it shows after a restart.
    stored = table | merged() if bug == "resurrection" else merged()
    with open("table.new", "w") as file:
        json.dump(list(stored.items()), file)
        file.flush()
        os.fsync(file.fileno())
    os.rename("table.new", "table")
    sync_directory()
    os.ftruncate(log, 0)
    os.fsync(log)
    table = merged()
    recent.clear()


def perform(f, key, value):
    global records
    if f == "read":
        return recent.get(key, table.get(key))
    if f == "scan":
        # The bug steps over the key that follows a tombstone in memory.
        keys = [it for it in range(*value) if bug != "skip" or recent.get(it - 1, 0) is not None]
        return [[it, found] for it in keys if (found := perform("read", it, None)) is not None]
    changes = value if f == "batch" else [[key, value]]
    for record in [[it] for it in changes] if bug == "torn" else [changes]:
        data = b"\n" + json.dumps(record).encode() + b"\n"
        if os.write(log, data) < len(data):
            raise OSError("short write")
    os.fsync(log)
    recent.update(changes)
    records += 1
    if records % 20 == 0:
        compact()
    return None


for request in map(json.loads, sys.stdin):
    result = perform(request["f"], request.get("key"), request["value"])
    print(json.dumps({"id": request["id"], "type": "ok", "value": result}), flush=True)
