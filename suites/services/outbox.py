"""Stores each order in SQLite, and publishes an event for it to Redis. Usage: DIRECTORY MODE

outbox      stores the event in the order's transaction, and a relay publishes it
dual-write  publishes it after the commit, so a failure between the two loses it
"""

import contextlib
import socket
import sqlite3
import sys
import threading
import time

from endpoint import serve

directory, mode = sys.argv[1:]
lock = threading.Lock()
db = sqlite3.connect(f"{directory}/orders.db", check_same_thread=False)
db.executescript("""
    pragma synchronous = extra;
    create table if not exists orders (id integer primary key);
    create table if not exists outbox (id integer primary key);
""")


def publish(order: int) -> None:
    with socket.create_connection(("broker", 6379), timeout=0.5) as broker:
        broker.sendall(b"RPUSH events %d\r\n" % order)
        if not broker.recv(256).startswith(b":"):
            raise ConnectionError("the broker did not acknowledge the event")


def submit(order: int) -> None:
    with lock, db:
        is_new = db.execute("insert or ignore into orders values (?)", [order]).rowcount
        if is_new and mode == "outbox":
            db.execute("insert into outbox values (?)", [order])
    if is_new and mode == "dual-write":
        publish(order)


def relay() -> None:
    while True:
        time.sleep(0.05)
        with contextlib.suppress(OSError, sqlite3.Error):
            with lock:
                pending = db.execute("select id from outbox").fetchall()
            for (order,) in pending:
                publish(order)
                with lock, db:
                    db.execute("delete from outbox where id = ?", [order])


threading.Thread(target=relay, daemon=True).start()
serve(submit)
