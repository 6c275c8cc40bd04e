"""A register that first creates, renames and reads many files. It keeps them open if told to.

With `churn`, it writes and removes them in every usual way instead.
"""

import mmap
import os
import resource
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

data, count, mode = sys.argv[1], int(sys.argv[2]), sys.argv[3]
os.chdir(data)
print("descriptors:", resource.getrlimit(resource.RLIMIT_NOFILE)[0], flush=True)
values, kept = {}, []


def write_and_remove(style):
    """Leaves no file, and none open."""
    flags = os.O_TMPFILE if "unnamed" in style else os.O_CREAT
    descriptor = os.open("." if "unnamed" in style else "one", flags | os.O_RDWR)
    os.write(descriptor, b"data")
    mapping = mmap.mmap(descriptor, 4) if "mapped" in style else None
    if style == "unnamed, linked":
        os.link(f"/proc/self/fd/{descriptor}", "one", src_dir_fd=descriptor, follow_symlinks=True)
    if style == "linked":
        os.link("one", "other")
        os.unlink("other")
    if style == "replaced":
        open("other", "w").close()
        os.rename("other", "one")
    if os.path.exists("one"):
        os.unlink("one")
    os.write(descriptor, b"more")
    os.close(descriptor)
    if mapping:
        mapping[:4] = b"last"
        mapping.close()


def churn():
    for style in ["unnamed", "unnamed, linked", "unnamed, mapped", "linked", "replaced", "mapped", "removed"]:
        for _ in range(count):
            write_and_remove(style)
    print("files:", len(os.listdir()), flush=True)
    os.mkdir("files")


def make_files():
    if mode == "churn":
        churn()
        return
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
