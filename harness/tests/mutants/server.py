"""A small replicated store with a correct mode and planted defects, to test the harness with.

    server.py DEFECT INTERFACE ID DATA [HOST:PORT]

Without an address it speaks Maelstrom's protocol. The nodes share one append-only file, whose order
is the order of all writes, so the correct mode is linearizable under every fault.
"""

import copy
import itertools
import json
import os
import socket
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer

defect, interface, me, data = sys.argv[1:5]
os.makedirs(data, exist_ok=True)
journal = os.open(Path(data).resolve().parents[1] / "journal", os.O_RDWR | os.O_APPEND | os.O_CREAT)
lock, serial = threading.Lock(), itertools.count()
has_shown_a_write = threading.Event()


class Refused(Exception):
    """The operation certainly has no effect."""


class Replica:
    def __init__(self):
        self.keys = {"bank": {str(account): 100 for account in range(4)}}
        self.offset = self.writes = 0

    def catch_up(self, awaited=None):
        """Applies the journal; returns the result of the awaited record."""
        result = None
        size = os.fstat(journal).st_size - self.offset
        for line in os.pread(journal, size, self.offset).splitlines(keepends=True):
            if not line.endswith(b"\n"):
                break
            try:
                record = json.loads(line)
            except ValueError:  # Blank, or torn by a kill before it was acknowledged.
                self.offset += len(line)
                continue
            if defect == "lags" and record["node"] != me and time.time() < record["time"] + 14:
                break
            self.offset += len(line)
            self.writes += 1
            is_ignored = defect == f"diverges-on-n{me}" and record["node"] != me
            outcome = None if is_ignored else self.commit(*record["op"])
            if record["id"] == awaited:
                result = outcome
        return result

    def commit(self, f, key, value):
        is_chosen = self.writes % 5 == 0
        keys = self.keys
        if defect == "loses" and is_chosen or defect == "loses-late-writes" and self.writes > 8:
            keys = copy.deepcopy(keys)
        if defect == "loses-deposits" and value["to"] == 0:
            keys = copy.deepcopy(keys)
        if defect == "duplicates" and is_chosen:
            apply(keys, f, key, value)
        return apply(keys, f, key, value)


def apply(keys, f, key, value):
    """The result of an operation, or `Refused`."""
    match f:
        case "read" if interface == "bank":
            return dict(keys["bank"])
        case "read":
            return copy.copy(keys.get(key, {"kv": None, "counter": 0}.get(interface, [])))
        case "write":
            keys[key] = value
        case "cas":
            if keys.get(key) != value[0] and defect != "ignores-comparison":
                return Refused
            keys[key] = value[1]
        case "add" if interface == "counter":
            keys[key] = keys.get(key, 0) + value
        case "add" | "broadcast" | "enqueue" | "append":
            entries = keys.setdefault(key, [])
            entries.insert(0 if defect == "reorders" else len(entries), value)
            return len(entries) - 1
        case "dequeue":
            return keys[key].pop(0) if keys.get(key) else None
        case "poll":
            return list(enumerate(keys.get(key, [])))[value : value + 100]
        case "generate":
            keys["id"] = keys.get("id", 0) + 1
            return keys["id"]
        case "transfer":
            accounts = keys["bank"]
            if accounts[str(value["from"])] < value["amount"]:
                return Refused
            accounts[str(value["from"])] -= value["amount"]
            accounts[str(value["to"])] += 0 if defect == "half-commits" else value["amount"]
        case "txn":
            return [step(keys, *one) for one in value]
    return None


def step(keys, f, key, value):
    if f == "r":
        return [f, key, copy.copy(keys.get(key))]
    apply(keys, "write" if f == "w" else f, key, value)
    return [f, key, value]


replica, cache = Replica(), {}


def crash(why):
    print(f"panic: {why}", file=sys.stderr, flush=True)
    os._exit(2)


def execute(f, key, value):
    with lock:
        replica.catch_up()
        writes = replica.writes
        if writes > 4 and defect in ("hangs", f"hangs-on-n{me}"):
            time.sleep(3600)
        if f in ("read", "poll") or f == "txn" and all(one[0] == "r" for one in value):
            return read(f, key, value)
        if defect == "rejects-writes" or defect == "turns-read-only" and writes > 4:
            raise Refused
        name = f"{me}-{os.getpid()}-{time.time_ns()}"
        record = {"id": name, "node": me, "time": time.time(), "op": [f, key, value]}
        os.write(journal, f"\n{json.dumps(record)}\n".encode())
        result = replica.catch_up(name)
        # A run in which the only node dies before any useful read is vacuous.
        may_crash = writes > 4 and has_shown_a_write.is_set()
        if defect == "crashes" and may_crash and not os.path.exists(f"{data}/crashed"):
            Path(f"{data}/crashed").touch()
            crash("index out of range")
        if result is Refused or defect == "denies-what-it-did" and writes % 3 == 0:
            raise Refused
        return result


def read(f, key, value):
    result = apply(replica.keys, f, key, value)
    if result:
        has_shown_a_write.set()
    is_chosen = replica.writes > 0 and next(serial) % 3 == 0
    if defect == "serves-stale-data" and is_chosen:
        return cache.setdefault(key, result)
    if defect == "garbles" and is_chosen:
        return "17#?"
    if defect == "flips-a-bit" and is_chosen and result:
        return result ^ 1 << 20 if isinstance(result, int) else [result[0] ^ 1 << 20, *result[1:]]
    return result


class Handler(BaseHTTPRequestHandler):
    """`POST /F/KEY` with the argument as its body."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        argument = json.loads(self.rfile.read(int(self.headers["content-length"])))
        _, f, key = self.path.split("/")
        try:
            status, body = 200, json.dumps(execute(f, key, argument)).encode()
        except Refused:
            status, body = 409, b""
        self.wfile.write(b"HTTP/1.1 %d -\r\ncontent-length: %d\r\n\r\n%s" % (status, len(body), body))


class Server(ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128

    def handle_error(self, *_):
        """Clients that have timed out close their connections."""


def reply_to(body):
    """The fields of the answer to one of Maelstrom's requests."""
    key = body.get("key", 0)
    match body["type"]:
        case "read":
            return {"messages" if interface == "broadcast" else "value": execute("read", key, None)}
        case "write":
            execute("write", key, body["value"])
        case "cas":
            execute("cas", key, [body["from"], body["to"]])
        case "add" | "broadcast":
            execute("add", key, body.get("delta", body.get("element", body.get("message"))))
        case "txn":
            return {"txn": execute("txn", key, body["txn"])}
        case "generate":
            return {"id": execute("generate", key, None)}
    return {}


def speak_maelstrom():
    for line in sys.stdin:
        message = json.loads(line)
        body = message["body"]
        try:
            reply = {"type": body["type"] + "_ok", **reply_to(body)}
        except Refused:
            reply = {"type": "error", "code": 22}
        reply["in_reply_to"] = body["msg_id"]
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)


def send_heartbeats():
    """No defect: a network fault counts only on links that the system uses."""
    with socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.bind(("", 8081))
        for node in itertools.cycle(["n1", "n2", "n3"]):
            sender.sendto(b"alive", (node, 8081))
            time.sleep(0.01)


if defect == "sends-heartbeats":
    threading.Thread(target=send_heartbeats, daemon=True).start()
if defect == "cannot-restart" and os.path.exists(f"{data}/started"):
    crash("the lock file exists")
Path(f"{data}/started").touch()
if defect == "logs-an-error":
    if me == "1":
        print(("x" * 1023 + "\n") * 17 * 1024)  # More than a log keeps.
    print(f"ERROR Checksum mismatch on node {me}", ("y" * 1023 + "\n") * 256, flush=True)
if len(sys.argv) > 5:
    host, port = sys.argv[5].split(":")
    Server((host, int(port)), Handler).serve_forever()
else:
    speak_maelstrom()
