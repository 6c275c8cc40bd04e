"""A register that first creates, renames and reads many files. It keeps them open if told to."""

import os
import resource
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

data, count, mode = sys.argv[1], int(sys.argv[2]), sys.argv[3]
os.chdir(data)
print("descriptors:", resource.getrlimit(resource.RLIMIT_NOFILE)[0], flush=True)
values, kept = {}, []


def make_files():
    os.mkdir("new")
    for number in range(count):
        with open(f"new/{number}", "w") as file:
            file.write(str(number))
        if mode == "open":
            kept.append(os.open(f"new/{number}", os.O_RDONLY))
    os.rename("new", "files")
    for number in range(count):
        with open(f"files/{number}") as file:
            assert file.read() == str(number)
    print("files:", len(os.listdir("files")), flush=True)


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        _, key, *value = self.path.split("/")
        if value and not os.path.exists("files"):
            try:
                make_files()
            except OSError:
                os.abort()
        if value:
            values[key] = value[0]
        body = values.get(key, "").encode()
        self.send_response(200 if key in values else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
HTTPServer(("0.0.0.0", 8080), Handler).serve_forever()
