"""A mock Kubernetes namespace whose three pods serve one correct register store on loopback.

    kubernetes.py FEATURES COMMAND...

runs the command with nothing but a mock `kubectl` on its PATH, after replacing PORT in
tribunal.toml. FEATURES is a comma-separated list of the words that this file looks for.
"""

import itertools
import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import StreamRequestHandler, ThreadingTCPServer
from typing import Any

FEATURES = sys.argv[1].split(",")
KIND = "DaemonSet" if "daemonset" in FEATURES else "StatefulSet"
KUBECTL = """#!{python} -IS
import _socket, json, sys
request = [sys.argv[2:], json.load(sys.stdin) if "-f" in sys.argv else None]
api = _socket.socket()
api.connect(("127.0.0.1", {port}))
api.sendall(json.dumps(request).encode() + b"\\n")
for line in open(api.fileno()):
    sys.exit(line) if line.startswith("Error") else print(line, end="", flush=True)
"""

Json = dict[str, Any]
serial = itertools.count()
changed = threading.Condition()
pods: dict[str, Json] = {}
changes: list[str] = []
lease: Json = {}
registers: dict[str, str] = {}


def publish(pod: Json, change: str = "MODIFIED") -> None:
    with changed:
        changes.append(json.dumps({"type": change, "object": pod}))
        changed.notify_all()


def set_ready(pod: Json, is_ready: bool) -> None:
    pod["status"]["conditions"] = [{"type": "Ready", "status": str(is_ready)}]
    publish(pod)


def running(name: str, restarts: int) -> Json:
    start = {"containerID": f"mock://{next(serial)}", "state": {"running": {}}}
    return {"name": name, "restartCount": restarts} | start


def add_pod(name: str) -> Json:
    owner = {"kind": KIND, "name": "db", "controller": True}
    server = {
        "name": "server",
        "livenessProbe": {},
        "ports": [{"name": "api", "containerPort": store.server_port}],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    identity = {"name": name, "uid": str(next(serial))}
    pods[name] = {
        "metadata": identity | {"labels": {"app": "db"}, "ownerReferences": [owner]},
        "spec": {
            "containers": [{"name": "metrics"}, server],
            "initContainers": [{"name": "mesh", "restartPolicy": "Always"}],
            "volumes": [{"name": "data", "emptyDir": {}}],
        },
        "status": {
            "podIPs": [{"ip": "127.0.0.1"}],
            "containerStatuses": [running("metrics", 0), running("server", 0)],
        },
    }
    return pods[name]


def remove_pod(name: str, options: Json, how: str) -> Json:
    pod = pods.pop(name)
    assert options["preconditions"]["uid"] == pod["metadata"]["uid"]
    pod["metadata"]["deletionTimestamp"] = "2025-01-01T00:00:00Z"
    publish(pod, "DELETED")
    ready = sum(it["status"]["conditions"][0]["status"] == "True" for it in pods.values())
    print(f"mock: {how}, leaving {ready} Ready", file=sys.stderr)
    successor = add_pod(name if KIND == "StatefulSet" else f"db-{next(serial)}")
    set_ready(successor, False)
    threading.Timer(1, set_ready, [successor, True]).start()
    return {}


def disturb() -> None:
    """What happens to db-1 by itself, at the first write of the run."""
    pod = pods["db-1"]
    if "unready" in FEATURES:
        set_ready(pod, False)
    if "relabel" in FEATURES:
        publish(pod, "DELETED")
    for position, name in enumerate(["metrics", "server"]):
        if f"restart-{name}" in FEATURES:
            ended = {"lastState": {"terminated": {"exitCode": 137}}}
            pod["status"]["containerStatuses"][position] = running(name, 1) | ended
            publish(pod)


def update_lease(verb: str, body: Json) -> object:
    if verb in ("create", "replace"):
        version = lease.get("metadata", {}).get("resourceVersion", "")
        if body["metadata"].get("resourceVersion", "") != version:
            return "Error from server (Conflict): the object has been modified"
        lease.update(body, metadata=body["metadata"] | {"resourceVersion": version + "1"})
        if version == "1" and "lost-reply" in FEATURES:
            return "Error from server: request timed out"
        if version == "11":
            print("mock: the Lease was renewed again", file=sys.stderr)
    elif verb == "delete":
        print("mock: released the Lease", lease["metadata"], file=sys.stderr)
    elif "renewed" in FEATURES:
        lease["spec"]["renewTime"] = f"2999-01-01T00:00:00.{next(serial):06}Z"
    return lease or "Error from server (NotFound): no such Lease"


def read(resource: str) -> object:
    selector, port = {"app": "db"}, {"port": 18080, "targetPort": "api"}
    service = {"metadata": {"name": "db"}, "spec": {"selector": selector, "ports": [port]}}
    probed = "metrics" if "sidecar-probe" in FEATURES else "server"
    wanted = 4 if "degraded" in FEATURES else 3
    return {
        "namespace": {"metadata": {"labels": {"tribunal/allow-faults": "true"}}},
        "statefulset": {"spec": {"replicas": wanted, "selector": {"matchLabels": selector}}},
        "daemonset": {"status": {"desiredNumberScheduled": wanted}},
        "pods": {"items": list(pods.values())},
        "services": {"items": [service]},
        "events": {"items": [{"message": f"Container {probed} failed liveness probe"}]},
    }[resource]


def log_lines(words: list[str]) -> Iterator[str]:
    """The first stream always ends early."""
    is_first = "--tail=0" in words
    if is_first or "log-rotated" not in FEATURES:
        yield "2025-01-01T00:00:01.000000000Z serving"
    if not is_first:
        yield "2025-01-01T00:00:02.000000000Z panic"
        if "--follow" in words:
            threading.Event().wait()


def respond(words: list[str], body: Json) -> Iterator[object]:
    path = words[words.index("--raw") + 1].split("/") if "--raw" in words else []
    if "--watch" in words:
        with changed:
            seen = len(changes)
            current = [json.dumps({"type": "ADDED", "object": pod}) for pod in pods.values()]
        yield from current
        for position in itertools.count(seen):
            with changed:
                while len(changes) <= position:
                    changed.wait()
            yield changes[position]
    elif words[0] == "logs":
        yield from log_lines(words)
    elif "leases" in path:
        yield update_lease(words[0], body)
    elif "eviction" in path and "budget" in FEATURES:
        yield "Error from server (TooManyRequests): it would violate the pod's disruption budget."
    elif "eviction" in path and "webhook" in FEATURES:
        print("mock: marked for a restart", flush=True)
        yield 'Error from server: admission webhook "drain.example" denied the request: later'
    elif "eviction" in path:
        yield remove_pod(path[-2], body["deleteOptions"], "evicted")
    elif words[0] == "delete":
        yield remove_pod(path[-1], body, "deleted")
    elif path:
        yield {"resources": [{"name": "pods/eviction"}]}
    elif words[0] == "create":
        for review in body["items"]:
            yield not ("old-role" in FEATURES and "eviction" in json.dumps(review))
    elif any("tribunal/created-for" in word for word in words):
        yield {"items": []}
    else:
        yield read(words[3])


class ApiServer(StreamRequestHandler):
    def handle(self) -> None:
        for part in respond(*json.loads(self.rfile.readline())):
            try:
                self.wfile.write(f"{part if isinstance(part, str) else json.dumps(part)}\n".encode())
            except OSError:
                return


class Registers(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        value = registers.get(self.path, "").encode()
        self.send_response_only(200 if value else 404)
        self.send_header("Content-Length", str(len(value)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(value)

    def do_PUT(self) -> None:
        self.path, value = self.path.rsplit("/", 1)
        with changed:
            if not registers:
                disturb()
            registers[self.path] = value
        self.do_GET()


ThreadingTCPServer.request_queue_size = ThreadingHTTPServer.request_queue_size = 64
store = ThreadingHTTPServer(("127.0.0.1", 0), Registers)
api = ThreadingTCPServer(("127.0.0.1", 0), ApiServer)
api.daemon_threads = True
for number in range(3):
    set_ready(add_pod(f"db-{number}"), True)
if "left-lease" in FEATURES:
    were_ready = json.dumps({"StatefulSet/db": 4 if "degraded" in FEATURES else 3})
    lease["metadata"] = {"resourceVersion": "7", "annotations": {"tribunal/ready-pods": were_ready}}
    lease["spec"] = {"holderIdentity": "ann", "renewTime": "2020-01-01T00:00:00Z"}
for listener in (store, api):
    threading.Thread(target=listener.serve_forever, daemon=True).start()
system, kubectl = Path("tribunal.toml"), Path("kubectl")
system.write_text(system.read_text().replace("PORT", str(store.server_port)))
kubectl.write_text(KUBECTL.format(python=sys.executable, port=api.server_address[1]))
kubectl.chmod(0o755)
sys.exit(subprocess.call(sys.argv[2:], env=os.environ | {"PATH": str(Path.cwd())}))
