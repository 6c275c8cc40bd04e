"""disk_store.py ADDRESS DIRECTORY MODE: registers in files, each mode with its own way to write them."""

import _socket
import _thread
import mmap
import os
import sys

address, directory, mode = sys.argv[1:]
os.chdir(directory)
root, lock = os.open(".", os.O_RDONLY), _thread.allocate_lock()
SLOT = 8192
table = os.open("table", os.O_RDWR | os.O_CREAT)
os.ftruncate(table, 100 << 20)
os.fsync(table)
os.fsync(root)
pages = mmap.mmap(table, 0) if mode.startswith("msync") else None
if mode == "empty-header":
    if not os.path.exists("header"):
        os.write(os.open("header", os.O_WRONLY | os.O_CREAT | os.O_SYNC), b"v1")
    assert os.path.getsize("header"), "no header"
is_wedged = mode == "rename-wedge" and os.path.exists("new") and os.path.exists("0")


def put(key, value):
    record = value.ljust(8)
    if mode.startswith("rename"):
        with open("new", "wb", buffering=0) as file:
            file.write(record)
            if mode != "rename-unsynced" or not os.path.exists(str(key)):
                os.fsync(file)
        os.rename("new", str(key))
        os.fsync(root)
    elif mode.startswith("dsync"):
        os.pwrite(table, record * 2, key * SLOT)
        os.pwritev(table, [record], key * SLOT + (4096 if mode == "dsync-elsewhere" else 0), os.RWF_DSYNC)
    elif pages is not None:
        if mode.startswith("msync-written"):
            os.pwrite(table, record * 2, key * SLOT)
        else:
            pages[key * SLOT : key * SLOT + 16] = record * 2
        pages.flush(key * SLOT + (4096 if mode.endswith("elsewhere") else 0), 4096)
    else:
        os.pwrite(table, record * COPIES, key * SLOT)
        try:
            os.fsync(table)
        except OSError:
            if mode != "retry":
                os._exit(1)
            os.fsync(table)


def get(key):
    if mode.startswith("rename"):
        return open(str(key), "rb").read().strip(b"\0 ") if os.path.exists(str(key)) else b""
    copies = os.pread(table, 8 * COPIES, key * SLOT)
    return copies[:8].strip(b"\0 ") if copies == copies[:8] * COPIES else b"torn"


def answer(client):
    for line in os.fdopen(client, "rb"):
        if is_wedged:
            return
        if line.startswith((b"GET /", b"PUT /")):
            key, _, value = line.split()[1][1:].partition(b"/")
            with lock:
                body = put(int(key), value) or value if value else get(int(key))
            os.write(client, b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (200 if body else 404, len(body), body))


COPIES = {"two-blocks": 1024, "two-sectors": 128}.get(mode, 2)
listener = _socket.socket()
listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
listener.bind((address, 8080))
listener.listen(64)
while True:
    _thread.start_new_thread(answer, (listener._accept()[0],))
