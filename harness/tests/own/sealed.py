"""A store that has to be initialized once and unsealed after each start: sealed.py ADDRESS DATA"""

import json
import secrets
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

DATA = Path(sys.argv[2])
KEY = DATA / "key"
unsealed = False


class Handler(BaseHTTPRequestHandler):
    def respond(self, status, body=""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def do_GET(self):
        file = DATA / self.path.strip("/")
        if not unsealed:
            self.respond(503, "sealed")
        elif self.path == "/health":
            self.respond(200)
        elif self.headers["X-Key"] != KEY.read_text():
            self.respond(403)
        else:
            self.respond(200, file.read_text()) if file.exists() else self.respond(404)

    def do_PUT(self):
        global unsealed
        body = self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()
        if self.path == "/init":
            KEY.write_text(f'issued"{secrets.token_hex(8)}')
            print("the key is", KEY.read_text(), flush=True)
            self.respond(200, json.dumps({"key": KEY.read_text()}))
        elif self.path == "/unseal":
            unsealed = json.loads(body)["key"] == KEY.read_text()
            self.respond(200 if unsealed else 400, "" if unsealed else "wrong key")
        elif not unsealed:
            self.respond(503, "sealed")
        else:
            (DATA / "draft").write_text(body)
            (DATA / "draft").rename(DATA / self.path.strip("/"))
            self.respond(204)

    def log_message(self, *_):
        pass


HTTPServer((sys.argv[1], 8080), Handler).serve_forever()
