"""worker.py MODE HOST [KEY]: polls latent.py. The mode says what it does when a call fails."""

import contextlib
import pathlib
import socket
import sys
import threading
import time

mode, host, key = (*sys.argv[1:], "0")[:3]


def poll(method="POST"):
    with socket.create_connection((host, 8080), 1) as connection:
        connection.sendall(f"{method} /{key} HTTP/1.1\r\n\r\n".encode())
        connection.recv(4096)


def beat():
    while True:
        with contextlib.suppress(OSError):
            poll("PUT")
        time.sleep(1)


if mode == "beats":
    threading.Thread(target=beat, daemon=True).start()
if mode.endswith(".lock"):
    time.sleep(1e6 if pathlib.Path(mode).exists() else 0)
    pathlib.Path(mode).touch()

for _ in range({"once": 1, "recycles": 10, "idles": 10}.get(mode, 10**9)):
    try:
        poll()
    except OSError:
        assert mode != "asserts", "no connection"
        if mode == "exits":
            raise
        if mode == "logs":
            threading.Thread(target=poll).start()
        time.sleep(1e6 if mode in ("wedges", "beats") else 0)
    time.sleep(0.1)
time.sleep(1e6 if mode == "idles" else 0.5)
