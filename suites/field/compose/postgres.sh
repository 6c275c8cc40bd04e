#!/bin/sh
# The entry point of a PostgreSQL container. With PRIMARY in its environment, it is a standby.
set -eu
for programs in /usr/lib/postgresql/*/bin; do PATH=$programs:$PATH; done

if [ ! -e /data/database ]; then
    rm -rf /data/new
    if [ -z "${PRIMARY:-}" ]; then
        initdb --pgdata /data/new --username postgres --auth trust --no-locale
        echo "host all,replication all samenet trust" >>/data/new/pg_hba.conf
    else
        until pg_isready --host "$PRIMARY"; do sleep 0.2; done
        pg_basebackup --pgdata /data/new --host "$PRIMARY" --username postgres --checkpoint fast \
            --write-recovery-conf
    fi
    mv /data/new /data/database
    sync /data /data/database/pg_hba.conf
fi
exec postgres -D /data/database -h '*' -k /tmp -c wal_keep_size=256MB "$@"
