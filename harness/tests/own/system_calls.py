"""Checks that sockets, files, timers and signals behave the same on real and on simulated nodes.

    system_calls.py serve ADDRESS        a node: answers each connection as its first byte asks
    system_calls.py check PEER DATA      a set-up step on another node
"""

import errno
import hashlib
import os
import select
import signal
import socket
import subprocess
import sys
import threading
import time

PORT = 8080
PAYLOAD = bytes(range(256)) * 20_000


def answer(connection, address):
    with connection:
        match connection.recv(1):
            case b"a":
                connection.sendall(f"{address[0]} {connection.getsockname()[1]}".encode())
            case b"h":
                time.sleep(0.3)
                connection.sendall(hashlib.sha256(connection.makefile("rb").read()).digest())
            case b"w":
                time.sleep(60)


def serve(ip):
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind((ip, PORT))
    listener = socket.create_server(("", PORT))
    while True:
        for ready in select.select([udp, listener], [], [])[0]:
            if ready is udp:
                data, sender = udp.recvfrom(100)
                udp.sendto(data.upper(), sender)
            else:
                threading.Thread(target=answer, args=listener.accept()).start()


def fails(error, action, *arguments):
    try:
        action(*arguments)
    except error:
        return True
    return False


def check_sockets(peer):
    with socket.create_connection(("n2", PORT)) as connection:
        connection.sendall(b"a")
        assert connection.getpeername() == (peer, PORT)
        assert connection.recv(100).decode() == f"{connection.getsockname()[0]} {PORT}"
        assert connection.recv(100) == b""
    with socket.create_connection((peer, PORT)) as connection:
        connection.sendall(b"h" + PAYLOAD)
        connection.shutdown(socket.SHUT_WR)
        assert connection.recv(100) == hashlib.sha256(PAYLOAD).digest()
    with socket.create_connection((peer, PORT), timeout=0.2) as connection:
        assert fails(TimeoutError, connection.sendall, b"w" + 10 * PAYLOAD), "no flow control"
    for timeout in [None, 5]:
        assert fails(ConnectionRefusedError, socket.create_connection, (peer, 1), timeout)
    assert socket.socket().connect_ex(("192.0.2.1", 80)) == errno.ENETUNREACH
    assert fails(OSError, socket.create_server, ("", PORT)), "the port is taken"
    with socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.sendmsg([b"pi", b"ng"], [], 0, (peer, PORT))
        assert udp.recvfrom(3) == (b"PIN", (peer, PORT))


def check_files(data):
    os.chdir(data)
    os.mkdir("directory")
    with open("directory/one", "w") as file:
        file.write("text")
    assert abs(os.stat("directory/one").st_mtime - time.time()) < 5
    assert fails(OSError, os.rmdir, "directory") and fails(OSError, os.unlink, "directory")
    os.rename("directory/one", "two")
    os.rmdir("directory")
    os.truncate("two", 2)
    with open("two", "a+") as file:
        file.write("a")
        file.seek(0)
        assert file.read() == "tea"
    assert os.listdir() == ["two"]


def check_signals():
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    began = time.monotonic()
    signal.setitimer(signal.ITIMER_REAL, 0.2)
    assert signal.sigtimedwait([signal.SIGALRM], 10) and time.monotonic() - began >= 0.2
    assert subprocess.call("sleep 0.1 & wait; exit 3", shell=True) == 3


if sys.argv[1] == "serve":
    serve(sys.argv[2])
check_sockets(sys.argv[2])
check_files(sys.argv[3])
check_signals()
print("all checks passed")
