"""Registers that n1 orders and copies to every member: members.py DATA ADDRESS PRIMARY MODE

MODE is `new`, `join` to copy the state of n1 first, or `forget`: a join without that copy.
`members.py leave|add|list PRIMARY ADDRESS` changes or prints the members. A removed node exits.
With BUG=returns, each join brings back the first members. With BUG=lists-NAME, a change adds that entry to the list.
With VERSION=2, copies are messages that version 1 ignores.
"""

import contextlib
import json
import os
import sys
import threading
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

values: dict[str, str] = {}
members = set(os.environ["PEERS"].split(","))
first_members = set(members)
version = os.environ.get("VERSION", "1")
lock = threading.Lock()


def ask(host: str, path: str) -> str:
    with contextlib.closing(HTTPConnection(host, 8080)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()


def tell(host: str, path: str) -> None:
    with contextlib.suppress(OSError):
        ask(host, path)


def answer(path: str) -> str | None:
    with lock if address == primary else contextlib.nullcontext():
        match path.split("/")[1:]:
            case ["read", key]:
                return values.get(key)
            case ["write", _, _] if address != primary:
                ask(primary, path)
            case ["write", key, value]:
                values[key] = value
                for member in members - {address}:
                    tell(member, f"/copy/{version}/{key}/{value}")
            case ["copy", needed, key, value] if needed <= version:
                values[key] = value
            case ["leave", member]:
                tell(member, "/exit")
                members.discard(member)
            case ["add", member]:
                members.add(member)
                if os.environ.get("BUG") == "returns":
                    members.update(first_members)
            case ["list", _]:
                extra = [os.environ.get("BUG", "")] if members != first_members else []
                return "\n".join([*members, *(it[6:] for it in extra if it.startswith("lists-"))])
            case ["exit"]:
                os._exit(3)
    return ""


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = json.dumps(values) if self.path == "/state" else answer(self.path)
        self.send_response_only(404 if body is None else 200)
        self.end_headers()
        self.wfile.write((body or "").encode())


if sys.argv[1] in ("leave", "add", "list"):
    print(ask(sys.argv[2], f"/{sys.argv[1]}/{sys.argv[3]}"))
    sys.exit()
data, address, primary, mode = sys.argv[1:]
# This fails unless the data of the former member is gone.
os.mkdir(f"{data}/identity{version}")
ThreadingTCPServer.allow_reuse_address = True
server = ThreadingTCPServer((address, 8080), Handler)
if mode == "join":
    values.update(json.loads(ask(primary, "/state")))
server.serve_forever()
