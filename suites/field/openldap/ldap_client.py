"""A client of one LDAP server: ldap_client.py URL

A register is the description of an entry.
"""

import json
import sys
from typing import Any

import ldap  # type: ignore[import-not-found]


def connect() -> Any:
    connection = ldap.initialize(sys.argv[1])
    connection.simple_bind_s("cn=manager,dc=field", "field")
    return connection


def perform(connection: Any, function: str, key: int, value: int | None) -> dict[str, object]:
    name, stored = f"ou={key},dc=field", [str(value).encode()]
    try:
        if function == "read":
            ((_, entry),) = connection.search_s(name, ldap.SCOPE_BASE)
            return {"type": "ok", "value": int(entry["description"][0])}
        connection.modify_s(name, [(ldap.MOD_REPLACE, "description", stored)])
    except ldap.NO_SUCH_OBJECT:
        if function == "read":
            return {"type": "ok", "value": None}
        try:
            connection.add_s(name, [("objectClass", [b"organizationalUnit"]), ("description", stored)])
        except ldap.ALREADY_EXISTS:
            return {"type": "fail", "error": "another client has created the entry"}
    return {"type": "ok"}


def main() -> None:
    connection = None
    for line in sys.stdin:
        operation = json.loads(line)
        try:
            connection = connection or connect()
            reply = perform(connection, operation["f"], operation["key"], operation["value"])
        except ldap.LDAPError as error:
            reply = {"type": "info" if connection else "fail", "error": str(error)}
            connection = None
        print(json.dumps({"id": operation["id"]} | reply), flush=True)


main()
