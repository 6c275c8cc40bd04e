"""A store in memory that spills every secret into its log, its responses and its files.

Usage: spilling.py serve IP DATA | prepare DATA | print | order
The file secrets.txt has the secrets, separated by spaces.
"""

import contextlib
import gzip
import itertools
import os
import sys
import urllib.request
import uuid
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

SECRETS = Path("secrets.txt").read_text().split()
MARK = SECRETS[0][-6:]
VALUES, ORDERS, TOKENS, COUNTER = {}, [], set(), itertools.count()


def save(name, data):
    with open(name, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


def spill(secret):
    print("spilling", secret, flush=True)
    name, data = f"spilled-{next(COUNTER)}", f"{secret}\n".encode() * 20
    save(name, b"\0\xff" + data)
    save(f"{name}.gz", gzip.compress(data))
    save(f"{name}.block", b"header" + zlib.compress(data) + b"trailer")


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, status, body=""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def body(self):
        return self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()

    def do_POST(self):
        self.body()
        if self.path == "/login":
            return self.answer(200, f'{{"token": "issued-{uuid.uuid4().hex}-{MARK}"}}')
        ORDERS.append(self.path.split("/")[-1])
        self.answer(201)

    def do_GET(self):
        token = self.headers["X-Session"]
        if token and token not in TOKENS:
            TOKENS.add(token)
            spill(token)
        if self.path == "/orders":
            self.answer(200, "".join(f"{order}\n" for order in ORDERS))
        elif next(COUNTER) % 5 == 0:
            self.answer(500, " ".join([*SECRETS, token or ""]))
        elif self.path in VALUES:
            self.answer(200, VALUES[self.path])
        else:
            self.answer(404)

    def do_PUT(self):
        VALUES[self.path] = self.body()
        self.answer(204)


match sys.argv[1:]:
    case ["serve", ip, data]:
        os.chdir(data)
        save("harmless", b"listen = http://10.0.0.1:8080\0@\n")
        save(f"named-{SECRETS[0]}", b"")
        for secret in SECRETS:
            spill(secret)
        ThreadingHTTPServer((ip, 8080), Handler).serve_forever()
    case ["prepare", data]:
        os.chdir(data)
        spill(SECRETS[0])
    case ["print"]:
        print("spilling", *SECRETS)
    case ["order"]:
        print("spilling", *SECRETS)
        # The retry after a lost reply places the order twice.
        for _ in range(2):
            with contextlib.suppress(OSError):
                urllib.request.urlopen(f"http://api:8080/orders/{os.getpid()}", b"", timeout=5)
                break
