"""Issues ids, and logs between reading and incrementing its counter. Usage: locked|racy"""

import contextlib
import os
import socketserver
import sys
import threading
import time

lock = threading.Lock() if sys.argv[1] == "locked" else contextlib.nullcontext()


class Handler(socketserver.BaseRequestHandler):
    last = 0

    def handle(self):
        while self.request.recv(4096):
            with lock:
                issued = Handler.last + 1
                began = time.monotonic()
                os.write(2, b"issued\n")
                # Only a stalled write may lose an update, not a brief preemption.
                if time.monotonic() - began < 0.002:
                    issued = Handler.last + 1
                Handler.last = issued
            body = b"%d" % issued
            self.request.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


socketserver.ThreadingTCPServer(("", 8080), Handler).serve_forever()
