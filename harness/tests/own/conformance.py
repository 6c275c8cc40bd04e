"""Prints what system calls return, which must be the same on a local and on a simulated node.

Usage: conformance.py ADDRESS DATA
"""

import ctypes
import errno
import fcntl
import os
import select
import signal
import socket
import struct
import sys
import threading
import time
from pathlib import Path

IP, DATA = sys.argv[1:]
PAYLOAD = bytes(range(251)) * 20_000
MS = 1_000_000
libc = ctypes.CDLL(None, use_errno=True)
handled = []
signal.signal(signal.SIGUSR1, lambda *_: handled.append(1))
signal.signal(signal.SIGALRM, lambda *_: None)


def call(name, *arguments):
    result = getattr(libc, name)(*(ctypes.c_long(it) if isinstance(it, int) else it for it in arguments))
    return errno.errorcode[ctypes.get_errno()] if result < 0 else result


def attempt(action, *arguments):
    try:
        return action(*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]


def words(*values):
    return (ctypes.c_int64 * len(values))(*values)


def is_readable(descriptor, seconds=0):
    return bool(select.select([descriptor], [], [], seconds)[0])


def tcp_pair():
    with socket.create_server((IP, 0)) as listener:
        return socket.create_connection(listener.getsockname()), listener.accept()[0]


def while_reading(read, write):
    received = []
    reader = threading.Thread(target=lambda: received.append(read()))
    reader.start()
    result = write()
    reader.join()
    return result, received == [PAYLOAD]


def check_timer_descriptors():
    timer, old = call("timerfd_create", time.CLOCK_REALTIME, os.O_NONBLOCK), words(1, 1, 1, 1)
    yield call("timerfd_create", 99, 0), call("timerfd_gettime", 0, old), attempt(os.read, timer, 8)
    yield call("timerfd_settime", timer, 0, words(0, 0, 0, 1000 * MS), 0)
    yield call("timerfd_settime", timer, 0, words(7, 0, 100, 0), old), list(old), is_readable(timer)
    yield call("timerfd_gettime", timer, old), old[0], 50 < old[2] <= 100
    call("timerfd_settime", timer, 1, words(100, 0, int(time.time()) - 250, 0), 0)
    yield is_readable(timer, 20), os.read(timer, 8), is_readable(timer)
    call("timerfd_settime", timer, 0, words(0, 10 * MS, 0, 10 * MS), 0)
    moved = os.dup(timer)
    os.close(timer)
    time.sleep(0.1)
    yield struct.unpack("Q", os.read(moved, 8))[0] >= 9
    poller = select.epoll()
    poller.register(moved, select.EPOLLIN)
    yield len(poller.poll(20))
    os.close(moved)
    yield poller.poll(0.05)


def check_posix_timers():
    timer, left, number = words(0), words(0, 0, 0, 0), signal.SIGRTMIN + 3
    signal.pthread_sigmask(signal.SIG_BLOCK, [number])
    yield call("timer_create", time.CLOCK_MONOTONIC, words(42, number, 0, 0, 0, 0, 0, 0), timer)
    call("timer_settime", timer[0], 0, words(0, 0, 0, 20 * MS), 0)
    info = signal.sigtimedwait([number], 20)
    yield info.si_code, info.si_status, call("timer_gettime", timer[0], left), list(left)
    yield call("timer_getoverrun", timer[0]), call("timer_delete", timer[0]), call("timer_delete", timer[0])


def check_interruptions():
    left, (source, sink) = words(0, 0), os.pipe()
    signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
    yield signal.getitimer(signal.ITIMER_REAL)[1]
    yield call("nanosleep", words(100, 0), left), 50 < left[0] <= 100
    yield call("read", source, left, 1)
    yield call("write", os.pipe()[1], PAYLOAD, len(PAYLOAD)) in range(1, len(PAYLOAD))
    signal.siginterrupt(signal.SIGALRM, False)
    (one, _other), timeout = tcp_pair(), words(100, 0)
    one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, timeout)
    yield call("read", one.fileno(), left, 1), call("select", 0, 0, 0, 0, timeout), timeout[0] < 100
    threading.Timer(0.3, os.write, [sink, b"x"]).start()
    yield call("read", source, left, 1)
    signal.setitimer(signal.ITIMER_REAL, 0)


def check_signal_masks():
    mask, poller = words(*[0] * 16), select.epoll()
    send = [threading.get_ident(), signal.SIGUSR1]
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    for wait in [
        ("ppoll", 0, 0, words(20, 0), mask),
        ("pselect", 0, 0, 0, 0, words(20, 0), mask),
        ("epoll_pwait", poller.fileno(), words(0, 0), 1, 20_000, mask),
    ]:
        signal.pthread_kill(*send)
        yield call(*wait)
        threading.Timer(0.05, signal.pthread_kill, send).start()
        yield call(*wait), signal.SIGUSR1 in signal.pthread_sigmask(signal.SIG_BLOCK, []), len(handled)
    signal.setitimer(signal.ITIMER_REAL, 0.02)
    mask[0] = 1 << (signal.SIGALRM - 1)
    yield call("ppoll", 0, 0, words(0, 100 * MS), mask)


def check_whole_transfers():
    (one, other), (source, sink), size = tcp_pair(), os.pipe(), len(PAYLOAD)
    Path("payload").write_bytes(b"ab" + PAYLOAD)
    file = os.open("payload", os.O_RDONLY)
    os.read(file, 2)
    for write in [
        lambda: one.send(PAYLOAD),
        lambda: one.sendmsg([PAYLOAD[:9], b"", PAYLOAD[9:]]),
        lambda: os.sendfile(one.fileno(), file, 2, size + 5),
        lambda: os.sendfile(one.fileno(), file, None, size),
    ]:
        yield while_reading(lambda: other.recv(size, socket.MSG_WAITALL), write), os.lseek(file, 0, os.SEEK_CUR)
    with open(source, "rb") as pipe:
        yield while_reading(lambda: pipe.read(size), lambda: os.write(sink, PAYLOAD))
    yield attempt(os.write, sink, PAYLOAD)
    yield one.send(b"end"), one.close(), other.recv(9, socket.MSG_WAITALL)


def check_ends_of_connections():
    one, other = tcp_pair()
    yield one.send(b"unread"), is_readable(other, 20), other.close()
    poller = select.poll()
    poller.register(one, select.POLLIN)
    yield poller.poll(20_000)[0][1]
    yield attempt(one.recv, 1), attempt(one.recv, 1), attempt(one.send, b"x")
    (one, other), poller = tcp_pair(), select.poll()
    poller.register(one, select.POLLRDHUP)
    yield poller.poll(0), other.shutdown(socket.SHUT_WR), poller.poll(20_000)[0][1]


def check_socket_options():
    listener = socket.create_server((IP, 7001), reuse_port=True)
    options = [(socket.IPPROTO_TCP, socket.TCP_NODELAY), (socket.SOL_SOCKET, socket.SO_KEEPALIVE)]
    yield [listener.getsockopt(*it) for it in options]
    options += [(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE), (socket.SOL_SOCKET, socket.SO_RCVBUF)]
    yield [listener.setsockopt(*it, 9000) for it in options]
    with socket.create_connection((IP, 7001)), listener.accept()[0] as accepted:
        yield [accepted.getsockopt(*it) for it in options]
    for family, kind in [(socket.AF_UNIX, socket.SOCK_STREAM), (socket.AF_INET, socket.SOCK_DGRAM)]:
        yield attempt(socket.socket(family, kind).setsockopt, *options[0], 1)
    second = socket.create_server((IP, 7001), reuse_port=True)
    yield attempt(socket.socket().bind, (IP, 7001)), listener.close()
    with socket.create_connection((IP, 7001)):
        yield second.accept()[0].getsockname(), socket.socket().getsockname()


def check_dual_stack():
    listener = socket.create_server(("::", 7002), family=socket.AF_INET6, dualstack_ipv6=True)
    for host in [IP, f"::ffff:{IP}"]:
        client, (accepted, peer) = socket.create_connection((host, 7002)), listener.accept()
        yield listener.getsockname(), client.getpeername(), accepted.getsockname(), peer[0]
    with socket.create_server(("::", 7003), family=socket.AF_INET6):
        yield attempt(socket.create_connection, (IP, 7003)), attempt(socket.socket().bind, ("", 7003))
    udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    udp.bind(("::", 7002))
    yield udp.sendto(b"x", (f"::ffff:{IP}", 7002)), udp.recvfrom(9)


def check_identity():
    yield socket.gethostname(), socket.gethostbyname(socket.gethostname()), os.getuid(), os.getgid()
    for query in [0x8915, 0x891B, 0x8927]:  # address, netmask, hardware address
        yield fcntl.ioctl(socket.socket(), query, struct.pack("40s", b"eth0"))[16:24]


def check_proc_files():
    yield Path("/proc/self/stat").read_text().split()[0] == str(os.getpid())
    yield [Path("/proc", it).read_text().split()[0] for it in ["cpuinfo", "meminfo", "stat", "self/status"]]
    yield [len(Path("/proc", it).read_text().split()) for it in ["loadavg", "uptime", "self/stat", "self/statm"]]
    yield len({Path("/proc/sys/kernel/random/uuid").read_text() for _ in range(3)})
    yield attempt(open, "/proc/4194305/stat"), isinstance(call("adjtimex", words(*[0] * 26)), int)


def check_asynchronous_io():
    setup, destroy, get_events, submit = range(206, 210)
    context, file, done = words(0), os.open("aio", os.O_CREAT | os.O_RDWR), os.eventfd(0)
    yield call("syscall", setup, 8, context)
    events = words(0, 0, 0, 0)
    for command, buffer, length, offset in [(1, words(77), 8, 4), (2, None, 0, 0), (0, words(0, 0), 16, 4)]:
        address = ctypes.addressof(buffer) if buffer else 0
        request = words(5, 0, file << 32 | command, address, length, offset, 0, done << 32 | 1)
        yield call("syscall", submit, context[0], 1, words(ctypes.addressof(request))), os.eventfd_read(done)
        yield call("syscall", get_events, context[0], 1, 1, events, 0), events[0], events[2], list(buffer or [])
    yield call("syscall", get_events, context[0], 1, 1, events, words(0, MS))
    yield call("syscall", destroy, context[0]), call("syscall", destroy, context[0])


def check_named_pipes():
    os.mkfifo("fifo")
    pipe = os.open("fifo", os.O_RDWR)
    yield os.write(pipe, b"x"), os.read(pipe, 9), attempt(os.mkfifo, "fifo"), os.unlink("fifo")


def check_clocks():
    clocks, now = [time.process_time, time.thread_time, lambda: os.times().user], words(0, 0)
    before = [it() for it in clocks]
    time.sleep(0.5)
    yield [0 <= it() - old < 0.25 for it, old in zip(clocks, before, strict=True)]
    while time.thread_time() < before[1] + 0.005:
        pass
    yield time.clock_gettime(time.pthread_getcpuclockid(threading.get_ident())) > before[1]
    yield call("clock_gettime", 99, now), call("clock_getres", 99, now), call("syscall", 230, 99, 0, now, 0)
    yield call("syscall", 96, now, 0), abs(now[0] - time.time()) < 20, abs(call("syscall", 201, 0) - now[0]) < 20
    yield call("syscall", 35, words(0, -1), 0), call("syscall", 35, 1, 0), call("clock_nanosleep", 0, 1, now, 0)
    yield signal.alarm(100), signal.alarm(0) > 50, call("getitimer", 9, words(0, 0, 0, 0))


def check_machine():
    buffer = words(*[0] * 128)
    yield call("getrandom", buffer, 16, 0), call("getrandom", buffer, 1, 64), call("syscall", 318, 1, 1, 0)
    yield call("getrusage", 0, buffer), call("getrusage", 9, buffer), call("sysinfo", buffer), buffer[4] > 0
    yield call("sched_getaffinity", 0, 1024, buffer), call("sched_setaffinity", 0, 1024, buffer)
    yield call("sched_getaffinity", 0, 3, buffer), call("syscall", 309, buffer, 0, 0), call("sched_yield")
    yield call("sched_rr_get_interval", 0, buffer), call("sched_setparam", 0, words(0)), call("chroot", b"/")


def check_futexes():
    word, soon = words(7), words(0, MS)
    for arguments in [(0, 8, 0), (0, 7, soon), (0, 7, words(-1, 0)), (1, 1, 0), (9, 7, soon, 0, 1), (9, 7, 0, 0, 0)]:
        yield call("syscall", 202, word, *arguments)
    yield call("syscall", 202, word, 4, 1, 1, words(0), 8), call("syscall", 202, ctypes.addressof(word) + 1, 1, 1)
    mutex, attributes, results = words(*[0] * 5), words(0), []
    call("pthread_mutexattr_setprotocol", attributes, 1)
    yield call("pthread_mutex_init", mutex, attributes), call("pthread_mutex_lock", mutex)
    for name in ["trylock", "timedlock", "lock"]:
        thread = threading.Thread(target=lambda it=name: results.append(call(f"pthread_mutex_{it}", mutex, soon)))
        thread.start()
        thread.join(0.1 if name == "lock" else None)
    yield len(results), call("pthread_mutex_unlock", mutex), thread.join(), results


def check_semaphores():
    semaphore = call("semget", 0, 1, 0o600)
    take, try_take, give = (struct.pack("hhh", 0, *it) for it in [(-1, 0), (-1, 0o4000), (1, 0)])
    yield call("semop", semaphore, try_take, 1), call("semtimedop", semaphore, take, 1, words(0, 30 * MS))
    threading.Timer(0.05, call, ["semop", semaphore, give, 1]).start()
    yield call("semop", semaphore, take, 1), call("semctl", semaphore, 0, 0), call("semop", semaphore, take, 1)


def check_children_and_signals():
    child, slept = os.posix_spawn("/bin/sleep", ["sleep", "100"], {}), []
    sleeper = threading.Thread(target=lambda: slept.append(call("usleep", 300_000)))
    sleeper.start()
    signal.siginterrupt(signal.SIGALRM, True)
    signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
    nothing = words(*[0] * 16)
    results = [call("waitpid", child, 0, 0), call("pause"), call("sigsuspend", nothing)]
    results += [call("sigtimedwait", nothing, 0, words(20, 0)), call("sem_wait", nothing)]
    signal.setitimer(signal.ITIMER_REAL, 0)
    yield results, sleeper.join(), slept, call("sigtimedwait", words(*[0] * 16), 0, words(0, MS))
    yield os.waitpid(child, os.WNOHANG), call("kill", child, 0), call("kill", child, 99), call("kill", child, 15)
    yield os.waitid(os.P_PID, child, os.WEXITED | os.WNOWAIT).si_status, os.waitpid(child, 0)[1]
    yield attempt(os.wait), call("kill", child, 15), attempt(os.execv, "/absent", ["absent"])
    code = "import _thread, os, time; _thread.start_new_thread(time.sleep, (99,)); os.execv('/bin/false', ['x'])"
    yield os.spawnv(os.P_WAIT, sys.executable, [sys.executable, "-c", code])


def check_signal_descriptors():
    mask, poller, send = words(1 << (signal.SIGUSR2 - 1), *[0] * 15), select.epoll(), [os.getpid(), signal.SIGUSR2]
    for thread in set(threading.enumerate()) - {threading.current_thread()}:
        thread.join()
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR2])
    source = call("signalfd", -1, mask, os.O_NONBLOCK)
    poller.register(source, select.EPOLLIN)
    yield attempt(os.read, source, 128), attempt(os.read, source, 1), call("signalfd", 0, mask, 0)
    threading.Timer(0.05, os.kill, send).start()
    yield len(poller.poll(20)), is_readable(source), struct.unpack_from("3i", os.read(source, 999)), poller.poll(0.01)
    os.set_blocking(source, True)
    threading.Timer(0.05, os.kill, send).start()
    yield struct.unpack_from("4i", os.read(source, 128))[3] == os.getpid()


def check_listening_sockets():
    with socket.create_server((IP, 0x2000)) as listener:
        rows = [it.split() for it in Path("/proc/net/tcp").read_text().splitlines() if ":2000 " in it]
        yield [(it[1:4], int(it[9]) == os.fstat(listener.fileno()).st_ino) for it in rows]


def check_polls():
    (source, sink), poller, epoll = os.pipe(), select.poll(), select.epoll()
    for descriptor in [source, sink, 999]:
        poller.register(descriptor)
    epoll.register(source, select.EPOLLIN | select.EPOLLET)
    yield [it[1] for it in poller.poll(1)], call("select", -1, 0, 0, 0, 0)
    yield call("epoll_wait", epoll.fileno(), words(0, 0), 0, 1), call("epoll_wait", 999, words(0, 0), 1, 1)
    yield attempt(os.read, sink, 1), attempt(os.write, source, b"x"), os.read(source, 0)
    yield os.writev(sink, [b"a", b"b"]), len(epoll.poll(20)), epoll.poll(0.01), os.close(sink)
    yield os.readv(source, [bytearray(1), bytearray(9)]), [it[1] for it in poller.poll(1)], is_readable(source)
    yield attempt(is_readable, sink)


def check_errors_of_sockets():
    (one, other), fresh = tcp_pair(), socket.socket()
    yield attempt(fresh.recv, 1), attempt(fresh.send, b"x"), attempt(fresh.getpeername), attempt(fresh.accept)
    yield attempt(fresh.bind, ("192.0.2.1", 1)), attempt(fresh.connect, (IP, 1)), attempt(one.connect, (IP, 1))
    yield attempt(one.recv, 1, socket.MSG_DONTWAIT), other.send(b"ab"), one.recv(9, socket.MSG_PEEK), one.recvfrom(9)
    one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("qq", 0, 20_000))
    yield attempt(one.recv, 1), attempt(one.setsockopt, socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 0)
    for option in [socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT]:
        one.setsockopt(socket.IPPROTO_TCP, option, 1)
    yield one.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1), is_readable(one, 2.5)
    one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    yield one.close(), attempt(other.recv, 1)


def check_frequent_calls():
    """The simulator answers these inside the process once it has seen enough of them."""
    (one, other), udp = tcp_pair(), socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
    one.setblocking(False)
    udp.bind((IP, 7006))
    udp.connect((IP, 7006))
    results = set()
    for _ in range(100):
        results.add((attempt(one.recv, 9), one.send(b"ab"), other.send(other.recv(9)), is_readable(one, 20)))
        results.add((os.read(one.fileno(), 9), udp.send(b"c"), is_readable(udp, 20), udp.recv(9)))
    yield sorted(map(str, results)), one.send(b"x"), is_readable(other, 20), other.close(), is_readable(one, 20)
    yield attempt(one.recv, 9), attempt(one.send, b"x")


def check_datagrams():
    udp, payload = socket.socket(type=socket.SOCK_DGRAM), words(5)
    yield attempt(udp.send, b"x")
    udp = socket.socket(type=socket.SOCK_DGRAM)
    yield udp.bind((IP, 7005)), udp.connect((IP, 7005)), attempt(udp.send, PAYLOAD), udp.send(b"abc"), udp.recvmsg(2)
    vector = words(ctypes.addressof(payload), 8)
    headers = words(*[0, 0, ctypes.addressof(vector), 1, 0, 0, 0, 0] * 3)
    yield call("sendmmsg", udp.fileno(), headers, 2, 0), headers[7::8], call("recvmmsg", udp.fileno(), headers, 2, 0, 0)
    yield call("recvmmsg", udp.fileno(), headers, 3, socket.MSG_DONTWAIT, 0)


def check_name_resolution():
    for host in [socket.gethostname(), "localhost"]:
        yield socket.getaddrinfo(host, 80, socket.AF_INET, socket.SOCK_STREAM, 0, socket.AI_ADDRCONFIG)[0]
    yield socket.gethostbyaddr(IP)[0], socket.getfqdn(), [name for _, name in socket.if_nameindex() if name == "eth0"]
    yield libc.getaddrinfo(b"absent.invalid", None, None, words(0)) < 0


def check_file_notifications():
    watcher = call("inotify_init1", 0)
    yield call("inotify_add_watch", watcher, b".", 0x100), Path("new").touch(), os.read(watcher, 99)[16:19]


os.chdir(DATA)
for name, check in list(globals().items()):
    for result in check() if name.startswith("check_") else []:
        # One write, so that no other output can come between its parts.
        os.write(1, f"result of {name} {result!s}\n".encode())
sys.exit("all checks ran")
