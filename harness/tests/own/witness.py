"""A node that uses every transport, clock and way to sleep, and tells what it has experienced.

usage: witness.py NAME [PUBLISHED]. PUBLISHED is a HOST:PORT of the machine that leads to its TCP
port 9000. witness_examiner.py asks the questions.
"""

import contextlib
import ctypes
import fcntl
import json
import os
import platform
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

NAME, PUBLISHED = sys.argv[1], "".join(sys.argv[2:])
PORT, GROUP, GROUP6 = 9000, "239.71.0.1", "ff02::71"
SIOCGIFADDR, IPC_CREAT, IPC_EXCL = 0x8915, 0o1000, 0o2000
IS_ARM = platform.machine() == "aarch64"
SYS_CLOCK_GETTIME, SYS_GETTIMEOFDAY, SYS_ADJTIMEX = (113, 169, 171) if IS_ARM else (228, 96, 159)
libc = ctypes.CDLL(None)
heard, kept = {}, {}


def background(task, *arguments):
    threading.Thread(target=task, args=arguments, daemon=True).start()


def ipv4_of(interface, request):
    with socket.socket() as any_socket, contextlib.suppress(OSError):
        return socket.inet_ntoa(fcntl.ioctl(any_socket, request, struct.pack("256s", interface.encode()))[20:24])
    return None


INTERFACES = [(index, name) for index, name in socket.if_nameindex() if name.startswith("eth")]
IPV4 = {name: address for _, name in INTERFACES if (address := ipv4_of(name, SIOCGIFADDR))}
with open("/proc/net/if_inet6") as table:
    rows = [line.split() for line in table]
IPV6 = {row[5]: socket.inet_ntop(socket.AF_INET6, bytes.fromhex(row[0])) for row in rows if row[3] == "00"}


def hear(message):
    token, sender, path, sent = json.loads(message)
    heard.setdefault(token, {}).setdefault(sender, {})[path] = time.time() - sent


def receive_datagrams(receiver):
    while True:
        hear(receiver.recv(65000))


def receive_lines(connection):
    with connection, contextlib.suppress(OSError):
        for line in connection.makefile():
            hear(line)
            connection.sendall(b"!")
            if json.loads(line)[2] != "kept":
                return


def accept(listener):
    while True:
        background(receive_lines, listener.accept()[0])


def listen():
    with socket.socket(socket.AF_INET6) as without_reuse, contextlib.suppress(OSError):
        without_reuse.bind(("::", PORT))
        kept["free port"] = True
    listener = socket.socket(socket.AF_INET6)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    listener.bind(("::", PORT))
    listener.listen(64)
    background(accept, listener)
    ipv4, ipv6 = (socket.socket(family, socket.SOCK_DGRAM) for family in (socket.AF_INET, socket.AF_INET6))
    ipv6.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    for address in IPV4.values():
        ipv4.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + socket.inet_aton(address))
    for index, name in INTERFACES:
        if name in IPV6:
            group = socket.inet_pton(socket.AF_INET6, GROUP6) + struct.pack("I", index)
            ipv6.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, group)
    for receiver in ipv4, ipv6:
        receiver.bind(("", PORT))
        background(receive_datagrams, receiver)


def addresses():
    """The ways to this node, by their names. Interfaces are numbered by their addresses."""
    found = {f"IPv4 {number}": (address, PORT) for number, address in enumerate(sorted(IPV4.values()), 1)}
    found |= {f"IPv6 {number}": (address, PORT) for number, address in enumerate(sorted(IPV6.values()), 1)}
    if PUBLISHED:
        host, port = PUBLISHED.split(":")
        found["published"] = (host, int(port))
    return found


def beat():
    """On hosts, a fault is confirmed only once it has met a packet."""
    while True:
        time.sleep(0.1)
        for host in kept.get("peers", []):
            family = socket.AF_INET6 if ":" in host else socket.AF_INET
            with socket.socket(family, socket.SOCK_DGRAM) as sender, contextlib.suppress(OSError):
                sender.sendto(b"alive", (host, 8080))


def send(token, peers):
    kept["peers"] = [next(iter(peer.values()))[0] for peer in peers]

    def message(path, padding=0):
        return json.dumps([token, NAME, path, time.time()]).encode() + b" " * padding + b"\n"

    def by_tcp(path, address):
        with contextlib.suppress(OSError), socket.create_connection(tuple(address), 1.5) as connection:
            connection.sendall(message(f"TCP {path}"))
            connection.recv(1)

    def by_udp(path, address, padding=0, interface=None):
        family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
        with socket.socket(family, socket.SOCK_DGRAM) as sender:
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            if interface:
                sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton(interface))
            with contextlib.suppress(OSError):
                sender.sendto(message(path, padding), tuple(address))

    for index, name in INTERFACES:
        if name in IPV4:
            number = sorted(IPV4.values()).index(IPV4[name]) + 1
            by_udp(f"multicast IPv4 {number}", (GROUP, PORT), interface=IPV4[name])
            by_udp(f"broadcast {number}", (IPV4[name].rsplit(".", 1)[0] + ".255", PORT))
        if name in IPV6:
            by_udp("multicast IPv6", (GROUP6, PORT, 0, index))
    with ThreadPoolExecutor(16) as pool:
        for path, address in (way for peer in peers for way in peer.items()):
            pool.submit(by_tcp, path, address)
            if path != "published":
                by_udp(f"UDP {path}", address)
                by_udp(f"fragments {path}", address, padding=4000)


def keep(address):
    kept["connection"] = socket.create_connection(tuple(address), 10)
    return use_kept(10)


def use_kept(timeout):
    connection = kept["connection"]
    connection.settimeout(timeout)
    try:
        connection.sendall(json.dumps(["", NAME, "kept", 0]).encode() + b"\n")
        return "answered" if connection.recv(1) else "closed"
    except TimeoutError:
        return "silent"
    except OSError:
        return "reset"


def uptime():
    """No fault reaches it."""
    with open("/proc/uptime") as file:
        return float(file.read().split()[0])


def clocks():
    """How far each clock is ahead of the time since the machine's boot."""
    words = (ctypes.c_long * 32)()

    def reading(call, position=0):
        words[0] = 0
        assert call() >= 0
        return words[position]

    child = [sys.executable, "-ISc", "import time; print(time.time())"]
    ways = {
        "wall": time.time,
        "wall, time": lambda: libc.time(None),
        "wall, system call": lambda: reading(lambda: libc.syscall(SYS_CLOCK_GETTIME, 0, words)),
        "wall, gettimeofday": lambda: reading(lambda: libc.syscall(SYS_GETTIMEOFDAY, words, None)),
        "wall, adjtimex": lambda: reading(lambda: libc.syscall(SYS_ADJTIMEX, words), 9),
        "wall, clock_adjtime": lambda: reading(lambda: libc.clock_adjtime(0, words), 9),
        "wall, new program": lambda: float(subprocess.check_output(child)),
        "monotonic": time.monotonic,
        "monotonic, system call": lambda: reading(lambda: libc.syscall(SYS_CLOCK_GETTIME, 1, words)),
        "monotonic, times": lambda: os.times().elapsed,
        "monotonic, sysinfo": lambda: reading(lambda: libc.sysinfo(words)),
        "monotonic, boot time": lambda: time.clock_gettime(time.CLOCK_BOOTTIME),
    }
    return {name: read() - uptime() for name, read in ways.items()}


def sleeps():
    """How long each way to sleep for 200 ms takes."""

    def by_timer():
        timer, deadline = libc.timerfd_create(1, 0), time.monotonic_ns() + 200_000_000
        libc.timerfd_settime(timer, 1, (ctypes.c_long * 4)(0, 0, *divmod(deadline, 10**9)), None)
        os.read(timer, 8)
        os.close(timer)

    def measure(sleep):
        began = uptime()
        sleep()
        return uptime() - began

    ways = {
        "clock_nanosleep": lambda: time.sleep(0.2),
        "futex": lambda: threading.Event().wait(0.2),
        "select": lambda: select.select([], [], [], 0.2),
        "timerfd": by_timer,
    }
    return {name: measure(sleep) for name, sleep in ways.items()}


def slowness():
    """How many times as long as its CPU time some work takes, at best."""

    def once():
        began, cpu = time.monotonic(), time.thread_time()
        while time.thread_time() - cpu < 0.02:
            pass
        return (time.monotonic() - began) / 0.02

    return min(once() for _ in range(5))


def leftovers():
    """What is left from an earlier life. It leaves shared memory for the next call."""
    path = "/dev/shm/tribunal-witness"
    found = {"file": os.path.exists(path), "segment": libc.shmget(0x7717, 64, IPC_CREAT | IPC_EXCL | 0o600) < 0}
    open(path, "w").close()
    return found | {"connections": "free port" not in kept}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        arguments = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        body = json.dumps(QUESTIONS[self.path[1:]](*arguments)).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Server(ThreadingHTTPServer):
    address_family = socket.AF_INET6

    def server_bind(self):
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.socket.bind(self.server_address)


QUESTIONS = {it.__name__: it for it in (addresses, send, keep, use_kept, clocks, sleeps, slowness, leftovers)}
QUESTIONS["heard"] = lambda token: heard.get(token, {})
signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
listen()
background(beat)
Server(("::", 8080), Handler).serve_forever()
