"""A replicated store of notes with an HTTP API, a log and a compaction.

notes.py IP DATA PRIMARY [FLAG...]; each flag plants a bug, or a harmless peculiarity.
"""

import json
import os
import random
import sys
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

ip, data, primary, *flags = sys.argv[1:]
LOG = f"{data}/log"
lock = threading.Lock()
notes: dict[str, str] = {}
# Every change since the first start, which a replica fetches.
changes: list[list[str]] = []


def apply(change):
    kind, name, argument = change
    if kind == "put":
        notes[name] = argument
    elif kind == "delete":
        notes.pop(name, None)
    elif name in notes:
        notes[argument] = notes.pop(name)


def commit(change):
    apply(change)
    changes.append(change)
    if change[0] != "rename" or "not-logged" not in flags:
        with open(LOG, "a") as log:
            log.write(json.dumps(change) + "\n")
            log.flush()
            os.fsync(log.fileno())


def compact():
    notes.clear()
    for change in changes:
        if change[0] != "delete" or "resurrects" not in flags:
            apply(change)


def follow():
    while True:
        time.sleep(0.02)
        try:
            with urllib.request.urlopen(f"http://{primary}:8080/changes/{len(changes)}", timeout=1) as response:
                fetched = json.load(response)
        except (OSError, ValueError):
            continue
        with lock:
            for change in fetched:
                is_skipped = change[0] == "rename" and "not-replicated" in flags
                commit(["delete", "", ""] if is_skipped else change)


def describe(name):
    note = {"name": name, "text": notes[name]}
    return note | {"age": time.monotonic()} if "varies" in flags else note


def listing():
    names = sorted(notes)
    if "varies" in flags:
        random.shuffle(names)
    if "never-quiet" in flags:
        names += ["tick"] * int(time.monotonic() * 10 % 50)
    return {"names": names, "node": ip} if "varies" in flags else {"names": names}


def respond(method, path, body):
    match method, path:
        case "GET", ["changes", first]:
            return 200, changes[int(first) :]
        case "GET", ["notes"]:
            return 200, listing()
        case "POST", ["compact"]:
            return 200, compact()
        case _, ["notes", name, *_] if name not in notes and method != "PUT":
            return 404, None
        case "GET", ["notes", name]:
            return 200, describe(name)
        case _ if ip != primary:
            return 405, None
        case "PUT", ["notes", name]:
            return 200, commit(["put", name, body["text"]])
        case "DELETE", ["notes", name]:
            return 200, commit(["delete", name, ""])
        case "POST", ["notes", name, "rename"]:
            return 200, commit(["rename", name, body["name"]])
    return 404, None


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def serve(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        if self.path == "/wait":
            time.sleep(60)
        with lock:
            status, result = respond(self.command, self.path.strip("/").split("/"), body)
            text = json.dumps(result).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def log_message(self, *_):
        pass


with open(LOG, "a+") as stored:
    stored.seek(0)
    lines = [line for line in stored if line.endswith("\n")]
    stored.truncate(sum(map(len, lines)))
os.fsync(os.open(data, os.O_RDONLY))
changes.extend(map(json.loads, lines))
for stored_change in changes:
    apply(stored_change)
if ip != primary:
    threading.Thread(target=follow, daemon=True).start()
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((ip, 8080), Handler).serve_forever()
