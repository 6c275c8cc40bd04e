"""A seat reservation service: server.py ADDRESS DATA [racy]

With `racy` it checks that a seat is free before it takes the lock, so two passengers can get one seat.
"""

import json
import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

IS_RACY = sys.argv[3:] == ["racy"]
PATH = Path(sys.argv[2], "bookings")
lock = threading.Lock()
log = PATH.open("a")
seats = {seat: int(passenger) for seat, passenger in map(str.split, PATH.read_text().splitlines())}


def reserve(seat: str, passenger: int) -> bool:
    was_free = seat not in seats
    with lock:
        if not (was_free if IS_RACY else seat not in seats):
            return False
        log.write(f"{seat} {passenger}\n")
        log.flush()
        os.fsync(log.fileno())
        seats[seat] = passenger
        return True


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        passenger = int(self.rfile.read(int(self.headers["content-length"])))
        self.respond(201 if reserve(self.path.removeprefix("/seats/"), passenger) else 409, "")

    def do_GET(self) -> None:
        with lock:
            body = json.dumps(seats)
        self.respond(200, body)

    def respond(self, status: int, body: str) -> None:
        self.send_response(status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer((sys.argv[1], 8080), Handler).serve_forever()
