"""whole_disk_sync.py CALL DIRECTORY: registers in a mapped file, which only this call makes durable."""

import ctypes
import http.server
import mmap
import os
import sys

LIBC = ctypes.CDLL(None)
file, other = os.open(f"{sys.argv[2]}/values", os.O_RDWR | os.O_CREAT), os.open("/proc", os.O_RDONLY)
sync = {
    "sync": os.sync,
    "syncfs": lambda: LIBC.syncfs(file),
    "other": lambda: LIBC.syncfs(other),
    "pwritev2": lambda: os.pwritev(file, [bytes(values)], 0, os.RWF_DSYNC),
}[sys.argv[1]]
os.ftruncate(file, 8 * 4096)
values = memoryview(mmap.mmap(file, 0)).cast("q")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        key, _, value = self.path[1:].partition("/")
        slot = int(key) % len(values)
        if value:
            values[slot] = int(value) + 1
            sync()
        body = str(values[slot] - 1) if values[slot] else "nil"
        self.wfile.write(f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


http.server.socketserver.TCPServer.allow_reuse_address = True
http.server.socketserver.TCPServer(("", 8080), Handler).serve_forever()
