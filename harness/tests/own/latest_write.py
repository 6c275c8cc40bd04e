"""latest_write.py time|monotonic: registers that keep the latest write by this clock."""

import http.server
import socketserver
import sys
import time

now = getattr(time, sys.argv[1])
registers = {}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        key, _, value = self.path[1:].partition("/")
        stored = registers.get(key, (0, "nil"))
        registers[key] = max(stored, (now(), value)) if value else stored
        body = registers[key][1]
        self.wfile.write(f"HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


socketserver.TCPServer(("", 8080), Handler).serve_forever()
