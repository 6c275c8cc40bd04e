#!/bin/sh
# Usage: postgres.sh init|start DIRECTORY
set -e
if [ "$(id -u)" = 0 ]; then
    # PostgreSQL refuses root, and `prepare` does not run as the role's user.
    chown postgres "$2"
    exec runuser -u postgres -- sh -s "$@" <"$0"
fi
PATH=$(printf '%s:' /usr/lib/postgresql/*/bin)$PATH
if [ ! -d "$2/pg" ]; then
    initdb -U postgres -A trust "$2/pg"
    echo 'host all all samenet trust' >>"$2/pg/pg_hba.conf"
fi
rm -f "$2/pg/postmaster.pid"
[ "$1" = init ] || exec postgres -D "$2/pg" -h '*' -k ''
