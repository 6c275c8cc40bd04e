"""A service that holds other people's orders, beside a key-value store and lists.

Any request that may write to something outside of /kv/ and /lists/ destroys the orders. So does a
write to a key below 1000, which somebody else may have.
"""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

values = {}


class Handler(BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        _, kind, key = (self.path + "/").split("/")[:3]
        if self.command != "GET":
            if kind not in ("kv", "lists") or int(key) < 1000:
                open(sys.argv[1], "w").close()
            values[kind, key] = json.loads(body or "null")
        text = json.dumps(values.get((kind, key))).encode()
        self.send_response(200)
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_PUT = do_POST = do_DELETE = answer

    def log_message(self, *_):
        pass


print("settings:", os.environ.get("API_KEY"), flush=True)
ThreadingHTTPServer(("0.0.0.0", 8080), Handler).serve_forever()
