"""A durable one-node store that misbehaves after a crash.

    fragile.py MODE HOST DATA [STORE]

After a restart, `down` fails every request and `read-only` every write, for ever. `slow` fails
every request for 50 s, and `correct` none. With a fourth argument it is a front end, which passes
requests on to the store on that host.
"""

import os
import sys
import time
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Lock

mode, host, data, *store = sys.argv[1:]
has_crashed = os.path.exists(f"{data}/log")
log = os.open(f"{data}/log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
values = dict(line.split() for line in os.pread(log, 1 << 24, 0).decode().splitlines())
started, lock = time.monotonic(), Lock()


def answer(key, value=None):
    refuses = {"down": True, "read-only": value, "slow": time.monotonic() < started + 50}
    if has_crashed and refuses.get(mode):
        return 503, ""
    if store:
        connection = HTTPConnection(store[0], 8080)
        connection.request("POST", f"/{key}/{value or ''}")
        response = connection.getresponse()
        return response.status, response.read().decode()
    if value:
        os.write(log, f"{key} {value}\n".encode())
        values[key] = value
    return (200, values[key]) if key in values else (404, "")


class Handler(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def log_message(self, *_):
        pass

    def do_POST(self):
        with lock:
            status, body = answer(*self.path.split("/")[1:])
        self.send_response(status)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body.encode())


ThreadingHTTPServer((host, 8080), Handler).serve_forever()
