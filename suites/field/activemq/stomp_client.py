"""A client of one STOMP broker: stomp_client.py ADDRESS

A dequeue subscribes, acknowledges at most one message, and unsubscribes.
"""

import json
import select
import socket
import sys
from dataclasses import dataclass

# STOMP cannot ask whether a queue is empty.
EMPTY_AFTER_SECONDS = 0.3


@dataclass
class Frame:
    command: str
    headers: dict[str, str]
    body: str


class Broker:
    def __init__(self, address: str) -> None:
        self.connection = socket.create_connection((address, 61613))
        self.connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
        self.buffer = b""
        self.send("CONNECT", [f"host:{address}", "accept-version:1.2"])
        self.receive()

    def send(self, command: str, headers: list[str], body: str = "") -> None:
        self.connection.sendall("\n".join([command, *headers, "", f"{body}\0"]).encode())

    def receive(self, seconds: float | None = None) -> Frame | None:
        while b"\0" not in self.buffer:
            if not select.select([self.connection], [], [], seconds)[0]:
                return None
            if not (data := self.connection.recv(4096)):
                raise OSError("the broker has closed the connection")
            self.buffer += data
        text, _, self.buffer = self.buffer.partition(b"\0")
        head, _, body = text.decode().lstrip().partition("\n\n")
        command, *lines = head.splitlines()
        frame = Frame(command, dict(line.split(":", 1) for line in lines), body)
        if command == "ERROR":
            raise OSError(frame.headers.get("message", body))
        return frame

    def request(self, command: str, headers: list[str], body: str = "") -> None:
        """Waits for the receipt. The broker redelivers the messages that are skipped here."""
        self.send(command, [*headers, "receipt:done"], body)
        while (frame := self.receive()) and frame.command != "RECEIPT":
            pass

    def enqueue(self, queue: str, value: int) -> None:
        self.request("SEND", [f"destination:{queue}", "persistent:true"], str(value))

    def dequeue(self, queue: str, subscription: str) -> int | None:
        one_at_a_time = ["ack:client-individual", "activemq.prefetchSize:1"]
        self.send("SUBSCRIBE", [f"id:{subscription}", f"destination:{queue}", *one_at_a_time])
        message = self.receive(EMPTY_AFTER_SECONDS)
        while message and message.headers["subscription"] != subscription:
            message = self.receive(EMPTY_AFTER_SECONDS)
        if message:
            self.request("ACK", [f"id:{message.headers['ack']}"])
        self.request("UNSUBSCRIBE", [f"id:{subscription}"])
        return int(message.body) if message else None


def main() -> None:
    broker = None
    for line in sys.stdin:
        operation = json.loads(line)
        queue = f"/queue/{operation['key']}"
        reply: dict[str, object] = {"type": "ok"}
        try:
            broker = broker or Broker(sys.argv[1])
            if operation["f"] == "enqueue":
                broker.enqueue(queue, operation["value"])
            else:
                reply["value"] = broker.dequeue(queue, str(operation["id"]))
        except OSError as error:
            reply = {"type": "info" if broker else "fail", "error": str(error)}
            broker = None
        print(json.dumps({"id": operation["id"]} | reply), flush=True)


main()
