"""A library that creates accounts and, run as a program, the worker that greets them.

The variable BUG plants a bug in the library: `retry`, `swallow` or `leak`.
"""

import os
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

import psycopg2  # type: ignore[import-untyped]

BUG = os.environ.get("BUG")
POOL = threading.Semaphore(1)


@contextmanager
def transaction() -> Iterator[Any]:
    connection = psycopg2.connect(host="db", user="postgres")
    with closing(connection), connection:
        yield connection.cursor()


def insert_account(email: str) -> None:
    with transaction() as cursor:
        cursor.execute("INSERT INTO accounts VALUES (%s)", [email])


def sign_up(email: str) -> bool:
    """Returns whether the account is known to exist."""
    if not POOL.acquire(timeout=0.1):
        return False
    is_created = True
    try:
        insert_account(email)
    except psycopg2.Error:
        is_created = BUG in ("retry", "swallow")
        if BUG == "retry":
            insert_account(email)
    if is_created or BUG != "leak":
        POOL.release()
    return is_created


def greet_new_accounts() -> None:
    with transaction() as cursor:
        cursor.execute("UPDATE accounts SET is_greeted = true WHERE NOT is_greeted RETURNING email")
        cursor.executemany("INSERT INTO greetings VALUES (%s)", cursor.fetchall())


if __name__ == "__main__":
    while True:
        greet_new_accounts()
        time.sleep(0.2)
