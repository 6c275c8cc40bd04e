"""What an operator does for a Vault cluster.

vault_operator.py initialize ADDRESS      once, on one server
vault_operator.py serve ADDRESS CONFIG    becomes a server, and unseals it
"""

import json
import os
import sys
import time
import urllib.request
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

# All nodes start in the directory of the system file.
UNSEAL_KEY = Path("unseal-key")
SERVERS = 3


def call(path: str, body: object = None, token: str = "") -> Any:
    data = None if body is None else json.dumps(body).encode()
    url = f"http://{sys.argv[2]}:8200/v1/{path}"
    request = urllib.request.Request(url, data, {"X-Vault-Token": token})
    with urllib.request.urlopen(request) as response:
        return json.loads(response.read() or "{}")


def wait_until(condition: Callable[[], object]) -> None:
    while True:
        with suppress(OSError):
            if condition():
                return
        time.sleep(0.2)


def initialize() -> None:
    secrets = call("sys/init", {"secret_shares": 1, "secret_threshold": 1})
    UNSEAL_KEY.write_text(secrets["keys"][0])
    root = secrets["root_token"]

    def voters() -> int:
        servers = call("sys/storage/raft/configuration", token=root)["data"]["config"]["servers"]
        return sum(server["voter"] for server in servers)

    wait_until(lambda: voters() == SERVERS)
    call("sys/mounts/secret", {"type": "kv-v2"}, root)
    call("auth/token/create", {"id": "field"}, root)
    wait_until(lambda: call("secret/config", token=root))


def serve() -> None:
    if os.fork() != 0:
        os.execvp("vault", ["vault", "server", "-config", sys.argv[3]])
    # Every start leaves a server sealed.
    wait_until(lambda: not call("sys/unseal", {"key": UNSEAL_KEY.read_text()})["sealed"])


{"initialize": initialize, "serve": serve}[sys.argv[1]]()
