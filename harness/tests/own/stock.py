"""A library that reserves items in Redis. BUG is `swallow`, `leak` or `deadlock`."""

import os
import socket
import threading

BUG = os.environ.get("BUG")


def encode(*words):
    return (f"*{len(words)}\r\n" + "".join(f"${len(it)}\r\n{it}\r\n" for it in words)).encode()


def call(*words):
    """Returns the first line of the reply."""
    with socket.create_connection(("db", 6379)) as connection:
        connection.sendall(encode(*words))
        reply = connection.makefile().readline().strip()
    if not reply:
        raise ConnectionError("the server has closed the connection")
    return reply


async def reserve_async(item):
    call("RPUSH", "reserved", item)


class Stock:
    def __init__(self):
        self.pool = threading.Semaphore(1)
        self.has_lost_connection = False

    def reserve(self, item):
        if not self.pool.acquire(timeout=None if BUG == "deadlock" else 0.1):
            raise TimeoutError("the pool is empty")
        self.has_lost_connection = False
        try:
            call("RPUSH", "reserved", item)
        except OSError as error:
            self.has_lost_connection, self.error = True, error
            if BUG == "deadlock":
                self.reserve(item)
            if BUG != "swallow":
                if BUG != "leak":
                    self.pool.release()
                raise
        self.pool.release()

    def try_reserve(self, item):
        try:
            self.reserve(item)
        except OSError:
            return False
        return True

    def has(self, item):
        return call("LPOS", "reserved", item).startswith(":")

    def find(self, item):
        if not self.has(item):
            raise LookupError(item)
