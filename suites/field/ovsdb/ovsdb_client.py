"""Registers in OVSDB, over its JSON-RPC protocol (RFC 7047)."""

import json
import socket
import sys
from typing import Any

Json = dict[str, Any]

# A server answers a transaction that changes nothing from its own copy, which may be stale.
# Replacing a row sends the transaction through the Raft log.
BARRIER: list[Json] = [
    {"op": "delete", "table": "Barrier", "where": []},
    {"op": "insert", "table": "Barrier", "row": {}},
]


class Connection:
    def __init__(self, host: str) -> None:
        self.socket = socket.create_connection((host, 6640), timeout=0.9)
        self.buffer = ""

    def send(self, message: Json) -> None:
        self.socket.sendall(json.dumps(message).encode())

    def receive(self) -> Json:
        # Messages have no delimiter.
        while True:
            try:
                message, end = json.JSONDecoder().raw_decode(self.buffer)
            except json.JSONDecodeError:
                data = self.socket.recv(65536)
                if not data:
                    raise ConnectionError("connection closed") from None
                self.buffer += data.decode()
            else:
                self.buffer = self.buffer[end:].lstrip()
                return dict(message)

    def transact(self, steps: list[Json]) -> Json:
        self.send({"id": 0, "method": "transact", "params": ["kv", *steps]})
        while (message := self.receive()).get("method") == "echo":
            self.send({"id": message["id"], "result": message["params"], "error": None})
        return message


def steps_of(op: Json) -> list[Json]:
    rows: Json = {"table": "Register", "where": [["key", "==", op["key"]]]}
    if op["f"] == "read":
        return [{"op": "select", **rows}, *BARRIER]
    if op["f"] == "write":
        row = {"key": op["key"], "value": op["value"]}
        return [{"op": "delete", **rows}, {"op": "insert", "table": "Register", "row": row}]
    old, new = op["value"]
    rows["where"].append(["value", "==", old])
    return [{"op": "update", "row": {"value": new}, **rows}, *BARRIER]


def perform(connection: Connection, op: Json) -> Json:
    response = connection.transact(steps_of(op))
    for part in [response, *(response.get("result") or [])]:
        if part and part.get("error"):
            return {"type": "info", "error": json.dumps(part)}
    result = response["result"][0]
    if op["f"] == "read":
        return {"type": "ok", "value": result["rows"][0]["value"] if result["rows"] else None}
    if op["f"] == "cas" and result["count"] == 0:
        return {"type": "fail", "error": "mismatch"}
    return {"type": "ok"}


def main() -> None:
    connection = None
    for op in map(json.loads, sys.stdin):
        try:
            connection = connection or Connection(sys.argv[1])
            answer = perform(connection, op)
        except OSError as error:
            answer = {"type": "info" if connection else "fail", "error": str(error)}
            if connection:
                connection.socket.close()
            connection = None
        print(json.dumps({"id": op["id"], **answer}), flush=True)


if __name__ == "__main__":
    main()
