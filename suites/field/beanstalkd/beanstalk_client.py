"""Queues in beanstalkd, with one tube for each key."""

import json
import socket
import sys
from typing import Any

Json = dict[str, Any]


class Client:
    def __init__(self, host: str) -> None:
        self.socket = socket.create_connection((host, 11300), timeout=0.9)
        self.input = self.socket.makefile("rb")
        self.watched = "default"

    def line(self) -> list[str]:
        line = self.input.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("connection closed")
        return line.decode().split()

    def body(self, size: int) -> str:
        """Reads by length, so that a damaged job is reported instead of blocking its tube."""
        data = self.input.read(size + 2)
        if len(data) < size + 2:
            raise ConnectionError("connection closed")
        return data.removesuffix(b"\r\n").decode("latin-1")

    def call(self, command: str, *expected: str) -> list[str]:
        self.socket.sendall(f"{command}\r\n".encode())
        response = self.line()
        if response[0] not in expected:
            raise ConnectionError(" ".join(response))
        return response

    def perform(self, op: Json, answer: Json) -> None:
        """Updates the answer at each step, so that it is right if the next one raises."""
        tube = f"queue-{op['key']}"
        if op["f"] == "enqueue":
            body = str(op["value"])
            self.call(f"use {tube}", "USING")
            answer["type"] = "info"
            # A reservation of 1 s lets the job of a lost consumer return before the final reads.
            self.call(f"put 0 0 1 {len(body)}\r\n{body}", "INSERTED")
        else:
            if tube != self.watched:
                self.call(f"watch {tube}", "WATCHING")
                self.call(f"ignore {self.watched}", "WATCHING")
                self.watched = tube
            job = self.call("reserve-with-timeout 0", "RESERVED", "TIMED_OUT")
            value = None
            if job[0] == "RESERVED":
                value = self.body(int(job[2]))
                answer["type"] = "info"
                if self.call(f"delete {job[1]}", "DELETED", "NOT_FOUND") == ["NOT_FOUND"]:
                    answer.update(type="fail", error="the reservation expired")
                    return
            answer["value"] = value
        answer["type"] = "ok"


def main() -> None:
    client = None
    for op in map(json.loads, sys.stdin):
        answer = {"id": op["id"], "type": "fail"}
        try:
            client = client or Client(sys.argv[1])
            client.perform(op, answer)
        except OSError as error:
            answer["error"] = str(error)
            if client:
                client.input.close()
                client.socket.close()
            client = None
        print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    main()
