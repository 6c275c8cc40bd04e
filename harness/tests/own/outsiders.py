"""Nodes of witness.py that also use a program outside of the cluster, and such programs.

usage: outsiders.py node PEER OUTSIDER NAME   sends UDP to its peer, and requests to the outsider
       outsiders.py relay NEXT                passes each request on, in another encoding
       outsiders.py proxy NEXT                passes each request on as it is
       outsiders.py collector NODE            answers each request, and then calls a node for its own reasons
       outsiders.py sink NODE                 the same, but it never answers

NEXT and OUTSIDER may end in a port. An outsider listens on the one that follows its arguments.
"""

import base64
import contextlib
import runpy
import socket
import sys
import threading
import time
from pathlib import Path

PORT = 7946
KIND, TARGET = sys.argv[1:3]


def repeat(task, pause):
    def forever():
        while True:
            with contextlib.suppress(OSError):
                task()
            time.sleep(pause)

    threading.Thread(target=forever, daemon=True).start()


def call(address, data):
    host, _, port = address.partition(":")
    with socket.create_connection((host, port or PORT), 1) as connection:
        connection.sendall(data)
        return connection.makefile("rb").read()


def beat():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.sendto(b"alive", (TARGET, PORT))


def serve():
    with server.accept()[0] as connection:
        request = connection.recv(999)
        if KIND == "relay":
            request = base64.b64encode(request)
        connection.sendall(b"ok" if KIND == "node" else call(TARGET, request))


def scrape():
    """A collector closes the connection last, so that its caller cannot be waiting meanwhile."""
    with server.accept()[0] as connection:
        connection.recv(999)
        if KIND == "collector":
            connection.sendall(b"ok")
        time.sleep(0.05)
        call(TARGET, b"metrics")


server = socket.create_server(("", int(sys.argv[3]) if len(sys.argv) == 4 else PORT))
repeat(scrape if KIND in ("collector", "sink") else serve, 0)
if KIND != "node":
    threading.Event().wait()
heartbeats = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
heartbeats.bind(("", PORT))
repeat(beat, 0.05)
OUTSIDER, sys.argv[1:] = sys.argv[3], sys.argv[4:]
if sys.argv[1] in ("y", "n-1"):
    repeat(lambda: call(OUTSIDER, b"news"), 0.1)
runpy.run_path(str(Path(__file__).with_name("witness.py")))
