"""A client of dqlite-demo: an operation a line, as docs/guides/write-a-client.md has it.

    client.py HOST:PORT

Every answer has the status 200, and begins with "Error:" if something went wrong. After that, and
after silence, nobody knows whether a value was written.
"""

import http.client
import json
import sys

connection = http.client.HTTPConnection(sys.argv[1], timeout=1)


def perform(f, key, value):
    """What became of the operation."""
    if f == "write":
        connection.request("PUT", f"/k{key}", str(value))
    else:
        connection.request("GET", f"/k{key}")
    response = connection.getresponse()
    answer = response.read().decode().strip()
    if f == "read" and answer == "Error: sql: no rows in result set":
        return {"type": "ok", "value": None}
    if response.status != 200 or answer.startswith("Error:"):
        return {"type": "info", "error": answer}
    return {"type": "ok"} if f == "write" else {"type": "ok", "value": int(answer)}


for line in sys.stdin:
    op = json.loads(line)
    try:
        outcome = perform(op["f"], op["key"], op["value"])
    except (OSError, http.client.HTTPException) as error:
        # The next request opens a new connection.
        connection.close()
        outcome = {"type": "info", "error": str(error) or type(error).__name__}
    print(json.dumps({"id": op["id"]} | outcome), flush=True)
