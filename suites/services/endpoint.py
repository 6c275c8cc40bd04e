"""The HTTP server of the services in this directory."""

import contextlib
import logging
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

log = logging.getLogger("orders")


def serve(submit: Callable[[int], None]) -> None:
    """Calls `submit` for each `POST /ORDER` on port 8080."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            status = 204
            try:
                submit(int(self.path[1:]))
            except Exception:
                log.exception("order %s failed", self.path[1:])
                status = 503
            with contextlib.suppress(OSError):
                self.send_response(status)
                self.end_headers()

    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer(("", 8080), Handler).serve_forever()
