"""A store that accepts writes, and cannot return a key once it has a value."""

from http.server import BaseHTTPRequestHandler, HTTPServer

written = set()


class Handler(BaseHTTPRequestHandler):
    def do_PUT(self):
        written.add(self.path.split("?")[0])
        self.send_response(204)
        self.end_headers()

    def do_GET(self):
        self.send_error(503 if self.path in written else 404)


HTTPServer(("", 8080), Handler).serve_forever()
