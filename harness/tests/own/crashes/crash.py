"""crash.py MODE: fails in one way, so that tests can read what the runtime prints."""

import asyncio
import multiprocessing
import socket
import socketserver
import sys
import threading
import traceback

mode = sys.argv[1]


def apply(*_):
    assert mode not in ("assert", "handled"), "no term"
    raise BrokenPipeError(32, "Broken pipe") if mode == "hangup" else KeyError("term")


async def task():
    apply()


async def forget_task():
    asyncio.get_running_loop().create_task(task())
    await asyncio.sleep(0.01)


if mode in ("thread", "assert"):
    threading.Thread(target=apply).start()
elif mode == "child":
    multiprocessing.get_context("fork").Process(name="log compactor", target=apply).start()
elif mode == "task":
    asyncio.run(forget_task())
elif mode in ("handler", "hangup"):
    server = socketserver.TCPServer(("127.0.0.1", 0), apply)
    with socket.create_connection(server.server_address):
        server.handle_request()
else:
    try:
        apply()
    except AssertionError:
        traceback.print_exc()
