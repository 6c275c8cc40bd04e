"""An S3 bucket that verifies signatures: objects.py ADDRESS BUG."""

import hashlib
import hmac
import re
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

objects = {}


def sha256(data):
    return hashlib.sha256(data).hexdigest()


class Handler(BaseHTTPRequestHandler):
    def is_signed(self, body):
        pattern = r"Credential=tester/(.*), SignedHeaders=(.*), Signature=(.*)"
        scope, names, given = re.search(pattern, self.headers["Authorization"]).groups()
        headers = [f"{it}:{self.headers[it]}" for it in names.split(";")]
        request = [self.command, self.path.replace(":", "%3A"), "", *headers, "", names, sha256(body)]
        digest = sha256("\n".join(request).encode())
        text = f"AWS4-HMAC-SHA256\n{self.headers['X-Amz-Date']}\n{scope}\n{digest}"
        key = b"AWS4not-a-secret"
        for part in [*scope.split("/"), text]:
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex() == given

    def answer(self, body):
        stored = objects.get(self.path, b"")
        if not self.is_signed(body):
            return 403, b"<Code>SignatureDoesNotMatch</Code>"
        if sys.argv[2] == "vanishing" and len(objects) > 12 or "/tribunal" not in [self.path, *objects]:
            return 404, b"<Code>NoSuchBucket</Code>"
        if self.command == "GET":
            return (200, stored) if stored else (404, b"<Code>NoSuchKey</Code>")
        is_met = self.headers["If-Match"] in (None, f'"{sha256(stored)}"')
        if not is_met and sys.argv[2] != "unconditional":
            return 412, b"<Code>PreconditionFailed</Code>"
        overwrites = sys.argv[2] == "ignoring" or sys.argv[2] == "overwriting" and body == b"6"
        if stored and self.headers["If-None-Match"] and not overwrites:
            return 412, b"<Code>PreconditionFailed</Code>"
        if body.endswith(b"7"):
            return 200, b"<Error><Code>SlowDown</Code></Error>"
        if body.endswith(b"9") and self.headers["If-Match"]:
            return 409, b"<Code>ConditionalRequestConflict</Code>"
        objects[self.path] = body
        return 200, b""

    def do_GET(self):
        length = int(self.headers["Content-Length"] or 0)
        status, body = self.answer(self.rfile.read(length))
        self.send_response_only(status)
        self.send_header("ETag", f'"{sha256(body)}"')
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_PUT = do_GET


HTTPServer.request_queue_size = 64
HTTPServer((sys.argv[1], 8080), Handler).serve_forever()
