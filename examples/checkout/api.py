"""POST /orders/ID charges an order, stores it, and queues it for shipping. Usage: api.py BUG"""

import contextlib
import socket
import sys
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import Request, urlopen

BUG = sys.argv[1]
STORE_AND_QUEUE = """
    if redis.call('SADD', 'orders', ARGV[1]) == 1 then redis.call('RPUSH', 'shipping', ARGV[1]) end
    return 0"""

pool = threading.Semaphore(1)


def redis(*words: str) -> None:
    request = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
    if not pool.acquire(timeout=1):
        raise TimeoutError("no free connection")
    reply = b""
    try:
        with socket.create_connection(("db", 6379), timeout=3) as db:
            db.sendall(request.encode())
            reply = db.recv(100)
    finally:
        if reply or BUG != "leak":
            pool.release()
    if not reply.startswith(b":"):
        raise ConnectionError(reply)


def charge(order: str) -> None:
    for _ in range(3):
        headers = {"Idempotency-Key": str(uuid.uuid4()) if BUG == "new-key" else order}
        request = Request("http://provider:9000/charges", order.encode(), headers)
        with contextlib.suppress(OSError), urlopen(request, timeout=3):
            return
    raise ConnectionError("the provider is unavailable")


def store(order: str) -> None:
    if BUG == "dual-write":
        redis("SADD", "orders", order)
        redis("RPUSH", "shipping", order)
    else:
        redis("EVAL", STORE_AND_QUEUE, "0", order)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        order, status = self.path.removeprefix("/orders/"), 201
        try:
            charge(order)
            store(order)
        except OSError as error:
            self.log_error("order %s failed: %s", order, error)
            status = 503
        self.send_response(status)
        self.end_headers()


ThreadingHTTPServer(("", 8080), Handler).serve_forever()
