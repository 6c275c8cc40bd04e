"""A store that applies a write, and only then redirects its client to a task: forwarding.py ADDRESS"""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

values = {}


class Handler(BaseHTTPRequestHandler):
    def respond(self, status, body=b"", **headers):
        self.send_response_only(status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if self.path.startswith("/tasks/"):
            self.respond(204)
        else:
            self.respond(200, values.get(self.path, b"null"))

    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        if self.path == "/accepted":
            self.respond(202, b"7")
        elif body:
            values[self.path] = body
            self.respond(307, Location="/accepted")

    def log_message(self, *_):
        pass


class Server(HTTPServer):
    def handle_error(self, *_):
        """Most connections are cut."""


Server((sys.argv[1], 8080), Handler).serve_forever()
