"""A client of one CockroachDB node: sql_client.py ADDRESS [--autocommit]"""

import json
import sys
from typing import Any

import psycopg2  # type: ignore[import-untyped]

AUTOCOMMIT = "--autocommit" in sys.argv
SERIALIZATION_FAILURE = "40001"
APPEND = """INSERT INTO lists VALUES (%s, %s)
    ON CONFLICT (id) DO UPDATE SET elements = concat(lists.elements, ' ', excluded.elements)"""


def perform(cursor: Any, function: str, key: int, value: int | None) -> object:
    if function == "append":
        cursor.execute(APPEND, (key, str(value)))
        return value
    cursor.execute("SELECT elements FROM lists WHERE id = %s", (key,))
    return [int(element) for (text,) in cursor.fetchall() for element in text.split()]


def main() -> None:
    connection = None
    for line in sys.stdin:
        operation = json.loads(line)
        may_have_committed = False
        try:
            if connection is None or connection.closed:
                connection = psycopg2.connect(f"postgres://root@{sys.argv[1]}:26257/defaultdb")
                connection.autocommit = AUTOCOMMIT
            may_have_committed = AUTOCOMMIT
            with connection.cursor() as cursor:
                steps = [[*step[:2], perform(cursor, *step)] for step in operation["value"]]
            may_have_committed = True
            connection.commit()
            reply = {"type": "ok", "value": steps}
        except psycopg2.Error as error:
            if error.pgcode == SERIALIZATION_FAILURE and not AUTOCOMMIT:
                may_have_committed = False
            reply = {"type": "info" if may_have_committed else "fail", "error": str(error)}
            # This also rolls back.
            if connection is not None:
                connection.close()
        print(json.dumps({"id": operation["id"]} | reply), flush=True)


main()
