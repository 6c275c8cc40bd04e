"""A node of witness.py that also uses a Unix socket of the first node.

usage: unix_peer.py NAME KIND DATA SHARED. The second node uses that socket, unless KIND is "own" or
"same-path". Every node sends UDP to the others, so that a partition has traffic to cut.
"""

import contextlib
import os
import runpy
import socket
import sys
import threading
import time
from pathlib import Path

NAME, KIND, DATA, SHARED = sys.argv[1:5]
IS_FIRST, IS_SECOND = NAME in ("n-1", "x"), NAME in ("n-2", "y")
IS_STREAM = KIND in ("lasting", "short")
NOTE = Path(SHARED, "socket-path")


def new_socket():
    return socket.socket(socket.AF_UNIX, socket.SOCK_STREAM if IS_STREAM else socket.SOCK_DGRAM)


def repeat(task):
    def forever():
        while True:
            with contextlib.suppress(OSError):
                task()
            time.sleep(0.01)

    threading.Thread(target=forever, daemon=True).start()


def serve():
    path = os.path.abspath(os.path.join(DATA if KIND in ("on-disk", "own", "short") else SHARED, "s"))
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)
    server, accepted = new_socket(), []
    server.bind("s" if KIND == "relative" else path)
    NOTE.write_text(path)
    if IS_STREAM:
        server.listen()
    if KIND == "lasting":
        repeat(lambda: accepted.append(server.accept()))
    else:
        repeat(lambda: server.accept()[0].close() if IS_STREAM else server.recv(1))


def call():
    path = NOTE.read_text()
    with new_socket() as client:
        client.connect(os.path.join(SHARED, "s") if NAME == "y" else path)
        client.send(b"x")
        if KIND in ("lasting", "connected"):
            threading.Event().wait()


def call_after_restart():
    """Only the socket that the first node binds during the cut is used."""
    first_start = NOTE.stat().st_mtime
    while NOTE.stat().st_mtime == first_start:
        time.sleep(0.01)
    repeat(call)
    threading.Event().wait()


def beat():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        for peer in ("x", "y", "z") if NAME in "xyz" else ("n-1", "n-2", "n-3"):
            sender.sendto(b"alive", (peer, 8080))


if IS_FIRST or KIND == "same-path":
    time.sleep(0.3 * int(NAME[-1]) if KIND == "same-path" else 0)
    serve()
if IS_FIRST if KIND in ("own", "same-path") else IS_SECOND:
    repeat(call_after_restart if KIND == "late" else call)
repeat(beat)
sys.argv[1:] = [NAME]
runpy.run_path(str(Path(__file__).with_name("witness.py")))
