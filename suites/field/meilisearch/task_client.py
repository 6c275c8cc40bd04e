"""A client of Meilisearch that waits for the task of each write: task_client.py ADDRESS"""

import http.client
import json
import sys
import time
from typing import Any

DOCUMENTS = "/indexes/registers/documents"
NOT_FOUND = ("document_not_found", "index_not_found")

connection = http.client.HTTPConnection(sys.argv[1], 7700)


def call(method: str, path: str, body: str | None = None) -> Any:
    connection.request(method, path, body, {"Content-Type": "application/json"})
    response = connection.getresponse()
    document = json.load(response)
    if response.status >= 300 and document["code"] not in NOT_FOUND:
        raise OSError(document["message"])
    return document


def write(key: int, value: int) -> None:
    task = call("PUT", DOCUMENTS, json.dumps({"id": key, "value": value}))
    path = f"/tasks/{task['taskUid']}"
    while task["status"] in ("enqueued", "processing"):
        time.sleep(0.01)
        task = call("GET", path)
    # A task that is repeated after a crash can fail although its first attempt took effect.
    if task["status"] != "succeeded":
        raise OSError(task["error"]["message"])


def main() -> None:
    for line in sys.stdin:
        operation = json.loads(line)
        reply: dict[str, object] = {"type": "ok"}
        is_connected = False
        try:
            if connection.sock is None:
                connection.connect()
            is_connected = True
            if operation["f"] == "write":
                write(operation["key"], operation["value"])
            else:
                reply["value"] = call("GET", f"{DOCUMENTS}/{operation['key']}").get("value")
        except (OSError, http.client.HTTPException, json.JSONDecodeError) as error:
            reply = {"type": "info" if is_connected else "fail", "error": str(error)}
            connection.close()
        print(json.dumps({"id": operation["id"]} | reply), flush=True)


main()
