"""A threaded Maelstrom store for the simulator: n0 keeps the data, and the others forward to it.
Its log depends on clocks, randomness, addresses and the order of threads.

threaded.py DEFECT DIRECTORY
"""

import json
import mmap
import os
import random
import socket
import subprocess
import sys
import threading
import time

defect, directory = sys.argv[1:]
path = os.path.join(directory, "values")
lock, output_lock = threading.Lock(), threading.Lock()
me, waiting, cache, seen = None, {}, {}, set()
journal = os.open(path, os.O_RDWR | os.O_CREAT)
if defect.startswith("maps"):
    os.ftruncate(journal, 1 << 18)
    os.fsync(journal)
    mapping = mmap.mmap(journal, 0)
with open(path, "rb") as file:
    stored = file.read().rstrip(b"\0")
values, length = dict(map(json.loads, stored.splitlines())), len(stored)
os.fsync(journal)


def write_line(stream, text):
    with output_lock:
        print(text, file=stream, flush=True)


def send(to, body):
    write_line(sys.stdout, json.dumps({"src": me, "dest": to, "body": body}))


def store(key):
    global length
    record = json.dumps([key, values[key]]).encode() + b"\n"
    if defect.startswith("maps"):
        mapping[length : length + len(record)] = record
    else:
        os.pwrite(journal, record, length)
    length += len(record)
    if not defect.endswith("unsynced"):
        mapping.flush() if defect == "maps" else os.fsync(journal)


def apply(body, acknowledge):
    key, kind = body["key"], body["type"]
    with lock:
        if kind != "write" and key not in values:
            return {"type": "error", "code": 20}
        if kind == "read":
            return {"type": "read_ok", "value": values[key]}
        if kind == "cas" and values[key] != body["from"]:
            return {"type": "error", "code": 22}
        values[key] = body.get("to", body.get("value"))
        if defect == "early-ack":
            acknowledge({"type": kind + "_ok"})
        store(key)
        return {"type": kind + "_ok"}


def forward(body):
    number, done = random.getrandbits(48), threading.Event()
    waiting[number] = [done]
    send("n0", body | {"msg_id": number})
    if done.wait(0.1):
        response = waiting.pop(number)[1]
        if response["type"] == "read_ok":
            cache[body["key"]] = response
        return response
    if defect == "stale" and body["type"] == "read" and body["key"] in cache:
        return cache[body["key"]]
    return {"type": "error", "code": 0}


def serve(source, body):
    write_line(sys.stderr, f"{time.time_ns()} {time.monotonic()} {hash(source)} {id(body)}")
    match defect:
        case "spins":
            while True:
                pass
        case "listens":
            socket.socket()
        case "crashes":
            write_line(sys.stderr, "out of order")
            os._exit(3)
        case "proxies" if me != "n0":
            write_line(sys.stdout, json.dumps({"src": source, "dest": "n0", "body": body}))
            return
        case "leaks":
            write_line(sys.stderr, os.stat(directory).st_ctime_ns)
        case "babbles":
            write_line(sys.stdout, "hello")

    def respond(response):
        send(source, response | {"in_reply_to": body["msg_id"]})

    respond(apply(body, respond) if me == "n0" else forward(body))


write_line(sys.stderr, subprocess.check_output("date +%N | cat", shell=True))
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        me = body["node_id"]
        if defect != "mute":
            send(message["src"], {"type": "init_ok", "in_reply_to": body["msg_id"]})
    elif "in_reply_to" not in body:
        if (message["src"], body["msg_id"]) in seen:
            write_line(sys.stderr, "a message arrived twice")
            os._exit(4)
        seen.add((message["src"], body["msg_id"]))
        threading.Thread(target=serve, args=(message["src"], body)).start()
    elif entry := waiting.get(body["in_reply_to"]):
        entry.append(body)
        entry[0].set()
