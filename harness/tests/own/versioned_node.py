"""The store of the guide "Write a model", on standard input. Its values have 32 bits."""

import json
import sqlite3
import sys

db = sqlite3.connect(f"{sys.argv[1]}/kv.db", isolation_level=None)
db.executescript("pragma synchronous = extra; create table if not exists kv (k primary key, v, version)")
for request in map(json.loads, sys.stdin):
    value, version = db.execute("select v, version from kv where k = :key", request).fetchone() or ("", 0)
    if request["f"] == "Get":
        result = {"Value": value, "Version": version}
    elif request["value"]["Version"] != version:
        result = {"Err": "ErrVersion"}
    else:
        value = request["value"]["Value"] % 2**31
        db.execute("replace into kv values (?, ?, ?)", (request["key"], value, version + 1))
        result = {"Err": "OK"}
    print(json.dumps({"id": request["id"], "type": "ok", "value": result}), flush=True)
