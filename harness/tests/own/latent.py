"""latent.py BUG DATA ADDRESS PRIMARY: registers in files on one node, with bugs that begin at a restart."""

import itertools
import os
import signal
import socket
import sys
import threading
import time
import traceback

bug, data, address, primary = sys.argv[1:]
os.chdir(data)
# The other nodes begin to serve late, and never do so again after a restart.
bug = "none" if bug == "warms-up" and address == primary else bug
is_warming_up, started = bug == "warms-up", time.monotonic()
if not os.path.exists("keys"):
    os.mkdir("keys")
    bug = "none"
lock = threading.Lock()
# A file for the faults that damage one.
with open("starts", "a") as starts:
    for _ in range(4):
        print(os.urandom(4096).hex(), file=starts, flush=True)
        os.fsync(starts)


def answer(path):
    key, *value = path.split("/")[1:]
    if key == "segfault":
        signal.raise_signal(signal.SIGSEGV)
    if key == "freeze":
        os.mkdir("frozen")
        return 200, ""
    is_read_only = bug == "read-only" or os.path.exists("frozen")
    if bug == "zombie" or is_read_only and value or bug == "odd-keys" and int(key) % 2:
        return 503, ""
    if bug == "flaps" and time.monotonic() % 1 < 0.5:
        return 503, ""
    if bug == "warms-up" or is_warming_up and time.monotonic() < started + 2:
        return 503, ""
    if address != primary:
        return 307, ""
    if key == "all":
        return 200, "\n".join(os.listdir("keys"))
    if value:
        with open("new", "w") as file:
            file.write(value[0])
        os.rename("new", f"keys/{key}")
    if not os.path.exists(f"keys/{key}"):
        return 404, ""
    with open(f"keys/{key}") as file:
        return 200, file.read()


def serve(connection):
    try:
        while request := connection.recv(4096).decode():
            while "\r\n\r\n" not in request and (more := connection.recv(4096)):
                request += more.decode()
            path = request.split()[1]
            if bug == "hangs" and path.count("/") == 2:
                continue
            if bug == "slow":
                time.sleep(0.4)
            with lock:
                status, body = answer(path)
            headers = f"Location: http://{primary}:8080{path}\r\nContent-Length: {len(body)}"
            connection.sendall(f"HTTP/1.1 {status} -\r\n{headers}\r\n\r\n{body}".encode())
    except ConnectionError:
        pass
    connection.close()


def divide():
    try:
        return 1 / 0
    except ZeroDivisionError:
        if bug == "thread":
            raise
        traceback.print_exc()


if bug in ("thread", "handled"):
    threading.Thread(target=divide).start()
if bug == "timer":
    threading.Timer(60, lambda *keys: [os.remove(f"keys/{key}") for key in keys], os.listdir("keys")).start()
listener = socket.create_server((address, 8080))
for count in itertools.count():
    connection, _ = listener.accept()
    if bug == "drops" and count % 2:
        connection.close()
    else:
        threading.Thread(target=serve, args=[connection]).start()
