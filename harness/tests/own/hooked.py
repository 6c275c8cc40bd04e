"""Issues ids, and runs a statement before the tenth. Usage: STATEMENT"""

import itertools
import socketserver
import sys

ids = itertools.count(1)


class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        while self.request.recv(4096):
            body = b"%d" % next(ids)
            if body == b"10":
                exec("import ctypes, json, os, socket; libc = ctypes.CDLL(None)\n" + sys.argv[1], {})  # noqa: S102
            self.request.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))


socketserver.ThreadingTCPServer(("", 8080), Handler).serve_forever()
