"""Registers over HTTP, which the role `db` keeps in PostgreSQL."""

import subprocess
from wsgiref.simple_server import WSGIServer, make_server


def application(environment, start_response):
    _, key, value = environment["PATH_INFO"].split("/")
    if value:
        statement = f"insert into writes (k, v) values ({int(key)}, {int(value)})"
    else:
        statement = f"select v from writes where k = {int(key)} order by id desc limit 1"
    command = ["psql", "postgres://postgres@db", "-qAt1", "-c", "lock writes", "-c", statement]
    result = subprocess.run(command, capture_output=True, check=False)
    start_response("503 Unavailable" if result.returncode else "200 OK", [])
    return [result.stderr if result.returncode else result.stdout or b"nil"]


WSGIServer.request_queue_size = 128
make_server("", 8080, application).serve_forever()
