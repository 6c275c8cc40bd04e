"""A one-node store with four bugs that can be planted together.

    four_bugs.py HOST DATA BUG,...

stale-lock  the first start after every crash panics, and the second succeeds
no-sync     writes are not synced, so a power failure loses them
watchdog    it panics when it has been paused
epoch       it never starts again after its second crash, and stale-lock comes first
"""

import os
import selectors
import signal
import socket
import sys
import time

host, data, bugs = sys.argv[1:]


def panic(message: str) -> None:
    os.write(2, f"thread 'main' panicked at src/store.rs:1:1:\n{message}\n".encode())
    os._exit(101)


def create(name: str) -> int:
    file = os.open(f"{data}/{name}", os.O_RDWR | os.O_CREAT | os.O_APPEND)
    os.fsync(os.open(data, os.O_RDONLY))
    return file


def answer(key: str, value: str = "") -> str:
    if value:
        record = f"\n{key} {value} .".encode()
        while record:  # A disk error can cause a short write.
            record = record[os.write(log, record) :]
        if "no-sync" not in bugs:
            os.fsync(log)
        values[key] = value
    status, body = (200, values[key]) if key in values else (404, "")
    return f"HTTP/1.1 {status} X\r\nContent-Length: {len(body)}\r\n\r\n{body}"


if "stale-lock" in bugs and os.path.exists(f"{data}/lock"):
    os.unlink(f"{data}/lock")
    panic("the lock is held")
epoch = sum(name.startswith("epoch") for name in os.listdir(data))
if "epoch" in bugs and epoch >= 2:
    panic("the epoch overflows")
if epoch > 0:
    os.write(2, f"assertion failed: epoch {epoch} was not closed\n".encode())
create(f"epoch-{epoch}")
create("lock")
log = create("log")
if "no-sync" not in bugs:
    os.fsync(log)
records = map(str.split, os.pread(log, 1 << 26, 0).decode().splitlines())
values = {record[0]: record[1] for record in records if record[2:] == ["."]}

listener, selector = socket.create_server((host, 8080)), selectors.DefaultSelector()
selector.register(listener, selectors.EVENT_READ)
# The signal stays pending, and tells a pause from a stall of a busy machine.
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCONT])
while True:
    before = time.monotonic()
    ready = selector.select(0.1)
    is_late = "watchdog" in bugs and time.monotonic() > before + 0.4
    if is_late and signal.SIGCONT in signal.sigpending():
        panic("the watchdog has expired")
    for entry, _ in ready:
        connection = entry.fileobj
        if connection is listener:
            selector.register(listener.accept()[0], selectors.EVENT_READ, bytearray())
            continue
        try:
            received = connection.recv(1 << 16)
            entry.data.extend(received)
            if entry.data.endswith(b"\r\n\r\n"):
                connection.sendall(answer(*entry.data.decode().split()[1].split("/")[1:]).encode())
                entry.data.clear()
        except ConnectionError:
            received = b""
        if not received:
            selector.unregister(connection)
            connection.close()
