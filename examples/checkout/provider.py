"""A mock of a payment provider, which charges once for each idempotency key."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

charges: dict[str, bytes] = {}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        order = self.rfile.read(int(self.headers["Content-Length"]))
        charges.setdefault(self.headers["Idempotency-Key"], order)
        self.send_response(201)
        self.end_headers()

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"\n".join(charges.values()))


ThreadingHTTPServer(("", 9000), Handler).serve_forever()
