"""Logs in SQLite, as a node on standard input. A poll returns at most two entries."""

import json
import sqlite3
import sys

db = sqlite3.connect(f"{sys.argv[1]}/log.db", isolation_level=None)
db.executescript("pragma synchronous = extra; create table if not exists log (k, n, v)")
for request in map(json.loads, sys.stdin):
    if request["f"] == "append":
        (value,) = db.execute("select count(*) from log where k = :key", request).fetchone()
        db.execute("insert into log values (:key, :n, :value)", {**request, "n": value})
    else:
        value = db.execute("select n, v from log where k = :key and n >= :value order by n limit 2", request).fetchall()
    print(json.dumps({"id": request["id"], "type": "ok", "value": value}), flush=True)
