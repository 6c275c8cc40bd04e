"""A store with revisions, and its client: watched.py serve|connect ADDRESS BUG."""

import json
import socket
import socketserver
import sys
import threading
import time

MODE, ADDRESS, BUG = sys.argv[1], (sys.argv[2], 8080), sys.argv[3]
changes, lock = [], threading.Lock()


def perform(f, key, value):
    own = [[at, it[1]] for at, it in enumerate(changes, 1) if it[0] == key]
    if f == "put":
        changes.append((key, value))
        return len(changes)
    if f == "get":
        # A cache that is filled only for a hot key.
        if BUG == "hot-key" and [it[0] for it in changes[-40:]].count(key) > 30:
            return own[0]
        return own[-1] if own else [0, None]
    events = [it for it in own if it[0] >= value - (BUG == "repeats")]
    if BUG == "stalls" and len(own) > 20:
        return []
    return [it for it in events if BUG != "skips" or it[0] % 7]


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            op = json.loads(line)
            with lock:
                value = perform(op["f"], op["key"], op["value"])
            answer = {"id": op["id"], "type": "ok", "value": value}
            if BUG == "forgets" and op["f"] == "watch" and len(value) > 1:
                answer |= {"type": "fail", "error": "compacted"}
            self.wfile.write(json.dumps(answer).encode() + b"\n")


if MODE == "serve":
    socketserver.ThreadingTCPServer.request_queue_size = 64
    socketserver.ThreadingTCPServer(ADDRESS, Handler).serve_forever()
server = socket.create_connection(ADDRESS).makefile("rw")
for count, line in enumerate(sys.stdin):
    if BUG == "slow" and count == 3 and '"watch"' in line:
        time.sleep(1.5)
        print("still subscribed", file=sys.stderr)
    print(line.strip(), file=server, flush=True)
    print(server.readline().strip(), flush=True)
