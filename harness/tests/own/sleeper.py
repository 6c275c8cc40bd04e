"""A register that waits until an absolute time before each response, as `time.sleep` does."""

import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

values = {}


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        time.sleep(0.001)
        _, key, *value = self.path.split("/")
        if value:
            values[key] = value[0]
        body = values.get(key, "").encode()
        self.send_response(200 if key in values else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


threading.Thread(target=time.sleep, args=[3600], daemon=True).start()
HTTPServer(("0.0.0.0", 8080), Handler).serve_forever()
